// HTTP under the egress policy for what a node asks in its own name: of an identity provider, a collector, etcd, S3 or a web hook.
//
// These requests are few. So each has a connection of its own, and none outlives a change of the policy. Only web hooks keep
// their connections, and ask the policy again themselves (egress/signed-poster.ts).

import type { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import type { ConnectionOptions } from 'node:tls';
import { buildConnector, Client } from 'undici';
import type { Egress } from './egress.ts';

const ANSWER_BYTES_MAX = 1_024 * 1_024;
const PIECES_MAX = 4_096;
const FETCH_TIMEOUT_MS = 10_000;

/** Options for a pool or a client of undici that asks for nothing but `url`. */
export function guardedConnections(
  egress: Egress,
  url: URL,
  timeoutMs: number,
  tls: Pick<ConnectionOptions, 'ca' | 'cert' | 'key'> = {},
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

/** Each piece of a body costs time and memory, even if it has a single byte. So a limit of bytes is not enough. */
export async function wholeBody(
  body: Readable,
  piecesMax = PIECES_MAX,
): Promise<Buffer<ArrayBuffer>> {
  const pieces: Buffer[] = [];
  body.on('data', (piece: Buffer) => {
    if (pieces.push(piece) === piecesMax + 1)
      body.destroy(new Error(`it sent more than ${piecesMax} pieces`));
  });
  await finished(body);
  return Buffer.concat(pieces);
}

type Fetch = (
  url: string | URL,
  init?: Pick<RequestInit, 'method' | 'headers' | 'signal'> & { readonly body?: string },
) => Promise<Response>;

/** Like `fetch`, but it follows no redirect, unpacks nothing, and gives only the status and the body of a short answer. */
export function guardedFetch(egress: Egress): Fetch {
  return async (address, { method = 'GET', headers, body, signal } = {}) => {
    const url = new URL(address);
    const client = new Client(url.origin, {
      ...guardedConnections(egress, url, FETCH_TIMEOUT_MS),
      maxResponseSize: ANSWER_BYTES_MAX,
    });
    try {
      const answer = await client.request({
        method,
        path: url.pathname + url.search,
        headers: Object.fromEntries(new Headers(headers)),
        body: body ?? null,
        signal: signal ?? AbortSignal.timeout(FETCH_TIMEOUT_MS),
      });
      const bytes = await wholeBody(answer.body);
      return new Response(bytes.byteLength === 0 ? null : bytes, { status: answer.statusCode });
    } finally {
      await client.destroy();
    }
  };
}
