// Moves leadership into the zone `cluster.preferredLeaderZone`. The leader polls the voters,
// chooses one (candidates.ts), records the move (admin/leader-moves.ts), and transfers leadership.
// An instance lives for one term.

import type { Cancel, Clock, Logger } from '../../base/ports.ts';
import { isJoint, type LogIndex, type NodeId, type RaftNode } from '../../raft/index.ts';
import { recordLeaderMove, whyTransferMustWait } from '../admin/index.ts';
import { CLUSTER_ACTOR } from '../commands/index.ts';
import type { Admin, PeerRpc } from '../operations/index.ts';
import {
  type Candidacy,
  type Candidate,
  type Choice,
  candidatesOf,
  choose,
  type Voter,
  type Zones,
} from './candidates.ts';

export interface LeaderMoverDeps {
  readonly nodeId: NodeId;
  /** The fields are updated in place when the settings change. */
  readonly zones: Zones;
  readonly raft: Pick<RaftNode, 'members' | 'leadership' | 'appliedIndex' | 'status'>;
  readonly admin: Pick<Admin, 'state' | 'propose'>;
  readonly rpc: PeerRpc;
  readonly clock: Clock;
  /** Cluster time: the clock of the timestamps in log entries. */
  readonly nowMs: () => number;
  readonly logger: Logger;
  readonly electionTimeoutMs: number;
  /** How long a voter must stay eligible before it is chosen. */
  readonly eligibleMsMin?: number | undefined;
  /** Transfers leadership. `isStillWanted` is checked once the calls to services have drained. */
  readonly transferLeadership: (
    to: NodeId,
    isStillWanted: () => Promise<boolean>,
  ) => Promise<boolean>;
}

export interface PreferenceStatus {
  readonly zone: string;
  /** Why the leader is not in that zone. */
  readonly reason?: string | undefined;
}

const POLL_INTERVAL_MS = 1_000;
const ELIGIBLE_MS_MIN = 10_000;

export class LeaderMover {
  readonly #deps: LeaderMoverDeps;
  #candidates: readonly Candidate[] = [];
  /** This node's applied index at the previous poll, which a candidate must have reached. */
  #previousAppliedIndex: LogIndex;
  /** The outcome of the last poll. */
  #last: PreferenceStatus | undefined;
  #cancelPoll: Cancel | undefined;
  #isStopped = false;

  constructor(deps: LeaderMoverDeps) {
    this.#deps = deps;
    this.#previousAppliedIndex = deps.raft.appliedIndex;
    this.#schedulePoll();
  }

  get status(): PreferenceStatus {
    const zone = this.#deps.zones.preferredZone;
    if (!this.#isOutsideZone) return { zone };
    return this.#last?.zone === zone
      ? this.#last
      : { zone, reason: 'its voters are being checked' };
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelPoll?.();
  }

  get #isOutsideZone(): boolean {
    const { zone, preferredZone } = this.#deps.zones;
    return preferredZone !== '' && preferredZone !== zone;
  }

  #schedulePoll(): void {
    if (this.#isStopped) return;
    this.#cancelPoll = this.#deps.clock.after(POLL_INTERVAL_MS, () => {
      void this.#step().then(() => this.#schedulePoll());
    });
  }

  async #step(): Promise<void> {
    const { raft, zones } = this.#deps;
    const zone = zones.preferredZone;
    const { appliedIndex } = raft;
    const choice = await this.#poll(zone);
    if (choice === undefined) this.#last = undefined;
    else if ('reason' in choice) this.#last = { zone, reason: choice.reason };
    else await this.#move(zone, choice.to);
    this.#previousAppliedIndex = appliedIndex;
  }

  /** Returns undefined if this node need not transfer leadership for `zone`. */
  async #poll(zone: string): Promise<Choice | undefined> {
    const { raft, clock, zones, eligibleMsMin = ELIGIBLE_MS_MIN } = this.#deps;
    const earlier = this.#candidates;
    this.#candidates = [];
    if (!this.#isOutsideZone) return undefined;
    const voters = await this.#pollVoters(raft.members.view().current.voters);
    if (this.#isStopped || zones.preferredZone !== zone) return undefined;
    const { current, committed } = raft.members.view();
    if (current !== committed || isJoint(current)) return { reason: 'the members are changing' };
    const nowMs = clock.monotonicMs();
    const poll = {
      zone,
      voters,
      previousAppliedIndex: this.#previousAppliedIndex,
      nowMs,
      eligibleMsMin,
    };
    this.#candidates = candidatesOf(poll, earlier);
    return choose(poll, this.#candidates);
  }

  async #pollVoters(ids: readonly NodeId[]): Promise<readonly Voter[]> {
    const { nodeId, raft, rpc, electionTimeoutMs } = this.#deps;
    const voters = await Promise.all(
      ids
        .filter((id) => id !== nodeId)
        .map(async (id) => {
          const response = await rpc.call(id, { kind: 'candidacy' }, electionTimeoutMs);
          const peer = raft.status().peers.find((candidate) => candidate.nodeId === id);
          if (response === undefined || peer === undefined) return [];
          const { matchIndex, clockOffsetMs } = peer;
          return { ...(response as Candidacy), id, matchIndex, clockOffsetMs };
        }),
    );
    return voters.flat();
  }

  async #move(zone: string, to: NodeId): Promise<void> {
    const { nodeId: leaderId, admin, nowMs, logger, transferLeadership } = this.#deps;
    const move = { leaderId, zone, to };
    const waitReason = whyTransferMustWait(admin.state, move, nowMs());
    this.#last = { zone, reason: waitReason ?? `node ${to} is about to take over` };
    if (waitReason !== undefined) return;
    const recorded = await admin.propose(recordLeaderMove, move, { actor: CLUSTER_ACTOR });
    if (recorded.kind !== 'done' || this.#isStopped) return;
    logger.info({ to, zone }, 'the leader hands over to a node of the preferred zone');
    if (await transferLeadership(to, () => this.#isStillEligible(zone, to))) return;
    logger.warn({ to, zone }, 'the node of the preferred zone has not taken over');
  }

  /**
   * Polls the successor again just before the transfer. Draining the calls to services takes time,
   * and a transfer to a node that has died meanwhile would stop all commits.
   */
  async #isStillEligible(zone: string, to: NodeId): Promise<boolean> {
    const { clock, zones } = this.#deps;
    const voters = await this.#pollVoters([to]);
    const nowMs = clock.monotonicMs();
    const poll = {
      zone,
      voters,
      previousAppliedIndex: this.#previousAppliedIndex,
      nowMs,
      eligibleMsMin: 0,
    };
    const isSame = candidatesOf(poll, this.#candidates).some((candidate) =>
      this.#candidates.includes(candidate),
    );
    return isSame && !this.#isStopped && zones.preferredZone === zone;
  }
}
