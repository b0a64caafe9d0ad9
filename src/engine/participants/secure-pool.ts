// The connections to one service with TLS. Those without have a cheaper client (plain-http-pool.ts).
//
// Owns: undici's pool. Does not own: the encryption (tls-connections.ts).

import type { LookupFunction } from 'node:net';
import { type buildConnector, Pool } from 'undici';
import type { ParticipantsConfig } from './config.ts';
import type { PacedReading } from './fair-turns.ts';
import type { DispatchedCall, HttpConnections } from './http-call.ts';
import { lengthOf } from './http-form.ts';
import type { TlsConnections } from './tls-connections.ts';

interface SecurePoolParts {
  readonly tls: TlsConnections;
  readonly reading: PacedReading;
  readonly lookup: LookupFunction;
}

export function securePool(
  origin: string,
  { tls, reading, lookup }: SecurePoolParts,
  config: ParticipantsConfig,
): HttpConnections {
  const connect: buildConnector.connector = (options, callback) => {
    tls.connect(options, lookup, (...result) => {
      if (result[0] === null) reading.pace(result[1], origin);
      callback(...result);
    });
  };
  const pool = new Pool(origin, {
    connect,
    connections: config.connectionsPerTargetMax,
    pipelining: 1,
    keepAliveTimeout: config.keepAliveMs,
    // One deadline for the whole call is kept in deadlines.ts. undici would start timers for each request.
    headersTimeout: 0,
    bodyTimeout: 0,
  });
  return new UndiciConnections(pool);
}

export class UndiciConnections implements HttpConnections {
  readonly #pool: Pool;

  constructor(pool: Pool) {
    this.#pool = pool;
  }

  dispatch(call: DispatchedCall): void {
    const { path, method, body } = call;
    if (body === null || body instanceof Uint8Array) {
      this.#pool.dispatch({ path, method, headers: call.headers, body }, call);
      return;
    }
    const headers = [...call.headers, 'Content-Length', String(lengthOf(body))];
    // undici takes anything that can be iterated, and its types do not say so.
    const parts = body as unknown as Uint8Array;
    this.#pool.dispatch({ path, method, headers, body: parts }, call);
  }

  async close(why?: string): Promise<void> {
    await this.#pool.destroy(why === undefined ? null : new Error(why));
  }
}
