// The membership API of any node. Retries a request at the leader until it ends or times out.

import type { Clock } from '../../base/ports.ts';
import {
  type Configuration,
  clusterVersionOf,
  type FailureTolerance,
  isVoter,
  memberIds,
  membersOf,
  type NodeId,
  toleranceOf,
} from '../../raft/index.ts';
import type { PeerRpc } from '../operations/index.ts';
import { type ClockSample, clockErrorsOf } from './clocks.ts';
import { DiskQuorum } from './disk-quorum.ts';
import { confirmedConfiguration, LeaderSteps, type MembersConsensus } from './leader-steps.ts';
import { subjectOf } from './next-step.ts';
import type {
  ClusterDescription,
  MemberDescription,
  MembershipOutcome,
  MembershipRequest,
  NodeDetails,
  SelfReport,
} from './types.ts';

export interface MembersDeps {
  readonly nodeId: NodeId;
  readonly raft: MembersConsensus;
  readonly rpc: PeerRpc;
  readonly clock: Clock;
  readonly electionTimeoutMs: number;
  readonly clusterVersionMax: number;
  readonly details: () => NodeDetails;
  /**
   * Whether the node runs on a copied data directory that is not yet verified (replica/copies.ts).
   * Its voting is restricted, so it is reported as recovering.
   */
  readonly isUnverifiedCopy?: () => boolean;
  /** The addresses in the settings, which are used until the Raft configuration has its own. */
  readonly addresses: ReadonlyMap<NodeId, string>;
  readonly transferLeadership: (to: NodeId | undefined) => Promise<boolean>;
}

/** A request is retried this many times per election timeout. */
const RETRIES_PER_TIMEOUT = 20;
/**
 * The timeout of one step of a membership change, in election timeouts. A step confirms the leader,
 * polls the members and may transfer leadership.
 */
const STEP_TIMEOUTS = 6;
/** A member counts as behind if its applied index lags this node's by more than this. */
const LAG_ENTRIES_MAX = 1_000;

export class Members {
  readonly diskQuorum: DiskQuorum;
  readonly #deps: MembersDeps;
  readonly #rpc: PeerRpc;
  readonly #steps: LeaderSteps;
  #isStopped = false;

  constructor(deps: MembersDeps) {
    this.#deps = deps;
    this.#steps = new LeaderSteps({
      ...deps,
      pollStatus: (ids) => this.pollStatus(ids),
      isStopped: () => this.#isStopped,
    });
    this.diskQuorum = new DiskQuorum({
      clock: deps.clock,
      configuration: () => deps.raft.members.view().current,
      pollStatus: (ids) => this.pollStatus(ids),
    });
    this.#rpc = deps.rpc;
    this.#rpc.handle('report', () => this.#report());
    // The peer RPC's field names are fixed: `wish` is the request, `leftMs` its remaining time.
    this.#rpc.handle('step', ({ wish: request, leftMs: remainingMs }) =>
      isMembershipRequest(request) && typeof remainingMs === 'number'
        ? this.#steps.step(request, remainingMs)
        : undefined,
    );
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Returns undefined if no quorum confirms the configuration in time. */
  configuration(timeoutMs: number): Promise<Configuration | undefined> {
    return confirmedConfiguration(this.#deps.raft, timeoutMs);
  }

  /** Describes the cluster. Without a quorum, when this matters most, it shows this node's view. */
  async describe(): Promise<ClusterDescription> {
    const { raft, electionTimeoutMs } = this.#deps;
    const configuration =
      (await this.configuration(electionTimeoutMs)) ?? raft.members.view().current;
    const members = await this.pollStatus(memberIds(configuration));
    const isHealthy = (id: NodeId): boolean =>
      members.some((member) => member.id === id && member.state === 'well');
    const voterSets = [configuration.voters, configuration.outgoing].filter(
      (ids) => ids.length > 0,
    );
    return {
      clusterVersion: clusterVersionOf(configuration),
      leaderId: raft.leadership().leaderId,
      tolerance: Math.min(...voterSets.map((voters) => toleranceOf(voters, isHealthy))),
      members,
    };
  }

  /**
   * `rejected` promises that nothing has changed. So if a node was added as a learner, and only the
   * next step was rejected, the outcome is `unfinished`.
   */
  async change(request: MembershipRequest, timeoutMs: number): Promise<MembershipOutcome> {
    const before = this.#deps.raft.members.view().current;
    const outcome = await this.#retryAtLeader(request, timeoutMs);
    if (outcome.kind !== 'rejected' || request.kind !== 'add') return outcome;
    const after = this.#deps.raft.members.view().current;
    const id = subjectOf(request, after);
    if (id === undefined || memberIds(before).includes(id) || !memberIds(after).includes(id))
      return outcome;
    const message = `node ${id} was added as a learner, but the next step was refused: ${outcome.message}`;
    return { kind: 'unfinished', message, id, tolerance: outcome.tolerance };
  }

  async #retryAtLeader(first: MembershipRequest, timeoutMs: number): Promise<MembershipOutcome> {
    const { clock, electionTimeoutMs } = this.#deps;
    const untilMs = clock.monotonicMs() + timeoutMs;
    let request = first;
    let tolerance: FailureTolerance | undefined;
    let unsafeSinceMs: number | undefined;
    for (;;) {
      const outcome = await this.#sendToLeader(request, Math.max(1, untilMs - clock.monotonicMs()));
      const nowMs = clock.monotonicMs();
      if (outcome.kind === 'done') return { ...outcome, tolerance };
      if (nowMs >= untilMs || this.#isStopped) return outcome;
      if (outcome.kind === 'rejected') {
        if (outcome.code !== 'CHANGE_UNSAFE') return outcome;
        // Retries for one election timeout, because a new leader considers its followers dead until
        // it has heard from them.
        unsafeSinceMs ??= nowMs;
        if (nowMs - unsafeSinceMs >= electionTimeoutMs) return outcome;
      } else {
        unsafeSinceMs = undefined;
        tolerance = outcome.tolerance ?? tolerance;
        if (request.kind === 'add' && outcome.id !== undefined)
          request = { ...request, id: outcome.id };
      }
      await new Promise<void>((resolve) => {
        clock.after(electionTimeoutMs / RETRIES_PER_TIMEOUT, resolve);
      });
    }
  }

  /** Runs one step of the change on this node, if it leads and `isCurrent` holds. No retries. */
  step(
    request: MembershipRequest,
    isCurrent: (configuration: Configuration) => boolean,
  ): Promise<MembershipOutcome> {
    return this.#steps.step(request, STEP_TIMEOUTS * this.#deps.electionTimeoutMs, isCurrent);
  }

  async #sendToLeader(request: MembershipRequest, remainingMs: number): Promise<MembershipOutcome> {
    const { raft, electionTimeoutMs } = this.#deps;
    const { leaderId } = raft.leadership();
    if (leaderId === undefined) return { kind: 'unfinished', message: 'no leader is known' };
    const timeoutMs = STEP_TIMEOUTS * electionTimeoutMs;
    const rpcRequest = { kind: 'step', wish: request, leftMs: remainingMs };
    const outcome = (await this.#rpc.call(leaderId, rpcRequest, timeoutMs)) as
      | MembershipOutcome
      | undefined;
    return (
      outcome ?? { kind: 'unfinished', message: `node ${leaderId} leads, but does not answer` }
    );
  }

  #report(): SelfReport {
    const { raft, clock, clusterVersionMax, details } = this.#deps;
    const isRecovering = raft.leadership().recovering || this.#deps.isUnverifiedCopy?.() === true;
    return {
      clusterVersionMax,
      appliedIndex: raft.appliedIndex,
      isRecovering,
      wallMs: clock.wallMs(),
      ...details(),
    };
  }

  async #poll(
    id: NodeId,
  ): Promise<{ readonly report?: SelfReport; readonly sample?: ClockSample }> {
    const { clock, electionTimeoutMs } = this.#deps;
    const sentMs = clock.monotonicMs();
    const report = (await this.#rpc.call(id, { kind: 'report' }, electionTimeoutMs)) as
      | SelfReport
      | undefined;
    if (report?.wallMs === undefined) return { ...(report && { report }) };
    const errorMs = (clock.monotonicMs() - sentMs) / 2;
    return { report, sample: { offsetMs: report.wallMs - (clock.wallMs() - errorMs), errorMs } };
  }

  /** Polls these members for their status. */
  async pollStatus(ids: readonly NodeId[]): Promise<readonly MemberDescription[]> {
    const { raft, addresses } = this.#deps;
    const { current } = raft.members.view();
    // Read before the poll, so that on a busy cluster a member that responds early does not seem to
    // lag.
    const ownIndex = raft.appliedIndex;
    const members = membersOf(current).filter(({ nodeId }) => ids.includes(nodeId));
    const polls = await Promise.all(members.map(({ nodeId }) => this.#poll(nodeId)));
    const clockErrors = clockErrorsOf(polls.map(({ sample }) => sample));
    return members.map(({ nodeId: id, address }, at): MemberDescription => {
      const report = polls[at]?.report;
      return {
        id,
        address: address ?? addresses.get(id),
        role: isVoter(current, id) ? 'voter' : 'learner',
        state: stateOf(report, ownIndex),
        clusterVersionMax: report?.clusterVersionMax,
        appliedIndex: report?.appliedIndex,
        version: report?.version,
        disk: report?.disk,
        earlyExpiryMs: report?.earlyExpiryMs,
        damagedFileCount: report?.damagedFileCount,
        isDiskHung: report?.isDiskHung,
        zone: report?.zone,
        clockErrorMs: clockErrors[at],
      };
    });
  }
}

function stateOf(report: SelfReport | undefined, ownIndex: number): MemberDescription['state'] {
  if (report === undefined) return 'unreachable';
  if (report.isRecovering) return 'recovering';
  // It responds to heartbeats, but acknowledges no entry, so it counts for no quorum.
  if (report.isDiskHung === true) return 'behind';
  const hasNothing = report.appliedIndex === 0 && ownIndex > 0;
  return hasNothing || ownIndex - report.appliedIndex > LAG_ENTRIES_MAX ? 'behind' : 'well';
}

/** `birthId` is the random id that a data directory gets when it is formatted. */
const FIELD_TYPES: Readonly<Record<MembershipRequest['kind'], Readonly<Record<string, string>>>> = {
  add: { address: 'string', birthId: 'string' },
  promote: { id: 'number' },
  demote: { id: 'number' },
  remove: { id: 'number' },
  move: { id: 'number', address: 'string' },
  lead: { id: 'number' },
  resign: { id: 'number' },
  finalize: { clusterVersion: 'number' },
};

/** Validates an RPC, because a newer node may send a request that this version does not support. */
function isMembershipRequest(request: unknown): request is MembershipRequest {
  const fields = (request ?? {}) as Readonly<Record<string, unknown>>;
  return Object.entries(FIELD_TYPES).some(
    ([known, types]) =>
      fields['kind'] === known &&
      Object.entries(types).every(([name, type]) => typeof fields[name] === type),
  );
}
