// The context and helpers that all patterns share.

import type { BranchCaller } from './branches/branch-caller.ts';
import type { CallOptions, Coordinator } from './coordinator/coordinator.ts';
import { HttpCoordinator } from './coordinator/http-coordinator.ts';
import { checkStartOptions, type FieldsOf } from './core/arguments.ts';
import type { Attempt } from './core/attempt.ts';
import type { CallTracker } from './core/calls.ts';
import type { Clock } from './core/clock.ts';
import { RefusedError, type Remains } from './core/errors.ts';
import type { BranchIds } from './core/gid.ts';
import { type RequestId, requestId } from './core/request-id.ts';
import { type RuleFields, type Rules, ruleFieldsOf } from './rules.ts';
import {
  checkGid,
  concurrencyOptionsOf,
  remembered,
  type TransactionOptions,
  type TransactionRequest,
  withOptionHeaders,
  withPositionalGid,
} from './transactions/transaction.ts';
import {
  leavesEffects,
  outcomeOfRollback,
  type TransactionType,
} from './transactions/transaction-record.ts';

/** dtm cannot store more than 1024 characters in an SQL database (docs/internals/protocol.md §12.23). */
const REASON_CHARS_MAX = 1_023;
const IS_SUBMITTED = /current status '(succeed|submitted)', cannot abort/;

/** The dependencies that a client passes to every transaction pattern. */
export interface Context {
  readonly coordinator: Coordinator;
  readonly caller: BranchCaller;
  readonly clock: Clock;
  /** For jitter. */
  readonly random: () => number;
  /** Returns a unique id for one execution of a workflow. */
  readonly newRunId: () => string;
  /** Whether a worker keeps the functions of suspended workflows. */
  readonly keepsFunctions: boolean;
  readonly rules: Rules;
  /** Receives an error that no caller gets, such as a failed abort after a failure. */
  readonly onHiddenError: (error: unknown, operation: string) => void;
}

export interface StartOptions extends TransactionOptions, CallOptions {
  /** The idempotency key. Default: a random one. A handler or a step must give one. */
  readonly gid?: string;
}

/** The union over all patterns, so that one options object can serve several. */
const START_OPTIONS: FieldsOf<
  StartOptions & {
    readonly concurrent: boolean;
    readonly delaySeconds: number;
    readonly deliverAt: Date;
  }
> = {
  gid: true,
  gidRetention: true,
  concurrencyKey: true,
  onConflict: true,
  name: true,
  labels: true,
  outcome: true,
  requireReceipt: true,
  waitResult: true,
  timeoutToFailSeconds: true,
  requestTimeoutSeconds: true,
  retryIntervalSeconds: true,
  retryLimit: true,
  parkAfterRetries: true,
  stepTimeoutSeconds: true,
  branchHeaders: true,
  branchProtocol: true,
  concurrent: true,
  delaySeconds: true,
  deliverAt: true,
  signal: true,
};

export interface TransactionSpec {
  readonly gid: string;
  readonly transactionType: TransactionType;
  readonly options: TransactionOptions;
  readonly rules?: RuleFields | undefined;
}

/** The context in which the branches of a TCC or XA transaction are called. */
export interface BranchContext {
  /** The branch under which these are nested, if any. */
  readonly parent?: string;
  readonly ids?: BranchIds;
  readonly calls: CallTracker;
  /** Collects the ids of the TCC branches that no rollback undoes. */
  readonly withoutCancel?: Set<string>;
  readonly signal?: AbortSignal | undefined;
}

/** The application's gid, or else a random one. */
export function gidOf(given: string | undefined): RequestId {
  if (given !== undefined && (given as unknown) !== null) checkGid(given);
  return requestId(given);
}

export function newTransaction(
  context: Context,
  transactionType: TransactionType,
  options: StartOptions,
): readonly [TransactionSpec, RequestId] {
  checkStartOptions(options, START_OPTIONS);
  concurrencyOptionsOf(options);
  const id = gidOf(options.gid);
  // A message needs no record of its rollback: its barrier blocks the gid, and the next attempt of
  // `sendOnCommit` has another gid.
  const remembersRollback =
    typeof options.gid === 'string' && transactionType !== 'msg' && !options.gidRetention;
  const rules = ruleFieldsOf(context.rules, remembersRollback);
  const { requireReceipt = true } = options;
  const all = withOptionHeaders(requireReceipt ? { ...options, requireReceipt } : options);
  return [{ gid: id.value, transactionType, options: all, rules }, id];
}

/** Sends the request that creates a transaction. */
export async function sendNew(
  { coordinator }: Context,
  change: 'submit' | 'prepare',
  [request, id]: readonly [TransactionRequest, RequestId],
  options: CallOptions,
): Promise<void> {
  await id.send<unknown>((attempt) => coordinator[change](inAttempt(request, attempt), options));
}

/** A call can be retried for longer than the cluster keeps a finished transaction. */
function inAttempt(request: TransactionRequest, attempt: Attempt | undefined): TransactionRequest {
  if (attempt === undefined) return request;
  return withPositionalGid(remembered(request), attempt.positionalGids.guardFor(request.gid));
}

/**
 * Best-effort abort after an error, which the caller rethrows. The coordinator's timeout is the
 * fallback. `submitted`: another call with this gid has committed it.
 */
export async function abortAfter(
  context: Context,
  transaction: TransactionSpec,
  rollbackReason: string,
): Promise<{
  readonly end: 'aborted' | 'submitted' | 'unknown';
  readonly stated?: Remains | undefined;
}> {
  try {
    const reason = rollbackReason.slice(0, REASON_CHARS_MAX);
    const stated = await context.coordinator.abort({ ...transaction, rollbackReason: reason });
    return { end: 'aborted', stated };
  } catch (error) {
    context.onHiddenError(error, `abort of ${transaction.gid}`);
    const isSubmitted = error instanceof RefusedError && IS_SUBMITTED.test(error.message);
    return { end: isSubmitted ? 'submitted' : 'unknown' };
  }
}

/**
 * What remains after a rollback. `stated` is the cluster's answer, which dtm never gives. `own`
 * follows from the branches that this client knows. Over HTTP, only the transaction's record shows
 * the branches that participants have added, and whether a restore has left the outcome in doubt.
 */
export async function remainsOfRollback(
  { coordinator }: Context,
  { gid, transactionType }: TransactionSpec,
  stated: Remains | undefined,
  own: Remains,
): Promise<Remains> {
  if (stated === 'none' || transactionType === 'xa') return stated ?? 'none';
  const isTcc = transactionType === 'tcc';
  if (!(coordinator instanceof HttpCoordinator) || (stated === undefined && !isTcc))
    return own === 'unknown' ? own : (stated ?? own);
  const record = await coordinator.query(gid).catch(() => undefined);
  if (record === undefined) return 'unknown';
  // A long response omits the effects.
  if (record.effects?.some(({ step }) => step === '*') ?? record.outcome === 'unknown')
    return 'unknown';
  // A workflow's client has run its compensations itself.
  const branches = record.branches.filter(({ url }) => isTcc && url !== '');
  if (own === 'unknown' || leavesEffects({ ...record, branches })) return 'unknown';
  return (stated ?? outcomeOfRollback(record)) === 'none' ? own : 'uncompensated';
}
