// Connections that send much which belongs to no call: closed, because taking it apart makes all others wait (P8).
//
// Owns: how many bytes of a connection no call explains. Does not own: the content of calls
// (bytes-under-way.ts), which connection makes room for a new one (listening.ts).
//
// HTTP/2 has frames that a server may ignore, of 9 bytes each. Node takes them apart without telling anybody, ten
// million a second, and does nothing else meanwhile. The only trace is the number of bytes that it has read.

/**
 * At full speed, twenty such connections are closed at the first look. Rarer looks let more of it arrive, which is then
 * taken apart before the next one.
 */
const LOOK_MS = 100;
/** A client that reads a hundred megabytes a second, and says so after every frame, sends half of this. */
const EMPTY_BYTES_PER_LOOK = 32 * 1024;
/** How much may come beyond that. */
const EMPTY_BYTES_MAX = 256 * 1024;
/** What a client may have sent of a call before it learns that the call was refused. */
const WINDOW_BYTES = 64 * 1024;

/** What is needed of a socket. */
interface Watched {
  readonly bytesRead: number;
  destroy(): unknown;
  once(event: 'close', closed: () => void): unknown;
}

interface Traffic {
  /** Below TLS, whose records can be empty as well. */
  readonly wire: Watched;
  /** Until the last look. */
  readBytes: number;
  /** Since the last look: what belongs to calls. */
  callBytes: number;
  /** What no call explains, less what is allowed. */
  emptyBytes: number;
}

export class EmptyFrames {
  readonly #headerBytesMax: number;
  readonly #all = new Map<Watched, Traffic>();
  #timer: NodeJS.Timeout | undefined;

  constructor(headerBytesMax: number) {
    this.#headerBytesMax = headerBytesMax;
  }

  watch(socket: Watched, wire = socket): void {
    this.#all.set(socket, { wire, readBytes: wire.bytesRead, callBytes: 0, emptyBytes: 0 });
    socket.once('close', () => {
      this.#all.delete(socket);
      if (this.#all.size > 0) return;
      clearInterval(this.#timer);
      this.#timer = undefined;
    });
    this.#timer ??= setInterval(() => this.look(), LOOK_MS).unref();
  }

  /**
   * Every call explains the longest headers there may be, and with them the frames that its answer needs. A client
   * that fills this up with empty frames gains little: the call itself costs about as much.
   */
  callBegan(socket: Watched): void {
    this.contentArrived(socket, this.#headerBytesMax);
  }

  /** The rest of its content is on its way, and nobody is told when it arrives. */
  callCutShort(socket: Watched): void {
    this.contentArrived(socket, WINDOW_BYTES);
  }

  contentArrived(socket: Watched, bytes: number): void {
    const traffic = this.#all.get(socket);
    if (traffic !== undefined) traffic.callBytes += bytes;
  }

  /** Closes those that have sent too much. The timer calls it. */
  look(): void {
    for (const [socket, traffic] of this.#all) {
      const { bytesRead } = traffic.wire;
      const explainedBytes = traffic.callBytes + EMPTY_BYTES_PER_LOOK;
      const emptyBytes = traffic.emptyBytes + bytesRead - traffic.readBytes - explainedBytes;
      traffic.readBytes = bytesRead;
      traffic.callBytes = 0;
      traffic.emptyBytes = Math.max(0, emptyBytes);
      if (emptyBytes > EMPTY_BYTES_MAX) socket.destroy();
    }
  }
}
