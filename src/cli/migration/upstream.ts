// The upstream side of the migration's proxy: forwards a buffered request to one of several
// addresses, over HTTP/1.1 or HTTP/2.

import * as http from 'node:http';
import * as http2 from 'node:http2';
import * as https from 'node:https';
import { setTimeout as delay } from 'node:timers/promises';

export interface Message {
  readonly headers: http.OutgoingHttpHeaders;
  readonly body: Buffer;
}

export interface Request extends Message {
  readonly method: string;
  readonly path: string;
}

export interface Response extends Message {
  readonly status: number;
  readonly trailers?: http.OutgoingHttpHeaders | undefined;
}

export const BODY_BYTES_MAX = 64 * 1_024 * 1_024;
const IDLE_TIMEOUT_MS = 60_000;
const CONNECT_MS_MAX = 2_000;
/** The total time for retries. It is longer than a leader election. */
const RETRY_MS_MAX = 10_000;
const RETRY_DELAY_MS = 50;
/** How long an idle connection is kept. It is shorter than an Assent node's keep-alive timeout. */
const IDLE_MS = 4_000;
const GRPC_UNKNOWN_OUTCOME = '4';
const GRPC_UNAVAILABLE = '14';

const HOP_BY_HOP_HEADERS =
  /^(?::.*|connection|keep-alive|proxy-.*|transfer-encoding|upgrade|expect|host|content-length|http2-settings)$/;

export function endToEndHeaders(headers: http.IncomingHttpHeaders): http.OutgoingHttpHeaders {
  return Object.fromEntries(
    Object.entries(headers).filter(([name]) => !HOP_BY_HOP_HEADERS.test(name)),
  );
}

/** @throws if the body is too large or truncated */
export async function bodyOf(
  stream: AsyncIterable<Buffer>,
  onChunk: (bytes: number) => void = () => undefined,
): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of stream) {
    bytes += chunk.length;
    onChunk(chunk.length);
    if (bytes > BODY_BYTES_MAX) throw new Error(`a body has more than ${BODY_BYTES_MAX} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Classifies a retryable response: `refused` had no effect, and `unknown` may have had one. */
function failureKindOf({ status, headers, trailers }: Response): 'refused' | 'unknown' | undefined {
  const code = (trailers ?? headers)['grpc-status'];
  if (status === 503 || code === GRPC_UNAVAILABLE) return 'refused';
  return status === 504 || status === 502 || code === GRPC_UNKNOWN_OUTCOME ? 'unknown' : undefined;
}

export class Upstream {
  readonly #origins: readonly string[];
  readonly #ca: Buffer | undefined;
  readonly #agents: Readonly<Record<'http:' | 'https:', http.Agent>>;
  readonly #sessions = new Map<string, http2.ClientHttp2Session>();
  #current = 0;

  constructor(origins: readonly string[], ca?: Buffer) {
    this.#origins = origins;
    this.#ca = ca;
    const options = { keepAlive: true, timeout: IDLE_MS };
    this.#agents = {
      'http:': new http.Agent(options),
      'https:': new https.Agent({ ...options, ca }),
    };
  }

  close(): void {
    for (const agent of Object.values(this.#agents)) agent.destroy();
    for (const session of this.#sessions.values()) session.destroy();
  }

  /** @throws if there is no response */
  once(request: Request, protocol: 'http' | 'grpc'): Promise<Response> {
    const origin = this.#origins[this.#current] ?? '';
    return protocol === 'http' ? this.#http(origin, request) : this.#http2(origin, request);
  }

  /** Retries, failing over to the next address. @throws if the outcome remains unknown */
  async retrying(
    request: Request,
    protocol: 'http' | 'grpc',
    isIdempotent: boolean,
  ): Promise<Response> {
    const untilMs = performance.now() + RETRY_MS_MAX;
    let mayHaveActed = false;
    for (;;) {
      const used = this.#current;
      let response: Response | undefined;
      let cause = 'the cluster has no leader, or is overloaded';
      try {
        response = await this.once(request, protocol);
        const failureKind = failureKindOf(response);
        if (failureKind === undefined) return response;
        mayHaveActed ||= failureKind === 'unknown';
      } catch (error) {
        mayHaveActed ||= (error as NodeJS.ErrnoException).code !== 'ECONNREFUSED';
        cause = (error as Error).message;
      }
      if (performance.now() > untilMs || (mayHaveActed && !isIdempotent)) {
        if (response !== undefined && !mayHaveActed) return response;
        throw new Error(cause);
      }
      if (used === this.#current) this.#current = (used + 1) % this.#origins.length;
      await delay(RETRY_DELAY_MS);
    }
  }

  #http(origin: string, { method, path, headers, body }: Request): Promise<Response> {
    const isTls = origin.startsWith('https:');
    const agent = this.#agents[isTls ? 'https:' : 'http:'];
    return new Promise((resolve, reject) => {
      const sized = { ...headers, 'content-length': body.length };
      const sent = (isTls ? https : http).request(origin, {
        method,
        path,
        headers: sized,
        agent,
        timeout: CONNECT_MS_MAX,
      });
      // This timeout replaces the connect timeout once the socket is connected.
      sent.setTimeout(IDLE_TIMEOUT_MS);
      sent.on('timeout', () => sent.destroy(new Error(`${origin} did not respond in time`)));
      sent.on('error', reject);
      sent.on('response', (response) => {
        const head = {
          status: response.statusCode ?? 502,
          headers: endToEndHeaders(response.headers),
        };
        bodyOf(response).then((bytes) => resolve({ ...head, body: bytes }), reject);
      });
      sent.end(body);
    });
  }

  #session(origin: string): http2.ClientHttp2Session {
    const open = this.#sessions.get(origin);
    if (open !== undefined && !open.closed && !open.destroyed) return open;
    const session = http2.connect(origin, this.#ca === undefined ? {} : { ca: this.#ca });
    // Ignored here, because the session's streams get the same error.
    session.on('error', () => undefined);
    const timer = setTimeout(
      () => session.destroy(new Error(`${origin} did not respond in time`)),
      CONNECT_MS_MAX,
    );
    session
      .once('remoteSettings', () => clearTimeout(timer))
      .once('close', () => clearTimeout(timer));
    this.#sessions.set(origin, session);
    return session;
  }

  async #http2(origin: string, { path, headers, body }: Request): Promise<Response> {
    const stream = this.#session(origin).request({ ...headers, ':method': 'POST', ':path': path });
    let head: http2.IncomingHttpHeaders = {};
    let receivedTrailers: http2.IncomingHttpHeaders | undefined;
    stream.once('response', (received) => {
      head = received;
    });
    stream.once('trailers', (received: http2.IncomingHttpHeaders) => {
      receivedTrailers = received;
    });
    stream.setTimeout(IDLE_TIMEOUT_MS, () =>
      stream.destroy(new Error(`${origin} did not respond in time`)),
    );
    stream.end(body);
    const bytes = await bodyOf(stream);
    if ((receivedTrailers ?? head)['grpc-status'] === undefined)
      throw new Error(`${origin} gave no gRPC status`);
    return {
      status: 200,
      headers: endToEndHeaders(head),
      body: bytes,
      trailers: receivedTrailers && endToEndHeaders(receivedTrailers),
    };
  }
}
