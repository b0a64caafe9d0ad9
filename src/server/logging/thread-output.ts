// Writes a log file from a worker thread, because the log's file system may hang while that of the
// data is healthy. Invariants, as in direct-output.ts: no write throws or blocks, and each line is
// written or counted as dropped. pino's transport has no such bound: while its output hangs, it keeps
// every line in memory.

import { Worker } from 'node:worker_threads';
import { BACKLOG_BYTES_MAX, EXIT_WAIT_MS_MAX, type LogOutput } from './direct-output.ts';

/** Indexes of the counters that both threads share. */
const BACKLOG_BYTES = 0;
const DROPPED = 1;
const IS_WRITING = 2;

/** How long the exit waits for a thread that makes progress or is still starting. */
const DRAIN_MS_MAX = 5_000;

/** The thread's code is a string, so that it needs no bundle of its own. */
const THREAD_SOURCE = `
const { parentPort, workerData: { descriptor, counters } } = require('node:worker_threads');
const { writeSync } = require('node:fs');
let isTorn = false;
parentPort.on('message', (line) => {
  const bytes = Buffer.from(isTorn ? '\\n' + line : line);
  let at = 0;
  Atomics.store(counters, ${IS_WRITING}, 1);
  try {
    while (at < bytes.length) at += writeSync(descriptor, bytes, at);
  } catch {
    Atomics.add(counters, ${DROPPED}, 1);
  }
  Atomics.store(counters, ${IS_WRITING}, 0);
  if (at > 0) isTorn = bytes[at - 1] !== 10;
  Atomics.sub(counters, ${BACKLOG_BYTES}, Buffer.byteLength(line));
});`;

export class ThreadOutput implements LogOutput {
  readonly #counters = new Int32Array(new SharedArrayBuffer(12));
  readonly #worker: Worker;

  constructor(descriptor: number) {
    const workerData = { descriptor, counters: this.#counters };
    this.#worker = new Worker(THREAD_SOURCE, { eval: true, workerData, name: 'log' });
    // Without the thread, the backlog fills, and lines are counted as dropped.
    this.#worker.on('error', () => undefined).unref();
    // This handler must run after those of direct-output.ts, because it may kill the process.
    process.on('exit', () => this.#flushAtExit());
  }

  write(line: string): void {
    const bytes = Buffer.byteLength(line);
    // Error lines may use twice the backlog, because they explain an exit.
    const bytesMax = (line.startsWith('{"level":"error"') ? 2 : 1) * BACKLOG_BYTES_MAX;
    if (Atomics.load(this.#counters, BACKLOG_BYTES) + bytes > bytesMax) {
      Atomics.add(this.#counters, DROPPED, 1);
      return;
    }
    Atomics.add(this.#counters, BACKLOG_BYTES, bytes);
    this.#worker.postMessage(line);
  }

  droppedCount(): number {
    return Atomics.load(this.#counters, DROPPED) >>> 0;
  }

  #flushAtExit(): void {
    const counters = this.#counters;
    const untilMs = performance.now() + DRAIN_MS_MAX;
    let remainingBytes = Atomics.load(counters, BACKLOG_BYTES);
    let movedAtMs = performance.now();
    while (remainingBytes > 0 && performance.now() < untilMs) {
      Atomics.wait(counters, BACKLOG_BYTES, remainingBytes, 1);
      const before = remainingBytes;
      remainingBytes = Atomics.load(counters, BACKLOG_BYTES);
      if (remainingBytes !== before || Atomics.load(counters, IS_WRITING) === 0) {
        movedAtMs = performance.now();
      } else if (performance.now() - movedAtMs >= EXIT_WAIT_MS_MAX) {
        // Node would wait for the thread forever.
        process.kill(process.pid, 'SIGKILL');
      }
    }
  }
}
