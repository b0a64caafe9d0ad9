// Responses in every form that HTTP/1.1 allows, and in many that it does not, cut at every byte.

import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ResponseReader } from '../../../../../src/server/participants/http/http1-response.ts';

interface Seen {
  readonly status: number;
  readonly body: string;
  /** `open`: ends with the connection. */
  readonly end: 'complete' | 'open' | 'partial';
  readonly keepsAlive: boolean;
  readonly location: string | undefined;
}

function readAll(pieces: readonly Buffer[], reader = new ResponseReader()): Seen {
  let body = '';
  for (const piece of pieces) {
    // The reader may change what it is given.
    body += reader.read(Buffer.from(piece), piece.length)?.toString('latin1') ?? '';
  }
  const { status, keepsAlive, location } = reader;
  const open = reader.endsWithConnection ? 'open' : 'partial';
  return { status, body, keepsAlive, location, end: reader.isComplete ? 'complete' : open };
}

function bytesOf(text: string): Buffer {
  return Buffer.from(text, 'latin1');
}

/** Whole, in two parts cut at each place, and byte by byte. */
function everyCut(text: string): Buffer[][] {
  const bytes = bytesOf(text);
  const cuts = [...bytes].map((_, at) => [bytes.subarray(0, at), bytes.subarray(at)]);
  return [[bytes], ...cuts, [...bytes].map((byte) => Buffer.of(byte))];
}

const OK = 'HTTP/1.1 200 OK\r\n';
const CHUNKED = `${OK}Transfer-Encoding: chunked\r\n\r\n`;
const whole: Seen = {
  status: 200,
  body: 'done',
  end: 'complete',
  keepsAlive: true,
  location: undefined,
};
const empty: Seen = { ...whole, body: '' };
const closing: Seen = { ...whole, keepsAlive: false };

describe('a response', () => {
  const rows: readonly (readonly [string, string, Seen])[] = [
    ['with a length', `${OK}Content-Length: 4\r\n\r\ndone`, whole],
    ['with other spelling', `${OK}cOnTeNt-LeNgTh:\t4 \r\nX:\r\n\r\ndone`, whole],
    ['without a reason', 'HTTP/1.1 200\r\nContent-Length: 4\r\n\r\ndone', whole],
    ['after an empty line', `\r\n${OK}Content-Length: 4\r\n\r\ndone`, whole],
    ['with an empty body', `${OK}Content-Length: 0\r\n\r\n`, empty],
    ['in chunks', `${CHUNKED}1\r\nd\r\n003\r\none\r\n0\r\n\r\n`, whole],
    ['in chunks with extras', `${CHUNKED}4;a="b"\r\ndone\r\n0;c\r\nX: y\r\nZ: \r\n\r\n`, whole],
    ['in another encoding', `${OK}Transfer-Encoding: x\r\n\r\ndone`, { ...closing, end: 'open' }],
    ['in no chunks', `${CHUNKED}0\r\n\r\n`, empty],
    ['whose length is that of its connection', `${OK}\r\ndone`, { ...closing, end: 'open' }],
    [
      'after others that are not final',
      `HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLocation: /no\r\nContent-Length: 9\r\n\r\n${OK}Content-Length: 4\r\n\r\ndone`,
      whole,
    ],
    ['204', 'HTTP/1.1 204 No Content\r\n\r\n', { ...empty, status: 204 }],
    ['304', 'HTTP/1.1 304 Same\r\nContent-Length: 9\r\n\r\n', { ...empty, status: 304 }],
    [
      'that redirects',
      'HTTP/1.1 302 Found\r\nLocation:  /to \r\nLocation: /no\r\nContent-Length: 0\r\n\r\n',
      { ...empty, status: 302, location: '/to' },
    ],
    ['that closes', `${OK}Connection: x, Close\r\nContent-Length: 4\r\n\r\ndone`, closing],
    ['of HTTP/1.0', 'HTTP/1.0 200 OK\r\nContent-Length: 4\r\n\r\ndone', closing],
    [
      'of HTTP/1.0 that stays',
      'HTTP/1.0 200 OK\r\nConnection: Keep-Alive\r\nContent-Length: 4\r\n\r\ndone',
      whole,
    ],
    ['with more behind it', `${OK}Content-Length: 4\r\n\r\ndone\r\n`, closing],
    ['of another version', 'HTTP/2.0 200 OK\r\nContent-Length: 4\r\n\r\ndone', closing],
    ['whose lines end without CR', 'HTTP/1.1 200 OK\nContent-Length: 4\n\ndone', closing],
    ['with a header without a name', `${OK}: x\r\nContent-Length: 4\r\n\r\ndone`, closing],
    ['with a space before a colon', `${OK}Content-Length : 4\r\n\r\ndone`, closing],
    [
      'with a folded header',
      `${OK}Content-Length:\r\n 4\r\nX: a\r\n Content-Length: 1\r\n\r\ndone`,
      closing,
    ],
    [
      'with the same length twice',
      `${OK}Content-Length: 4\r\nContent-Length: 4\r\n\r\ndone`,
      closing,
    ],
    [
      'with a length beside chunks',
      `${OK}Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n4\r\ndone\r\n0\r\n\r\n`,
      closing,
    ],
    ['that is not whole', `${OK}Content-Length: 5\r\n\r\ndone`, { ...whole, end: 'partial' }],
  ];

  it.each(rows)('%s is read, however it is cut', (_name, text, expected) => {
    for (const pieces of everyCut(text)) expect(readAll(pieces)).toEqual(expected);
  });

  it('is read after another on the same connection', () => {
    const reader = new ResponseReader();
    for (const [, text, expected] of rows) {
      if (expected.end === 'partial') continue;
      expect(readAll([bytesOf(text)], reader)).toEqual(expected);
      reader.reset();
    }
  });

  it('says when its connection will be closed', () => {
    const reader = new ResponseReader();
    readAll([bytesOf(`${OK}Keep-Alive: max=7, timeout=5\r\nContent-Length: 0\r\n\r\n`)], reader);
    expect(reader.keepAliveMs).toBe(5000);
    reader.reset();
    readAll([bytesOf(`${OK}Content-Length: 0\r\n\r\n`)], reader);
    expect(reader.keepAliveMs).toBe(Infinity);
  });

  it('is one piece for each read, however small its chunks are', () => {
    const bytes = bytesOf(`${CHUNKED}${'1\r\nx\r\n'.repeat(2000)}`);
    const reader = new ResponseReader();
    expect(reader.read(bytes, bytes.length)?.toString()).toBe('x'.repeat(2000));
  });
});

describe('refuses, however it is cut,', () => {
  const long = 'x'.repeat(16 * 1024);
  it.each([
    ['garbage', 'SSH-2.0-OpenSSH_9.2\r\n'],
    ['no version', 'HTTP/2 200 OK\r\n'],
    ['an impossible status', 'HTTP/1.1 099 OK\r\n'],
    ['another protocol', 'HTTP/1.1 101 Switching\r\nUpgrade: x\r\n\r\n'],
    ['a CR within a line', `${OK}X: a\rContent-Length: 0\r\n\r\n`],
    ['a NUL', `${OK}X: a\0b\r\n`],
    ['a header without a colon', `${OK}x\r\n`],
    ['two lengths', `${OK}Content-Length: 4\r\nContent-Length: 5\r\n\r\n`],
    ['two lengths in one', `${OK}Content-Length: 4, 5\r\n\r\n`],
    ['a length below zero', `${OK}Content-Length: -4\r\n\r\n`],
    ['a length beyond all numbers', `${OK}Content-Length: 9999999999999999\r\n\r\n`],
    ['a chunk without a size', `${CHUNKED}\r\n`],
    ['a chunk whose size is no number', `${CHUNKED}0x4\r\n`],
    ['a chunk of endless size', `${CHUNKED}fffffffffffff\r\n`],
    ['a trailer without a name', `${CHUNKED}0\r\n2\r\n`],
    ['a chunk longer than its size', `${CHUNKED}3\r\ndone\r\n`],
  ])('%s', (_name, text) => {
    for (const pieces of everyCut(text)) {
      expect(() => readAll(pieces)).toThrow('Response does not match the HTTP/1.1 protocol');
    }
  });

  it.each([
    ['an endless status line', `HTTP/1.1 200 ${long.repeat(640)}`],
    ['an endless header', `${OK}X: ${long.repeat(640)}`],
    ['a long header that matters', `${OK}Location: ${long}\r\n`],
    ['endless headers that matter', `${OK}${'Connection:\r\n'.repeat(4096)}`],
    ['endless headers', `${OK}${'a:\r\n'.repeat(4096 * 640)}`],
    [
      'endless responses that are not final',
      `HTTP/1.1 102 ${'P'.repeat(100)}\r\n\r\n`.repeat(100_000),
    ],
    ['an endless extension of a chunk', `${CHUNKED}1;${long}`],
    ['endless trailers', `${CHUNKED}0\r\n${'a:\r\n'.repeat(4097)}`],
  ])('%s', (_name, text) => {
    const bytes = bytesOf(text);
    const size = Math.ceil(bytes.length / 20_000);
    const pieces = Array.from({ length: 20_000 }, (_, i) =>
      bytes.subarray(i * size, (i + 1) * size),
    );
    for (const cut of [[bytes], pieces]) expect(() => readAll(cut)).toThrow('Headers are too long');
  });
});

it('reads whatever bytes come to an end or a refusal, the same for every cut', () => {
  const word = fc.constantFrom(
    ...[OK, CHUNKED, 'Content-Length: ', 'Connection: close', 'a:', '\r\n', '\r\n\r\n', '\r'],
    ...['\n', '0', '3', ';', ' ', 'abc', 'HTTP/1.1 100 \r\n\r\n', '\0', 'Transfer-Encoding: x'],
  );
  const outcome = (pieces: readonly Buffer[]): Seen | string => {
    try {
      return readAll(pieces);
    } catch (error) {
      return (error as Error).message;
    }
  };
  fc.assert(
    fc.property(fc.array(word, { maxLength: 20 }), fc.array(fc.nat(300)), (words, cuts) => {
      const bytes = bytesOf(OK + words.join(''));
      const places = [0, ...cuts.toSorted((a, b) => a - b), bytes.length];
      const pieces = places.slice(1).map((to, i) => bytes.subarray(places[i], to));
      expect(outcome(pieces)).toEqual(outcome([bytes]));
    }),
    { numRuns: 2000 },
  );
});

describe('a head that the service has sent before', () => {
  const responses = [
    `${OK}Content-Length: 4\r\n\r\ndone`,
    `${OK}Content-Length: 4\r\n\r\nFAIL`,
    `${OK}Content-Length: 4\r\nConnection: close\r\n\r\ndone`,
    `${OK}Content-Length: 2\r\nKeep-Alive: timeout=5\r\nContent-Encoding: br\r\n\r\nok`,
    `${OK}Content-Length: 0\r\n\r\nunasked`,
    `${OK}\r\n${OK}Content-Length: 4\r\n\r\ndone`,
    'HTTP/1.1 409 OK\r\nContent-Length: 4\r\n\r\ndone',
    'HTTP/1.1 307 OK\r\nLocation: /a\r\nContent-Length: 0\r\n\r\n',
    `HTTP/1.1 100 Continue\r\n\r\n${OK}Content-Length: 4\r\n\r\ndone`,
    `${CHUNKED}1\r\nd\r\n003\r\none\r\n0\r\n\r\n`,
  ];
  const seenBy = (reader: ResponseReader, pieces: readonly Buffer[]) =>
    JSON.stringify([readAll(pieces, reader), reader.keepAliveMs, reader.contentEncoding]);

  it('changes nothing in what is read of the next response', () => {
    for (const before of responses) {
      for (const pieces of responses.flatMap(everyCut)) {
        const lastHead = { known: undefined };
        readAll([bytesOf(before)], new ResponseReader(lastHead));
        expect(lastHead.known).toBeDefined();
        expect(seenBy(new ResponseReader(lastHead), pieces)).toBe(
          seenBy(new ResponseReader(), pieces),
        );
      }
    }
  });

  it('is not recognised in what the last read has left in the buffer', () => {
    const reader = new ResponseReader();
    const buffer = bytesOf(`${OK}Content-Length: 0\r\n\r\n`);
    reader.read(buffer, buffer.length);
    reader.reset();
    reader.read(buffer, 'HTTP/1.1 '.length);
    expect(readAll([bytesOf('409 No\r\nContent-Length: 0\r\n\r\n')], reader).status).toBe(409);
  });

  it('is not changed by the next read into the same buffer', () => {
    const reader = new ResponseReader();
    const buffer = bytesOf(`${OK}Content-Length: 0\r\n\r\n`);
    reader.read(buffer, buffer.length);
    reader.reset();
    buffer.write('409', 'HTTP/1.1 '.length);
    reader.read(buffer, buffer.length);
    expect(reader.status).toBe(409);
  });
});
