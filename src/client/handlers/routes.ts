// What the adapters for frameworks share: finding a route, reading the body, and serving it.
//
// Invariant: a callback (the coordinator's request to run a workflow) is served even if its body is
// lost or already parsed, because the workflow's input can also be read from the coordinator.

import type { QuerySource } from '../branches/branch.ts';
import { type BranchHttpAnswer, httpAnswerOf, logError } from '../branches/branch-response.ts';
import { checkFields, checkObject, invalidOption } from '../core/arguments.ts';
import { messageOf, UsageError } from '../core/errors.ts';
import {
  checkInexactNumbers,
  guardUnsafeIntegers,
  type InexactNumbers,
  parseExactJson,
} from '../core/exact-json.ts';
import {
  type SignatureOptions,
  SignatureVerifier,
  type SignedRequest,
  signedQuery,
} from '../signature/verifier.ts';
import { type BranchHandler, badRequest, type ErrorListener } from './branch-handler.ts';

/** A worker, or a WorkflowEngine. */
export interface CallbackServer {
  serveCallback(query: QuerySource, body: unknown): Promise<BranchHttpAnswer>;
}

export type Route = BranchHandler | CallbackServer;

/** The routes by path, such as `{ '/reserve': reserve, '/callback': worker }`. */
export type Routes = Readonly<Record<string, Route>>;

export interface RouteOptions {
  /** The largest payload of a branch. Default: 4 MiB, the cluster's limit for a transaction. */
  readonly bodyBytesMax?: number;
  /**
   * What a handler gets for a number that JavaScript would round, such as a 64-bit id or a long
   * decimal. With the default, `'throw'`, reading that field throws, and the call is retried.
   *
   * Behind a JSON parser the digits are already lost, and only integers above 2^53 are noticed.
   */
  readonly inexactNumbers?: InexactNumbers;
  /**
   * Receives what a handler has thrown, unless that is a `FailureError` or an `OngoingError`.
   * Default: the request's log in Fastify, and otherwise `console.error`.
   */
  readonly onError?: ErrorListener;
  /** Serves only signed calls. Others get a 401, which the cluster retries. */
  readonly signature?: SignatureOptions;
  /** For Fetch only: the path in front of all routes, such as `'/internal'`. */
  readonly prefix?: string;
}

/** A request without its body. `url` is the whole path and the query. */
export type RequestHead = Omit<SignedRequest, 'body'>;

export type Body =
  | { readonly kind: 'bytes'; readonly bytes: Uint8Array }
  /** Decoded by a parser, so possibly not the exact bytes. */
  | { readonly kind: 'text'; readonly text: string }
  | { readonly kind: 'parsed'; readonly value: unknown }
  | { readonly kind: 'lost'; readonly status: number; readonly why: string };

/** The coordinator sends a GET if there is no payload. */
export const METHODS = ['GET', 'POST'];
export const NO_BODY: Body = { kind: 'bytes', bytes: new Uint8Array() };
export const CONSUMED_BODY: Body = {
  kind: 'lost',
  status: 500,
  why: 'something in front of the handler has consumed the body',
};

const ALREADY_PARSED_MESSAGE =
  'a signature covers the bytes of the body, so these routes must come before the body parser';
const BODY_BYTES_MAX = 4 * 1024 * 1024;
/** A valid path has none of the characters that frameworks read as patterns. */
const PATH = /^\/[\w.~/-]*$/;
/** This decoder drops a byte order mark. */
const UTF8 = new TextDecoder('utf-8', { fatal: true });

export function checkPath(path: string, what: string): string {
  if (PATH.test(path)) return withoutTrailingSlash(path);
  throw invalidOption(what, "a path of letters, digits and _.~-/, such as '/reserve'", path);
}

function withoutTrailingSlash(path: string): string {
  return path.endsWith('/') ? path.slice(0, -1) : path;
}

function isRoute(value: Partial<BranchHandler & CallbackServer> | undefined): boolean {
  return typeof (value?.serveCallback ?? value?.serve) === 'function';
}

export class Router {
  readonly routes = new Map<string, Route>();
  readonly #bodyBytesMax: number;
  readonly #inexactNumbers: InexactNumbers;
  readonly #onError: ErrorListener | undefined;
  readonly #verifier: SignatureVerifier | undefined;

  constructor(routes: Routes, options: RouteOptions) {
    const known = {
      bodyBytesMax: true,
      inexactNumbers: true,
      onError: true,
      signature: true,
      prefix: true,
    } as const;
    checkFields(options, 'the options of the routes', known);
    const { bodyBytesMax = BODY_BYTES_MAX, inexactNumbers = 'throw', onError } = options;
    if (!Number.isSafeInteger(bodyBytesMax) || bodyBytesMax < 1) {
      throw invalidOption('bodyBytesMax', 'a positive integer', bodyBytesMax);
    }
    this.#bodyBytesMax = bodyBytesMax;
    checkInexactNumbers(inexactNumbers);
    this.#inexactNumbers = inexactNumbers;
    this.#onError = onError;
    if (options.signature !== undefined) this.#verifier = new SignatureVerifier(options.signature);
    checkObject(routes, 'routes');
    for (const [rawPath, route] of Object.entries(routes)) {
      const path = checkPath(rawPath, 'a route');
      if (!isRoute(route)) {
        throw invalidOption(
          `the route ${rawPath}`,
          'a branchHandler, a worker or a workflow engine',
          route,
        );
      }
      if (this.routes.has(path)) throw new UsageError(`the route ${rawPath} is given twice`);
      this.routes.set(path, route);
    }
  }

  find(method: string | undefined, path: string): Route | undefined {
    return METHODS.includes(method ?? '') ? this.routes.get(withoutTrailingSlash(path)) : undefined;
  }

  /** Drains an oversized body, because aborting would close the connection before the response. */
  async read(stream: AsyncIterable<Uint8Array | string>): Promise<Body> {
    const chunks: Uint8Array[] = [];
    let length = 0;
    try {
      for await (const chunk of stream) {
        const bytes = typeof chunk === 'string' ? Buffer.from(chunk) : chunk;
        length += bytes.length;
        if (length <= this.#bodyBytesMax) chunks.push(bytes);
      }
    } catch (error) {
      return { kind: 'lost', status: 400, why: `the body broke off: ${messageOf(error)}` };
    }
    return this.limited(length, { kind: 'bytes', bytes: Buffer.concat(chunks) });
  }

  limited(length: number, body: Body): Body {
    if (length <= this.#bodyBytesMax) return body;
    const why = `the body has ${length} bytes, and bodyBytesMax is ${this.#bodyBytesMax}`;
    return { kind: 'lost', status: 413, why };
  }

  async serve(
    route: Route,
    head: RequestHead,
    body: Body,
    log?: ErrorListener,
  ): Promise<BranchHttpAnswer> {
    if (this.#verifier === undefined) return this.#dispatch(route, head.url, body, log);
    let signed: Uint8Array | string | undefined;
    if (body.kind === 'bytes') signed = body.bytes;
    else if (!('serveCallback' in route)) {
      if (body.kind === 'lost') return badRequest(body.status, body.why);
      if (body.kind === 'parsed') return badRequest(500, ALREADY_PARSED_MESSAGE);
      signed = body.text;
    }
    let query: QuerySource;
    try {
      query = signedQuery(head.url, await this.#verifier.claimsOf({ ...head, body: signed }));
    } catch (error) {
      return httpAnswerOf(error);
    }
    return this.#dispatch(route, query, body, log);
  }

  async #dispatch(
    route: Route,
    query: QuerySource,
    body: Body,
    log?: ErrorListener,
  ): Promise<BranchHttpAnswer> {
    if ('serveCallback' in route) {
      return route.serveCallback(query, body.kind === 'bytes' ? body.bytes : undefined);
    }
    if (body.kind === 'lost') return badRequest(body.status, body.why);
    let payload: unknown;
    try {
      payload = this.#payloadOf(body);
    } catch (error) {
      if (error instanceof UsageError) return badRequest(400, error.message);
      // The parser's message would quote the payload, which operators may not be allowed to see.
      return badRequest(
        400,
        `the payload is not ${error instanceof SyntaxError ? 'JSON' : 'UTF-8'}`,
      );
    }
    return route.serve(query, payload, this.#onError ?? log ?? logError);
  }

  #payloadOf(body: Exclude<Body, { readonly kind: 'lost' }>): unknown {
    const inexact = this.#inexactNumbers;
    if (body.kind === 'parsed') {
      return inexact === 'round' ? body.value : guardUnsafeIntegers(body.value, 'the payload');
    }
    const text = body.kind === 'text' ? body.text : UTF8.decode(body.bytes);
    if (text === '') return undefined;
    return parseExactJson(text, 'the payload', inexact);
  }
}
