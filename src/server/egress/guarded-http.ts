// HTTP that a node sends on its own behalf (OIDC, OTLP, S3, etcd, webhooks), under the egress
// policy, which guards against SSRF.
//
// These requests are rare, so each has its own connection, and none outlives a change of the
// policy. Only webhooks reuse connections, and check the policy again themselves
// (signed-poster.ts).

import type { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import type { ConnectionOptions } from 'node:tls';
import { buildConnector, Client, type Dispatcher } from 'undici';
import { asError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { systemClock } from '../../base/system.ts';
import type { Egress } from './egress.ts';

const TIMEOUT_MS = 10_000;
const CONNECT_TIMEOUT_MS_MAX = 10_000;
export const RESPONSE_BYTES_MAX = 1_024 * 1_024;
const CHUNKS_MAX = 4_096;

type Tls = Pick<ConnectionOptions, 'ca' | 'cert' | 'key'>;

export interface GuardedRequest {
  readonly method?: Dispatcher.HttpMethod;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array | undefined;
  /** From the DNS lookup to the last byte of the response. */
  readonly timeoutMs?: number;
  /** Limits of the response body. A chunk costs time and memory even if it has a single byte. */
  readonly bytesMax?: number;
  readonly chunksMax?: number;
  /** Once the status has arrived, a body that breaks a limit or is cut off counts as empty. */
  readonly isBodyOptional?: boolean;
  readonly signal?: AbortSignal;
  readonly tls?: Tls | undefined;
  readonly clock?: Pick<Clock, 'after'>;
}

export interface GuardedResponse {
  readonly status: number;
  readonly headers: Dispatcher.ResponseData['headers'];
  readonly body: Buffer;
}

export class RequestTimeoutError extends Error {
  override readonly name = 'RequestTimeoutError';
}

/** Sends one request and buffers the response. Follows no redirect, and decompresses nothing. */
export async function guardedRequest(
  egress: Egress,
  url: URL,
  request: GuardedRequest = {},
): Promise<GuardedResponse> {
  const { method = 'GET', headers = {}, body = null, signal, clock = systemClock } = request;
  const { timeoutMs = TIMEOUT_MS, bytesMax = RESPONSE_BYTES_MAX, chunksMax = CHUNKS_MAX } = request;
  signal?.throwIfAborted();
  const client = new Client(url.origin, {
    ...guardedConnections(egress, url, Math.min(timeoutMs, CONNECT_TIMEOUT_MS_MAX), request.tls),
    maxResponseSize: bytesMax,
  });
  // undici's own `signal` would not end a request that still waits for its connection.
  const abort = (): void => void client.destroy(asError(signal?.reason));
  signal?.addEventListener('abort', abort);
  const cancelTimeout = clock.after(timeoutMs, () => {
    void client.destroy(new RequestTimeoutError(`no response within ${timeoutMs} ms`));
  });
  try {
    const path = url.pathname + url.search;
    const response = await client.request({ method, path, headers, body });
    const bytes = await readBody(response.body, chunksMax).catch((error: unknown) => {
      if (request.isBodyOptional !== true) throw error;
      return Buffer.alloc(0);
    });
    return { status: response.statusCode, headers: response.headers, body: bytes };
  } finally {
    cancelTimeout();
    signal?.removeEventListener('abort', abort);
    void client.destroy();
  }
}

async function readBody(body: Readable, chunksMax: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  body.on('data', (chunk: Buffer) => {
    if (chunks.push(chunk) === chunksMax + 1)
      body.destroy(new Error(`it sent more than ${chunksMax} chunks`));
  });
  await finished(body);
  return Buffer.concat(chunks);
}

/** Options for a pool or a client of undici that asks for nothing but `url`. */
export function guardedConnections(
  egress: Egress,
  url: URL,
  timeoutMs: number,
  tls: Tls = {},
): { readonly connect: buildConnector.connector; readonly pipelining: 0 } {
  const lookup = egress.guard(egress.lookup, url.origin);
  const dial = buildConnector({ ...tls, timeout: timeoutMs, lookup });
  const connect: buildConnector.connector = (options, done) => {
    const early = egress.refusal(url);
    if (early !== undefined) {
      queueMicrotask(() => done(new Error(early), null));
      return;
    }
    dial(options, (...result) => {
      const refusal = result[0] === null ? egress.refusal(url, result[1].remoteAddress) : undefined;
      if (refusal === undefined) {
        // Otherwise a few answers with endless headers would hold up a leader until it is deposed.
        if (result[0] === null) egress.reading.pace(result[1], url.origin);
        done(...result);
        return;
      }
      result[1]?.destroy();
      done(new Error(refusal), null);
    });
  };
  return { connect, pipelining: 0 };
}
