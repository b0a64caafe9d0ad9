// Connections to real loopback gRPC services: names, TLS, and that a target that is gone and comes
// back is found again.

import { readFileSync } from 'node:fs';
import { createServer, type ServerHttp2Stream } from 'node:http2';
import { type AddressInfo, createServer as createTcpServer, type LookupFunction } from 'node:net';
import { fileURLToPath } from 'node:url';
import { ServerCredentials } from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import { freePort } from '../../../../support/free-ports.ts';
import {
  answerOk,
  type GrpcTestService,
  startGrpcService,
} from '../../../../support/grpc-service.ts';
import { OPEN_EGRESS } from '../../../../support/open-egress.ts';
import { callOnce, until } from '../../../../support/scheduler-http.ts';
import { turnClock } from '../../../../support/turn-clock.ts';
import {
  caller,
  closeAfterEach,
  grpcCall,
  like,
  listen,
  servers,
  service,
  sockets,
} from './caller-fixture.ts';

closeAfterEach();

/** Answers every call, and counts the sessions that began and ended. */
async function countingService(host?: string, port?: number) {
  const sessions = { began: 0, ended: 0 };
  const authorityHeaders: unknown[] = [];
  const server = createServer();
  server.on('session', (session) => {
    sessions.began += 1;
    session.once('close', () => {
      sessions.ended += 1;
    });
  });
  server.on('stream', (stream: ServerHttp2Stream, headers) => {
    authorityHeaders.push(headers[':authority']);
    stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
    stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
    // An empty message: no compression, no length.
    stream.end(Buffer.alloc(5));
  });
  return { address: await listen(server, host, port), sessions, authorityHeaders };
}

/** Finds what `addresses` has at the time, for names that no server of the world knows. */
function namesAt(...addresses: string[]) {
  const asked: string[] = [];
  const lookup: LookupFunction = (name, _options, done) => {
    asked.push(name);
    const found = addresses.map((address) => ({ address, family: 4 }));
    const error = Object.assign(new Error(`getaddrinfo ENOTFOUND ${name}`), { code: 'ENOTFOUND' });
    setImmediate(() => done(found.length === 0 ? error : null, found));
  };
  return { addresses, asked, lookup };
}

describe('targets', () => {
  it('one that refuses connections gets nothing, and is found when it is back', async () => {
    const first = await startGrpcService(answerOk, { port: await freePort() });
    const port = Number(first.address.split(':')[1]);
    const c = caller();
    expect((await callOnce(c, grpcCall(first.address))).kind).toBe('success');
    first.close();
    await expect
      .poll(() => callOnce(c, grpcCall(first.address)))
      .toMatchObject({ error: { kind: 'connection_refused', delivery: 'unsent' } });
    const again = await service(answerOk, { port });
    expect((await callOnce(c, grpcCall(again.address))).kind).toBe('success');
  });

  it('one that takes connections and never speaks is given up long before a long deadline', async () => {
    const mute = createTcpServer((socket) => {
      sockets.add(socket);
    });
    servers.push(mute);
    await new Promise<void>((resolve) => mute.listen(0, '127.0.0.1', resolve));
    const address = `127.0.0.1:${(mute.address() as AddressInfo).port}`;
    const c = caller({ connectTimeoutMs: 50 });
    expect(await callOnce(c, grpcCall(address, { timeoutMs: 600_000 }))).toMatchObject({
      kind: 'unknown',
      detail: 'busi.Busi/TransIn found no connection within 50 ms',
      error: { kind: 'connect_timeout', delivery: 'unsent' },
    });
  });

  it('one that takes connections and never speaks ends by the deadline', async () => {
    const mute = createTcpServer((socket) => {
      sockets.add(socket);
    });
    servers.push(mute);
    await new Promise<void>((resolve) => mute.listen(0, '127.0.0.1', resolve));
    const address = `127.0.0.1:${(mute.address() as AddressInfo).port}`;
    const c = caller();
    expect(await callOnce(c, grpcCall(address, { timeoutMs: 100 }))).toMatchObject({
      kind: 'unknown',
      detail: 'busi.Busi/TransIn found no connection within 100 ms',
      error: { kind: 'connect_timeout', delivery: 'unsent' },
    });
  });

  it('calls wait at the total limit, are bounded, and delay no other target', async () => {
    const answers: (() => void)[] = [];
    const hung = await service((_call, answer) => {
      answers.push(() => answer(null, Buffer.alloc(0)));
    });
    const quick = await service(answerOk);
    const c = caller({ inflightTotalMax: 2, queueTotalMax: 1 });
    const calls = [1, 2, 3].map(() => callOnce(c, grpcCall(hung.address)));
    await until(() => hung.seen.length === 2);
    expect(c.targets()).toMatchObject([{ inflight: 2, queued: 1 }]);
    expect(await callOnce(c, grpcCall(hung.address))).toEqual({
      kind: 'notSent',
      reason: 'queueFull',
    });
    expect((await callOnce(c, grpcCall(quick.address))).kind).toBe('success');
    answers.shift()?.();
    await until(() => hung.seen.length === 3);
    while (answers.length > 0) answers.shift()?.();
    expect((await Promise.all(calls)).map(({ kind }) => kind)).toEqual(Array(3).fill('success'));
  });

  it('a channel is shared by the calls of a target, closed when idle, and opened again', async () => {
    const { address, sessions } = await countingService();
    const c = caller({ grpcIdleMs: 20 });
    const calls = [1, 2, 3].map(() => callOnce(c, grpcCall(address)));
    expect((await Promise.all(calls)).map(({ kind }) => kind)).toEqual(Array(3).fill('success'));
    expect(sessions.began).toBe(1);
    await until(() => sessions.ended === 1);
    expect((await callOnce(c, grpcCall(address))).kind).toBe('success');
    await until(() => sessions.ended === 2);
    expect(sessions.began).toBe(2);
  });

  it('a channel with a running call is not idle', async () => {
    const answers: (() => void)[] = [];
    const s = await service((_call, answer) => {
      answers.push(() => answer(null, Buffer.alloc(0)));
    });
    const c = caller({ grpcIdleMs: 10 });
    const call = callOnce(c, grpcCall(s.address));
    await until(() => answers.length === 1);
    const startedAtMs = turnClock.monotonicMs();
    await until(() => turnClock.monotonicMs() - startedAtMs > 40);
    answers[0]?.();
    expect((await call).kind).toBe('success');
  });

  it('more targets than are allowed push the least recently used idle one out', async () => {
    const [a, b] = [await service(answerOk), await service(answerOk)];
    const hung = await service(() => undefined);
    const c = caller({ targetsMax: 1 });
    expect((await callOnce(c, grpcCall(a.address))).kind).toBe('success');
    expect((await callOnce(c, grpcCall(b.address))).kind).toBe('success');
    const waiting = callOnce(c, grpcCall(hung.address, { timeoutMs: 300 }));
    await until(() => hung.seen.length === 1);
    expect(await callOnce(c, grpcCall(a.address))).toEqual({
      kind: 'notSent',
      reason: 'queueFull',
    });
    expect((await waiting).kind).toBe('unknown');
    expect((await callOnce(c, grpcCall(a.address))).kind).toBe('success');
  });

  it('closing breaks running calls off and refuses those that wait', async () => {
    const s = await service(() => undefined);
    const c = caller({ inflightTotalMax: 2 });
    const [running, , waiting] = [1, 2, 3].map(() => callOnce(c, grpcCall(s.address)));
    await until(() => s.seen.length === 2);
    await c.close();
    expect((await running).kind).toBe('unknown');
    expect(await waiting).toEqual({ kind: 'notSent', reason: 'stopped' });
    expect(await callOnce(c, grpcCall(s.address))).toEqual({ kind: 'notSent', reason: 'stopped' });
  });
});

describe('names', () => {
  const underName = (address: string) =>
    grpcCall(`orders.test:${address.slice(address.indexOf(':') + 1)}`);

  it('are looked up only as the caller is told to, and services see the name of the URL', async () => {
    const { address, authorityHeaders } = await countingService();
    const { asked, lookup } = namesAt('127.0.0.1');
    const call = underName(address);
    const c = caller({}, OPEN_EGRESS, lookup);
    expect((await callOnce(c, call)).kind).toBe('success');
    expect((await callOnce(c, call)).kind).toBe('success');
    expect(asked).toEqual(['orders.test']);
    expect(authorityHeaders).toEqual(Array(2).fill(call.url.split('/')[0]));
  });

  it('an address is not looked up', async () => {
    const { address } = await countingService();
    const { asked, lookup } = namesAt();
    expect((await callOnce(caller({}, OPEN_EGRESS, lookup), grpcCall(address))).kind).toBe(
      'success',
    );
    expect(asked).toEqual([]);
  });

  it('calls are spread over all addresses of a name', async () => {
    const one = await countingService();
    const port = Number(one.address.split(':')[1]);
    const other = await countingService('127.0.0.2', port);
    const c = caller({}, OPEN_EGRESS, namesAt('127.0.0.1', '127.0.0.2').lookup);
    while (one.authorityHeaders.length === 0 || other.authorityHeaders.length === 0) {
      expect((await callOnce(c, underName(one.address))).kind).toBe('success');
    }
  });

  it('one that is not found says so, and is looked up again by the next call', async () => {
    const { address } = await countingService();
    const { addresses, lookup } = namesAt();
    const c = caller({}, OPEN_EGRESS, lookup);
    expect(await callOnce(c, underName(address))).toMatchObject({
      kind: 'unknown',
      reason: 'busi.Busi/TransIn got no answer: host name not found',
    });
    addresses.push('127.0.0.1');
    expect((await callOnce(c, underName(address))).kind).toBe('success');
  });

  it('one whose service has moved is found at its new address', async () => {
    const { address } = await countingService();
    const { addresses, lookup } = namesAt('127.0.0.2');
    const c = caller({}, OPEN_EGRESS, lookup);
    expect((await callOnce(c, underName(address))).kind).toBe('unknown');
    addresses.splice(0, 1, '127.0.0.1');
    expect((await callOnce(c, underName(address))).kind).toBe('success');
  });
});

describe('TLS', () => {
  const pem = (name: string): Buffer =>
    readFileSync(
      fileURLToPath(new URL(`../../../../support/fixtures/tls/${name}`, import.meta.url)),
    );
  const trustedCas = pem('authority.pem');
  const certificates = pem('client.pem');
  const privateKey = pem('client-key.pem');
  // By name: an address is none in TLS.
  const named = ({ address }: GrpcTestService) =>
    grpcCall(address.replace('127.0.0.1', 'localhost'));
  const secured = (asksClients: boolean): Promise<GrpcTestService> => {
    const pair = { cert_chain: pem('server.pem'), private_key: pem('server-key.pem') };
    const credentials = ServerCredentials.createSsl(trustedCas, [pair], asksClients);
    return service(answerOk, { credentials });
  };

  it('calls services whose authority it knows, and shows a certificate to those that ask', async () => {
    const plain = await secured(false);
    const c = caller({ grpcTls: { trustedCas, certificates: undefined, privateKey: undefined } });
    expect((await callOnce(c, named(plain))).kind).toBe('success');
    const asking = await secured(true);
    // Node does not always tell of this refusal, and the call then waits until its time is over.
    expect((await callOnce(c, { ...named(asking), timeoutMs: 300 })).kind).toBe('unknown');
    const known = caller({ grpcTls: { trustedCas, certificates, privateKey } });
    expect((await callOnce(known, named(asking))).kind).toBe('success');
    expect(asking.seen).toHaveLength(1);
  });

  it('sends nothing to a service whose certificate is for another name than that of the URL', async () => {
    const s = await secured(false);
    const grpcTls = { trustedCas, certificates: undefined, privateKey: undefined };
    const c = caller({ grpcTls }, OPEN_EGRESS, namesAt('127.0.0.1').lookup);
    const other = grpcCall(s.address.replace('127.0.0.1', 'orders.test'));
    expect(await callOnce(c, other)).toMatchObject({
      kind: 'unknown',
      detail: like(/Host: orders\.test\. is not in the cert/),
    });
    expect((await callOnce(c, named(s))).kind).toBe('success');
    expect(s.seen).toHaveLength(1);
  });

  it('leaves a connection when the authority on which it rests is dropped', async () => {
    const s = await secured(false);
    const grpcTls = { trustedCas, certificates, privateKey };
    const c = caller({ grpcTls });
    expect((await callOnce(c, named(s))).kind).toBe('success');
    c.replaceTls({ ...grpcTls, trustedCas: certificates });
    expect((await callOnce(c, named(s))).kind).toBe('unknown');
    c.replaceTls(grpcTls);
    expect((await callOnce(c, named(s))).kind).toBe('success');
    expect(s.seen).toHaveLength(2);
  });

  it('sends nothing to a service that it cannot trust', async () => {
    const s = await secured(false);
    const none = { trustedCas: undefined, certificates: undefined, privateKey: undefined };
    expect((await callOnce(caller({ grpcTls: none }), named(s))).kind).toBe('unknown');
    expect((await callOnce(caller(), named(s))).kind).toBe('unknown');
    expect(s.seen).toEqual([]);
  });
});
