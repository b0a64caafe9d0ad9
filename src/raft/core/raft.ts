// One node's consensus as a state machine: events in, effects out through `drain`. Each event is
// handled to completion, at the time that it carries.
//
// Contract with the driver (the caller, which does the I/O)
//   1. The driver reports finished writes in the order of their `persist` effects. Only then does
//      it send the messages in an effect's `sendAfterPersist`.
//   2. A `persist` effect without content only keeps its messages back until earlier writes are on
//      disk.
//   3. `commit` can be ahead of what is on disk here. The entries are in `entries` or in the log.
//   4. Right after opening, a `timeout` event must be given, to set the timers.
//   5. An exception means a broken invariant or a diverged log. The core must not be used after it.
//
// Sources: Ongaro & Ousterhout 2014; Ongaro's thesis; src/raft/DESIGN.md.

import { assertThat } from './assert.ts';
import {
  initElectionTimer,
  onElectionTimeout,
  onOwnVoteDurable,
  onPreVote,
  onPreVoteResponse,
  onRefused,
  onRequestVote,
  onRequestVoteResponse,
  onTimeoutNow,
} from './election.ts';
import {
  continueRecovery,
  onAppendEntries,
  onCompacted,
  onHeartbeat,
  onRecoveryIndex,
  onSnapshotInstalled,
  onSnapshotReceived,
} from './follower.ts';
import { checkAll, checkAlways, type HighWaterMarks } from './invariants.ts';
import {
  leaseUntilMs,
  notifyOnCommit,
  onAppendResponse,
  onHeartbeatResponse,
  onLeaderTimeout,
  onOwnWriteDurable,
  onPeerUnreachable,
  propose,
  quorumRoundTripMs,
  readOnLeader,
  startTransfer,
} from './leader.ts';
import type { LeaderState } from './leader-state.ts';
import { amend, assessChange, beginChange, continueChange } from './members/change.ts';
import { trackRemovedPeer } from './members/peers.ts';
import { handleDemotionOrRemoval } from './members/removal.ts';
import {
  expireForwardedReads,
  forwardRead,
  onReadIndexResponse,
  refuseReadRequest,
} from './read-index.ts';
import { onFetched, onSnapshotSent, pacingDeadlineMs } from './replication/replicate.ts';
import { sparingDeadlineMs } from './replication/spares.ts';
import { CoreState } from './state.ts';
import { statusOf } from './status.ts';
import { admit } from './term-check.ts';
import { endTransfer } from './transfer.ts';
import type {
  Amendment,
  ChangeRefusal,
  ChangeResult,
  ClockSkew,
  Entry,
  EntryOffer,
  Instant,
  LogIndex,
  LogTimeMs,
  MembersChange,
  MembersView,
  Message,
  MonotonicMs,
  NodeId,
  ProposeResult,
  RaftConfig,
  RaftEffect,
  RaftEvent,
  RaftStatus,
  RecoveredState,
} from './types.ts';

type SnapshotEvent = Extract<
  RaftEvent,
  { readonly kind: 'compacted' | 'snapshotReceived' | 'snapshotInstalled' }
>;
type ConditionEvent = Extract<
  RaftEvent,
  { readonly kind: 'diskSpace' | 'unreachable' | 'refused' }
>;
type LeaderEvent = Extract<
  RaftEvent,
  { readonly kind: 'fetched' | 'notifyOnCommit' | 'snapshotSent' }
>;

export class RaftCore {
  readonly #state: CoreState;
  readonly #marks: HighWaterMarks;
  #isOpen = false;

  /** `random` is uniform in [0, 1) and seeded differently on every node. */
  constructor(recovered: RecoveredState, config: RaftConfig, random: () => number) {
    this.#state = new CoreState(recovered, { config, random });
    this.#marks = { term: this.#state.term, commitIndex: this.#state.commitIndex };
  }

  /**
   * Handles one event.
   * @throws {InvariantViolation} for a bug here or in a peer.
   * @throws {DivergedLogError} if the leader contradicts an entry that is committed here.
   */
  step(event: RaftEvent, now: Instant): void {
    this.#begin(now);
    this.#handle(event);
    this.#end();
  }

  /** Appends one entry with what is offered, or returns a refusal. */
  propose(offer: EntryOffer, now: Instant): ProposeResult {
    this.#begin(now);
    const result = propose(this.#state, offer);
    this.#end();
    return result;
  }

  /** Starts a membership change, or refuses. An accepted one ends with `changeEnded`. */
  changeMembers(change: MembersChange, now: Instant): ChangeResult {
    this.#begin(now);
    const result = beginChange(this.#state, change);
    this.#end();
    return result;
  }

  /** A dry run of `changeMembers`. */
  assessChange(change: MembersChange): ChangeResult {
    return assessChange(this.#state, change);
  }

  /** Appends a configuration entry that keeps all voters and learners, or returns a refusal. */
  amendConfiguration(amendment: Amendment, now: Instant): ChangeRefusal | undefined {
    this.#begin(now);
    const refusal = amend(this.#state, amendment);
    this.#end();
    return refusal;
  }

  membersView(): MembersView {
    const { configurations, commitIndex } = this.#state;
    return { current: configurations.current, committed: configurations.at(commitIndex) };
  }

  /** The effects since the last call, in order. */
  drain(): readonly RaftEffect[] {
    return this.#state.outbox.drain();
  }

  /** When a `timeout` event is due. 0 until the first event. */
  nextDeadlineMs(): MonotonicMs {
    const state = this.#state;
    if (!this.#isOpen) return 0;
    const transferMs = state.transfer?.deadlineMs ?? Number.POSITIVE_INFINITY;
    if (state.leader !== undefined) {
      const { heartbeatDeadlineMs, checkQuorumDeadlineMs } = state.leader;
      // Appends are delayed for followers that the quorum does not need (spares), and by pacing.
      const sparesDeadlineMs = sparingDeadlineMs(state, state.leader);
      const pacingMs = pacingDeadlineMs(state.leader);
      return Math.min(
        heartbeatDeadlineMs,
        checkQuorumDeadlineMs,
        sparesDeadlineMs,
        pacingMs,
        transferMs,
      );
    }
    const readsMs = state.forwarded.request?.deadlineMs ?? Number.POSITIVE_INFINITY;
    return Math.min(state.electionDeadlineMs, readsMs, transferMs);
  }

  status(now: Instant): RaftStatus {
    const state = this.#state;
    if (now.monotonicMs > state.nowMs) state.now = now;
    return statusOf(state);
  }

  /** Entries `[from, to)` if all of them are in memory. */
  entries(from: LogIndex, to: LogIndex): readonly Entry[] | undefined {
    return this.#state.window.slice(from, to);
  }

  /**
   * When the dispatch lease ends: the leader may call services only before then. 0 means no lease.
   */
  leaseUntilMs(): MonotonicMs {
    return leaseUntilMs(this.#state);
  }

  /** The log is on disk up to this index. Truncated entries do not count. */
  durableIndex(): LogIndex {
    return this.#state.writes.durableIndex;
  }

  /** Bytes of commands that this leader has appended and that are not committed yet. */
  uncommittedBytes(): number {
    return this.#state.leader?.uncommitted.bytes ?? 0;
  }

  /** The network's share of the commit latency; 0 unless this node leads. */
  quorumRoundTripMs(): number {
    const { leader } = this.#state;
    return leader === undefined ? 0 : quorumRoundTripMs(this.#state, leader);
  }

  /**
   * Cluster time, the clock that stamps log entries. A leader returns it as of now; other nodes
   * return the last time seen in the log.
   */
  logTimeNowMs(now: Pick<Instant, 'monotonicMs'>): LogTimeMs {
    const { leader, lastTimeMs } = this.#state;
    return leader === undefined ? lastTimeMs : Math.max(lastTimeMs, leader.clock.read(now));
  }

  /** How far cluster time is ahead of the nodes' wall-clock time. 0 unless this node leads. */
  aheadOfWallMs(): number {
    return this.#state.leader?.clock.aheadOfWallMs ?? 0;
  }

  /** How cluster time has deviated from wall-clock time. Undefined unless this node leads. */
  clockSkew(now: Instant): ClockSkew | undefined {
    return this.#state.leader?.clock.skew(now);
  }

  /** Checks all local invariants. Some also run after every step. @throws {InvariantViolation} */
  invariants(): void {
    checkAlways(this.#state, this.#marks);
    checkAll(this.#state);
  }

  #begin(now: Instant): void {
    const state = this.#state;
    state.now = now;
    if (this.#isOpen) return;
    this.#isOpen = true;
    initElectionTimer(state);
  }

  #end(): void {
    const state = this.#state;
    continueChange(state);
    handleDemotionOrRemoval(state);
    state.flush();
    state.window.evict(state.writes.durableIndex);
    checkAlways(state, this.#marks);
  }

  #handle(event: RaftEvent): void {
    const state = this.#state;
    const { leader } = state;
    switch (event.kind) {
      case 'timeout':
        this.#onTimeout();
        return;
      case 'receive':
        if (admit(state, event.message)) this.#receive(event.message);
        return;
      case 'persisted':
        this.#onPersisted(event.writeId);
        return;
      case 'fetched':
      case 'notifyOnCommit':
      case 'snapshotSent':
        if (leader !== undefined) this.#onLeaderEvent(event, leader);
        return;
      case 'applied':
        this.#onApplied(event.index);
        return;
      case 'compacted':
      case 'snapshotReceived':
      case 'snapshotInstalled':
        this.#onSnapshotEvent(event);
        return;
      case 'readIndex':
        if (leader === undefined) forwardRead(state, event.readId);
        else readOnLeader(state, leader, event.readId);
        return;
      case 'transferLeadership':
        this.#onTransfer(event.to);
        return;
      case 'diskSpace':
      case 'unreachable':
      case 'refused':
        this.#onCondition(event);
        return;
    }
  }

  /** Handles a change in the state of the local disk or of a connection. */
  #onCondition(event: ConditionEvent): void {
    const state = this.#state;
    if (event.kind === 'diskSpace')
      state.lowSpaceSinceMs = event.hasSpace ? undefined : state.nowMs;
    else if (state.leader !== undefined) onPeerUnreachable(state.leader, event.peer);
    else if (event.kind === 'refused') onRefused(state, event.peer);
  }

  /** Handles events that only a leader waits for. After it steps down, they are dropped. */
  #onLeaderEvent(event: LeaderEvent, leader: LeaderState): void {
    const state = this.#state;
    switch (event.kind) {
      case 'fetched':
        onFetched(state, leader, event.fetchId, event.entries);
        return;
      case 'notifyOnCommit':
        notifyOnCommit(state, leader, event.peer, event.index);
        return;
      case 'snapshotSent': {
        const peer = leader.progress.get(event.to);
        if (peer?.streamingTo === event.toBoot) onSnapshotSent(state, peer, event.meta, event.ok);
        return;
      }
    }
  }

  #onSnapshotEvent(event: SnapshotEvent): void {
    const state = this.#state;
    switch (event.kind) {
      case 'compacted':
        onCompacted(state, event.index, event.term);
        return;
      case 'snapshotReceived':
        onSnapshotReceived(state, event.from, event.meta);
        return;
      case 'snapshotInstalled':
        onSnapshotInstalled(state, event.meta);
        return;
    }
  }

  #receive(message: Message): void {
    const state = this.#state;
    const { leader } = state;
    switch (message.kind) {
      case 'preVote':
        onPreVote(state, message);
        // A removed node that asks for votes has missed its removal.
        if (leader !== undefined) trackRemovedPeer(state, leader, message.from);
        return;
      case 'preVoteResponse':
        onPreVoteResponse(state, message);
        return;
      case 'requestVote':
        onRequestVote(state, message);
        return;
      case 'requestVoteResponse':
        onRequestVoteResponse(state, message);
        return;
      case 'appendEntries':
        onAppendEntries(state, message);
        return;
      case 'appendEntriesResponse':
        if (leader !== undefined) onAppendResponse(state, leader, message);
        return;
      case 'heartbeat':
        onHeartbeat(state, message);
        return;
      case 'heartbeatResponse':
        if (leader !== undefined) onHeartbeatResponse(state, leader, message);
        return;
      case 'timeoutNow':
        onTimeoutNow(state, message);
        return;
      case 'readIndexRequest':
        if (leader === undefined) refuseReadRequest(state, message);
        else readOnLeader(state, leader, message);
        return;
      case 'readIndexResponse':
        if (!onRecoveryIndex(state, message)) onReadIndexResponse(state, message);
        return;
    }
  }

  #onTimeout(): void {
    const state = this.#state;
    if (state.leader !== undefined) {
      onLeaderTimeout(state, state.leader);
      return;
    }
    // This node has begun a transfer, and has seen no new leader.
    if (state.transfer !== undefined && state.nowMs >= state.transfer.deadlineMs) {
      endTransfer(state, false);
    }
    expireForwardedReads(state);
    onElectionTimeout(state);
  }

  #onPersisted(writeId: number): void {
    const state = this.#state;
    state.writes.complete(writeId);
    if (state.leader !== undefined) onOwnWriteDurable(state, state.leader);
    else onOwnVoteDurable(state);
    continueRecovery(state);
  }

  #onApplied(index: LogIndex): void {
    const state = this.#state;
    // A node that recovers may have applied more than its damaged log can still prove.
    assertThat(index <= state.commitIndex || state.recovering, 'applied ≤ committed');
    state.appliedIndex = Math.max(state.appliedIndex, Math.min(index, state.commitIndex));
  }

  #onTransfer(to: NodeId | undefined): void {
    const state = this.#state;
    if (state.leader === undefined) state.outbox.emit({ kind: 'transferEnded', ok: false });
    else startTransfer(state, state.leader, to);
  }
}
