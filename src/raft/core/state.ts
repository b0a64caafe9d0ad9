// The state of one node's Raft core, and the few operations on it that every role needs.
//
// Invariants
//   RE1. The term never decreases. In each term, a node votes at most once (paper §5.2).
//   RE2. commitIndex never decreases, and is never above the last index. No entry up to it is
//        truncated (paper §5.4).
//   RE3. A message that depends on a term, a vote or entries is sent only when these are durable.
//
// Source: the Raft paper, Fig. 2. "Thesis" is Ongaro's dissertation.

import { assertThat } from './assert.ts';
import type { LeaderState } from './leader-state.ts';
import { TermIndex } from './log/term-index.ts';
import { entryBytes, Window } from './log/window.ts';
import { Writes } from './log/writes.ts';
import { ConfigurationHistory } from './membership.ts';
import { Outbox } from './outbox.ts';
import type {
  BootId,
  Configuration,
  Entry,
  HardState,
  Instant,
  LogIndex,
  LogTimeMs,
  MembersChange,
  Message,
  MonotonicMs,
  NodeId,
  RaftConfig,
  RecoveredState,
  Role,
  SnapshotMeta,
  Term,
  TransferReason,
  WallMs,
} from './types.ts';

/** The votes or pre-votes of a running election, by node id, so that duplicates count once. */
export interface Ballot {
  readonly round: number;
  readonly granted: Set<NodeId>;
  readonly refused: Set<NodeId>;
  /** When the vote requests were sent. */
  sentAtMs: MonotonicMs | undefined;
  /** The voters' wall-clock times, from their responses. */
  readonly clocks: Map<NodeId, VoterClock>;
}

export interface VoterClock {
  readonly wallMs: WallMs;
  readonly receivedAt: Instant;
}

/** A leadership transfer. Kept after stepping down, until the outcome is known. */
export interface Transfer {
  readonly to: NodeId;
  readonly transferId: number;
  readonly deadlineMs: MonotonicMs;
  timeoutNowSent: boolean;
}

/** The transfers of the leader of `term` up to `transferId` have ended, and cannot elect a node. */
export interface EndedTransfers {
  readonly term: Term;
  readonly transferId: number;
}

/** A membership change that this node has accepted as the leader (members/change.ts). */
export interface PendingChange {
  readonly request: MembersChange;
  /** How many of the new voters must be able to fail without the loss of the quorum. */
  readonly toleranceMin: number;
  readonly deadlineMs: MonotonicMs;
  /** The entry that promotes, demotes and removes is still to be appended. */
  hasRolesToChange: boolean;
  /** The heartbeat round and log index that enough nodes must acknowledge by `untilMs`. */
  readinessCheck:
    | { readonly round: number; readonly index: LogIndex; readonly untilMs: MonotonicMs }
    | undefined;
}

export interface ForwardedRequest {
  readonly requestId: number;
  readonly readIds: readonly number[];
  readonly sentAtMs: MonotonicMs;
  /** The reads fail when this passes. */
  readonly deadlineMs: MonotonicMs;
}

/**
 * A follower's ReadIndex requests to the leader. One is in flight at a time, and further reads wait
 * for the next.
 */
export class ForwardedReads {
  queued: number[] = [];
  request: ForwardedRequest | undefined;

  get count(): number {
    return this.queued.length + (this.request?.readIds.length ?? 0);
  }
}

export interface CoreDeps {
  readonly config: RaftConfig;
  readonly random: () => number;
}

export class CoreState {
  readonly nodeId: NodeId;
  readonly bootId: BootId;
  readonly config: RaftConfig;
  readonly random: () => number;
  /** The time of the event being handled. */
  now: Instant = { monotonicMs: 0, wallMs: 0 };

  term: Term;
  vote: NodeId | undefined;
  role: Role = 'follower';
  leaderId: NodeId | undefined;

  readonly termIndex: TermIndex;
  /** The in-memory cache of the log's tail. */
  readonly window: Window;
  readonly writes: Writes;
  readonly configurations: ConfigurationHistory;
  readonly outbox = new Outbox();
  commitIndex: LogIndex;
  appliedIndex: LogIndex;
  /** The latest time in the log. No new entry gets an earlier one. */
  lastTimeMs: LogTimeMs;
  /** The timestamp of the last `commands` entry that this process appended, and when it did. */
  readonly lastCommands: { timeMs: LogTimeMs; atMs: MonotonicMs | undefined } = {
    timeMs: 0,
    atMs: undefined,
  };

  /** The newest boot id (a count of a node's starts) seen from each node. */
  readonly boots = new Map<NodeId, BootId>();
  electionDeadlineMs: MonotonicMs = 0;
  /** Randomized again on each transition to follower (paper §5.2). */
  electionTimeoutMs = 0;
  ballot: Ballot | undefined;
  /** The number of the pre-vote, counted since the start of this node. */
  ballotRound = 0;
  /** Elections lost or split since a leader was last seen. */
  failedElections = 0;

  /**
   * The last leader that contacted this node. Kept across terms, because leader stickiness (thesis
   * §4.2.3) depends on time and not on the term.
   */
  stickyLeaderId: NodeId | undefined;
  /** When that contact was. This node votes for nobody else for an election timeout after it. */
  stickySinceMs: MonotonicMs | undefined;

  /**
   * The node may have lost acknowledged entries, so it does not vote. Cleared only when the end of
   * the recovery is durable.
   */
  recovering: boolean;
  /** The write that ends `recovering` is in progress. */
  isEndingRecovery = false;
  /** A leader's commit index since this boot. The node votes again once that much is durable. */
  recoveryIndex: LogIndex | undefined;
  recoveryRequest: { readonly requestId: number; readonly sentAtMs: MonotonicMs } | undefined;
  /** A snapshot that is being installed. */
  installing: SnapshotMeta | undefined;

  /** Present exactly while `role` is leader. */
  leader: LeaderState | undefined;
  change: PendingChange | undefined;
  /**
   * Whether the core has reported, by the effect `removed`, that this node is no longer a member.
   */
  isRemoved = false;
  transfer: Transfer | undefined;
  /**
   * The leadership transfers that have ended: a leader's own, or those announced by the last
   * heartbeat. Undefined before the first heartbeat.
   */
  endedTransfers: EndedTransfers | undefined;
  readonly forwarded = new ForwardedReads();
  /** The newest heartbeat round of this boot. */
  round = 0;
  lastRequestId = 0;
  lastFetchId = 0;
  lastTransferId = 0;
  /** When this node last requested a leadership transfer, for each reason, such as a full disk. */
  readonly lastTransferRequestMs: Partial<Record<TransferReason, MonotonicMs>> = {};
  /** Since when this node's log has had no space for new work. */
  lowSpaceSinceMs: MonotonicMs | undefined;
  #reported: { role: Role; term: Term; leaderId: NodeId | undefined };

  constructor(recovered: RecoveredState, deps: CoreDeps) {
    const { base, lastIndex, hardState } = recovered;
    this.nodeId = recovered.nodeId;
    this.bootId = recovered.bootId;
    this.config = deps.config;
    this.random = deps.random;
    this.term = hardState.term;
    this.vote = hardState.vote;
    this.recovering = recovered.recovering;
    this.termIndex = TermIndex.recovered(base, recovered.termRuns, lastIndex);
    this.window = new Window(deps.config.windowBytesMax, lastIndex - recovered.tail.length + 1);
    for (const entry of recovered.tail) this.window.append(entry, entryBytes(entry));
    assertThat(this.window.nextIndex === lastIndex + 1, 'the recovered tail ends the log');
    this.window.evict(lastIndex);
    this.writes = new Writes(lastIndex, hardState);
    this.configurations = new ConfigurationHistory(base, recovered.configurations);
    this.lastTimeMs = recovered.lastTimeMs;
    assertThat(
      recovered.recovering || recovered.appliedIndex <= lastIndex,
      'the state is ahead of an undamaged log',
    );
    this.commitIndex = Math.max(base.index, Math.min(recovered.appliedIndex, lastIndex));
    this.appliedIndex = Math.min(recovered.appliedIndex, this.commitIndex);
    this.#reported = { role: 'follower', term: this.term, leaderId: undefined };
  }

  get configuration(): Configuration {
    return this.configurations.current;
  }

  get lastIndex(): LogIndex {
    return this.termIndex.lastIndex;
  }

  get nowMs(): MonotonicMs {
    return this.now.monotonicMs;
  }

  /** The fields with which every message of this node begins. */
  header(to: NodeId): { from: NodeId; to: NodeId; term: Term; fromBoot: BootId } {
    return { from: this.nodeId, to, term: this.term, fromBoot: this.bootId };
  }

  send(message: Message): void {
    this.outbox.send(message);
  }

  /** Sends a response. It carries the current term, so it waits until that is durable (RE3). */
  reply(message: Message): void {
    if (this.writes.durableHardState.term === this.term) this.outbox.send(message);
    else this.outbox.sendAfterPersist(message);
  }

  setHardState(term: Term, vote: NodeId | undefined): void {
    assertThat(term >= this.term, `term ${term} after ${this.term}`);
    assertThat(
      term > this.term || this.vote === undefined || this.vote === vote,
      `second vote in term ${term}`,
    );
    this.term = term;
    this.vote = vote;
    const persisted: HardState = { term, vote };
    this.outbox.persistHardState(persisted);
  }

  append(entry: Entry, bytes: number): void {
    assertThat(entry.term <= this.term, () => `entry of term ${entry.term} in term ${this.term}`);
    this.termIndex.append(entry.index, entry.term);
    this.window.append(entry, bytes);
    this.outbox.persistEntry(entry);
    if (entry.timeMs > this.lastTimeMs) this.lastTimeMs = entry.timeMs;
    if (entry.kind === 'commands') {
      this.lastCommands.timeMs = entry.timeMs;
      this.lastCommands.atMs = this.nowMs;
    } else if (entry.kind === 'configuration') {
      this.configurations.append(entry.index, entry.configuration);
    }
  }

  truncateFrom(index: LogIndex): void {
    assertThat(index > this.commitIndex, `truncation from ${index} of committed entries`);
    this.termIndex.truncateFrom(index);
    this.window.truncateFrom(index);
    this.writes.truncateFrom(index);
    this.configurations.truncateFrom(index);
    this.outbox.persistTruncation(index);
  }

  /** Whether the commit index advanced. It does not while a snapshot is being installed. */
  commitTo(index: LogIndex): boolean {
    if (index <= this.commitIndex || this.installing !== undefined) return false;
    assertThat(
      index <= this.lastIndex,
      () => `commit ${index} beyond the log's end ${this.lastIndex}`,
    );
    this.commitIndex = index;
    this.outbox.emit({ kind: 'commit', index });
    return true;
  }

  nextRequestId(): number {
    this.lastRequestId += 1;
    return this.bootId * REQUESTS_PER_BOOT + this.lastRequestId;
  }

  drawElectionTimeout(): void {
    const { electionTimeoutMs } = this.config;
    this.electionTimeoutMs = electionTimeoutMs * (1 + ELECTION_TIMEOUT_SPREAD * this.random());
  }

  /** A random delay after which a lost or split election is repeated. */
  drawRetryDelay(): number {
    const { electionRetryMsMin, electionRetryMsMax } = this.config;
    return electionRetryMsMin + this.random() * (electionRetryMsMax - electionRetryMsMin);
  }

  armElectionTimer(): void {
    this.electionDeadlineMs = this.nowMs + this.electionTimeoutMs;
  }

  /** Emits a `role` effect if the role, term or leader has changed. */
  reportRole(): void {
    const { role, term, leaderId } = this;
    const before = this.#reported;
    if (before.role === role && before.term === term && before.leaderId === leaderId) return;
    this.#reported = { role, term, leaderId };
    this.outbox.role({ kind: 'role', role, term, leaderId });
  }

  flush(): void {
    const intended = { term: this.term, vote: this.vote };
    this.outbox.flush(this.writes, this.lastIndex, intended);
  }
}

/**
 * The election timeout is 1 to 1.25 times the configured one. It is never less, because nodes
 * refuse votes for that long after a leader's last contact (stickiness).
 */
const ELECTION_TIMEOUT_SPREAD = 0.25;
/** Each boot has its own request ids, so that a late response never matches a new request. */
const REQUESTS_PER_BOOT = 2 ** 26;
