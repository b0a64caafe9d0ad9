// Parses the head of a request (request line and headers), if it is so simple that no two HTTP
// parsers can disagree about it or about where its body ends. Any other request is left to Node's
// parser, so this module never rejects one. Pure.

import type { IncomingHttpHeaders } from 'node:http';

/** Shared by all requests that have the same bytes, so nobody may change it. */
export interface SimpleHead {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly rawHeaders: readonly string[];
  readonly headBytes: number;
  readonly bodyBytes: number;
}

/** Both limits are below those of Node's parser, whatever the settings. */
const HEAD_BYTES_MAX = 4_000;
const HEADERS_MAX = 50;
const CACHE_SIZE_MAX = 256;

const END = Buffer.from('\r\n\r\n');
const REQUEST_LINE = /^(GET|POST|DELETE) (\/[!-~]*) HTTP\/1\.1$/;
const HEADER_LINE = /^([A-Za-z][\w-]*): ([!-~](?:[ -~]*[!-~])?)$/;
const LENGTH = /^(?:0|[1-9]\d{0,8})$/;
/** Headers that change the framing or the connection, or that Node treats specially. */
const SPECIAL: ReadonlySet<string> = new Set([
  'expect',
  'proxy-connection',
  'set-cookie',
  'transfer-encoding',
  'upgrade',
]);

/** Parses and caches request heads whose framing is unambiguous. */
export class SimpleHeads {
  /** A cache, because a client sends the same few heads again and again. */
  readonly #cache = new Map<string, SimpleHead>();

  /** The head that `bytes` begin with. Undefined: it is incomplete, or not simple. */
  read(bytes: Buffer): SimpleHead | undefined {
    const end = bytes.indexOf(END);
    if (end === -1 || end > HEAD_BYTES_MAX) return undefined;
    const text = bytes.toString('latin1', 0, end);
    const known = this.#cache.get(text);
    if (known !== undefined) return known;
    const head = parse(text);
    if (head === undefined) return undefined;
    if (this.#cache.size >= CACHE_SIZE_MAX) this.#cache.clear();
    this.#cache.set(text, head);
    return head;
  }
}

function parse(text: string): SimpleHead | undefined {
  const [first = '', ...lines] = text.split('\r\n');
  const [, method, url] = REQUEST_LINE.exec(first) ?? [];
  if (method === undefined || url === undefined || lines.length > HEADERS_MAX) return undefined;
  const headers: IncomingHttpHeaders = {};
  const rawHeaders: string[] = [];
  for (const line of lines) {
    const [, name, value] = HEADER_LINE.exec(line) ?? [];
    if (name === undefined || value === undefined) return undefined;
    const key = name.toLowerCase();
    if (SPECIAL.has(key) || key in headers) return undefined;
    headers[key] = value;
    rawHeaders.push(name, value);
  }
  const { host, connection = 'keep-alive', 'content-length': length = '0' } = headers;
  if (host === undefined || connection.toLowerCase() !== 'keep-alive' || !LENGTH.test(length)) {
    return undefined;
  }
  const headBytes = text.length + END.length;
  return { method, url, headers, rawHeaders, headBytes, bodyBytes: Number(length) };
}
