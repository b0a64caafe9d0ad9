// A transaction as the application describes it, independent of the transport. Pure.
//
// Source: docs/internals/protocol.md §1.3 (fields), §5.3 (options).

import { jsonOf } from '../coordinator/http-response.ts';
import { checkString } from '../core/arguments.ts';
import { type Duration, durationMs } from '../core/duration.ts';
import { UsageError } from '../core/errors.ts';
import { asciiJson } from '../core/payload.ts';
import { DEFAULTS_MARK, type RuleFields } from '../rules.ts';
import { type OutcomeRule, outcomeOnWire } from './outcome-rule.ts';
import type { TransactionType } from './transaction-record.ts';

/** Assent only, for sagas, messages and typed workflows. */
export interface ConcurrencyOptions {
  /** Those with the same key, such as `account:42`, run one at a time, in the order of their acceptance. */
  readonly concurrencyKey?: string;
  /** While the key is held: `queue` (default) waits, and `refuse` throws a KeyHeldError. */
  readonly onConflict?: 'queue' | 'refuse';
}

/** dtm's durations are whole seconds: the protocol has no finer unit. */
export interface TransactionOptions extends ConcurrencyOptions {
  /** Assent only: what operators see and search for, such as `checkout`. A workflow has its own. */
  readonly name?: string;
  /** Assent only: up to 16 searchable labels. Everybody who may list transactions sees them. */
  readonly labels?: Readonly<Record<string, string>>;
  /** Assent only: how the coordinator tells success from failure in a branch's HTTP response. */
  readonly outcome?: OutcomeRule;
  /**
   * Assent only: a success or a refusal counts only with the receipt that Assent's handlers send,
   * and an error envelope or a login page does not. It covers all calls except those to providers,
   * and a message's check-back. Default: true.
   */
  readonly requireReceipt?: boolean;
  /** Assent only: how long after its end the gid and the outcome are remembered, such as '400d'. */
  readonly gidRetention?: Duration;
  /** Wait until the transaction has finished, or each branch was tried once. */
  readonly waitResult?: boolean;
  readonly timeoutToFailSeconds?: number;
  /** Timeout of each branch call that the coordinator makes. */
  readonly requestTimeoutSeconds?: number;
  readonly retryIntervalSeconds?: number;
  /** Headers or metadata of every call to a branch. */
  readonly branchHeaders?: Readonly<Record<string, string>>;
  /** Saga only: roll back after this many retries. */
  readonly retryLimit?: number;
  /**
   * Assent only: after this many retries of one call, suspend the transaction until an operator
   * retries it.
   */
  readonly parkAfterRetries?: number;
  /**
   * Assent only: overrides `requestTimeoutSeconds` for some branches or ops, such as `{ '01': 30,
   * '02.compensate': 5 }`.
   */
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
  readonly rules?: RuleFields | undefined;
  /** Nothing automatic ends this typed workflow after a pivot. */
  readonly isAllOrNothing?: true;
  readonly queryPrepared?: string;
  readonly rollbackReason?: string;
  readonly concurrent?: boolean;
  /** Workflow only: the id of the run that holds the lease, and in a submit the result. */
  readonly requestExtra?: Readonly<Record<string, string>>;
}

/** A transaction that gets its gid later, as each run of a schedule does. */
export type NewTransaction = Omit<TransactionRequest, 'gid'>;

export interface BranchRegistration {
  readonly gid: string;
  readonly transactionType: TransactionType;
  readonly branchId: string;
  readonly payload: Uint8Array | undefined;
  /** The fields that depend on the pattern: confirm and cancel, or url, or op and status. */
  readonly fields: Readonly<Record<string, string>>;
}

/**
 * The protocol has no fields for `parkAfterRetries` and `stepTimeoutSeconds`, so they travel as
 * branch headers.
 */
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

/** The fields of a request that dtm lacks. Undefined: there are none. */
export function extensionFields({ name, labels, outcome }: TransactionOptions): object | undefined {
  if ((name ?? labels ?? outcome) === undefined) return undefined;
  return { name, labels, outcome: outcomeOnWire(outcome) };
}

/** An undefined key is usually a missing id, and must not turn the isolation off. */
export function concurrencyOptionsOf(options: ConcurrencyOptions): ConcurrencyOptions {
  const { concurrencyKey = '', onConflict } = options;
  if (!('concurrencyKey' in options) && onConflict === undefined) return {};
  checkString(options.concurrencyKey, 'concurrencyKey', 'a non-empty string');
  if (concurrencyKey === '') throw new UsageError('the concurrencyKey is empty');
  return onConflict === undefined ? { concurrencyKey } : { concurrencyKey, onConflict };
}

/**
 * The branch headers of a request, with `fields` in Assent-Options (docs/reference/extensions.md §1.5).
 * The gid retention, the concurrency key, `requireReceipt` and the rules always travel there.
 */
export function headersOnWire(
  { branchHeaders, gidRetention, concurrencyKey, onConflict, requireReceipt }: TransactionOptions,
  fields?: object,
): TransactionOptions['branchHeaders'] {
  if ((fields ?? gidRetention ?? concurrencyKey) === undefined && requireReceipt !== true)
    return branchHeaders;
  const retentionMs =
    gidRetention === undefined ? undefined : durationMs(gidRetention, 'gidRetention');
  const [name, given] = optionsHeaderOf(branchHeaders);
  if (retentionMs !== undefined && given !== undefined)
    throw new UsageError('gidRetention cannot be combined with the header Assent-Options');
  const others = given === undefined ? {} : jsonOf(given);
  if (others === undefined) throw new UsageError('the header Assent-Options is no JSON object');
  const json = JSON.stringify({
    ...others,
    ...fields,
    ...(requireReceipt === true && { require_receipt: true }),
    ...(retentionMs !== undefined && { gid_retention_ms: retentionMs }),
    ...(concurrencyKey !== undefined && {
      concurrency_key: concurrencyKey,
      on_conflict: onConflict,
    }),
  });
  return { ...branchHeaders, [name]: asciiJson(json) };
}

/** The name of the header Assent-Options as the application has spelled it, and its value. */
function optionsHeaderOf(
  headers: Readonly<Record<string, string>> = {},
): readonly [name: string, value?: string] {
  const given = Object.entries(headers).find(([name]) => name.toLowerCase() === 'assent-options');
  return given ?? ['Assent-Options'];
}

const GID_RETENTION_MS_MIN = 90 * 86_400_000;

/** Has the cluster remember the gid long after the end, so that a late repeat does not run again. */
export function withGidRetentionMin(
  headers: Readonly<Record<string, string>> = {},
): Readonly<Record<string, string>> {
  return withHeaderOptions(headers, { gid_retention_ms_min: GID_RETENTION_MS_MIN });
}

/** Adds options to the header Assent-Options, unless it has them. */
export function withHeaderOptions(
  headers: Readonly<Record<string, string>>,
  options: object,
): Readonly<Record<string, string>> {
  const [name, own = '{}'] = optionsHeaderOf(headers);
  const fields = jsonOf(own);
  // The cluster says what is wrong with an invalid header.
  const merged = fields && JSON.stringify({ ...options, ...fields });
  return { ...headers, [name]: asciiJson(merged ?? own) };
}

/** The request asks for that retention, unless it has its own. */
export function remembered(request: TransactionRequest): TransactionRequest {
  const { options } = request;
  if (options.gidRetention !== undefined) return request;
  const branchHeaders = withGidRetentionMin(options.branchHeaders);
  return { ...request, options: { ...options, branchHeaders } };
}

/** See core/positional-gids.ts. */
export function withPositionalGid<Request extends NewTransaction>(
  request: Request,
  gid: string | undefined,
): Request {
  if (gid === undefined) return request;
  return { ...request, rules: { ...request.rules, defaults: DEFAULTS_MARK, positional_gid: gid } };
}

export function checkGid(gid: string): string {
  checkString(gid, 'gid', 'a non-empty string');
  if (gid === '') throw new UsageError('the gid is empty');
  // The coordinator strips these characters over HTTP (docs/internals/protocol.md §1.1), so the client would
  // not find its transaction.
  if (/[\n\r;]/.test(gid)) throw new UsageError('a gid must not contain line breaks or semicolons');
  return gid;
}
