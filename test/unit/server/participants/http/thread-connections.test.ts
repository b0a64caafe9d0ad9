// Services with TLS are called over connections whose encryption is done in another thread.

import { once } from 'node:events';
import type { LookupFunction, Socket } from 'node:net';
import { Worker } from 'node:worker_threads';
import { errors } from 'undici';
import { expect, it } from 'vitest';
import {
  closeAfterEach,
  connectedTo,
  connections,
  ends,
  fixture,
  IDENTITY,
  poolTo,
  post,
  service,
  textOf,
} from './thread-fixture.ts';

closeAfterEach();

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
  const error = await connectedTo(port, tls, noRoute).then(() => '', String);
  expect([error, other.destroyed]).toEqual([expect.stringContaining('ff01::1'), false]);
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
      { interval: 300 },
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
