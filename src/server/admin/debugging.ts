// Fans out requests for log levels, log lines and reports to all members. They bypass the Raft log,
// because they matter most without a quorum.

import type { ResponseOf } from '../../contract/index.ts';
import { membersOf } from '../../raft/index.ts';
import { withAudit } from './audited.ts';
import { ApiError, type Call, type Handlers } from './call.ts';
import type { DebuggingName } from './debugging-handlers.ts';

/**
 * The concurrency limit of each endpoint. The responses are large, and share the connections
 * between nodes with forwarded client requests.
 */
const REQUESTS_MAX = 4;
const RESPONSE_TIMEOUT_MS = 5_000;

interface DebuggingRequest {
  readonly nodeIds?: readonly number[] | undefined;
  readonly profileMs?: number | undefined;
  readonly reason?: string | undefined;
}

export function debuggingHandlers() {
  const setOverride = audited('POST /v1/log/levels', 'log.level');
  return {
    'GET /v1/log/levels': fanOut('GET /v1/log/levels'),
    'POST /v1/log/levels': (input, call) => {
      if (input.modules.length > 0 || input.gid !== undefined) return setOverride(input, call);
      throw new ApiError('BAD_REQUEST', 'modules or gid must be given');
    },
    'POST /v1/log/levels/reset': audited('POST /v1/log/levels/reset', 'log.reset'),
    'GET /v1/log/lines': fanOut('GET /v1/log/lines'),
    'POST /v1/debug/reports': audited('POST /v1/debug/reports', 'debug.bundle'),
  } satisfies Partial<Handlers>;
}

function audited<N extends DebuggingName>(name: N, action: string) {
  const queryAll = fanOut(name);
  return async ({ reason, ...input }: DebuggingRequest, call: Call): Promise<ResponseOf<N>> => {
    const subject = input.nodeIds === undefined ? 'all nodes' : `node ${input.nodeIds.join(', ')}`;
    let nodes: ResponseOf<DebuggingName>['nodes'] = [];
    await withAudit(call, { action, subject, after: input }, reason, async () => {
      ({ nodes } = await queryAll(input, call));
      return {
        ...input,
        nodeIds: nodes.flatMap(({ nodeId, answer: response }) => (response === null ? [] : nodeId)),
      };
    });
    return { nodes } as ResponseOf<N>;
  };
}

function fanOut<N extends DebuggingName>(kind: N) {
  let count = 0;
  return async (input: DebuggingRequest, call: Call): Promise<ResponseOf<N>> => {
    const { rpc } = call.replica;
    const ids = chosenMembers(input, call);
    if (count >= REQUESTS_MAX) throw new ApiError('OVERLOADED', 'too many such requests are open');
    count += 1;
    const request = { kind, input, actor: call.actor.name };
    const timeoutMs = RESPONSE_TIMEOUT_MS + (input.profileMs ?? 0);
    const replies = ids.map(async (nodeId) => {
      const reply = (await rpc.call(nodeId, request, timeoutMs)) as
        | { readonly answer?: object; readonly problem?: string }
        | undefined;
      if (reply?.answer !== undefined) return { nodeId, answer: reply.answer, problem: null };
      const problem =
        reply === undefined
          ? `it does not answer node ${call.replica.identity.nodeId}`
          : 'its release does not know this request';
      return { nodeId, answer: null, problem: reply?.problem ?? problem };
    });
    try {
      return { nodes: await Promise.all(replies) } as ResponseOf<N>;
    } finally {
      count -= 1;
    }
  };
}

function chosenMembers({ nodeIds }: DebuggingRequest, { replica }: Call): readonly number[] {
  const members = membersOf(replica.raft.status().configuration).map(({ nodeId }) => nodeId);
  const known = [...new Set([replica.identity.nodeId, ...members])].sort((a, b) => a - b);
  const unknownId = nodeIds?.find((id) => !known.includes(id));
  if (unknownId === undefined) return known.filter((id) => nodeIds?.includes(id) ?? true);
  throw new ApiError(
    'NO_SUCH_THING',
    `there is no member ${unknownId}; the members are ${known.join(', ')}`,
  );
}
