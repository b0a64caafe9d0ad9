// What every pattern of this client works with.

import type { BranchCaller } from './branch-caller.ts';
import { Calls } from './calls.ts';
import type { CallOptions, Coordinator } from './coordinator/coordinator.ts';
import { messageOf } from './errors.ts';
import { newGid } from './gid.ts';
import { checkStartOptions, type FieldsOf } from './given.ts';
import {
  checkGid,
  type TransactionOptions,
  type TransactionType,
  withOptionHeaders,
} from './transaction.ts';

/** dtm cannot store more than 1024 characters in an SQL database (docs/protocol.md §12.23). */
const REASON_CHARS_MAX = 1_023;

export interface Context {
  readonly coordinator: Coordinator;
  readonly caller: BranchCaller;
  /** Told of an error that another one hides, such as that of an abort after a failure. */
  readonly onHiddenError: (error: unknown, doing: string) => void;
}

export interface StartOptions extends TransactionOptions, CallOptions {
  /** Default: a new one, made without asking the coordinator. */
  readonly gid?: string;
}

/** Of all patterns: a program may use the same options for several. */
const START_OPTIONS: FieldsOf<
  StartOptions & { readonly concurrent: boolean; readonly delaySeconds: number }
> = {
  gid: true,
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
  signal: true,
};

export interface Started {
  readonly gid: string;
  readonly transactionType: TransactionType;
  readonly options: TransactionOptions;
}

/** Where the branches of a TCC or XA transaction are called. */
export interface Surroundings {
  /** The branch within which these are nested; absent: none. */
  readonly parent?: string;
  readonly calls: Calls;
  readonly signal?: AbortSignal | undefined;
}

export function started(transactionType: TransactionType, options: StartOptions): Started {
  checkStartOptions(options, START_OPTIONS);
  return {
    gid: checkGid(options.gid ?? newGid()),
    transactionType,
    options: withOptionHeaders(options),
  };
}

/**
 * How the coordinator calls branches whose URL does not say. Undefined for nested branches: only whoever began
 * the transaction knows.
 */
export function branchProtocolOf(
  { coordinator }: Context,
  { options }: Started,
  parent: string | undefined,
): string | undefined {
  if (parent !== undefined) return undefined;
  return coordinator.protocol === 'grpc' ? 'grpc' : (options.branchProtocol ?? 'http');
}

/** Aborts for `cause`, which is what the caller is told; the coordinator's timeout does the rest. */
export async function abortAfter(
  context: Context,
  transaction: Started,
  rollbackReason: string,
): Promise<void> {
  try {
    const reason = rollbackReason.slice(0, REASON_CHARS_MAX);
    await context.coordinator.abort({ ...transaction, rollbackReason: reason });
  } catch (error) {
    context.onHiddenError(error, `abort of ${transaction.gid}`);
  }
}

/**
 * Prepares, runs `execute`, then submits; an error of `execute` aborts and is thrown, and so does a call
 * that it did not wait for. When the submit itself has an unknown outcome nothing is aborted.
 */
export async function runAndSubmit<T>(
  context: Context,
  transaction: Started,
  execute: (calls: Calls) => Promise<T>,
  options: CallOptions,
): Promise<T> {
  await context.coordinator.prepare(transaction, options);
  const calls = new Calls();
  let value: T;
  try {
    value = await calls.within(async () => await execute(calls));
  } catch (error) {
    await abortAfter(context, transaction, messageOf(error));
    throw error;
  }
  await context.coordinator.submit(transaction, options);
  return value;
}
