// A single-producer, single-consumer ring buffer of short records in shared memory. A record is a
// few numbers and some bytes. It costs a tenth of a `postMessage`.

import { assertThat } from '../../raft/index.ts';

/** The largest payload of a record. */
export const RECORD_BYTES_MAX = 16 * 1024;
export const RECORD_NUMBERS = 5;

/** A power of two, so that the counters may overflow. */
const DATA_BYTES = 256 * 1024;
/** A record's header: the payload length, then the numbers. */
const HEAD_BYTES = 8 * (1 + RECORD_NUMBERS);
/** Written in place of a length when the next record is at the start of the buffer. */
const WRAPS = -1;

/** The indexes of the shared atomics, each in a cache line of its own. */
const WRITTEN = 0;
const TAKEN = 16;
const AWAKE = 32;
const CELLS_BYTES = 192;

/** `position` is where both counters start, a multiple of 8. Tests start near an overflow. */
export function ringMemory(position = 0): SharedArrayBuffer {
  const memory = new SharedArrayBuffer(CELLS_BYTES + DATA_BYTES);
  const cells = new Int32Array(memory);
  cells[WRITTEN] = position;
  cells[TAKEN] = position;
  return memory;
}

/** One end of the ring: a thread either puts or takes. */
export class Ring {
  /** The numbers of the record to put, or of the one that `peek` has found. */
  readonly numbers = new Float64Array(RECORD_NUMBERS);
  readonly #cells: Int32Array;
  readonly #words: Float64Array;
  readonly #bytes: Buffer;
  /** This end's position: the total bytes written or read, modulo 2^32. */
  #count: number;

  constructor(memory: SharedArrayBuffer) {
    this.#cells = new Int32Array(memory, 0, CELLS_BYTES / 4);
    this.#words = new Float64Array(memory, CELLS_BYTES);
    this.#bytes = Buffer.from(memory, CELLS_BYTES);
    this.#count = Atomics.load(this.#cells, TAKEN);
  }

  /** The writer's position: the end of the records that were put so far. */
  get end(): number {
    return Atomics.load(this.#cells, WRITTEN);
  }

  /** Returns false if the record is too long, or the ring is full. */
  put(bytes: Uint8Array): boolean {
    if (bytes.length > RECORD_BYTES_MAX) return false;
    const size = sizeOf(bytes.length);
    let at = this.#count & (DATA_BYTES - 1);
    const skipped = at + size > DATA_BYTES ? DATA_BYTES - at : 0;
    const used = (this.#count - Atomics.load(this.#cells, TAKEN)) | 0;
    if (used + skipped + size > DATA_BYTES) return false;
    if (skipped > 0) {
      this.#words[at / 8] = WRAPS;
      at = 0;
    }
    const word = at / 8;
    this.#words[word] = bytes.length;
    for (let i = 0; i < RECORD_NUMBERS; i += 1) this.#words[word + 1 + i] = this.numbers[i] ?? 0;
    this.#bytes.set(bytes, at + HEAD_BYTES);
    this.#count = (this.#count + skipped + size) | 0;
    Atomics.store(this.#cells, WRITTEN, this.#count);
    return true;
  }

  /** Reads the numbers of the next record. False if there is none before `end`. */
  peek(end: number): boolean {
    if (this.#count === end) return false;
    let at = this.#count & (DATA_BYTES - 1);
    if (this.#words[at / 8] === WRAPS) {
      this.#count = (this.#count + DATA_BYTES - at) | 0;
      at = 0;
    }
    const word = at / 8;
    for (let i = 0; i < RECORD_NUMBERS; i += 1) this.numbers[i] = this.#words[word + 1 + i] ?? 0;
    return true;
  }

  /** Removes the record that `peek` has found, and returns a copy of its bytes. */
  take(): Buffer {
    const at = this.#count & (DATA_BYTES - 1);
    const length = this.#words[at / 8] ?? 0;
    // A wrong length would hand one connection's bytes to another.
    const size = sizeOf(length);
    assertThat(
      length >= 0 && length <= RECORD_BYTES_MAX && at + size <= DATA_BYTES,
      'a record lies within the ring',
    );
    assertThat(size <= ((this.end - this.#count) | 0), 'only written records are taken');
    const bytes = Buffer.allocUnsafe(length);
    this.#bytes.copy(bytes, 0, at + HEAD_BYTES, at + HEAD_BYTES + length);
    this.#count = (this.#count + size) | 0;
    Atomics.store(this.#cells, TAKEN, this.#count);
    return bytes;
  }

  /** Sets whether the reader will poll again without a wake-up. Returns the previous value. */
  setAwake(isAwake: boolean): boolean {
    return Atomics.exchange(this.#cells, AWAKE, isAwake ? 1 : 0) === 1;
  }
}

function sizeOf(length: number): number {
  return HEAD_BYTES + ((length + 7) & ~7);
}
