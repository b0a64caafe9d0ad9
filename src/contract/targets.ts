// The API endpoints for targets and their alerts (docs/reference/targets.md). Terms:
// docs/reference/glossary.md.

import { z } from 'zod';
import { dryRun, type Endpoints, limit, raftIndex, reason, text } from './endpoint.ts';

const targetName = text(1_024)
  .min(1)
  .describe('Target name, any of its URLs, or its host if that is unambiguous.');

const pause = z.object({
  by: z.string(),
  reason: z.string(),
  sinceMs: z.number(),
  untilMs: z.number().nullable().describe('Null: until it is resumed.'),
});

const rate = z.number().min(0.01).max(1_000_000).nullable();
const limits = z.object({
  callsPerSecond: rate.describe('Maximum calls per second. Null: no limit.'),
  concurrency: z
    .int()
    .min(1)
    .max(1_000_000)
    .nullable()
    .describe('Maximum concurrent calls. Null: no limit.'),
  releasePerSecond: rate.describe(
    'Calls per second at which its backlog drains. Null: targets.releasePerSecond.',
  ),
});

const waits = z
  .array(
    z.object({
      limit: z
        .enum([
          'pause',
          'circuit',
          'concurrency',
          'rate',
          'release',
          'adaptive',
          'connections',
          'node',
        ])
        .describe('What the calls wait for.'),
      count: z.int().describe('How many transactions wait.'),
      longestMs: z.number().describe('How long the oldest of them has waited.'),
    }),
  )
  .describe('Calls that wait inside the leader, the longest wait first.');

const route = z.object({
  route: z.string().describe('A path with * in place of its ids, or a gRPC method.'),
  isOfRetries: z
    .boolean()
    .describe('Retries after an overload have their own queue, and a further adaptive limit.'),
  inflight: z.int(),
  adaptiveLimit: z.int().nullable().describe('Null: the route has not signalled overload lately.'),
  waits,
});

const live = z.object({
  circuit: z.enum(['closed', 'open', 'halfOpen']),
  inflight: z.int().describe('Calls that are in flight or waiting for a connection.'),
  waiting: z.int().describe('Due transactions whose calls are being held.'),
  isReleasing: z.boolean().describe('It has recovered, and its backlog is draining.'),
  waits: waits.optional(),
  routes: z.array(route).optional().describe('Only for a single target: its 50 busiest routes.'),
  calls: z.int().describe('Calls completed in the last minute.'),
  errors: z.int().describe('How many of them got no usable response.'),
  errorsByKind: z.record(z.string(), z.int()),
  latencyMs: z
    .object({ p50: z.number(), p99: z.number(), max: z.number() })
    .nullable()
    .describe('Over the last minute. Quantiles can be up to 20% too high.'),
  lastAnswerMs: z.number().nullable().describe('Time of the last usable response.'),
  lastErrorMs: z.number().nullable(),
});

const target = z.object({
  target: z.string().describe('scheme://host:port for HTTP, and host:port for gRPC.'),
  queue: z.string().optional().describe('The name of the queue, if the target is one.'),
  health: z
    .enum([
      'paused',
      'no_worker',
      'down',
      'failing',
      'degraded',
      'throttled',
      'releasing',
      'healthy',
      'idle',
      'unknown',
    ])
    .describe(
      'The first that applies. A target is down while connections fail. Only a queue can have no worker.',
    ),
  summary: z.string().describe('A human-readable sentence.'),
  pause: pause.nullable(),
  limits,
  paths: z
    .array(z.object({ path: z.string(), pause: pause.nullable(), limits }))
    .optional()
    .describe('The path prefixes that have a pause or limits of their own.'),
  downSinceMs: z.number().nullable(),
  live: live.nullable().describe("The leader's view. Null if the leader could not be reached."),
});

const address = z.object({
  address: z.string().describe('The IP address and the port.'),
  health: z
    .enum(['healthy', 'failing', 'unreachable'])
    .describe('An unhealthy address is ejected while another is healthy, and probed periodically.'),
  weight: z.number().describe('Its share of the calls among those of its priority.'),
  priority: z.int().describe('The lowest that has a healthy address gets the calls.'),
});

const alert = z.object({
  id: z.string().describe('Stable from opening to resolution.'),
  state: z.enum(['open', 'ended']),
  target: z.string().describe('Empty if it is about no single target.'),
  errorKind: z.string(),
  area: z
    .string()
    .optional()
    .describe(
      'Set if it is about entries of /v1/problems. `errorKind` is then their kind, and `count` their number.',
    ),
  summary: z.string().describe('A human-readable sentence.'),
  count: z.int().describe('Transactions stuck on this error.'),
  countMax: z.int().describe('Peak of that count.'),
  oldestMs: z.number().describe('When the oldest of them was created.'),
  gids: z.array(z.string()).describe('Sample gids.'),
  openedMs: z.number(),
  updatedMs: z.number(),
  endedMs: z.number().nullable(),
  delivery: z
    .enum(['pending', 'delivered', 'failed', 'noWebHook'])
    .describe('Delivery status of the latest notification.'),
});

const path = text(1_024)
  .min(1)
  .optional()
  .describe('Only the calls under this path prefix or gRPC service. * stands for one segment.');
const changeFields = { target: targetName, path, reason: reason.optional(), dryRun };
const force = z.boolean().default(false).describe('Accept a target that has never been called.');

const changed = z.object({
  target: target.describe('The target after the change.'),
  changed: z.boolean().describe('False if it was already in this state.'),
  warnings: z.array(z.string()).describe('Such as that the path matches no known route.'),
  index: raftIndex.nullable(),
});

export const TARGET_ENDPOINTS = {
  'GET /v1/targets': {
    needs: 'txn:read',
    summary: 'List targets, unhealthy ones first.',
    input: z.strictObject({ limit }),
    response: z.object({ targets: z.array(target), total: z.int() }),
  },
  'GET /v1/targets/{target}': {
    needs: 'txn:read',
    summary: 'Get a target, with its open alerts and history.',
    input: z.strictObject({ target: targetName }),
    response: target.extend({
      addresses: z
        .array(address)
        .optional()
        .describe(
          'As of its last call. Absent if the leader has not called it, or does not report them.',
        ),
      lookupError: z.string().nullable().optional().describe('Why the last address lookup failed.'),
      steps: z
        .object({
          running: z.int().describe('Steps in flight under a concurrency limit.'),
          waiting: z.int().describe('Queued workflows. A cancelled one counts until its turn.'),
        })
        .optional()
        .describe('What its limits count of the steps that programs run.'),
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
    needs: 'txn:operate',
    summary: 'Pause calls to a target. Transaction timeouts keep running.',
    input: z.strictObject({
      ...changeFields,
      forMs: z
        .int()
        .min(1)
        .max(31_536_000_000)
        .optional()
        .describe('Resume automatically after this time.'),
      force,
    }),
    response: changed,
  },
  'POST /v1/targets/{target}/resume': {
    needs: 'txn:operate',
    summary: 'Resume calls to a target. Its backlog drains at a limited rate.',
    input: z.strictObject(changeFields),
    response: changed,
  },
  'POST /v1/targets/{target}/limits': {
    needs: 'txn:operate',
    summary: 'Set the limits of a target. Null removes a limit, and omitted limits are unchanged.',
    input: z.strictObject({ ...changeFields, ...limits.partial().shape, force }),
    response: changed,
  },
  'GET /v1/alerts': {
    needs: 'txn:read',
    summary: 'List open alerts, then resolved ones, each newest first.',
    input: z.strictObject({ state: alert.shape.state.optional(), limit }),
    response: z.object({ alerts: z.array(alert) }),
  },
} as const satisfies Endpoints;
