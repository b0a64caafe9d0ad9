// Converts the validated requests of typed workflows (contract/workflows.ts) to the engine's types.
// It checks what no schema can: the node's own limits, URLs, and how the fields fit together.

import { ATTEMPT_ERROR_KIND } from '../../../contract/filter.ts';
import { CHILDREN_MAX, type EventInput } from '../../../contract/workflow-events.ts';
import type { CheckpointInput, SignalInput } from '../../../contract/workflows.ts';
import { canonicalJson } from '../../../engine/admin/index.ts';
import { SHORT_RESULT_BYTES_MAX } from '../../../engine/patterns/index.ts';
import {
  type AttemptError,
  type Checkpoint,
  DETAIL_BYTES_MAX,
  receiptIn,
  type Signal,
  type TransactionInput,
  truncateText,
  type WorkflowEvent,
} from '../../../engine/transaction/index.ts';
import { InvalidRequestError } from '../../listener/errors.ts';
import { checkBytes, type InputLimits, storedText } from '../input-limits.ts';
import { parseJson, wrongType } from '../json-body.ts';
import { childGidOf, type ParentRun } from './child-gid.ts';
import { traceOf } from './stack-input.ts';
import { cleanupOf, compensationOf, stepOf } from './step-input.ts';

const SIGNAL_BYTES_MAX = 64 * 1024;
const STEP_TYPES = ['step', 'keyed_step', 'pivot_step'] as const;
const TIMER_TYPES = ['sleep', 'wait', 'sleep_until', 'wait_until', 'closing_wait'] as const;
/** After these, the run has ended. After `fail`, it goes on with the rollback. */
const LAST_TYPES = ['complete', 'continue', 'error', 'suspend'] as const;
const END_TYPES = [...LAST_TYPES, 'fail'] as const;

type EventOf<Type> = Extract<EventInput, { type: Type }>;
type Timer = EventOf<(typeof TIMER_TYPES)[number]>;
type Start = EventOf<(typeof STEP_TYPES)[number] | 'compensation' | 'cleanup' | 'child'>;
type End = EventOf<(typeof END_TYPES)[number]>;

function isOneOf<Type extends string>(
  types: readonly Type[],
  event: EventInput,
): event is EventOf<Type> {
  return (types as readonly string[]).includes(event.type);
}

export interface WorkflowReader {
  readonly limits: InputLimits;
  readTransaction(text: string): TransactionInput;
}

/** @throws InvalidRequestError */
export function checkpointOf(body: CheckpointInput, reader: WorkflowReader): Checkpoint {
  const { gid, generation, events = [] } = body;
  const parent = { gid, generation };
  if (events.filter(({ type }) => type === 'child').length > CHILDREN_MAX)
    throw new InvalidRequestError(`a checkpoint starts at most ${CHILDREN_MAX} children`);
  const firstEndingAt = events.findIndex((event) => isOneOf(LAST_TYPES, event));
  if (firstEndingAt >= 0 && firstEndingAt < events.length - 1)
    throw new InvalidRequestError(
      `events[${firstEndingAt}] must be the last event, as it ends the run`,
    );
  return {
    run: body.run,
    seq: body.seq ?? 0,
    known: body.known ?? 0,
    events: events.map((event, at) => eventOf(event, `events[${at}]`, reader, parent)),
    workflow: body.workflow,
    callbacks: body.callbacks,
    knowsGenerations: body.knows_generations || undefined,
    knowsDefaults: knowsDefaults(body),
    isRestartable: body.restartable || undefined,
    isReplayOnly: body.replay_only || undefined,
    generation,
    unread: body.unread,
  };
}

/** The field names the newest defaults that the client knows. It knows the earlier ones too. */
function knowsDefaults(body: Pick<CheckpointInput, 'knows_defaults'>): true | undefined {
  return body.knows_defaults ? true : undefined;
}

function eventOf(
  event: EventInput,
  path: string,
  reader: WorkflowReader,
  parent: ParentRun,
): WorkflowEvent {
  const { limits } = reader;
  if (isOneOf(STEP_TYPES, event)) return stepOf(event, path, limits);
  if (isOneOf(TIMER_TYPES, event)) return timerOf(event);
  if (isOneOf(END_TYPES, event)) return endOf(event, path, limits);
  if (event.type === 'child') return childOf(event, path, reader, parent);
  if (event.type === 'cleanup')
    return { type: event.type, name: event.name, compensation: cleanupOf(event, path, limits) };
  if (event.type !== 'compensation') return reportOf(event, path, limits);
  const compensation = compensationOf(event.compensation, event, path, limits);
  return { type: event.type, name: event.name, compensation };
}

function timerOf(event: Timer): WorkflowEvent {
  const { name } = event;
  switch (event.type) {
    case 'sleep':
    case 'wait':
      return { type: event.type, name, durationMs: event.duration_ms ?? 0 };
    case 'sleep_until':
      return { type: 'sleep', name, durationMs: 0, untilMs: event.until_ms ?? 0 };
    case 'wait_until':
      return { type: 'wait', name, durationMs: 0, untilMs: event.until_ms ?? 0 };
    case 'closing_wait':
      return { type: 'wait', name, durationMs: 1, isClosing: true };
  }
}

function reportOf(
  event: Exclude<EventInput, Start | Timer | End>,
  path: string,
  limits: InputLimits,
): WorkflowEvent {
  switch (event.type) {
    case 'result':
    case 'timed_result':
      return {
        type: 'result',
        name: event.name,
        status: event.status,
        data: storedText(event.data, path, 'data', limits),
        ...receiptOf(event),
        ...(event.type === 'timed_result' && { nowMs: event.now_ms ?? 0 }),
      };
    case 'attempt':
      return attemptOf(event, path, limits);
    case 'progress':
      // The text is stored as it is, so that its numbers keep their digits.
      parseJson(event.data, limits, `${path}.data`);
      return { type: event.type, data: event.data };
    case 'started':
      return { type: event.type, nowMs: event.now_ms ?? 0 };
    case 'exhausted':
      checkBytes(`${path}.data`, Buffer.byteLength(event.data ?? ''), SHORT_RESULT_BYTES_MAX);
      return { type: event.type, name: event.name, data: event.data ?? '' };
    case 'compensated':
      return { type: event.type, name: event.name, ...receiptOf(event) };
    case 'reject':
      return { type: event.type, name: event.name, detail: detailOf(event) };
    case 'commit': {
      const { type, steps = [] } = event;
      if (steps.length <= limits.rowsMax) return { type, steps };
      throw wrongType(`${path}.steps`, `an array of at most ${limits.rowsMax}`, steps);
    }
  }
}

function attemptOf(event: EventOf<'attempt'>, path: string, limits: InputLimits): WorkflowEvent {
  const { type, name, op, outcome, response } = event;
  return {
    type,
    name,
    op,
    outcome,
    detail: detailOf(event),
    ...(response !== undefined && { response: storedText(response, path, 'response', limits) }),
    durationMs: event.duration_ms ?? 0,
    retryInMs: event.retry_in_ms,
    ...(event.not_sent && { isUnsent: true }),
    ...errorOf(event.error_kind, event.delivery),
    ...receiptOf(event),
    ...traceOf(event.stack, event.thrown_at),
  };
}

function endOf(event: End, path: string, limits: InputLimits): WorkflowEvent {
  switch (event.type) {
    case 'complete': {
      const result = Buffer.from(storedText(event.result, path, 'result', limits));
      return { type: event.type, result: result.toString('base64'), ...unreadOf(event) };
    }
    case 'continue':
      return {
        type: event.type,
        input: storedText(event.input, path, 'input', limits),
        ...unreadOf(event),
        ...(event.all_or_nothing !== undefined && { isAllOrNothing: event.all_or_nothing }),
      };
    case 'fail':
      return { type: event.type, reason: storedText(event.reason, path, 'reason', limits) };
    case 'error':
      return {
        type: event.type,
        detail: detailOf(event),
        ...errorOf(event.error_kind, event.delivery),
        ...traceOf(event.stack, event.thrown_at),
      };
    case 'suspend':
      return {
        type: event.type,
        force: event.force ?? false,
        ...(event.unchecked && { unchecked: true }),
        retries: event.retries ?? [],
      };
  }
}

function detailOf({ detail = '' }: Pick<EventOf<'error'>, 'detail'>): string {
  return truncateText(detail, DETAIL_BYTES_MAX);
}

function unreadOf({ unread = [] }: Pick<EventOf<'complete'>, 'unread'>) {
  return unread.length === 0 ? undefined : { unread };
}

/** Kinds become keys of alerts and statistics, so one that a later SDK adds counts as `other`. */
function errorOf(
  kind: string | undefined,
  delivery: AttemptError['delivery'] = 'indirect',
): { readonly error?: AttemptError } {
  if (kind === undefined) return {};
  return { error: { kind: ATTEMPT_ERROR_KIND.test(kind) ? kind : 'other', delivery } };
}

/** A worker passes on what a service has sent, so an invalid receipt is only ignored. */
function receiptOf(event: Pick<EventOf<'result'>, 'receipt'>) {
  const receipt = receiptIn(event.receipt ?? '');
  return receipt === undefined ? undefined : { receipt };
}

/** The event's `start` has the fields of `startWorkflow`. */
function childOf(
  event: EventOf<'child'>,
  path: string,
  reader: WorkflowReader,
  parent: ParentRun,
): WorkflowEvent {
  const { type, name, fingerprint = '', start, concurrency, slices } = event;
  const text = JSON.stringify({ ...start, gid: start['gid'] ?? childGidOf(parent, name) });
  try {
    const { gid, queryPrepared, customData, options } = reader.readTransaction(text);
    return {
      type,
      name,
      fingerprint,
      start: { gid, queryPrepared, customData, options },
      concurrency,
      ...(slices !== undefined && { slices }),
      ...(event.knows_effects && { knowsEffects: true }),
    };
  } catch (error) {
    if (!(error instanceof InvalidRequestError)) throw error;
    throw new InvalidRequestError(`${path}.start: ${error.message}`);
  }
}

/**
 * The data is re-encoded, so that a repeat with other spacing or key order counts as the same signal.
 * @throws InvalidRequestError
 */
export function signalOf(body: Omit<SignalInput, 'gid'>, limits: InputLimits): Signal {
  const { name, data = '', id, run, workflow } = body;
  checkBytes('data', Buffer.byteLength(data), SIGNAL_BYTES_MAX);
  return {
    name,
    data: canonicalJson(parseJson(data || 'null', limits, 'data')),
    id,
    run,
    workflow,
    knowsGenerations: body.knows_generations || undefined,
    knowsDefaults: knowsDefaults(body),
  };
}
