// Answers of services, byte by byte, with what Assent makes of each and what dtm does.
//
// dtm's column was taken with the net/http client of Go 1.26 and the table of docs/internals/protocol.md §4.4.

import { createHash } from 'node:crypto';
import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from 'node:zlib';

type Kind = 'success' | 'failure' | 'ongoing' | 'unknown';

interface RawAnswer {
  readonly name: string;
  /** In latin1. */
  readonly text: string;
  readonly kind: Kind;
  readonly inDtm: Kind;
  /** The service ends the connection behind it. */
  readonly ends: boolean;
}

const NO = '{"dtm_result":"FAILURE"}';
const latin1 = (body: string | Buffer) =>
  typeof body === 'string' ? body : body.toString('latin1');
const chunks = (body: string, size = body.length.toString(16)) => `${size}\r\n${body}\r\n0\r\n\r\n`;
const sized = (head: string, body: string | Buffer) =>
  `${head}Content-Length: ${body.length}\r\n\r\n${latin1(body)}`;
const coded = (head: string, label: string, body: string | Buffer) =>
  sized(`${head}Content-Encoding: ${label}\r\n`, body);
const typed = (head: string, charset: string) =>
  `${head}Content-Type: application/json; charset=${charset}\r\n`;
const CHUNKED = 'Transfer-Encoding: chunked\r\n';
/** It can hardly be compressed. */
const NOISE = createHash('shake256', { outputLength: 200_000 }).digest('hex');

/**
 * `refused`: Go's client gives an error. `blind`: it does not unpack the body. `ends`: it ends with
 * its connection. `mislabelled`: the body is not what its header says.
 */
type Note = 'refused' | 'blind' | 'ends' | 'mislabelled';
type Form = readonly [string, (head: string, body: string) => string, ...Note[]];

const FORMS: readonly Form[] = [
  ...['none', 'GBK', 'binary', 'UTF-8', 'identity, identity', '8bit', ''].map(
    (label): Form => [`plain text labelled "${label}"`, (h, b) => coded(h, label, b)],
  ),
  ...['deflate', 'br', 'zstd'].map(
    (label): Form => [
      `plain text labelled "${label}"`,
      (h, b) => coded(h, label, b),
      'mislabelled',
    ],
  ),
  ['gzip', (h, b) => coded(h, 'GZip', gzipSync(b))],
  ['large gzip', (h, b) => coded(h, 'gzip', gzipSync(NOISE + b))],
  [
    'gzip, labelled twice',
    (h, b) => coded(`${h}Content-Encoding: gzip\r\n`, 'gzip', gzipSync(b)),
    'mislabelled',
  ],
  [
    'gzip with another label',
    (h, b) => coded(h, 'binary', gzipSync(b.repeat(9))),
    'blind',
    'mislabelled',
  ],
  ...['identity', 'none', 'UTF-8'].map(
    (label): Form => [
      `gzip labelled "${label}"`,
      (h, b) => coded(h, label, gzipSync(b.repeat(9))),
      'blind',
      'mislabelled',
    ],
  ),
  ...['GBK', '"utf-8"', 'utf8mb4'].map(
    (charset): Form => [`text in ${charset}`, (h, b) => sized(typed(h, charset), b)],
  ),
  ['deflate', (h, b) => coded(h, 'deflate', deflateSync(b)), 'blind'],
  ['raw deflate', (h, b) => coded(h, 'deflate', deflateRawSync(b)), 'blind', 'mislabelled'],
  ['large br', (h, b) => coded(h, 'br', brotliCompressSync(NOISE.slice(0, 50_000) + b)), 'blind'],
  ['the same length twice', (h, b) => sized(`${h}Content-Length: ${b.length}\r\n`, b)],
  [
    'a list of equal lengths',
    (h, b) => `${h}Content-Length: ${b.length}, ${b.length}\r\n\r\n${b}`,
    'refused',
  ],
  ['a length with zeros', (h, b) => `${h}Content-Length: ${'0'.repeat(20)}${b.length}\r\n\r\n${b}`],
  ['an empty length', (h, b) => `${h}Content-Length:\r\n\r\n${b}`, 'ends', 'refused'],
  ['a length beside chunks', (h, b) => `${h}Content-Length: 1\r\n${CHUNKED}\r\n${chunks(b)}`],
  ['chunked, said twice', (h, b) => `${h}${CHUNKED}${CHUNKED}\r\n${chunks(b)}`, 'refused'],
  [
    'blanks after a chunk size',
    (h, b) => `${h}${CHUNKED}\r\n${chunks(b, `${b.length.toString(16)} \t`)}`,
  ],
  [
    'a blank before a chunk extension',
    (h, b) => `${h}${CHUNKED}\r\n${chunks(b, `${b.length.toString(16)} ;a`)}`,
    'refused',
  ],
  [
    'a chunk size of 16 digits',
    (h, b) => `${h}${CHUNKED}\r\n${chunks(b, b.length.toString(16).padStart(16, '0'))}`,
  ],
  ['chunks without CR', (h, b) => `${h}${CHUNKED}\r\n${chunks(b).replaceAll('\r', '')}`, 'refused'],
  ['a folded trailer', (h, b) => `${h}${CHUNKED}\r\n${chunks(b).slice(0, -2)}X: a\r\n b\r\n\r\n`],
  [
    'no empty line after the last chunk',
    (h, b) => `${h}${CHUNKED}\r\n${chunks(b).slice(0, -2)}`,
    'ends',
    'refused',
  ],
  [
    'gzip as a transfer coding',
    (h, b) => `${h}Transfer-Encoding: gzip, chunked\r\n\r\n${chunks(latin1(gzipSync(b)))}`,
    'refused',
  ],
  [
    'identity as a transfer coding',
    (h, b) => sized(`${h}Transfer-Encoding: identity\r\n`, b),
    'refused',
  ],
  ['HTTP/1.0 that claims chunks', (h, b) => `${h.replace('1.1', '1.0')}${CHUNKED}\r\n${b}`, 'ends'],
  [
    'HTTP/1.0 in chunks',
    (h, b) =>
      `${h.replace('1.1', '1.0')}${CHUNKED}\r\n${b.replaceAll(/./g, '1\r\n$&\r\n')}0\r\n\r\n`,
    'ends',
    'blind',
  ],
  ['HTTP/2.0', (h, b) => sized(h.replace('1.1', '2.0'), b)],
  ['blanks before the status', (h, b) => sized(h.replace(' ', '   '), b)],
  ['a control character in the reason', (h, b) => sized(h.replace('X', '\x01'), b)],
  ['a blank before a colon', (h, b) => sized(`${h}X-Id : 1\r\n`, b)],
  [
    'a blank before the colon of the length',
    (h, b) => `${h}Content-Length : ${b.length}\r\n\r\n${b}`,
    'ends',
  ],
  [
    'a wrong length with a blank beside the right one',
    (h, b) => sized(`${h}Content-Length : 1\r\n`, b),
  ],
  ['a blank in a name', (h, b) => sized(`${h}X Id: 1\r\n`, b)],
  ['a name that is not ASCII', (h, b) => sized(`${h}X-\xe4: 1\r\n`, b), 'refused'],
  ['a folded header', (h, b) => sized(`${h}X-Id: 1\r\n\tContent-Length: 1\r\n`, b)],
  ['lines without CR', (h, b) => sized(h, b).replaceAll('\r', '')],
  ['a header of 2 MB', (h, b) => sized(`${h}Set-Cookie: ${'c'.repeat(2_000_000)}\r\n`, b)],
  ['many headers', (h, b) => sized(h + 'Set-Cookie: a=b\r\n'.repeat(5000), b)],
  ['100 Continue', (h, b) => `HTTP/1.1 100 Continue\r\n\r\n${sized(h, b)}`],
  ['early hints', (h, b) => `HTTP/1.1 103 Hints\r\nLink: </a>\r\n\r\n${sized(h, b)}`],
  ['no length', (h, b) => `${h}\r\n${NOISE}${b}`, 'ends'],
];

/** The forms that undici rejects. They have an unknown outcome. */
const MALFORMED: ReadonlySet<string> = new Set([
  'the same length twice',
  'a list of equal lengths',
  'an empty length',
  'a length beside chunks',
  'chunked, said twice',
  'blanks after a chunk size',
  'a blank before a chunk extension',
  'chunks without CR',
  'a folded trailer',
  'no empty line after the last chunk',
  'gzip as a transfer coding',
  'identity as a transfer coding',
  'HTTP/1.0 that claims chunks',
  'blanks before the status',
  'a blank before a colon',
  'a blank before the colon of the length',
  'a wrong length with a blank beside the right one',
  'a blank in a name',
  'a name that is not ASCII',
  'a folded header',
  'lines without CR',
  'a header of 2 MB',
  '100 Continue',
]);

const OK = 'HTTP/1.1 200 X\r\n';
const CONFLICT = 'HTTP/1.1 409 X\r\n';
const TOO_EARLY = 'HTTP/1.1 425 X\r\n';
const LONG = 'x'.repeat(2_000_000);
const ZSTD = '\x28\xb5\x2f\xfd\x04\x58\x01\x02';

const SINGLES: readonly (readonly [string, string, Kind, Kind])[] = [
  ['409 that is too long', sized(CONFLICT, LONG), 'failure', 'failure'],
  ['409 that is too long, and ongoing', sized(CONFLICT, `ONGOING${LONG}`), 'ongoing', 'ongoing'],
  ['425 that is too long', sized(TOO_EARLY, LONG), 'ongoing', 'ongoing'],
  ['200 that is too long', sized(OK, LONG), 'unknown', 'success'],
  ['409 that unpacks to too much', coded(CONFLICT, 'gzip', gzipSync(LONG)), 'unknown', 'failure'],
  ['409 in damaged gzip', coded(CONFLICT, 'gzip', 'no gzip at all'), 'unknown', 'unknown'],
  ['200 in damaged gzip', coded(OK, 'gzip', gzipSync(NO).subarray(0, 20)), 'unknown', 'unknown'],
  ['200 in UTF-16', sized(typed(OK, 'UTF-16'), Buffer.from(NO, 'utf16le')), 'unknown', 'success'],
  [
    '409 in gzip and UTF-16',
    coded(typed(CONFLICT, '"utf-16le"'), 'gzip', gzipSync(Buffer.from('ONGOING', 'utf16le'))),
    'unknown',
    'failure',
  ],
  ['200 in UTF-16 without a body', sized(typed(OK, 'utf-16'), ''), 'success', 'success'],
  [
    '409 that is too long, and still in gzip',
    coded(CONFLICT, 'identity', `\x1f\x8b${LONG}`),
    'unknown',
    'failure',
  ],
  ['425 in zstd', coded(TOO_EARLY, 'zstd', ZSTD), 'ongoing', 'ongoing'],
  ['200 in zstd', coded(OK, 'zstd', ZSTD), 'unknown', 'success'],
  [
    '200 in an unknown transfer coding',
    `${OK}Transfer-Encoding: x, chunked\r\n\r\n${chunks(ZSTD)}`,
    'unknown',
    'unknown',
  ],
  ['200 with different lengths', sized(`${OK}Content-Length: 1\r\n`, NO), 'unknown', 'unknown'],
  ['200 that is cut', sized(OK, NO).slice(0, -9), 'unknown', 'unknown'],
  ['200 whose chunks are cut', `${OK}${CHUNKED}\r\n2\r\n{}\r\n`, 'unknown', 'unknown'],
  ['another protocol', 'SSH-2.0-OpenSSH_9.2\r\n', 'unknown', 'unknown'],
];

export const RAW_ANSWERS: readonly RawAnswer[] = [
  ...FORMS.flatMap(([name, write, ...notes]) => {
    const row = (what: string, text: string, kind: Kind, blind = kind): RawAnswer => {
      const read = notes.includes('blind') ? blind : kind;
      const inDtm = notes.includes('refused') ? 'unknown' : read;
      const here = MALFORMED.has(name) || notes.includes('mislabelled') ? 'unknown' : kind;
      return { name: `${name}: ${what}`, text, kind: here, inDtm, ends: notes.includes('ends') };
    };
    return [
      row('200', write(OK, '{"code":0}'), 'success'),
      row('409', write(CONFLICT, '{"code":1}'), 'failure'),
      row('200 that refuses', write(OK, NO), 'failure', 'success'),
    ];
  }),
  ...SINGLES.map(([name, text, kind, inDtm]) => ({ name, text, kind, inDtm, ends: true })),
];
