// The endpoints for backups and the quarantine (docs/operations/restore.md). They keep the form that they had in 0.5.

import { z } from 'zod';
import { type Endpoints, limit, reason } from './endpoint.ts';
import { gid, transactionStatus, transactionType } from './filter.ts';

const why = { reason: reason.optional() };

const safekeeping = z.object({
  destination: z.string(),
  last: z
    .object({ file: z.string(), timeMs: z.number(), bytes: z.int(), nodeId: z.int() })
    .nullable()
    .describe('The newest whole file, and when it was begun.'),
  problem: z
    .object({ message: z.string(), sinceMs: z.number(), nodeId: z.int() })
    .nullable()
    .describe('Why the last attempt has failed.'),
  dueMs: z
    .number()
    .nullable()
    .describe(
      'When the next file is due. It is null before the first backup, and while nothing waits for the archive.',
    ),
});

export const RESCUE_ENDPOINTS = {
  'GET /v1/backup': {
    summary: 'Sends a backup. The header assent-backup-index has its index.',
    stream: 'application/octet-stream',
    input: z.strictObject(why),
    answer: z.unknown(),
  },
  'GET /v1/backup/status': {
    summary: 'Shows the scheduled backups and the archive. Each is null if it has no destination.',
    input: z.strictObject({}),
    answer: z.object({
      nowMs: z.number(),
      hold: z
        .enum(['upgrade', 'quarantine'])
        .nullable()
        .describe('Nothing is written before this has ended.'),
      backup: safekeeping.extend({ schedule: z.string(), keep: z.int() }).nullable(),
      archive: safekeeping.nullable(),
    }),
  },
  'GET /v1/quarantine': {
    summary:
      'Says whether the cluster is in quarantine, and what the release of each inherited transaction would do.',
    input: z.strictObject({
      position: z
        .string()
        .regex(/^([0-9a-f]{2})*$/, 'must be the nextPosition of an earlier answer')
        .default(''),
      limit: limit.unwrap().default(1_000),
    }),
    answer: z.object({
      quarantined: z.boolean(),
      origin: z.object({ clusterId: z.string(), index: z.int(), time: z.string() }).optional(),
      clusterTime: z.string().describe('As in RFC 3339.'),
      unfinished: z.array(
        z.object({
          gid: z.string(),
          type: transactionType,
          status: transactionStatus,
          onRelease: z.enum(['rollBack', 'goOn', 'wait']),
          detail: z.string(),
          uncertain: z
            .boolean()
            .optional()
            .describe('It does not go on or time out before a release of its own.'),
          uncommitted: z
            .boolean()
            .optional()
            .describe('A recovery has kept a change of it that may not have been committed.'),
        }),
      ),
      uncommittedGids: z
        .array(z.string())
        .optional()
        .describe(
          'During the quarantine, all gids with such a change, also finished ones, unless they are more than 5,000.',
        ),
      nextPosition: z.string().describe('It is empty after the last page.'),
    }),
  },
  'POST /v1/quarantine/submit': {
    summary: 'Submits a prepared transaction from restored data, and releases it.',
    takesQuery: true,
    input: z.strictObject({ gid, ...why }),
    answer: z.object({ gid: z.string(), status: z.literal('submitted') }),
  },
  'POST /v1/quarantine/abort': {
    summary: 'Aborts a prepared TCC or XA from restored data, and releases it.',
    takesQuery: true,
    input: z.strictObject({ gid, ...why }),
    answer: z.object({ gid: z.string(), status: z.literal('aborting') }),
  },
  'POST /v1/quarantine/release': {
    summary: 'Ends the quarantine. Uncertain transactions stay held.',
    takesQuery: true,
    input: z.strictObject(why),
    answer: z.object({ quarantined: z.literal(false) }),
  },
} as const satisfies Endpoints;
