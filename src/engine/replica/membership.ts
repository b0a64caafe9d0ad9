// Wires up the components of a replica that change the cluster membership and transfer leadership.

import { CLUSTER_VERSION_MAX, type RaftNode } from '../../raft/index.ts';
import type { Command } from '../commands/index.ts';
import type { Identity, SegmentedLog } from '../log/index.ts';
import {
  LeaderPreference,
  Management,
  Members,
  type ProbeResult,
  timingFor,
} from '../members/index.ts';
import type { Admin, LocalCoordinator, PeerRpc } from '../operations/index.ts';
import type { Store } from '../store/index.ts';
import { diskStats } from './disk-space.ts';
import { ownEarlyExpiryMs } from './extended-retention.ts';
import type { LeadershipTransfer } from './leadership-transfer.ts';
import type { ReplicaConfig, ReplicaDeps } from './ports.ts';
import type { StartCheck } from './start-check.ts';

interface ReplicaComponents {
  readonly identity: Identity;
  readonly bootId: number;
  readonly log: SegmentedLog;
  readonly store: Store;
  readonly raft: RaftNode<Command>;
  readonly rpc: PeerRpc;
  readonly admin: Admin;
  readonly startCheck: StartCheck;
  /** Created after the other components, so it must be read lazily. */
  readonly coordinator: LocalCoordinator;
  readonly leadershipTransfer: LeadershipTransfer;
}

const NO_PROBE: ProbeResult = { kind: 'other', reason: 'the leader cannot probe addresses' };

export function membership(
  replica: ReplicaComponents,
  deps: ReplicaDeps,
  config: ReplicaConfig,
): {
  readonly members: Members;
  readonly management: Management;
  readonly preference: LeaderPreference;
} {
  const { identity, raft, rpc, admin, startCheck, log, store } = replica;
  const { electionTimeoutMs } = config.raft;
  const { zones = { zone: '', preferredZone: '' } } = config;
  const nowMs = (): number => raft.logTimeNowMs();
  const logger = deps.loggerOf?.('raft') ?? deps.logger;
  const shared = { raft, rpc, clock: deps.clock, electionTimeoutMs };
  const members = new Members({
    ...shared,
    nodeId: identity.nodeId,
    clusterVersionMax: config.clusterVersionMax ?? CLUSTER_VERSION_MAX,
    details: () => ({
      version: config.version,
      disk: diskStats(log),
      earlyExpiryMs: ownEarlyExpiryMs(replica, config.extension),
      damagedFileCount: store.historyDamage().length,
      isDiskHung: raft.status().writePendingMs > electionTimeoutMs || undefined,
      zone: zones.zone || undefined,
    }),
    isUnverifiedCopy: () => startCheck.isUnverifiedCopy,
    addresses: config.addresses ?? new Map(),
    transferLeadership: (to) => replica.leadershipTransfer.run(electionTimeoutMs / 2, to),
  });
  const management = new Management({
    ...shared,
    identity,
    members,
    admin,
    probe: deps.probe ?? (() => Promise.resolve(NO_PROBE)),
    nowMs,
    logger,
    timing: config.membersTiming ?? timingFor(electionTimeoutMs),
    declaresInitialMembers: config.declaresInitialMembers === true,
  });
  const preference = new LeaderPreference({
    ...shared,
    nodeId: identity.nodeId,
    bootId: replica.bootId,
    zones,
    admin,
    nowMs,
    logger,
    eligibleMsMin: config.candidateEligibleMsMin,
    whyCannotLead: () => whyCannotLead(replica),
    transferLeadership: (to, isStillWanted) =>
      replica.leadershipTransfer.run(electionTimeoutMs, to, isStillWanted),
  });
  return { members, management, preference };
}

/** Why this node could not be elected, or would transfer leadership away again. */
function whyCannotLead({
  raft,
  startCheck,
  coordinator,
  log,
  store,
}: ReplicaComponents): string | undefined {
  if (raft.leadership().recovering || startCheck.isUnverifiedCopy) return 'is recovering';
  if (!coordinator.counts().sessionOpen) return 'is starting';
  if (!log.admissionOpen()) return 'has no room on its disk';
  if (store.hasLostHistoryFile) return 'has lost a history file';
  return undefined;
}
