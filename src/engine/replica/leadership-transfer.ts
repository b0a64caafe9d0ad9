// The planned transfer of leadership: running calls are drained first, so that the next leader does
// not repeat them.

import type { NodeId, RaftNode } from '../../raft/index.ts';
import type { Scheduler } from '../scheduler/index.ts';

interface LeadershipTransferDeps {
  readonly raft: Pick<RaftNode, 'leadership' | 'transferLeadership'>;
  readonly scheduler: Pick<Scheduler, 'drain' | 'resume'>;
}

/** A graceful leadership transfer, which first drains the calls in flight. */
export class LeadershipTransfer {
  readonly #deps: LeadershipTransferDeps;
  /** Attempts in progress. A transfer for a shutdown can overlap with an automatic one. */
  #count = 0;

  constructor(deps: LeadershipTransferDeps) {
    this.#deps = deps;
  }

  /**
   * Returns true if this node does not lead, or once another node has taken over. `isStillWanted`
   * is called after the running calls have been drained, for which it waits at most
   * `drainTimeoutMs`.
   */
  async run(
    drainTimeoutMs: number,
    to?: NodeId,
    isStillWanted?: () => Promise<boolean>,
  ): Promise<boolean> {
    const { raft, scheduler } = this.#deps;
    if (!raft.leadership().isLeader) return true;
    this.#count += 1;
    await scheduler.drain(drainTimeoutMs);
    const isWanted = isStillWanted === undefined || (await isStillWanted());
    const isTransferred =
      !raft.leadership().isLeader || (isWanted && (await raft.transferLeadership(to)));
    this.#count -= 1;
    if (!isTransferred && this.#count === 0) scheduler.resume();
    return isTransferred;
  }
}
