// Bounds the requests of one connection while they arrive (architecture.md P8): their number, bytes
// and time. grpc-js shows nothing of a message before it has buffered and decompressed all of it, so
// they are measured by their frames.
//
// Invariant: bytes reserved from admission control are released, at the latest when the connection
// closes.
//
// grpc-js does not say which stream a call has. So a request that breaks a limit stops all requests
// that are arriving on its connection, and no further content is passed on.

import { status as Status } from '@grpc/grpc-js';
import type { Cancel, Clock } from '../../base/ports.ts';
import { type Admission, priorityOfBody } from '../listener/admission.ts';
import { TOO_MANY_BYTES } from '../listener/pipeline.ts';
import { contentOf, endsStream, FRAME, type FrameHead } from './frames.ts';
import { MessagePrefixes } from './message-prefixes.ts';
import { type CallStatus, errorStatus, rejectionStatus } from './status.ts';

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
  /** How many client-streaming calls are open. */
  streamingCount(): number;
  /** Called once, when a request has broken a limit. */
  stopped(status: CallStatus): void;
}

/**
 * A longer request needs a call that may have one. Anyone may call the health check, and could
 * otherwise use up the bytes of all other calls.
 */
const SHORT_BYTES_MAX = 8 * 1024;
/** What a client may have sent of a call before it learns that the stream was reset. */
const WINDOW_BYTES = 64 * 1024;
const ANY_METHOD = { priority: 'admission', mayOverflow: true } as const;
const OVERLOADED = errorStatus(TOO_MANY_BYTES, Status.INTERNAL);
const TIMED_OUT = rejectionStatus('RECEIVE_TIMEOUT');
const TOO_LONG = rejectionStatus('BODY_TOO_LARGE', 'the request is too long for its method');

class ArrivingRequest {
  readonly prefixes = new MessagePrefixes();
  bytes = 0;
  reservedBytes = 0;
  /** The call has ended, so grpc-js discards the rest. */
  isAnswered = false;
  /** These two are set only for a request that outlasts its batch, which few do. */
  finished: (() => void) | undefined;
  cancelTimeout: Cancel | undefined;
}

interface ArrivalDeps {
  readonly clock: Clock;
  readonly limits: ArrivalLimits;
  readonly admission: Admission;
}

export class ArrivingRequests {
  readonly #deps: ArrivalDeps;
  readonly #host: ArrivalHost;
  /** By stream id. */
  readonly #requests = new Map<number, ArrivingRequest>();
  /** Those that began in the current batch. */
  readonly #new = new Set<ArrivingRequest>();
  readonly #long = new Set<ArrivingRequest>();
  readonly #overdue = new Set<ArrivingRequest>();
  #lastStreamId = 0;
  #isStopped = false;

  constructor(deps: ArrivalDeps, host: ArrivalHost) {
    this.#deps = deps;
    this.#host = host;
  }

  /** Whether grpc-js buffers a request that is not short. */
  get hasLongRequest(): boolean {
    return this.#long.size > 0 && !this.#isStopped;
  }

  /** For a long request on a connection that has no call which may have one. */
  rejectLongRequest(): void {
    this.#stop(TOO_LONG);
  }

  /** False: the frame must not reach grpc-js. */
  received(head: FrameHead, payload: Buffer): boolean {
    const { type, streamId } = head;
    if (type === FRAME.headers && streamId > this.#lastStreamId) this.#begin(streamId);
    if (type === FRAME.data) {
      this.#count(head, payload);
      if (this.#isStopped) return false;
    }
    if (type === FRAME.reset) this.#host.streamReset();
    if (type === FRAME.reset || endsStream(head)) this.#finish(streamId);
    return true;
  }

  sent(head: FrameHead): void {
    const request = this.#requests.get(head.streamId);
    if (request === undefined) return;
    if (head.type === FRAME.reset) {
      this.#host.streamReset();
      this.#host.contentArrived(WINDOW_BYTES);
      this.#finish(head.streamId);
    } else if (endsStream(head)) {
      request.isAnswered = true;
      this.#long.delete(request);
    }
  }

  batchEnded(): void {
    const { clock, limits } = this.#deps;
    for (const request of this.#new) {
      request.finished = this.#host.messageBegan();
      request.cancelTimeout = clock.after(limits.receiveTimeoutMs, () => {
        this.#overdue.add(request);
        if (this.#overdue.size > this.#host.streamingCount()) this.#stop(TIMED_OUT);
      });
    }
    this.#new.clear();
  }

  closed(): void {
    for (const streamId of this.#requests.keys()) this.#finish(streamId);
  }

  #begin(streamId: number): void {
    const request = new ArrivingRequest();
    this.#lastStreamId = streamId;
    this.#requests.set(streamId, request);
    this.#new.add(request);
    this.#host.callBegan();
  }

  #count(head: FrameHead, payload: Buffer): void {
    const request = this.#requests.get(head.streamId);
    if (request === undefined || this.#isStopped) return;
    const { admission, limits } = this.#deps;
    const content = contentOf(head, payload);
    if (request.bytes <= limits.bodyBytesMax) this.#host.contentArrived(content.length);
    request.bytes += content.length;
    if (request.isAnswered) return;
    const problem = request.prefixes.read(content);
    if (problem !== undefined) this.#stop(problem);
    // A whole message is counted when its call is admitted.
    if (problem !== undefined || endsStream(head)) return;
    const priority = priorityOfBody(ANY_METHOD, request.prefixes.messageBytes);
    if (admission.tryReserveBytes(content.length, priority, request.reservedBytes)) {
      request.reservedBytes += content.length;
      if (request.bytes > SHORT_BYTES_MAX) this.#long.add(request);
    } else this.#stop(OVERLOADED);
  }

  #finish(streamId: number): void {
    const request = this.#requests.get(streamId);
    if (request === undefined) return;
    this.#requests.delete(streamId);
    this.#new.delete(request);
    this.#long.delete(request);
    this.#overdue.delete(request);
    request.finished?.();
    request.cancelTimeout?.();
    this.#deps.admission.releaseBytes(request.reservedBytes);
  }

  #stop(status: CallStatus): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#host.stopped(status);
  }
}
