// Keeps the leader in the preferred zone (`cluster.preferredLeaderZone`). Every node reports
// whether it could lead, and why the leader is in another zone. The leader also runs `LeaderMover`,
// which transfers leadership. Elections ignore zones, so availability does not depend on them.

import type { BootId, NodeId } from '../../raft/index.ts';
import { holdLeader } from '../admin/index.ts';
import { CLUSTER_ACTOR } from '../commands/index.ts';
import type { Candidacy } from './candidates.ts';
import { LeaderMover, type LeaderMoverDeps, type PreferenceStatus } from './leader-mover.ts';

export interface LeaderPreferenceDeps extends LeaderMoverDeps {
  readonly bootId: BootId;
  /** Why this node should not lead, or undefined if it could. */
  readonly whyCannotLead: () => string | undefined;
}

export class LeaderPreference {
  readonly #deps: LeaderPreferenceDeps;
  #mover: LeaderMover | undefined;
  #isStopping = false;

  constructor(deps: LeaderPreferenceDeps) {
    this.#deps = deps;
    deps.rpc.handle('candidacy', () => this.#candidacy());
    deps.rpc.handle('leaderPreference', () => this.#mover?.status);
  }

  /** This node is about to stop, so leadership must not move to it. */
  markIneligible(): void {
    this.#isStopping = true;
  }

  /**
   * Keeps leadership for a while with the node that an operator has transferred it to. Best effort:
   * the transfer has already succeeded.
   */
  async hold(leaderId: NodeId): Promise<void> {
    const { admin } = this.#deps;
    await admin.propose(holdLeader, { leaderId }, { actor: CLUSTER_ACTOR });
  }

  /** Returns the leader's view, or undefined if no zone is preferred. */
  async status(): Promise<PreferenceStatus | undefined> {
    const { raft, rpc, zones, electionTimeoutMs } = this.#deps;
    const { leaderId } = raft.leadership();
    const rpcRequest = { kind: 'leaderPreference' };
    const response = (leaderId && (await rpc.call(leaderId, rpcRequest, electionTimeoutMs))) as
      | Partial<PreferenceStatus>
      | undefined;
    if (response?.zone) return { zone: response.zone, reason: response.reason };
    const zone = zones.preferredZone;
    if (zone === '') return undefined;
    const reason =
      response?.zone === '' ? 'the leader has no such setting' : 'no leader acts on it at present';
    return { zone, reason };
  }

  /** Called when this node becomes the leader. */
  start(): { stop(): void } {
    const mover = new LeaderMover(this.#deps);
    this.#mover = mover;
    return {
      stop: () => {
        mover.stop();
        this.#mover = undefined;
      },
    };
  }

  #candidacy(): Candidacy {
    const { zones, bootId, raft, whyCannotLead } = this.#deps;
    return {
      ...zones,
      bootId,
      appliedIndex: raft.appliedIndex,
      unfitness: this.#isStopping ? 'is stopping' : whyCannotLead(),
    };
  }
}
