// The events that a worker reports in a checkpoint (docs/workflow-protocol.md).

import { z } from 'zod';
import { response } from './outcome-rules.ts';
import {
  idempotency,
  idempotentCallFields,
  refusalFields,
  undoneIfOrText,
} from './provider-calls.ts';
import {
  DURATION_MS_MAX,
  durationMs,
  fields,
  flag,
  integer,
  json,
  list,
  matching,
  named,
  string,
  stringMap,
  stringOfBytes,
  withoutNulls,
} from './workflow-fields.ts';

const EVENTS_MAX = 1_000;
/** Limits the child workflows per checkpoint, because one command records and creates them all. */
export const CHILDREN_MAX = 200;
/** The year 9999. */
const DATE_MS_MAX = 253_402_300_799_999;
const TIMEOUT_MS_MAX = 7 * 86_400_000;
/** A schema reports every invalid item, so a list without a bound could keep a node busy. */
const COMMITTED_STEPS_MAX = 10_000;
const PIVOT_REFUSALS_MAX = 200;
const PROGRESS_BYTES_MAX = 16 * 1024;

/** The leading letter keeps a step's name distinct from 00, the branch id of the worker callback. */
const NAME = '[A-Za-z][\\w.:-]{0,99}';
const NAME_RULE = 'a letter, then at most 99 letters, digits and _ . : -';
const OCCURRENCE = '#[1-9]\\d{0,5}';

export const name = matching(new RegExp(`^${NAME}$`), NAME_RULE);
/** A step or signal name. `name#3`, a "slot", is the third occurrence of a repeatable signal. */
export const nameOrSlot = matching(new RegExp(`^${NAME}(?:${OCCURRENCE})?$`), NAME_RULE);
export const signalName = matching(new RegExp(`^${NAME}#?$`), NAME_RULE);
export const unread = list(nameOrSlot, EVENTS_MAX)
  .describe('The waits whose signals the function has not read.')
  .optional();
export const dateMs = integer(0, DATE_MS_MAX).describe('Milliseconds since 1970.');

const fingerprint = stringOfBytes(128).optional();
const url = string.optional().describe('Empty or absent: it is code.');
const ownReceiptRule = flag.describe("It replaces the event's `require_receipt`.");
const compensation = named(
  'Compensation',
  fields({
    url,
    require_receipt: ownReceiptRule,
    ...idempotentCallFields,
    idempotency: idempotency.optional(),
    inputs: stringMap.optional().describe("JSON Pointers into the action's result, by name."),
    undone_if: undoneIfOrText,
  }).describe('All but `url`, `payload` and `require_receipt` need `idempotency`.'),
);

function event<Type extends string, Shape extends z.ZodRawShape>(
  type: Type,
  summary: string,
  shape: Shape,
) {
  const id = `_${type}_event`.replace(/_(\w)/g, (_all, first: string) => first.toUpperCase());
  return named(id, z.object({ type: z.literal(type), ...shape }).describe(summary));
}

const timeoutMs = integer(1, TIMEOUT_MS_MAX)
  .optional()
  .describe("For the cluster's calls of this step.");
const step = {
  name,
  url,
  fingerprint,
  service: string.optional().describe('The URL that code calls.'),
  read_only: flag.describe('It has no effect, so it never makes an outcome unknown.'),
  require_receipt: flag.describe("The cluster's calls for this step count only with a receipt."),
  timeout_ms: timeoutMs,
};
const receipt = string.optional().describe('The recorded barrier calls: `01.02`, or `none`.');
const result = {
  receipt,
  name: nameOrSlot,
  status: z.enum(['succeed', 'failed']),
  data: string.optional(),
};
const until = {
  until_ms: dateMs.optional(),
  duration_ms: z.number().optional().describe('Ignored.'),
};
const trace = { stack: string.optional(), thrown_at: string.optional() };
const detail = string.optional();
const delivery = z.enum(['unsent', 'sent', 'indirect']).optional();
const errorKind = string.optional().describe('Such as `timeout` or `http_503`.');

/** Variants of an event have types of their own, because an older node would ignore a field. */
export const workflowEvent = named(
  'WorkflowEvent',
  z.discriminatedUnion('type', [
    event('step', 'The step is about to run.', { ...step, compensation: compensation.optional() }),
    event('keyed_step', 'A step with an idempotency key is about to run.', {
      ...step,
      ...idempotentCallFields,
      idempotency,
      ...refusalFields,
      // The compensation is validated last. A client copies the action's options to it, and an
      // error in those should name the action.
      compensation: compensation.optional(),
    }),
    event('pivot_step', 'A step that cannot be undone is about to run.', {
      ...step,
      compensation: z.never('is not for a pivot, which cannot be undone').optional(),
      ...idempotentCallFields,
      idempotency: idempotency.optional(),
      ...refusalFields,
      refused_by: list(response, PIVOT_REFUSALS_MAX)
        .optional()
        .describe('As in `keyed_step`. Without `idempotency`: statuses from 400 to 599.'),
      barrier: flag.describe('A step without a key has a barrier, so it may be repeated.'),
    }),
    event('closing_wait', 'Closes a repeatable signal, and takes one that has arrived.', {
      name: matching(new RegExp(`^${NAME}${OCCURRENCE}$`), 'the slot of a repeatable signal'),
    }),
    event('compensation', 'Adds one to a recorded step.', {
      name,
      compensation,
      require_receipt: step.require_receipt,
      timeout_ms: timeoutMs,
    }),
    event('cleanup', 'A rollback runs it last.', {
      name,
      compensation: fields({ url, payload: json.optional(), require_receipt: ownReceiptRule }),
      require_receipt: step.require_receipt,
    }),
    event('child', 'Starts a child workflow.', {
      name,
      fingerprint,
      // It is decoded as dtm's requests are.
      start: z.looseObject({}).meta({ $ref: '#/components/schemas/ChildStart' }),
      concurrency: integer(1, CHILDREN_MAX).optional(),
      slices: integer(1).optional().describe('In the first slice of a fan-out: how many it has.'),
      knows_effects: flag.describe("The SDK reads `catchable` in the child's failure."),
    }),
    event('sleep', 'Starts a timer.', { name, duration_ms: integer(1, DURATION_MS_MAX) }),
    event('wait', 'Waits for a signal. Without a duration there is no timeout.', {
      name: nameOrSlot,
      duration_ms: durationMs.optional(),
    }),
    event('sleep_until', 'Starts a timer that ends at a date.', { name, ...until }),
    event('wait_until', 'Waits for a signal until a date.', { name: nameOrSlot, ...until }),
    event('result', 'Ends a step, or a wait whose signal the run takes.', result),
    event('timed_result', 'A result, with the time that the function has seen after it.', {
      ...result,
      now_ms: dateMs.optional(),
    }),
    event('attempt', 'An attempt has given no result.', {
      name,
      op: z.enum(['action', 'rollback']),
      outcome: z.enum(['unknown', 'ongoing']),
      response: string.optional().describe('The body, if it is `ongoing` and the call `follows`.'),
      detail,
      duration_ms: durationMs.optional(),
      retry_in_ms: integer(1, DURATION_MS_MAX),
      not_sent: flag,
      receipt,
      error_kind: errorKind,
      delivery,
      ...trace,
    }),
    event('compensated', 'A compensation in code has succeeded.', { name, receipt }),
    event('exhausted', 'Gives up an optional step.', { name, data: json.optional() }),
    event('reject', 'The signal is invalid.', { name: nameOrSlot, detail }),
    event('commit', 'Makes these steps final.', {
      steps: list(name, COMMITTED_STEPS_MAX).optional(),
    }),
    event('progress', 'Replaces the published value. It takes no row.', {
      data: stringOfBytes(PROGRESS_BYTES_MAX)
        .min(1, 'must be JSON text')
        .describe('JSON text, at most 16 KiB.'),
    }),
    event('started', 'The time that the function has seen at first.', {
      now_ms: dateMs.optional(),
    }),
    event('complete', 'The function has returned.', { result: json.optional(), unread }),
    event('continue', 'Starts the next generation.', {
      input: json.optional(),
      unread,
      all_or_nothing: flag.describe(
        'The rule of the next generation, which then has the defaults too.',
      ),
    }),
    event('fail', 'Starts the rollback.', { reason: string.optional() }),
    event('error', 'The program is broken. Releases the lease.', {
      detail,
      error_kind: errorKind,
      delivery,
      ...trace,
    }),
    event('suspend', 'Releases the lease until something is due.', {
      retries: list(name, EVENTS_MAX).optional(),
      // Suspend even if a worker-run compensation or a replay is due.
      force: flag,
      // The run has not checked whether a deploy added compensations, so a replay stays due.
      unchecked: flag,
    }),
  ]),
);

export const events = list(
  z.preprocess((raw, { issues }) => {
    // A step that is meant as a pivot must not run as an ordinary one.
    if ((Object(raw) as { pivot?: unknown }).pivot != null) {
      const message = 'is no field; a pivot has the type pivot_step';
      issues.push({ code: 'custom', input: raw, path: ['pivot'], message });
    }
    return withoutNulls(raw);
  }, workflowEvent),
  EVENTS_MAX,
);

export type EventInput = z.output<typeof workflowEvent>;
export type CompensationInput = z.output<typeof compensation>;
