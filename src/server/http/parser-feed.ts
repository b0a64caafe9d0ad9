// Feeds a connection's bytes to Node's HTTP parser, and percent-encodes raw UTF-8 in request lines
// on the way. curl sends a URL as it was typed and dtm accepts it, but Node would reject it.
//
// To know where a request line begins, the bytes are fed in pieces that end wherever a request's
// headers or body can end. Only Node's parser decides whether they did.
//
// Invariant: no byte is changed while Node's parser is in a body, so framing never depends on this
// file.

import assert from 'node:assert';
import { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';

const LF = 0x0a;
const CR = 0x0d;
const NOT_ASCII = /[\x80-\xff]/g;
/**
 * A chunked body may end at any empty line, so each one ends a piece, as a guess. This bounds the
 * guesses per read, since a body may consist of empty lines. The rest is fed in one piece.
 */
const GUESSES_PER_READ_MAX = 64;

/** The last request that the parser has created while it was fed the current piece. */
let begun: IncomingMessage | undefined;

/**
 * The class for the HTTP server's `IncomingMessage` option, which reveals each request that the
 * parser creates. The server's `request` event omits those that Node responds to itself.
 */
export class TrackedMessage extends IncomingMessage {
  constructor(socket: Socket) {
    super(socket);
    noteBegun(this);
  }
}

function noteBegun(request: IncomingMessage): void {
  begun = request;
}

/** `failed`: the parser has refused something, and takes no further request. */
type Phase = 'between' | 'requestLine' | 'headers' | 'body' | 'failed';

/** Returns how many bytes were consumed. The rest is pushed back into the socket. */
export type Feed = (bytes: Buffer) => number;

/**
 * Removes Node's own `data` listener from the socket, and returns a function that feeds it. Call
 * this after Node has set the connection up, and before it is read. The caller then listens for
 * `data`, which makes Node's parser stop reading directly from the socket's handle.
 */
export function takeParser(socket: Socket): Feed {
  const [parse] = socket.listeners('data') as ((bytes: Buffer) => void)[];
  assert(parse !== undefined, "Node's HTTP server does not read this connection");
  socket.off('data', parse);
  const feed = new ParserFeed(socket, parse);
  return (bytes) => feed.read(bytes);
}

class ParserFeed {
  readonly #socket: Socket;
  readonly #parse: (bytes: Buffer) => void;
  #phase: Phase = 'between';
  /** The request whose body is arriving. */
  #request: IncomingMessage | undefined;
  /** The remaining bytes of that body. Undefined: it is chunked. */
  #remainingBytes: number | undefined;
  /** The current line has nothing but CR so far. */
  #isLineEmpty = true;

  constructor(socket: Socket, parse: (bytes: Buffer) => void) {
    this.#socket = socket;
    this.#parse = parse;
  }

  read(bytes: Buffer): number {
    const socket = this.#socket;
    let guessCount = 0;
    // Stops once the socket is destroyed. After a CONNECT, Node frees the parser and destroys the
    // socket, which still emits its buffered bytes.
    for (let at = 0; at < bytes.length && !socket.destroyed; ) {
      // Node pauses a client that does not read its responses, and must get no byte meanwhile.
      if (at > 0 && socket.isPaused()) {
        socket.unshift(bytes.subarray(at));
        return at;
      }
      if (this.#phase === 'body') {
        guessCount += this.#remainingBytes === undefined ? 1 : 0;
        at = this.#feedBody(bytes, at, guessCount <= GUESSES_PER_READ_MAX);
      } else if (this.#phase === 'failed') {
        this.#feed(bytes.subarray(at));
        break;
      } else if (this.#phase === 'between') at = this.#feedEmptyLines(bytes, at);
      else at = this.#feedHead(bytes, at);
    }
    return bytes.length;
  }

  /**
   * Feeds the empty lines before a request line, and returns their end. They are fed separately,
   * because they may end headers that began unnoticed, in a piece fed after the guesses ran out.
   */
  #feedEmptyLines(bytes: Buffer, start: number): number {
    let at = start;
    while (bytes[at] === CR || bytes[at] === LF) at += 1;
    const request = at > start ? this.#feed(bytes.subarray(start, at)) : undefined;
    if (request !== undefined) this.#follow(request, undefined);
    else if (at < bytes.length) this.#phase = 'requestLine';
    return at;
  }

  /** Feeds the request line and headers. Returns the offset at which the fed piece ends. */
  #feedHead(bytes: Buffer, start: number): number {
    let at = start;
    let isAscii = true;
    for (; this.#phase === 'requestLine' && at < bytes.length; at += 1) {
      const byte = bytes[at] ?? 0;
      if (byte >= 0x80) isAscii = false;
      else if (byte === LF) this.#phase = 'headers';
      this.#isLineEmpty = true;
    }
    const headEnd = this.#phase === 'headers' ? this.#endOfEmptyLine(bytes, at) : undefined;
    const end = headEnd ?? bytes.length;
    const request = this.#feed(
      isAscii
        ? bytes.subarray(start, end)
        : Buffer.concat([escaped(bytes.subarray(start, at)), bytes.subarray(at, end)]),
    );
    if (request !== undefined) this.#follow(request, lengthOf(request));
    else if (headEnd !== undefined) this.#phase = 'failed';
    return end;
  }

  /** Feeds body bytes, and returns the offset where they end. An empty line ends a chunked body. */
  #feedBody(bytes: Buffer, start: number, mayGuess: boolean): number {
    const remaining = this.#remainingBytes;
    let end = bytes.length;
    if (remaining !== undefined) end = Math.min(end, start + remaining);
    else if (mayGuess) end = this.#endOfEmptyLine(bytes, start) ?? end;
    else this.#isLineEmpty = true;
    const next = this.#feed(bytes.subarray(start, end));
    const left = remaining === undefined ? 0 : remaining - (end - start);
    this.#follow(next ?? this.#request, left > 0 ? left : undefined);
    return end;
  }

  #follow(request: IncomingMessage | undefined, remainingBytes: number | undefined): void {
    const isInBody = request?.complete === false;
    this.#phase = isInBody ? 'body' : 'between';
    this.#request = isInBody ? request : undefined;
    this.#remainingBytes = remainingBytes;
  }

  #feed(piece: Buffer): IncomingMessage | undefined {
    takeBegun();
    this.#parse(piece);
    return takeBegun();
  }

  #endOfEmptyLine(bytes: Buffer, start: number): number | undefined {
    for (let at = start; at < bytes.length; ) {
      const lf = bytes.indexOf(LF, at);
      const length = (lf === -1 ? bytes.length : lf) - at;
      const isEmpty = this.#isLineEmpty && (length === 0 || (length === 1 && bytes[at] === CR));
      this.#isLineEmpty = lf !== -1 || isEmpty;
      if (lf === -1) break;
      at = lf + 1;
      if (isEmpty) return at;
    }
    return undefined;
  }
}

function takeBegun(): IncomingMessage | undefined {
  const request = begun;
  begun = undefined;
  return request;
}

function lengthOf({ headers }: IncomingMessage): number | undefined {
  const length = Number(headers['content-length']);
  return length > 0 ? length : undefined;
}

function escaped(line: Buffer): Buffer {
  const text = line.toString('latin1');
  return Buffer.from(text.replace(NOT_ASCII, (byte) => `%${byte.charCodeAt(0).toString(16)}`));
}
