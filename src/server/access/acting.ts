// Wraps the engine for one actor: operations go to the leader in its name, and gids outside its
// scope are hidden.

import { newGid } from '../../base/gid.ts';
import { objectionTo } from '../../engine/authorization/index.ts';
import {
  type Actor,
  type Asker,
  isOwnGid,
  type OperationRequest,
} from '../../engine/commands/index.ts';
import type { Coordinator } from '../../engine/operations/index.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';

/**
 * Adds the actor's prefix, so a service that gets its gids here can be confined without a code
 * change.
 */
export function newGidFor({ gidPrefix = '' }: Actor): string {
  return gidPrefix + newGid();
}

export function actingAs(
  engine: Coordinator,
  replica: LocalReplica | undefined,
  asker: Asker,
): Coordinator {
  const { actor } = asker;
  const signed = (request: OperationRequest): OperationRequest => {
    // dtm's forceStop brings its own reason.
    const reason =
      asker.reason === '' && request.kind === 'forceStop' ? request.reason : asker.reason;
    return replica?.admin.signed(request, { actor, reason }) ?? request;
  };
  return {
    execute: (request, timeoutMs) => {
      const message = objectionTo(request, actor);
      if (message === undefined) return engine.execute(signed(request), timeoutMs);
      return Promise.resolve({
        kind: 'applied',
        result: { kind: 'error', code: 'FORBIDDEN', message },
      });
    },
    query: (gid) =>
      isOwnGid(actor, gid)
        ? engine.query(gid)
        : Promise.resolve({ kind: 'value', value: undefined }),
    waitResult: (gid) => engine.waitResult(gid),
    readBack: (gid) => engine.readBack(gid),
    list: (filter) => engine.list(filter),
    topics: (filter) => engine.topics(filter),
    dueLaterThan: (afterMs, limit) => engine.dueLaterThan(afterMs, limit),
  };
}
