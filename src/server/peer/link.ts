// One end of an established connection between two nodes: frames, coalesced writes, pings and the
// idle timeout.
//
// Invariants: `closed` runs exactly once, and no frame is emitted after it. The idle timeout fires
// only after the sockets have been polled once more, because after a stall of this process the
// peer's data may still be in the buffer.

import type { Buffer } from 'node:buffer';
import type { Socket } from 'node:net';
import type { Cancel, Clock } from '../../base/ports.ts';
import { PeerError } from './errors.ts';
import { FRAME, type FrameHandler, type FrameParser, makeFrame, withChecksum } from './frames.ts';
import type { PeerLimits } from './limits.ts';
import { WriteQueue } from './write-queue.ts';

export interface LinkDeps {
  readonly clock: Clock;
  readonly limits: PeerLimits;
  readonly queueBytesMax: number;
  readonly frame: FrameHandler;
  /** `error` is set when this side closed it because the other broke the protocol. */
  readonly closed: (error: PeerError | undefined) => void;
  readonly drained?: () => void;
}

const PING = makeFrame(FRAME.ping);

/** One end of an established peer connection, with framing, pings and an idle timeout. */
export class Link {
  readonly #socket: Socket;
  readonly #parser: FrameParser;
  readonly #deps: LinkDeps;
  readonly #queue: WriteQueue;
  #lastReceivedMs: number;
  #cancelWatch: Cancel;
  #closed = false;
  #wasEndedByPeer = false;

  constructor(socket: Socket, parser: FrameParser, deps: LinkDeps) {
    this.#socket = socket;
    this.#parser = parser;
    this.#deps = deps;
    this.#queue = new WriteQueue(socket, deps.clock, deps.queueBytesMax);
    this.#lastReceivedMs = deps.clock.monotonicMs();
    this.#cancelWatch = this.#watchLater();
    parser.reconfigure(deps.limits.frameBytesMax, (type, payload) => this.#frame(type, payload));
    socket.on('data', (chunk: Buffer) => this.#data(chunk));
    socket.on('drain', () => deps.drained?.());
    // What the error was does not matter here: the close that follows is what counts.
    socket.on('error', () => undefined);
    socket.on('close', () => this.#end(undefined));
    socket.on('end', () => {
      this.#wasEndedByPeer = !this.#closed;
      this.#end(undefined);
    });
  }

  get isOpen(): boolean {
    return !this.#closed;
  }

  /**
   * The peer closed the connection gracefully. A firewall would reset it or drop packets instead.
   */
  get wasEndedByPeer(): boolean {
    return this.#wasEndedByPeer;
  }

  get queuedBytes(): number {
    return this.#queue.bytes;
  }

  /** False: the frame was not queued, because the link is closed or its queue is full. */
  send(frame: Buffer, written?: () => void): boolean {
    return !this.#closed && this.#queue.push(this.#withChecksumIfEnabled(frame), written);
  }

  /** As `send`, without waiting to coalesce with the other frames of this event loop iteration. */
  sendNow(frame: Buffer): boolean {
    return !this.#closed && this.#queue.writeNow(this.#withChecksumIfEnabled(frame));
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    if (this.#closed) return;
    // Silence caused by this side's pause does not count against the peer.
    this.#lastReceivedMs = this.#deps.clock.monotonicMs();
    this.#socket.resume();
  }

  /** Closes at once; what is queued is lost. */
  close(error?: PeerError): void {
    this.#end(error);
  }

  /** Writes what is queued, then closes. */
  finish(): void {
    if (this.#closed) return;
    this.#queue.flush();
    this.#socket.end();
    // Discard whatever the peer still sends, or its close would never arrive.
    this.#socket.resume();
    const { clock, limits } = this.#deps;
    const cancel = clock.after(limits.closeMsMax, () => this.#socket.destroy());
    this.#socket.on('close', cancel);
    this.#end(undefined, { keepSocket: true });
  }

  #withChecksumIfEnabled(frame: Buffer): Buffer {
    return this.#parser.hasChecksums ? withChecksum(frame) : frame;
  }

  #data(chunk: Buffer): void {
    if (this.#closed) return;
    this.#lastReceivedMs = this.#deps.clock.monotonicMs();
    this.#guarded(() => this.#parser.push(chunk));
  }

  /** May be called by the parser from inside the handshake that preceded this link. */
  #frame(type: number, payload: Buffer): void {
    if (type !== FRAME.ping) this.#guarded(() => this.#deps.frame(type, payload));
  }

  #guarded(run: () => void): void {
    try {
      run();
    } catch (cause) {
      if (!(cause instanceof PeerError)) throw cause;
      this.#end(cause);
    }
  }

  #watchLater(): Cancel {
    return this.#deps.clock.after(this.#deps.limits.keepaliveMs, () => this.#watch());
  }

  #watch(): void {
    if (this.#closed) return;
    if (!this.#isSilent()) {
      this.send(PING);
      this.#cancelWatch = this.#watchLater();
      return;
    }
    this.#deps.clock.defer(() => {
      if (this.#closed) return;
      if (this.#isSilent()) this.#end(undefined);
      else this.#cancelWatch = this.#watchLater();
    });
  }

  #isSilent(): boolean {
    const { clock, limits } = this.#deps;
    return (
      !this.#socket.isPaused() && clock.monotonicMs() - this.#lastReceivedMs >= limits.idleMsMax
    );
  }

  #end(error: PeerError | undefined, options: { readonly keepSocket?: boolean } = {}): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#cancelWatch();
    this.#parser.close();
    if (options.keepSocket !== true) this.#socket.destroy();
    this.#deps.closed(error);
  }
}
