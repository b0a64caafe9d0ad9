// How close the leader is to its capacity. Any node asks the leader for it, by a peer RPC.

import { leaderLoad, type ResponseOf } from '../../contract/index.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';

type LeaderLoad = ResponseOf<'GET /v1/members'>['leaderLoad'];

/** A status request must not hang on a leader that has just failed. */
const TIMEOUT_MS = 1_000;

export function serveLoad({ rpc, coordinator }: LocalReplica, utilization: () => number): void {
  rpc.handle('load', (): LeaderLoad => {
    const { delayMs = 0, isShedding = false } = coordinator.admission() ?? {};
    return {
      utilization: Math.round(1_000 * utilization()) / 1_000,
      queueDelayMs: Math.round(delayMs),
      isShedding,
    };
  });
}

/** Undefined if there is no leader, if it does not respond, or if its version is too old. */
export async function leaderLoadOf({ rpc, raft }: LocalReplica): Promise<LeaderLoad> {
  const { leaderId } = raft.leadership();
  if (leaderId === undefined) return undefined;
  return leaderLoad.safeParse(await rpc.call(leaderId, { kind: 'load' }, TIMEOUT_MS)).data;
}
