// The endpoints behind `assent import dtm` and `assent cutover` (docs/migrating.md). The store is
// dtm's database, and a record is a transaction read from it. The router is the proxy at dtm's
// address that sends each request to dtm or to Assent.

import { z } from 'zod';
import { dryRun, type Endpoints, NO_INPUT, reason, text } from './endpoint.ts';

const time = z.int().min(0).describe('Unix time in milliseconds.');
const count = z.int().min(0);

// One bad record must not fail its batch, so the node validates enum values and lengths itself.
const record = z.strictObject({
  gid: z.string(),
  type: z.string(),
  status: z.string(),
  protocol: z.string(),
  queryPrepared: z.string(),
  customData: z.string(),
  options: z.string().describe("dtm's column `options`, as JSON text."),
  extData: z.string(),
  rollbackReason: z.string(),
  result: z.string(),
  createMs: time,
  updateMs: time.describe('Of a finished transaction, when it ended.'),
  nextMs: time.nullable(),
  intervalMs: count,
  payloads: z.array(z.string()).describe('Base64.'),
  rows: z.array(
    z.strictObject({
      branchId: z.string(),
      op: z.string(),
      url: z.string(),
      payload: count.nullable().describe('A position in `payloads`.'),
      status: z.string(),
      createMs: time,
      finishMs: time.nullable(),
    }),
  ),
});

/**
 * Where the router sends requests. `dtm`: all to dtm. `split`: new gids to Assent, the others to
 * dtm. `hold`: as `split`, but requests for dtm wait. `import`: all to Assent, after their gid is
 * imported. `assent`: all to Assent. `back`: new gids to dtm again, while Assent keeps its own.
 */
const phase = z.enum(['dtm', 'split', 'hold', 'import', 'assent', 'back']);

const routerReport = z.strictObject({
  name: text(300),
  phase: phase.describe('The phase that it has reached.'),
  problem: text(1_000).nullable().describe('Why it has not reached the next one.'),
  toDtm: count.describe('Requests since its start.'),
  toAssent: count,
  failed: count,
  held: count.describe('Requests that wait now.'),
  longestHoldMs: count,
  unfinishedInDtm: count.nullable().describe('It counts up to 10,000.'),
});

const migrationId = z.string().regex(/^[0-9a-f]{32}$/, 'must be 32 hexadecimal digits');

const migration = z.object({
  id: migrationId.nullable().optional().describe("dtm's store has it too. Null: none is recorded."),
  clusterId: z.string(),
  phase,
  router: routerReport.extend({ isLive: z.boolean(), seenMs: time }).nullable(),
});

export const MIGRATION_ENDPOINTS = {
  'GET /v1/migration': {
    needs: 'status:read',
    summary: 'Get the phase of the migration from dtm, and the state of its router.',
    input: NO_INPUT,
    response: migration,
  },
  'POST /v1/migration/phase': {
    needs: 'cluster:admin',
    summary: 'Set the phase of the migration. The router follows.',
    input: z.strictObject({
      phase,
      isSealed: z.boolean().default(false).describe('The store has marked its records as moved.'),
      reason: reason.optional(),
    }),
    response: migration,
  },
  'POST /v1/migration/id': {
    needs: 'cluster:admin',
    summary: 'Record the id of the migration, or forget the migration. A second id is rejected.',
    input: z.strictObject({
      id: migrationId.nullable().describe('Null: forget it, and go back to the phase dtm.'),
      reason: reason.optional(),
    }),
    response: migration,
  },
  'POST /v1/migration/router': {
    needs: 'cluster:admin',
    summary: 'Report the state of the router. A second router is rejected.',
    input: routerReport,
    response: migration,
  },
  'POST /v1/migration/lookup': {
    needs: 'cluster:admin',
    summary: 'Find out which of these gids exist, and which of them were imported.',
    input: z.strictObject({ gids: z.array(z.string()).max(500) }),
    response: z.object({
      found: z.array(z.enum(['absent', 'imported', 'own'])).describe('`own`: created in Assent.'),
    }),
  },
  'POST /v1/migration/transactions': {
    needs: 'cluster:admin',
    summary:
      'Import transactions from the store of a stopped dtm. Existing gids are only compared.',
    valuesMax: 200_000,
    input: z.strictObject({
      records: z.array(record).max(200),
      settings: z
        .strictObject({
          timeoutToFailMs: z.int().min(1),
          retryIntervalMs: z.int().min(1),
          requestTimeoutMs: z.int().min(1),
          hasLateResults: z
            .boolean()
            .describe(
              'Whether dtm stored branch statuses asynchronously, as on SQL with `UpdateBranchSync: 0`.',
            ),
        })
        .describe("dtm's, for the options that a transaction does not set."),
      dryRun,
    }),
    response: z.object({
      problems: z
        .array(z.object({ gid: z.string(), problem: z.string() }))
        .describe('Those that were not imported, now or before.'),
    }),
  },
  'POST /v1/migration/topics': {
    needs: 'cluster:admin',
    summary: 'Import a topic with its subscribers, in their order.',
    valuesMax: 10_000,
    input: z.strictObject({
      name: text(4_096),
      subscribers: z.array(z.strictObject({ url: text(4_096), remark: text(4_096) })),
      keepOthers: z.boolean().describe('Keep further subscribers that the topic has here.'),
      dryRun,
    }),
    response: z.object({}),
  },
} as const satisfies Endpoints;
