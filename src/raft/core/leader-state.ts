// The leader's volatile state. Dropped on stepping down, so that nothing reaches a later term.
//
// A round is one numbered broadcast of heartbeats. A round that a quorum acknowledges renews the
// lease: the time for which this leader may call services.

import { assertThat } from './assert.ts';
import type { ClusterClock } from './cluster-time.ts';
import type { Progress } from './replication/progress.ts';
import type { LogIndex, MonotonicMs, NodeId } from './types.ts';

/** Send times are kept for this many rounds. Responses to older rounds give no lease. */
const ROUNDS_REMEMBERED = 64;

/** The send times of the latest heartbeat rounds. */
export class RoundTimes {
  readonly #sentAtMs = new Array<MonotonicMs>(ROUNDS_REMEMBERED).fill(0);
  readonly #rounds = new Array<number>(ROUNDS_REMEMBERED).fill(0);

  record(round: number, sentAtMs: MonotonicMs): void {
    const slot = round % ROUNDS_REMEMBERED;
    this.#rounds[slot] = round;
    this.#sentAtMs[slot] = sentAtMs;
  }

  sentAt(round: number): MonotonicMs | undefined {
    const slot = round % ROUNDS_REMEMBERED;
    return this.#rounds[slot] === round ? this.#sentAtMs[slot] : undefined;
  }
}

/** An entry sent to all nodes at once, to find the fastest followers (replication/spares.ts). */
interface Race {
  readonly index: LogIndex;
  readonly startedAtMs: MonotonicMs;
  isDecided: boolean;
  /** When each entry after `index` was appended. */
  readonly appendedAtMs: MonotonicMs[];
}

export interface RemoteRead {
  readonly from: NodeId;
  readonly requestId: number;
}

interface ReadBatch {
  readonly round: number;
  readonly index: LogIndex;
  readonly local: readonly number[];
  readonly remote: readonly RemoteRead[];
}

/** A leader's reads, batched while a round is in flight and confirmed together. */
export class PendingReads {
  local: number[] = [];
  remote: RemoteRead[] = [];
  batches: ReadBatch[] = [];
  count = 0;
}

export interface LeaderState {
  /** Peers of the configuration in force and of `removedPeers`, ascending by node id. */
  peers: readonly Progress[];
  readonly progress: Map<NodeId, Progress>;
  /** Removed nodes that still get the log, and until when (members/peers.ts). */
  readonly removedPeers: Map<NodeId, MonotonicMs>;
  /**
   * When this leader steps down. Set once a configuration in which it is no longer a voter is
   * committed (members/removal.ts).
   */
  stepsDownAtMs: MonotonicMs | undefined;
  /** Index of the first entry of this leader (the no-op). Reads wait until it is committed. */
  readonly ownTermIndex: LogIndex;
  /** Earlier rounds belong to an earlier leadership. Their responses are ignored. */
  readonly firstRound: number;
  /** The newest round that a quorum acknowledged; 0 for none. */
  confirmedRound: number;
  readonly roundTimes: RoundTimes;
  heartbeatDeadlineMs: MonotonicMs;
  checkQuorumDeadlineMs: MonotonicMs;
  /** Send time of the newest confirmed round; undefined for none. */
  leaseStartMs: MonotonicMs | undefined;
  /** Only this round and later ones grant a lease. During a transfer, none does. */
  leaseFromRound: number;
  /**
   * Set while the commit index is past this node's durable index and no disk write completes
   * (leader-health.ts).
   */
  diskStall: { readonly durableIndex: LogIndex; readonly sinceMs: MonotonicMs } | undefined;
  /** The commit index at the last heartbeat. A follower below it is lagging. */
  commitIndexAtHeartbeat: LogIndex;
  race: Race | undefined;
  readonly reads: PendingReads;
  readonly uncommitted: UncommittedBytes;
  /** The source of cluster time: the timestamps in log entries. */
  readonly clock: ClusterClock;
  /** Since when the wall clock of this node differs from those of a majority. */
  suspectSinceMs: MonotonicMs | undefined;
}

// ------------------------------------------------------------------------------------------------
// This leader's uncommitted bytes. A commit subtracts exactly what the append added, because any
// drift would eventually refuse all commands.

export class UncommittedBytes {
  #sizes: number[] = [];
  #head = 0;
  #firstIndex: LogIndex;
  #bytes = 0;

  /** `firstIndex`: the first entry of this leader. Entries before it do not count. */
  constructor(firstIndex: LogIndex) {
    this.#firstIndex = firstIndex;
  }

  get bytes(): number {
    return this.#bytes;
  }

  append(index: LogIndex, bytes: number): void {
    assertThat(
      index === this.#firstIndex + this.#sizes.length - this.#head,
      'sizes are contiguous',
    );
    this.#sizes.push(bytes);
    this.#bytes += bytes;
  }

  commitTo(index: LogIndex): void {
    while (this.#firstIndex <= index && this.#head < this.#sizes.length) {
      this.#bytes -= this.#sizes[this.#head] ?? 0;
      this.#head += 1;
      this.#firstIndex += 1;
    }
    if (this.#head === this.#sizes.length || this.#head >= 1_024) {
      this.#sizes = this.#sizes.slice(this.#head);
      this.#head = 0;
    }
  }
}
