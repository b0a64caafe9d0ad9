// Header compression: the examples of RFC 7541, what must be refused, and the encoder against the decoder.

import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ByteBuffer } from '../../../../src/server/http2/byte-buffer.ts';
import { fieldOf, type Headers, headersOf } from '../../../../src/server/http2/fields.ts';
import { ConnectionError } from '../../../../src/server/http2/frames.ts';
import { HpackDecoder } from '../../../../src/server/http2/hpack-decoder.ts';
import { HpackEncoder } from '../../../../src/server/http2/hpack-encoder.ts';
import { STATIC_TABLE } from '../../../../src/server/http2/hpack-table.ts';

const ROOMY = { headersMax: 1_000, headerBytesMax: 1_000_000 };

function linesOf(decoder: HpackDecoder, block: string | Buffer): readonly string[] | undefined {
  const bytes = typeof block === 'string' ? Buffer.from(block.replaceAll(' ', ''), 'hex') : block;
  return decoder.decode(bytes)?.map(({ name, value }) => `${name}: ${value}`);
}

function encoded(encoder: HpackEncoder, headers: Headers): Buffer {
  const out = new ByteBuffer();
  encoder.encode(out, [headers]);
  return out.take();
}

describe('the decoder', () => {
  it('reads the requests of appendix C.4', () => {
    const decoder = new HpackDecoder(ROOMY);
    const first = [':method: GET', ':scheme: http', ':path: /', ':authority: www.example.com'];
    expect(linesOf(decoder, '828684418cf1e3c2e5f23a6ba0ab90f4ff')).toEqual(first);
    expect(linesOf(decoder, '828684be5886a8eb10649cbf')).toEqual([
      ...first,
      'cache-control: no-cache',
    ]);
    expect(linesOf(decoder, '828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf')).toEqual([
      ...[':method: GET', ':scheme: https', ':path: /index.html', ':authority: www.example.com'],
      'custom-key: custom-value',
    ]);
  });

  it('evicts as in the responses of appendix C.6, with a table of 256 bytes', () => {
    const decoder = new HpackDecoder(ROOMY);
    const rest = [
      'cache-control: private',
      'date: Mon, 21 Oct 2013 20:13:21 GMT',
      'location: https://www.example.com',
    ];
    const first =
      '3fe101 4882 6402 5885 aec3 771a 4b61 96d0 7abe 9410 54d4 44a8 2005 9504 0b81 66e0 82a6 2d1b ' +
      'ff6e 919d 29ad 1718 63c7 8f0b 97c8 e9ae 82ae 43d3';
    expect(linesOf(decoder, first)).toEqual([':status: 302', ...rest]);
    expect(linesOf(decoder, '4883 640e ffc1 c0bf')).toEqual([':status: 307', ...rest]);
    // The fifth entry was `:status: 302`.
    expect(() => linesOf(decoder, 'c2')).toThrow(ConnectionError);
  });

  it('has the 61 static entries', () => {
    expect(STATIC_TABLE).toHaveLength(61);
    expect(linesOf(new HpackDecoder(ROOMY), '90 97 9f ba bd')).toEqual([
      ...['accept-encoding: gzip, deflate', 'authorization: ', 'content-type: '],
      ...['user-agent: ', 'www-authenticate: '],
    ]);
  });

  it.each([
    ['the index 0', '80'],
    ['an index behind the table', 'be'],
    ['a number without an end', 'ff ff ff ff ff ff 01'],
    ['a text that is longer than the block', '00 05 61'],
    ['a name without a value', '00 01 61'],
    ['a table that is larger than allowed', '3f e2 1f'],
    ['a table size behind a field', '82 20'],
    ['padding of zeroes', '00 81 18 00'],
    ['padding of a whole byte', '00 82 1f ff 00'],
    ['the symbol that ends a string', '00 84 ff ff ff ff 00'],
  ])('refuses %s', (_what, block) => {
    expect(() => linesOf(new HpackDecoder(ROOMY), block)).toThrow(ConnectionError);
  });

  it('keeps its table in step through a block that is beyond the limits', () => {
    const decoder = new HpackDecoder({ headersMax: 2, headerBytesMax: 100 });
    expect(linesOf(decoder, '82 82 82 40 01 61 01 62')).toBeUndefined();
    expect(linesOf(decoder, 'be be')).toEqual(['a: b', 'a: b']);
    expect(linesOf(decoder, `00 01 61 50 ${'61'.repeat(80)}`)).toBeUndefined();
  });

  it('throws nothing but connection errors, whatever the bytes', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
        try {
          new HpackDecoder(ROOMY).decode(Buffer.from(bytes));
        } catch (error) {
          expect(error).toBeInstanceOf(ConnectionError);
        }
      }),
    );
  });
});

describe('the encoder', () => {
  it('is understood while its table fills up, and after the peer has limited it', () => {
    const value = fc.oneof(
      fc.constantFrom('', 'x', 'y'),
      fc.nat(400).map((length) => 'é'.repeat(length)),
    );
    const step = fc.record({
      headers: fc.dictionary(fc.constantFrom('a', 'b', 'secret'), value),
      tableBytes: fc.option(fc.constantFrom(0, 100, 4_096, 65_536), { freq: 2 }),
      isLimited: fc.nat(20).map((number) => number === 0),
    });
    fc.assert(
      fc.property(fc.array(step, { maxLength: 80, size: 'max' }), (steps) => {
        const encoder = new HpackEncoder(new Set(['a', 'b']));
        const decoder = new HpackDecoder(ROOMY);
        for (const { headers, tableBytes, isLimited } of steps) {
          if (isLimited && tableBytes !== null) encoder.limitTable(tableBytes);
          expect(linesOf(decoder, encoded(encoder, headers))).toEqual(
            Object.entries(headers).map((field) => field.join(': ')),
          );
        }
      }),
      { numRuns: 30 },
    );
  });

  it('abbreviates only the names that it was given', () => {
    const encoder = new HpackEncoder(new Set(['a']));
    const twice = (headers: Headers) => [1, 2].map(() => encoded(encoder, headers).length);
    expect([twice({ a: 'x' }), twice({ b: 'x' })]).toEqual([
      [5, 1],
      [5, 5],
    ]);
  });

  it('puts pseudo-headers first, also before a name that is a number', () => {
    const block = encoded(new HpackEncoder(new Set()), { ':path': '/', 7: 'x' });
    expect(linesOf(new HpackDecoder(ROOMY), block)).toEqual([':path: /', '7: x']);
  });
});

describe('the headers of a request', () => {
  const START = [':method=POST', ':scheme=http', ':path=/a'];
  const read = (lines: readonly string[]) =>
    headersOf(
      lines.map((line) => fieldOf(...(line.split('=') as [string, string]))),
      'request',
    );

  it('keep the first credential, and every hop', () => {
    const more = ['authorization=a', 'authorization=b', 'x-forwarded-for=1', 'x-forwarded-for=2'];
    expect(read([...START, ...more, 'constructor=c', 'x-odd=a\r\nb'])).toEqual({
      ...{ ':method': 'POST', ':scheme': 'http', ':path': '/a' },
      ...{ authorization: 'a', 'x-forwarded-for': '1, 2', constructor: 'c' },
    });
  });

  it.each([
    ['two paths', [...START, ':path=/b']],
    ['no path', START.slice(0, 2)],
    ['a path behind a header', [...START.slice(0, 2), 'a=b', ':path=/a']],
    ['a status', [...START, ':status=200']],
    ['a capital letter', [...START, 'Authorization=a']],
    ['a header of HTTP/1', [...START, 'transfer-encoding=chunked']],
  ])('are malformed with %s', (_what, lines) => {
    expect(read(lines)).toBeUndefined();
  });
});
