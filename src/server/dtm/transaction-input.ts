// Validates a client's transaction from any protocol (docs/internals/protocol.md §1.3), and converts it to
// the engine's types. The engine's patterns (saga, TCC and so on) do not repeat these checks of
// types, ranges, sizes, URLs and headers.

import { workflowDataOf } from '../../engine/patterns/index.ts';
import {
  extensionsLength,
  isOnlyHttp,
  type Protocol,
  REASON_BYTES_MAX,
  type StepInput,
  type TransactionInput,
  type TransactionOptions,
  type TransactionType,
  truncateText,
  type WorkflowEnd,
} from '../../engine/transaction/index.ts';
import { InvalidRequestError } from '../listener/errors.ts';
import { extensionsOf, isOptionsHeader } from './extension-input.ts';
import { checkBytes, checkEmbeddedJson, type InputLimits } from './input-limits.ts';
import type { JsonObject, RawStep } from './json-body.ts';
import { checkNeedsNoKey, checkPivotRules, withPayloadsChecked } from './provider-input.ts';
import {
  checkBranchHeaders,
  checkBranchUrl,
  checkCallbackUrl,
  checkGid,
  checkPrintable,
  checkRunId,
  shownValue,
} from './validation.ts';

/** A transaction as decoded from a request, not yet validated. Absent fields are empty. */
export interface RawTransaction {
  readonly gid: string;
  readonly type: string;
  readonly steps: readonly RawStep[];
  readonly payloads: readonly Uint8Array[];
  readonly queryPrepared: string;
  readonly protocol: string;
  readonly customData: string;
  readonly rollbackReason: string;
  readonly options: RawOptions;
  readonly requestExtra: ReadonlyMap<string, string>;
  /** Assent's additions to dtm's protocol (`name`, `labels` and `outcome`), unvalidated. */
  readonly extensions?: JsonObject | undefined;
}
/** The numbers are not yet validated, so that an error can name the option. */
export interface RawOptions {
  readonly waitResult: boolean;
  readonly concurrent: boolean;
  readonly timeoutToFailS: unknown;
  readonly requestTimeoutS: unknown;
  readonly retryIntervalS: unknown;
  readonly retryLimit: unknown;
  readonly retryCount: unknown;
  readonly branchHeaders: ReadonlyMap<string, string>;
}

/** abort, forceStop and resetNextCronTime need no more than this. */
export interface TransactionRef {
  readonly gid: string;
  readonly type: string;
  readonly rollbackReason: string;
}

const TYPES: ReadonlySet<string> = new Set([
  'saga',
  'tcc',
  'xa',
  'msg',
  'workflow',
] satisfies TransactionType[]);
const PROTOCOLS: ReadonlySet<string> = new Set(['http', 'grpc', 'json-rpc'] satisfies Protocol[]);
/** A `TransactionRef` is only checked for this length: its type is compared with the stored one. */
const TYPE_LENGTH_MAX = 64;
const TEN_YEARS_S = 315_360_000;
const RETRIES_MAX = 1_000_000;
const TOPIC = 'topic://';
/**
 * Bounds a message's topics, because creating it reads all subscribers of each, which may be a
 * thousand long URLs.
 */
const TOPICS_MAX = 20;

export function isTransactionType(text: string): text is TransactionType {
  return TYPES.has(text);
}
function isProtocol(text: string): text is Protocol {
  return PROTOCOLS.has(text);
}
function nonEmpty(text: string): string | undefined {
  return text === '' ? undefined : text;
}

type Writable<T> = { -readonly [K in keyof T]: T[K] };

/** Validates decoded requests, and converts them to the engine's types. */
export class TransactionInputs {
  readonly #limits: InputLimits;

  constructor(limits: InputLimits) {
    this.#limits = limits;
  }

  /** Validates a reference to an existing transaction. @throws InvalidRequestError */
  transactionRef(raw: TransactionRef): TransactionRef {
    checkGid(raw.gid);
    if (raw.type.length > TYPE_LENGTH_MAX) throw wrongTransactionType(raw.type);
    return { ...raw, rollbackReason: shortReason(raw.rollbackReason) };
  }

  /** @throws InvalidRequestError */
  transaction(raw: RawTransaction): TransactionInput {
    const gid = checkGid(raw.gid);
    const { type } = raw;
    if (!isTransactionType(type)) throw wrongTransactionType(type);
    const protocol = protocolOf(raw.protocol);
    if (protocol === 'grpc' || (protocol === 'json-rpc' && hasGrpcUrl(raw))) {
      checkPrintable(gid, 'gid');
    }
    const steps = this.#steps(raw, type, protocol ?? 'http');
    const payloads = this.#payloads(raw, type);
    if (type === 'msg' || type === 'workflow') {
      checkCallbackUrl(raw.queryPrepared, { type, protocol: protocol ?? 'http' }, 'query_prepared');
    }
    const options = optionsOf(raw.options, protocol ?? 'http');
    const extensions = extensionsOf(raw, type, protocol ?? 'http', this.#limits);
    if (extensions !== undefined) {
      checkPivotRules(extensions);
      options.extensions = withPayloadsChecked(extensions, payloads);
    }
    payloads.forEach((payload, at) => {
      if (extensions?.steps?.[at]?.provider === undefined) checkNeedsNoKey(payload, 'a payload');
    });
    const input: TransactionInput = {
      gid,
      type,
      steps: steps.length === 0 ? undefined : steps,
      payloads: payloads.length === 0 ? undefined : payloads,
      queryPrepared: nonEmpty(raw.queryPrepared),
      protocol,
      customData: nonEmpty(raw.customData),
      rollbackReason: nonEmpty(shortReason(raw.rollbackReason)),
      ...extraFieldsOf(type, raw.requestExtra),
      options,
    };
    this.#checkSize(input);
    checkEmbeddedJson(input, this.#limits);
    return input;
  }

  #checkCount(field: 'steps' | 'payloads', count: number, type: TransactionType): void {
    const { rowsMax } = this.#limits;
    const countMax = type === 'saga' ? Math.floor(rowsMax / 2) : rowsMax;
    if (count <= countMax) return;
    throw new InvalidRequestError(`${field} must be at most ${countMax}, got ${count}`);
  }

  #steps(
    { steps }: RawTransaction,
    type: TransactionType,
    protocol: Protocol,
  ): readonly StepInput[] {
    this.#checkCount('steps', steps.length, type);
    const topics = new Set<string>();
    const checked = steps.map(({ action, compensate }, at) => {
      const isTopic = type === 'msg' && action.startsWith(TOPIC) && action !== TOPIC;
      if (isTopic) topics.add(action);
      else checkBranchUrl(action, protocol, `steps[${at}].action`);
      checkBranchUrl(compensate, protocol, `steps[${at}].compensate`);
      return { action, compensate };
    });
    if (topics.size <= TOPICS_MAX) return checked;
    throw new InvalidRequestError(
      `steps must name at most ${TOPICS_MAX} different topics, got ${topics.size}`,
    );
  }

  /**
   * Older clients send a payload inside each step. Those are appended to `payloads`
   * (docs/internals/protocol.md §1.3, §11.33).
   */
  #payloads({ steps, payloads }: RawTransaction, type: TransactionType): readonly Uint8Array[] {
    this.#checkCount('payloads', payloads.length, type);
    const all = [...payloads];
    for (const { data } of steps) if (data !== '') all.push(Buffer.from(data));
    if (all.length < steps.length) {
      throw new InvalidRequestError(
        `payloads must have one entry per step (${steps.length}), got ${all.length}`,
      );
    }
    // Misspelt or missing steps would call nothing, and still report success.
    if (steps.length === 0 && all.length > 0 && (type === 'saga' || type === 'msg')) {
      throw new InvalidRequestError(`steps must not be empty, got ${all.length} payloads for them`);
    }
    // dtm never looks at payloads beyond the steps.
    return all.slice(0, steps.length);
  }

  #checkSize(input: TransactionInput): void {
    const { customData = '', queryPrepared = '', workflowEnd } = input;
    const customDataBytes = Buffer.byteLength(customData);
    const { customDataBytesMax, transactionBytesMax } = this.#limits;
    if (input.type !== 'workflow') checkBytes('custom_data', customDataBytes, customDataBytesMax);
    let bytes = customDataBytes + Buffer.byteLength(queryPrepared);
    bytes += Buffer.byteLength(workflowEnd?.result ?? '') + extensionsLength(input.options);
    for (const payload of input.payloads ?? []) bytes += payload.length;
    for (const { action, compensate } of input.steps ?? []) {
      bytes += Buffer.byteLength(action) + Buffer.byteLength(compensate);
    }
    if (input.type === 'workflow' && bytes > transactionBytesMax)
      checkWorkflowInput(customData, bytes - transactionBytesMax);
    checkBytes('all payloads and texts together', bytes, transactionBytesMax);
  }
}

/** States the excess in the bytes that the user has passed, if the input alone can account for it. */
function checkWorkflowInput(customData: string, excessBytes: number): void {
  const bytes = workflowDataOf(customData)?.length ?? 0;
  const bytesMax = 3 * (Math.ceil(bytes / 3) - Math.ceil(excessBytes / 4));
  if (bytesMax > 0)
    throw new InvalidRequestError(
      `the input of this workflow must be at most ${bytesMax} bytes, got ${bytes}. It is stored in base64, so it can have about three quarters of api.transactionBytesMax`,
    );
}

/** Whether a URL will be called by gRPC, unless the protocol is `http`. */
function hasGrpcUrl({ steps, queryPrepared }: RawTransaction): boolean {
  const isGrpc = (url: string) => url !== '' && !url.startsWith(TOPIC) && !isOnlyHttp(url);
  return (
    isGrpc(queryPrepared) || steps.some((step) => isGrpc(step.action) || isGrpc(step.compensate))
  );
}

function wrongTransactionType(type: string): InvalidRequestError {
  return new InvalidRequestError(
    `trans_type must be one of ${[...TYPES].join(', ')}, got ${shownValue(type)}`,
  );
}

/** Truncates a reason to the length that is stored. */
function shortReason(reason: string): string {
  return truncateText(reason, REASON_BYTES_MAX);
}

function protocolOf(protocol: string): Protocol | undefined {
  if (protocol === '') return undefined;
  if (isProtocol(protocol)) return protocol;
  throw new InvalidRequestError(
    `protocol must be one of ${[...PROTOCOLS].join(', ')} or empty, got ${shownValue(protocol)}`,
  );
}

/**
 * Reads how a workflow ended, and the id of the client's execution (`run`), from `req_extra`. Other
 * keys are ignored.
 */
function workflowFieldsOf(
  extra: ReadonlyMap<string, string>,
): Pick<TransactionInput, 'workflowEnd' | 'workflowRun'> {
  const workflowEnd = workflowEndOf(extra);
  const run = extra.get('run') ?? '';
  return run === ''
    ? { workflowEnd }
    : { workflowEnd, workflowRun: checkRunId(run, 'req_extra.run') };
}

function extraFieldsOf(
  type: TransactionType,
  extra: ReadonlyMap<string, string>,
): Pick<TransactionInput, 'workflowEnd' | 'workflowRun' | 'branchCount'> {
  if (type === 'workflow') return workflowFieldsOf(extra);
  const count = type === 'tcc' || type === 'xa' ? extra.get('branch_count') : undefined;
  if (count === undefined) return {};
  if (/^\d{1,2}$/.test(count)) return { branchCount: Number(count) };
  throw new InvalidRequestError(
    `req_extra.branch_count must be a number from 0 to 99, got ${shownValue(count)}`,
  );
}

/** How the client's execution of a workflow ended, according to its submit request. */
function workflowEndOf(extra: ReadonlyMap<string, string>): WorkflowEnd | undefined {
  const status = extra.get('status') ?? '';
  if (status === '') return undefined;
  if (status !== 'succeed' && status !== 'failed') {
    throw new InvalidRequestError(
      `req_extra.status must be succeed or failed, got ${shownValue(status)}`,
    );
  }
  return {
    status,
    rollbackReason: shortReason(extra.get('rollback_reason') ?? ''),
    result: extra.get('result') ?? '',
  };
}

/**
 * Validates an integer option. A value above `max` is clamped, because people write "never" as a
 * large number. A negative one becomes `ifNegative`, as in dtm, or is rejected if that is absent.
 */
function integerOf(value: unknown, name: string, max: number, ifNegative?: number): number {
  if (value === undefined) return 0;
  if (typeof value === 'number' && Number.isInteger(value)) {
    if (value >= 0) return Math.min(value, max);
    if (ifNegative !== undefined) return ifNegative;
  }
  const kind = ifNegative === undefined ? 'an integer from 0' : 'an integer';
  throw new InvalidRequestError(`${name} must be ${kind}, got ${shownValue(value)}`);
}

/** Zero and false mean "not given", as for Go's zero values: they override nothing. */
function optionsOf(raw: RawOptions, protocol: Protocol): Writable<Partial<TransactionOptions>> {
  const options: Writable<Partial<TransactionOptions>> = {};
  if (raw.waitResult) options.waitResult = true;
  if (raw.concurrent) options.concurrent = true;
  const timeoutToFailS = integerOf(raw.timeoutToFailS, 'timeout_to_fail', TEN_YEARS_S);
  if (timeoutToFailS > 0) options.timeoutToFailS = timeoutToFailS;
  const requestTimeoutS = integerOf(
    raw.requestTimeoutS,
    'request_timeout',
    TEN_YEARS_S,
    TEN_YEARS_S,
  );
  if (requestTimeoutS > 0) options.requestTimeoutS = requestTimeoutS;
  const retryIntervalS = integerOf(raw.retryIntervalS, 'retry_interval', TEN_YEARS_S);
  if (retryIntervalS > 0) options.retryIntervalS = retryIntervalS;
  const retryLimit = integerOf(raw.retryLimit, 'retry_limit', RETRIES_MAX, 0);
  if (retryLimit > 0) options.retryLimit = retryLimit;
  const retryCount = integerOf(raw.retryCount, 'retry_count', RETRIES_MAX);
  if (retryCount > 0) options.retryCount = retryCount;
  if (raw.branchHeaders.size > 0) {
    const headers = new Map([...raw.branchHeaders].filter(([name]) => !isOptionsHeader(name)));
    options.branchHeaders = checkBranchHeaders(headers, protocol);
  }
  return options;
}
