// Wires up the checks by which a replica detects that its own data is corrupt or stale.
//
// A damaged history file (docs/reference/glossary.md) is repaired in place. For other damage, a marker file
// is written to the data directory (markers.ts), and the node restarts. With a diverged log it
// stays stopped (diverged.ts).
//
// A "copy" is a data directory that may be a stale copy of the node's real one (copies.ts).

import { asError } from '../../base/errors.ts';
import type { Fatal } from '../../base/ports.ts';
import type { NodeId, RaftNode } from '../../raft/index.ts';
import type { Identity, SegmentedLog } from '../log/index.ts';
import {
  type Consensus,
  type ForwardTransport,
  forwardComparisonResponse,
  type PeerRpc,
} from '../operations/index.ts';
import type { Store } from '../store/index.ts';
import { Copies } from './copies.ts';
import { HistoryPeers } from './history-peers.ts';
import { LostRecordCheck } from './lost-record-check.ts';
import {
  COPY_MARKER,
  clearMarker,
  FROM_PEER_MARKER,
  REBUILD_MARKER,
  restartWith,
  setMarker,
} from './markers.ts';
import type { Storage } from './open-storage.ts';
import type { ReplicaConfig, ReplicaDeps } from './ports.ts';
import { StartCheck } from './start-check.ts';
import { StateComparison } from './state-comparison.ts';

/** `raft` and `coordinator` are read only once the replica has started. */
interface CheckedReplica {
  readonly identity: Identity;
  readonly bootId: number;
  readonly log: SegmentedLog;
  readonly store: Store;
  readonly rpc: PeerRpc;
  readonly raft: Pick<RaftNode, 'status' | 'readIndex' | 'durableIndex'>;
  readonly coordinator: { start(): void };
  transferLeadership(drainTimeoutMs: number, to?: NodeId): Promise<boolean>;
}

interface IntegrityDeps {
  readonly deps: ReplicaDeps;
  readonly config: ReplicaConfig;
  readonly fatal: Fatal;
  readonly forward: ForwardTransport;
}

interface IntegrityChecks {
  readonly start: StartCheck;
  readonly lostRecords: LostRecordCheck;
  readonly historyPeers: HistoryPeers;
  readonly comparison: StateComparison;
  readonly copies: Copies;
}

export function integrityChecks(
  replica: CheckedReplica,
  { deps, config, fatal, forward }: IntegrityDeps,
  { isCopy, opened }: Pick<Storage, 'isCopy' | 'opened'>,
  consensus: Consensus,
): IntegrityChecks {
  const { bootId, log, store, rpc } = replica;
  const { files, clock, logger } = deps;
  const { directory } = config;
  const shared = { nodeId: replica.identity.nodeId, bootId, store, rpc, clock, logger };
  const rebuild = (context: Readonly<Record<string, unknown>>): void =>
    restartWith(REBUILD_MARKER, deps, directory, context);
  const rebuildFromPeer = (context: Readonly<Record<string, unknown>>): void => {
    setMarker(files, directory, FROM_PEER_MARKER).then(
      () => rebuild(context),
      (error: unknown) => deps.fatal(asError(error), context),
    );
  };
  const copies = new Copies({
    clusterId: replica.identity.clusterId,
    store,
    raft: () => replica.raft,
    consensus,
    clock,
    electionTimeoutMs: config.raft.electionTimeoutMs,
  });
  return {
    copies,
    start: new StartCheck({
      ...shared,
      isCopy,
      copies,
      log,
      lastEntry: opened.recovered.tail.at(-1),
      raft: () => replica.raft,
      fatal,
      electionTimeoutMs: config.raft.electionTimeoutMs,
      onVerified: () => {
        replica.coordinator.start();
        if (!isCopy) return;
        logger.info({}, 'the copied data directory has caught up');
        // If the marker file stays, the next start merely repeats the checks for a copy.
        clearMarker(files, directory, COPY_MARKER).catch(() => undefined);
      },
      onRolledBack: (context) => restartWith(COPY_MARKER, deps, directory, context),
    }),
    lostRecords: new LostRecordCheck({ ...shared, rebuild }),
    historyPeers: new HistoryPeers({
      ...shared,
      transferLeadership: (id) =>
        void replica.transferLeadership(config.raft.electionTimeoutMs, id),
    }),
    comparison: new StateComparison(
      {
        ...shared,
        consensus,
        fatal: deps.fatal,
        hasDiskSpace: () => !log.isSpaceLow(),
        send: (to, response) => forwardComparisonResponse(forward, to, response),
        rebuild: rebuildFromPeer,
      },
      config.store,
    ),
  };
}
