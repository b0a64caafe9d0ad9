// Unary gRPC calls with raw bytes, on one channel for each target address. grpc-js is loaded
// lazily, so HTTP users need not install it.
//
// A balancer or NAT can forget a connection without a reset. So a channel is replaced when a call is
// given up, and nothing has arrived since it began. Keepalive pings would make servers such as
// grpc-go close the connection.

import { isIP } from 'node:net';
import { checkServerIdentity, type SecureContext } from 'node:tls';
import type {
  ChannelCredentials,
  ChannelOptions,
  Client,
  Metadata,
  ServiceError,
} from '@grpc/grpc-js';
import { UsageError } from '../core/errors.ts';

export interface GrpcCall {
  readonly target: string;
  /** The full method name, such as /dtmgimp.Dtm/Submit. */
  readonly method: string;
  readonly message: Uint8Array;
  readonly metadata?: Readonly<Record<string, string>> | undefined;
  readonly signal?: AbortSignal | undefined;
}

export type GrpcResponse =
  | {
      readonly kind: 'ok';
      readonly message: Uint8Array;
      readonly outcome?: string | undefined;
      readonly remains?: string | undefined;
      readonly receipt?: string | undefined;
      readonly verdict?: string | undefined;
    }
  | {
      readonly kind: 'status';
      readonly code: number;
      readonly details: string;
      /** Assent's error code. dtm sends none. */
      readonly assentCode?: string | undefined;
      readonly subcode?: string | undefined;
      /** Neither headers nor trailers have arrived, so the channel has made this status. */
      readonly isLocal?: boolean;
      readonly outcome?: string | undefined;
      readonly receipt?: string | undefined;
      readonly verdict?: string | undefined;
    };

type GrpcLibrary = typeof import('@grpc/grpc-js');

/**
 * The result of grpc-js's `credentials.createSsl()`. It is typed structurally, so that applications
 * which use only HTTP compile without grpc-js.
 */
export interface Credentials {
  compose(callCredentials: never): unknown;
}

interface Channel {
  readonly client: Client;
  /** How many calls have ended otherwise than by being given up. */
  endedCount: number;
  runningCount: number;
  /** It takes no new calls, and is closed after the last running one. */
  isRetired: boolean;
}

/** Bounds the open channels, because incoming calls can name arbitrary addresses to connect to. */
const CHANNELS_MAX = 256;
const REPLY_BYTES_MAX = 64 * 1024 * 1024;

const asBuffer = (message: Uint8Array) =>
  Buffer.from(message.buffer, message.byteOffset, message.byteLength);

export class GrpcChannels {
  readonly #security: ChannelCredentials | SecureContext | undefined;
  /** The channel of each target, in LRU order. */
  readonly #channels = new Map<string, Channel>();
  #library: Promise<GrpcLibrary> | undefined;

  constructor(security?: Credentials | SecureContext) {
    this.#security = security as ChannelCredentials | SecureContext | undefined;
  }

  get isSecure(): boolean {
    const security = this.#security;
    return security !== undefined && (!('compose' in security) || security._isSecure());
  }

  /** The number of open channels. */
  get count(): number {
    return this.#channels.size;
  }

  async call(call: GrpcCall): Promise<GrpcResponse> {
    const library = await this.#load();
    const channel = this.#channelTo(library, call.target);
    const metadata = new library.Metadata();
    for (const [key, value] of Object.entries(call.metadata ?? {})) metadata.set(key, value);
    const { endedCount } = channel;
    const isWanted = (): boolean => call.signal?.aborted !== true;
    const wasWanted = isWanted();
    channel.runningCount += 1;
    try {
      return await unary(channel.client, call, metadata);
    } finally {
      channel.runningCount -= 1;
      if (isWanted()) channel.endedCount += 1;
      const isSilent = wasWanted && channel.endedCount === endedCount;
      if (isSilent || channel.isRetired) this.#retire(call.target, channel);
    }
  }

  close(): void {
    for (const { client } of this.#channels.values()) client.close();
    this.#channels.clear();
  }

  #retire(target: string, channel: Channel): void {
    if (this.#channels.get(target) === channel) this.#channels.delete(target);
    channel.isRetired = true;
    if (channel.runningCount === 0) channel.client.close();
  }

  async #load(): Promise<GrpcLibrary> {
    this.#library ??= loadLibrary();
    return await this.#library;
  }

  #securityOf({ credentials }: GrpcLibrary, target: string): [ChannelCredentials, ChannelOptions?] {
    const security = this.#security;
    if (security === undefined) return [credentials.createInsecure()];
    if ('compose' in security) return [security];
    const host = target.replace(/^\[|\]?:\d+$/g, '');
    if (isIP(host) === 0) return [credentials.createFromSecureContext(security)];
    // grpc-js would send the IP address as SNI, which TLS forbids and newer Node versions reject.
    const byAddress = credentials.createFromSecureContext(security, {
      checkServerIdentity: (_name, certificate) => checkServerIdentity(host, certificate),
    });
    return [byAddress, { 'grpc.ssl_target_name_override': 'unnamed.invalid' }];
  }

  #channelTo(library: GrpcLibrary, target: string): Channel {
    const known = this.#channels.get(target);
    if (known !== undefined) {
      this.#channels.delete(target);
      this.#channels.set(target, known);
      return known;
    }
    const [leastRecentlyUsed] = this.#channels;
    if (leastRecentlyUsed !== undefined && this.#channels.size >= CHANNELS_MAX)
      this.#retire(...leastRecentlyUsed);
    const [credentials, options] = this.#securityOf(library, target);
    const client = new library.Client(target, credentials, {
      ...options,
      // Otherwise a new channel would share the connection of the one that it replaces.
      'grpc.use_local_subchannel_pool': 1,
      // The first call after an outage should not wait for a long reconnect backoff.
      'grpc.initial_reconnect_backoff_ms': 100,
      'grpc.max_reconnect_backoff_ms': 2_000,
      // A workflow's recorded steps all arrive in one response, which can be large.
      'grpc.max_receive_message_length': REPLY_BYTES_MAX,
      'grpc.service_config': '{"loadBalancingConfig":[{"round_robin":{}}]}',
    });
    const channel = { client, endedCount: 0, runningCount: 0, isRetired: false };
    this.#channels.set(target, channel);
    return channel;
  }
}

async function loadLibrary(): Promise<GrpcLibrary> {
  // Bundlers accept a missing package only in a `try`.
  try {
    return await import('@grpc/grpc-js');
  } catch (error) {
    throw grpcPackageError(error);
  }
}

export function grpcPackageError(cause: unknown): UsageError {
  return new UsageError('gRPC needs two packages: npm install @grpc/grpc-js protobufjs', cause);
}

function statusOf({ code, details, metadata }: ServiceError): GrpcResponse & { kind: 'status' } {
  return {
    kind: 'status',
    code,
    details,
    assentCode: trailerOf(metadata, 'assent-code'),
    subcode: trailerOf(metadata, 'assent-subcode'),
    outcome: trailerOf(metadata, 'assent-outcome'),
  };
}

function trailerOf(trailers: Metadata, name: string): string | undefined {
  return trailers.get(name)[0]?.toString();
}

function unary(client: Client, call: GrpcCall, metadata: Metadata): Promise<GrpcResponse> {
  const { method, message, signal } = call;
  return new Promise((resolve) => {
    let hasHeaders = false;
    let receipt: string | undefined;
    let verdict: string | undefined;
    const done = (error: ServiceError | null, reply?: Uint8Array) => {
      signal?.removeEventListener('abort', cancel);
      if (error !== null) {
        const isLocal = !hasHeaders && Object.keys(error.metadata.getMap()).length === 0;
        resolve({ ...statusOf(error), receipt, verdict, isLocal });
      } else {
        // The trailers follow the reply at once.
        running.once('status', ({ metadata: trailers }: { readonly metadata: Metadata }) => {
          const outcome = trailerOf(trailers, 'assent-outcome');
          const remains = trailerOf(trailers, 'assent-remains');
          resolve({
            kind: 'ok',
            message: reply ?? new Uint8Array(),
            outcome,
            remains,
            receipt,
            verdict,
          });
        });
      }
    };
    const running = client.makeUnaryRequest(
      method,
      asBuffer,
      (bytes: Buffer): Uint8Array => bytes,
      message,
      metadata,
      done,
    );
    running.once('metadata', (headers: Metadata) => {
      hasHeaders = true;
      receipt = trailerOf(headers, 'assent-barrier');
      verdict = trailerOf(headers, 'assent-verdict');
    });
    const cancel = () => running.cancel();
    if (signal?.aborted === true) cancel();
    else signal?.addEventListener('abort', cancel, { once: true });
  });
}
