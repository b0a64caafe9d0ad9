// Sends snapshots to nodes that need log entries which were compacted away, and receives them.
//
// Invariants: one snapshot is received or installed at a time. If the Raft core does not accept it,
// it is deleted. While it is being installed, nothing is applied or written, and the `Installed`
// record is in the log before the state machine switches to it (src/engine/DESIGN.md §Storage). A
// node that cannot be reached delays nobody else.

import { backoffMs } from '../../base/backoff.ts';
import { asError } from '../../base/errors.ts';
import type { Cancel, Clock, Fatal, Logger } from '../../base/ports.ts';
import {
  type BootId,
  highestId,
  type LogIndex,
  type NodeId,
  type PeerStatus,
  type RaftEvent,
  type SnapshotMeta,
} from '../core/index.ts';
import type { Applier } from './applier.ts';
import { RaftNodeError } from './errors.ts';
import { LogPin, type LogReading, type PinLimits } from './log-pin.ts';
import type { Persister } from './persister.ts';
import type { LogStorage, SnapshotSource, StateMachine, Transport } from './ports.ts';

export interface SnapshotsDeps {
  readonly log: LogStorage;
  readonly machine: StateMachine;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly fatal: Fatal;
  readonly logger: Logger;
  readonly persister: Persister;
  readonly applier: Applier;
  readonly dispatch: (event: RaftEvent) => void;
  readonly installed: (index: LogIndex) => void;
  readonly limits: PinLimits & { readonly snapshotSendsMax: number };
}

interface OutgoingSnapshot {
  /** The receiver's incarnation number, which grows each time it starts. */
  readonly toBoot: BootId;
  readonly pin: LogPin;
  /** Ends the wait for the stream; the transport ends it when its source is closed. */
  abort: (reason: RaftNodeError) => void;
}

interface ReceivedSnapshot {
  readonly meta: SnapshotMeta;
  /** The number of the state directory in which the snapshot was stored. */
  readonly generation: number;
  state: 'offered' | 'installing';
}

/** Consecutive failed snapshot streams to a node since it last started. */
interface Failures {
  readonly toBoot: BootId;
  readonly count: number;
  readonly untilMs: number;
}

/** Failures retried without delay. Later ones back off, so as not to flood a full disk. */
const FAILURES_BEFORE_BACKOFF = 2;
const BACKOFF_MS_MIN = 1_000;
const BACKOFF_MS_MAX = 60_000;

export class Snapshots {
  readonly #deps: SnapshotsDeps;
  readonly #sending = new Map<NodeId, OutgoingSnapshot>();
  readonly #pins = new Map<NodeId, LogPin>();
  readonly #failures = new Map<NodeId, Failures>();
  #receiving = false;
  #received: ReceivedSnapshot | undefined;
  #stopped = false;

  constructor(deps: SnapshotsDeps) {
    this.#deps = deps;
  }

  get sendingTo(): readonly NodeId[] {
    return [...this.#sending.keys()];
  }

  get receiving(): boolean {
    return this.#receiving || this.#received !== undefined;
  }

  /**
   * Advances the pins, which keep the log entries that a snapshot's receiver will need next
   * (log-pin.ts). Returns the index up to which the log can be compacted.
   */
  advancePins(peers: readonly PeerStatus[]): LogIndex {
    // Sending another snapshot is better than refusing transactions for lack of space.
    if (this.#deps.log.isSpaceLow()) this.#pins.clear();
    let index = Number.MAX_SAFE_INTEGER;
    for (const [to, pin] of this.#pins) {
      const peer = peers.find(({ nodeId }) => nodeId === to);
      const isPinned = peer !== undefined && pin.advance(peer.matchIndex, this.#logReading());
      if (isPinned) index = Math.min(index, pin.index);
      else this.#pins.delete(to);
    }
    return index;
  }

  send(to: NodeId, toBoot: BootId): void {
    const { clock, dispatch, limits, logger } = this.#deps;
    const earlier = this.#sending.get(to);
    if (earlier !== undefined && earlier.toBoot < toBoot) {
      this.#sending.delete(to);
      earlier.abort(receiverRestarted());
    }
    const failures = this.#failures.get(to);
    const isBackingOff = failures?.toBoot === toBoot && clock.monotonicMs() < failures.untilMs;
    // A stream to the same boot of the node may be left over from an earlier term as leader.
    if (isBackingOff || this.#sending.has(to) || this.#sending.size >= limits.snapshotSendsMax) {
      clock.defer(() => dispatch({ kind: 'snapshotSent', to, toBoot, meta: undefined, ok: false }));
      return;
    }
    const sending: OutgoingSnapshot = {
      toBoot,
      pin: new LogPin(this.#logReading(), limits),
      abort: () => undefined,
    };
    this.#sending.set(to, sending);
    this.#pins.set(to, sending.pin);
    logger.info({ to }, 'sending a snapshot');
    this.#stream(to, sending).then(
      (meta) => this.#sent(to, sending, meta, undefined),
      (cause: unknown) => this.#sent(to, sending, undefined, asError(cause)),
    );
  }

  /**
   * Resolves when the snapshot is durable here. The Raft core then decides whether to install it.
   */
  async receive(
    from: NodeId,
    meta: SnapshotMeta,
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<void> {
    const { applier, dispatch, logger, machine } = this.#deps;
    if (this.#stopped) throw new RaftNodeError('stopped', 'the node stops');
    if (this.receiving) {
      throw new RaftNodeError('snapshotBusy', 'another snapshot is being received or installed');
    }
    if (meta.index <= applier.appliedIndex) {
      // The snapshot has nothing new, so it is not read. The core acknowledges what this node
      // already has, so that the sender continues.
      dispatch({ kind: 'snapshotReceived', from, meta });
      return;
    }
    this.#receiving = true;
    try {
      logger.info({ from, index: meta.index, term: meta.term }, 'receiving a snapshot');
      const generation = await machine.receive(meta, chunks);
      this.#received = { meta, generation, state: 'offered' };
    } finally {
      this.#receiving = false;
    }
    dispatch({ kind: 'snapshotReceived', from, meta });
  }

  /** Discards the received snapshot unless the core has accepted it. */
  discardUnlessAccepted(meta: SnapshotMeta): void {
    if (this.#received?.meta === meta && this.#received.state === 'offered') this.discard(meta);
  }

  install(meta: SnapshotMeta): void {
    const received = this.#received;
    if (received === undefined || !samePosition(received.meta, meta)) {
      this.#deps.fatal(new Error('an install of a snapshot that was not received'), {
        index: meta.index,
        term: meta.term,
      });
      return;
    }
    received.state = 'installing';
    const { applier, dispatch, installed, log, logger, machine, persister } = this.#deps;
    const run = async (): Promise<void> => {
      await new Promise<void>((resolve) => {
        persister.barrier(() => log.installed(meta, received.generation), resolve);
        persister.startWriting();
      });
      await machine.install(meta, received.generation);
    };
    applier.install(meta.index, run, () => {
      this.#received = undefined;
      logger.info({ index: meta.index, term: meta.term }, 'installed a snapshot');
      dispatch({ kind: 'snapshotInstalled', meta });
      installed(meta.index);
    });
  }

  discard(meta: SnapshotMeta): void {
    const { logger, machine } = this.#deps;
    const received = this.#received;
    if (received === undefined || !samePosition(received.meta, meta)) return;
    logger.info({ index: meta.index, term: meta.term }, 'discarding a received snapshot');
    machine.discard(received.generation).then(
      () => this.#forget(received),
      (cause: unknown) => {
        // If it cannot be deleted now, the next start deletes it.
        logger.warn({ error: String(cause) }, 'could not delete a discarded snapshot');
        this.#forget(received);
      },
    );
  }

  stop(): void {
    this.#stopped = true;
  }

  #forget(received: ReceivedSnapshot): void {
    if (this.#received === received) this.#received = undefined;
  }

  #logReading(): LogReading {
    const { applier, persister, clock } = this.#deps;
    return {
      appliedIndex: applier.appliedIndex,
      totalBytes: persister.totalBytes,
      nowMs: clock.monotonicMs(),
    };
  }

  async #stream(to: NodeId, sending: OutgoingSnapshot): Promise<SnapshotMeta> {
    const { clock, limits, machine, transport } = this.#deps;
    const source = await machine.snapshot();
    sending.pin.index = source.meta.index;
    let progressAtMs = clock.monotonicMs();
    const watched = watchChunks(source, (bytes) => {
      progressAtMs = clock.monotonicMs();
      sending.pin.chunkSent(bytes);
    });
    let cancel: Cancel | undefined;
    const watchStall = (): void => {
      const remainingMs = progressAtMs + limits.snapshotStallMsMax - clock.monotonicMs();
      if (remainingMs >= 1) cancel = clock.after(remainingMs, watchStall);
      else sending.abort(new RaftNodeError('timeout', 'the snapshot makes no progress'));
    };
    try {
      if (this.#sending.get(to) !== sending) throw receiverRestarted();
      // A snapshot is taken from disk. If a full disk prevents flushes, it may predate the
      // receiver's joining, and is then useless to it.
      if (to > highestId(source.meta.configuration)) {
        throw new RaftNodeError('overloaded', 'the state on disk does not know the new member yet');
      }
      await Promise.race([
        transport.sendSnapshot(to, watched),
        new Promise<never>((_resolve, reject) => {
          sending.abort = reject;
          watchStall();
        }),
      ]);
      return source.meta;
    } finally {
      cancel?.();
      await closeQuietly(source, this.#deps.logger);
    }
  }

  #sent(
    to: NodeId,
    sending: OutgoingSnapshot,
    meta: SnapshotMeta | undefined,
    error: Error | undefined,
  ): void {
    // A stream that another has replaced is not reported to the core.
    const isCurrent = this.#sending.get(to) === sending;
    if (isCurrent) this.#sending.delete(to);
    if (this.#stopped) return;
    if (error === undefined) this.#deps.logger.info({ to, index: meta?.index }, 'snapshot sent');
    else this.#deps.logger.warn({ to, error: error.message }, 'snapshot not sent');
    if (!isCurrent) return;
    if (error === undefined) sending.pin.snapshotSent(this.#deps.clock.monotonicMs());
    else this.#pins.delete(to);
    const { toBoot } = sending;
    if (error === undefined) this.#failures.delete(to);
    else this.#noteFailure(to, toBoot);
    this.#deps.dispatch({ kind: 'snapshotSent', to, toBoot, meta, ok: meta !== undefined });
  }

  #noteFailure(to: NodeId, toBoot: BootId): void {
    const before = this.#failures.get(to);
    const count = before?.toBoot === toBoot ? before.count + 1 : 1;
    const doublings = count - FAILURES_BEFORE_BACKOFF - 1;
    const delayMs = doublings < 0 ? 0 : backoffMs(doublings, BACKOFF_MS_MIN, BACKOFF_MS_MAX);
    this.#failures.set(to, { toBoot, count, untilMs: this.#deps.clock.monotonicMs() + delayMs });
  }
}

function watchChunks(source: SnapshotSource, onChunk: (bytes: number) => void): SnapshotSource {
  return {
    meta: source.meta,
    close: () => source.close(),
    async *chunks() {
      for await (const chunk of source.chunks()) {
        onChunk(chunk.length);
        yield chunk;
      }
    },
  };
}

function receiverRestarted(): RaftNodeError {
  return new RaftNodeError('receiverRestarted', 'the receiver has restarted');
}

function samePosition(a: SnapshotMeta, b: SnapshotMeta): boolean {
  return a.index === b.index && a.term === b.term;
}

async function closeQuietly(source: SnapshotSource, logger: Logger): Promise<void> {
  try {
    await source.close();
  } catch (cause) {
    logger.warn({ error: String(cause) }, 'could not close a snapshot');
  }
}
