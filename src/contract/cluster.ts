// The endpoints for one node, the members, the leader and the cluster version (docs/reference/api.md).
//
// Unlike the rest of /v1, their responses omit missing values instead of using null.

import { z } from 'zod';
import { type Endpoints, NO_INPUT, reason, text } from './endpoint.ts';

const id = z.int().min(1).describe('Node id.');
const ids = z.array(z.int());
const address = text(1_024).describe('The host:port at which other nodes reach its peer port.');
const flag = (meaning: string) => z.boolean().default(false).describe(meaning);
const acceptNoTolerance = flag('Allow a change that leaves no failure tolerance.');

const TIMEOUT_MS = 30_000;
/** A new node may need a snapshot. */
const CATCH_UP_TIMEOUT_MS = 300_000;

const changed = z.object({
  id: id.optional(),
  voters: ids,
  learners: ids,
  tolerance: z
    .object({ before: z.int(), after: z.int() })
    .optional()
    .describe('Failure tolerance, in voters. Absent if no role had to change.'),
  leaderId: id,
  clusterVersion: z.int(),
});

function change<Fields extends z.ZodRawShape>(
  summary: string,
  fields: Fields,
  defaultMs = TIMEOUT_MS,
) {
  const timeoutMs = z.int().min(1).max(86_400_000).default(defaultMs);
  const input = z.strictObject({ ...fields, timeoutMs, reason: reason.optional() });
  return { needs: 'cluster:admin', summary, input, response: changed, takesQuery: true } as const;
}

/** `well`: healthy. */
export const memberState = z.enum(['well', 'behind', 'recovering', 'unreachable']);

export const leaderLoad = z
  .object({
    utilization: z
      .number()
      .describe('Share of the last five seconds for which its main thread was busy.'),
    queueDelayMs: z.number().describe('How long the oldest queued new transaction has waited.'),
    isShedding: z.boolean().describe('It is overloaded, and refuses some new transactions.'),
  })
  .optional()
  .describe('How close the leader is to its capacity. Absent if no leader reports it.');

export const CLUSTER_ENDPOINTS = {
  'GET /v1/node': {
    needs: 'status:read',
    allowsAnonymous: true,
    summary: "Get this node's status, even while it is starting or overloaded.",
    isProbe: true,
    input: NO_INPUT,
    response: z.object({
      nodeId: z.int().describe('0 until the node has an id.'),
      version: z.string(),
      phase: z.enum(['opening', 'waiting', 'auditingLog', 'openingState', 'joining', 'running']),
      done: z.number().describe('Progress of the phase, from 0 to 1.'),
      reason: z.string().optional().describe('Why the node is waiting.'),
      role: z.enum(['follower', 'preCandidate', 'candidate', 'leader']).optional(),
      term: z.int().optional(),
      leaderId: id.optional(),
      commitIndex: z.int().optional(),
      appliedIndex: z.int().optional(),
      lastIndex: z.int().optional(),
      firstIndex: z.int().optional(),
      voters: ids.optional(),
      learners: ids.optional(),
      clusterVersion: z.int().optional(),
      clusterVersionMax: z.int(),
      recovering: z
        .object({
          reason: z.enum(['damaged', 'ambiguous']),
          file: z.string(),
          offset: z.int(),
          lostFromIndex: z.int(),
        })
        .optional(),
      admissionOpen: z.boolean().optional(),
      quarantined: z.boolean().optional(),
      targets: z
        .array(
          z.object({
            target: z.string(),
            inflight: z.int(),
            queued: z.int(),
            circuit: z.enum(['closed', 'open', 'halfOpen']),
            retryAtMs: z.number().optional().describe("By the node's own monotonic clock."),
          }),
        )
        .describe('Targets whose circuit breaker is not closed.'),
    }),
  },
  'GET /v1/members': {
    needs: 'status:read',
    allowsAnonymous: true,
    summary: 'List members and their health. Works without a quorum.',
    input: NO_INPUT,
    response: z.object({
      clusterId: z.string(),
      clusterVersion: z.int(),
      leaderId: id.optional(),
      tolerance: z.int().describe('How many more voters can fail. Negative if there is no quorum.'),
      leaderLoad,
      leaderPreference: z
        .object({
          zone: z.string(),
          reason: z.string().optional().describe('Why the leader is not in it. Absent if it is.'),
        })
        .optional()
        .describe('Absent without cluster.preferredLeaderZone.'),
      members: z.array(
        z.object({
          id,
          address: z.string().optional(),
          zone: z.string().optional().describe('Its node.zone, if it has one and responds.'),
          role: z.enum(['voter', 'learner']),
          state: memberState,
          empty: z
            .literal(true)
            .optional()
            .describe('It is unreachable, and a node without data responds at its address.'),
          clusterVersionMax: z.int().optional(),
          appliedIndex: z.int().optional(),
          version: z.string().optional().describe("The node's release, if it reports one."),
          disk: z
            .object({
              freeBytes: z.number(),
              logBytes: z.number().describe('Size of its Raft log.'),
              isLow: z.boolean().describe('Less than log.freeSpaceFloorBytes is free.'),
            })
            .optional()
            .describe('Absent if the node does not report it.'),
          clockErrorMs: z
            .int()
            .optional()
            .describe(
              "How far its clock is ahead of the other members', if it differs from theirs.",
            ),
          isDiskHung: z
            .literal(true)
            .optional()
            .describe('A write has been pending for an election timeout, so it counts as behind.'),
          earlyExpiryMs: z
            .number()
            .optional()
            .describe(
              'It has no room for the finished transactions that expire up to this time, so their retention is not extended.',
            ),
          damagedFileCount: z
            .int()
            .optional()
            .describe('History files that wait for their repair, if the node reports it.'),
        }),
      ),
    }),
  },
  'POST /v1/members': change(
    'Add an empty node.',
    { address, learner: flag('Add it as a non-voting learner.') },
    CATCH_UP_TIMEOUT_MS,
  ),
  'POST /v1/members/{id}/replace': change(
    'Replace a member with an empty node.',
    { id, address: address.optional() },
    CATCH_UP_TIMEOUT_MS,
  ),
  'POST /v1/members/{id}/promote': change(
    'Promote a learner to voter.',
    { id },
    CATCH_UP_TIMEOUT_MS,
  ),
  'POST /v1/members/{id}/demote': change('Demote a voter to learner.', { id, acceptNoTolerance }),
  'DELETE /v1/members/{id}': change(
    'Remove a member. Its process exits, unless it has cluster.manage.',
    {
      id,
      acceptNoTolerance,
    },
  ),
  'POST /v1/members/{id}/address': change('Change the peer address of a member.', {
    id,
    address,
    acceptUnreachable: flag('Proceed although the node is still running elsewhere.'),
  }),
  'POST /v1/raft/transfer-leader': {
    ...change('Transfer leadership to the given voter, or to any other.', { to: id.optional() }),
    needs: 'cluster:operate',
  },
  'POST /v1/upgrade/finalize': change(
    'Raise the cluster version. Nodes cannot be downgraded afterwards.',
    {
      acceptUnreachable: flag('Proceed although a minority is down.'),
    },
  ),
} as const satisfies Endpoints;
