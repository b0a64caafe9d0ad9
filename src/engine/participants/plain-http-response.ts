// Reads responses of HTTP/1.0 and 1.1 (RFC 9112), one at a time, however the network cuts their bytes.
//
// Does not own: the connection. Invariants: the time is proportional to the number of bytes, and only a line
// that is not complete is kept in memory. If it is not certain where a response ends, it is refused with a
// `HTTPParserError`, and the connection cannot be used any more.

import { errors } from 'undici';

/** The limit for a status line with all its headers, for the line of a chunk, and for all trailers. */
const LINES_BYTES_MAX = 16 * 1024;

/** What comes next. */
type Phase =
  | 'status'
  | 'header'
  | 'body'
  | 'chunkSize'
  | 'chunk'
  | 'chunkEnd'
  | 'trailer'
  | 'untilClose'
  | 'nothing';

const TAB = 9;
const LINE_FEED = 10;
const CARRIAGE_RETURN = 13;
const SPACE = 32;
const COLON = 58;

/** 1: may stand in a line. 2: may also stand in the name of a header. */
const CHARACTERS = Uint8Array.from({ length: 256 }, (_, code) => {
  if (/[!#$%&'*+.^_`|~0-9A-Za-z-]/.test(String.fromCharCode(code))) return 2;
  return code === TAB || (code >= SPACE && code !== 127) ? 1 : 0;
});

const STATUS_LINE = /^HTTP\/1\.([01]) ([1-9]\d\d)(?: .*)?$/;
const LENGTH = /^\d{1,15}$/;
const CHUNK_SIZE = /^([0-9a-f]{1,12})(?:;.*)?$/i;
const CLOSES = /,[ \t]*close[ \t]*(?:,|$)/;
const KEEPS_ALIVE = /^,[ \t]*keep-alive[ \t]*$/;
const ANNOUNCED_TIMEOUT = /timeout=(\d{1,9})/i;

/** What the status line and the headers of a response have said. */
interface KnownHead {
  readonly bytes: Uint8Array;
  readonly status: number;
  readonly keepsAlive: boolean;
  readonly keepAliveMs: number;
  readonly location: string | undefined;
  readonly contentEncoding: string | undefined;
  readonly phase: Phase;
  readonly leftBytes: number;
}

const KNOWN_HEAD_BYTES_MAX = 512;

/**
 * The head that a service has sent last, on any of its connections. Most services send the same bytes until their `Date`
 * changes, and to compare them costs much less than to take them apart again.
 */
export interface LastHead {
  known: KnownHead | undefined;
}

export class ResponseReader {
  /** 0 until all headers are read. Responses before the final one (1xx) are passed over. */
  status = 0;
  location: string | undefined;
  /** The values of all Content-Encoding headers. */
  contentEncoding: string | undefined;
  /** The connection may be used again when the response is complete. */
  keepsAlive = false;
  /** After so long without a request, the other side closes the connection. */
  keepAliveMs = Infinity;

  #phase: Phase = 'status';
  #statusRead = 0;
  #minorVersion = '';
  /** The options of the connection. */
  #connection = '';
  #length: number | undefined;
  #isChunked: boolean | undefined;
  /** Bytes that are still to come of the body, or of its current chunk. */
  #leftBytes = 0;
  #linesBytes = 0;
  /** The beginning of a line, in the pieces in which it came. */
  #begun: Buffer[] = [];
  /** In `read`: the first byte that was not looked at. */
  #at = 0;
  readonly #lastHead: LastHead;

  constructor(lastHead: LastHead = { known: undefined }) {
    this.#lastHead = lastHead;
  }

  get isComplete(): boolean {
    return this.#phase === 'nothing';
  }

  /** The end of the connection is the end of the response. */
  get endsWithConnection(): boolean {
    return this.#phase === 'untilClose';
  }

  /** The next response may come. */
  reset(): void {
    this.status = 0;
    this.#linesBytes = 0;
    this.#beginHead();
  }

  /** Reads the next `length` bytes, and changes them. Returns the part with what they contain of the body. */
  read(bytes: Buffer, length: number): Buffer | undefined {
    this.#at = 0;
    if (this.#phase === 'status' && this.#linesBytes === 0) this.#readFromStart(bytes, length);
    let bodyFrom = 0;
    let bodyTo = 0;
    while (this.#at < length) {
      if (this.isComplete) {
        // Nobody has asked for this. It is not clear what it belongs to, so the connection cannot be used
        // again.
        this.keepsAlive = false;
        break;
      }
      const dataBytes = this.#dataBytes(length - this.#at);
      if (dataBytes === 0) {
        this.#readLine(bytes, length);
        continue;
      }
      // All data of one read is put into one piece, however small the chunks are.
      if (bodyTo === 0) {
        bodyFrom = this.#at;
        bodyTo = this.#at;
      } else {
        bytes.copyWithin(bodyTo, this.#at, this.#at + dataBytes);
      }
      bodyTo += dataBytes;
      this.#at += dataBytes;
      this.#tookData(dataBytes);
    }
    return bodyTo === 0 ? undefined : bytes.subarray(bodyFrom, bodyTo);
  }

  /** Reads the first bytes of a response, as far as they belong to its head. */
  #readFromStart(bytes: Buffer, length: number): void {
    const { known } = this.#lastHead;
    if (known !== undefined && beginsWith(bytes, length, known.bytes)) {
      this.#at = known.bytes.length;
      this.status = known.status;
      this.keepsAlive = known.keepsAlive;
      this.keepAliveMs = known.keepAliveMs;
      this.location = known.location;
      this.contentEncoding = known.contentEncoding;
      this.#phase = known.phase;
      this.#leftBytes = known.leftBytes;
      return;
    }
    while (this.status === 0 && this.#at < length) this.#readLine(bytes, length);
    if (this.status === 0 || this.#at > KNOWN_HEAD_BYTES_MAX) return;
    this.#lastHead.known = {
      bytes: Buffer.from(bytes.subarray(0, this.#at)),
      status: this.status,
      keepsAlive: this.keepsAlive,
      keepAliveMs: this.keepAliveMs,
      location: this.location,
      contentEncoding: this.contentEncoding,
      phase: this.#phase,
      leftBytes: this.#leftBytes,
    };
  }

  /** How many of the next bytes are data of the body. */
  #dataBytes(availableBytes: number): number {
    if (this.#phase === 'untilClose') return availableBytes;
    const isData = this.#phase === 'body' || this.#phase === 'chunk';
    return isData ? Math.min(availableBytes, this.#leftBytes) : 0;
  }

  #tookData(dataBytes: number): void {
    if (this.#phase === 'untilClose') return;
    this.#leftBytes -= dataBytes;
    if (this.#leftBytes === 0) {
      this.#phase = this.#phase === 'chunk' ? 'chunkEnd' : 'nothing';
      this.#linesBytes = 0;
    }
  }

  #readLine(bytes: Buffer, length: number): void {
    const from = this.#at;
    let end = from;
    while (end < length && bytes[end] !== LINE_FEED) end += 1;
    this.#at = Math.min(length, end + 1);
    this.#linesBytes += this.#at - from;
    if (this.#linesBytes > LINES_BYTES_MAX) {
      throw new errors.HeadersOverflowError('Headers are too long');
    }
    if (end === length) {
      this.#begun.push(Buffer.from(bytes.subarray(from, length)));
    } else if (this.#begun.length === 0) {
      this.#takeLine(bytes, from, end);
    } else {
      const line = Buffer.concat([...this.#begun, bytes.subarray(from, end)]);
      this.#begun = [];
      this.#takeLine(line, 0, line.length);
    }
  }

  /** `end`: where the line feed is. */
  #takeLine(bytes: Buffer, from: number, end: number): void {
    const to = end - 1;
    if (to < from || bytes[to] !== CARRIAGE_RETURN) throw violation('a line ends without CR');
    for (let at = from; at < to; at += 1) {
      if (CHARACTERS[bytes[at] ?? 0] === 0) throw violation('a control character');
    }
    switch (this.#phase) {
      case 'status':
        // Some services send an empty line too many after a response.
        if (to > from) this.#takeStatus(bytes.toString('latin1', from, to));
        break;
      case 'header':
        if (to > from) this.#takeHeader(bytes, from, to);
        else this.#endHead();
        break;
      case 'chunkSize':
        this.#takeChunkSize(bytes.toString('latin1', from, to));
        break;
      case 'chunkEnd':
        if (to > from) throw violation('a chunk longer than its size');
        this.#phase = 'chunkSize';
        break;
      case 'trailer':
        if (to > from) nameEndIn(bytes, from, to);
        else this.#phase = 'nothing';
        break;
      case 'body':
      case 'chunk':
      case 'untilClose':
      case 'nothing':
        throw new Error(`no line is expected in the phase ${this.#phase}`);
    }
  }

  #beginHead(): void {
    this.#phase = 'status';
    this.location = undefined;
    this.contentEncoding = undefined;
    this.keepAliveMs = Infinity;
    this.#connection = '';
    this.#length = undefined;
    this.#isChunked = undefined;
  }

  #takeStatus(line: string): void {
    const [, minorVersion, status] = STATUS_LINE.exec(line) ?? [];
    if (status === undefined) throw violation('no status line');
    this.#statusRead = Number(status);
    this.#minorVersion = minorVersion ?? '';
    this.#phase = 'header';
  }

  #takeHeader(bytes: Buffer, from: number, to: number): void {
    const nameEnd = nameEndIn(bytes, from, to);
    // Most headers do not matter here. Those that do have names of these lengths.
    switch (nameEnd - from) {
      case 8:
      case 10:
      case 14:
      case 16:
      case 17:
        this.#takeField(
          bytes.toString('latin1', from, nameEnd).toLowerCase(),
          valueIn(bytes, nameEnd + 1, to),
        );
    }
  }

  #takeField(name: string, value: string): void {
    switch (name) {
      case 'location':
        this.location ??= value;
        break;
      case 'connection':
        this.#connection += `,${value.toLowerCase()}`;
        break;
      case 'keep-alive':
        this.keepAliveMs = Number(ANNOUNCED_TIMEOUT.exec(value)?.[1] ?? Infinity) * 1000;
        break;
      case 'content-length':
        if (this.#length !== undefined || !LENGTH.test(value)) {
          throw violation('Content-Length is repeated or no number');
        }
        this.#length = Number(value);
        break;
      case 'content-encoding':
        this.contentEncoding =
          this.contentEncoding === undefined ? value : `${this.contentEncoding}, ${value}`;
        break;
      case 'transfer-encoding':
        this.#isChunked = /(?:^|,)[ \t]*chunked$/i.test(value);
        break;
    }
  }

  #endHead(): void {
    if (this.#isChunked !== undefined && this.#length !== undefined) {
      throw violation('both Content-Length and Transfer-Encoding');
    }
    const status = this.#statusRead;
    if (status === 101) throw violation('another protocol, which nobody asked for');
    if (status < 200) {
      this.#beginHead();
      return;
    }
    this.status = status;
    this.keepsAlive =
      this.#minorVersion === '1'
        ? !CLOSES.test(this.#connection)
        : KEEPS_ALIVE.test(this.#connection) && this.#isChunked === undefined;
    this.#linesBytes = 0;
    this.#leftBytes = this.#length ?? 0;
    if (status === 204 || status === 304 || this.#length === 0) {
      this.#phase = 'nothing';
    } else if (this.#isChunked === true) {
      this.#phase = 'chunkSize';
    } else if (this.#length !== undefined) {
      this.#phase = 'body';
    } else {
      this.#phase = 'untilClose';
      this.keepsAlive = false;
    }
  }

  #takeChunkSize(line: string): void {
    const size = CHUNK_SIZE.exec(line)?.[1];
    if (size === undefined) throw violation('no size of a chunk');
    this.#leftBytes = Number.parseInt(size, 16);
    this.#phase = this.#leftBytes === 0 ? 'trailer' : 'chunk';
  }
}

function beginsWith(bytes: Buffer, length: number, head: Uint8Array): boolean {
  if (length < head.length) return false;
  for (let at = 0; at < head.length; at += 1) if (bytes[at] !== head[at]) return false;
  return true;
}

/** Where the colon is. */
function nameEndIn(bytes: Buffer, from: number, to: number): number {
  let end = from;
  while (end < to && CHARACTERS[bytes[end] ?? 0] === 2) end += 1;
  if (end === from || bytes[end] !== COLON) throw violation('no name of a header');
  return end;
}

function valueIn(bytes: Buffer, from: number, to: number): string {
  let first = from;
  let end = to;
  while (first < end && isBlank(bytes[first])) first += 1;
  while (end > first && isBlank(bytes[end - 1])) end -= 1;
  return bytes.toString('latin1', first, end);
}

function isBlank(byte: number | undefined): boolean {
  return byte === SPACE || byte === TAB;
}

function violation(what: string): Error {
  return new errors.HTTPParserError(`Response does not match the HTTP/1.1 protocol (${what})`);
}
