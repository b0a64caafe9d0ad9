// Builds the parts of a replica that serve operators and workers on any node.

import type { Logger } from '../../base/ports.ts';
import type { RaftNode } from '../../raft/index.ts';
import { AlertManager } from '../alerts/index.ts';
import type { Command } from '../commands/index.ts';
import type { Admin, PeerRpc } from '../operations/index.ts';
import { Monitor } from '../queries/index.ts';
import { Queues } from '../queues/index.ts';
import type { Scheduler } from '../scheduler/index.ts';
import type { ReadableState } from '../state/index.ts';
import type { Store } from '../store/index.ts';
import { Targets } from '../targets/index.ts';
import type { ReplicaConfig, ReplicaDeps } from './ports.ts';
import type { Quarantine } from './quarantine.ts';

/** A replica under construction. A part reads the later parts only when it is used. */
interface Replica {
  readonly store: Store;
  readonly raft: RaftNode<Command>;
  readonly admin: Admin;
  readonly rpc: PeerRpc;
  readonly targets: Targets;
  readonly scheduler: Scheduler;
  readonly quarantine: Quarantine;
}

export function targetsOf(
  replica: Replica,
  { caller, clock }: ReplicaDeps,
  executedState: () => ReadableState,
): Targets {
  const { admin, rpc, raft } = replica;
  const nowMs = (): number => raft.logTimeNowMs();
  const throttle = (): Scheduler['throttle'] => replica.scheduler.throttle;
  return new Targets({ caller, clock, nowMs, admin, rpc, throttle, executedState });
}

export function alertManagerOf(
  replica: Replica,
  { clock, alerts: sender }: ReplicaDeps,
  { alerts: config }: ReplicaConfig,
  logger: Logger,
): AlertManager | undefined {
  const { admin, rpc, raft } = replica;
  const nowMs = (): number => raft.logTimeNowMs();
  const deps = { clock, nowMs, logger, sender, admin, rpc, scheduler: () => replica.scheduler };
  return config === undefined ? undefined : new AlertManager(deps, config);
}

export function queuesOf(replica: Replica, deps: ReplicaDeps): Queues {
  const { admin, rpc, raft, scheduler } = replica;
  return new Queues({
    clock: deps.workerClock ?? deps.clock,
    nowMs: () => raft.logTimeNowMs(),
    aheadOfWallMs: () => raft.aheadOfWallMs(),
    isQuarantined: () => replica.quarantine.isActive,
    admin,
    raft,
    rpc,
    dispatcher: scheduler.dispatcher,
    throttle: scheduler.throttle,
  });
}

export function monitorOf(
  { store, raft, quarantine, targets }: Replica,
  deps: ReplicaDeps,
): Monitor {
  return new Monitor({
    store,
    clock: deps.clock,
    nowMs: () => raft.logTimeNowMs(),
    isQuarantined: () => quarantine.isActive,
    recordOf: (target) => targets.recordOf(target),
  });
}
