// What a client stores in order to attack whoever looks at it: in a browser, a spreadsheet, a terminal or a log.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { NodeLog } from '../../../../src/server/logging/logger.ts';
import { served } from '../../../support/guarded-callers.ts';
import { ROOT } from '../../../support/pattern-pages.ts';
import { list } from '../lib/shapes.ts';
import { dial, expectInvalid, sagaOf, Victim } from './lib/victim.ts';

const victim = new Victim();
/** Every control character but the end of a line, and what turns the direction of writing. */
const ACTS_ON_A_TERMINAL = /[^\P{Cc}\n]|\u202e/u;

async function assent(...words: readonly string[]): Promise<string> {
  const line = [join(ROOT, 'dist/cli/main.js'), ...words, '--endpoints', victim.url];
  return (await promisify(execFile)(process.execPath, line, { env: {} })).stdout;
}

it('stored markup comes back as JSON in which no browser can find a tag', async () => {
  const gid = '<img src=x onerror=alert(1)>';
  const link = '<a href=javascript:alert(1)>';
  const named = encodeURIComponent(gid);
  await victim.submit(sagaOf('', { gid, payloads: [link], custom_data: JSON.stringify({ link }) }));
  await victim.ask('/api/dtmsvr/subscribe?topic=t&url=http://a&remark=%3C/script%3E');
  for (const [path, markup] of Object.entries({
    [`/api/dtmsvr/query?gid=${named}`]: link,
    '/api/dtmsvr/all': gid,
    '/v1/transactions': gid,
    [`/v1/transactions/${named}?payloads=true`]: link,
    [`/v1/transactions/${named}-unknown`]: gid,
    '/v1/topics/t': '</script>',
    '/v1/audit': gid,
  })) {
    const { headers, text } = await victim.ask(path);
    expect(headers.get('content-type'), path).toBe('application/json; charset=utf-8');
    expect(text, path).not.toMatch(/[<>]/);
    expect(JSON.stringify(JSON.parse(text)), path).toContain(markup);
  }
});

it('no answer of /v1 may be framed, kept, or taken for another type', async () => {
  for (const route of [
    'GET node',
    'GET events',
    'GET nothing',
    'GET audit?limit=x',
    'POST settings',
  ]) {
    const [method = '', path = ''] = route.split(' ');
    const { headers, body } = await fetch(`${victim.url}/v1/${path}`, { method });
    await body?.cancel();
    expect(headers.get('content-security-policy'), route).toContain("frame-ancestors 'none'");
    expect(headers.get('x-content-type-options'), route).toBe('nosniff');
    expect(headers.get('cache-control'), route).toBe('no-store');
  }
});

it('a gid that is a formula is no formula in the CSV of the command', async () => {
  const gids = ["=cmd|' /C calc'!A0", '+1+1', '-1+1', '@SUM(A1)'];
  for (const gid of gids) await victim.submit(sagaOf('', { gid }));
  const csv = await assent('txn', 'list', '--csv');
  for (const gid of gids) expect(csv).toContain(`'${gid}`);
  expect(csv).not.toMatch(/(^|,)"?[=+\-@]/m);
});

it('only 200 clients get events, and those that leave make room', async () => {
  const listen = async () => {
    const { socket } = dial(
      victim.ports.httpPort,
      'GET /v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n',
    );
    const [head] = (await once(socket, 'data')) as [Buffer];
    return { socket, status: Number(head.toString().split(' ')[1]) };
  };
  const clients = await Promise.all(list(300, listen));
  const listening = () => clients.filter(({ status }) => status === 200).length;
  // A client of an earlier case may have had a place until now.
  while (listening() < 200) clients.push(await listen());
  expect(listening()).toBe(200);
  expect(new Set(clients.map(({ status }) => status))).toEqual(new Set([200, 503]));
  expect((await victim.submit(sagaOf(''))).status).toBe(200);
  for (const { socket } of clients) socket.destroy();
  await expect.poll(async () => (await listen()).status, { interval: 200 }).toBe(200);
});

it('no text can forge a line of the log or act on a terminal', async () => {
  const forged = 'a\n{"level":"fatal"}\u001b[2J\u009b2J\u202e';
  expectInvalid(await victim.submit(sagaOf('', { gid: forged })), /^gid must [ -~]+$/);

  const writes: string[] = [];
  const log = new NodeLog(
    { level: 'info', nodeId: () => 1 },
    { write: (line) => void writes.push(line) },
  );
  log.warn({ gid: forged, error: new Error(forged) }, 'a transaction is stuck');
  const written = writes.join('');
  expect(written).not.toMatch(ACTS_ON_A_TERMINAL);
  expect(
    written
      .trimEnd()
      .split('\n')
      .map((line): unknown => JSON.parse(line)),
  ).toMatchObject([{ level: 'warn', gid: forged }]);

  const { url } = await served(
    createServer((_request, response) => response.writeHead(409).end(forged)),
  );
  const saga = sagaOf(url);
  await victim.submit(saga);
  const shown = await assent('txn', 'show', saga.gid, '--payloads', '--wide');
  expect(shown).toContain('fatal');
  expect(shown).not.toMatch(ACTS_ON_A_TERMINAL);
  expect(shown).not.toMatch(/^\{"level"/m);
});
