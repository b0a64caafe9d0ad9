// The main thread's handle on a worker thread that does TLS with services (socket-thread.ts).
//
// Invariants: if the thread ends, all its connections break. A stuck thread is treated as ended.

import { Worker } from 'node:worker_threads';
import { asError } from '../../base/errors.ts';
import { withHangTimeout } from '../../base/hung-calls.ts';
import {
  batchingSender,
  type ConnectionMessage,
  type FromThread,
  type ThreadData,
  type ToThread,
} from './messages.ts';
import { CHECK_MS, STUCK_MS, stateOf, Watchdog } from './watchdog.ts';
import type { WriteGate } from './write-gate.ts';

export interface ThreadOptions {
  readonly sendDelayMsMax: number;
  /**
   * Tells the thread whether this leader may still send requests to services. Without it, the
   * thread drops only requests that have waited longer than `sendDelayMsMax`.
   */
  readonly gate?: WriteGate | undefined;
  /** The trusted CAs in PEM. Defaults to those of Node. */
  readonly trustedCas?: string | undefined;
  /** Overrides the built script. */
  readonly threadFile?: URL | undefined;
}

export interface ThreadOwner {
  /** Whether this is the thread shared by all target services whose TLS handshakes are quick. */
  readonly isShared: boolean;
  /** Gets every message of a connection except `read`, before the connection does. */
  readonly onMessage: (message: ConnectionMessage) => void;
}

/** The main thread's end of a connection. */
export interface ThreadEnd {
  onMessage(message: ConnectionMessage): void;
  destroy(error: Error): unknown;
  once(event: 'close', closed: () => void): unknown;
}

interface RunningThread {
  readonly worker: Worker;
  readonly send: (message: ToThread) => void;
  /** The kernel's id of the thread, which it sets when it has started. */
  readonly taskId: Int32Array;
  readonly watchdog: Watchdog;
  readonly checks: NodeJS.Timeout;
  isProbed: boolean;
}

const THREAD_FILE = new URL('./socket-thread.js', import.meta.url);
const TERMINATE_MS_MAX = 1_000;
/** Threads that hang in a system call cannot be ended. Beyond this many, the process exits. */
const HUNG_MAX = 3;

let hungCount = 0;

export class SocketThread {
  /**
   * The thread's heartbeat during TLS handshakes: when it last ran, in nanoseconds. Otherwise 0.
   */
  readonly heartbeat = new BigInt64Array(new SharedArrayBuffer(8));
  readonly #options: ThreadOptions;
  readonly #owner: ThreadOwner;
  readonly #ends = new Map<number, ThreadEnd>();
  #lastId = 0;
  #running: RunningThread | undefined;

  constructor(options: ThreadOptions, owner: ThreadOwner) {
    this.#options = options;
    this.#owner = owner;
  }

  get policyVersion(): number {
    return this.#options.gate?.policyVersion ?? 0;
  }

  /** The id for a new connection. */
  nextId(): number {
    this.#lastId += 1;
    return this.#lastId;
  }

  add(id: number, end: ThreadEnd): void {
    this.#ends.set(id, end);
    end.once('close', () => this.#ends.delete(id));
  }

  /**
   * A new connection starts the thread, also after the thread has ended.
   * @throws where the system allows no further thread
   */
  send(message: ToThread): void {
    if (message.kind === 'open') this.#running ??= this.#run();
    this.#running?.send(message);
  }

  async close(): Promise<void> {
    this.#destroyConnections(new Error('closed'));
    const running = this.#running;
    this.#running = undefined;
    if (running !== undefined) await terminate(running);
  }

  #run(): RunningThread {
    const { threadFile = THREAD_FILE, trustedCas, sendDelayMsMax, gate } = this.#options;
    const taskId = new Int32Array(new SharedArrayBuffer(4));
    const workerData: ThreadData = {
      taskId,
      gate: gate?.memory,
      trustedCas,
      sendDelayMsMax,
      heartbeat: this.heartbeat,
      isShared: this.#owner.isShared,
    };
    const worker = new Worker(threadFile, { workerData, name: 'TLS' });
    const running: RunningThread = {
      worker,
      taskId,
      watchdog: new Watchdog(),
      checks: setInterval(() => this.#check(running), CHECK_MS).unref(),
      isProbed: false,
      send: batchingSender(worker, (flush) => process.nextTick(flush)),
    };
    worker.on('message', (messages: readonly FromThread[]) => {
      running.watchdog.reset();
      for (const message of messages) {
        if (message.kind === 'alive') running.isProbed = false;
        else if (this.#running === running) this.#onMessage(message);
      }
    });
    worker.unref();
    let cause = new Error('the thread for TLS has ended');
    worker.on('error', (error: unknown) => {
      cause = asError(error);
    });
    worker.on('exit', () => {
      if (this.#running === running) this.#forget(running, cause);
    });
    return running;
  }

  #check(running: RunningThread): void {
    if (!running.isProbed) {
      running.isProbed = true;
      running.send({ kind: 'probe' });
    } else if (running.watchdog.isStuck(stateOf(Atomics.load(running.taskId, 0)))) {
      const cause = new Error(`the thread for TLS was stuck for ${STUCK_MS} ms`);
      const terminated = terminate(running);
      this.#forget(running, cause);
      void terminated.then(() => {
        if (hungCount > HUNG_MAX) throw Object.assign(cause, { code: 'THREAD_ENDED' });
      });
    }
  }

  #forget(running: RunningThread, cause: Error): void {
    clearInterval(running.checks);
    this.#running = undefined;
    Atomics.store(this.heartbeat, 0, 0n);
    this.#destroyConnections(cause);
  }

  #onMessage(message: ConnectionMessage): void {
    if (message.kind !== 'read') this.#owner.onMessage(message);
    this.#ends.get(message.id)?.onMessage(message);
  }

  #destroyConnections(error: Error): void {
    for (const end of this.#ends.values()) end.destroy(error);
  }
}

/** Gives up on a thread that hangs in a system call. `exitProcess` then does not wait for it. */
async function terminate({ worker, checks }: RunningThread): Promise<void> {
  clearInterval(checks);
  const resource = `thread ${worker.threadId}`;
  const ended = worker.terminate();
  try {
    await withHangTimeout(resource, TERMINATE_MS_MAX, () => ended);
  } catch {
    hungCount += 1;
    void ended.then(() => {
      hungCount -= 1;
    });
  }
}
