// The planned transfer of leadership: running calls are drained first, so that the next leader does
// not repeat them.

import type { NodeId, RaftNode } from '../../raft/index.ts';
import type { Scheduler } from '../scheduler/index.ts';

interface HandOverDeps {
  readonly raft: Pick<RaftNode, 'leadership' | 'transferLeadership'>;
  readonly scheduler: Pick<Scheduler, 'settle' | 'resume'>;
}

/** A graceful leadership transfer, which first drains the calls in flight. */
export class HandOver {
  readonly #deps: HandOverDeps;
  /** Attempts in progress. A transfer for a shutdown can overlap with an automatic one. */
  #count = 0;

  constructor(deps: HandOverDeps) {
    this.#deps = deps;
  }

  /**
   * Returns true if this node does not lead, or once another node has taken over. `isStillWanted`
   * is called after the running calls have been drained, for which it waits at most
   * `drainTimeoutMs`.
   */
  async run(
    settleTimeoutMs: number,
    to?: NodeId,
    isStillWanted?: () => Promise<boolean>,
  ): Promise<boolean> {
    const { raft, scheduler } = this.#deps;
    if (!raft.leadership().isLeader) return true;
    this.#count += 1;
    await scheduler.settle(settleTimeoutMs);
    const isWanted = isStillWanted === undefined || (await isStillWanted());
    const handedOver =
      !raft.leadership().isLeader || (isWanted && (await raft.transferLeadership(to)));
    this.#count -= 1;
    if (!handedOver && this.#count === 0) scheduler.resume();
    return handedOver;
  }
}
