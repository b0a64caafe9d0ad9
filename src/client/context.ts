// The context and helpers that all patterns share.

import type { BranchCaller } from './branches/branch-caller.ts';
import type { CallOptions, Coordinator } from './coordinator/coordinator.ts';
import { checkStartOptions, type FieldsOf } from './core/arguments.ts';
import type { CallTracker } from './core/calls.ts';
import type { Clock } from './core/clock.ts';
import { type RequestId, requestId } from './core/default-ids.ts';
import { RefusedError } from './core/errors.ts';
import type { BranchIds } from './core/gid.ts';
import { claimOn } from './transactions/claim.ts';
import {
  checkGid,
  concurrencyOptionsOf,
  type NewTransaction,
  remembered,
  type TransactionOptions,
  withOptionHeaders,
} from './transactions/transaction.ts';
import type { TransactionType } from './transactions/transaction-record.ts';

/** dtm cannot store more than 1024 characters in an SQL database (docs/protocol.md §12.23). */
const REASON_CHARS_MAX = 1_023;
const IS_SUBMITTED = /current status '(succeed|submitted)', cannot abort/;

/** The dependencies that a client passes to every transaction pattern. */
export interface Context {
  readonly coordinator: Coordinator;
  readonly caller: BranchCaller;
  readonly clock: Clock;
  /** Returns a unique id for one execution of a workflow. */
  readonly newRunId: () => string;
  /** Repeated code gets no default ids. */
  readonly requiresIds: boolean;
  /** Receives an error that no caller gets, such as a failed abort after a failure. */
  readonly onHiddenError: (error: unknown, operation: string) => void;
}

export interface StartOptions extends TransactionOptions, CallOptions {
  /** The idempotency key. Default: a random one. A handler or a step must give one (`requireIds`). */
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

/** A default gid is settled only when the transaction is sent, or the application reads it. */
export function newTransaction(
  context: Context,
  transactionType: TransactionType,
  options: StartOptions,
): readonly [Omit<TransactionSpec, 'gid'>, RequestId] {
  checkStartOptions(options, START_OPTIONS);
  concurrencyOptionsOf(options);
  const claim = claimOn(context.coordinator);
  const id = requestId(options.gid, { claim, isRequired: context.requiresIds });
  if (id.attempt === undefined) checkGid(id.value);
  return [{ transactionType, options: withOptionHeaders(options) }, id];
}

/** Submits a transaction that was not prepared. */
export function submitNew(
  { coordinator }: Context,
  id: RequestId,
  request: NewTransaction,
  options: CallOptions,
): Promise<void> {
  return id.send((isRemembered, gid) =>
    coordinator.submit(remembered({ ...request, gid }, isRemembered), options),
  );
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
 * fallback. `submitted`: another call with this gid has committed it.
 */
export async function abortAfter(
  context: Context,
  transaction: TransactionSpec,
  rollbackReason: string,
): Promise<'aborted' | 'submitted' | 'unknown'> {
  try {
    const reason = rollbackReason.slice(0, REASON_CHARS_MAX);
    await context.coordinator.abort({ ...transaction, rollbackReason: reason });
    return 'aborted';
  } catch (error) {
    context.onHiddenError(error, `abort of ${transaction.gid}`);
    return error instanceof RefusedError && IS_SUBMITTED.test(error.message)
      ? 'submitted'
      : 'unknown';
  }
}
