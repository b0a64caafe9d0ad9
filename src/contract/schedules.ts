// The endpoints for schedules (docs/schedules.md). Their times are wall-clock dates.

import { z } from 'zod';
import {
  cursor,
  dryRun,
  type Endpoints,
  limit,
  nextCursor,
  raftIndex,
  reason,
  text,
} from './endpoint.ts';

const DAY_MS = 86_400_000;
/** The start of the year 9000. */
const TIME_MS_MAX = 221_845_392_000_000;

const id = z
  .string()
  .regex(
    /^[A-Za-z0-9][\w.:/-]{0,79}$/,
    'must be 1 to 80 letters, digits or _ . : / -, and begin with a letter or digit',
  )
  .describe('The gid of each run begins with it.');
const overlap = z
  .enum(['skip', 'buffer_one', 'buffer_all', 'cancel_other', 'allow_all'])
  .describe('What an occurrence does while the last run has not ended.');
const seconds = (min: number) =>
  z
    .int()
    .min(min)
    .max(366 * DAY_MS)
    .refine((ms) => ms % 1_000 === 0, 'must be whole seconds');
const time = z.int().min(0).max(TIME_MS_MAX);
const changeFields = { reason: reason.optional(), dryRun };
const index = raftIndex.nullable();

const state = z
  .enum(['active', 'waiting', 'stalled', 'paused', 'blocked', 'revoked'])
  .describe(
    "`waiting`: for the end of the last run. `stalled`: that run is over an hour old, and holds up a later one. `blocked`: a run cannot be created, or the clocks were ahead. `revoked`: the owner's token is not valid.",
  );

const outcome = z.enum(['started', 'skipped', 'paused', 'missed', 'in_doubt']);

const summary = z.object({
  id: z.string(),
  version: z.int(),
  cron: z.string().nullable(),
  timeZone: z.string().nullable(),
  everyMs: z.int().nullable(),
  offsetMs: z.int().nullable(),
  overlap,
  catchupWindowMs: z.int(),
  type: z.enum(['saga', 'msg', 'workflow']),
  name: z.string().nullable(),
  owner: z.string().describe('Runs start in this name.'),
  state,
  problem: z.string().nullable(),
  paused: z.object({ sinceMs: z.int(), by: z.string(), reason: z.string() }).nullable(),
  nextMs: z.int().describe('The next occurrence that can start.'),
  runningGid: z.string().nullable().describe('The last run, until it ends.'),
  queued: z.int().describe('Runs of backfills and triggers that have not started.'),
  counts: z.object({
    started: z.int(),
    failed: z.int().describe('Of those that started.'),
    skipped: z.int(),
    paused: z.int(),
    missed: z.int(),
    inDoubt: z.int(),
  }),
  failedInARow: z
    .int()
    .describe('The runs that have failed since the last success or acknowledgement.'),
  createdMs: z.int(),
  updatedMs: z.int(),
  timesChangedMs: z.int().nullable(),
});

const schedule = summary.extend({
  labels: z.record(z.string(), z.string()),
  urls: z
    .array(z.string())
    .describe('The callback or the first 20 actions, without user, password and query.'),
  upcoming: z.array(z.int()).describe('Five occurrences from `nextMs` on.'),
  events: z
    .array(
      z.object({
        scheduledMs: z.int(),
        outcome,
        count: z.int().describe('Consecutive occurrences with this outcome.'),
        gid: z.string().nullable(),
        status: z.enum(['succeed', 'failed']).nullable(),
        reason: z.string().nullable(),
      }),
    )
    .describe('The last ten, newest first.'),
  dropped: z
    .array(z.object({ gid: z.string(), scheduledMs: z.int() }))
    .describe(
      'Up to 100 queued runs that were dropped, and neither requested again nor acknowledged.',
    ),
  losses: z
    .array(
      z.object({
        kind: z.enum(['missed', 'dropped']),
        count: z.int().optional().describe('Of dropped runs, also those beyond the first 100.'),
        reason: z.string().describe('Of the last one.'),
        atMs: z.number(),
      }),
    )
    .describe('What has not run, and was neither made up for nor acknowledged.'),
  gaps: z
    .array(z.object({ fromMs: z.int(), untilMs: z.int(), inDoubt: z.boolean() }))
    .describe('The spans whose occurrences have no run, each without its `untilMs`.'),
});

const operation = {
  needs: 'schedule:operate',
  input: z.strictObject({ id, ...changeFields }),
  response: z.object({ schedule, index }),
} as const;

export const SCHEDULE_ENDPOINTS = {
  'GET /v1/schedules': {
    needs: 'txn:read',
    summary: 'List schedules by id. A page can be short or empty, and still have a `next`.',
    input: z.strictObject({ prefix: text(80).optional(), state: state.optional(), cursor, limit }),
    response: z.object({ schedules: z.array(summary), next: nextCursor }),
  },
  'GET /v1/schedules/{id}': {
    needs: 'txn:query',
    summary:
      'Get a schedule, with its last occurrences and those that have no run. A service gets only its own.',
    input: z.strictObject({ id }),
    response: schedule,
  },
  'POST /v1/schedules/{id}': {
    needs: 'txn:write',
    summary: 'Create or update a schedule. A repeat changes nothing, and a pause stays.',
    input: z.strictObject({
      id,
      version: z
        .int()
        .min(0)
        .default(0)
        .describe('A declaration with a lower version than the stored one changes nothing.'),
      cron: text(200).optional().describe('Five fields, such as `30 2 * * *`.'),
      timeZone: text(64).optional().describe('The IANA time zone of `cron`. Default: UTC.'),
      everyMs: seconds(1_000).optional().describe('An interval, counted from 1970 in UTC.'),
      offsetMs: seconds(0).optional().describe('Shifts the occurrences of the interval.'),
      overlap: overlap.default('skip'),
      catchupWindowMs: z
        .int()
        .min(10_000)
        .max(366 * DAY_MS)
        .default(DAY_MS)
        .describe('An occurrence that cannot start within this time is missed.'),
      paused: z.boolean().default(false).describe('Whether a new schedule begins paused.'),
      transaction: z
        .record(z.string(), z.unknown())
        .describe('The body of a submit or of startWorkflow, without gid, run and events.'),
      ...changeFields,
    }),
    response: z.object({
      schedule,
      change: z.enum(['created', 'updated', 'unchanged', 'outdated']),
      affected: z
        .array(z.object({ scheduledMs: z.int(), outcome, reason: z.string() }))
        .optional()
        .describe(
          'The occurrences that new times start at once or leave out: at most 20 old and 20 new ones.',
        ),
      warnings: z
        .array(z.string())
        .optional()
        .describe('The same as sentences, and what else may surprise about new times.'),
      index,
    }),
  },
  'POST /v1/schedules/{id}/pause': {
    ...operation,
    summary:
      'Start no more occurrences, and drop the queued runs, which the list of problems then shows. Running ones go on.',
  },
  'POST /v1/schedules/{id}/resume': {
    ...operation,
    summary: 'End a pause. Its occurrences are not caught up.',
  },
  'POST /v1/schedules/{id}/acknowledge': {
    ...operation,
    summary: 'Take the missed, dropped and failed runs so far off the list of problems.',
  },
  'POST /v1/schedules/{id}/trigger': {
    needs: 'schedule:operate',
    summary: 'Queue one extra run.',
    input: z.strictObject({
      id,
      requestId: text(64)
        .optional()
        .describe(
          'Idempotency key: a repeat within 90 days queues no second run, and gets the same gid even after a restore.',
        ),
      ...changeFields,
    }),
    response: z.object({ gid: z.string(), index }),
  },
  'POST /v1/schedules/{id}/backfill': {
    needs: 'schedule:operate',
    summary: 'Queue the past occurrences of a period that have not run.',
    input: z.strictObject({
      id,
      fromMs: time,
      toMs: time.describe('Included. The period has at most 400 occurrences.'),
      includeInDoubt: z
        .boolean()
        .default(false)
        .describe('Also queue those that may have run, such as before a restore.'),
      includeRolledBack: z
        .boolean()
        .optional()
        .describe('Also repeat those whose runs were rolled back whole, under new gids.'),
      ...changeFields,
    }),
    response: z.object({
      occurrences: z.array(
        z.object({
          scheduledMs: z.int(),
          gid: z.string(),
          state: z
            .enum(['queued', 'ran', 'in_doubt', 'forgotten', 'pending'])
            .describe(
              'Only `queued` ones start. `forgotten`: older than the last 64 gaps. `pending`: the schedule has not decided it yet, so its gid is not found, and it may still run.',
            ),
        }),
      ),
      index,
    }),
  },
  'POST /v1/schedules/{id}/delete': {
    ...operation,
    summary: 'Delete a schedule and its record of occurrences. Running transactions go on.',
  },
} as const satisfies Endpoints;
