// The messages between the main thread and a socket thread (a worker thread that does network I/O
// and TLS). Each connection has an id: positive if it is dialled, negative if it is accepted.

import type { AddressInfo } from 'node:net';
import type { HttpProxy } from '../../base/addresses.ts';
import type { Codec } from './channel.ts';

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

export interface ListenOptions {
  readonly host: string;
  readonly port: number;
  readonly backlog: number;
  /** Further connections are closed at once. */
  readonly connectionsMax: number;
}

/** The addresses of a connection. They are undefined if it was reset before it was accepted. */
export interface SocketAddresses {
  readonly remoteAddress: string | undefined;
  readonly remotePort: number | undefined;
  readonly localAddress: string | undefined;
  readonly localPort: number | undefined;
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
      /** Without TLS. */
      readonly isPlain?: boolean;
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
  /** Ends the sending side. The thread responds with `written`. */
  | { readonly kind: 'end'; readonly id: number }
  | { readonly kind: 'close'; readonly id: number }
  /**
   * The thread responds with `caughtUp`, after all data that has arrived on any connection by now.
   */
  | { readonly kind: 'catchUp' }
  | ({ readonly kind: 'listen' } & ListenOptions)
  | { readonly kind: 'stopListening' };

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

type ListenerMessage =
  | { readonly kind: 'listening'; readonly address: AddressInfo }
  | { readonly kind: 'accepted'; readonly id: number; readonly addresses: SocketAddresses }
  /**
   * With an error, listening failed. Without, it has stopped and all its connections are closed.
   */
  | { readonly kind: 'notListening'; readonly error?: SerializedError };

export type FromThread = ConnectionMessage | ListenerMessage | { readonly kind: 'caughtUp' };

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
  /** The shared-memory ring buffers, one for each direction (channel.ts). */
  readonly toThread: SharedArrayBuffer;
  readonly fromThread: SharedArrayBuffer;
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

/** Encodes `write` messages as ring buffer records (channel.ts). */
export const WRITES: Codec<ToThread> = {
  pack(message, numbers) {
    if (message.kind !== 'write' || message.needsAck) return undefined;
    const { id, requestStart } = message;
    numbers[1] = id;
    numbers[2] = requestStart?.atMs ?? 0;
    numbers[3] = requestStart?.receivedBytes ?? -1;
    numbers[4] = requestStart?.policyVersion ?? 0;
    return message.bytes;
  },
  unpack(numbers, bytes) {
    const receivedBytes = numbers[3] ?? -1;
    const requestStart =
      receivedBytes < 0
        ? undefined
        : { atMs: numbers[2] ?? 0, receivedBytes, policyVersion: numbers[4] ?? 0 };
    return { kind: 'write', id: numbers[1] ?? 0, bytes, requestStart, needsAck: false };
  },
};

/** Encodes `read` messages as ring buffer records (channel.ts). */
export const READS: Codec<FromThread> = {
  pack(message, numbers) {
    if (message.kind !== 'read') return undefined;
    numbers[1] = message.id;
    numbers[2] = message.requestsSent;
    return message.bytes;
  },
  unpack: (numbers, bytes) => ({
    kind: 'read',
    id: numbers[1] ?? 0,
    bytes,
    requestsSent: numbers[2] ?? 0,
  }),
};
