// Calls endpoints of /v1 at whichever node answers.
//
// Invariant: a change is sent again only if it is certain that nothing was done, or if its caller says that a second one
// does no harm. Once its outcome is unknown, no later refusal is reported as if nothing had been done.

import { setMaxListeners } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import type { AnswerOf, EndpointName, InputOf } from '../contract/index.ts';
import { Failure, interruption, refusalOf } from './failure.ts';
import { parsedOrUndefined } from './text.ts';
import { bodyOf, type Credentials, NoAnswer, piecesOf, send, type WireRequest } from './wire.ts';

interface Link {
  readonly credentials: Credentials;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export interface Manner {
  /** `repeatable`: making it twice is the same as making it once. Without this, the method and `dryRun` decide. */
  readonly effect?: 'none' | 'repeatable' | 'once';
  /** For how long the node may work, beyond the usual timeout. */
  readonly workMs?: number;
}

/** What one node has answered, or why it has not. */
export type FromNode<T> = { readonly endpoint: string } & (
  | { readonly answer: T; readonly failure?: undefined }
  | { readonly answer?: undefined; readonly failure: Failure }
);

const PAUSE_MS = 250;

export class Cluster {
  readonly endpoints: readonly string[];
  readonly #link: Link;
  /** The one that has answered last is the first. */
  #order: readonly string[];

  constructor(endpoints: readonly string[], link: Link) {
    this.endpoints = [...new Set(endpoints)];
    this.#order = this.endpoints;
    this.#link = link;
    // Each request listens to it. A debug bundle has more than ten at once, of which Node 20 would warn.
    setMaxListeners(0, link.signal);
  }

  /** The same nodes, for requests that end with `signal`. */
  until(signal: AbortSignal): Cluster {
    return new Cluster(this.#order, { ...this.#link, signal });
  }

  /** @throws Failure */
  call<N extends EndpointName>(
    name: N,
    input: InputOf<N>,
    { effect, workMs = 0 }: Manner = {},
  ): Promise<AnswerOf<N>> {
    const request = requestOf(name, input, this.#link.timeoutMs + workMs);
    const onlyReads = request.method === 'GET' || ('dryRun' in input && input.dryRun === true);
    return this.#ask(
      request,
      onlyReads ? 'none' : (effect ?? 'once'),
      async (endpoint, response) => {
        const answer = parsedOrUndefined(await bodyOf(endpoint, response));
        if (typeof answer === 'object' && answer !== null) return answer as AnswerOf<N>;
        throw new NoAnswer(endpoint, 'its answer is not one of Assent', true);
      },
    );
  }

  /** For an answer that does not fit into memory, or has no end. @throws Failure */
  open(path: string, input: object, workMs: number) {
    const request = requestOf(`GET ${path}`, input, this.#link.timeoutMs + workMs);
    return this.#ask(request, 'none', async (endpoint, response) => ({
      endpoint,
      headers: response.headers,
      pieces: piecesOf(endpoint, response),
    }));
  }

  /** Asks every node by itself. @throws Failure if none gives an answer */
  async each<T>(ask: (node: Cluster, endpoint: string) => Promise<T>): Promise<FromNode<T>[]> {
    const all = await Promise.all(
      this.endpoints.map(async (endpoint): Promise<FromNode<T>> => {
        try {
          return { endpoint, answer: await ask(new Cluster([endpoint], this.#link), endpoint) };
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

  /** False: it was interrupted, which the next request reports. */
  pause(ms: number): Promise<boolean> {
    return delay(ms, true, { signal: this.#link.signal }).catch(() => false);
  }

  async #ask<T>(
    request: WireRequest,
    effect: Manner['effect'],
    read: (endpoint: string, response: IncomingMessage) => Promise<T>,
  ): Promise<T> {
    const { credentials, signal, timeoutMs } = this.#link;
    const untilMs = performance.now() + timeoutMs;
    let doubt: Failure | undefined;
    for (;;) {
      const failures: Failure[] = [];
      for (const endpoint of this.#order) {
        try {
          const response = await send(endpoint, request, credentials, signal);
          if (response.statusCode !== 200) throw await failureIn(endpoint, response, credentials);
          const answer = await read(endpoint, response);
          this.#order = [...new Set([endpoint, ...this.#order])];
          return answer;
        } catch (error) {
          if (!(error instanceof Failure)) throw error;
          if (effect !== 'none') doubt = doubtAfter(error) ?? doubt;
          if (signal.aborted)
            throw interruption(doubt && 'The change was sent, and may still be made.');
          const mayPass = error.isPassing || error.code === 'OUTCOME_UNKNOWN';
          if (!mayPass || (doubt !== undefined && effect === 'once')) throw doubt ?? error;
          failures.push(error);
        }
      }
      const failure = summaryOf(failures);
      if (failure.exit === 'unreachable' || performance.now() + PAUSE_MS > untilMs)
        throw doubt ?? failure;
      await this.pause(PAUSE_MS);
    }
  }
}

/** As commands print it. */
export function reportsOf<T>(all: readonly FromNode<T>[]) {
  return {
    nodes: all.map(({ endpoint, answer, failure }) => ({
      endpoint,
      answer: answer ?? null,
      problem: failure === undefined ? null : problemAt(endpoint, failure),
    })),
  };
}

/** Names the endpoint once. */
export function problemAt(endpoint: string, { message }: Failure): string {
  return LEAD.test(message) ? message.replace(LEAD, '') : `${endpoint}: ${message}`;
}

function requestOf(name: string, input: object, silenceMs: number): WireRequest {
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
    return { method, path, silenceMs, body: JSON.stringify(Object.fromEntries(fields)) };
  const query = [...fields].map(([key, value]) => `${key}=${encodeURIComponent(String(value))}`);
  return { method, silenceMs, path: query.length === 0 ? path : `${path}?${query.join('&')}` };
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
    return refusalOf(statusCode, code, message, token !== undefined);
  // A proxy also answers 503 if the node has died over the request.
  return new NoAnswer(
    endpoint,
    `its answer ${statusCode} is not one of Assent`,
    statusCode < 300 || statusCode >= 500,
  );
}

/** Undefined: it is certain that this attempt has changed nothing. */
function doubtAfter(failure: Failure): Failure | undefined {
  if (failure.exit === 'outcomeUnknown') return failure;
  const isOpen = failure instanceof NoAnswer ? failure.mayHaveArrived : failure.code === 'INTERNAL';
  if (!isOpen) return undefined;
  return refusalOf(
    504,
    'OUTCOME_UNKNOWN',
    `it is not known whether the change was made; ${failure.message}`,
  );
}

const SILENCE = 'no node answers; ';
const DISTRUST = 'a certificate is not accepted; ';
const LEAD = new RegExp(`^(${SILENCE}|${DISTRUST})`);

/** The word of a node says more than the silence of the others. */
function summaryOf(failures: readonly Failure[]): Failure {
  const causes = failures.map(({ message }) => message.replace(LEAD, '')).join('; ');
  const [lead, hint] = causes.includes(' certificate')
    ? [
        DISTRUST,
        'Name the authority of the nodes in --ca or ASSENT_CA, and call them by a name that their certificates have. Yours goes into --cert and --key.',
      ]
    : [
        SILENCE,
        'Do the nodes run? Name them in --endpoints or ASSENT_ENDPOINTS, with https:// if they use TLS. Mutual TLS also needs --cert and --key.',
      ];
  return (
    failures.find(({ exit }) => exit !== 'unreachable') ??
    new Failure('unreachable', 'UNREACHABLE', lead + causes, hint)
  );
}
