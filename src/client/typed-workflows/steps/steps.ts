// Turns the arguments of `flow.call`, `step`, `sleep`, `waitFor` and `onRollback` into steps. Pure.

import type { Branch } from '../../branches/branch.ts';
import { checkFields, checkStringMap, type FieldsOf, invalidOption } from '../../core/arguments.ts';
import { type Duration, durationMs } from '../../core/duration.ts';
import { UsageError } from '../../core/errors.ts';
import { maskProblem } from '../../core/masked-secrets.ts';
import { fingerprintedPayload } from '../../core/payload.ts';
import { isDate } from '../../core/realms.ts';
import type { Schema } from '../../core/schema.ts';
import { compensationRulesOnWire, followOnWire } from '../../transactions/follow.ts';
import {
  idempotencyOnWire,
  lacksOutcomeText,
  providerOutcomeOnWire,
  refusalsOnWire,
} from '../../transactions/idempotency.ts';
import {
  type Cleanup,
  checkSchema,
  type SignalKey,
  signalOf,
  type Workflow,
} from '../definition.ts';
import { needsProof, needsReceipt } from '../receipts.ts';
import type { CallStep, RetryPolicy, StepContext, StepOptions } from '../step-options.ts';
import { canonical, toJson } from '../wire.ts';
import type { BeginEvent, Compensation } from '../wire-types.ts';
import type { ResponseRule } from '../worker/response.ts';
import { fingerprintOf, IDEMPOTENCY_KEY_SUFFIX, PATCH, withKeyWithheld } from './fingerprint.ts';
import { effectFields, effectFieldsOfCall, withEffectChecked } from './pivots.ts';
import { checkService, withProviderApplied } from './service.ts';

export interface Retries {
  readonly maxAttempts: number;
  readonly initialMs: number;
  readonly coefficient: number;
  readonly maxMs: number;
}

export interface HttpCall extends ResponseRule {
  readonly url: string;
  readonly method: string;
  readonly body: string;
  /** A repeat does no harm, so a success without a receipt does not park the call. */
  readonly isReadOnly?: boolean;
  /**
   * A read-only call needs a receipt, unless the schema of its result can tell the service's
   * response from a gateway's 200.
   */
  readonly needsProof?: boolean;
  readonly headers: Readonly<Record<string, string>> | undefined;
}

/** A step's action that is a function in the worker, rather than an HTTP call. */
export type Code = (branch: Branch, context: StepContext) => unknown;

/** What the worker runs for a step. */
export interface Work {
  readonly action: HttpCall | Code;
  readonly compensate:
    | Extract<StepOptions<unknown>['compensate'], (...options: never) => unknown>
    | undefined;
  readonly retries: Retries;
  readonly isOptional?: boolean;
  /** The timeout of an attempt. Undefined means the client's timeout for calls. */
  readonly timeoutMs: number | undefined;
}

export interface Step {
  readonly name: string;
  readonly begin: BeginEvent;
  /** Validates a call's result, or a signal. */
  readonly schema?: Schema | undefined;
  /** Undefined for a sleep, a wait, a child workflow and a cleanup that is a URL. */
  readonly work?: Work;
  /**
   * Why the call or its compensation must not be recorded. A call or compensation that is already
   * recorded still runs, so that running workflows can finish.
   */
  readonly unproven?: {
    readonly action: string | undefined;
    readonly compensation: string | undefined;
  };
  /** Set for an optional child workflow. */
  readonly isOptional?: boolean;
  /** Set for an item of a fan-out. A result that could not be recorded is then an `Unrecorded`. */
  readonly isItem?: boolean;
}

type CompensationOptions = NonNullable<CallStep['compensate']>;

/** As in the cluster, which does not see the payload of a call without a key. */
const PLACEHOLDER_AS_KEY =
  /(?:key|id|token|nonce|ref|reference|number|no)"\s*:\s*"[^"]*\{idempotency_key\}/i;
const CALL_FIELDS: FieldsOf<CallStep & { result: unknown }> = {
  url: true,
  payload: true,
  method: true,
  encoding: true,
  idempotency: true,
  headers: true,
  refusedBy: true,
  unlistedErrors: true,
  outcome: true,
  follow: true,
  trustAnyPage: true,
  requireReceipt: true,
  result: true,
  pivot: true,
  barrier: true,
  readOnly: true,
  compensate: true,
  retry: true,
  optional: true,
  timeout: true,
};
const STEP_FIELDS: FieldsOf<StepOptions<unknown>> = {
  compensate: true,
  idempotency: true,
  retry: true,
  optional: true,
  pivot: true,
  barrier: true,
  readOnly: true,
  service: true,
  provider: true,
  timeout: true,
};
const COMPENSATION_FIELDS: FieldsOf<CompensationOptions> = {
  url: true,
  payload: true,
  method: true,
  encoding: true,
  inputs: true,
  alreadyUndone: true,
  undoneIf: true,
  requireReceipt: true,
  outcome: true,
  follow: true,
  implied: true,
  fallback: true,
};
const RETRY_FIELDS: FieldsOf<RetryPolicy> = {
  maxAttempts: true,
  initialInterval: true,
  backoffCoefficient: true,
  maxInterval: true,
};
const METHODS = ['POST', 'PUT', 'PATCH', 'DELETE'];
const CODE_TIMEOUT_MS = 5 * 60_000;
export const TIMEOUT_MS_MAX = 7 * 86_400_000;
const BACKOFF_MS_MAX = 5 * 60_000;
const DEFAULT_RETRIES = retriesOf({});

export function callStep(
  workflow: Workflow,
  name: string,
  given: CallStep & { readonly result?: Schema },
): Step {
  checkFields(given, 'its options', CALL_FIELDS);
  const options = withEffectChecked(given);
  const { url, method = 'POST', headers, refusedBy = [], result, compensate, timeout } = options;
  const path = pathOf(url);
  if (!METHODS.includes(method))
    throw invalidOption('method', `one of ${METHODS.join(', ')}`, method);
  checkRefusals(refusedBy, options.idempotency !== undefined);
  if (result !== undefined) checkSchema(result, 'result');
  checkStringMap(headers, 'headers');
  const body = bodyOf(options);
  const fingerprinted = fingerprintedPayload(options.payload);
  // The host and the query are left out, because they differ between environments and hold
  // credentials.
  const content = `${method} ${path} ${result !== undefined} ${canonical(fingerprinted ? toJson(fingerprinted) : body)}`;
  const keyed = idempotencyFieldsOf(options, body);
  const fingerprint = fingerprintOf(
    workflow,
    name,
    keyed ? `call${IDEMPOTENCY_KEY_SUFFIX}` : 'call',
    content,
  );
  const compensation =
    compensate === undefined ? undefined : compensationOf(compensate, body, keyed);
  const requireReceipt = keyed === undefined && needsReceipt(workflow, url, options);
  const ofCompensation = compensate?.requireReceipt ?? options.requireReceipt;
  const timeoutMs = timeout === undefined ? undefined : timeoutMsOf(timeout);
  const all = (workflow.headers ?? headers) && { ...workflow.headers, ...headers };
  return {
    name,
    begin: {
      type: 'step',
      name,
      url,
      fingerprint,
      ...withReceiptFields(workflow, compensation, ofCompensation, requireReceipt),
      ...(keyed && { keyed }),
      ...effectFieldsOfCall(options, body),
      ...(timeoutMs !== undefined && { timeout_ms: timeoutMs }),
    },
    schema: result,
    unproven: objectionsTo(options, body, compensation),
    work: {
      action: {
        url,
        method,
        body,
        headers: all,
        refusedBy,
        trustAnyPage: options.trustAnyPage === true,
        requireReceipt,
        isReadOnly: options.readOnly === true,
        needsProof: keyed === undefined && needsProof(workflow, url, options),
      },
      compensate: undefined,
      retries: options.retry === undefined ? DEFAULT_RETRIES : retriesOf(options.retry),
      isOptional: isOptional(options),
      timeoutMs,
    },
  };
}

function objectionsTo(
  options: CallStep,
  body: string,
  compensation: Compensation | undefined,
): NonNullable<Step['unproven']> {
  const unproven = options.idempotency === undefined ? undefined : unprovenOf(options);
  return {
    action: unproven?.action ?? maskProblem(options.payload, body, 'its payload'),
    compensation: unproven?.compensation ?? maskProblemOf(options.compensate, compensation),
  };
}

function maskProblemOf(
  given: object | undefined,
  written: Compensation | undefined,
): string | undefined {
  if (given === undefined || !('payload' in given)) return undefined;
  return maskProblem(given.payload, written?.payload ?? '', 'the payload of its compensation');
}

function unprovenOf({ outcome, compensate }: CallStep): NonNullable<Step['unproven']> {
  const problemOf = (rule: object | undefined, option: string): string | undefined =>
    'field' in Object(rule) || 'success' in Object(rule) ? undefined : lacksOutcomeText(option);
  return {
    action: problemOf(outcome, 'outcome'),
    compensation: compensate && problemOf(compensate.outcome, 'compensate.outcome'),
  };
}

/**
 * The event's field is set if either call needs a receipt, and a compensation can opt out.
 * `option` is the compensation's own, or else its step's.
 */
function withReceiptFields<Undo extends Compensation | undefined>(
  workflow: Workflow,
  compensation: Undo,
  option: boolean | undefined,
  forAction = false,
): { readonly compensation: Undo; readonly require_receipt?: true } {
  const isCall = compensation !== undefined && compensation.url !== '' && !compensation.idempotency;
  const forUndo = isCall && needsReceipt(workflow, compensation.url, { requireReceipt: option });
  if (!forAction && !forUndo) return { compensation };
  const isExempt = isCall && !forUndo;
  return {
    compensation: isExempt ? { ...compensation, require_receipt: false } : compensation,
    require_receipt: true,
  };
}

function isOptional({ optional = false, retry }: Pick<CallStep, 'optional' | 'retry'>): boolean {
  if (typeof optional !== 'boolean') throw invalidOption('optional', 'true or false', optional);
  if (optional && retry?.maxAttempts === undefined)
    throw new UsageError('an optional step needs retry.maxAttempts');
  return optional;
}

/** Whether the step does work, so that a commit point and the workflow's end wait for it. */
export function hasEffect({ begin }: Step): boolean {
  return begin.type === 'step' || begin.type === 'child';
}

/**
 * Validates `refusedBy`, the responses that count as a business failure. For a call with an
 * idempotency key, the cluster validates the entries.
 */
function checkRefusals(options: unknown, hasIdempotencyKey: boolean): void {
  const isStatus = (status: unknown): boolean =>
    typeof status === 'number' && Number.isInteger(status) && status >= 400 && status < 600;
  if (!Array.isArray(options) || !(hasIdempotencyKey || options.every(isStatus)))
    throw invalidOption('refusedBy', 'a list of statuses from 400 to 599', options);
}

type IdempotencyFields = Extract<BeginEvent, { readonly type: 'step' }>['keyed'];

function idempotencyFieldsOf(options: CallStep, payload: string): IdempotencyFields {
  const { idempotency, method, encoding, headers, outcome, refusedBy = [] } = options;
  if (idempotency === undefined) {
    for (const option of ['encoding', 'outcome', 'unlistedErrors', 'follow'] as const)
      if (options[option] !== undefined) throw new UsageError(`${option} needs idempotency: 'key'`);
    if (payload.includes('{idempotency_key}') && PLACEHOLDER_AS_KEY.test(payload))
      throw new UsageError(
        'the payload has {idempotency_key} as a key, but its step has no idempotency, so every call would send that same text',
      );
    return undefined;
  }
  for (const option of ['trustAnyPage', 'requireReceipt'] as const)
    if (options[option] === true)
      throw new UsageError(`${option} is not for a step with idempotency`);
  return {
    idempotency: {
      ...idempotencyOnWire(idempotency, 'call'),
      follow: followOnWire(options.follow, 'follow'),
    },
    payload,
    method,
    encoding,
    headers,
    outcome: providerOutcomeOnWire(outcome),
    ...refusalsOnWire(refusedBy),
    unlisted_errors: options.unlistedErrors,
  };
}

export function codeStep(
  workflow: Workflow,
  name: string,
  execute: Code,
  given: StepOptions<unknown> = {},
): Step {
  if (typeof execute !== 'function') throw invalidOption('its code', 'a function', execute);
  checkFields(given, 'its options', STEP_FIELDS);
  const options = withProviderApplied(withEffectChecked(given));
  const { compensate, retry, timeout = CODE_TIMEOUT_MS } = options;
  const isCode = typeof compensate === 'function';
  const call = isCode ? undefined : callThatCompensatesCode(compensate);
  const { idempotency } = options;
  const keyed =
    idempotency === undefined ? undefined : { idempotency: idempotencyOnWire(idempotency, 'code') };
  // A rollback must first retry the action to learn its outcome, and only a worker can run that
  // code. So the compensation must be code too.
  if (keyed && call)
    throw invalidOption('compensate', 'code, in a step with idempotency', compensate);
  const kind = keyed ? `code${IDEMPOTENCY_KEY_SUFFIX}` : 'code';
  const plain = fingerprintOf(workflow, name, kind, String(execute));
  const fingerprint = (isCode || call) && !keyed ? withKeyWithheld(plain) : plain;
  const compensation = isCode ? { url: '', ...keyed } : call;
  const service = checkService(options.service);
  return {
    name,
    begin: {
      type: 'step',
      name,
      url: '',
      fingerprint,
      ...withReceiptFields(workflow, compensation, isCode ? undefined : compensate?.requireReceipt),
      service,
      ...effectFields(options),
      ...(keyed && { keyed }),
      ...(call && options.timeout !== undefined && { timeout_ms: timeoutMsOf(timeout) }),
    },
    unproven: { action: undefined, compensation: maskProblemOf(compensate, call) },
    work: {
      action: execute,
      compensate: isCode ? compensate : undefined,
      retries: retry === undefined ? DEFAULT_RETRIES : retriesOf(retry),
      isOptional: isOptional(options),
      timeoutMs: timeoutMsOf(timeout),
    },
  };
}

function callThatCompensatesCode(
  compensate: CompensationOptions | undefined,
): Compensation | undefined {
  if (compensate === undefined) return undefined;
  const call = compensationOf(compensate, '{}', undefined);
  if (Object.hasOwn(compensate, 'payload')) return call;
  throw new UsageError(
    'compensate needs a payload, because a step in code has no payload to reuse',
  );
}

export function sleepStep(name: string, duration: Duration): Step {
  const ms = Math.max(1, durationMs(duration, 'its duration'));
  return { name, begin: { type: 'sleep', name, duration_ms: ms } };
}

export function sleepUntilStep(name: string, date: Date): Step {
  return {
    name,
    begin: { type: 'sleep', name, duration_ms: 0, until_ms: dateMs(date, 'its date') },
  };
}

function dateMs(date: Date, what: string): number {
  if (isDate(date) && !Number.isNaN(date.getTime())) return Math.max(0, date.getTime());
  throw invalidOption(what, 'a valid Date', date);
}

export function cleanupStep(workflow: Workflow, name: string, cleanup: Cleanup): Step {
  if (typeof cleanup !== 'function') {
    checkFields(cleanup, 'its cleanup', { url: true, payload: true, requireReceipt: true });
    const { requireReceipt, ...call } = cleanup;
    const compensation = compensationOf(call, '{}', undefined);
    return {
      name,
      begin: {
        type: 'cleanup',
        name,
        ...withReceiptFields(workflow, compensation, requireReceipt),
      },
    };
  }
  return {
    name,
    begin: { type: 'cleanup', name, compensation: { url: '' } },
    work: {
      action: cleanup,
      compensate: (branch, _result, context) => cleanup(branch, context),
      retries: DEFAULT_RETRIES,
      timeoutMs: CODE_TIMEOUT_MS,
    },
  };
}

/** The marker that `flow.patched` records: a step that does nothing. */
export function patchStep(id: string): Step {
  const name = `patch:${id}`;
  return {
    name,
    begin: { type: 'step', name, url: '', fingerprint: PATCH, compensation: undefined },
    work: {
      action: () => undefined,
      compensate: undefined,
      retries: DEFAULT_RETRIES,
      timeoutMs: CODE_TIMEOUT_MS,
    },
  };
}

export type WaitOptions = SignalKey & { readonly timeout?: Duration | Date | undefined };

/** `occurrence` numbers the waits for a repeatable signal, from 1. */
export function waitStep(
  workflow: Workflow,
  signal: string,
  options: WaitOptions,
  occurrence?: number,
): Step {
  checkFields(options, 'its options', { key: true, timeout: true });
  const { name: bare, schema } = signalOf(workflow, signal, options.key);
  const name = occurrence === undefined ? bare : `${bare}#${occurrence}`;
  const { timeout } = options;
  if (isDate(timeout))
    return {
      name,
      begin: { type: 'wait', name, duration_ms: 0, until_ms: dateMs(timeout, 'timeout') },
      schema,
    };
  // A computed timeout may have passed.
  const left = typeof timeout === 'number' ? Math.max(0, timeout) : timeout;
  const ms = left === undefined ? 0 : Math.max(1, durationMs(left, 'timeout'));
  return { name, begin: { type: 'wait', name, duration_ms: ms }, schema };
}

function pathOf(url: unknown): string {
  const path =
    typeof url === 'string' ? /^https?:\/\/[^/?#]+([^?#]*)[^#]*$/.exec(url)?.[1] : undefined;
  if (path !== undefined && URL.canParse(url as string)) return path;
  throw invalidOption('url', 'an HTTP URL without a fragment', url);
}

/** Rejects an explicit `payload: undefined`, which is a mistake such as a misspelt variable. */
function bodyOf(options: { readonly payload?: unknown }, absent = '{}'): string {
  if (!('payload' in options)) return absent;
  if (options.payload === undefined) throw invalidOption('payload', 'a JSON value', undefined);
  return toJson(options.payload);
}

function compensationOf(
  compensate: CompensationOptions,
  stepBody: string,
  keyed: IdempotencyFields,
): Compensation {
  if (typeof compensate !== 'object')
    throw invalidOption('compensate', '{ url, payload }', compensate);
  checkFields(compensate, 'compensate', COMPENSATION_FIELDS);
  const { url, method, encoding = keyed?.encoding, inputs, outcome, alreadyUndone } = compensate;
  if (typeof url !== 'string' || url === '') throw invalidOption('compensate.url', 'a URL', url);
  const payload = bodyOf(compensate, stepBody);
  if (keyed === undefined) {
    for (const option of ['alreadyUndone', 'undoneIf', 'follow', 'implied', 'fallback'] as const)
      if (compensate[option] !== undefined)
        throw new UsageError(`${option} needs a call with idempotency: 'key'`);
    if ((method ?? encoding ?? inputs ?? outcome) === undefined) return { url, payload };
    throw new UsageError(
      "method, encoding, inputs and outcome of compensate need a call with idempotency: 'key'",
    );
  }
  if (compensate.requireReceipt === true)
    throw new UsageError('requireReceipt is not for a step with idempotency');
  checkStringMap(inputs, 'compensate.inputs');
  const idempotency = {
    ...keyed.idempotency,
    lookup: undefined,
    follow: undefined,
    already_undone: alreadyUndone,
    compensation: compensationRulesOnWire(compensate),
  };
  return {
    url,
    payload,
    idempotency,
    method,
    encoding,
    inputs,
    outcome: providerOutcomeOnWire(outcome),
    headers: keyed.headers,
    undone_if: compensate.undoneIf,
  };
}

function positiveMs(duration: Duration, option: string): number {
  const ms = durationMs(duration, option);
  if (ms === 0) throw invalidOption(option, 'above 0', duration);
  return ms;
}

function timeoutMsOf(timeout: Duration): number {
  const ms = positiveMs(timeout, 'timeout');
  if (ms > TIMEOUT_MS_MAX) throw invalidOption('timeout', 'at most 7 days', timeout);
  return ms;
}

function retriesOf(policy: RetryPolicy): Retries {
  checkFields(policy, 'retry', RETRY_FIELDS);
  const { maxAttempts = Number.POSITIVE_INFINITY, backoffCoefficient: coefficient = 2 } = policy;
  if (!(maxAttempts >= 1) || Math.floor(maxAttempts) !== maxAttempts)
    throw invalidOption('retry.maxAttempts', 'a whole number from 1', maxAttempts);
  if (!Number.isFinite(coefficient) || coefficient < 1)
    throw invalidOption('retry.backoffCoefficient', 'a number from 1', coefficient);
  const initialMs = positiveMs(policy.initialInterval ?? 1_000, 'retry.initialInterval');
  const maxMs = positiveMs(
    policy.maxInterval ?? Math.max(initialMs, BACKOFF_MS_MAX),
    'retry.maxInterval',
  );
  return { maxAttempts, initialMs, coefficient, maxMs };
}
