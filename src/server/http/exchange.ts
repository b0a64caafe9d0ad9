// One HTTP request and the means to respond to it. Handlers see the same interface whether Fastify
// routed the request, it matched an exact path and bypassed Fastify (a direct route), or it
// bypassed Node's HTTP parser too (fast-path.ts).

import type { IncomingMessage, ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { RequestHead } from '../listener/access-control.ts';
import type { ChunkedText } from './long-json.ts';
import {
  type BodyReader,
  type DiscardLimits,
  discardBeforeClosing,
  readRequestBody,
} from './request-body.ts';

/** A request without its body. The object identifies it throughout its life. */
export interface Incoming extends RequestHead {
  readonly method?: string | undefined;
  /** The whole request has arrived. */
  readonly complete: boolean;
  readonly destroyed: boolean;
}

/** One HTTP request and the means to respond to it. */
export interface Exchange {
  readonly request: Incoming;
  readonly query: unknown;
  /** The route's path parameters. */
  readonly parameters: unknown;
  readBody(reader: BodyReader): void;
  /** To be called before the last response of a connection, if the body was not read to its end. */
  discardBody(limits: DiscardLimits): void;
  /** May add to `headers`. */
  send(status: number, headers: Record<string, string>, body: string | ChunkedText): void;
  /** For a handler that writes the response without `send`. */
  hijack(): ServerResponse;
}

export const NO_PARAMETERS = {};

/** Parsed by Node, which streams the body. */
class ParsedExchange {
  readonly request: IncomingMessage;

  constructor(request: IncomingMessage) {
    this.request = request;
  }

  readBody(reader: BodyReader): void {
    readRequestBody(this.request, reader);
  }

  discardBody(limits: DiscardLimits): void {
    discardBeforeClosing(this.request, limits);
  }
}

/** A request that matched an exact path, so it has no query and no path parameters. */
export class DirectExchange extends ParsedExchange implements Exchange {
  readonly query = NO_PARAMETERS;
  readonly parameters = NO_PARAMETERS;
  readonly #response: ServerResponse;

  constructor(request: IncomingMessage, response: ServerResponse) {
    super(request);
    this.#response = response;
  }

  hijack(): ServerResponse {
    return this.#response;
  }

  send(status: number, headers: Record<string, string>, body: string | ChunkedText): void {
    const whole = wholeText(body);
    const length = whole === undefined ? lengthOf(body) : Buffer.byteLength(whole);
    headers['content-length'] = String(length);
    this.#response.writeHead(status, headers);
    if (whole === undefined) Readable.from(partsOf(body)).pipe(this.#response);
    else this.#response.end(whole);
  }
}

/** A request that Fastify has routed. */
export class RoutedExchange extends ParsedExchange implements Exchange {
  readonly query: unknown;
  readonly parameters: unknown;
  readonly #reply: FastifyReply;

  constructor(request: FastifyRequest, reply: FastifyReply) {
    super(request.raw);
    this.query = request.query;
    this.parameters = request.params;
    this.#reply = reply;
  }

  hijack(): ServerResponse {
    return this.#reply.hijack().raw;
  }

  send(status: number, headers: Record<string, string>, body: string | ChunkedText): void {
    const reply = this.#reply.code(status).headers(headers);
    const whole = wholeText(body);
    if (whole !== undefined) void reply.send(whole);
    else
      void reply
        .header('content-length', String(lengthOf(body)))
        .send(Readable.from(partsOf(body)));
  }
}

/** The body as one string. Undefined if it is long, and is written in chunks with backpressure. */
export function wholeText(body: string | ChunkedText): string | undefined {
  if (typeof body === 'string') return body;
  const [only = ''] = body.parts;
  return body.parts.length <= 1 ? only : undefined;
}

export function lengthOf(body: string | ChunkedText): number {
  if (typeof body === 'string') return Buffer.byteLength(body);
  return body.parts.reduce((sum, part) => sum + Buffer.byteLength(part), 0);
}

function* partsOf(body: string | ChunkedText): Generator<Buffer> {
  for (const part of typeof body === 'string' ? [body] : body.parts) yield Buffer.from(part);
}
