// Assigns target services to lazily started TLS threads, so that a certificate that is slow to
// verify does not delay calls to other targets. A connection cannot move between threads, so the
// target's last handshake decides: fast targets share one thread, and slow ones another. A target
// that is not classified yet gets one of a few other threads, to itself if one is free.

import type { Clock } from '../../../base/ports.ts';
import {
  type ConnectionMessage,
  SocketThread,
  STALL_MS,
  type ThreadEnd,
  type ThreadOptions,
} from '../../threads/index.ts';

export interface ThreadDeps extends ThreadOptions {
  readonly clock: Clock;
}

/**
 * While its TLS thread is busy with other targets, a call's deadline is extended by this much, at
 * most `EXTENSIONS_MAX` times.
 */
export const EXTENSION_MS = 100;
export const EXTENSIONS_MAX = 100;
const UNCLASSIFIED_THREADS = 3;
/** After a stall, the backlog needs this long to clear. */
const AFTER_STALL_MS = 1_000;
const CLASSIFIED_TARGETS_MAX = 4_096;
/** A thread takes about 6 MiB, so all but the shared one exit when idle for this long. */
export const IDLE_EXIT_MS = 60_000;

type HandshakeSpeed = 'quick' | 'slow';

export class TlsThreads {
  readonly #shared: TlsThread;
  readonly #slow: TlsThread;
  readonly #unclassified: readonly TlsThread[];
  readonly #speeds = new Map<string, HandshakeSpeed>();

  constructor(deps: ThreadDeps) {
    const classify = (target: string, speed: HandshakeSpeed | undefined): void => {
      // A target stays classified as slow until one of its handshakes is quick.
      if (speed === undefined && this.#speeds.get(target) === 'slow') return;
      if (this.#speeds.size >= CLASSIFIED_TARGETS_MAX) this.#speeds.clear();
      if (speed === undefined) this.#speeds.delete(target);
      else this.#speeds.set(target, speed);
    };
    this.#shared = new TlsThread(deps, true, classify);
    this.#slow = new TlsThread(deps, false, classify);
    this.#unclassified = Array.from(
      { length: UNCLASSIFIED_THREADS },
      () => new TlsThread(deps, false, classify),
    );
  }

  choose(target: string): SocketThread {
    return this.#choose(target).thread;
  }

  /** Tracks a connection in the thread that was chosen for it. */
  watch(chosen: SocketThread, id: number, target: string, stream: ThreadEnd): void {
    this.#all.find(({ thread }) => thread === chosen)?.watch(id, target, stream);
  }

  get #all(): readonly TlsThread[] {
    return [this.#shared, this.#slow, ...this.#unclassified];
  }

  #choose(target: string): TlsThread {
    const speed = this.#speeds.get(target);
    if (speed !== undefined) return speed === 'quick' ? this.#shared : this.#slow;
    return this.#unclassified.reduce((best, one) =>
      one.loadScore(target) < best.loadScore(target) ? one : best,
    );
  }

  /** Whether the target's calls may be late because their thread is busy with other work. */
  isDelayedLocally(target: string): boolean {
    if (this.#speeds.get(target) === 'slow') return false;
    return [this.#shared, ...this.#unclassified].some((thread) => thread.isDelayedLocally(target));
  }

  async close(): Promise<void> {
    await Promise.all(this.#all.map((thread) => thread.close()));
  }
}

interface TrackedConnection {
  readonly target: string;
  /** The handshake overlapped with another target's, which may be the cause of a stall. */
  overlapped: boolean;
}

class TlsThread {
  readonly thread: SocketThread;
  readonly #deps: ThreadDeps;
  readonly #isShared: boolean;
  readonly #classify: (target: string, speed: HandshakeSpeed | undefined) => void;
  readonly #tracked = new Map<number, TrackedConnection>();
  /** For each target: the number of connections, and those that are still connecting. */
  readonly #counts = new Map<string, number>();
  readonly #opening = new Map<string, Set<TrackedConnection>>();
  #lastStall: { readonly target: string; readonly atMs: number } | undefined;
  #cancelIdleExit: (() => void) | undefined;
  #isClosed = false;

  constructor(
    deps: ThreadDeps,
    isShared: boolean,
    classify: (target: string, speed: HandshakeSpeed | undefined) => void,
  ) {
    this.#deps = deps;
    this.#isShared = isShared;
    this.#classify = classify;
    const onMessage = (message: ConnectionMessage): void => this.#onMessage(message);
    this.thread = new SocketThread(deps, { isShared, onMessage });
  }

  watch(id: number, target: string, stream: ThreadEnd): void {
    this.#cancelIdleExit?.();
    const tracked = { target, overlapped: this.#hasOtherOpening(target) };
    if (tracked.overlapped && !this.#opening.has(target)) {
      for (const others of this.#opening.values())
        for (const other of others) other.overlapped = true;
    }
    this.#tracked.set(id, tracked);
    this.#counts.set(target, (this.#counts.get(target) ?? 0) + 1);
    this.#opening.set(
      target,
      (this.#opening.get(target) ?? new Set<TrackedConnection>()).add(tracked),
    );
    stream.once('close', () => {
      this.#tracked.delete(id);
      this.#opened(tracked);
      const count = (this.#counts.get(target) ?? 0) - 1;
      if (count > 0) this.#counts.set(target, count);
      else this.#counts.delete(target);
      if (this.#tracked.size > 0 || this.#isShared || this.#isClosed) return;
      // The next connection starts the thread again.
      this.#cancelIdleExit = this.#deps.clock.after(IDLE_EXIT_MS, () => void this.thread.close());
    });
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelIdleExit?.();
    return this.thread.close();
  }

  /**
   * The thread with the lowest score gets a new connection. A target's concurrent handshakes stay
   * on one thread.
   */
  loadScore(target: string): number {
    if (this.#opening.has(target)) return -1;
    const others = this.#counts.size - (this.#counts.has(target) ? 1 : 0);
    return (this.#opening.size + (this.#isStalled() ? 1 : 0)) * CLASSIFIED_TARGETS_MAX + others;
  }

  isDelayedLocally(target: string): boolean {
    if (!this.#counts.has(target)) return false;
    if (this.#isStalled() && (this.#hasOtherOpening(target) || !this.#opening.has(target)))
      return true;
    const stall = this.#lastStall;
    if (stall === undefined || stall.target === target) return false;
    return this.#deps.clock.monotonicMs() - stall.atMs < AFTER_STALL_MS;
  }

  #isStalled(): boolean {
    const beat = Atomics.load(this.thread.heartbeat, 0);
    return beat !== 0n && Number(process.hrtime.bigint() - beat) / 1e6 > STALL_MS;
  }

  #hasOtherOpening(target: string): boolean {
    return this.#opening.size > (this.#opening.has(target) ? 1 : 0);
  }

  #opened(tracked: TrackedConnection): void {
    const opening = this.#opening.get(tracked.target);
    opening?.delete(tracked);
    if (opening?.size === 0) this.#opening.delete(tracked.target);
  }

  #onMessage(message: ConnectionMessage): void {
    const tracked = this.#tracked.get(message.id);
    if (message.kind === 'opened' && tracked !== undefined) this.#opened(tracked);
    if (message.kind === 'handshakeEnded') {
      const { target, wasSlow } = message;
      if (wasSlow) this.#lastStall = { target, atMs: this.#deps.clock.monotonicMs() };
      const causedStall = !this.#isShared && tracked?.overlapped !== true;
      if (wasSlow) this.#classify(target, causedStall ? 'slow' : undefined);
      else this.#classify(target, 'quick');
    }
  }
}
