// What follows from the leader's own call to a provider, once its attempt is recorded (advance.ts).

import { isFollowed, valuesOf } from '../../patterns/index.ts';
import { paymentRecordOf, type ReadableState } from '../../state/index.ts';
import {
  type BranchResult,
  type Fallback,
  type ProviderResult,
  parseKeepingDigits,
  type Transaction,
} from '../../transaction/index.ts';
import { type LogTime, WorkflowDraft } from '../typed-workflows/draft.ts';
import { familyOf } from './records.ts';
import {
  beginNextPart,
  changePayment,
  decidePayment,
  keepFollowing,
  namePayment,
  rejectCompensation,
} from './rows.ts';

type Context = LogTime & { readonly state: ReadableState };

/** Whether the row's result must reach the function of a running workflow before the row ends. */
export function awaitsCheckpoint({ definition, state }: Transaction, row: number): boolean {
  const isRunningWorkflow = definition.kind === 'typedWorkflow' && state.status === 'prepared';
  return isRunningWorkflow && definition.branches[row]?.op === 'action';
}

/** `recorded` is `stored` with the attempts of `results`. */
export function withProviderResults(
  context: Context,
  stored: Transaction,
  recorded: Transaction,
  results: readonly BranchResult[],
): Transaction {
  let draft: WorkflowDraft | undefined;
  for (const result of results) {
    const { row, provider } = result;
    if (provider === undefined || recorded.state.branches[row] === stored.state.branches[row])
      continue;
    draft ??= new WorkflowDraft(recorded, context);
    apply(context, draft, result, provider);
  }
  return draft?.transaction ?? recorded;
}

function apply(
  context: Context,
  draft: WorkflowDraft,
  { row, outcome, detail, error }: BranchResult,
  { response, isCancellation, isPartDone }: ProviderResult,
): void {
  if (!isPartDone && (outcome === 'ongoing' || outcome === 'unknown')) {
    keepFollowing(draft, row, response);
    if (!isCancellation || /^(connect|http_429)/.test(error?.kind ?? '')) return;
    changePayment(draft, row, { isCancelSent: true });
    draft.change(row, { retryAtMs: draft.at.timeMs });
    return;
  }
  namePayment(draft, row, response ?? '');
  const { fallback } = draft.progressOf(row)?.key?.call ?? {};
  if (isPartDone) beginNextPart(draft, row);
  else if (awaitsCheckpoint(draft.transaction, row)) {
    const status = outcome === 'success' ? 'succeed' : 'failed';
    const result = status === 'succeed' ? draft.addPayload(response ?? '') : undefined;
    decidePayment(draft, row, { status, detail, success: { result } });
  } else if (isFollowed(draft.progressOf(row)))
    rejectCompensation(draft, row, 'its response has reported a failure');
  else if (draft.isOpen(row) && fallback !== undefined) fallBack(context, draft, row, fallback);
}

/** A payment that another step has named, as a capture does, is that step's to undo. */
function fallBack({ state }: Context, draft: WorkflowDraft, row: number, fallback: Fallback): void {
  const { header, lifetimeMs, method, encoding, headers } = draft.progressOf(row)?.key?.call ?? {};
  const { url, inputs = {}, field, follow, implied, alreadyUndone } = fallback;
  const shared = { header, lifetimeMs, method, encoding, headers, urlInputs: [] };
  const call = { ...shared, inputs, field, follow, implied, alreadyUndone };
  const takers = [...valuesOf(draft.transaction, row, call).values()].flatMap((value = 'null') => {
    const id = parseKeepingDigits(value);
    if (follow?.webhooks === undefined || typeof id !== 'string') return [];
    const { steps } = paymentRecordOf(state, follow.webhooks, id);
    return steps.filter((step) => step.op === 'action' && step.state !== 'failure');
  });
  if (takers.length > 0) {
    draft.conclude(row, 'succeed', 'another step has taken the payment over');
    const { gid, parentGid } = familyOf(draft.transaction);
    const family = [gid, parentGid ?? gid];
    // This rollback does not undo the step of another transaction, so the payer may stay charged.
    if (!takers.some((one) => family.includes(one.gid) || family.includes(one.parentGid ?? '')))
      draft.markPaymentDifference();
    return;
  }
  draft.redefine(row, { op: 'compensate', url }, '{}');
  beginNextPart(draft, row, call);
}
