// The disk and network ports of a Raft node. Frequent calls (append, apply) complete by callback,
// so that the simulator decides when; the rest use promises. A port never calls back synchronously.
//
// A generation is one numbered on-disk copy of the state machine's data. Each received snapshot is
// written to a new one.

import type {
  BootId,
  Entry,
  EntryPosition,
  HardState,
  LogIndex,
  Message,
  NodeId,
  RecoveredState,
  SnapshotMeta,
  Term,
} from '../core/index.ts';

export interface LogBatch {
  readonly hardState: HardState | undefined;
  readonly truncateFrom: LogIndex | undefined;
  readonly entries: readonly Entry[];
  /** Records that this node again has every entry that it may have acknowledged and lost. */
  readonly recovered: boolean;
}

/** The corruption that the log found on opening. Operators see it until the node has recovered. */
export interface RecoveringInfo {
  readonly reason: 'damaged' | 'ambiguous';
  readonly file: string;
  readonly offset: number;
  /** First index that may have been lost. */
  readonly lostFromIndex: LogIndex;
}

/** The durable log. A failed write calls the fatal port, and never `done`. */
export interface LogStorage {
  /** At most one append at a time; `done` runs after the batch is fsynced. */
  append(batch: LogBatch, done: () => void): void;
  /** Durable entries `[from, to)`, at least one if any, at most `bytesMax` beyond the first. */
  read(from: LogIndex, to: LogIndex, bytesMax: number): Promise<readonly Entry[]>;
  /** Deletes the segments with nothing above `index`. Resolves to the log's new start. */
  compact(index: LogIndex): Promise<{ readonly index: LogIndex; readonly term: Term }>;
  /** Records on disk that a received state generation is now current (the `Installed` record). */
  installed(meta: SnapshotMeta, generation: number): Promise<void>;
  /** False if space is low or the log may soon stall. New transactions are then refused. */
  admissionOpen(): boolean;
  /** True while preallocating a segment: large new commands wait, leaving space for small ones. */
  isPreallocating(): boolean;
  /** True if disk space is low. Then no entries are kept for followers receiving a snapshot. */
  isSpaceLow(): boolean;
}

/** A snapshot being sent. `chunks` are checksummed by their producer. */
export interface SnapshotSource {
  readonly meta: SnapshotMeta;
  chunks(): AsyncIterable<Uint8Array>;
  close(): Promise<void>;
}

/** What a leader puts into an entry. */
export interface BuiltEntry {
  /** The payloads to replicate: the state changes that the commands made. There is at least one. */
  readonly content: readonly Uint8Array[];
  /** How many of the offered commands it holds, from the first. The rest go into a later entry. */
  readonly includedCount: number;
}

/** Turns proposed commands into the content of entries. Only called on a leader. */
export interface EntryBuilder<Command> {
  /** False while nothing can be built. The node checks again when more has been applied. */
  isReady(): boolean;
  /** The result is always appended at `at`. It must not throw: the node would stop. */
  build(commands: readonly Command[], at: EntryPosition): BuiltEntry;
}

/** The replicated state machine, as consensus sees it. */
export interface StateMachine {
  /** Contiguous committed entries; `done` after their effects are visible. One at a time. */
  apply(entries: readonly Entry[], done: () => void): void;
  /** An image of the state at some applied index. Entries are applied meanwhile. */
  snapshot(): Promise<SnapshotSource>;
  /**
   * Writes a snapshot into a new generation, verifies and syncs it, and resolves to its number.
   * Rejects if the stream is corrupt or cut off.
   */
  receive(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<number>;
  discard(generation: number): Promise<void>;
  /** Switches to a received generation. Called while nothing is being applied. */
  install(meta: SnapshotMeta, generation: number): Promise<void>;
}

/**
 * Messages between nodes. They may get lost, but those on one lane (one of the connections to a
 * peer) arrive in order.
 */
export interface Transport {
  /** Queues messages; those to an unreachable peer are dropped, and `unreachable` is called. */
  send(messages: readonly Message[]): void;
  /** Streams a snapshot; resolves once the receiver confirms that it is durable. */
  sendSnapshot(to: NodeId, source: SnapshotSource): Promise<void>;
  start(receiver: TransportReceiver): void;
}

export interface TransportReceiver {
  message(message: Message): void;
  unreachable(peer: NodeId): void;
  /** The peer's port refused a connection, and its process is known to be gone. */
  refused(peer: NodeId): void;
  /** Resolves when the snapshot is durable here; rejects to make the sender give up. */
  snapshot(from: NodeId, meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void>;
}

/** What an opened log hands to the node that runs on it. */
export interface OpenedLog {
  readonly recovered: Omit<RecoveredState, 'appliedIndex'>;
  readonly recovering: RecoveringInfo | undefined;
  readonly bootId: BootId;
}
