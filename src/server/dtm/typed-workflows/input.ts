// Parses and validates the requests of typed workflows (docs/workflow-protocol.md).

import { ATTEMPT_ERROR_KIND } from '../../../contract/filter.ts';
import { canonicalJson } from '../../../engine/admin/index.ts';
import { SHORT_RESULT_BYTES_MAX, shadowedInput } from '../../../engine/patterns/index.ts';
import {
  type AttemptError,
  type Checkpoint,
  type Compensation,
  DETAIL_BYTES_MAX,
  isHttpUrl,
  PROGRESS_BYTES_MAX,
  placeholdersIn,
  receiptIn,
  SIGNAL_NUMBER_SEPARATOR,
  type Signal,
  type TransactionInput,
  truncateText,
  type WorkflowEvent,
} from '../../../engine/transaction/index.ts';
import { InvalidRequestError } from '../../listener/errors.ts';
import { wellFormed } from '../../listener/text.ts';
import { checkBytes, type InputLimits } from '../input-limits.ts';
import { parseJson, wrongType } from '../json-body.ts';
import {
  checkNeedsNoKey,
  checkObjectPayload,
  unkeyedPivotOf,
  withKeyInBody,
  workflowActionOf,
  workflowCompensationOf,
} from '../provider-input.ts';
import { checkBranchUrl, checkRunId } from '../validation.ts';
import { childGidOf, type ParentRun } from './child-gid.ts';
import { traceOf } from './stack-input.ts';

/**
 * The leading letter keeps a step's name distinct from 00, the branch id of the worker callback.
 */
const NAME = /^[A-Za-z][\w.:-]{0,99}$/;
const NAME_RULE = 'a letter, then at most 99 letters, digits and _ . : -';
/** The suffix `#n` in the name of the nth wait for a repeatable signal. */
const OCCURRENCE_SUFFIX = /#[1-9]\d{0,5}$/;
const EVENTS_MAX = 1_000;
/** Limits the child workflows per checkpoint, because one command records and creates them all. */
const CHILDREN_MAX = 200;
/** The year 9999. */
const DATE_MS_MAX = 253_402_300_799_999;
const DURATION_MS_MAX = 3_650 * 86_400_000;
const TIMEOUT_MS_MAX = 7 * 86_400_000;
const FINGERPRINT_BYTES_MAX = 128;
const CALLBACKS_MAX = 16;
const CALLBACK_CHARS_MAX = 8_192;
const SIGNAL_BYTES_MAX = 64 * 1024;

/** The members of one JSON object. Errors name their path in the body. */
export class JsonFields {
  readonly #object: Readonly<Record<string, unknown>>;
  readonly #prefix: string;

  constructor(value: unknown, path = '') {
    if (typeof value !== 'object' || value === null || Array.isArray(value))
      throw wrongType(path || 'the body', 'a JSON object', value);
    this.#object = value as Readonly<Record<string, unknown>>;
    this.#prefix = path && `${path}.`;
  }

  has(key: string): boolean {
    return (this.#object[key] ?? null) !== null;
  }

  isTrue(key: string): boolean {
    const value = this.#object[key] ?? false;
    if (typeof value === 'boolean') return value;
    throw wrongType(this.pathOf(key), 'true or false', value);
  }

  pathOf(key: string): string {
    return this.#prefix + key;
  }

  text(key: string, bytesMax?: number): string {
    const value = this.#object[key] ?? '';
    if (typeof value !== 'string') throw wrongType(this.pathOf(key), 'a string', value);
    if (bytesMax !== undefined && 3 * value.length > bytesMax)
      checkBytes(this.pathOf(key), Buffer.byteLength(value), bytesMax);
    return wellFormed(value);
  }

  oneOf<Choice extends string>(key: string, ...choices: readonly Choice[]): Choice {
    const choice = choices.find((one) => one === this.#object[key]);
    if (choice !== undefined) return choice;
    throw wrongType(this.pathOf(key), `one of ${choices.join(', ')}`, this.#object[key]);
  }

  count(key: string, max: number, min = 0): number {
    const value = this.#object[key] ?? 0;
    if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max)
      return value;
    throw wrongType(this.pathOf(key), `an integer from ${min} to ${max}`, value);
  }

  list(key: string, lengthMax = EVENTS_MAX): readonly unknown[] {
    const value = this.#object[key] ?? [];
    if (Array.isArray(value) && value.length <= lengthMax) return value as readonly unknown[];
    throw wrongType(this.pathOf(key), `an array of at most ${lengthMax}`, value);
  }

  /** Passes the raw object and its path to a parser that works on plain JSON. */
  read<T>(reader: (object: Readonly<Record<string, unknown>>, path: string) => T): T {
    return reader(this.#object, this.#prefix.slice(0, -1));
  }

  nested(key: string): JsonFields {
    return new JsonFields(this.#object[key], this.pathOf(key));
  }
}

function checkName(name: unknown, field: string): string {
  if (typeof name === 'string' && NAME.test(name)) return name;
  throw wrongType(field, NAME_RULE, name);
}

export interface WorkflowReader {
  readonly limits: InputLimits;
  readTransaction(text: string): TransactionInput;
}

/**
 * Parses a checkpoint: a worker's request that records a workflow's last results and next steps.
 * @throws InvalidRequestError
 */
export function checkpointOf(body: JsonFields, reader: WorkflowReader, gid: string): Checkpoint {
  const generation = body.has('generation')
    ? body.count('generation', Number.MAX_SAFE_INTEGER, 2)
    : undefined;
  const parent = { gid, generation };
  const events = body
    .list('events')
    .map((event, at) => eventOf(new JsonFields(event, `events[${at}]`), reader, parent));
  if (events.filter(({ type }) => type === 'child').length > CHILDREN_MAX)
    throw new InvalidRequestError(`a checkpoint starts at most ${CHILDREN_MAX} children`);
  const firstEndingAt = events.findIndex(({ type }) =>
    ['complete', 'continue', 'error', 'suspend'].includes(type),
  );
  if (firstEndingAt >= 0 && firstEndingAt < events.length - 1)
    throw new InvalidRequestError(
      `events[${firstEndingAt}] must be the last event, as it ends the run`,
    );
  return {
    run: checkRunId(body.text('run'), 'run'),
    seq: body.count('seq', Number.MAX_SAFE_INTEGER),
    known: body.count('known', Number.MAX_SAFE_INTEGER),
    events,
    workflow: body.has('workflow') ? body.text('workflow', 1_024) : undefined,
    callbacks: body.has('callbacks') ? callbacksOf(body.list('callbacks')) : undefined,
    knowsGenerations: body.isTrue('knows_generations') || undefined,
    knowsDefaults: knowsDefaults(body),
    isRestartable: body.isTrue('restartable') || undefined,
    isReplayOnly: body.isTrue('replay_only') || undefined,
    generation,
    unread: body.has('unread') ? (unreadOf(body)?.unread ?? []) : undefined,
  };
}

/** The field names the newest defaults that the client knows. It knows the earlier ones too. */
export function knowsDefaults(body: JsonFields): true | undefined {
  return body.text('knows_defaults') !== '' || undefined;
}

function callbacksOf(list: readonly unknown[]): readonly string[] {
  const isUrl = (url: unknown): url is string =>
    typeof url === 'string' && url.length <= CALLBACK_CHARS_MAX;
  if (list.length <= CALLBACKS_MAX && list.every(isUrl)) return list.map(wellFormed);
  const rule = `at most ${CALLBACKS_MAX} URLs of at most ${CALLBACK_CHARS_MAX} characters`;
  throw wrongType('callbacks', rule, list);
}

/** Variants of an event have types of their own, because an older node would ignore a field. */
const START_EVENTS = [
  'step',
  'keyed_step',
  'pivot_step',
  'compensation',
  'cleanup',
  'child',
  'sleep',
  'wait',
  'sleep_until',
  'wait_until',
  'closing_wait',
] as const;
const REPORT_EVENTS = [
  ...([
    'result',
    'timed_result',
    'attempt',
    'compensated',
    'exhausted',
    'reject',
    'commit',
    'progress',
  ] as const),
  ...(['started', 'complete', 'continue', 'fail', 'error', 'suspend'] as const),
] as const;

function nameOf(event: JsonFields): string {
  return checkName(event.text('name'), event.pathOf('name'));
}

function nameWithOccurrenceOf(event: JsonFields): string {
  checkName(event.text('name').replace(OCCURRENCE_SUFFIX, ''), event.pathOf('name'));
  return event.text('name');
}

function eventOf(event: JsonFields, reader: WorkflowReader, parent: ParentRun): WorkflowEvent {
  const type = event.oneOf('type', ...START_EVENTS, ...REPORT_EVENTS);
  if (event.has('pivot'))
    throw new InvalidRequestError(
      `${event.pathOf('pivot')} is no field; a pivot has the type pivot_step`,
    );
  const startType = START_EVENTS.find((one) => one === type);
  return startType === undefined
    ? reportEventOf(event, reader.limits)
    : startEventOf(startType, event, reader, parent);
}

function startEventOf(
  type: (typeof START_EVENTS)[number],
  event: JsonFields,
  reader: WorkflowReader,
  parent: ParentRun,
): WorkflowEvent {
  const { limits } = reader;
  switch (type) {
    case 'step':
      return stepOf(event, nameOf(event), limits);
    case 'keyed_step':
      return idempotentStepOf(event, nameOf(event), limits);
    case 'pivot_step':
      return pivotOf(event, nameOf(event), limits);
    case 'closing_wait':
      if (!OCCURRENCE_SUFFIX.test(event.text('name')))
        throw wrongType(
          event.pathOf('name'),
          'the slot of a repeatable signal',
          event.text('name'),
        );
      return { type: 'wait', name: nameWithOccurrenceOf(event), durationMs: 1, isClosing: true };
    case 'compensation':
      return { type, name: nameOf(event), compensation: compensationOf(event, limits) };
    case 'cleanup':
      return { type, name: nameOf(event), compensation: cleanupOf(event, limits) };
    case 'child':
      return childOf(event, nameOf(event), reader, parent);
    case 'sleep':
      return {
        type,
        name: nameOf(event),
        durationMs: event.count('duration_ms', DURATION_MS_MAX, 1),
      };
    case 'wait':
      return {
        type,
        name: nameWithOccurrenceOf(event),
        durationMs: event.count('duration_ms', DURATION_MS_MAX),
      };
    case 'sleep_until':
      return {
        type: 'sleep',
        name: nameOf(event),
        durationMs: 0,
        untilMs: event.count('until_ms', DATE_MS_MAX),
      };
    case 'wait_until':
      return {
        type: 'wait',
        name: nameWithOccurrenceOf(event),
        durationMs: 0,
        untilMs: event.count('until_ms', DATE_MS_MAX),
      };
  }
}

function reportEventOf(event: JsonFields, limits: InputLimits): WorkflowEvent {
  const type = event.oneOf('type', ...REPORT_EVENTS);
  const data = (key: string): string => event.text(key, limits.transactionBytesMax);
  const detail = (): string => truncateText(event.text('detail'), DETAIL_BYTES_MAX);
  const trace = () => traceOf(event.text('stack'), event.text('thrown_at'));
  switch (type) {
    case 'result':
    case 'timed_result':
      return {
        type: 'result',
        name: nameWithOccurrenceOf(event),
        status: event.oneOf('status', 'succeed', 'failed'),
        data: data('data'),
        ...receiptOf(event),
        ...(type === 'timed_result' && { nowMs: event.count('now_ms', DATE_MS_MAX) }),
      };
    case 'progress':
      return { type, data: progressOf(event, limits) };
    case 'started':
      return { type, nowMs: event.count('now_ms', DATE_MS_MAX) };
    case 'exhausted':
      return { type, name: nameOf(event), data: event.text('data', SHORT_RESULT_BYTES_MAX) };
    case 'continue':
      return {
        type,
        input: data('input'),
        ...unreadOf(event),
        ...(event.has('all_or_nothing') && { isAllOrNothing: event.isTrue('all_or_nothing') }),
      };
    case 'attempt':
      return {
        type,
        name: nameOf(event),
        op: event.oneOf('op', 'action', 'rollback'),
        outcome: event.oneOf('outcome', 'unknown', 'ongoing'),
        detail: detail(),
        ...(event.has('response') && { response: data('response') }),
        durationMs: event.count('duration_ms', DURATION_MS_MAX),
        retryInMs: event.count('retry_in_ms', DURATION_MS_MAX, 1),
        ...(event.isTrue('not_sent') ? { isUnsent: true } : {}),
        ...errorOf(event),
        ...receiptOf(event),
        ...trace(),
      };
    case 'compensated':
      return { type, name: nameOf(event), ...receiptOf(event) };
    case 'reject':
      return { type, name: nameWithOccurrenceOf(event), detail: detail() };
    case 'commit':
      return {
        type,
        steps: event
          .list('steps', limits.rowsMax)
          .map((one) => checkName(one, event.pathOf('steps'))),
      };
    case 'complete':
      return { type, result: Buffer.from(data('result')).toString('base64'), ...unreadOf(event) };
    case 'fail':
      return { type, reason: data('reason') };
    case 'error':
      return { type, detail: detail(), ...errorOf(event), ...trace() };
    case 'suspend':
      return {
        type,
        force: event.isTrue('force'),
        ...(event.isTrue('unchecked') ? { unchecked: true } : {}),
        retries: event.list('retries').map((one) => checkName(one, event.pathOf('retries'))),
      };
  }
}

/** The text is stored as it is, so that its numbers keep their digits. */
function progressOf(event: JsonFields, limits: InputLimits): string {
  const data = event.text('data', PROGRESS_BYTES_MAX);
  if (data === '') throw wrongType(event.pathOf('data'), 'JSON text', data);
  parseJson(data, limits, event.pathOf('data'));
  return data;
}

function unreadOf(event: JsonFields): { readonly unread: readonly string[] } | undefined {
  const unread = event.list('unread').map((name) => {
    const text = typeof name === 'string' ? name : '';
    checkName(text.replace(OCCURRENCE_SUFFIX, ''), event.pathOf('unread'));
    return text;
  });
  return unread.length === 0 ? undefined : { unread };
}

/** Kinds become keys of alerts and statistics, so one that a later SDK adds counts as `other`. */
function errorOf(event: JsonFields): { readonly error?: AttemptError } {
  if (!event.has('error_kind')) return {};
  const kind = event.text('error_kind');
  const delivery = event.has('delivery')
    ? event.oneOf('delivery', 'unsent', 'sent', 'indirect')
    : 'indirect';
  return { error: { kind: ATTEMPT_ERROR_KIND.test(kind) ? kind : 'other', delivery } };
}

/** A worker passes on what a service has sent, so an invalid receipt is only ignored. */
function receiptOf(event: JsonFields): { readonly receipt: string } | undefined {
  const receipt = receiptIn(event.text('receipt'));
  return receipt === undefined ? undefined : { receipt };
}

type StepEvent = Extract<WorkflowEvent, { readonly type: 'step' }>;

function urlOf(holder: JsonFields): string {
  const url = holder.text('url');
  checkBranchUrl(url, 'http', holder.pathOf('url'));
  return url;
}

function stepOf(event: JsonFields, name: string, limits: InputLimits): StepEvent {
  const url = urlOf(event);
  if (url !== '' && !isHttpUrl(url)) throw wrongType(event.pathOf('url'), 'an HTTP URL', url);
  return {
    type: 'step',
    name,
    url,
    fingerprint: event.text('fingerprint', FINGERPRINT_BYTES_MAX),
    compensation: event.has('compensation') ? compensationOf(event, limits) : undefined,
    ...serviceOf(event),
    ...(event.isTrue('read_only') && { isReadOnly: true }),
    ...receiptRuleOf(event),
    ...timeoutOf(event),
  };
}

function timeoutOf(event: JsonFields): { readonly timeoutMs: number } | undefined {
  return event.has('timeout_ms')
    ? { timeoutMs: event.count('timeout_ms', TIMEOUT_MS_MAX, 1) }
    : undefined;
}

function receiptRuleOf(event: JsonFields): { readonly requiresReceipt: true } | undefined {
  return event.isTrue('require_receipt') ? { requiresReceipt: true } : undefined;
}

/** `service` is the URL that a step's own code calls. It is only recorded, never called here. */
function serviceOf(event: JsonFields): { readonly service?: string } {
  if (!event.has('service')) return {};
  const service = event.text('service');
  checkBranchUrl(service, 'http', event.pathOf('service'));
  if (!isHttpUrl(service)) throw wrongType(event.pathOf('service'), 'an HTTP URL', service);
  return { service };
}

function pivotOf(event: JsonFields, name: string, limits: InputLimits): StepEvent {
  if (event.has('compensation'))
    throw new InvalidRequestError(
      `${event.pathOf('compensation')} is not for a pivot, which cannot be undone`,
    );
  const step = idempotentStepOf(
    event,
    name,
    limits,
    event.has('idempotency') ? workflowActionOf : unkeyedPivotOf,
  );
  return { ...step, provider: { ...step.provider, isPivot: true } };
}

function idempotentStepOf(
  event: JsonFields,
  name: string,
  limits: InputLimits,
  actionOf = workflowActionOf,
): StepEvent {
  // The action is validated first, because a client copies its options to the compensation, and an
  // error in them should name the action.
  const provider = event.read((raw, path) => actionOf(raw, path, urlOf(event)));
  const body = event.text('payload', limits.transactionBytesMax);
  if (provider.encoding === 'form') checkObjectPayload(body, event.pathOf('payload'));
  const step = stepOf(event, name, limits);
  if (step.fingerprint.includes('\n'))
    throw wrongType(event.pathOf('fingerprint'), 'one line', step.fingerprint);
  return { ...step, provider: withKeyInBody(provider, body), body };
}

function cleanupOf(event: JsonFields, limits: InputLimits): Compensation {
  const call = event.nested('compensation');
  const payload = call.text('payload', limits.transactionBytesMax);
  return {
    url: urlOf(call),
    payload,
    ...receiptRuleOf(call.has('require_receipt') ? call : event),
  };
}

/** The event's `start` has the fields of `startWorkflow`. */
function childOf(
  event: JsonFields,
  name: string,
  reader: WorkflowReader,
  parent: ParentRun,
): WorkflowEvent {
  const fingerprint = event.text('fingerprint', FINGERPRINT_BYTES_MAX);
  const concurrency = event.has('concurrency')
    ? event.count('concurrency', CHILDREN_MAX, 1)
    : undefined;
  const slices = event.has('slices') && {
    slices: event.count('slices', Number.MAX_SAFE_INTEGER, 1),
  };
  const start = event.nested('start');
  const derivedGid = start.has('gid') ? undefined : { gid: childGidOf(parent, name) };
  const text = start.read((raw) => JSON.stringify({ ...raw, ...derivedGid }));
  try {
    const { gid, queryPrepared, customData, options } = reader.readTransaction(text);
    return {
      type: 'child',
      name,
      fingerprint,
      start: { gid, queryPrepared, customData, options },
      concurrency,
      ...slices,
      ...(event.isTrue('knows_effects') && { knowsEffects: true }),
    };
  } catch (error) {
    if (!(error instanceof InvalidRequestError)) throw error;
    throw new InvalidRequestError(`${event.pathOf('start')}: ${error.message}`);
  }
}

function compensationOf(event: JsonFields, limits: InputLimits): Compensation {
  return { ...compensationCallOf(event, limits), ...timeoutOf(event) };
}

function compensationCallOf(event: JsonFields, limits: InputLimits): Compensation {
  const undo = event.nested('compensation');
  const [url, payload] = [urlOf(undo), undo.text('payload', limits.transactionBytesMax)];
  if (!undo.has('idempotency')) {
    checkNeedsNoKey(Buffer.from(payload), undo.pathOf('payload'));
    return { url, payload, ...receiptRuleOf(undo.has('require_receipt') ? undo : event) };
  }
  const provider = undo.read((raw, path) => workflowCompensationOf(raw, path, url));
  if (provider.encoding === 'form' || provider.inputs !== undefined)
    checkObjectPayload(payload, undo.pathOf('payload'));
  const inUrl = placeholdersIn(url);
  const inBody = Object.keys(provider.inputs ?? {}).filter((name) => !inUrl.includes(name));
  const shadowed = inBody.length === 0 ? undefined : shadowedInput(Buffer.from(payload), inBody);
  if (shadowed === undefined) return { url, payload, provider: withKeyInBody(provider, payload) };
  throw new InvalidRequestError(
    `${undo.pathOf('inputs')}.${shadowed} is a field that the payload has already; give the compensation a payload without it`,
  );
}

/** The data is re-encoded, so that a repeat with other spacing or key order counts as the same signal. */
export function signalOf(name: string, data: string, limits: InputLimits): Signal {
  checkBytes('data', Buffer.byteLength(data), SIGNAL_BYTES_MAX);
  return {
    name: name.endsWith(SIGNAL_NUMBER_SEPARATOR)
      ? checkName(name.slice(0, -1), 'name') + SIGNAL_NUMBER_SEPARATOR
      : checkName(name, 'name'),
    data: canonicalJson(parseJson(data || 'null', limits, 'data')),
  };
}
