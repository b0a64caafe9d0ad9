// The endpoints for targets and alerts (docs/operations/targets.md).

import { z } from 'zod';
import { dryRun, type Endpoints, limit, raftIndex, reason, text } from './endpoint.ts';

const named = text(1_024)
  .min(1)
  .describe('Its name or any of its URLs. A host is enough if only one target has it.');

const pause = z.object({
  by: z.string(),
  reason: z.string(),
  sinceMs: z.number(),
  untilMs: z.number().nullable().describe('Null: until somebody resumes it.'),
});

const rate = z.number().min(0.01).max(1_000_000).nullable();
const limits = z.object({
  callsPerSecond: rate.describe('How many calls may start in a second. Null: no limit.'),
  concurrency: z
    .int()
    .min(1)
    .max(1_000_000)
    .nullable()
    .describe('How many calls may be under way at once. Null: no limit.'),
  releasePerSecond: rate.describe(
    'How fast its backlog is released when it comes back. Null: by the setting targets.releasePerSecond.',
  ),
});

const live = z.object({
  circuit: z.enum(['closed', 'open', 'halfOpen']),
  inflight: z.int().describe('Calls that are under way, or wait for a connection.'),
  waiting: z.int().describe('Transactions that are due, and whose calls are held back.'),
  isReleasing: z.boolean().describe('It has come back, and its backlog is being released.'),
  calls: z.int().describe('Calls that have ended in the last minute.'),
  errors: z.int().describe('How many of these gave no usable answer.'),
  errorsByKind: z.record(z.string(), z.int()),
  latencyMs: z
    .object({ p50: z.number(), p99: z.number(), max: z.number() })
    .nullable()
    .describe('Of the last minute. The quantiles can be up to a fifth too high.'),
  lastAnswerMs: z.number().nullable().describe('When it last gave a usable answer.'),
  lastErrorMs: z.number().nullable(),
});

const target = z.object({
  target: z.string().describe('scheme://host:port for HTTP, and host:port for gRPC.'),
  health: z
    .enum(['paused', 'down', 'failing', 'degraded', 'releasing', 'healthy', 'idle', 'unknown'])
    .describe('The first of these that applies. It is down while no connection can be made.'),
  summary: z.string().describe('One sentence for people.'),
  pause: pause.nullable(),
  limits,
  downSinceMs: z.number().nullable(),
  live: live.nullable().describe('What the leader sees. Null: it could not be asked.'),
});

const address = z.object({
  address: z.string().describe('The IP address and the port.'),
  health: z
    .enum(['healthy', 'failing', 'unreachable'])
    .describe(
      'Unless it is healthy, it is left out while another one is, and is tried now and then.',
    ),
  weight: z.number().describe('Its share of the calls among those of its priority.'),
  priority: z.int().describe('The lowest that has a healthy address gets the calls.'),
});

const alert = z.object({
  id: z.string().describe('The same from its opening to its end.'),
  state: z.enum(['open', 'ended']),
  target: z.string().describe('Empty if it is about no single target.'),
  errorKind: z.string(),
  summary: z.string().describe('One sentence for people.'),
  count: z.int().describe('Transactions that are stuck in this way.'),
  countMax: z.int().describe('The most that there were.'),
  oldestMs: z.number().describe('When the oldest of them was created.'),
  gids: z.array(z.string()).describe('Some of them.'),
  openedMs: z.number(),
  updatedMs: z.number(),
  endedMs: z.number().nullable(),
  delivery: z
    .enum(['pending', 'delivered', 'failed', 'noWebHook'])
    .describe('What became of the newest message about it.'),
});

const changing = { target: named, reason: reason.optional(), dryRun };
const force = z
  .boolean()
  .default(false)
  .describe('Accepts a name that was never seen, which is otherwise taken for a mistake.');

const changed = z.object({
  target: target.describe('As it is afterwards, or would be.'),
  changed: z.boolean().describe('False: it was so already.'),
  index: raftIndex.nullable(),
});

export const TARGET_ENDPOINTS = {
  'GET /v1/targets': {
    summary: 'Lists the services that are called, those in trouble first.',
    input: z.strictObject({ limit }),
    answer: z.object({ targets: z.array(target), total: z.int() }),
  },
  'GET /v1/targets/{target}': {
    summary: 'Shows one target, with its open alerts and what has happened to it.',
    input: z.strictObject({ target: named }),
    answer: target.extend({
      addresses: z
        .array(address)
        .optional()
        .describe('As of its last call. Absent: the leader has not called it, or does not say.'),
      lookupError: z
        .string()
        .nullable()
        .optional()
        .describe('Why the last look-up of its addresses gave none, or no new ones.'),
      alerts: z.array(alert),
      history: z
        .array(
          z.object({
            timeMs: z.number(),
            event: z.enum(['paused', 'resumed', 'limited', 'down', 'up', 'failing', 'recovered']),
            by: z.string(),
            detail: z.string(),
          }),
        )
        .describe('The newest first.'),
    }),
  },
  'POST /v1/targets/{target}/pause': {
    summary: 'Starts no more calls of a target. Timeouts of transactions go on.',
    input: z.strictObject({
      ...changing,
      forMs: z.int().min(1).max(31_536_000_000).optional().describe('Resumes it after this time.'),
      force,
    }),
    answer: changed,
  },
  'POST /v1/targets/{target}/resume': {
    summary: 'Ends a pause. The calls that were held back are released at a limited rate.',
    input: z.strictObject(changing),
    answer: changed,
  },
  'POST /v1/targets/{target}/limits': {
    summary: 'Sets limits of a target. Null takes a limit away, and one that is left out stays.',
    input: z.strictObject({ ...changing, ...limits.partial().shape, force }),
    answer: changed,
  },
  'GET /v1/alerts': {
    summary: 'Lists the open alerts and then those that have ended, each the newest first.',
    input: z.strictObject({ state: alert.shape.state.optional(), limit }),
    answer: z.object({ alerts: z.array(alert) }),
  },
} as const satisfies Endpoints;
