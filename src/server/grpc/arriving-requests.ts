// Bounds the requests of one connection while they arrive: their number, bytes
// and time. grpc-js shows nothing of a message before it has buffered and decompressed all of it, so
// they are measured by their frames.
//
// Invariant: bytes reserved from admission control are released, at the latest when the connection
// closes.

import { status as Status } from '@grpc/grpc-js';
import type { Cancel, Clock } from '../../base/ports.ts';
import { type Admission, priorityOfBody } from '../listener/admission.ts';
import { TOO_MANY_BYTES } from '../listener/pipeline.ts';
import { contentOf, endsStream, FRAME, type FrameHead } from './frames.ts';
import { MessagePrefixes } from './message-prefixes.ts';
import type { Observer } from './relay.ts';
import type { ServedCall } from './served-call.ts';
import { errorStatus, rejectionStatus } from './status.ts';

export interface ArrivalLimits {
  readonly bodyBytesMax: number;
  /** From a call's headers to its half-close. Client-streaming calls may take longer. */
  readonly receiveTimeoutMs: number;
}

export interface ArrivalHost {
  /** Counts an unfinished call (unfinished-calls.ts), until the returned function is called. */
  messageBegan(): () => void;
  /** These two tell flood protection which bytes belong to calls (flood-guard.ts). */
  callBegan(): void;
  contentArrived(bytes: number): void;
  /** A stream was reset, by either side. */
  streamReset(): void;
  /** A request has not ended in time. grpc-js cannot reset its stream, which keeps its bytes. */
  overdue(): void;
}

/**
 * The size limit of a unary method without a priority, such as the health check. Anyone may call it,
 * and could otherwise use up the bytes of all other calls.
 */
const UNPRIORITIZED_BYTES_MAX = 8 * 1024;
/** grpc-js keeps each frame's content as a Buffer, so a shorter one counts as this many bytes. */
const PIECE_BYTES_MIN = 256;
/** What a client may have sent of a call before it learns that the stream was reset. */
const WINDOW_BYTES = 64 * 1024;
const UNPRIORITIZED = { priority: 'admission' } as const;
const OVERLOADED = errorStatus(TOO_MANY_BYTES, Status.INTERNAL);
const TIMED_OUT = rejectionStatus('RECEIVE_TIMEOUT');
const TOO_LONG = rejectionStatus('BODY_TOO_LARGE', 'the request is too long for its method');

class ArrivingRequest {
  readonly prefixes = new MessagePrefixes();
  bytes = 0;
  reservedBytes = 0;
  /** Undefined if grpc-js has rejected the request itself, as for an unknown method. */
  call: ServedCall | undefined;
  /** These two are set only for a request that is still incomplete when the relay pauses. */
  finished: (() => void) | undefined;
  cancelTimeout: Cancel | undefined;
}

interface ArrivalDeps {
  readonly clock: Clock;
  readonly limits: ArrivalLimits;
  readonly admission: Admission;
}

export class ArrivingRequests implements Observer {
  readonly #deps: ArrivalDeps;
  readonly #host: ArrivalHost;
  /** By stream id. */
  readonly #requests = new Map<number, ArrivingRequest>();
  /** The request whose headers were relayed last, until its call has begun. */
  #newest: ArrivingRequest | undefined;
  /** That request too, while it is incomplete and not watched. Most never are. */
  #unwatched: ArrivingRequest | undefined;
  #lastStreamId = 0;

  constructor(deps: ArrivalDeps, host: ArrivalHost) {
    this.#deps = deps;
    this.#host = host;
  }

  /**
   * grpc-js does not name a call's stream, but it is the newest (relay.ts). False: there is none.
   */
  claim(call: ServedCall): boolean {
    const request = this.#newest;
    this.#newest = undefined;
    if (request !== undefined) request.call = call;
    return request !== undefined;
  }

  received(head: FrameHead, payload: Buffer): void {
    const { type, streamId } = head;
    if (type === FRAME.headers && streamId > this.#lastStreamId) this.#begin(streamId);
    if (type === FRAME.data) this.#count(head, contentOf(head, payload));
    if (type === FRAME.reset) this.#host.streamReset();
    if (type === FRAME.reset || endsStream(head)) this.#finish(streamId);
  }

  sent({ type, streamId }: FrameHead): void {
    if (type !== FRAME.reset || !this.#requests.has(streamId)) return;
    this.#host.streamReset();
    this.#host.contentArrived(WINDOW_BYTES);
    this.#finish(streamId);
  }

  paused(): void {
    const request = this.#unwatched;
    if (request === undefined) return;
    this.#unwatched = undefined;
    request.finished = this.#host.messageBegan();
    this.#timeOutLater(request);
  }

  closed(): void {
    for (const streamId of this.#requests.keys()) this.#finish(streamId);
  }

  #begin(streamId: number): void {
    this.paused();
    const request = new ArrivingRequest();
    this.#lastStreamId = streamId;
    this.#requests.set(streamId, request);
    this.#newest = request;
    this.#unwatched = request;
    this.#host.callBegan();
  }

  #timeOutLater(request: ArrivingRequest): void {
    const { clock, limits } = this.#deps;
    request.cancelTimeout = clock.after(limits.receiveTimeoutMs, () => {
      const { call } = request;
      if (call?.method.isStreaming === true && !call.hasEnded) this.#timeOutLater(request);
      else {
        call?.reject(TIMED_OUT);
        this.#host.overdue();
      }
    });
  }

  #count(head: FrameHead, content: Buffer): void {
    const request = this.#requests.get(head.streamId);
    if (request === undefined) return;
    const { admission, limits } = this.#deps;
    const { call, prefixes } = request;
    if (request.bytes <= limits.bodyBytesMax) this.#host.contentArrived(content.length);
    request.bytes += content.length;
    // grpc-js discards the rest of a call that has ended.
    if (call === undefined || call.hasEnded) return;
    const { admissionRule = UNPRIORITIZED, isStreaming } = call.method;
    const heldBytes = Math.max(content.length, PIECE_BYTES_MIN);
    const isTooLong =
      admissionRule === UNPRIORITIZED &&
      !isStreaming &&
      request.reservedBytes + heldBytes > UNPRIORITIZED_BYTES_MAX;
    const problem = isTooLong ? TOO_LONG : prefixes.read(content);
    if (problem !== undefined) call.reject(problem);
    // A whole message is counted when its call is admitted.
    if (problem !== undefined || endsStream(head)) return;
    const priority = priorityOfBody(admissionRule, prefixes.messageBytes);
    if (admission.tryReserveBytes(heldBytes, priority, request.reservedBytes)) {
      request.reservedBytes += heldBytes;
    } else call.reject(OVERLOADED);
  }

  #finish(streamId: number): void {
    const request = this.#requests.get(streamId);
    if (request === undefined) return;
    this.#requests.delete(streamId);
    if (this.#unwatched === request) this.#unwatched = undefined;
    request.finished?.();
    request.cancelTimeout?.();
    this.#deps.admission.releaseBytes(request.reservedBytes);
  }
}
