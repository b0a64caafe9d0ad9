// The routes of typed workflows, for the OpenAPI file (docs/workflow-protocol.md). A
// node validates their requests in server/dtm/typed-workflows/input.ts, and a test validates real
// traffic against these schemas.
//
// A run is one execution of the workflow function by a worker (the application's process). It holds
// the workflow's lease, and reports its progress as events in checkpoint requests. The journal is
// the recorded steps and results that it replays. Continue-as-new starts the next generation.

import { z } from 'zod';
import { effects, untakenSignals } from './effects.ts';
import {
  fieldValues,
  idempotency,
  idempotentCallFields,
  outcome,
  refusedBy,
  refusedBy5xx,
  unlistedErrors,
} from './provider-calls.ts';
import {
  count,
  durationMs,
  json,
  named,
  object,
  stringMap,
  trueOrAbsent,
} from './workflow-fields.ts';

const gid = z.string().min(1);
const run = z
  .string()
  .regex(/^[\w-]{1,64}$/)
  .describe('A random id, new for each run.');
const name = z.string().regex(/^[A-Za-z][\w.:-]{0,99}$/);
/** A step or signal name. `name#3`, a "slot", is the third occurrence of a repeatable signal. */
const nameOrSlot = z.string().regex(/^[A-Za-z][\w.:-]{0,99}(?:#[1-9]\d{0,5})?$/);
const names = z.array(name);
const unread = z
  .array(nameOrSlot)
  .describe('The waits whose signals the function has not read.')
  .optional();
const dateMs = count.describe('Milliseconds since 1970.');
const generation = z.int().min(2).describe('The number of the generation. Absent in the first.');
const fingerprint = z.string().max(128).optional();
const flag = z.boolean().optional();

const url = z.string().optional().describe('Empty or absent: it is code.');
const defaults = z
  .literal('1.0')
  .optional()
  .describe('The defaults with which the workflow began.');
const knowsDefaults = z.string().optional().describe('The newest defaults that the client knows.');
const ownReceiptRule = flag.describe("It replaces the event's `require_receipt`.");
const compensation = named(
  'Compensation',
  object({
    url,
    require_receipt: ownReceiptRule,
    ...idempotentCallFields,
    idempotency: idempotency.optional(),
    inputs: stringMap.optional().describe("JSON Pointers into the action's result, by name."),
    undone_if: object({
      url: z.string(),
      field: object({ path: z.string(), success: fieldValues, ongoing: fieldValues.optional() }),
    }).optional(),
  }).describe('All but `url`, `payload` and `require_receipt` need `idempotency`.'),
);

const creation = {
  gid,
  trans_type: z.literal('workflow'),
  protocol: z.literal('http').optional(),
  concurrent: flag.describe('Ignored.'),
  query_prepared: z.string().describe('The callback URL, or `queue:NAME`.'),
  custom_data: z.string().describe('JSON text: {"data":"<base64 of the input>","name":"…"}'),
  timeout_to_fail: count.optional().describe('Seconds until it is rolled back. Default: never.'),
  all_or_nothing: flag.describe(
    "After a pivot, its timeout and a parent's rollback wait for a stopping point.",
  ),
  retry_interval: count.optional().describe('Seconds: the first backoff of the cluster.'),
  request_timeout: count.optional().describe("Seconds, for the cluster's calls."),
  branch_headers: stringMap.optional().describe('For callbacks and compensations.'),
  labels: stringMap.optional(),
};

function event<Type extends string, Shape extends z.ZodRawShape>(
  type: Type,
  summary: string,
  shape: Shape,
) {
  const id = `_${type}_event`.replace(/_(\w)/g, (_all, first: string) => first.toUpperCase());
  return named(id, object({ type: z.literal(type), ...shape }).describe(summary));
}

const timeoutMs = durationMs.min(1).optional().describe("For the cluster's calls of this step.");
const step = {
  name,
  url,
  fingerprint,
  compensation: compensation.optional(),
  service: z.string().optional().describe('The URL that code calls.'),
  read_only: flag.describe('It has no effect, so it never makes an outcome unknown.'),
  require_receipt: flag.describe("The cluster's calls for this step count only with a receipt."),
  timeout_ms: timeoutMs,
};
const receipt = z.string().optional().describe('The recorded barrier calls: `01.02`, or `none`.');
const result = {
  receipt,
  name: nameOrSlot,
  status: z.enum(['succeed', 'failed']),
  data: z.string().optional(),
};
const until = { until_ms: dateMs, duration_ms: durationMs.optional().describe('Ignored.') };
const trace = { stack: z.string().optional(), thrown_at: z.string().optional() };
const detail = z.string().optional();
const errorKind = z.string().optional().describe('Such as `timeout` or `http_503`.');

const events = z
  .array(
    named(
      'WorkflowEvent',
      z.discriminatedUnion('type', [
        event('step', 'The step is about to run.', step),
        event('keyed_step', 'A step with an idempotency key is about to run.', {
          ...step,
          ...idempotentCallFields,
          idempotency,
          refused_by: refusedBy.max(32).optional(),
          refused_by_5xx: refusedBy5xx.optional(),
          unlisted_errors: unlistedErrors.optional(),
        }),
        event('pivot_step', 'A step that cannot be undone is about to run.', {
          name,
          url,
          fingerprint,
          service: step.service,
          require_receipt: step.require_receipt,
          timeout_ms: timeoutMs,
          ...idempotentCallFields,
          idempotency: idempotency.optional(),
          refused_by: z.union([refusedBy, z.array(z.int().min(400).max(599))]).optional(),
          refused_by_5xx: refusedBy5xx.optional(),
          unlisted_errors: unlistedErrors.optional(),
          barrier: flag.describe('A step without a key has a barrier, so it may be repeated.'),
        }),
        event('closing_wait', 'Closes a repeatable signal, and takes one that has arrived.', {
          name: nameOrSlot,
        }),
        event('compensation', 'Adds one to a recorded step.', {
          name,
          compensation,
          require_receipt: step.require_receipt,
          timeout_ms: timeoutMs,
        }),
        event('cleanup', 'A rollback runs it last.', {
          name,
          compensation: object({ url, payload: json.optional(), require_receipt: ownReceiptRule }),
          require_receipt: step.require_receipt,
        }),
        event('child', 'Starts a child workflow.', {
          name,
          fingerprint,
          start: object(creation).partial({ gid: true, query_prepared: true }),
          concurrency: z.int().min(1).max(200).optional(),
          slices: z
            .int()
            .min(1)
            .optional()
            .describe('In the first slice of a fan-out: how many it has.'),
          knows_effects: flag.describe("The SDK reads `catchable` in the child's failure."),
        }),
        event('sleep', 'Starts a timer.', { name, duration_ms: durationMs.min(1) }),
        event('wait', 'Waits for a signal. Without a duration there is no timeout.', {
          name: nameOrSlot,
          duration_ms: durationMs.optional(),
        }),
        event('sleep_until', 'Starts a timer that ends at a date.', { name, ...until }),
        event('wait_until', 'Waits for a signal until a date.', { name: nameOrSlot, ...until }),
        event('result', 'Ends a step, or a wait whose signal the run takes.', result),
        event('timed_result', 'A result, with the time that the function has seen after it.', {
          ...result,
          now_ms: dateMs,
        }),
        event('attempt', 'An attempt has given no result.', {
          name,
          op: z.enum(['action', 'rollback']),
          outcome: z.enum(['unknown', 'ongoing']),
          response: z
            .string()
            .optional()
            .describe('The body, if it is `ongoing` and the call `follows`.'),
          detail,
          duration_ms: durationMs.optional(),
          retry_in_ms: durationMs.min(1),
          not_sent: flag,
          receipt,
          error_kind: errorKind,
          delivery: z.enum(['unsent', 'sent', 'indirect']).optional(),
          ...trace,
        }),
        event('compensated', 'A compensation in code has succeeded.', { name, receipt }),
        event('exhausted', 'Gives up an optional step.', { name, data: json.optional() }),
        event('reject', 'The signal is invalid.', { name: nameOrSlot, detail }),
        event('commit', 'Makes these steps final.', { steps: names }),
        event('progress', 'Replaces the published value. It takes no row.', {
          data: z.string().describe('JSON text, at most 16 KiB.'),
        }),
        event('started', 'The time that the function has seen at first.', { now_ms: dateMs }),
        event('complete', 'The function has returned.', { result: json.optional(), unread }),
        event('continue', 'Starts the next generation.', {
          input: json.optional(),
          unread,
          all_or_nothing: flag.describe(
            'The rule of the next generation, which then has the defaults too.',
          ),
        }),
        event('fail', 'Starts the rollback.', { reason: z.string() }),
        event('error', 'The program is broken. Releases the lease.', {
          detail,
          error_kind: errorKind,
          ...trace,
        }),
        event('suspend', 'Releases the lease until something is due.', {
          retries: names.optional(),
          // Suspend even if a worker-run compensation or a replay is due.
          force: flag,
          // The run has not checked whether a deploy added compensations, so a replay stays due.
          unchecked: flag,
        }),
      ]),
    ),
  )
  .max(1_000);

const journal = z.array(
  named(
    'JournalRow',
    object({
      op: z.enum(['action', 'child', 'sleep', 'wait', 'signal', 'result']),
      name: nameOrSlot,
      status: z.enum(['prepared', 'succeed', 'failed']),
      data: z.string().optional().describe('A fingerprint, a signal or a result.'),
      has_compensation: flag,
      committed: trueOrAbsent,
      awaits_commit: trueOrAbsent.describe(
        'Its pivot has committed it, but the next `commit` must list it.',
      ),
      now_ms: dateMs.optional(),
      accepted_ms: dateMs.optional().describe('When the cluster accepted a signal.'),
    }),
  ),
);

/** A step or compensation that has no result yet. */
const openStep = named(
  'OpenStep',
  object({
    name,
    branch_id: z.string().optional().describe('For its barrier. Default: its name.'),
    pivot: trueOrAbsent.describe('The step has begun as a pivot, whatever its code says now.'),
    barrier_hints: stringMap.optional().describe('For the query of its call, or its branch.'),
    attempts: count,
    excused: count
      .optional()
      .describe('Those that were lost with a worker, by no fault of the step.'),
    retry_in_ms: count.describe('It may run only if this is 0.'),
    // The step is delayed by a limit of its target service.
    queued: trueOrAbsent,
    exhausted: trueOrAbsent,
    resolve: trueOrAbsent.describe('The action must be repeated before its compensation.'),
    idempotency: object({
      key: z.string(),
      expires_in_ms: count,
      header: z.string().optional(),
      refused_by: refusedBy.optional(),
      unlisted_errors: unlistedErrors.optional(),
      outcome: outcome.optional(),
      follows: trueOrAbsent.describe('The call has `follow`, so its response is always reported.'),
      request: object({
        url: z.string(),
        method: z.string(),
        headers: stringMap,
        body: z.string(),
      }).optional(),
    }).optional(),
  }),
);

const inputAcceptedMs = dateMs
  .optional()
  .describe('When the cluster accepted the input, if that was before `start_ms`.');

const runView = named(
  'WorkflowRun',
  object({
    lease_ms: count,
    input: json.optional(),
    defaults,
    cluster_version: count
      .optional()
      .describe('Below 20, a worker must not run a workflow that lacks `defaults`.'),
    start_ms: dateMs.optional(),
    accepted_ms: inputAcceptedMs,
    scheduled_ms: z.int().optional(),
    now_ms: dateMs.optional().describe('The time of a node on which a test has skipped some.'),
    cleanups: names.optional(),
    // The journal cursor after the rows of this response.
    rows: count.describe('The `known` of the next checkpoint.'),
    journal,
    open: z.array(openStep),
    timer_in_ms: count.optional(),
    // Signals that arrived after a timer whose result is not yet in the journal. They must wait.
    late_signals: z.array(nameOrSlot).optional(),
    // The slices of fan-outs that only wait for so many items.
    stalled: z.array(z.object({ name, running: count })).optional(),
    // The W3C headers for the calls of its steps.
    trace: stringMap.optional(),
    compensation: openStep.optional(),
  }).describe('Only for the holder of the lease.'),
);

const failure = named(
  'WorkflowFailure',
  object({
    kind: z.enum(['failed', 'refused', 'exhausted', 'cancelled', 'timeout', 'stopped']),
    step: name.optional().describe('The step that was refused, or has used up its attempts.'),
    reason: z.string().describe('Without its prefix.'),
    outcome: z.enum(['none', 'unknown']).describe('`unknown`: some of its steps stand.'),
    effects: effects.optional(),
  }),
);

const pending = named(
  'PendingWork',
  object({
    kind: z.enum([
      'step',
      'compensation',
      'signal',
      'sleep',
      'child',
      'parent',
      'concurrency_key',
      'provider',
      'worker',
    ]),
    name: z.string(),
    gid: gid.optional().describe('Of the child or the parent.'),
    until_ms: dateMs.optional().describe('The end of a sleep, a timeout, or the next attempt.'),
    attempts: count.optional().describe('The attempts that have given no result.'),
    error: z.string().optional().describe('That of the last attempt.'),
  }),
);

/** A workflow's state, as every workflow route returns it. */
export const WORKFLOW_VIEW = named(
  'Workflow',
  object({
    workflow: z.string().optional().describe('Its name, unless the run knows it.'),
    status: z.enum(['prepared', 'submitted', 'aborting', 'succeed', 'failed']),
    result: json.optional(),
    reason: z.string().optional(),
    failure: failure.optional(),
    forced: trueOrAbsent,
    generation: generation.optional(),
    committed: names.optional(),
    cancellation: z
      .enum(['pending', 'too_late'])
      .optional()
      .describe('The rollback waits for a pivot, or one has succeeded.'),
    untaken_signals: untakenSignals.optional(),
    progress: object({
      data: z.string().describe('JSON text.'),
      version: z.int().min(1),
    }).optional(),
    cancelled: trueOrAbsent,
    activity: z.enum(['queued', 'running', 'sleeping', 'waiting', 'rolling_back']).optional(),
    pending: z.array(pending).max(100).optional().describe('What it waits for.'),
    waiting_for: z.string().optional(),
    error: z.string().optional(),
    run: runView.optional(),
    history: object({
      input: json,
      defaults,
      start_ms: dateMs,
      accepted_ms: inputAcceptedMs,
      scheduled_ms: z.int().optional(),
      journal,
    }).optional(),
  }),
);

interface WorkflowRoute {
  readonly summary: string;
  readonly input: z.ZodObject;
}

const workflow = z.string().optional().describe('It must be the name of the workflow.');

const signal = {
  name: z
    .string()
    .regex(/^[A-Za-z][\w.:-]{0,99}#?$/)
    .describe('That of a repeatable signal ends in #.'),
  data: json.optional(),
  id: z.string().max(1_024).optional().describe('Identifies a repeatable signal.'),
};

/** Every route responds with `WORKFLOW_VIEW`. */
export const WORKFLOW_ROUTES = {
  'POST /api/dtmsvr/startWorkflow': {
    summary: 'Create a workflow. Without `run` and `events`, a worker is called back at once.',
    input: named(
      'StartWorkflow',
      object({ ...creation, run: run.optional(), events: events.optional() }),
    ),
  },
  'POST /api/dtmsvr/checkpointWorkflow': {
    summary: 'Ask for the lease of a workflow, or renew it and record events.',
    input: named(
      'CheckpointWorkflow',
      object({
        gid,
        run,
        seq: count.optional().describe('0 asks for the lease. Each further one counts up.'),
        // The journal cursor: the response has the rows from here on.
        known: count.optional().describe('The `rows` of the last response.'),
        events: events.optional(),
        generation: generation.optional(),
        unread,
        restartable: flag.describe(
          "With seq 0: the definition may run after an operator's restart.",
        ),
        replay_only: flag.describe('The run starts no step, so it is issued no key and no pivot.'),
        knows_generations: flag,
        knows_defaults: knowsDefaults,
        workflow,
        // The callback URLs that this worker serves. One must be the workflow's.
        callbacks: z.array(z.string().max(8_192)).max(16).optional(),
      }),
    ),
  },
  'POST /api/dtmsvr/signalWorkflow': {
    summary: 'Send a signal to a workflow.',
    input: named(
      'SignalWorkflow',
      object({
        gid,
        ...signal,
        workflow,
        run: run.optional().describe('It gets the lease if the signal wakes the workflow.'),
        knows_generations: flag,
        knows_defaults: knowsDefaults,
      }),
    ),
  },
  'POST /api/dtmsvr/signalWithStartWorkflow': {
    summary: 'Send a signal to a workflow, and create that first if it does not exist.',
    input: named(
      'SignalWithStartWorkflow',
      object({
        ...creation,
        signal: object(signal),
        run: run.optional().describe('Ignored.'),
        events: events.optional().describe('Ignored.'),
      }),
    ),
  },
  'POST /api/dtmsvr/tryCancelWorkflow': {
    summary: 'Roll a workflow back, or let it run on if a pivot of its family stands.',
    input: named('TryCancelWorkflow', object({ gid, rollback_reason: z.string().optional() })),
  },
  'GET /api/dtmsvr/queryWorkflow': {
    summary: 'Read a workflow, or wait for its end or its progress.',
    input: object({
      gid,
      wait: flag.describe('Respond at its end, or after about 7 s.'),
      progress_after: count
        .optional()
        .describe('With `wait`: also respond once its progress has a higher version.'),
      history: flag.describe('Add the input and the journal of a `prepared` workflow.'),
    }),
  },
} as const satisfies Readonly<Record<string, WorkflowRoute>>;
