// Messages between two threads. The frequent ones travel as records in a shared-memory ring buffer,
// and wake the other thread only if it has run out of work. The others use `postMessage`, as do
// those for which the ring has no space.
//
// Invariant: messages arrive once and in order, whichever way they take. For that, each record
// carries the count of messages posted before it.

import { performance } from 'node:perf_hooks';
import type { MessagePort, Worker } from 'node:worker_threads';
import { Ring } from './ring.ts';

/**
 * Converts frequent messages to ring records, each a few numbers and some bytes. `numbers[0]` is
 * reserved for the channel.
 */
export interface Codec<Message> {
  /** Sets the numbers and returns the bytes. Returns undefined if the message must be posted. */
  pack(message: Message, numbers: Float64Array): Uint8Array | undefined;
  unpack(numbers: Float64Array, bytes: Buffer): Message;
}

type Port = MessagePort | Worker;

/**
 * After delivering for this long, the receiver yields, so that a burst delays no Raft heartbeat.
 */
const SLICE_MS_MAX = 5;

export class Sender<Message extends object> {
  readonly #port: Port;
  readonly #ring: Ring;
  readonly #codec: Codec<Message>;
  readonly #later: (wake: () => void) => unknown;
  #postedCount = 0;
  #willWake = false;

  /** `later` runs its argument when this thread has sent all that it has for now. */
  constructor(
    port: Port,
    memory: SharedArrayBuffer,
    codec: Codec<Message>,
    later: (wake: () => void) => unknown,
  ) {
    this.#port = port;
    this.#ring = new Ring(memory);
    this.#codec = codec;
    this.#later = later;
  }

  /** The message's bytes are copied. */
  send(message: Message): void {
    const { numbers } = this.#ring;
    numbers[0] = this.#postedCount;
    const bytes = this.#codec.pack(message, numbers);
    if (bytes === undefined || !this.#ring.put(bytes)) {
      this.#post(message);
    } else if (!this.#willWake) {
      this.#willWake = true;
      this.#later(this.#wake);
    }
  }

  #post(message: Message): void {
    if ('bytes' in message && message.bytes instanceof Uint8Array) {
      // Copies the bytes: their buffer may hold other data as well, and would be cloned whole.
      const bytes = new Uint8Array(message.bytes);
      this.#port.postMessage({ ...message, bytes }, [bytes.buffer]);
    } else this.#port.postMessage(message, []);
    this.#postedCount += 1;
  }

  readonly #wake = (): void => {
    this.#willWake = false;
    if (!this.#ring.setAwake(true)) this.#port.postMessage(null, []);
  };
}

export class Receiver<Message extends object> {
  /** True if messages are left that the last delivery had no time for. */
  isBehind = false;
  readonly #ring: Ring;
  readonly #codec: Codec<Message>;
  readonly #onMessage: (message: Message) => void;
  readonly #posted: Message[] = [];
  #receivedPostedCount = 0;
  #isPolling = false;

  constructor(
    port: Port,
    memory: SharedArrayBuffer,
    codec: Codec<Message>,
    onMessage: (message: Message) => void,
  ) {
    this.#ring = new Ring(memory);
    this.#codec = codec;
    this.#onMessage = onMessage;
    port.on('message', (message: Message | null) => {
      if (message !== null) this.#posted.push(message);
      if (this.#isPolling) return;
      this.#keepPolling();
      this.#deliver();
    });
  }

  #keepPolling(): void {
    this.#isPolling = true;
    this.#ring.setAwake(true);
    setImmediate(this.#poll);
  }

  readonly #poll = (): void => {
    if (this.#deliver()) {
      setImmediate(this.#poll);
      return;
    }
    this.#isPolling = false;
    this.#ring.setAwake(false);
    // The sender may have seen this thread as still awake, and sent no wake-up.
    if (this.#hasRecord(this.#ring.end)) this.#keepPolling();
  };

  /** Returns whether anything was delivered. */
  #deliver(): boolean {
    const { end, numbers } = this.#ring;
    const untilMs = performance.now() + SLICE_MS_MAX;
    this.isBehind = false;
    for (let count = 0; ; count += 1) {
      if (this.#hasRecord(end)) this.#onMessage(this.#codec.unpack(numbers, this.#ring.take()));
      else {
        const message = this.#posted.shift();
        if (message === undefined) return count > 0;
        this.#receivedPostedCount += 1;
        this.#onMessage(message);
      }
      this.isBehind = performance.now() >= untilMs;
      if (this.isBehind) return true;
    }
  }

  /** Whether the next message in order is in the ring, and not a posted one. */
  #hasRecord(end: number): boolean {
    return this.#ring.peek(end) && (this.#ring.numbers[0] ?? 0) <= this.#receivedPostedCount;
  }
}
