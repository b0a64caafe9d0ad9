// The endpoints for one node, the members, the leader and the cluster version (docs/api.md).
//
// Nodes of 0.5 answer them too. So they keep the form that they had then, in which a missing value is left out.

import { z } from 'zod';
import { type Endpoints, NOTHING, reason, text } from './endpoint.ts';

const id = z.int().min(1).describe('The id of a node.');
const ids = z.array(z.int());
const address = text(1_024).describe('The host:port at which the others reach its peer port.');
const flag = (meaning: string) => z.boolean().default(false).describe(meaning);
const acceptNoTolerance = flag('Agrees that no voter may fail afterwards.');

const TIMEOUT_MS = 30_000;
/** A new node may need a copy of the whole state. */
const CATCH_UP_TIMEOUT_MS = 300_000;

const changed = z.object({
  id: id.optional(),
  voters: ids,
  learners: ids,
  tolerance: z
    .object({ before: z.int(), after: z.int() })
    .optional()
    .describe('How many voters may fail. It is absent if no role had to change.'),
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
  return { summary, input, answer: changed, takesQuery: true } as const;
}

export const memberState = z.enum(['well', 'behind', 'recovering', 'unreachable', 'older']);

export const CLUSTER_ENDPOINTS = {
  'GET /v1/node': {
    summary: 'Shows what this node knows of itself, also while it starts or is overloaded.',
    isProbe: true,
    input: NOTHING,
    answer: z.object({
      nodeId: z.int().describe('It is 0 while the node waits for one.'),
      version: z.string(),
      phase: z.enum(['opening', 'waiting', 'auditingLog', 'openingState', 'joining', 'running']),
      done: z.number().describe('How far the phase is, from 0 to 1.'),
      reason: z.string().optional().describe('Why it waits.'),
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
        .describe('Those whose circuit is not closed.'),
    }),
  },
  'GET /v1/members': {
    summary: 'Lists the members, and says how they are. It needs no majority.',
    input: NOTHING,
    answer: z.object({
      clusterId: z.string(),
      clusterVersion: z.int(),
      leaderId: id.optional(),
      tolerance: z.int().describe('How many more voters may fail. Below 0, there is no majority.'),
      members: z.array(
        z.object({
          id,
          address: z.string().optional(),
          role: z.enum(['voter', 'learner']),
          state: memberState,
          clusterVersionMax: z.int().optional(),
          appliedIndex: z.int().optional(),
          version: z.string().optional().describe('Its release. Nodes up to 0.6 do not tell it.'),
          disk: z
            .object({
              freeBytes: z.number(),
              logBytes: z.number().describe('What the entries of its Raft log take.'),
              isLow: z.boolean().describe('Less than log.freeSpaceFloorBytes is free.'),
            })
            .optional()
            .describe('Nodes up to 0.6 do not tell it.'),
        }),
      ),
    }),
  },
  'POST /v1/members': change(
    'Adds an empty node.',
    { address, learner: flag('It gets no vote.') },
    CATCH_UP_TIMEOUT_MS,
  ),
  'POST /v1/members/{id}/replace': change(
    'Puts an empty node in the place of a member.',
    { id, address: address.optional() },
    CATCH_UP_TIMEOUT_MS,
  ),
  'POST /v1/members/{id}/promote': change('Gives a learner a vote.', { id }, CATCH_UP_TIMEOUT_MS),
  'POST /v1/members/{id}/demote': change('Makes a voter a learner.', { id, acceptNoTolerance }),
  'DELETE /v1/members/{id}': change('Removes a node, which then stops.', { id, acceptNoTolerance }),
  'POST /v1/members/{id}/address': change('Records where a member is from now on.', {
    id,
    address,
    acceptUnreachable: flag('Agrees that it runs elsewhere at the moment.'),
  }),
  'POST /v1/raft/transfer-leader': change('Lets this voter lead, or else any other one.', {
    to: id.optional(),
  }),
  'POST /v1/upgrade/finalize': change('Raises the cluster version. No node can go back then.', {
    acceptUnreachable: flag('Agrees that a minority is down.'),
  }),
} as const satisfies Endpoints;
