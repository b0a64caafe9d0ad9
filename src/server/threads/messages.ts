// The messages between the main thread and a socket thread, which does TLS with services.

import type { HttpProxy } from '../../base/addresses.ts';

/** Keep-alive probes detect a vanished peer, and stop firewalls from dropping the connection. */
export const TCP_KEEP_ALIVE_MS = 60_000;

export interface Address {
  readonly address: string;
  readonly family: number;
}

/** PEM texts. */
export interface Credentials {
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

export type ToThread =
  | {
      readonly kind: 'open';
      readonly id: number;
      readonly target: string;
      readonly hostname: string;
      readonly port: number;
      /** The TLS server name; undefined if the host is an IP address. */
      readonly servername: string | undefined;
      readonly addresses: readonly Address[];
      /** The connection is tunnelled, and `addresses` are those of this proxy. */
      readonly proxy?: HttpProxy | undefined;
      /** For HTTP/2, with these certificates. The service may then send at any time. */
      readonly http2?: Credentials;
      /** For HTTP/1.1, with a client certificate. */
      readonly tls?: Credentials;
    }
  | {
      readonly kind: 'write';
      readonly id: number;
      readonly bytes: Uint8Array;
      /** Set only where a request to a service may begin. */
      readonly requestStart: RequestStart | undefined;
      /** Whether the thread responds with `written`. */
      readonly needsAck: boolean;
    }
  /** Flow control: the main thread has consumed this many bytes, so more may be read. */
  | { readonly kind: 'taken'; readonly id: number; readonly byteCount: number }
  | { readonly kind: 'close'; readonly id: number }
  /** The thread responds with `alive`. */
  | { readonly kind: 'probe' };

/**
 * The conditions under which the main thread wrote a request. The socket thread checks that they
 * still hold when it sends it.
 */
export interface RequestStart {
  /** The time of the write, by `sharedNowMs`. */
  readonly atMs: number;
  /** The bytes that the main thread had received on this connection. */
  readonly receivedBytes: number;
  /** The version of the egress policy that allowed the request (write-gate.ts). */
  readonly policyVersion: number;
}

export type ConnectionMessage =
  /** The handshake has succeeded, or has failed slowly. `wasSlow`: the thread stalled meanwhile. */
  | {
      readonly kind: 'handshakeEnded';
      readonly id: number;
      readonly target: string;
      readonly wasSlow: boolean;
    }
  | { readonly kind: 'opened'; readonly id: number }
  | {
      readonly kind: 'read';
      readonly id: number;
      readonly bytes: Uint8Array;
      /** How many requests had been sent when this arrived. It cannot respond to a later one. */
      readonly requestsSent: number;
    }
  /** The kernel has accepted all that was written. */
  | { readonly kind: 'written'; readonly id: number }
  | { readonly kind: 'ended'; readonly id: number; readonly requestsSent: number }
  | {
      readonly kind: 'closed';
      readonly id: number;
      readonly requestsSent: number;
      readonly error?: SerializedError | undefined;
    };

export type FromThread = ConnectionMessage | { readonly kind: 'alive' };

export interface SerializedError {
  readonly message: string;
  readonly code: string | undefined;
}

export function errorOf({ message, code }: SerializedError): Error {
  return Object.assign(new Error(message), code === undefined ? {} : { code });
}

export interface ThreadData {
  /** The thread stores its kernel id here, or -1. */
  readonly taskId: Int32Array;
  /** Shared memory that says whether requests may still be sent (write-gate.ts), if needed. */
  readonly gate: SharedArrayBuffer | undefined;
  /** The trusted CAs in PEM. Defaults to those of Node. */
  readonly trustedCas: string | undefined;
  /** A request that has waited longer than this since the main thread wrote it is not sent. */
  readonly sendDelayMsMax: number;
  /**
   * A heartbeat for stall detection: when the thread last ran, in nanoseconds, or 0 while it has no
   * TLS handshake in progress.
   */
  readonly heartbeat: BigInt64Array;
  /** Whether this is the thread shared by all target services whose TLS handshakes are quick. */
  readonly isShared: boolean;
}

/** Reading a connection pauses when this many bytes are not consumed yet. */
export const UNCONSUMED_BYTES_MAX = 64 * 1024;
/** A writer with this many unconfirmed bytes waits for `written`. */
export const LONG_WRITE_BYTES = 16 * 1024;
/** A longer pause of the event loop counts as a stall. */
export const STALL_MS = 100;

/**
 * Posts messages in order, and those that carry bytes in batches. `later` runs its argument when
 * this thread has sent all that it has for now.
 */
export function batchingSender<Message extends ToThread | FromThread>(
  port: { postMessage(messages: readonly Message[]): void },
  later: (flush: () => void) => unknown,
): (message: Message) => void {
  const batch: Message[] = [];
  const flush = (): void => {
    if (batch.length > 0) port.postMessage(batch.splice(0));
  };
  return (message) => {
    const hasBytes = 'bytes' in message;
    // A view would be posted with all of its buffer, such as Node's pool.
    batch.push(hasBytes ? { ...message, bytes: new Uint8Array(message.bytes) } : message);
    if (!hasBytes) flush();
    else if (batch.length === 1) later(flush);
  };
}
