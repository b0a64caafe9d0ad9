// The fast path answers as Node's parser and response do, and takes no request that Node would not
// have seen.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import type { OperationOutcome } from '../../../../src/engine/operations/index.ts';
import { applied, saga, testApi, transaction } from '../fakes.ts';

const PING = 'GET /api/ping HTTP/1.1\r\nHost: localhost\r\n\r\n';
/** A head that is not simple leaves the rest of its connection to Node. */
const ODD_PING = 'GET /api/ping HTTP/1.1\r\nHost:localhost\r\n\r\n';

function post(route: string, body: unknown, lines = 'Host: localhost\r\n'): string {
  const text = typeof body === 'string' ? body : JSON.stringify(body);
  const length = `Content-Length: ${Buffer.byteLength(text)}\r\n`;
  return `POST /api/${route} HTTP/1.1\r\n${lines}${length}\r\n${text}`;
}

const submit = (gid: string, lines?: string) => post('dtmsvr/submit', saga({ gid }), lines);

async function served(flags: Readonly<Record<string, string>> = {}) {
  const test = testApi({ flags });
  const { port } = await test.api.listen({ host: '127.0.0.1', port: 0 });
  onTestFinished(() => test.api.close());
  const parsed: string[] = [];
  test.api.app.server.on('request', ({ url = '' }) => void parsed.push(url));
  let readBytes = 0;
  test.api.app.server.on('connection', (socket) =>
    socket.on('data', (bytes: Buffer) => (readBytes += bytes.length)),
  );
  const open = async (first: string) => {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true });
    onTestFinished(() => void socket.destroy());
    let text = '';
    let heard = (): void => undefined;
    socket.on('error', () => undefined).on('close', () => heard());
    socket.on('data', (bytes) => {
      text += bytes.toString('latin1');
      heard();
    });
    /** The next response, or what there is of one when the connection ends. */
    const next = async (): Promise<string> => {
      while (text.length < responseLength(text) && !socket.closed) {
        await new Promise<void>((resolve) => (heard = resolve));
      }
      const response = text.slice(0, responseLength(text));
      text = text.slice(response.length);
      return response.replace(/^Date: \w{3}, \d\d \w{3} \d{4} [\d:]{8} GMT\r$/m, 'Date: now\r');
    };
    /** Resolves when the server has read it, so that it is not joined with the next piece. */
    const send = async (piece: string): Promise<void> => {
      const endBytes = readBytes + Buffer.byteLength(piece);
      socket.write(piece);
      while (readBytes < endBytes && !socket.closed) await new Promise(setImmediate);
    };
    const ask = (request: string): Promise<string> => {
      socket.write(request);
      return next();
    };
    await ask(first);
    return { socket, next, send, ask };
  };
  const gids = () =>
    test.coordinator.requests.map((one) => ('transaction' in one ? one.transaction.gid : ''));
  /** The outcome of the next operation waits for the test. */
  const hold = () => {
    let release = (): void => undefined;
    test.coordinator.outcome = () =>
      new Promise<OperationOutcome>((resolve) => {
        test.coordinator.outcome = applied();
        release = () => resolve(applied());
      });
    return () => release();
  };
  return { ...test, open, parsed, gids, hold };
}

function responseLength(text: string): number {
  const end = text.indexOf('\r\n\r\n');
  if (end === -1) return Infinity;
  return end + 4 + Number(/^content-length: (\d+)/im.exec(text.slice(0, end))?.[1] ?? 0);
}

type Served = Awaited<ReturnType<typeof served>>;
type Case = readonly [
  name: string,
  status: number,
  request: string,
  flags?: Record<string, string>,
  prepare?: (test: Served) => void,
];

const BRANCH = { gid: 'g', trans_type: 'tcc', branch_id: '01', confirm: 'http://a/é', cancel: '' };
const WORKFLOW = { gid: 'g', trans_type: 'workflow', query_prepared: 'http://a/resume' };
const SMALL = { 'api.transactionBytesMax': '1024', 'api.bodyBytesMax': '2048' };
const CASES: readonly Case[] = [
  ['a submit', 200, submit('g', 'Host: localhost\r\nConnection: Keep-Alive\r\nX_y: a  b\r\n')],
  ['a prepare', 200, post('dtmsvr/prepare', { gid: 'g', trans_type: 'tcc' })],
  ['an abort', 200, post('dtmsvr/abort', { gid: 'g', trans_type: 'tcc' })],
  ['a branch', 200, post('dtmsvr/registerBranch', BRANCH)],
  ['an unreadable branch', 400, post('dtmsvr/registerBranch', { gid: 7 })],
  [
    'JSON-RPC',
    200,
    post('json-rpc', { jsonrpc: '2.0', id: '1', method: 'submit', params: saga() }),
  ],
  ['an empty body', 500, post('dtmsvr/submit', '')],
  ['an error that is not ASCII', 500, post('dtmsvr/submit', saga({ trans_type: 'é€' }))],
  ['a long body', 413, post('dtmsvr/submit', 'x'.repeat(2_049)), SMALL],
  ['a token too early', 503, submit('g', 'Host: localhost\r\nAuthorization: Bearer assent_x\r\n')],
  ['a foreign page', 403, submit('g', 'Host: localhost\r\nOrigin: http://b\r\n')],
  ['a denied address', 403, submit('g'), { 'security.deniedAddresses': '127.0.0.1' }],
  ['an unknown host', 421, submit('g', 'Host: a\r\n')],
  [
    'a call of a node',
    403,
    submit('g', 'Host: localhost\r\nAssent-Call: 1\r\nassent-redirected: 1\r\n'),
  ],
  ['a node that stops', 200, submit('g'), {}, ({ health }) => health.drain()],
  [
    'a failure',
    409,
    submit('g'),
    {},
    ({ coordinator }) => {
      coordinator.outcome = applied({ kind: 'failure', message: 'no' });
    },
  ],
  [
    'a workflow with a long result',
    200,
    post('dtmsvr/prepareWorkflow', WORKFLOW),
    {},
    ({ coordinator }) => {
      coordinator.stored = { kind: 'value', value: transaction({ result: 'é'.repeat(2_000_000) }) };
    },
  ],
];

it.for(CASES)('answers and counts %s as Node does', async ([, status, request, flags, prepare]) => {
  const trial = async (first: string) => {
    const test = await served(flags);
    const { ask } = await test.open(first);
    prepare?.(test);
    const response = await ask(request);
    const counts = async () =>
      (await test.metrics.text()).match(/^assent_api_(?:\w+_total|inflight_\w+)\b.*$/gm);
    await expect.poll(counts).toContain('assent_api_inflight_bytes 0');
    const seen = { response, operations: test.coordinator.requests, counts: await counts() };
    return { seen, parsedCount: test.parsed.length };
  };
  const [fast, ordinary] = [await trial(PING), await trial(ODD_PING)];
  expect([fast.parsedCount, ordinary.parsedCount]).toEqual([1, 2]);
  expect(fast.seen).toEqual(ordinary.seen);
  expect(fast.seen.response.slice(9, 12)).toBe(String(status));
});

it('answers as Node does, whichever lines a head has', async () => {
  const test = await served();
  const line = fc.constantFrom(
    ...[
      'Host: b',
      'host: localhost',
      'Content-Length: 0',
      'Content-Length : 5',
      'Connection: close',
    ],
    ...['Transfer-Encoding: chunked, gzip, chunked', 'Proxy-Connection: close', 'Expect: more'],
    ...['Origin: http://a', 'Origin: http://b', 'origin: http://b ', ' folded', 'A: b\nC: d'],
    ...['A: b\rC: d', 'A: \0', 'A: é', 'A:', '__proto__: a', 'constructor: a', 'A: b', ': b'],
  );
  await fc.assert(
    fc.asyncProperty(fc.array(line, { maxLength: 3 }), async (lines) => {
      const request = submit('g', ['Host: localhost', ...lines, ''].join('\r\n'));
      const [fast, ordinary] = [await test.open(PING), await test.open(ODD_PING)];
      expect(await fast.ask(request)).toBe(await ordinary.ask(request));
    }),
  );
});

it('FP1: leaves a split request to Node, and takes requests again after it', async () => {
  const { open, parsed, gids } = await served();
  const { ask, send, next } = await open(submit('first'));
  await ask(submit('a'));
  await ask(PING);
  await send(submit('b').slice(0, -5));
  await send(submit('b').slice(-5));
  await next();
  await ask(submit('c'));
  expect(parsed).toEqual(['/api/dtmsvr/submit', '/api/ping', '/api/dtmsvr/submit']);
  expect(gids()).toEqual(['first', 'a', 'b', 'c']);
});

const INNER = submit('inner');
const OUTER = 'POST /nowhere HTTP/1.1\r\nHost: localhost\r\n';

it.each([
  ['a body', `${OUTER}Content-Length: ${INNER.length}\r\n\r\n`, ''],
  [
    'a chunk',
    `${OUTER}Transfer-Encoding: chunked\r\n\r\n${INNER.length.toString(16)}\r\n`,
    '\r\n0\r\n\r\n',
  ],
  ['a pipelined body', `${PING}${OUTER}Content-Length: ${INNER.length}\r\n\r\n`, ''],
])('FP2: takes no request out of %s that was answered early', async (_what, before, after) => {
  const { open, gids } = await served();
  const { ask, send, next } = await open(PING);
  let response = await ask(before);
  if (before.startsWith(PING)) response = await next();
  expect(response).toMatch(/^HTTP\/1.1 404/);
  await send(INNER);
  expect(await ask(after + submit('after'))).toMatch(/^HTTP\/1.1 200/);
  expect(gids()).toEqual(['after']);
});

it.each([
  ['a taken one', submit('a'), 'GET /nowhere HTTP/1.1\r\nHost: localhost\r\n\r\n', '404'],
  ['a taken one, and garbage after it', submit('a'), 'garbage\r\n\r\n', '400'],
  ['a parsed one', submit('a').replace('submit', 'submit?'), post('dtmsvr/submit', ''), '500'],
])('FP3: nothing overtakes the response to %s', async (_what, slow, quick, status) => {
  const { open, gids, hold } = await served();
  const { send, next } = await open(PING);
  const release = hold();
  await send(slow);
  await expect.poll(gids).toEqual(['a']);
  await send(quick);
  release();
  expect([(await next()).slice(9, 12), (await next()).slice(9, 12)]).toEqual(['200', status]);
});

it('closes a connection for idleness only when its taken request is answered', async () => {
  const { api, open, gids, hold } = await served({ 'api.keepAliveTimeoutMs': '1000' });
  const [busy, idle] = [await open(PING), await open(PING)];
  const release = hold();
  await busy.send(submit('a'));
  await expect.poll(gids).toEqual(['a']);
  await idle.ask(submit('b'));
  await once(idle.socket, 'close');
  const other = await open(PING);
  api.closeIdleConnections();
  await once(other.socket, 'close');
  release();
  expect(await busy.next()).toMatch(/^HTTP\/1.1 200/);
  await once(busy.socket, 'close');
});

it('RP2: frees the slot of a client that leaves before its response', async () => {
  const { api, open, gids, hold, metrics } = await served();
  const { socket, send } = await open(PING);
  const release = hold();
  await send(submit('a'));
  await expect.poll(gids).toEqual(['a']);
  socket.destroy();
  await expect.poll(() => metrics.text()).toMatch(/^assent_api_connections 0$/m);
  release();
  expect(await api.drain(30_000)).toBe(0);
});

it('parses nothing behind a CONNECT, with which Node gives its parser away', async () => {
  const { api, open, gids, hold } = await served();
  const accepted = once(api.app.server, 'connection') as Promise<[Socket]>;
  const { socket, send } = await open(PING);
  const [own] = await accepted;
  const release = hold();
  await send(submit('a'));
  await expect.poll(gids).toEqual(['a']);
  // Both wait as reads of their own.
  let heldBytes = 0;
  for (const piece of ['CONNECT a:1 HTTP/1.1\r\nHost: localhost\r\n\r\n', submit('b')]) {
    socket.write(piece);
    heldBytes += piece.length;
    await expect.poll(() => own.readableLength).toBe(heldBytes);
  }
  release();
  await once(socket, 'close');
  await (await open(PING)).ask(submit('c'));
  expect(gids()).toEqual(['a', 'c']);
});
