// What needs a real connection: bytes that are no request, limits of receiving, closing.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { applied, saga, type TestApi, testApi, transaction } from '../fakes.ts';

const open: TestApi[] = [];

async function listening(flags: Readonly<Record<string, string>> = {}) {
  const test = testApi({ flags });
  open.push(test);
  const { port } = await test.api.listen({ host: '127.0.0.1', port: 0 });
  return { ...test, port };
}

afterEach(async () => {
  for (const { api } of open.splice(0)) await api.close();
});

function dial(port: number): Socket {
  const socket = connect(port, '127.0.0.1');
  // A reset after the answer is the server's right.
  socket.on('error', () => undefined);
  return socket;
}

/** Everything the server says until it closes. */
async function spoken(socket: Socket): Promise<string> {
  let text = '';
  socket.on('data', (chunk: Buffer) => {
    text += chunk.toString();
  });
  await new Promise((resolve) => socket.once('close', resolve));
  return text;
}

const HEAD = 'POST /api/dtmsvr/submit HTTP/1.1\r\nHost: localhost\r\n';

describe('abuse of connections', () => {
  it('a body one byte too long is 413 and the connection is closed', async () => {
    const { port, coordinator, metrics } = await listening({
      'api.transactionBytesMax': '1024',
      'api.bodyBytesMax': '2048',
    });
    const declared = dial(port);
    declared.write(`${HEAD}Content-Length: 2049\r\n\r\n${'x'.repeat(100)}`);
    const reply = await spoken(declared);
    expect(reply).toMatch(/^HTTP\/1\.1 413 /);
    expect(reply).toMatch(/connection: close/i);
    expect(reply).toContain('"code":"BODY_TOO_LARGE"');
    const chunked = dial(port);
    chunked.write(`${HEAD}Transfer-Encoding: chunked\r\n\r\n`);
    chunked.write(`801\r\n${'x'.repeat(2_049)}\r\n`);
    expect(await spoken(chunked)).toMatch(/^HTTP\/1\.1 413 /);
    expect(coordinator.requests).toEqual([]);
    expect(await metrics.text()).toMatch(/assent_api_inflight_bytes 0\n/);
  });

  it('a request that does not arrive is 408, and others are served meanwhile', async () => {
    const flags = { 'api.receiveTimeoutMs': '200', 'api.headersTimeoutMs': '200' };
    const { port, get } = await listening(flags);
    const slow = Array.from({ length: 20 }, (_, i) => {
      const socket = dial(port);
      socket.write(
        i % 2 === 0 ? `${HEAD}Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\n` : 'GET / HTTP/1.1\r\nA',
      );
      return spoken(socket);
    });
    expect((await get('/readyz')).status).toBe(200);
    for (const reply of await Promise.all(slow)) {
      expect(reply).toMatch(/^HTTP\/1\.1 408 Request Timeout\r\n/);
      expect(reply).toContain('"code":"RECEIVE_TIMEOUT"');
    }
  });

  it('headers that are too long are 431', async () => {
    const { port } = await listening();
    const socket = dial(port);
    socket.write(`${HEAD}X: ${'x'.repeat(20_000)}\r\n\r\n`);
    expect(await spoken(socket)).toMatch(/^HTTP\/1\.1 431 /);
  });

  it.each([
    [
      'both Content-Length and Transfer-Encoding',
      `${HEAD}Content-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n{}`,
    ],
    ['no HTTP at all', '\x16\x03\x01\x02\x00\x01\x00\r\n\r\n'],
    ['a missing Host', 'GET /api/ping HTTP/1.1\r\nConnection: close\r\n\r\n'],
    ['a malformed path', 'GET /api/%zz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n'],
  ])('%s is 400', async (_name, bytes) => {
    const { port } = await listening();
    const socket = dial(port);
    socket.write(bytes);
    expect(await spoken(socket)).toMatch(/^HTTP\/1\.1 400 /);
  });

  it("malformed HTTP gets a `transaction`, without which dtm's Go workflow client panics", async () => {
    const { port } = await listening();
    const socket = dial(port);
    socket.write(
      'POST /api/dtmsvr/prepareWorkflow HTTP/1.1\r\nHost: localhost\r\nno header\r\n\r\n',
    );
    const [, body = ''] = (await spoken(socket)).split('\r\n\r\n');
    expect(JSON.parse(body)).toMatchObject({
      code: 'MALFORMED_HTTP',
      transaction: 'error MALFORMED_HTTP',
    });
  });

  it('a client that goes away in the middle of a body leaves nothing behind', async () => {
    const { port, api, metrics, coordinator } = await listening();
    const socket = dial(port);
    socket.write(`${HEAD}Content-Length: 100\r\n\r\n{"gid"`);
    const inflight = async () => /inflight_bytes (\d+)/.exec(await metrics.text())?.[1];
    while ((await inflight()) !== '6') await new Promise(setImmediate);
    socket.destroy();
    while ((await inflight()) !== '0') await new Promise(setImmediate);
    expect(await metrics.text()).toMatch(/assent_api_inflight_requests 0\n/);
    expect(coordinator.requests).toEqual([]);
    expect(await api.drain(0)).toBe(0);
  });

  it('bodies of all requests together are bounded', async () => {
    const { port } = await listening({
      'api.transactionBytesMax': '1MiB',
      'api.bodyBytesMax': '1MiB',
      'api.inflightBytesMax': '1MiB',
    });
    const first = dial(port);
    first.write(`${HEAD}Content-Length: 900000\r\n\r\n${'x'.repeat(899_999)}`);
    const second = dial(port);
    second.write(`${HEAD}Content-Length: 900000\r\n\r\n${'x'.repeat(900_000)}`);
    const replies = Promise.race([spoken(first), spoken(second)]);
    expect(await replies).toContain('"code":"OVERLOADED"');
    first.destroy();
    second.destroy();
  });

  it('keeps a connection for many requests, and ends it while draining', async () => {
    const { port, health } = await listening();
    const body = JSON.stringify(saga());
    const request = `${HEAD}Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;
    const socket = dial(port);
    let replies = '';
    socket.on('data', (chunk: Buffer) => {
      replies += chunk.toString();
    });
    for (const count of [1, 2]) {
      socket.write(request);
      while (replies.split('SUCCESS').length <= count) await new Promise(setImmediate);
    }
    health.drain();
    socket.write(request);
    await once(socket, 'close');
    expect(replies.split('HTTP/1.1 200').length).toBe(4);
  });
});

const QUERY = 'GET /api/dtmsvr/query?gid=pay-7 HTTP/1.1\r\nHost: localhost\r\n\r\n';

/** A client that asks, and reads nothing of what it is answered. */
function deaf(port: number): Socket {
  const socket = dial(port);
  socket.pause();
  socket.write(QUERY);
  return socket;
}

function large(): ReturnType<typeof transaction> {
  const { definition, state } = transaction();
  // More than the buffers of the system hold for a connection.
  return { definition: { ...definition, payloads: [Buffer.alloc(3_000_000, 'x')] }, state };
}

describe('clients that do not read', () => {
  it('hold no more than the bound, and are closed when their time is over', async () => {
    const { port, coordinator, metrics, get } = await listening({
      'api.inflightBytesMax': '30MiB',
      'api.sendTimeoutMs': '300',
    });
    coordinator.stored = { kind: 'value', value: large() };
    const clients = Array.from({ length: 10 }, () => deaf(port));
    const inflight = async () =>
      Number(/assent_api_inflight_bytes (\d+)/.exec(await metrics.text())?.[1]);
    while ((await inflight()) < 10_000_000) await new Promise(setImmediate);
    expect(await inflight()).toBeLessThanOrEqual(30 * 1024 * 1024);
    while ((await inflight()) > 0) await new Promise(setImmediate);
    expect((await get('/api/dtmsvr/query?gid=pay-7')).status).toBe(200);
    for (const client of clients) client.destroy();
  });

  it('are told to come back where no room is left for another long answer', async () => {
    const { port, coordinator } = await listening({
      'api.bodyBytesMax': '1MiB',
      'api.transactionBytesMax': '1MiB',
      'api.inflightBytesMax': '16MiB',
    });
    coordinator.stored = { kind: 'value', value: large() };
    const first = deaf(port);
    const { metrics } = open.at(-1) ?? testApi();
    while (!/assent_api_inflight_bytes 1\d{7}/.test(await metrics.text())) {
      await new Promise(setImmediate);
    }
    const second = dial(port);
    second.write(QUERY.replace('Host', 'Connection: close\r\nHost'));
    expect(await spoken(second)).toMatch(/^HTTP\/1\.1 503 .*"code":"OVERLOADED"/s);
    first.destroy();
  });
});

describe('a client that sends many requests before it is answered', () => {
  it('does not take the places of others', async () => {
    const { port, coordinator, metrics, get } = await listening({
      'api.inflightRequestsMax': '50',
    });
    const query = coordinator.query.bind(coordinator);
    let answer = (): void => undefined;
    const held = new Promise<typeof coordinator.stored>((resolve) => {
      answer = () => resolve({ kind: 'value', value: transaction() });
    });
    coordinator.query = () => held;
    const client = dial(port);
    client.write(QUERY.repeat(200));
    while (!/inflight_requests [1-9]/.test(await metrics.text())) await new Promise(setImmediate);
    coordinator.query = query;
    expect((await get('/api/dtmsvr/query?gid=pay-7')).status).toBe(200);
    answer();
    client.destroy();
  });
});

describe('clients that leave before their answer is made', () => {
  it.each([
    ['one', 1],
    ['several at once on one connection', 3],
  ])('hold none of its bytes: %s', async (_name, count) => {
    const { port, coordinator, metrics, api } = await listening();
    let answer = (): void => undefined;
    const held = new Promise<typeof coordinator.stored>((resolve) => {
      answer = () => resolve({ kind: 'value', value: transaction() });
    });
    let asked = 0;
    coordinator.query = () => {
      asked += 1;
      return held;
    };
    const client = dial(port);
    client.write(QUERY.repeat(count));
    while (asked === 0) await new Promise(setImmediate);
    client.destroy();
    while (!/connections 0\n/.test(await metrics.text())) await new Promise(setImmediate);
    answer();
    expect(await api.drain(5_000)).toBe(0);
    expect(await metrics.text()).toMatch(/assent_api_inflight_bytes 0\n/);
  });
});

describe('bytes that follow a request and are none', () => {
  it('do not become its answer', async () => {
    const { port, coordinator } = await listening();
    let answer = (): void => undefined;
    coordinator.outcome = () =>
      new Promise((resolve) => {
        answer = () => resolve(applied());
      });
    const body = JSON.stringify(saga());
    const client = dial(port);
    const reply = spoken(client);
    // One byte more than is declared.
    client.write(`${HEAD}Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}}`);
    while (coordinator.requests.length === 0) await new Promise(setImmediate);
    answer();
    expect(await reply).toMatch(/^HTTP\/1\.1 200 .*SUCCESS/s);
  });

  it('do not become its answer when they never end either', async () => {
    const { port, coordinator, metrics, api } = await listening({ 'api.headersTimeoutMs': '200' });
    // The first request must not run out of time, however busy the machine is.
    api.app.server.headersTimeout = 0;
    let answer = (): void => undefined;
    coordinator.outcome = () =>
      new Promise((resolve) => {
        answer = () => resolve(applied());
      });
    const body = JSON.stringify(saga());
    const client = dial(port);
    const reply = spoken(client);
    client.write(`${HEAD}Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}GET / HT`);
    while (coordinator.requests.length === 0) await new Promise(setImmediate);
    api.app.server.headersTimeout = 200;
    while (!(await metrics.text()).includes('RECEIVE_TIMEOUT')) await new Promise(setImmediate);
    answer();
    expect(await reply).toMatch(/^HTTP\/1\.1 200 .*SUCCESS/s);
  });
});

describe('several requests at once on one connection', () => {
  it('are answered whole and in order, however long the answers, before what is no request', async () => {
    const { port, coordinator, metrics } = await listening();
    coordinator.stored = { kind: 'value', value: large() };
    const client = dial(port);
    const reply = spoken(client);
    client.write(`${QUERY.repeat(3)}no request\r\n\r\n`);
    const answers = (await reply).split('HTTP/1.1 ').slice(1);
    expect(answers.map((answer) => answer.slice(0, 3))).toEqual(['200', '200', '200']);
    for (const answer of answers) {
      const [head = '', body = ''] = answer.split('\r\n\r\n');
      expect(head).toContain(`content-length: ${body.length}`);
    }
    expect(await metrics.text()).toMatch(/assent_api_inflight_bytes 0\n/);
  });

  it('are looked up one after the other: whoever does not read the first answer gets no second', async () => {
    const { port, coordinator } = await listening();
    const stored = coordinator.stored;
    const answers: (() => void)[] = [];
    coordinator.query = () => new Promise((resolve) => answers.push(() => resolve(stored)));
    const client = dial(port);
    const reply = spoken(client);
    client.write(`${QUERY.repeat(2)}${QUERY.replace('Host', 'Connection: close\r\nHost')}`);
    for (let asked = 1; asked <= 3; asked += 1) {
      while (answers.length < asked) await new Promise(setImmediate);
      // Another request has come and gone meanwhile, so the next one of this connection had its chance.
      await once(dial(port).end('GET /api/ping HTTP/1.0\r\n\r\n').resume(), 'close');
      expect(answers).toHaveLength(asked);
      answers.at(-1)?.();
    }
    expect((await reply).match(/HTTP\/1\.1 200 /g)).toHaveLength(3);
  });
});

describe('idle connections', () => {
  it('make room for new ones, the longest idle first; one with a request stays', async () => {
    const { port, coordinator } = await listening({ 'api.connectionsMax': '3' });
    const stored = coordinator.stored;
    let answer = (): void => undefined;
    const held = new Promise<typeof stored>((resolve) => {
      answer = () => resolve(stored);
    });
    let asked = 0;
    coordinator.query = () => {
      asked += 1;
      return held;
    };
    const busy = dial(port);
    busy.write(QUERY.replace('Host', 'Connection: close\r\nHost'));
    const reply = spoken(busy);
    while (asked === 0) await new Promise(setImmediate);
    const idle: Socket[] = [];
    for (let at = 0; at < 5; at += 1) {
      const socket = dial(port);
      const [first] = idle.length === 2 ? idle.splice(0, 1) : [];
      const isClosed = first === undefined ? undefined : once(first, 'close');
      // Served: so it is known to the server before the next one comes.
      socket.write('GET /api/ping HTTP/1.1\r\nHost: localhost\r\n\r\n');
      await once(socket, 'data');
      await isClosed;
      idle.push(socket);
    }
    answer();
    expect(await reply).toMatch(/^HTTP\/1\.1 200 /);
    for (const socket of idle) socket.destroy();
  });
});

describe('many new connections in one turn of the event loop', () => {
  it('are all accepted: the system would let those that it drops wait for a second', async () => {
    const { port } = await listening();
    const sockets = Array.from({ length: 1_000 }, () => dial(port));
    // Turns are counted, not time: on loopback a connection stands at once, and a second is thousands of turns.
    for (let turns = 0; turns < 100; turns += 1) await new Promise(setImmediate);
    expect(sockets.filter(({ readyState }) => readyState !== 'open')).toHaveLength(0);
    for (const socket of sockets) socket.destroy();
  });
});

describe('metrics and logs of hostile input', () => {
  it('2 000 unknown paths and gids add one series', async () => {
    const { get, metrics, post } = testApi();
    const series = async () => (await metrics.text()).match(/^(dtm|assent)_/gm)?.length ?? 0;
    await get('/warm-up');
    await post('submit', saga());
    const before = await series();
    for (let i = 0; i < 1_000; i += 1) {
      await get(`/path-${i}?x=${i}`);
      await post('submit', saga({ gid: `gid-${i}` }));
    }
    expect((await series()) - before).toBeLessThanOrEqual(1);
  });
});
