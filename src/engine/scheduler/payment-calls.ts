// The results of the calls that follow a payment (patterns/payments.ts), and of the parts of a
// compensation (patterns/provider-inputs.ts).

import {
  followUpOf,
  hasNextPart,
  isFollowed,
  overdueMsOf,
  paymentIdsIn,
} from '../patterns/index.ts';
import {
  type BranchResult,
  DETAIL_BYTES_MAX,
  type ProviderResult,
  type Transaction,
  truncateText,
} from '../transaction/index.ts';
import { emptyUrlResult, progressOf } from './branch-call.ts';

const PENDING = 'pending at the provider';
const RESOLVE = 'ask the provider, and record what happened with "assent txn resolve"';

const BATCH_INTERVAL_MS = 1_000;
/** Most payments settle sooner, and the application waits for those. */
const BATCHED_AGE_MS_MIN = 60_000;

/**
 * When to propose results that only say "still pending". They change nothing but the time of the next
 * lookup, so those of one second share a log entry. 0: something else is among them.
 */
export function batchedUntilMs(transaction: Transaction, results: readonly BranchResult[]): number {
  let untilMs = 0;
  for (const { row, outcome, detail, atMs, provider } of results) {
    const { payment } = progressOf(transaction, row).key ?? {};
    const isQuiet = outcome === 'ongoing' && detail === PENDING && !provider?.isCancellation;
    if (!isQuiet || atMs - (payment?.sinceMs ?? atMs) < BATCHED_AGE_MS_MIN) return 0;
    untilMs = BATCH_INTERVAL_MS * Math.ceil(atMs / BATCH_INTERVAL_MS);
  }
  return untilMs;
}

/** Undefined for most calls, which neither follow a payment nor have parts. */
export function providerResultAtStart(
  transaction: Transaction,
  row: number,
): ProviderResult | undefined {
  const { key } = progressOf(transaction, row);
  if (key === undefined) return undefined;
  const { call, part } = key;
  if ((call.follow ?? call.fallback ?? part) === undefined && !hasNextPart(transaction, row))
    return undefined;
  return { part, isCancellation: followUpOf(transaction, row)?.isCancellation };
}

export function isStillWanted(
  transaction: Transaction,
  row: number,
  { part }: ProviderResult,
): boolean {
  const { status, key } = progressOf(transaction, row);
  return status === 'prepared' && key?.part === part;
}

/** `response` is the whole body, or what went wrong. */
export function withProviderResult(
  transaction: Transaction,
  result: BranchResult,
  provider: ProviderResult,
  { response, isLookup }: { readonly response: string; readonly isLookup: boolean },
): BranchResult {
  const { row, outcome } = result;
  const progress = progressOf(transaction, row);
  const follow = progress.key?.call.follow;
  const short = { ...result, detail: truncateText(result.detail, DETAIL_BYTES_MAX), provider };
  if (outcome === 'unknown') {
    // A provider rejects the cancellation of a payment that has gone too far. The lookup decides.
    const isTooLate = provider.isCancellation && /^http_4(?!29)/.test(result.error?.kind ?? '');
    return isTooLate || progress.key?.payment?.rejection ? stillPending(transaction, short) : short;
  }
  if (outcome === 'ongoing' && isFollowed(progress)) return stillPending(transaction, short);
  // The response to `undoneIf` is about the action's payment.
  const isOwn = !isLookup || transaction.definition.branches[row]?.op === 'action';
  const isNeeded =
    isOwn && (isFollowed(progress) || (follow && paymentIdsIn(follow, response)) !== undefined);
  const named = isNeeded ? { ...provider, response } : provider;
  // While the compensation has a further part, report `ongoing`. A success would let the next
  // compensation start before this result is committed.
  return outcome === 'success' && hasNextPart(transaction, row)
    ? { ...short, outcome: 'ongoing', provider: { ...named, isPartDone: true } }
    : { ...short, provider: named };
}

/** The result of a row that is due, although no request can follow its payment. */
export function awaitedPaymentResult(
  transaction: Transaction,
  row: number,
  at: { readonly term: number; readonly nowMs: number },
): BranchResult {
  const { part, payment } = progressOf(transaction, row).key ?? {};
  const result = {
    ...emptyUrlResult(transaction, row, at),
    atMs: Math.round(at.nowMs),
    repairSeq: transaction.state.repairs?.at(-1)?.seq ?? 0,
    provider: { part },
  };
  const pending = stillPending(transaction, result);
  return payment?.rejection === undefined ? pending : { ...pending, parkedFor: 'resolution' };
}

/** A payment that is overdue or rejected gets an error, so that its transaction shows as stuck. */
function stillPending(transaction: Transaction, result: BranchResult): BranchResult {
  const { call, payment } = progressOf(transaction, result.row).key ?? {};
  const stuck = (kind: string, detail: string): BranchResult => ({
    ...result,
    outcome: 'unknown',
    detail,
    error: { kind, delivery: 'indirect' },
  });
  if (payment?.rejection !== undefined)
    return stuck(
      'refund_rejected',
      `the provider has rejected it (${payment.rejection}); ${RESOLVE}`,
    );
  if (payment === undefined || result.atMs < overdueMsOf(call?.follow, payment))
    return { ...result, outcome: 'ongoing', detail: PENDING, error: undefined };
  const remedy = call?.follow?.url ? RESOLVE : `forward the provider's webhooks, or ${RESOLVE}`;
  return stuck('payment_overdue', `${payment.ids[0]} is ${PENDING}, and overdue; ${remedy}`);
}
