// Runs merges of history files in a worker thread of low priority (thread-main.ts). The thread
// starts with a job, and ends when it has been idle for a while.
//
// Invariants: every job settles within `JOB_MS_MAX`, whatever the thread does. There is at most one
// thread, even if it cannot be ended.

import { Worker } from 'node:worker_threads';
import { messageOf } from '../../base/errors.ts';
import type { Cancel, Clock, Logger } from '../../base/ports.ts';
import type { FileEntry, MergeJob, Merger } from '../../engine/history/index.ts';

const THREAD_FILE = new URL('./thread-main.js', import.meta.url);
/** Longer than the time between the merges of a busy node, which so keeps its compiled code. */
export const IDLE_MS_MAX = 30_000;
/** A flush adds a file every second, so this bounds the files that pile up behind a merge. */
export const JOB_MS_MAX = 30_000;
/** How long jobs are declined after a failure, so that the main thread can catch up. */
export const FAILURE_PAUSE_MS = 300_000;
/** A merge keeps few objects alive. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 4 };

export interface MergeThreadDeps {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'warn'>;
  /** Overrides the built script. */
  readonly threadFile?: URL;
}

export class MergeThread implements Merger {
  readonly #deps: MergeThreadDeps;
  /** Set until the thread has exited. */
  #worker: Worker | undefined;
  #isEnding = false;
  #settle: ((entry: FileEntry | undefined) => void) | undefined;
  /** Cancels the job's deadline, or the idle timeout. */
  #cancelTimer: Cancel | undefined;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(deps: MergeThreadDeps) {
    this.#deps = deps;
  }

  get isAvailable(): boolean {
    const isPaused = this.#deps.clock.monotonicMs() < this.#pausedUntilMs;
    return !isPaused && !this.#isEnding && this.#settle === undefined;
  }

  get isRunning(): boolean {
    return this.#worker !== undefined;
  }

  merge(job: MergeJob): Promise<FileEntry | undefined> {
    if (!this.isAvailable) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      this.#settle = resolve;
      this.#after(JOB_MS_MAX, () => this.#fail(`no result within ${JOB_MS_MAX} ms`));
      try {
        this.#worker ??= this.#start();
        this.#worker.postMessage(job);
      } catch (error) {
        this.#fail(messageOf(error));
      }
    });
  }

  cancel(): void {
    this.#cancelTimer?.();
    this.#finish(undefined);
    if (this.#worker === undefined) return;
    this.#isEnding = true;
    // Not awaited: a starved thread is also slow to end.
    void this.#worker.terminate();
  }

  #start(): Worker {
    const { threadFile = THREAD_FILE } = this.#deps;
    const worker = new Worker(threadFile, { name: 'merge', resourceLimits: RESOURCE_LIMITS });
    let reason = 'it has exited';
    worker.on('message', (entry: FileEntry) => {
      if (this.#isEnding) return;
      this.#after(IDLE_MS_MAX, () => this.cancel());
      this.#finish(entry);
    });
    worker.on('error', (error: unknown) => {
      reason = messageOf(error);
    });
    worker.on('exit', () => {
      this.#worker = undefined;
      if (!this.#isEnding) this.#fail(reason);
      this.#isEnding = false;
    });
    return worker;
  }

  #fail(error: string): void {
    const { clock, logger } = this.#deps;
    logger.warn({ error }, 'the merge thread has failed; the main thread merges for a while');
    this.#pausedUntilMs = clock.monotonicMs() + FAILURE_PAUSE_MS;
    this.cancel();
  }

  #finish(entry: FileEntry | undefined): void {
    this.#settle?.(entry);
    this.#settle = undefined;
  }

  #after(delayMs: number, run: () => void): void {
    this.#cancelTimer?.();
    this.#cancelTimer = this.#deps.clock.after(delayMs, run);
  }
}
