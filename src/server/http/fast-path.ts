// A fast path that takes the common requests of dtm's clients from a connection before Node's HTTP
// parser sees them, which avoids allocating Node's request objects and streams. Node still owns the
// connection, and gets all other bytes.
//
// Invariants
//   FP1. A request is taken only if one read holds all of it and nothing else. So Node's timeouts
//        apply to every request that can be slow.
//   FP2. A request is taken only where Node's parser would begin one: all bytes before it belonged
//        to requests whose headers leave no doubt where they end (simple-head.ts). After any other
//        request, nothing is taken from that connection.
//   FP3. Responses are sent in the order of their requests: no request is taken while another is in
//        progress, and nothing is read while a taken one is.

import { type IncomingHttpHeaders, type Server, STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import type { Connections } from '../listener/listening.ts';
import { type Exchange, type Incoming, lengthOf, NO_PARAMETERS, wholeText } from './exchange.ts';
import type { ChunkedText } from './long-json.ts';
import type { Feed } from './parser-feed.ts';
import { type BodyReader, takeWholeBody } from './request-body.ts';
import { type SimpleHead, SimpleHeads } from './simple-head.ts';

export interface FastPathDeps {
  readonly server: Server;
  readonly connections: Connections<Incoming>;
  /**
   * The handler for a POST to this URL on this connection. Undefined: the request is left to Node.
   */
  readonly handlerOf: (url: string, socket: Socket) => ((exchange: Exchange) => void) | undefined;
}

/**
 * Longer bodies skip the fast path, to be read round-robin across connections (request-body.ts).
 */
const BODY_BYTES_MAX = 16 * 1_024;

/** Serves simple POST requests from a connection's bytes, bypassing Node's HTTP parser. */
export class FastPath {
  readonly #deps: FastPathDeps;
  readonly #heads = new SimpleHeads();

  constructor(deps: FastPathDeps) {
    this.#deps = deps;
    const { server, connections } = deps;
    // Replaces Node's handling of idle connections, because Node thinks that a connection is idle
    // while the fast path serves its request.
    server.closeIdleConnections = () => connections.closeIdle();
    server.on('timeout', (socket: Socket) => {
      if (connections.countOf(socket) === 0) socket.destroy();
    });
  }

  /** The listener for a new connection's `data`. */
  readerOf(socket: Socket, parse: Feed): (bytes: Buffer) => void {
    const connection = new FastConnection(socket, parse, this.#heads, this.#deps);
    return (bytes) => connection.read(bytes);
  }
}

/** The fast path's state for one connection. */
class FastConnection {
  readonly socket: Socket;
  readonly #parse: Feed;
  readonly #heads: SimpleHeads;
  readonly #deps: FastPathDeps;
  /**
   * The bytes of the current request that Node's parser still expects. Negative if unknown (FP2).
   */
  #remainingBytes = 0;
  /**
   * A connection's first request is always left to Node, which switches from the headers timeout to
   * the keep-alive timeout only after it.
   */
  #isNew = true;
  #isServing = false;
  #isPaused = false;

  constructor(socket: Socket, parse: Feed, heads: SimpleHeads, deps: FastPathDeps) {
    this.socket = socket;
    this.#parse = parse;
    this.#heads = heads;
    this.#deps = deps;
  }

  get keepAliveS(): number {
    return Math.floor(this.#deps.server.keepAliveTimeout / 1_000);
  }

  read(bytes: Buffer): void {
    // After a CONNECT, Node frees the parser and destroys the socket, which still emits its
    // buffered data.
    if (this.socket.destroyed) return;
    if (this.#isServing) {
      this.#isPaused = true;
      this.socket.pause().unshift(bytes);
      return;
    }
    if (this.#remainingBytes === 0) {
      const head = this.#heads.read(bytes);
      if (head !== undefined && this.#take(head, bytes)) return;
      if (head !== undefined) this.#remainingBytes = head.headBytes + head.bodyBytes;
    }
    this.#isNew = false;
    const consumedBytes = this.#parse(bytes);
    this.#remainingBytes -= consumedBytes;
  }

  /** The response has left this process, or never will. */
  ended(request: Incoming): void {
    this.#deps.connections.requestEnded(this.socket, request);
    this.#isServing = false;
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.socket.resume();
  }

  #take(head: SimpleHead, bytes: Buffer): boolean {
    const { socket } = this;
    const { connections, handlerOf } = this.#deps;
    const { method, url, headBytes, bodyBytes } = head;
    if (this.#isNew || method !== 'POST' || !socket.writable) return false;
    if (bytes.length !== headBytes + bodyBytes || bodyBytes > BODY_BYTES_MAX) return false;
    const serve = handlerOf(url, socket);
    if (serve === undefined || !connections.isIdle(socket)) return false;
    const exchange = new FastExchange(this, head, bytes.subarray(headBytes));
    this.#isServing = true;
    connections.requestBegan(socket, exchange);
    serve(exchange);
    return true;
  }
}

/** A request on the fast path, and its response writer. It writes the same bytes as Node would. */
class FastExchange implements Exchange, Incoming {
  readonly request: Incoming = this;
  readonly query = NO_PARAMETERS;
  readonly parameters = NO_PARAMETERS;
  readonly method = 'POST';
  readonly httpVersion = '1.1';
  readonly complete = true;
  readonly destroyed = false;
  readonly socket: Socket;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly rawHeaders: readonly string[];
  readonly #connection: FastConnection;
  readonly #body: Buffer;

  constructor(connection: FastConnection, head: SimpleHead, body: Buffer) {
    this.socket = connection.socket;
    this.url = head.url;
    this.headers = head.headers;
    this.rawHeaders = head.rawHeaders;
    this.#connection = connection;
    this.#body = body;
  }

  readBody(reader: BodyReader): void {
    takeWholeBody(this.#body, reader);
  }

  discardBody(): void {
    // The whole body has already been read.
  }

  hijack(): never {
    throw new Error('a route of the fast path cannot stream its response');
  }

  send(status: number, headers: Record<string, string>, body: string | ChunkedText): void {
    let head = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? 'unknown'}\r\n`;
    for (const name in headers) head += `${name}: ${headers[name] ?? ''}\r\n`;
    head += `content-length: ${lengthOf(body)}\r\nDate: ${httpDate()}\r\n`;
    if (headers['connection'] === undefined) {
      head += `Connection: keep-alive\r\nKeep-Alive: timeout=${this.#connection.keepAliveS}\r\n`;
    }
    const whole = wholeText(body);
    const pieces = typeof body === 'string' || whole !== undefined ? [] : body.parts;
    this.#write(`${head}\r\n${whole ?? ''}`, pieces, 0);
  }

  /**
   * Writes `text`, and then each piece from `next` on, once the previous write has been flushed.
   */
  #write(text: string, pieces: readonly string[], next: number): void {
    // The client has disconnected or half-closed. The request ends when the connection closes.
    if (!this.socket.writable) return;
    this.socket.write(text, () => {
      const part = pieces[next];
      if (part === undefined) this.#connection.ended(this);
      else this.#write(part, pieces, next + 1);
    });
  }
}

let date = { second: 0, text: '' };

function httpDate(): string {
  const second = Math.floor(Date.now() / 1_000);
  if (second !== date.second) date = { second, text: new Date(second * 1_000).toUTCString() };
  return date.text;
}
