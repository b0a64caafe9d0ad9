// A transaction as the application describes it, before any protocol. Pure.
//
// Source: docs/protocol.md §1.3 (fields), §5.3 (options).

import { UsageError } from './errors.ts';
import { checkText } from './given.ts';

export type TransactionType = 'saga' | 'tcc' | 'msg' | 'xa' | 'workflow';

/** Durations are whole seconds: the protocol has no finer unit. */
export interface TransactionOptions {
  /** Answer only when the transaction has ended, or a first attempt has. */
  readonly waitResult?: boolean;
  readonly timeoutToFailSeconds?: number;
  /** Of each call that the coordinator makes to a branch. */
  readonly requestTimeoutSeconds?: number;
  readonly retryIntervalSeconds?: number;
  /** Headers or metadata of every call to a branch. */
  readonly branchHeaders?: Readonly<Record<string, string>>;
  /** Saga: give up, and compensate, after this many repetitions. */
  readonly retryLimit?: number;
  /** Assent only: when one call was repeated so often, park the transaction until an operator retries it. */
  readonly parkAfterRetries?: number;
  /** Assent only: in place of `requestTimeoutSeconds` for some branches or calls, such as `{ '01': 30, '02.compensate': 5 }`. */
  readonly stepTimeoutSeconds?: Readonly<Record<string, number>>;
  /**
   * How the coordinator calls branches whose URL does not say: `grpc` for host:port/service/method,
   * `json-rpc` for URLs with a `method` parameter. Default: the protocol of this client.
   */
  readonly branchProtocol?: 'http' | 'grpc' | 'json-rpc';
}

export interface Step {
  readonly action: string;
  readonly compensate?: string;
}

export interface TransactionRequest {
  readonly gid: string;
  readonly transactionType: TransactionType;
  readonly options: TransactionOptions;
  readonly steps?: readonly Step[];
  readonly payloads?: readonly Uint8Array[];
  /** JSON text. */
  readonly customData?: string;
  readonly queryPrepared?: string;
  readonly rollbackReason?: string;
  readonly concurrent?: boolean;
  /** Of a workflow: the id of the run, and with a submit how it ended. */
  readonly requestExtra?: Readonly<Record<string, string>>;
}

export interface BranchRegistration {
  readonly gid: string;
  readonly transactionType: TransactionType;
  readonly branchId: string;
  readonly payload: Uint8Array | undefined;
  /** confirm and cancel, or url, or op and status. */
  readonly fields: Readonly<Record<string, string>>;
}

/** The protocol has no fields for the options that only Assent knows, so they travel as branch headers. */
export function withOptionHeaders(options: TransactionOptions): TransactionOptions {
  const { parkAfterRetries, stepTimeoutSeconds = {} } = options;
  const timeouts = Object.entries(stepTimeoutSeconds).map(
    ([call, seconds]) => `${call}=${seconds}`,
  );
  if (parkAfterRetries === undefined && timeouts.length === 0) return options;
  const branchHeaders = { ...options.branchHeaders };
  if (parkAfterRetries !== undefined)
    branchHeaders['Assent-Park-After-Retries'] = String(parkAfterRetries);
  if (timeouts.length > 0) branchHeaders['Assent-Step-Timeouts'] = timeouts.join();
  return { ...options, branchHeaders };
}

export function checkGid(gid: string): string {
  checkText(gid, 'gid', 'text that is not empty');
  if (gid === '') throw new UsageError('the gid is empty');
  // The coordinator deletes these characters from gids over HTTP (docs/protocol.md §1.1). The client would
  // then not find its transaction.
  if (/[\n\r;]/.test(gid)) throw new UsageError('a gid has no line breaks and no semicolons');
  return gid;
}
