// A growable byte buffer. It copies what is appended, because a slice would keep the socket's whole
// read buffer alive, and many small slices take a hundred times their size in memory.

const NO_BYTES: Buffer = Buffer.alloc(0);

export class ByteBuffer {
  /** Replaced when it grows. Only the first `length` bytes are set. */
  bytes = NO_BYTES;
  length = 0;
  readonly #capacityMin: number;

  constructor(capacityMin = 0) {
    this.#capacityMin = capacityMin;
  }

  /** Ensures capacity for `count` more bytes, and returns `bytes`. */
  reserve(count: number): Buffer {
    const { bytes, length } = this;
    if (length + count <= bytes.length) return bytes;
    this.bytes = Buffer.allocUnsafe(Math.max(length + count, 2 * length, this.#capacityMin));
    if (length > 0) bytes.copy(this.bytes, 0, 0, length);
    return this.bytes;
  }

  append(more: Uint8Array): void {
    this.reserve(more.length).set(more, this.length);
    this.length += more.length;
  }

  /** Hands the bytes over, and holds no memory afterwards. */
  take(): Buffer {
    const { bytes, length } = this;
    this.bytes = NO_BYTES;
    this.length = 0;
    return length === bytes.length ? bytes : bytes.subarray(0, length);
  }
}
