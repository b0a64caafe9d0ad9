// Calls /v1 endpoints, failing over between nodes.
//
// Invariant: a change is resent only if it certainly had no effect, or is idempotent. Once its
// outcome is unknown, no later rejection is reported as if nothing had happened.

import { setMaxListeners } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import type { EndpointName, InputOf, ResponseOf } from '../contract/index.ts';
import { Failure, failureOfResponse, interruption } from './failure.ts';
import { parsedOrUndefined } from './text.ts';
import { bodyOf, type Credentials, chunksOf, NoResponse, send, type WireRequest } from './wire.ts';

interface ConnectionOptions {
  readonly credentials: Credentials;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export interface CallOptions {
  /**
   * Whether the request may be resent: `none` is read-only, and `once` (the default) must not be
   * repeated. A GET or a dry run is always `none`.
   */
  readonly effect?: 'none' | 'idempotent' | 'once';
  /** Extra time for the node to work, beyond the usual timeout. */
  readonly extraTimeoutMs?: number;
  /** Reuses connections. Only for frequent requests without an effect. */
  readonly keepAlive?: boolean;
}

/** One node's response, or why there is none. */
export type NodeResult<T> = { readonly endpoint: string } & (
  | { readonly response: T; readonly failure?: undefined }
  | { readonly response?: undefined; readonly failure: Failure }
);

const RETRY_DELAY_MS = 250;

/** The CLI's client for the /v1 API, which fails over between the given nodes. */
export class Cluster {
  readonly endpoints: readonly string[];
  readonly #options: ConnectionOptions;
  /** The endpoint that responded last comes first. */
  #order: readonly string[];

  constructor(endpoints: readonly string[], options: ConnectionOptions) {
    this.endpoints = [...new Set(endpoints)];
    this.#order = this.endpoints;
    this.#options = options;
    // Removes the listener limit. Every request listens to the signal, and collecting a debug
    // bundle sends more than ten at once, which would make Node 20 print a warning.
    setMaxListeners(0, options.signal);
  }

  /** Returns a client for the same nodes whose requests are aborted by `signal`. */
  withSignal(signal: AbortSignal): Cluster {
    return new Cluster(this.#order, { ...this.#options, signal });
  }

  /** @throws Failure */
  call<N extends EndpointName>(
    name: N,
    input: InputOf<N>,
    { effect, extraTimeoutMs = 0, keepAlive = false }: CallOptions = {},
  ): Promise<ResponseOf<N>> {
    const request = {
      ...requestOf(name, input, this.#options.timeoutMs + extraTimeoutMs),
      keepAlive,
    };
    const onlyReads = request.method === 'GET' || ('dryRun' in input && input.dryRun === true);
    return this.#request(
      request,
      onlyReads ? 'none' : (effect ?? 'once'),
      async (endpoint, response) => {
        const body = parsedOrUndefined(await bodyOf(endpoint, response));
        if (typeof body === 'object' && body !== null) return body as ResponseOf<N>;
        throw new NoResponse(endpoint, 'its response is not from Assent', true);
      },
    );
  }

  /** Streams a response that is endless, or too large for memory. @throws Failure */
  open(path: string, input: object, extraTimeoutMs: number) {
    const request = requestOf(`GET ${path}`, input, this.#options.timeoutMs + extraTimeoutMs);
    return this.#request(request, 'none', async (endpoint, response) => ({
      endpoint,
      headers: response.headers,
      chunks: chunksOf(endpoint, response),
    }));
  }

  /** Queries every endpoint separately. @throws Failure if all fail, or on an interruption */
  async each<T>(query: (node: Cluster, endpoint: string) => Promise<T>): Promise<NodeResult<T>[]> {
    const all = await Promise.all(
      this.endpoints.map(async (endpoint): Promise<NodeResult<T>> => {
        try {
          return {
            endpoint,
            response: await query(new Cluster([endpoint], this.#options), endpoint),
          };
        } catch (error) {
          if (!(error instanceof Failure) || error.exit === 'interrupted') throw error;
          return { endpoint, failure: error };
        }
      }),
    );
    const failures = all.flatMap(({ failure }) => failure ?? []);
    if (failures.length === all.length) throw summaryOf(failures);
    return all;
  }

  /** Sleeps. Resolves to false if it was interrupted, which the next request reports. */
  pause(ms: number): Promise<boolean> {
    return delay(ms, true, { signal: this.#options.signal }).catch(() => false);
  }

  async #request<T>(
    request: WireRequest,
    effect: CallOptions['effect'],
    read: (endpoint: string, response: IncomingMessage) => Promise<T>,
  ): Promise<T> {
    const { credentials, signal, timeoutMs } = this.#options;
    const untilMs = performance.now() + timeoutMs;
    let unknownOutcome: Failure | undefined;
    for (;;) {
      const failures: Failure[] = [];
      for (const endpoint of this.#order) {
        try {
          const response = await send(endpoint, request, credentials, signal);
          if (response.statusCode !== 200) throw await failureIn(endpoint, response, credentials);
          const result = await read(endpoint, response);
          this.#order = [...new Set([endpoint, ...this.#order])];
          return result;
        } catch (error) {
          if (!(error instanceof Failure)) throw error;
          if (effect !== 'none') unknownOutcome = unknownOutcomeOf(error) ?? unknownOutcome;
          if (signal.aborted)
            throw interruption(unknownOutcome && 'The change was sent, and may still take effect.');
          const isTransient = error.isTransient || error.code === 'OUTCOME_UNKNOWN';
          if (!isTransient || (unknownOutcome !== undefined && effect === 'once'))
            throw unknownOutcome ?? error;
          failures.push(error);
        }
      }
      const failure = summaryOf(failures);
      if (failure.exit === 'unreachable' || performance.now() + RETRY_DELAY_MS > untilMs)
        throw unknownOutcome ?? failure;
      await this.pause(RETRY_DELAY_MS);
    }
  }
}

/** Converts the nodes' responses to the form that commands print, where each is an `answer`. */
export function reportsOf<T>(all: readonly NodeResult<T>[]) {
  return {
    nodes: all.map(({ endpoint, response, failure }) => ({
      endpoint,
      answer: response ?? null,
      problem: failure === undefined ? null : problemAt(endpoint, failure),
    })),
  };
}

/** Formats a failure so that it names the endpoint exactly once. */
export function problemAt(endpoint: string, { message }: Failure): string {
  return MESSAGE_PREFIX.test(message)
    ? message.replace(MESSAGE_PREFIX, '')
    : `${endpoint}: ${message}`;
}

function requestOf(name: string, input: object, idleTimeoutMs: number): WireRequest {
  const [method = '', pattern = ''] = name.split(' ');
  const fields = new Map<string, unknown>(
    Object.entries(input).filter(([, value]) => value !== undefined),
  );
  const path = pattern.replace(/\{(\w+)\}/, (_all, key: string) => {
    const value = encodeURIComponent(String(fields.get(key)));
    fields.delete(key);
    return value;
  });
  if (method === 'POST')
    return { method, path, idleTimeoutMs, body: JSON.stringify(Object.fromEntries(fields)) };
  const query = [...fields].map(([key, value]) => `${key}=${encodeURIComponent(String(value))}`);
  return { method, idleTimeoutMs, path: query.length === 0 ? path : `${path}?${query.join('&')}` };
}

async function failureIn(
  endpoint: string,
  response: IncomingMessage,
  { token }: Credentials,
): Promise<Failure> {
  const { statusCode = 0 } = response;
  const { code, message } = (parsedOrUndefined(await bodyOf(endpoint, response)) ?? {}) as Record<
    string,
    unknown
  >;
  if (typeof code === 'string' && typeof message === 'string')
    return failureOfResponse(statusCode, code, message, token !== undefined);
  // A 5xx does not prove that the request had no effect: a proxy also returns 503 if the node died
  // during the request.
  return new NoResponse(
    endpoint,
    statusCode === 404 ? UNKNOWN_ROUTE : `its ${statusCode} response is not from Assent`,
    statusCode < 300 || statusCode >= 500,
  );
}

/** Returns undefined if this attempt has certainly changed nothing. */
function unknownOutcomeOf(failure: Failure): Failure | undefined {
  if (failure.exit === 'outcomeUnknown') return failure;
  const mayHaveApplied =
    failure instanceof NoResponse ? failure.mayHaveArrived : failure.code === 'INTERNAL';
  if (!mayHaveApplied) return undefined;
  return failureOfResponse(
    504,
    'OUTCOME_UNKNOWN',
    `the outcome of the change is unknown; ${failure.message}`,
  );
}

const UNREACHABLE = 'no node is reachable; ';
const UNTRUSTED = 'a certificate was rejected; ';
const UNSUPPORTED = 'no node knows this command; ';
const UNKNOWN_ROUTE = 'it responds with 404, so it is an older node, or no node of Assent';
const MESSAGE_PREFIX = new RegExp(`^(${UNREACHABLE}|${UNTRUSTED}|${UNSUPPORTED})`);

/** Prefers a node's error response, which says more than the others being unreachable. */
function summaryOf(failures: readonly Failure[]): Failure {
  const causes = failures.map(({ message }) => message.replace(MESSAGE_PREFIX, '')).join('; ');
  const [prefix, hint] = causes.includes(UNKNOWN_ROUTE)
    ? [UNSUPPORTED, 'Upgrade the nodes, or check that --endpoints names their HTTP ports.']
    : explanationOf(causes);
  return (
    failures.find(({ exit }) => exit !== 'unreachable') ??
    new Failure('unreachable', 'UNREACHABLE', prefix + causes, hint)
  );
}

function explanationOf(causes: string): readonly [prefix: string, hint: string] {
  return causes.includes(' certificate')
    ? [
        UNTRUSTED,
        'Pass the CA of the nodes in --ca or ASSENT_CA, and use a host name from their certificates. Pass a client certificate in --cert and --key.',
      ]
    : [
        UNREACHABLE,
        'Are the nodes running? List them in --endpoints or ASSENT_ENDPOINTS, with https:// if they use TLS. Mutual TLS also needs --cert and --key.',
      ];
}
