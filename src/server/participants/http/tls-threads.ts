// Assigns targets to lazily started TLS threads, so that slow certificates do not delay others. A
// connection cannot move, so the target's last handshake decides: fast ones share a thread, and so
// do slow ones. Unknown targets get their own thread while one is free.

import { Worker } from 'node:worker_threads';
import { asError } from '../../../base/errors.ts';
import type { Clock } from '../../../base/ports.ts';
import type { FromThread, ThreadData, ToThread } from '../../threads/socket-thread.ts';

export interface ThreadParts {
  readonly clock: Clock;
  readonly sendDelayMsMax: number;
  /** PEM text; undefined: those of Node. */
  readonly authorities?: string;
  /** The script of the worker threads. */
  readonly threadFile?: URL;
}

export const UNTAKEN_BYTES_MAX = 64 * 1024;
export const LONG_WRITE_BYTES = 16 * 1024;
/** The extension of a call's deadline, and its limit, while its TLS thread is busy with others. */
export const EXTENSION_MS = 100;
export const EXTENSIONS_MAX = 100;
const THREAD_FILE = new URL('../../threads/socket-thread.js', import.meta.url);
const TRIAL_THREADS = 3;
const STALL_MS = 100;
/** After a stall, what waited for it needs some time to be done. */
const AFTER_STALL_MS = 1_000;
const VERDICTS_MAX = 4_096;

interface Stream {
  hear(message: FromThread): void;
  destroy(error: Error): unknown;
  once(event: 'close', closed: () => void): unknown;
}

type Verdict = 'quick' | 'slow';

export class TlsThreads {
  readonly #shared: TlsThread;
  readonly #slow: TlsThread;
  readonly #trials: readonly TlsThread[];
  readonly #verdicts = new Map<string, Verdict>();

  constructor(parts: ThreadParts) {
    const judged = (target: string, verdict: Verdict | undefined): void => {
      // Among the slow ones, it takes a quick handshake to be cleared.
      if (verdict === undefined && this.#verdicts.get(target) === 'slow') return;
      if (this.#verdicts.size >= VERDICTS_MAX) this.#verdicts.clear();
      if (verdict === undefined) this.#verdicts.delete(target);
      else this.#verdicts.set(target, verdict);
    };
    this.#shared = new TlsThread(parts, true, judged);
    this.#slow = new TlsThread(parts, false, judged);
    this.#trials = Array.from({ length: TRIAL_THREADS }, () => new TlsThread(parts, false, judged));
  }

  choose(target: string): TlsThread {
    const verdict = this.#verdicts.get(target);
    if (verdict !== undefined) return verdict === 'quick' ? this.#shared : this.#slow;
    return this.#trials.reduce((best, one) =>
      one.crowding(target) < best.crowding(target) ? one : best,
    );
  }

  isHeldUp(target: string): boolean {
    if (this.#verdicts.get(target) === 'slow') return false;
    return [this.#shared, ...this.#trials].some((thread) => thread.isHeldUp(target));
  }

  async close(): Promise<void> {
    await Promise.all([this.#shared, this.#slow, ...this.#trials].map((thread) => thread.close()));
  }
}

interface Served {
  readonly target: string;
  readonly stream: Stream;
  /** Its handshake overlapped with one of another target, so a stall may be that one's fault. */
  hadCompany: boolean;
}

class TlsThread {
  readonly #parts: ThreadParts;
  readonly #isShared: boolean;
  readonly #judged: (target: string, verdict: Verdict | undefined) => void;
  readonly #served = new Map<number, Served>();
  /** By target: the number of its connections, and those that do not stand yet. */
  readonly #counts = new Map<string, number>();
  readonly #opening = new Map<string, Set<Served>>();
  readonly #pulse = new BigInt64Array(new SharedArrayBuffer(8));
  #lastStall: { readonly target: string; readonly atMs: number } | undefined;
  #worker: Worker | undefined;

  constructor(
    parts: ThreadParts,
    isShared: boolean,
    judged: (target: string, verdict: Verdict | undefined) => void,
  ) {
    this.#parts = parts;
    this.#isShared = isShared;
    this.#judged = judged;
  }

  add(id: number, target: string, stream: Stream): void {
    const served = { target, stream, hadCompany: this.#hasOtherOpening(target) };
    if (served.hadCompany && !this.#opening.has(target)) {
      for (const others of this.#opening.values())
        for (const other of others) other.hadCompany = true;
    }
    this.#served.set(id, served);
    this.#counts.set(target, (this.#counts.get(target) ?? 0) + 1);
    this.#opening.set(target, (this.#opening.get(target) ?? new Set<Served>()).add(served));
    stream.once('close', () => {
      this.#served.delete(id);
      this.#opened(served);
      const count = (this.#counts.get(target) ?? 0) - 1;
      if (count > 0) this.#counts.set(target, count);
      else this.#counts.delete(target);
    });
  }

  /** How much a new connection would share this thread. A target keeps to one thread. */
  crowding(target: string): number {
    if (this.#opening.has(target)) return -1;
    const others = this.#counts.size - (this.#counts.has(target) ? 1 : 0);
    return (this.#opening.size + (this.#isStalled() ? 1 : 0)) * VERDICTS_MAX + others;
  }

  isHeldUp(target: string): boolean {
    if (!this.#counts.has(target)) return false;
    if (this.#isStalled() && (this.#hasOtherOpening(target) || !this.#opening.has(target)))
      return true;
    const stall = this.#lastStall;
    if (stall === undefined || stall.target === target) return false;
    return this.#parts.clock.monotonicMs() - stall.atMs < AFTER_STALL_MS;
  }

  tell(message: ToThread): void {
    if (message.kind === 'open') this.#worker ??= this.#start();
    this.#worker?.postMessage(message, message.kind === 'write' ? [message.bytes.buffer] : []);
  }

  async close(): Promise<void> {
    this.#breakAll(new Error('closed'));
    const worker = this.#worker;
    this.#worker = undefined;
    await worker?.terminate();
  }

  #isStalled(): boolean {
    const beat = Atomics.load(this.#pulse, 0);
    return beat !== 0n && Number(process.hrtime.bigint() - beat) / 1e6 > STALL_MS;
  }

  #hasOtherOpening(target: string): boolean {
    return this.#opening.size > (this.#opening.has(target) ? 1 : 0);
  }

  #opened(served: Served): void {
    const opening = this.#opening.get(served.target);
    opening?.delete(served);
    if (opening?.size === 0) this.#opening.delete(served.target);
  }

  #hear(message: FromThread): void {
    const served = this.#served.get(message.id);
    if (message.kind === 'opened' && served !== undefined) this.#opened(served);
    if (message.kind === 'checked') {
      const { target, wasSlow } = message;
      if (wasSlow) this.#lastStall = { target, atMs: this.#parts.clock.monotonicMs() };
      const isToBlame = !this.#isShared && served?.hadCompany !== true;
      if (wasSlow) this.#judged(target, isToBlame ? 'slow' : undefined);
      else this.#judged(target, 'quick');
    }
    served?.stream.hear(message);
  }

  #start(): Worker {
    const { threadFile = THREAD_FILE, authorities, sendDelayMsMax } = this.#parts;
    const workerData: ThreadData = {
      authorities,
      untakenBytesMax: UNTAKEN_BYTES_MAX,
      longWriteBytes: LONG_WRITE_BYTES,
      sendDelayMsMax,
      stallMs: STALL_MS,
      pulse: this.#pulse,
      isShared: this.#isShared,
    };
    const worker = new Worker(threadFile, { workerData, name: 'tls' });
    worker.on('message', (message: FromThread) => this.#hear(message));
    worker.unref();
    let cause = new Error('the thread for TLS has ended');
    worker.on('error', (error: unknown) => {
      cause = asError(error);
    });
    worker.on('exit', () => {
      if (this.#worker !== worker) return;
      // The next connection starts another one.
      this.#worker = undefined;
      Atomics.store(this.#pulse, 0, 0n);
      this.#breakAll(cause);
    });
    return worker;
  }

  #breakAll(error: Error): void {
    for (const { stream } of this.#served.values()) stream.destroy(error);
  }
}
