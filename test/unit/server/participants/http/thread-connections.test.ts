// Services with TLS are called over connections whose encryption is done in another thread.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type Server } from 'node:https';
import type { AddressInfo, LookupFunction, Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { type Dispatcher, errors, Pool } from 'undici';
import { afterEach, expect, it, vi } from 'vitest';
import { ThreadConnections } from '../../../../../src/server/participants/http/thread-connections.ts';
import { SocketThread, sharedNowMs } from '../../../../../src/server/threads/index.ts';
import type { OfConnection, ToThread } from '../../../../../src/server/threads/messages.ts';
import { realClock } from '../../../../helpers/scheduler-clock.ts';
import { SOCKET_THREAD, threadModule } from '../../../../helpers/socket-thread.ts';

const fixture = (name: string): string =>
  readFileSync(
    fileURLToPath(new URL(`../../../../fixtures/tls/${name}`, import.meta.url)),
    'latin1',
  );
const IDENTITY = { cert: fixture('server.pem'), key: fixture('server-key.pem') };
const lookup: LookupFunction = (_name, _options, done) =>
  done(null, [{ address: '127.0.0.1', family: 4 }]);

/** No machine is so busy that a request is late by itself. */
const SEND_DELAY_MS_MAX = 60_000;

const ends: (() => unknown)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end();
});

function connections(
  authorities?: string,
  connectTimeoutMs = 10_000,
  threadFile = SOCKET_THREAD,
): ThreadConnections {
  const tls = new ThreadConnections({
    clock: realClock,
    connectTimeoutMs,
    sendDelayMsMax: SEND_DELAY_MS_MAX,
    threadFile,
    ...(authorities === undefined ? {} : { authorities }),
  });
  ends.push(() => tls.close());
  return tls;
}

async function service(
  answer: Parameters<typeof createServer>[1] = (_request, response) => response.end('ok'),
): Promise<{ readonly server: Server; readonly origin: string }> {
  const server = createServer(IDENTITY, answer);
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  ends.push(() => {
    server.closeAllConnections();
    server.close();
  });
  return { server, origin: `https://localhost:${(server.address() as AddressInfo).port}` };
}

function poolTo(origin: string, tls = connections(fixture('authority.pem'))): Pool {
  const pool = new Pool(origin, {
    connect: (options, done) => tls.connect(options, lookup, done),
    connections: 1,
    pipelining: 1,
  });
  ends.push(() => pool.destroy());
  return pool;
}

function connectedTo(port: string, tls: ThreadConnections): Promise<Socket> {
  return new Promise((resolve, reject) => {
    tls.connect({ hostname: 'localhost', port, protocol: 'https:' }, lookup, (error, socket) => {
      if (error === null) resolve(socket);
      else reject(error);
    });
  });
}

const post = (pool: Pool, body: Uint8Array): Promise<Dispatcher.ResponseData> =>
  pool.request({ path: '/', method: 'POST', body });

async function textOf(response: Dispatcher.ResponseData): Promise<string> {
  return `${response.statusCode} ${await response.body.text()}`;
}

it('calls a service again and again over the same connection', async () => {
  let connectionCount = 0;
  const { server, origin } = await service();
  server.on('secureConnection', () => {
    connectionCount += 1;
  });
  const pool = poolTo(origin);
  for (let i = 0; i < 20; i += 1) {
    expect(await textOf(await post(pool, Buffer.from('{}')))).toBe('200 ok');
  }
  expect(connectionCount).toBe(1);
});

it('keeps its other connections when the system refuses an address at once', async () => {
  const { origin } = await service();
  const { port } = new URL(origin);
  const tls = connections(fixture('authority.pem'));
  const other = await connectedTo(port, tls);
  // TCP cannot connect to a multicast address, and this one never leaves the machine.
  const noRoute: LookupFunction = (_name, _options, done) =>
    done(null, [{ address: 'ff01::1', family: 6 }]);
  const error = await new Promise<Error | null>((resolve) => {
    tls.connect({ hostname: 'localhost', port, protocol: 'https:' }, noRoute, (...result) =>
      resolve(result[0]),
    );
  });
  expect([error?.message, other.destroyed]).toEqual([expect.stringContaining('ff01::1'), false]);
});

it('carries long bodies in both directions, and changes nothing in them', async () => {
  const { origin } = await service((request, response) => void request.pipe(response));
  const body = Buffer.alloc(5_000_000);
  for (let i = 0; i < body.length; i += 4) body.writeUInt32BE(i, i);
  const sent = Buffer.from(body);
  const answer = await post(poolTo(origin), sent);
  expect(Buffer.from(await answer.body.arrayBuffer()).equals(body)).toBe(true);
  // It may be sent again.
  expect(sent.equals(body)).toBe(true);
});

it('reads no more of an answer than its reader takes', async () => {
  let sentBytes = 0;
  const { origin } = await service((_request, response) => {
    const piece = Buffer.alloc(64 * 1024);
    const send = (): void => {
      while (response.write(piece)) sentBytes += piece.length;
      sentBytes += piece.length;
      response.once('drain', send);
    };
    send();
  });
  const { body } = await post(poolTo(origin), Buffer.from('{}'));
  let before = -1;
  await expect
    .poll(
      () => {
        const isStill = sentBytes === before;
        before = sentBytes;
        return isStill;
      },
      { interval: 300, timeout: 20_000 },
    )
    .toBe(true);
  // What the system keeps for a connection of this machine is a few megabytes.
  expect(sentBytes).toBeLessThan(20_000_000);
  body.destroy();
});

it('reads an answer to its end when the service closes the connection behind it', async () => {
  const { server, origin } = await service();
  server.removeAllListeners('request');
  server.on('secureConnection', (socket: Socket) => {
    socket.once('data', () =>
      socket.end(`HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n${'x'.repeat(300_000)}`),
    );
  });
  expect((await textOf(await post(poolTo(origin), Buffer.from('{}')))).length).toBe(300_004);
});

it('says why a connection cannot be made', async () => {
  const { server, origin } = await service();
  const untrusting = poolTo(origin, connections());
  await expect(post(untrusting, Buffer.from('{}'))).rejects.toMatchObject({
    code: 'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
  });
  const otherName = poolTo(origin.replace('localhost', 'somewhere.else'));
  await expect(post(otherName, Buffer.from('{}'))).rejects.toMatchObject({
    code: 'ERR_TLS_CERT_ALTNAME_INVALID',
  });
  server.close();
  await once(server, 'close');
  await expect(post(poolTo(origin), Buffer.from('{}'))).rejects.toMatchObject({
    code: 'ECONNREFUSED',
  });
});

it('gives up a connection that does not stand in time', async () => {
  const { server, origin } = await service();
  server.removeAllListeners('connection');
  const pool = poolTo(origin, connections(undefined, 100));
  await expect(post(pool, Buffer.from('{}'))).rejects.toThrow(errors.ConnectTimeoutError);
});

it('says why its thread has ended, and starts another one for the next connection', async () => {
  const ending = new URL(`data:text/javascript,throw new Error('out of memory')`);
  const tls = connections(undefined, 10_000, ending);
  await expect(connectedTo('443', tls)).rejects.toThrow('out of memory');
  await expect(connectedTo('443', tls)).rejects.toThrow('out of memory');
});

it('makes connections while this thread is held up', async () => {
  // The service has a thread of its own, too, and counts the connections that stood.
  const count = new Int32Array(new SharedArrayBuffer(4));
  const thread = new Worker(
    `const { parentPort, workerData } = require('node:worker_threads');
     const server = require('node:https').createServer(workerData, (_request, response) => response.end('ok'));
     server.on('secureConnection', () => {
       Atomics.add(workerData.count, 0, 1);
       Atomics.notify(workerData.count, 0);
     });
     server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));`,
    { eval: true, workerData: { ...IDENTITY, count } },
  );
  ends.push(() => thread.terminate());
  const [port] = (await once(thread, 'message')) as [number];
  const tls = connections(fixture('authority.pem'));
  const connect = (): Promise<Socket> => connectedTo(String(port), tls);
  // The first one is made on trial, and the next starts the thread that the others share.
  await connect();
  await connect();
  await expect.poll(() => Atomics.load(count, 0)).toBe(2);
  const second = connect();
  while (Atomics.load(count, 0) === 2) {
    expect(Atomics.wait(count, 0, 2, 30_000)).not.toBe('timed-out');
  }
  (await second).destroy();
});

/** The thread alone, with a connection whose number is 1. */
function threadTo(origin: string, program = SOCKET_THREAD) {
  const options = {
    authorities: fixture('authority.pem'),
    sendDelayMsMax: SEND_DELAY_MS_MAX,
    threadFile: program,
  };
  const messages: OfConnection[] = [];
  const ignore = (): void => undefined;
  const thread = new SocketThread(options, {
    name: 'TLS',
    isShared: false,
    hear: ignore,
    died: ignore,
  });
  thread.add(1, { hear: (message) => messages.push(message), destroy: ignore, once: ignore });
  ends.push(() => thread.close());
  const heard = async (kind: OfConnection['kind']): Promise<OfConnection> => {
    await expect.poll(() => messages.map((message) => message.kind)).toContain(kind);
    return messages.find((message) => message.kind === kind)!;
  };
  const tell = (message: ToThread): void => thread.tell(message);
  const addresses = [{ address: '127.0.0.1', family: 4 }];
  const at = { hostname: 'localhost', port: Number(new URL(origin).port), addresses };
  tell({ kind: 'open', id: 1, target: origin, servername: 'localhost', ...at });
  return { heard, tell };
}

it.each([
  ['that was held up for long', { lateMs: SEND_DELAY_MS_MAX + 1, unaskedBytes: 0 }],
  ['behind bytes that nobody asked for', { lateMs: 0, unaskedBytes: 3 }],
])('sends no request %s', async (_what, { lateMs, unaskedBytes }) => {
  const { server, origin } = await service();
  let received = '';
  server.removeAllListeners('secureConnection');
  server.on('secureConnection', (socket: Socket) => {
    socket.on('error', () => undefined);
    socket.on('data', (bytes) => {
      received += bytes.toString('latin1');
    });
    if (unaskedBytes > 0) socket.write('x'.repeat(unaskedBytes));
  });
  const { heard, tell } = threadTo(origin);
  await heard(unaskedBytes > 0 ? 'read' : 'opened');
  const begins = { atMs: sharedNowMs() - lateMs, receivedBytes: 0, policyVersion: 0 };
  tell({ kind: 'write', id: 1, bytes: new Uint8Array([65]), begins, confirms: false });
  expect(await heard('closed')).toHaveProperty('error');
  expect(received).toBe('');
});

it('sends no request when the service has ended the connection before it', async () => {
  const { server, origin } = await service();
  server.removeAllListeners('secureConnection');
  const connected = once(server, 'secureConnection') as Promise<[Socket]>;
  // The same thread, but it can be held up.
  const program = `import ${JSON.stringify(SOCKET_THREAD.href)};
    import { parentPort } from 'node:worker_threads';
    parentPort.on('message', (message) => {
      if (message?.until === undefined) return;
      Atomics.store(message.until, 1, 1);
      Atomics.wait(message.until, 0, 0);
    });`;
  const holdable = new URL(`data:text/javascript,${encodeURIComponent(program)}`);
  const { heard, tell } = threadTo(origin, holdable);
  const [[socket]] = await Promise.all([connected, heard('opened')]);
  let received = '';
  socket.on('error', () => undefined);
  socket.on('data', (bytes) => {
    received += bytes.toString('latin1');
  });
  const closed = new Promise((resolve) => socket.once('close', resolve));
  const until = new Int32Array(new SharedArrayBuffer(8));
  tell({ until } as unknown as ToThread);
  await expect.poll(() => Atomics.load(until, 1)).toBe(1);
  const begins = { atMs: sharedNowMs(), receivedBytes: 0, policyVersion: 0 };
  await new Promise<void>((resolve) => socket.end(resolve));
  tell({ kind: 'write', id: 1, bytes: new Uint8Array([65]), begins, confirms: false });
  Atomics.store(until, 0, 1);
  Atomics.notify(until, 0);
  await closed;
  expect(received).toBe('');
});

it('takes nothing for the answer to a request that was not sent', async () => {
  // The service answers, and then says something that nobody asked for.
  const isSaid = new Int32Array(new SharedArrayBuffer(4));
  const thread = new Worker(
    `const { parentPort, workerData } = require('node:worker_threads');
     const server = require('node:tls').createServer(workerData, (socket) => {
       socket.setNoDelay();
       socket.on('error', () => undefined);
       socket.on('close', () => parentPort.postMessage('closed'));
       socket.on('data', (bytes) => {
         parentPort.postMessage(bytes.toString());
         socket.write('answer');
         parentPort.once('message', (isSaid) => socket.write('surplus', () => {
           Atomics.store(isSaid, 0, 1);
           Atomics.notify(isSaid, 0);
         }));
       });
     });
     server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));`,
    { eval: true, workerData: IDENTITY },
  );
  ends.push(() => thread.terminate());
  const [port] = (await once(thread, 'message')) as [number];
  const received: unknown[] = [];
  thread.on('message', (text) => received.push(text));
  const stream = await connectedTo(String(port), connections(fixture('authority.pem')));
  const heard: string[] = [];
  stream.on('data', (bytes: Buffer) => heard.push(bytes.toString()));
  const error = new Promise((resolve) => stream.once('error', resolve));
  stream.write('first');
  await once(stream, 'data');
  // The thread for TLS reads the surplus. This one has not heard of it when the next request is written.
  thread.postMessage(isSaid);
  Atomics.wait(isSaid, 0, 0, 30_000);
  stream.write('second');
  expect(String(await error)).toContain('nobody asked for');
  await expect.poll(() => received).toEqual(['first', 'closed']);
  expect(heard).toEqual(['answer']);
});

it('takes nothing for the answer to a request that waits behind a long one', async () => {
  // The service answers without reading, and then says something that nobody asked for.
  const thread = new Worker(
    `const { parentPort, workerData } = require('node:worker_threads');
     const server = require('node:tls').createServer(workerData, (socket) => {
       socket.on('error', () => undefined);
       socket.once('data', () => {
         socket.pause();
         socket.write('answer');
         parentPort.once('message', () => socket.write('surplus'));
       });
     });
     server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));`,
    { eval: true, workerData: IDENTITY },
  );
  ends.push(() => thread.terminate());
  const [port] = (await once(thread, 'message')) as [number];
  const stream = await connectedTo(String(port), connections(fixture('authority.pem')));
  const heard: string[] = [];
  stream.on('data', (bytes: Buffer) => heard.push(bytes.toString()));
  const error = new Promise((resolve) => stream.once('error', resolve));
  stream.write(Buffer.alloc(50_000_000));
  await once(stream, 'data');
  stream.write('second');
  thread.postMessage('go on');
  expect(String(await error)).toContain('nobody asked for');
  expect(heard).toEqual(['answer']);
});

/** Connections whose thread does what the test says: `answer` is a function (write, tell) in JavaScript. */
function scripted(answer: string): ThreadConnections {
  const program = `import { parentPort, workerData } from 'node:worker_threads';
    import { Receiver } from '${threadModule('channel.ts').href}';
    import { WRITES } from '${threadModule('messages.ts').href}';
    const bytes = (text) => new Uint8Array(Buffer.from(text, 'latin1'));
    const answer = ${answer};
    new Receiver(parentPort, workerData.toThread, WRITES, (message) => {
      const tell = (more) => parentPort.postMessage({ id: message.id, ...more });
      if (message.kind === 'open') tell({ kind: 'opened' });
      if (message.kind === 'write') answer(message, tell);
    });`;
  return connections(
    undefined,
    10_000,
    new URL(`data:text/javascript,${encodeURIComponent(program)}`),
  );
}

it('takes no answer for whole whose connection was reset', async () => {
  const tls = scripted(`(_write, tell) => {
    const head = 'HTTP/1.1 200 OK\\r\\nConnection: close\\r\\n\\r\\n{"dtm_result":"FAIL';
    tell({ kind: 'read', bytes: bytes(head), requestsSent: 1 });
    tell({ kind: 'closed', error: { message: 'read ECONNRESET', code: 'ECONNRESET' } });
  }`);
  const answer = post(poolTo('https://localhost', tls), Buffer.alloc(0)).then(textOf);
  await expect(answer).rejects.toThrow('ECONNRESET');
});

it('hears the answer to a long request before its end is confirmed, sends the next one, and says since when that waits', async () => {
  // Each answer is the time that came with its request. The end is confirmed when another connection writes.
  const tls = scripted(`({ id, begins, bytes: { length } }, tell) => {
    if (id === 2) return tell({ id: 1, kind: 'written' });
    if (begins !== undefined) {
      globalThis.count = (globalThis.count ?? 0) + 1;
      globalThis.said = String(begins.atMs);
    }
    if (length < 16_384) return;
    const head = 'HTTP/1.1 200 OK\\r\\nContent-Length: ' + globalThis.said.length + '\\r\\n\\r\\n';
    tell({ kind: 'read', bytes: bytes(head + globalThis.said), requestsSent: globalThis.count });
  }`);
  const streams: Socket[] = [];
  const pool = new Pool('https://localhost', {
    connections: 1,
    connect: (options, done) =>
      tls.connect(options, lookup, (...result) => {
        if (result[0] === null) streams.push(result[1]);
        done(...result);
      }),
  });
  ends.push(() => pool.destroy());
  const waitsSince = async () => Number(await (await post(pool, Buffer.alloc(20_000))).body.text());
  const startedAt = sharedNowMs();
  const first = await waitsSince();
  expect(first).toBeGreaterThan(startedAt);
  const second = waitsSince();
  await expect.poll(() => streams[0]?.writableLength).toBeGreaterThanOrEqual(40_000);
  const queuedAt = sharedNowMs();
  (await connectedTo('443', tls)).write('confirm');
  expect(await second).toBeGreaterThan(first);
  expect(await second).toBeLessThan(queuedAt);
});

it('writes no request behind bytes that nobody asked for and nobody has read', async () => {
  const tls = scripted(`({ bytes: [first] }, tell) => {
    if (first === 49) tell({ kind: 'read', bytes: bytes('answer and surplus'), requestsSent: 1 });
    else tell({ kind: 'read', bytes: bytes('the second one was sent'), requestsSent: 2 });
  }`);
  const stream = await connectedTo('443', tls);
  const error = new Promise((resolve) => stream.once('error', resolve));
  stream.write('1');
  await once(stream, 'readable');
  expect(String(stream.read(6))).toBe('answer');
  stream.write('2');
  const heard = once(stream, 'readable').then(() => String(stream.read()));
  expect(String(await Promise.race([error, heard]))).toContain('nobody asked for');
});

/** A connection for HTTP/2 whose thread is played by the test. */
function multiplexed() {
  const tell = vi.spyOn(SocketThread.prototype, 'tell').mockReturnValue();
  ends.push(() => tell.mockRestore());
  const to = { hostname: 'localhost', port: '443', http2: {} };
  const stream = connections().connect(to, lookup, () => undefined);
  const writes = () => tell.mock.calls.flatMap(([one]) => (one.kind === 'write' ? [one] : []));
  return { stream, writes };
}

it('has a request of HTTP/2 checked, also if earlier frames are confirmed before it is written', async () => {
  const { stream, writes } = multiplexed();
  stream.write(Buffer.alloc(20_000));
  stream.write('earlier');
  // As a session does.
  process.nextTick(() => stream.write('request'));
  stream.beginRequest();
  stream.hear({ kind: 'written', id: 1 });
  await new Promise(setImmediate);
  const checked = writes().find(({ begins }) => begins !== undefined);
  expect(String(checked?.bytes)).toContain('request');
});

it('keeps the policy that allowed a waiting request of HTTP/2, whatever arrives meanwhile', async () => {
  const { stream, writes } = multiplexed();
  const version = vi.spyOn(SocketThread.prototype, 'policyVersion', 'get').mockReturnValue(1);
  ends.push(() => version.mockRestore());
  stream.write(Buffer.alloc(20_000));
  stream.beginRequest();
  stream.write('request');
  version.mockReturnValue(2);
  stream.hear({ kind: 'read', id: 1, bytes: Buffer.from('frame'), requestsSent: 0 });
  stream.hear({ kind: 'written', id: 1 });
  await new Promise(setImmediate);
  expect(writes().map(({ begins }) => begins?.policyVersion)).toEqual([undefined, 1]);
});

it('P8: shows a backlog of short frames that a service of HTTP/2 does not read', () => {
  const { stream, writes } = multiplexed();
  for (let count = 0; count < 1_000; count += 1) stream.write(Buffer.alloc(1_000));
  expect(writes().length).toBeLessThan(100);
  expect(stream.writableLength).toBeGreaterThan(900_000);
  stream.hear({ kind: 'written', id: 1 });
  expect(writes().at(-1)?.bytes.length).toBeGreaterThan(100_000);
});
