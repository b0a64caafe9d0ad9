// The leader's replication progress for one follower, since that follower's last start.
//
//   probe      the leader searches for the last matching entry; it sends one append, then waits for
//              its response or the next heartbeat response
//   replicate  nextIndex runs ahead of the acknowledgements, within the in-flight bounds
//   snapshot   the peer needs entries that are compacted; no appends
//
// Invariants
//   G1. 0 ≤ matchIndex < nextIndex.
//   G2. matchIndex only grows, but is reset to 0 when the peer restarts, because its disk may have
//       lost acknowledged entries.
//   G3. No entries are sent to a peer that is in `snapshot` or paused.
//   G4. In `snapshot`, a snapshot is being sent to the peer's current boot.
//
// Sources: paper §5.3; thesis §10.2.1 (pipelining).

import { assertThat } from '../assert.ts';
import type { BootId, LogIndex, MonotonicMs, NodeId } from '../types.ts';
import { RoundTrip } from './pipeline.ts';

export type ProgressState = 'probe' | 'replicate' | 'snapshot';

export class Progress {
  readonly nodeId: NodeId;
  readonly inflights = new Inflights();
  readonly roundTrip = new RoundTrip();
  /** The peer's boot id: a count of its process starts. */
  bootId: BootId | undefined;
  matchIndex: LogIndex = 0;
  nextIndex: LogIndex;
  state: ProgressState = 'probe';
  /** While probing: an append was sent, or failed to send. A heartbeat response unpauses. */
  paused = false;
  /** When the last append with entries was sent. */
  appendedAtMs: MonotonicMs = 0;
  /** The earliest time for the next append, if only pacing delays it (pipeline.ts). */
  pacedUntilMs: MonotonicMs = Number.POSITIVE_INFINITY;
  /** The id of the read from the log on disk (`fetch`) that must complete before more is sent. */
  fetchId: number | undefined;
  /** The boot id to which a snapshot is being sent, even if the state has changed since. */
  streamingTo: BootId | undefined;
  /** When the peer last responded to an append or a heartbeat. Initially, when tracking began. */
  lastContactMs: MonotonicMs;
  hasResponded = false;
  /** Whether the peer's last heartbeat response reported no log space for new work. */
  isSpaceLow = false;
  /** According to its last heartbeat response, the peer may have lost entries and does not vote. */
  isRecovering = false;
  /** The newest heartbeat round of this leadership that was acknowledged; 0 for none. */
  ackedRound = 0;
  /**
   * The peer's clients wait for indexes in `[notifyFromIndex, notifyToIndex]`, so their commit is
   * pushed to it at once. 0 for none.
   */
  notifyFromIndex: LogIndex = 0;
  notifyToIndex: LogIndex = 0;
  /** The highest commit index that was sent to the peer in an append. */
  commitSent: LogIndex = 0;
  /**
   * Set while the peer is a spare: a follower that the commit quorum does not need. Entries after
   * this index may be delayed and batched (spares.ts).
   */
  sparedAfterIndex: LogIndex | undefined;
  /** When a client of the node last waited for a commit or a read. */
  hadClientsAtMs: MonotonicMs = Number.NEGATIVE_INFINITY;

  constructor(
    nodeId: NodeId,
    bootId: BootId | undefined,
    at: { readonly lastIndex: LogIndex; readonly nowMs: MonotonicMs },
  ) {
    this.nodeId = nodeId;
    this.bootId = bootId;
    this.nextIndex = at.lastIndex + 1;
    this.lastContactMs = at.nowMs;
  }

  /** The peer has restarted, so all its progress is reset (G2). */
  rebooted(bootId: BootId, lastIndex: LogIndex): void {
    this.bootId = bootId;
    this.matchIndex = 0;
    this.ackedRound = 0;
    this.commitSent = 0;
    // A snapshot that was being sent has ended with the restart, even if nobody reports it.
    this.streamingTo = undefined;
    this.notifyFromIndex = 0;
    this.notifyToIndex = 0;
    this.becomeProbe(lastIndex + 1);
  }

  /** The peer holds everything up to `index`. Returns whether `matchIndex` advanced. */
  acknowledge(index: LogIndex): boolean {
    const hasAdvanced = index > this.matchIndex;
    if (hasAdvanced) this.matchIndex = index;
    if (this.nextIndex <= this.matchIndex) this.nextIndex = this.matchIndex + 1;
    this.inflights.freeTo(this.matchIndex);
    return hasAdvanced;
  }

  /** Handles a rejected append: the logs may match up to `agreeIndex`. False if it is stale. */
  reject(rejectedIndex: LogIndex, agreeIndex: LogIndex): boolean {
    if (this.state === 'snapshot') return false;
    if (this.state === 'replicate') {
      if (rejectedIndex <= this.matchIndex) return false;
      this.becomeProbe(this.matchIndex + 1);
      return true;
    }
    if (rejectedIndex !== this.nextIndex - 1) return false;
    this.becomeProbe(Math.max(Math.min(rejectedIndex, agreeIndex + 1), this.matchIndex + 1));
    return true;
  }

  becomeProbe(nextIndex: LogIndex): void {
    this.#enter('probe');
    this.nextIndex = nextIndex;
  }

  becomeReplicate(): void {
    this.#enter('replicate');
    this.nextIndex = this.matchIndex + 1;
  }

  becomeSnapshot(): void {
    this.#enter('snapshot');
  }

  #enter(state: ProgressState): void {
    this.state = state;
    this.paused = false;
    this.fetchId = undefined;
    this.inflights.reset();
  }
}

// ------------------------------------------------------------------------------------------------
// Unacknowledged appends to one peer, oldest first. The caller limits them (pipeline.ts).

interface Inflight {
  readonly lastIndex: LogIndex;
  readonly bytes: number;
}

export class Inflights {
  #items: Inflight[] = [];
  #bytes = 0;

  get count(): number {
    return this.#items.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  add(lastIndex: LogIndex, bytes: number): void {
    assertThat(lastIndex > (this.#items.at(-1)?.lastIndex ?? 0), 'appends in flight must increase');
    this.#items.push({ lastIndex, bytes });
    this.#bytes += bytes;
  }

  /** Frees every append whose entries are all at or below `index`. */
  freeTo(index: LogIndex): void {
    let freed = 0;
    for (const item of this.#items) {
      if (item.lastIndex > index) break;
      freed += 1;
      this.#bytes -= item.bytes;
    }
    if (freed > 0) this.#items.splice(0, freed);
  }

  reset(): void {
    this.#items = [];
    this.#bytes = 0;
  }
}
