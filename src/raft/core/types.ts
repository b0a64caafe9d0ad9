// The inputs and outputs of the pure core. Every number in a message or an entry is a safe integer.
// Index 0 and term 0 mean only the position before the first entry.
//
// Sources: Ongaro & Ousterhout 2014 Fig. 2; Ongaro's thesis §3–§6, §10.2; docs/internals/architecture.md.

/** Identity of a node, a positive integer, never reused within a cluster. */
export type NodeId = number;
/** Leadership period; 0 = before any election. Never decreases on a node (thesis §3.3). */
export type Term = number;
/** 1-based position in the log; 0 is the slot before the first entry. */
export type LogIndex = number;
/** Process-local monotonic milliseconds; never stored, never compared between processes. */
export type MonotonicMs = number;
/** Milliseconds since the epoch by some wall clock. */
export type WallMs = number;
/**
 * Cluster time: the leader's timestamp in log entries, in milliseconds since the epoch. Commands
 * use no other clock.
 */
export type LogTimeMs = number;
/** How often a node's data directory has been opened: durable and increasing, so newer wins. */
export type BootId = number;

/** The time of an event. The core has no clock of its own. */
export interface Instant {
  readonly monotonicMs: MonotonicMs;
  readonly wallMs: WallMs;
}

export interface Member {
  readonly nodeId: NodeId;
  /** A random id from when the data directory was formatted, which reveals a wiped directory. */
  readonly birthId: string;
  /** The peer address, `host:port`. Under cluster version 1 it is only in the settings. */
  readonly address?: string;
}

/** A joint configuration (thesis §4.3). `outgoing` is empty unless a change is in progress. */
export interface Configuration {
  readonly voters: readonly NodeId[];
  readonly outgoing: readonly NodeId[];
  readonly learners: readonly NodeId[];
  /** Voters of `outgoing` that become learners when the joint phase ends. */
  readonly learnersNext: readonly NodeId[];
  /**
   * Every node named above, sorted by node id. The node with the highest id stays listed after its
   * removal, until a higher id joins. So being listed here does not make a node a member.
   */
  readonly members: readonly Member[];
  /**
   * The cluster version, which selects the formats that may be written (membership.ts). Absent
   * means 1.
   */
  readonly version?: number;
}

export interface MembersView {
  /** The last configuration in the log. It is in force, but may still be truncated. */
  readonly current: Configuration;
  /** The last one that this node knows to be committed. */
  readonly committed: Configuration;
}

export interface HardState {
  readonly term: Term;
  /** The candidate voted for in `term`. */
  readonly vote: NodeId | undefined;
}

interface EntryBase {
  readonly index: LogIndex;
  readonly term: Term;
  readonly timeMs: LogTimeMs;
}
/** Holds at least one payload for the state machine, which is opaque to Raft. */
export interface CommandsEntry extends EntryBase {
  readonly kind: 'commands';
  readonly commands: readonly Uint8Array[];
}
/** A new leader's first entry, which commits the entries of earlier terms (paper §8). */
export interface NoopEntry extends EntryBase {
  readonly kind: 'noop';
}
/** A configuration takes effect as soon as it is appended, unless it is truncated (thesis §4.1). */
export interface ConfigurationEntry extends EntryBase {
  readonly kind: 'configuration';
  readonly configuration: Configuration;
}
export type Entry = CommandsEntry | NoopEntry | ConfigurationEntry;

/** Where a log starts, or how far a snapshot or state reaches, `index` included. */
export interface SnapshotMeta {
  readonly index: LogIndex;
  readonly term: Term;
  readonly timeMs: LogTimeMs;
  readonly configuration: Configuration;
}

/** Entries `[first, next run's first)` all have `term`. Terms increase from run to run. */
export interface TermRun {
  readonly first: LogIndex;
  readonly term: Term;
}

// ---------------------------------------------------------------------------------- messages

interface MessageBase {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
  /** Boot id of the sender. Messages of an older boot than the newest seen are dropped. */
  readonly fromBoot: BootId;
}
export interface PreVote extends MessageBase {
  readonly kind: 'preVote';
  /** Numbers the candidate's pre-votes. `term` is its prospective term. A grant changes nothing. */
  readonly round: number;
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
}
export interface PreVoteResponse extends MessageBase {
  readonly kind: 'preVoteResponse';
  /**
   * A grant carries the request's term, or the candidate would drop it. A rejection carries this
   * node's, so that a lagging candidate catches up.
   */
  readonly granted: boolean;
  readonly round: number;
}
export interface RequestVote extends MessageBase {
  readonly kind: 'requestVote';
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
  /** The triggering TimeoutNow's id, or 0. It overrides leader stickiness (thesis §4.2.3). */
  readonly transferId: number;
}
export interface RequestVoteResponse extends MessageBase {
  readonly kind: 'requestVoteResponse';
  readonly granted: boolean;
  /** The voter's wall clock, so that a new leader knows cluster time before it appends. */
  readonly wallMs?: WallMs;
}
export interface AppendEntries extends MessageBase {
  readonly kind: 'appendEntries';
  readonly prevLogIndex: LogIndex;
  readonly prevLogTerm: Term;
  readonly entries: readonly Entry[];
  readonly commitIndex: LogIndex;
  /** The term of the entry at `commitIndex`, for the check in divergence.ts. */
  readonly commitTerm: Term;
}
export interface AppendEntriesResponse extends MessageBase {
  readonly kind: 'appendEntriesResponse';
  /** The boot id of the leader to which this is a response. */
  readonly toBoot: BootId;
  readonly result:
    | { readonly accepted: true; readonly matchIndex: LogIndex }
    | {
        readonly accepted: false;
        /** The rejected `prevLogIndex`, by which the leader detects a stale response. */
        readonly rejectedIndex: LogIndex;
        /** The last index at which the logs could match, and its term in the follower's log. */
        readonly hintIndex: LogIndex;
        readonly hintTerm: Term;
      };
}
export interface Heartbeat extends MessageBase {
  readonly kind: 'heartbeat';
  /** Counts the rounds since the leader's boot. Reads and the dispatch lease depend on it. */
  readonly round: number;
  /** min(matchIndex, commitIndex): never more than the follower is known to have. */
  readonly commitIndex: LogIndex;
  readonly commitTerm: Term;
  /** This leader's leadership transfers up to this id have ended, and must not elect a node. */
  readonly endedTransferId: number;
}
export interface HeartbeatResponse extends MessageBase {
  readonly kind: 'heartbeatResponse';
  readonly round: number;
  /** The responder's wall clock, for cluster time. */
  readonly wallMs: WallMs;
  /** The responder's log has no space for new work, so it would be a poor leader. */
  readonly isSpaceLow?: true;
  /**
   * The responder may have lost acknowledged entries, and does not vote until it has caught up.
   */
  readonly recovering?: true;
}
export interface TimeoutNow extends MessageBase {
  readonly kind: 'timeoutNow';
  /** Increases with each leadership transfer since the leader's boot. */
  readonly transferId: number;
}
export interface ReadIndexRequest extends MessageBase {
  readonly kind: 'readIndexRequest';
  readonly requestId: number;
}
export interface ReadIndexResponse extends MessageBase {
  readonly kind: 'readIndexResponse';
  readonly requestId: number;
  /** Undefined if the read was not confirmed, as after a leader change. The requester retries. */
  readonly index: LogIndex | undefined;
}
export type Message =
  | PreVote
  | PreVoteResponse
  | RequestVote
  | RequestVoteResponse
  | AppendEntries
  | AppendEntriesResponse
  | Heartbeat
  | HeartbeatResponse
  | TimeoutNow
  | ReadIndexRequest
  | ReadIndexResponse;

// ------------------------------------------------------------------------------------ events

export type RaftEvent =
  /** `nextDeadlineMs()` has been reached. An early event is harmless. */
  | { readonly kind: 'timeout' }
  | { readonly kind: 'receive'; readonly message: Message }
  /** The write `writeId` is durable; writes complete in the order of their effects. */
  | { readonly kind: 'persisted'; readonly writeId: number }
  /** The result of a `fetch` effect. `entries` is empty if they have been deleted meanwhile. */
  | { readonly kind: 'fetched'; readonly fetchId: number; readonly entries: readonly Entry[] }
  /** The state machine has applied everything up to `index`. */
  | { readonly kind: 'applied'; readonly index: LogIndex }
  /** The log no longer holds entries at or below `index`. */
  | { readonly kind: 'compacted'; readonly index: LogIndex; readonly term: Term }
  /** A whole snapshot has been received, and is durable in a new state directory not yet in use. */
  | { readonly kind: 'snapshotReceived'; readonly from: NodeId; readonly meta: SnapshotMeta }
  /** The `installSnapshot` effect has been carried out and its record is durable. */
  | { readonly kind: 'snapshotInstalled'; readonly meta: SnapshotMeta }
  /** The stream of a `sendSnapshot` effect ended. */
  | {
      readonly kind: 'snapshotSent';
      readonly to: NodeId;
      /** The boot id from the effect. The end of a stream to an earlier boot is ignored. */
      readonly toBoot: BootId;
      readonly meta: SnapshotMeta | undefined;
      readonly ok: boolean;
    }
  | { readonly kind: 'readIndex'; readonly readId: number }
  | { readonly kind: 'transferLeadership'; readonly to: NodeId | undefined }
  /** Reports a change in whether this node's log has space for new work. */
  | { readonly kind: 'diskSpace'; readonly hasSpace: boolean }
  /** The connection to another node broke, or a message to it was dropped. */
  | { readonly kind: 'unreachable'; readonly peer: NodeId }
  /** The process of `peer` is gone: its connections were closed, and its port refuses new ones. */
  | { readonly kind: 'refused'; readonly peer: NodeId }
  /** A peer's clients wait for `index`, so the peer is notified as soon as that is committed. */
  | { readonly kind: 'notifyOnCommit'; readonly peer: NodeId; readonly index: LogIndex };

// --------------------------------------------------------------------------------- proposals

/** The position and time of the leader's next entry. */
export interface EntryPosition extends EntryBase {
  /** How far `timeMs` is ahead of the wall clocks. Absent means 0. */
  readonly aheadOfWallMs?: number;
  /** The wall clocks do not confirm `timeMs`, which may be far from true time. */
  readonly isUnconfirmed?: boolean;
  /** Since the last commands entry, the wall clocks were at some point far behind cluster time. */
  readonly wasAheadOfWall?: boolean;
  /** Cluster time has jumped, and this is the first entry that shows it. */
  readonly jump?: ClockJump | undefined;
  readonly skew?: ClockSkew;
}

/** How cluster time has deviated from wall-clock time, which can distort a measured duration. */
export interface ClockSkew {
  /** How far cluster time is behind the voters' wall clocks, or behind the leader's own. */
  readonly behindMs: number;
  /**
   * When cluster time was last ahead of wall-clock time by more than a small correction; 0 if never
   * in this term.
   */
  readonly aheadOfWallUntilMs: LogTimeMs;
  /**
   * Since this time, cluster time has followed the leader's monotonic clock without a step or jump.
   */
  readonly continuousSinceMs: LogTimeMs;
}

export interface ClockJump {
  readonly byMs: number;
  /** The log's last time before a cluster-wide outage, if the jump makes up for one. */
  readonly outageSinceMs: LogTimeMs | undefined;
}

/** A proposed entry. It is built only once the core knows its position and has capacity. */
export interface EntryOffer {
  /** The estimated size. Once the entry is appended, its real size counts. */
  readonly bytes: number;
  /** Called at most once. Returns at least one payload, which is appended whatever its size. */
  readonly build: (at: EntryPosition) => readonly Uint8Array[];
}

// ------------------------------------------------------------------------------ membership changes

/** `add` takes effect first, and then all the rest at once. */
export interface MembersChange {
  /** Nodes that join as learners. Their ids must be higher than any that the cluster has had. */
  readonly add: readonly Member[];
  /** Learners, also those of `add`, that become voters when they have caught up. */
  readonly promote: readonly NodeId[];
  /** Voters that become learners. */
  readonly demote: readonly NodeId[];
  readonly remove: readonly NodeId[];
  /** How long a change of the voters may wait for the nodes that it needs. */
  readonly catchUpMsMax: number;
  /** Allows a change after which the cluster no longer survives a failure. */
  readonly acceptsNoTolerance: boolean;
}

/** A change of the configuration that leaves every role as it is. */
export interface Amendment {
  /** The cluster version only rises. */
  readonly version?: number;
  readonly addresses: ReadonlyMap<NodeId, string>;
}

/** How many more voters may fail. Negative: how many are missing. */
export interface FailureTolerance {
  readonly before: number;
  readonly after: number;
}

export type ChangeRefusal =
  | 'notLeader'
  | 'transferring'
  /** The leader has not committed an entry of its own term yet. */
  | 'leaderNotReady'
  | 'changeUnderWay'
  | 'empty'
  /** A node is named twice, or an id or `catchUpMsMax` is not a positive integer. */
  | 'malformed'
  /** The id or the birth id of a new node is in use. */
  | 'alreadyMember'
  /** The id of a new node may have been used before. */
  | 'idTooLow'
  | 'notMember'
  | 'notLearner'
  | 'notVoter'
  | 'noVoters'
  | 'tooMany'
  /** The healthy voters are no majority, before the change or after it. */
  | 'noQuorum'
  /** The cluster survives a failure now, and would not afterwards. */
  | 'noTolerance';

export type ChangeResult =
  | { readonly accepted: true; readonly tolerance: FailureTolerance }
  | {
      readonly accepted: false;
      readonly reason: ChangeRefusal;
      /** Present for `noQuorum` and `noTolerance`. */
      readonly tolerance: FailureTolerance | undefined;
    };

export type ChangeOutcome =
  /** The last configuration of the change is committed. */
  | 'done'
  /** `catchUpMsMax` has passed. The added nodes remain learners, and nothing else changed. */
  | 'notCaughtUp'
  /** This node stepped down. The next leader's configuration shows how far the change got. */
  | 'unknown';

// ----------------------------------------------------------------------------------- effects

export type DropReason =
  | 'notLeader'
  | 'transferring'
  | 'overloaded'
  /** This node's log has no space for new work. */
  | 'admissionClosed'
  /** The command exceeds this leader's size limit. The limits of other nodes may differ. */
  | 'tooLarge';

export interface PersistEffect {
  readonly kind: 'persist';
  readonly writeId: number;
  /** Present when term or vote changed. Written with, and never after, entries of that term. */
  readonly hardState: HardState | undefined;
  /** Entries from this index on are truncated. The record of this is written before `entries`. */
  readonly truncateFrom: LogIndex | undefined;
  readonly entries: readonly Entry[];
  /** This node again has everything that it may have acknowledged, so `recovering` ends. */
  readonly recovered: boolean;
  /** Messages that depend on this write, and are sent only after it is durable. */
  readonly sendAfterPersist: readonly Message[];
}

export type RaftEffect =
  | PersistEffect
  /** Messages that need not wait for the disk, such as appends, heartbeats and pre-votes. */
  | { readonly kind: 'send'; readonly messages: readonly Message[] }
  /** Everything up to `index` is committed. Emitted with increasing indexes. */
  | { readonly kind: 'commit'; readonly index: LogIndex }
  /** Another node is slow and needs entries `[from, to)` that the core no longer has in memory. */
  | {
      readonly kind: 'fetch';
      readonly fetchId: number;
      readonly from: LogIndex;
      readonly to: LogIndex;
      readonly bytesMax: number;
    }
  /**
   * `to` needs compacted entries: send a snapshot, and then report `snapshotSent`. A snapshot that
   * is still being sent to an earlier boot of that node is aborted.
   */
  | { readonly kind: 'sendSnapshot'; readonly to: NodeId; readonly toBoot: BootId }
  /** Install the accepted snapshot, and then report the event `snapshotInstalled`. */
  | { readonly kind: 'installSnapshot'; readonly meta: SnapshotMeta }
  /** A received snapshot is stale or wrong: delete its state directory. */
  | { readonly kind: 'discardSnapshot'; readonly meta: SnapshotMeta }
  /** The membership change that this node accepted has ended. */
  | { readonly kind: 'changeEnded'; readonly outcome: ChangeOutcome }
  /** The removal of this node is committed, and it should stop. */
  | { readonly kind: 'removed' }
  /** Reads may be served once `index` is applied here. */
  | { readonly kind: 'readReady'; readonly readIds: readonly number[]; readonly index: LogIndex }
  /** Reads that could not be confirmed; nothing happened. */
  | { readonly kind: 'readFailed'; readonly readIds: readonly number[] }
  | {
      readonly kind: 'role';
      readonly role: Role;
      readonly term: Term;
      readonly leaderId: NodeId | undefined;
    }
  /** Requests a leadership transfer to `to`: prepare for it, then report `transferLeadership`. */
  | { readonly kind: 'transferLeadership'; readonly to: NodeId; readonly reason: TransferReason }
  /** A transfer ended: `ok` when another node has been seen to lead. */
  | { readonly kind: 'transferEnded'; readonly ok: boolean };

/** Why a leader should not lead (leader-health.ts). */
export type TransferReason = 'diskHangs' | 'diskFull' | 'wrongClock';

export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader';

/** The outcome of a local proposal, decided before anything is appended. */
export type ProposeResult =
  | { readonly accepted: true; readonly term: Term; readonly index: LogIndex }
  | {
      readonly accepted: false;
      readonly reason: DropReason;
      readonly leaderId: NodeId | undefined;
      readonly term: Term;
    };

// ------------------------------------------------------------------------------------- state

export interface RaftConfig {
  /** Election timeouts are drawn from `[electionTimeoutMs, 1.25 × electionTimeoutMs)`. */
  readonly electionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  /** A lost or split round is retried after a delay drawn from this half-open range. */
  readonly electionRetryMsMin: number;
  readonly electionRetryMsMax: number;
  /**
   * The longest pre-vote delay after the leader's port refuses a connection. With up to three
   * voters there is no delay.
   */
  readonly refusedDelayMsMax: number;
  /** How long a commit may wait before the spares get its entry too. 0: there are no spares. */
  readonly spareDelayMsMax: number;
  /** Bytes of payload in one AppendEntries; one entry is always allowed. */
  readonly appendBytesMax: number;
  /** Appends in flight per peer. */
  readonly inflightAppendsMax: number;
  /**
   * Extra appends in flight, paced over the round trip to a distant peer (replication/pipeline.ts).
   */
  readonly pacedAppendsMax: number;
  /** Bytes in flight per peer; one append is always allowed. */
  readonly inflightBytesMax: number;
  /** Bytes of uncommitted entries on the leader; beyond it proposals are refused `overloaded`. */
  readonly uncommittedBytesMax: number;
  /** Bytes of recent payloads kept in memory. */
  readonly windowBytesMax: number;
  /** Reads waiting for confirmation; beyond it they fail. */
  readonly pendingReadsMax: number;
}

/** What a core starts from: the content of the durable log. */
export interface RecoveredState {
  readonly nodeId: NodeId;
  readonly bootId: BootId;
  readonly hardState: HardState;
  /** Everything up to `base.index` is in the state and not in the log. */
  readonly base: SnapshotMeta;
  /** The terms of the entries after `base`, in order. */
  readonly termRuns: readonly TermRun[];
  readonly lastIndex: LogIndex;
  /** Log time of the last entry (or of `base`). */
  readonly lastTimeMs: LogTimeMs;
  /** The newest payloads, contiguous up to `lastIndex`; may be empty. */
  readonly tail: readonly Entry[];
  /** Configuration entries after `base`, oldest first. */
  readonly configurations: readonly {
    readonly index: LogIndex;
    readonly configuration: Configuration;
  }[];
  /** Acknowledged entries may be missing. The node must not vote until it has them again. */
  readonly recovering: boolean;
  /** What the state machine already holds; never above the committed prefix. */
  readonly appliedIndex: LogIndex;
}

export interface PeerStatus {
  readonly nodeId: NodeId;
  readonly bootId: BootId | undefined;
  readonly matchIndex: LogIndex;
  readonly nextIndex: LogIndex;
  readonly state: 'probe' | 'replicate' | 'snapshot';
  readonly inflightBytes: number;
  readonly lastContactMs: MonotonicMs | undefined;
  readonly clockOffsetMs: number | undefined;
  readonly roundTripMs: number | undefined;
}

export interface RaftStatus {
  readonly nodeId: NodeId;
  readonly bootId: BootId;
  readonly role: Role;
  readonly term: Term;
  readonly vote: NodeId | undefined;
  readonly leaderId: NodeId | undefined;
  readonly commitIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  readonly durableIndex: LogIndex;
  readonly firstIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly recovering: boolean;
  readonly configuration: Configuration;
  /** Leader only: index of the no-op of its own term. */
  readonly ownTermIndex: LogIndex | undefined;
  /** Leader only: participants may be called before this moment (0.8 × election timeout). */
  readonly leaseUntilMs: MonotonicMs;
  readonly uncommittedBytes: number;
  /** This leader's wall clock differs from those of a majority by more than is allowed. */
  readonly clockSuspect: boolean;
  /** Leader only: cluster time is unsynchronized, as no quorum of wall clocks agrees with it. */
  readonly isClockUnsynchronized: boolean;
  readonly transferTo: NodeId | undefined;
  /** Last time anything of the current leader arrived; undefined when there is no leader. */
  readonly leaderContactMs: MonotonicMs | undefined;
  readonly peers: readonly PeerStatus[];
}
