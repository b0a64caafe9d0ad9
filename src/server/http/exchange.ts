// One HTTP request that Fastify has routed, and the means to respond to it.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import { Readable } from 'node:stream';
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { ChunkedText } from './long-json.ts';
import { type DiscardLimits, discardAndClose } from './request-body.ts';

export class Exchange {
  readonly request: IncomingMessage;
  readonly query: unknown;
  /** The route's path parameters. */
  readonly parameters: unknown;
  readonly #reply: FastifyReply;
  #isDiscarding = false;

  constructor(request: FastifyRequest, reply: FastifyReply) {
    this.request = request.raw;
    this.query = request.query;
    this.parameters = request.params;
    this.#reply = reply;
  }

  /** To be called before the last response of a connection, if the body was not read to its end. */
  discardBody(limits: DiscardLimits): void {
    const { complete, socket } = this.request;
    // A request from Fastify's `inject` has no real connection.
    if (complete || !(socket instanceof Socket) || socket.destroyed) return;
    this.#isDiscarding = true;
    discardAndClose(this.request, limits);
  }

  /** For a handler that writes the response without `send`. */
  hijack(): ServerResponse {
    return this.#reply.hijack().raw;
  }

  send(status: number, headers: Record<string, string>, body: string | ChunkedText): void {
    if (typeof body === 'string' && this.#isDiscarding) {
      this.#sendAndHalfClose(status, headers, body);
      return;
    }
    const reply = this.#reply.code(status).headers(headers);
    if (typeof body === 'string') void reply.send(body);
    else if (body.parts.length <= 1) void reply.send(body.parts[0] ?? '');
    else {
      const length = body.parts.reduce((sum, part) => sum + Buffer.byteLength(part), 0);
      void reply.header('content-length', String(length)).send(Readable.from(bytesOf(body)));
    }
  }

  /** The response is complete by its length. Ending it would make Node close the connection. */
  #sendAndHalfClose(status: number, headers: Record<string, string>, body: string): void {
    const response = this.hijack();
    response.writeHead(status, { ...headers, 'content-length': Buffer.byteLength(body) });
    response.flushHeaders();
    response.write(body, () => this.request.socket.end());
  }
}

function* bytesOf({ parts }: ChunkedText): Generator<Buffer> {
  for (const part of parts) yield Buffer.from(part);
}
