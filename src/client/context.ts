// The context and helpers that all patterns share.

import type { BranchCaller } from './branches/branch-caller.ts';
import type { CallOptions, Coordinator } from './coordinator/coordinator.ts';
import { AlreadyEndedError } from './core/already-ended.ts';
import { checkStartOptions, type FieldsOf } from './core/arguments.ts';
import { CallTracker } from './core/calls.ts';
import type { Clock } from './core/clock.ts';
import { isRolledBack, type RequestId, requestId } from './core/default-ids.ts';
import { GidTakenError, markOutcomeUnknown, messageOf, RefusedError } from './core/errors.ts';
import { BranchIds, gidFrom } from './core/gid.ts';
import {
  checkGid,
  concurrencyOptionsOf,
  type TransactionOptions,
  type TransactionRequest,
  withGidRetentionMin,
  withOptionHeaders,
} from './transactions/transaction.ts';
import type { TransactionType } from './transactions/transaction-record.ts';

/** dtm cannot store more than 1024 characters in an SQL database (docs/protocol.md §12.23). */
const REASON_CHARS_MAX = 1_023;
const DERIVED_ATTEMPTS_MAX = 100;

/** The dependencies that a client passes to every transaction pattern. */
export interface Context {
  readonly coordinator: Coordinator;
  readonly caller: BranchCaller;
  readonly clock: Clock;
  /** Returns a unique id for one execution of a workflow. */
  readonly newRunId: () => string;
  /** Receives an error that no caller gets, such as a failed abort after a failure. */
  readonly onHiddenError: (error: unknown, operation: string) => void;
}

export interface StartOptions extends TransactionOptions, CallOptions {
  /** The idempotency key. Default: a random one, or in a handler or a step one from its call. */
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
}

/** The context in which the branches of a TCC or XA transaction are called. */
export interface BranchContext {
  /** The branch under which these are nested, if any. */
  readonly parent?: string;
  readonly ids?: BranchIds;
  readonly calls: CallTracker;
  readonly signal?: AbortSignal | undefined;
}

export function transactionSpecOf(
  transactionType: TransactionType,
  options: StartOptions,
): readonly [TransactionSpec, RequestId] {
  checkStartOptions(options, START_OPTIONS);
  concurrencyOptionsOf(options);
  const id = requestId(options.gid);
  return [{ gid: checkGid(id.value), transactionType, options: withOptionHeaders(options) }, id];
}

function remembered(request: TransactionRequest, isRemembered: boolean): TransactionRequest {
  const { options } = request;
  if (!isRemembered || options.gidRetention !== undefined) return request;
  const branchHeaders = withGidRetentionMin(options.branchHeaders);
  return { ...request, options: { ...options, branchHeaders } };
}

/** Submits a transaction that was not prepared. */
export function submitNew(
  { coordinator }: Context,
  id: RequestId,
  request: TransactionRequest,
  options: CallOptions,
): Promise<void> {
  return id.send((isRemembered) => coordinator.submit(remembered(request, isRemembered), options));
}

/**
 * The protocol for branches whose URL does not imply one. Undefined for nested branches, because
 * only the initiator knows it.
 */
export function branchProtocolOf(
  { coordinator }: Context,
  { options }: TransactionSpec,
  parent: string | undefined,
): string | undefined {
  if (parent !== undefined) return undefined;
  return coordinator.protocol === 'grpc' ? 'grpc' : (options.branchProtocol ?? 'http');
}

/**
 * Best-effort abort after an error, which the caller rethrows. The coordinator's timeout is the
 * fallback.
 */
export async function abortAfter(
  context: Context,
  transaction: TransactionSpec,
  rollbackReason: string,
): Promise<void> {
  try {
    const reason = rollbackReason.slice(0, REASON_CHARS_MAX);
    await context.coordinator.abort({ ...transaction, rollbackReason: reason });
  } catch (error) {
    context.onHiddenError(error, `abort of ${transaction.gid}`);
  }
}

/** The cluster aborts if an earlier attempt with this gid has left other branches. */
function counted(transaction: TransactionSpec, count: number): TransactionRequest {
  return { ...transaction, requestExtra: { branch_count: String(count) } };
}

/**
 * Decides once, for all attempts of a call, whether the rollback of `gid` is final. The record is a
 * TCC without branches, which commits for yes: every coordinator and protocol can do that atomically.
 */
async function isRollbackFinal(
  { coordinator }: Context,
  gid: string,
  proposal: boolean,
  isRemembered: boolean,
): Promise<boolean> {
  const record = { gid: gidFrom([gid, 'final']), transactionType: 'tcc', options: {} } as const;
  try {
    await coordinator.prepare(remembered(record, isRemembered));
  } catch (error) {
    if (isRolledBack(error)) return false;
    if (error instanceof GidTakenError || error instanceof AlreadyEndedError) return true;
    throw error;
  }
  await (proposal
    ? coordinator.submit(record)
    : coordinator.abort({ ...record, rollbackReason: `${gid} starts anew under another gid` }));
  return proposal;
}

export interface Prepared {
  readonly gid: string;
  /** Call it when the application may learn that the transaction has rolled back. */
  noteRollback(isCertain?: boolean): void;
}

/**
 * Prepares a transaction. With `mayRestart`, a repeated call passes over the derived gids that its
 * earlier attempts have rolled back, unless one of them has gone on after the rollback.
 */
export function prepareNew(
  context: Context,
  id: RequestId,
  request: TransactionRequest,
  options: CallOptions,
  mayRestart = true,
): Promise<Prepared> {
  const { attempt, value } = id;
  return id.send(async (isRemembered) => {
    for (let count = 0; ; count += 1) {
      const gid = count === 0 ? value : gidFrom([value, count]);
      const decide = (proposal: boolean) => isRollbackFinal(context, gid, proposal, isRemembered);
      const noteRollback = (isCertain = true): void =>
        void attempt?.rollbacks.set(value, { isCertain, makeFinal: () => decide(true) });
      attempt?.rollbacks.delete(value);
      try {
        await context.coordinator.prepare(remembered({ ...request, gid }, isRemembered), options);
        attempt?.firstGids.set(gid, value);
        return { gid, noteRollback };
      } catch (error) {
        if (attempt === undefined || !isRolledBack(error)) throw error;
        let isFinal = true;
        try {
          isFinal = !mayRestart || count + 1 === DERIVED_ATTEMPTS_MAX || (await decide(false));
        } finally {
          if (isFinal) noteRollback();
        }
        if (isFinal) throw error;
      }
    }
  });
}

/**
 * Prepares, runs `execute`, then submits. Aborts and throws if `execute` throws or leaves a call
 * unawaited. A submit with an unknown outcome is not aborted.
 */
export async function runAndSubmit<T>(
  context: Context,
  transactionType: 'tcc' | 'xa',
  execute: (transaction: TransactionSpec, branches: BranchContext) => Promise<T>,
  options: StartOptions,
): Promise<T> {
  const [calls, ids] = [new CallTracker(), new BranchIds()];
  const [first, id] = transactionSpecOf(transactionType, options);
  const prepared = await prepareNew(context, id, counted(first, 0), options);
  const transaction = { ...first, gid: prepared.gid };
  const branches = { calls, ids, signal: options.signal };
  let value: T;
  try {
    value = await context.clock.working(() =>
      calls.within(async () => await execute(transaction, branches)),
    );
  } catch (error) {
    await abortAfter(context, transaction, messageOf(error));
    prepared.noteRollback();
    throw error;
  }
  try {
    await context.coordinator.submit(counted(transaction, ids.count), options);
  } catch (error) {
    prepared.noteRollback();
    // Only a RefusedError says whether the branches were rolled back. They have already run, so any
    // other error must not claim that nothing took effect.
    throw error instanceof RefusedError ? error : markOutcomeUnknown(error);
  }
  return value;
}
