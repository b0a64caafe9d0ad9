// Bounds the time and bytes of a gRPC call's messages in transit (architecture.md P8): a request
// until its half-close (or each streamed message), and a response until its stream ends.
//
// Invariant: bytes reserved from admission control are released, at the latest when the stream
// closes.
//
// A stream that exceeds a bound is reset (`ENHANCE_YOUR_CALM`, `CANCEL`), because an error response
// would not stop its sender.

import type { Priority } from '../../base/priority.ts';
import { ERROR } from '../http2/index.ts';
import type { Admission } from '../listener/admission.ts';
import type { CallStream } from './transport.ts';

export interface TransferLimits {
  /** From the call's headers to its half-close. Client-streaming calls may take longer. */
  readonly receiveTimeoutMs: number;
  /** From sending a response until its client has read it. */
  readonly sendTimeoutMs: number;
}

/** What the calls of one connection share. */
export interface TransferHost {
  readonly limits: TransferLimits;
  readonly admission: Admission;
  /**
   * Counts the call against the limit of unfinished calls (unfinished-calls.ts). Call the returned
   * function when the message has arrived, or never will.
   */
  messageBegan(): () => void;
  /** Reports request bytes, so that flood protection does not count them (flood-guard.ts). */
  contentArrived(bytes: number): void;
  /**
   * Reports a stream that closed mid-request: the client may still send bytes that nobody reads.
   */
  requestAborted(): void;
}

/**
 * An unread response of at least this size reserves its bytes from admission control. A shorter one
 * only counts as an unfinished call: for a transaction method, after `SEND_GRACE_MS`.
 */
const LONG_RESPONSE_BYTES = 16 * 1024;
/**
 * The request size limit of a unary method without a priority, such as the health check. Anyone may
 * call it, and could otherwise use up the byte budget of all other calls.
 */
const UNPRIORITIZED_BYTES_MAX = 8 * 1024;
/** node:http2 buffers every response for a moment, so one counts as unread only after this long. */
const SEND_GRACE_MS = 1_000;

/** Enforces the time and size limits on receiving a call's request and sending its response. */
export class Transfer {
  readonly #stream: CallStream;
  readonly #host: TransferHost;
  readonly #priority: Priority;
  readonly #isOpenToAll: boolean;
  readonly #bytesMax: number;
  readonly #requestFinished: () => void;
  #requestBytes = 0;
  #responseBytes = 0;
  readonly #receiveTimer: NodeJS.Timeout | undefined;
  #sendTimer: NodeJS.Timeout | undefined;
  /** Set while an unread response makes this count as an unfinished call. Calling it ends that. */
  #responseFinished: (() => void) | undefined;

  /** `priority` is defined only for the transaction methods: those of dtm that use the engine. */
  constructor(
    stream: CallStream,
    host: TransferHost,
    priority: Priority | undefined,
    isStreaming: boolean,
  ) {
    this.#stream = stream;
    this.#host = host;
    this.#priority = priority ?? 'admission';
    this.#isOpenToAll = priority === undefined;
    this.#bytesMax = priority === undefined && !isStreaming ? UNPRIORITIZED_BYTES_MAX : Infinity;
    this.#requestFinished = host.messageBegan();
    this.#receiveTimer =
      isStreaming || stream.hasReceivedEnd
        ? undefined
        : setTimeout(() => stream.reset(ERROR.CANCEL), host.limits.receiveTimeoutMs);
  }

  /**
   * False: the bytes exceed a limit, and the stream has been reset. `priority` replaces the method's
   * once the message's length is known.
   */
  received(bytes: number, priority = this.#priority): boolean {
    const host = this.#host;
    const reservedBytes = this.#requestBytes;
    host.contentArrived(bytes);
    if (
      reservedBytes + bytes > this.#bytesMax ||
      !host.admission.tryReserveBytes(bytes, priority, reservedBytes)
    ) {
      this.#stream.reset(ERROR.ENHANCE_YOUR_CALM);
      return false;
    }
    this.#requestBytes += bytes;
    return true;
  }

  messageConsumed(): void {
    this.#host.admission.releaseBytes(this.#requestBytes);
    this.#requestBytes = 0;
  }

  /** The client has sent everything. */
  arrived(): void {
    clearTimeout(this.#receiveTimer);
    this.#requestFinished();
    this.messageConsumed();
  }

  /** To be called after a response message of this length was written to the stream. */
  responded(bytes: number): void {
    const stream = this.#stream;
    if (!stream.hasData) return;
    if (bytes >= LONG_RESPONSE_BYTES) {
      if (!this.#host.admission.tryReserveBytes(bytes, this.#priority)) {
        stream.reset(ERROR.ENHANCE_YOUR_CALM);
        return;
      }
      this.#responseBytes += bytes;
    }
    if (this.#sendTimer !== undefined) return;
    // Responses of transaction methods count only after the grace period, because thousands of
    // calls that wait for a result may be woken together.
    if (this.#isOpenToAll) this.#responseFinished = this.#host.messageBegan();
    const { sendTimeoutMs } = this.#host.limits;
    const graceMs = Math.min(SEND_GRACE_MS, sendTimeoutMs);
    this.#ifUnreadAfter(graceMs, () => {
      this.#responseFinished ??= this.#host.messageBegan();
      this.#ifUnreadAfter(sendTimeoutMs - graceMs, () => stream.reset(ERROR.CANCEL));
    });
  }

  #ifUnreadAfter(delayMs: number, then: () => void): void {
    // The check runs after pending I/O, in case the event loop was busy for the whole delay.
    const check = (): void => {
      if (this.#sendTimer === undefined) return;
      if (this.#stream.hasData) then();
      else this.#stopSending();
    };
    this.#sendTimer = setTimeout(() => setImmediate(check), delayMs);
  }

  #stopSending(): void {
    clearTimeout(this.#sendTimer);
    this.#sendTimer = undefined;
    this.#responseFinished?.();
    this.#responseFinished = undefined;
  }

  closed(): void {
    this.arrived();
    this.#stopSending();
    this.#host.admission.releaseBytes(this.#responseBytes);
    if (!this.#stream.hasReceivedEnd) this.#host.requestAborted();
  }
}
