// The reading of HTTP responses and NO_PROXY against Go's, which services were written for.
// It needs Go, and the modules of go/go.mod.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import fc from 'fast-check';
import { beforeAll, expect, it } from 'vitest';
import { buildGo } from '../../../bench/lib/go.ts';
import { proxyChoiceOf } from '../../../src/server/config/proxies.ts';
import { configWith } from '../../unit/server/fakes.ts';
import {
  called,
  closeAfterEach,
  pool,
  service,
} from '../../unit/server/participants/http/pool-fixture.ts';
import { damaged, latin1, runs } from './bytes.ts';

closeAfterEach();

let program = '';

beforeAll(async () => {
  program = await buildGo(join(import.meta.dirname, 'go'), '.', 'fuzz-oracle');
});

function go<Result>(operation: string, inputs: readonly unknown[]): Result[] {
  const options = { input: JSON.stringify(inputs), maxBuffer: 2 ** 30, encoding: 'utf8' } as const;
  return JSON.parse(execFileSync(program, [operation], options)) as Result[];
}

/** A blank before the colon, and chunks in a response that is older than HTTP/1.1. */
const FRAMING_THAT_GO_IGNORES = /(?:Encoding|Length)[ \t]+:|^HTTP\/(?:0|1\.0).*chunked/s;

it('a response that both accept has the same status and body', async () => {
  const whole = fc.constantFrom(
    'HTTP/1.1 200 OK\r\nX-A: b\r\nContent-Length: 7\r\n\r\nFAILURE',
    'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nON\r\n5;x=y\r\nGOING\r\n0\r\nX-T: 1\r\n\r\n',
    'HTTP/1.0 409 Conflict\r\nConnection: close\r\n\r\nFAILURE',
    'HTTP/1.1 103 Hints\r\n\r\nHTTP/1.1 204 No Content\r\n\r\n',
  );
  const tokens = ['\r\n', '\n', '\r', '\r\n ', ' ', '\t', ':', ',', '0', '+'];
  const inputs = fc.sample(damaged(whole.map(latin1), tokens), runs(2_000));
  const results = go<object | null>(
    'response',
    inputs.map((bytes) => bytes.toString('base64')),
  );
  let text = '';
  const { origin } = await service((socket) => void socket.end(text, 'latin1'));
  const connections = pool(origin, { keepAliveMs: 0 });
  let sharedCount = 0;
  for (const [at, bytes] of inputs.entries()) {
    text = bytes.toString('latin1');
    const call = await called(connections);
    if (call.error || results[at] === null || FRAMING_THAT_GO_IGNORES.test(text)) continue;
    sharedCount += 1;
    const ours = { status: Number(call.events[1]), body: latin1(call.text).toString('base64') };
    expect(ours, JSON.stringify(text)).toEqual(results[at]);
  }
  expect(sharedCount).toBeGreaterThan(inputs.length / 10);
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
