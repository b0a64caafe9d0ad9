// Decides which stream of a connection sends its next DATA frame (RFC 9113 §5.2). Streams take
// turns, so a long message does not hold up short ones.
//
// Invariant: while the socket has a backlog, unsent data stays in its stream's buffer, where it is
// accounted for.

import type { FrameWriter } from './frame-writer.ts';
import { DEFAULT_WINDOW_BYTES, FRAME_BYTES_MAX } from './frames.ts';

const BACKLOG_BYTES_MAX = 64 * 1024;

export interface Sender {
  readonly hasData: boolean;
  /** The stream's flow-control window. */
  readonly windowBytes: number;
  /** Writes one frame of at most `bytesMax`, and returns its length. */
  sendFrame(bytesMax: number): number;
  /** The sender has no data left. */
  drained(): void;
}

/** A connection's outgoing flow control. It sends its streams' DATA frames round-robin. */
export class SendFlow {
  /** The connection's flow-control window. */
  windowBytes = DEFAULT_WINDOW_BYTES;
  /** The window with which each stream begins. The peer may change it at any time. */
  initialWindowBytes = DEFAULT_WINDOW_BYTES;
  readonly #writer: FrameWriter;
  readonly #waiting: Sender[] = [];
  #isSending = false;

  constructor(writer: FrameWriter) {
    this.#writer = writer;
  }

  /** For a sender that had no data before. */
  add(sender: Sender): void {
    this.#waiting.push(sender);
    this.send();
  }

  remove(sender: Sender): void {
    const at = this.#waiting.indexOf(sender);
    if (at >= 0) this.#waiting.splice(at, 1);
  }

  /** Sends what may be sent. */
  send(): void {
    if (this.#isSending) return;
    this.#isSending = true;
    const waiting = this.#waiting;
    let stalledCount = 0;
    while (stalledCount < waiting.length && this.#canSend()) {
      const sender = waiting.shift();
      if (sender === undefined) break;
      const bytesMax = Math.min(this.windowBytes, sender.windowBytes, FRAME_BYTES_MAX);
      stalledCount = bytesMax > 0 ? 0 : stalledCount + 1;
      if (bytesMax > 0) this.windowBytes -= sender.sendFrame(bytesMax);
      if (sender.hasData) waiting.push(sender);
      else sender.drained();
    }
    this.#isSending = false;
  }

  #canSend(): boolean {
    return this.windowBytes > 0 && this.#writer.backlogBytes < BACKLOG_BYTES_MAX;
  }
}
