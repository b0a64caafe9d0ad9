// When a socket thread may send a request, and which bytes count as its response.

import { once } from 'node:events';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { Worker } from 'node:worker_threads';
import { Pool } from 'undici';
import { expect, it, vi } from 'vitest';
import type { ThreadConnections } from '../../../../../src/server/participants/http/thread-connections.ts';
import { SocketThread, sharedNowMs } from '../../../../../src/server/threads/index.ts';
import type { ConnectionMessage, ToThread } from '../../../../../src/server/threads/messages.ts';
import { SOCKET_THREAD } from '../../../../support/socket-thread.ts';
import {
  closeAfterEach,
  connectedTo,
  connections,
  ends,
  fixture,
  IDENTITY,
  lookup,
  poolTo,
  post,
  SEND_DELAY_MS_MAX,
  service,
  textOf,
} from './thread-fixture.ts';

closeAfterEach();

/** The thread alone, with a connection whose number is 1. */
function threadTo(origin: string, program = SOCKET_THREAD) {
  const options = {
    trustedCas: fixture('authority.pem'),
    sendDelayMsMax: SEND_DELAY_MS_MAX,
    threadFile: program,
  };
  const messages: ConnectionMessage[] = [];
  const ignore = (): void => undefined;
  const thread = new SocketThread(options, { isShared: false, onMessage: ignore });
  thread.add(1, { onMessage: (message) => messages.push(message), destroy: ignore, once: ignore });
  ends.push(() => thread.close());
  const heard = async (kind: ConnectionMessage['kind']): Promise<ConnectionMessage> => {
    await expect.poll(() => messages.map((message) => message.kind)).toContain(kind);
    return messages.find((message) => message.kind === kind)!;
  };
  const tell = (message: ToThread): void => thread.send(message);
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
  const requestStart = { atMs: sharedNowMs() - lateMs, receivedBytes: 0, policyVersion: 0 };
  tell({
    kind: 'write',
    id: 1,
    bytes: new Uint8Array([65]),
    requestStart,
    needsAck: false,
  });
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
    parentPort.on('message', ([message]) => {
      if (message.until === undefined) return;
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
  const requestStart = { atMs: sharedNowMs(), receivedBytes: 0, policyVersion: 0 };
  await new Promise<void>((resolve) => socket.end(resolve));
  tell({
    kind: 'write',
    id: 1,
    bytes: new Uint8Array([65]),
    requestStart,
    needsAck: false,
  });
  await new Promise(setImmediate);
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
  const program = `import { parentPort } from 'node:worker_threads';
    const bytes = (text) => new Uint8Array(Buffer.from(text, 'latin1'));
    const answer = ${answer};
    parentPort.on('message', (messages) => messages.forEach((message) => {
      const tell = (more) => parentPort.postMessage([{ id: message.id, ...more }]);
      if (message.kind === 'open') tell({ kind: 'opened' });
      if (message.kind === 'write') answer(message, tell);
    }));`;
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
  const tls = scripted(`({ id, requestStart, bytes: { length } }, tell) => {
    if (id === 2) return tell({ id: 1, kind: 'written' });
    if (requestStart !== undefined) {
      globalThis.count = (globalThis.count ?? 0) + 1;
      globalThis.said = String(requestStart.atMs);
    }
    if (length < 16_384) return;
    const head = 'HTTP/1.1 200 OK\\r\\nContent-Length: ' + globalThis.said.length + '\\r\\n\\r\\n';
    tell({ kind: 'read', bytes: bytes(head + globalThis.said), requestsSent: globalThis.count });
  }`);
  const streams: Duplex[] = [];
  const pool = new Pool('https://localhost', {
    connections: 1,
    connect: (options, done) => {
      const stream = tls.connect(options, lookup, () => done(null, stream));
      streams.push(stream);
    },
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
  const tell = vi.spyOn(SocketThread.prototype, 'send').mockReturnValue();
  ends.push(() => tell.mockRestore());
  const to = { hostname: 'localhost', port: '443', http2: {} };
  const stream = connections().connect(to, lookup, () => undefined);
  stream.on('error', () => undefined);
  const writes = () => tell.mock.calls.flatMap(([one]) => (one.kind === 'write' ? [one] : []));
  return { stream, writes };
}

it('keeps the policy that allowed a waiting request of HTTP/2, whatever arrives meanwhile', async () => {
  const { stream, writes } = multiplexed();
  const version = vi.spyOn(SocketThread.prototype, 'policyVersion', 'get').mockReturnValue(1);
  ends.push(() => version.mockRestore());
  stream.write(Buffer.alloc(20_000));
  stream.beginRequest();
  stream.write('request');
  version.mockReturnValue(2);
  stream.onMessage({ kind: 'read', id: 1, bytes: Buffer.from('frame'), requestsSent: 0 });
  stream.onMessage({ kind: 'written', id: 1 });
  await new Promise(setImmediate);
  expect(writes().map(({ requestStart: begins }) => begins?.policyVersion)).toEqual([undefined, 1]);
});

it('P8: shows a backlog of short frames that a service of HTTP/2 does not read', () => {
  const { stream, writes } = multiplexed();
  for (let count = 0; count < 1_000; count += 1) stream.write(Buffer.alloc(1_000));
  expect(writes().length).toBeLessThan(100);
  expect(stream.writableLength).toBeGreaterThan(900_000);
  stream.onMessage({ kind: 'written', id: 1 });
  expect(writes().at(-1)?.bytes.length).toBeGreaterThan(100_000);
});
