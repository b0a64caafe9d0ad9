// An incremental parser for HTTP/1.0 and 1.1 responses (RFC 9112). It accepts what Go's client
// does, since services were written against dtm. After an ambiguous response, the connection is not
// reused.
//
// Invariants: time is linear, and only an incomplete line is buffered. A response whose end is
// uncertain fails with an `HTTPParserError`, which ends the connection.

import { errors } from 'undici';

/** The limit for a status line with all its headers, as in Go. */
const HEAD_BYTES_MAX = 10 * 1024 * 1024;
/**
 * The limit for a chunk-size line, for all trailers, and for the headers in `FIELDS` together.
 * Other lines are truncated to it.
 */
const LINES_BYTES_MAX = 16 * 1024;

/** What the parser expects next. */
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

/** The class of each character code. 1: valid in a line. 2: also valid in a header name. */
const CHARACTERS = Uint8Array.from({ length: 256 }, (_, code) => {
  if (/[!#$%&'*+.^_`|~0-9A-Za-z-]/.test(String.fromCharCode(code))) return 2;
  return code === TAB || (code >= SPACE && code !== 127) ? 1 : 0;
});

const STATUS_LINE = /^HTTP\/(\d\.\d) +([1-9]\d\d)(?:[ \t].*)?$/s;
const LENGTH = /^0*\d{1,15}$/;
const CHUNK_SIZE = /^0*([0-9a-f]{1,12})[ \t]*(?:;.*)?$/is;
const FIELDS: ReadonlySet<string> = new Set([
  'assent-barrier',
  'assent-verdict',
  'connection',
  'content-encoding',
  'content-length',
  'keep-alive',
  'location',
  'retry-after',
  'transfer-encoding',
  'www-authenticate',
]);
const FIELD_LENGTHS: ReadonlySet<number> = new Set([...FIELDS].map(({ length }) => length));
const CLOSES = /,[ \t]*close[ \t]*(?:,|$)/;
const KEEPS_ALIVE = /^,[ \t]*keep-alive[ \t]*$/;
const ANNOUNCED_TIMEOUT = /timeout=(\d{1,9})/i;

/** One of the headers in `FIELDS`. */
interface Field {
  readonly name: string;
  value: string;
  /** There is no whitespace before the colon. */
  readonly isExact: boolean;
}

/** A parsed status line and headers, with their bytes. */
interface CachedHead {
  readonly bytes: Uint8Array;
  readonly status: number;
  readonly keepsAlive: boolean;
  readonly keepAliveMs: number;
  readonly location: string | undefined;
  readonly retryAfter: string | undefined;
  readonly challenge: string | undefined;
  readonly receipt: string | undefined;
  readonly verdict: string | undefined;
  readonly contentEncoding: string | undefined;
  readonly phase: Phase;
  readonly remainingBytes: number;
}

const CACHED_HEAD_BYTES_MAX = 512;

/**
 * A service's last response head. Most repeat the same bytes until `Date` changes, and comparing
 * them is much cheaper than parsing.
 */
export interface LastHead {
  known: CachedHead | undefined;
}

export class ResponseReader {
  /** 0 until all headers are read. Responses before the final one (1xx) are passed over. */
  status = 0;
  location: string | undefined;
  retryAfter: string | undefined;
  /** The header WWW-Authenticate. */
  challenge: string | undefined;
  receipt: string | undefined;
  verdict: string | undefined;
  /** The codings of the body that is returned, in the order in which they were applied. */
  contentEncoding: string | undefined;
  /** The connection may be used again when the response is complete. */
  keepsAlive = false;
  /** The idle timeout that the service has announced. */
  keepAliveMs = Infinity;
  /** The bytes after the end of the response in the last `read`, as a view of its buffer. */
  surplus: Buffer | undefined;

  #phase: Phase = 'status';
  #statusRead = 0;
  #version = '';
  #fields: Field[] = [];
  #fieldsBytes = 0;
  /** The header that a folded line would continue, if it is one of `FIELDS`. */
  #lastField: Field | undefined;
  #isAmbiguous = false;
  /** Bytes that are still to come of the body, or of its current chunk. */
  #remainingBytes = 0;
  #linesBytes = 0;
  /** The chunks of an incomplete line. */
  #partialLine: Buffer[] = [];
  #partialLineBytes = 0;
  /** The offset of the next unparsed byte during `read`. */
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
    return this.#phase === 'untilClose' || this.#phase === 'trailer';
  }

  /** Prepares for the next response. */
  reset(): void {
    this.status = 0;
    this.surplus = undefined;
    this.#linesBytes = 0;
    this.#beginHead();
  }

  /** Parses the next `length` bytes, modifying them in place. Returns the body bytes among them. */
  read(bytes: Buffer, length: number): Buffer | undefined {
    this.#at = 0;
    if (this.#phase === 'status' && this.#linesBytes === 0) this.#readFromStart(bytes, length);
    let bodyFrom = 0;
    let bodyTo = 0;
    while (this.#at < length) {
      if (this.isComplete) {
        // Unsolicited bytes cannot be attributed to a request, so the connection cannot be reused.
        this.keepsAlive = false;
        this.surplus = bytes.subarray(this.#at, length);
        break;
      }
      const dataBytes = this.#dataBytes(length - this.#at);
      if (dataBytes === 0) {
        this.#readLine(bytes, length);
        continue;
      }
      // Move the body bytes of one read together, so that many small chunks yield one buffer.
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
      this.retryAfter = known.retryAfter;
      this.challenge = known.challenge;
      this.receipt = known.receipt;
      this.verdict = known.verdict;
      this.contentEncoding = known.contentEncoding;
      this.#phase = known.phase;
      this.#remainingBytes = known.remainingBytes;
      return;
    }
    while (this.status === 0 && this.#at < length) this.#readLine(bytes, length);
    if (this.status === 0 || this.#at > CACHED_HEAD_BYTES_MAX) return;
    this.#lastHead.known = {
      bytes: Buffer.from(bytes.subarray(0, this.#at)),
      status: this.status,
      keepsAlive: this.keepsAlive,
      keepAliveMs: this.keepAliveMs,
      location: this.location,
      retryAfter: this.retryAfter,
      challenge: this.challenge,
      receipt: this.receipt,
      verdict: this.verdict,
      contentEncoding: this.contentEncoding,
      phase: this.#phase,
      remainingBytes: this.#remainingBytes,
    };
  }

  /** How many of the next bytes are data of the body. */
  #dataBytes(availableBytes: number): number {
    if (this.#phase === 'untilClose') return availableBytes;
    const isData = this.#phase === 'body' || this.#phase === 'chunk';
    return isData ? Math.min(availableBytes, this.#remainingBytes) : 0;
  }

  #tookData(dataBytes: number): void {
    if (this.#phase === 'untilClose') return;
    this.#remainingBytes -= dataBytes;
    if (this.#remainingBytes === 0) {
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
    if (this.#linesBytes > (this.status === 0 ? HEAD_BYTES_MAX : LINES_BYTES_MAX)) throw tooLong();
    const keptEnd = Math.min(end, from + LINES_BYTES_MAX + 1 - this.#partialLineBytes);
    if (end === length) {
      if (keptEnd > from) this.#partialLine.push(Buffer.from(bytes.subarray(from, keptEnd)));
      this.#partialLineBytes += keptEnd - from;
    } else if (this.#partialLine.length === 0) {
      this.#takeLine(bytes, from, keptEnd);
    } else {
      const line = Buffer.concat([...this.#partialLine, bytes.subarray(from, keptEnd)]);
      this.#partialLine = [];
      this.#partialLineBytes = 0;
      this.#takeLine(line, 0, line.length);
    }
  }

  /** `end`: where the line feed is, or where a long line was cut. */
  #takeLine(bytes: Buffer, from: number, end: number): void {
    const to = end > from && bytes[end - 1] === CARRIAGE_RETURN ? end - 1 : end;
    if (to === end && end - from <= LINES_BYTES_MAX) this.#markAmbiguous();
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
        if (to === from) this.#phase = 'nothing';
        else if (!isBlank(bytes[from])) colonIn(bytes, from, to);
        break;
      case 'body':
      case 'chunk':
      case 'untilClose':
      case 'nothing':
        throw new Error(`no line is expected in the phase ${this.#phase}`);
    }
  }

  #markAmbiguous(): void {
    this.#isAmbiguous = true;
    this.keepsAlive = false;
  }

  #beginHead(): void {
    this.#phase = 'status';
    this.location = undefined;
    this.retryAfter = undefined;
    this.challenge = undefined;
    this.receipt = undefined;
    this.verdict = undefined;
    this.contentEncoding = undefined;
    this.keepAliveMs = Infinity;
    if (this.#fields.length > 0) this.#fields = [];
    this.#fieldsBytes = 0;
    this.#lastField = undefined;
    this.#isAmbiguous = false;
  }

  #takeStatus(line: string): void {
    const [, version, status] = STATUS_LINE.exec(line) ?? [];
    if (status === undefined) throw violation('no status line');
    this.#statusRead = Number(status);
    this.#version = version ?? '';
    this.#phase = 'header';
  }

  #takeHeader(bytes: Buffer, from: number, to: number): void {
    for (let at = from; at < to; at += 1) {
      if (CHARACTERS[bytes[at] ?? 0] === 0) throw violation('a control character');
    }
    if (isBlank(bytes[from])) {
      this.#markAmbiguous();
      this.#addToField(bytes, from, to);
      return;
    }
    let nameEnd = from;
    while (nameEnd < to && CHARACTERS[bytes[nameEnd] ?? 0] === 2) nameEnd += 1;
    const colon = colonIn(bytes, nameEnd, to);
    const isExact = colon === nameEnd && nameEnd > from;
    if (!isExact) this.#markAmbiguous();
    this.#lastField = undefined;
    // Most headers are irrelevant, and the length of the name rules them out cheaply.
    if (!FIELD_LENGTHS.has(nameEnd - from)) return;
    const name = valueIn(bytes, from, colon).toLowerCase();
    if (!FIELDS.has(name)) return;
    this.#lastField = { name, value: '', isExact };
    this.#fields.push(this.#lastField);
    this.#fieldsBytes += colon + 1 - from;
    this.#addToField(bytes, colon + 1, to);
  }

  #addToField(bytes: Buffer, from: number, to: number): void {
    const field = this.#lastField;
    if (field === undefined) return;
    this.#fieldsBytes += to - from;
    if (this.#fieldsBytes >= LINES_BYTES_MAX) throw tooLong();
    const more = valueIn(bytes, from, to);
    field.value = field.value === '' || more === '' ? field.value + more : `${field.value} ${more}`;
  }

  #endHead(): void {
    const status = this.#statusRead;
    if (status === 101) throw violation('another protocol, which nobody asked for');
    if (status < 200) {
      this.#beginHead();
      return;
    }
    const fields = this.#fields;
    const connection = `,${listOf(fields, 'connection').join(',')}`;
    const timeout = ANNOUNCED_TIMEOUT.exec(listOf(fields, 'keep-alive').join(','))?.[1];
    const { phase, length, codings, isAmbiguous } = framingOf(fields, this.#version);
    const allCodings = listOf(fields, 'content-encoding');
    if (codings.length > 0) allCodings.push(...codings);
    const hasNoBody = status === 204 || status === 304;
    this.status = status;
    this.location = firstOf(fields, 'location');
    this.retryAfter = firstOf(fields, 'retry-after');
    this.challenge = firstOf(fields, 'www-authenticate');
    this.receipt = firstOf(fields, 'assent-barrier');
    this.verdict = firstOf(fields, 'assent-verdict');
    this.contentEncoding = allCodings.length === 0 ? undefined : allCodings.join(', ');
    this.keepAliveMs = Number(timeout ?? Infinity) * 1000;
    this.keepsAlive =
      this.#version === '1.1'
        ? !CLOSES.test(connection)
        : this.#version === '1.0' && KEEPS_ALIVE.test(connection);
    this.#linesBytes = 0;
    this.#remainingBytes = length;
    this.#phase = hasNoBody ? 'nothing' : phase;
    // A 204 that announces a body may send it after all.
    const mayHaveBody = status === 204 && (length > 0 || phase === 'chunkSize');
    if (this.#isAmbiguous || isAmbiguous || mayHaveBody || this.#phase === 'untilClose')
      this.#markAmbiguous();
  }

  #takeChunkSize(line: string): void {
    const size = CHUNK_SIZE.exec(line)?.[1];
    if (size === undefined) throw violation('no size of a chunk');
    this.#remainingBytes = Number.parseInt(size, 16);
    this.#phase = this.#remainingBytes === 0 ? 'trailer' : 'chunk';
  }
}

function beginsWith(bytes: Buffer, length: number, head: Uint8Array): boolean {
  if (length < head.length) return false;
  for (let at = 0; at < head.length; at += 1) if (bytes[at] !== head[at]) return false;
  return true;
}

function firstOf(fields: readonly Field[], wanted: string): string | undefined {
  return fields.find(({ name }) => name === wanted)?.value;
}

/** The comma-separated values of all headers with this name, in lower case. */
function listOf(fields: readonly Field[], name: string): string[] {
  const members: string[] = [];
  for (const field of fields) {
    if (field.name !== name) continue;
    const value = field.value.toLowerCase();
    // Most headers have one value, and splitting would cost more than everything else here.
    for (const member of value.includes(',')
      ? value.split(',').map((one) => one.trim())
      : [value]) {
      if (member !== '') members.push(member);
    }
  }
  return members;
}

interface Framing {
  readonly phase: Phase;
  readonly length: number;
  /** Transfer codings that are left in the body. */
  readonly codings: readonly string[];
  readonly isAmbiguous: boolean;
}

/** Where the body ends (RFC 9112 §6.3). */
function framingOf(all: readonly Field[], version: string): Framing {
  const framingHeaders = all.filter(
    ({ name }) => name === 'content-length' || name === 'transfer-encoding',
  );
  const [only] = framingHeaders;
  // The usual case, at less cost.
  if (framingHeaders.length === 1 && only?.name === 'content-length' && LENGTH.test(only.value)) {
    return byLength(Number(only.value), [], false);
  }
  // Go ignores a header with a space before its colon. Here such a header counts only if there is
  // no well-formed framing header.
  const exact = framingHeaders.filter(({ isExact }) => isExact);
  const fields = exact.length > 0 ? exact : framingHeaders;
  const lengths = listOf(fields, 'content-length');
  const transfer = listOf(fields, 'transfer-encoding').filter((coding) => coding !== 'identity');
  const [first] = lengths;
  if (lengths.some((one) => !LENGTH.test(one) || Number(one) !== Number(first))) {
    throw violation('Content-Length is no number, or there are different ones');
  }
  // HTTP/1.0 has no chunked encoding, so there a proxy may merely have passed the header on.
  const isChunked = transfer.at(-1) === 'chunked' && version !== '1.0';
  const codings = (isChunked ? transfer.slice(0, -1) : transfer).map((coding) =>
    /^(?:chunked|(?:x-)?gzip|deflate)$/.test(coding) ? coding : `transfer-${coding}`,
  );
  const isAmbiguous = framingHeaders.length > 1 || lengths.length > 1 || codings.length > 0;
  if (isChunked) return { phase: 'chunkSize', length: 0, codings, isAmbiguous };
  if (first === undefined) return { phase: 'untilClose', length: 0, codings, isAmbiguous };
  return byLength(Number(first), codings, isAmbiguous);
}

function byLength(length: number, codings: readonly string[], isAmbiguous: boolean): Framing {
  return { phase: length === 0 ? 'nothing' : 'body', length, codings, isAmbiguous };
}

function colonIn(bytes: Buffer, from: number, to: number): number {
  let at = from;
  while (at < to && bytes[at] !== COLON) at += 1;
  if (at === to) throw violation('a header without a colon');
  return at;
}

function tooLong(): Error {
  return new errors.HeadersOverflowError('Headers are too long');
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
