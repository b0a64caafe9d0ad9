// Fans out requests for log levels, log lines and reports to all members. They bypass the Raft log,
// because they matter most without a quorum.

import type { AnswerOf } from '../../contract/index.ts';
import { membersOf } from '../../raft/index.ts';
import { ApiError, type Call, type Handlers } from './call.ts';
import type { DebuggingName } from './debugging-handlers.ts';
import { noted } from './noted.ts';

/** The responses are large, and share their connections with the requests of clients. */
const REQUESTS_MAX = 4;
const ANSWER_MS_MAX = 5_000;

interface Asked {
  readonly nodeIds?: readonly number[] | undefined;
  readonly profileMs?: number | undefined;
  readonly reason?: string | undefined;
}

export function debuggingHandlers() {
  const except = audited('POST /v1/log/levels', 'log.level');
  return {
    'GET /v1/log/levels': askingAll('GET /v1/log/levels'),
    'POST /v1/log/levels': (input, call) => {
      if (input.modules.length > 0 || input.gid !== undefined) return except(input, call);
      throw new ApiError('BAD_REQUEST', 'modules or gid must be given');
    },
    'POST /v1/log/levels/reset': audited('POST /v1/log/levels/reset', 'log.reset'),
    'GET /v1/log/lines': askingAll('GET /v1/log/lines'),
    'POST /v1/debug/reports': audited('POST /v1/debug/reports', 'debug.bundle'),
  } satisfies Partial<Handlers>;
}

function audited<N extends DebuggingName>(name: N, action: string) {
  const ask = askingAll(name);
  return async ({ reason, ...input }: Asked, call: Call): Promise<AnswerOf<N>> => {
    const subject = input.nodeIds === undefined ? 'all nodes' : `node ${input.nodeIds.join(', ')}`;
    let nodes: AnswerOf<DebuggingName>['nodes'] = [];
    await noted(call, { action, subject, after: input }, reason, async () => {
      ({ nodes } = await ask(input, call));
      return {
        ...input,
        nodeIds: nodes.flatMap(({ nodeId, answer }) => (answer === null ? [] : nodeId)),
      };
    });
    return { nodes } as AnswerOf<N>;
  };
}

function askingAll<N extends DebuggingName>(kind: N) {
  let count = 0;
  return async (input: Asked, call: Call): Promise<AnswerOf<N>> => {
    const { questions } = call.replica;
    const ids = chosenMembers(input, call);
    if (count >= REQUESTS_MAX) throw new ApiError('OVERLOADED', 'too many such requests are open');
    count += 1;
    const question = { kind, input, actor: call.actor.name };
    const timeoutMs = ANSWER_MS_MAX + (input.profileMs ?? 0);
    const replies = ids.map(async (nodeId) => {
      const reply = (await questions.ask(nodeId, question, timeoutMs)) as
        | { readonly answer?: object; readonly problem?: string }
        | undefined;
      if (reply?.answer !== undefined) return { nodeId, answer: reply.answer, problem: null };
      const problem =
        reply === undefined && !questions.isOlder(nodeId)
          ? `it does not answer node ${call.replica.identity.nodeId}`
          : 'its release does not know this request';
      return { nodeId, answer: null, problem: reply?.problem ?? problem };
    });
    try {
      return { nodes: await Promise.all(replies) } as AnswerOf<N>;
    } finally {
      count -= 1;
    }
  };
}

function chosenMembers({ nodeIds }: Asked, { replica }: Call): readonly number[] {
  const members = membersOf(replica.raft.status().configuration).map(({ nodeId }) => nodeId);
  const known = [...new Set([replica.identity.nodeId, ...members])].sort((a, b) => a - b);
  const stranger = nodeIds?.find((id) => !known.includes(id));
  if (stranger === undefined) return known.filter((id) => nodeIds?.includes(id) ?? true);
  throw new ApiError(
    'NO_SUCH_THING',
    `there is no member ${stranger}; the members are ${known.join(', ')}`,
  );
}
