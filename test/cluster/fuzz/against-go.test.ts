// HPACK, the reader of HTTP responses and NO_PROXY against Go's, which services were written for.
// It needs Go, and the modules of go/go.mod.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import fc from 'fast-check';
import { beforeAll, expect, it } from 'vitest';
import { buildGo } from '../../../bench/lib/go.ts';
import { proxyChoiceOf } from '../../../src/server/config/proxies.ts';
import { ConnectionError } from '../../../src/server/http2/frames.ts';
import { HpackDecoder } from '../../../src/server/http2/hpack-decoder.ts';
import { HpackEncoder } from '../../../src/server/http2/hpack-encoder.ts';
import { ByteBuffer } from '../../../src/server/http2/index.ts';
import { ResponseReader } from '../../../src/server/participants/http/http1-response.ts';
import { configWith } from '../../unit/server/fakes.ts';
import { cut, cuts, damaged, latin1, runs, sometimesDamaged } from './bytes.ts';

/** Names and values in base64. */
type Fields = readonly (readonly string[])[];

let program = '';

beforeAll(async () => {
  program = await buildGo(join(import.meta.dirname, 'go'), '.', 'fuzz-oracle');
});

function go<Result>(operation: string, inputs: readonly unknown[]): Result[] {
  const options = { input: JSON.stringify(inputs), maxBuffer: 2 ** 30, encoding: 'utf8' } as const;
  return JSON.parse(execFileSync(program, [operation], options)) as Result[];
}

const base64 = (text: string): string => latin1(text).toString('base64');

const value = fc
  .tuple(fc.constantFrom('e', '0/', '\xe9', '~'), fc.constantFrom(0, 1, 20, 126, 127, 128, 900))
  .map(([piece, count]) => piece.repeat(count));

/** The fields of each block before the first that is refused, and why that was. */
function decoded(blocks: readonly Buffer[]): { lists: Fields[]; refusal?: string } {
  const decoder = new HpackDecoder({ headersMax: Infinity, headerBytesMax: Infinity });
  const lists: Fields[] = [];
  try {
    for (const block of blocks) {
      lists.push((decoder.decode(block) ?? []).map((one) => [one.name, one.value].map(base64)));
    }
    return { lists };
  } catch (error) {
    if (!(error instanceof ConnectionError)) throw error;
    return { lists, refusal: error.message };
  }
}

it("header blocks of Go's encoder, whole or damaged, are decoded as Go does", () => {
  const field = fc.tuple(fc.constantFrom(':path', 'te', 'cookie', 'a', 'y'.repeat(130)), value);
  const list = fc.array(
    field.map((texts) => texts.map(base64)),
    { minLength: 1, maxLength: 5 },
  );
  const lists = fc.sample(fc.array(list, { minLength: 6, maxLength: 6 }), runs(1_000));
  const seeds = fc.sample(fc.noBias(fc.integer()), lists.length);
  const connections = go<string[]>('encode', lists).map((blocks, at) => {
    const all = blocks.map((block) =>
      sometimesDamaged(fc.constant(Buffer.from(block, 'base64')), ['\xff', '\x20', '\xbe', '\x80']),
    );
    return fc.sample(fc.tuple(...all), { numRuns: 1, seed: seeds[at] ?? 0 }).flat();
  });
  const inputs = connections.map((blocks) => blocks.map((block) => block.toString('base64')));
  go<Fields[]>('decode', inputs).forEach((theirs, at) => {
    const { lists: ours, refusal = '' } = decoded(connections[at] ?? []);
    // Go overlooks the first of these, and refuses two changes of the size, which RFC 7541 §4.2 allows.
    const isStricter = /a table size behind a field|a number that is too large/.test(refusal);
    const expected = isStricter ? theirs.slice(0, ours.length) : theirs;
    const isResizedTwice = /^[ -?]{2}/.test(
      connections[at]?.[theirs.length]?.toString('latin1') ?? '',
    );
    expect(isResizedTwice ? ours.slice(0, theirs.length) : ours, inputs[at]?.join()).toEqual(
      expected,
    );
  });
});

it('Go decodes what the encoder writes, also when the size of the table changes', () => {
  const block = fc.tuple(
    fc.record({ a: value, b: value, c: value }, { noNullPrototype: true }),
    fc.option(fc.constantFrom(0, 100, 4_096, 9_999), { freq: 2 }),
  );
  const connections = fc.sample(fc.array(block, { minLength: 20, maxLength: 20 }), runs(200));
  const written = connections.map((blocks) => {
    const encoder = new HpackEncoder(new Set(['a', 'b']));
    return blocks.map(([headers, tableBytes], at) => {
      if (tableBytes !== null && at % 5 === 4) encoder.limitTable(tableBytes);
      const out = new ByteBuffer();
      encoder.encode(out, [headers]);
      return out.take().toString('base64');
    });
  });
  expect(go<Fields[]>('decode', written)).toEqual(
    connections.map((blocks) =>
      blocks.map(([headers]) => Object.entries(headers).map((texts) => texts.map(base64))),
    ),
  );
});

/** A blank before the colon, and chunks in a response that is older than HTTP/1.1. */
const FRAMING_THAT_GO_IGNORES = /(?:Encoding|Length)[ \t]+:|^HTTP\/(?:0|1\.0).*chunked/s;

/** Null: it is refused, or incomplete. */
function readResponse(reads: readonly Buffer[]): { status: number; body: string } | null {
  const reader = new ResponseReader();
  const parts: Buffer[] = [];
  try {
    for (const bytes of reads) {
      if (reader.isComplete) break;
      parts.push(Buffer.from(reader.read(Buffer.from(bytes), bytes.length) ?? []));
    }
  } catch (error) {
    if (!/Parser|Overflow/.test((error as Error).name)) throw error;
    return null;
  }
  if (!reader.isComplete && !reader.endsWithConnection) return null;
  return { status: reader.status, body: Buffer.concat(parts).toString('base64') };
}

it('a response that both accept has the same status and body, however it is cut', () => {
  const whole = fc.constantFrom(
    'HTTP/1.1 200 OK\r\nX-A: b\r\nContent-Length: 7\r\n\r\nFAILURE',
    'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nON\r\n5;x=y\r\nGOING\r\n0\r\nX-T: 1\r\n\r\n',
    'HTTP/1.0 409 Conflict\r\nConnection: close\r\n\r\nFAILURE',
    'HTTP/1.1 103 Hints\r\n\r\nHTTP/1.1 204 No Content\r\n\r\n',
  );
  const tokens = ['\r\n', '\n', '\r', '\r\n ', ' ', '\t', ':', ',', '0', '+'];
  const inputs = fc.sample(fc.tuple(damaged(whole.map(latin1), tokens), cuts), runs(10_000));
  const results = go<object | null>(
    'response',
    inputs.map(([bytes]) => bytes.toString('base64')),
  );
  let sharedCount = 0;
  inputs.forEach(([bytes, places], at) => {
    const [ours, theirs, text] = [readResponse([bytes]), results[at], bytes.toString('latin1')];
    expect(readResponse(cut(bytes, places)), text).toEqual(ours);
    if (ours === null || theirs === null || FRAMING_THAT_GO_IGNORES.test(text)) return;
    sharedCount += 1;
    expect(ours, JSON.stringify(text)).toEqual(theirs);
  });
  expect(sharedCount).toBeGreaterThan(inputs.length / 4);
});

it('NO_PROXY exempts the same URLs', () => {
  const entry = fc.constantFrom(
    ...['*', 'shop.example', '.shop.example', '*.shop.example', 'SHOP.example', 'example'],
    ...['shop.example:80', '.shop.example:443', '10.0.0.1', '10.0.0.1:80', '10.0.0.0/8', '10'],
    ...['0.0.0.0/0', 'fd00::/8', 'fd00::1', '[fd00::1]:80', ''],
  );
  const host = fc.constantFrom(
    ...['shop.example', 'a.shop.example', 'ashop.example', 'shop.example:8080', 'localhost'],
    ...['10.0.0.1', '10.9.9.9:80', '[fd00::1]', '127.0.0.2', '[::1]'],
  );
  const url = fc.tuple(fc.constantFrom('http', 'https'), host).map((parts) => parts.join('://'));
  const list = fc.array(entry, { maxLength: 3 }).map((entries) => entries.join(', '));
  const pairs = fc.sample(fc.tuple(list, url), runs(3_000));
  const egress = { ...configWith().egress, httpProxy: 'proxy:1', httpsProxy: 'proxy:1' };
  const theirs = go<boolean>('proxy', pairs);
  const differing = pairs.filter(
    ([noProxy, text], at) =>
      (proxyChoiceOf({ ...egress, noProxy })(new URL(text)) !== undefined) !== theirs[at],
  );
  expect(differing).toEqual([]);
});
