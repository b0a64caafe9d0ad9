// The endpoints for backups and the post-restore quarantine (docs/operations/restore.md), in which
// a restored cluster calls no service until an operator releases it. An "uncertain" transaction may
// have progressed after the backup was taken, and needs a release of its own.

import { z } from 'zod';
import { type Endpoints, limit, reason } from './endpoint.ts';
import { gid, transactionStatus, transactionType } from './filter.ts';

const reasonField = { reason: reason.optional() };

const destinationStatus = z.object({
  destination: z.string(),
  last: z
    .object({ file: z.string(), timeMs: z.number(), bytes: z.int(), nodeId: z.int() })
    .nullable()
    .describe('The latest complete file, and when it was started.'),
  problem: z
    .object({ message: z.string(), sinceMs: z.number(), nodeId: z.int() })
    .nullable()
    .describe('Why the last attempt failed.'),
  dueMs: z
    .number()
    .nullable()
    .describe(
      'When the next file is due. It is null before the first backup, and while nothing waits for the archive.',
    ),
});

export const RECOVERY_ENDPOINTS = {
  'GET /v1/backup': {
    needs: 'backup:read',
    summary:
      'Download a backup. The assent-backup-index header has its Raft index. It is compressed and encrypted as backup.compression and backup.recipients say, which the headers assent-backup-compression and assent-backup-recipients repeat.',
    stream: 'application/octet-stream',
    input: z.strictObject({
      ...reasonField,
      plain: z
        .boolean()
        .default(false)
        .describe('Leave the compression and the encryption to the client.'),
    }),
    response: z.unknown(),
  },
  'GET /v1/backup/status': {
    needs: 'status:read',
    summary:
      'Get the status of scheduled backups and the archive. Each is null if it has no destination.',
    input: z.strictObject({}),
    response: z.object({
      nowMs: z.number(),
      hold: z
        .enum(['upgrade', 'quarantine'])
        .nullable()
        .describe('Nothing is written until this has ended.'),
      backup: destinationStatus
        .extend({
          schedule: z.string(),
          keep: z.int(),
          incremental: z.boolean(),
          compression: z.enum(['none', 'gzip']),
          recipients: z.string(),
        })
        .nullable(),
      archive: destinationStatus.nullable(),
    }),
  },
  'GET /v1/quarantine': {
    needs: 'cluster:admin',
    summary: 'Get the quarantine status, and what releasing each restored transaction would do.',
    input: z.strictObject({
      position: z
        .string()
        .regex(/^([0-9a-f]{2})*$/, 'must be the nextPosition of an earlier response')
        .default(''),
      limit: limit.unwrap().default(1_000),
    }),
    response: z.object({
      quarantined: z.boolean(),
      /** The restore point: the cluster, Raft index and time that the data came from. */
      origin: z.object({ clusterId: z.string(), index: z.int(), time: z.string() }).optional(),
      copied: z.boolean().optional().describe('Its cause is a quorum of copied data directories.'),
      clusterTime: z.string().describe('In RFC 3339 format.'),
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
            .describe('It neither continues nor times out until it is released.'),
          uncommitted: z
            .boolean()
            .optional()
            .describe('A recovery kept a change to it that may not have been committed.'),
        }),
      ),
      uncommittedGids: z
        .array(z.string())
        .optional()
        .describe(
          'During the quarantine, all gids with such a change, also finished ones, unless they are more than 5,000.',
        ),
      nextPosition: z.string().describe('Empty after the last page.'),
    }),
  },
  'POST /v1/quarantine/submit': {
    needs: 'cluster:admin',
    summary: 'Submit a restored prepared transaction, and release it.',
    takesQuery: true,
    input: z.strictObject({ gid, ...reasonField }),
    response: z.object({ gid: z.string(), status: z.literal('submitted') }),
  },
  'POST /v1/quarantine/abort': {
    needs: 'cluster:admin',
    summary: 'Abort a restored prepared TCC or XA transaction, and release it.',
    takesQuery: true,
    input: z.strictObject({ gid, ...reasonField }),
    response: z.object({ gid: z.string(), status: z.literal('aborting') }),
  },
  'POST /v1/quarantine/release': {
    needs: 'cluster:admin',
    summary: 'End the quarantine. Uncertain transactions stay on hold.',
    takesQuery: true,
    input: z.strictObject({
      ...reasonField,
      moved: z
        .boolean()
        .optional()
        .describe('The copied data directories are the latest, so no transaction stays on hold.'),
    }),
    response: z.object({ quarantined: z.literal(false) }),
  },
} as const satisfies Endpoints;
