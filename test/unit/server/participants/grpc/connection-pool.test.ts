// A gRPC service gets further connections while the streams of the others are in use.

import { readFileSync } from 'node:fs';
import type { LookupFunction, Socket } from 'node:net';
import { ServerCredentials } from '@grpc/grpc-js';
import { afterEach, describe, expect, it } from 'vitest';
import type { Clock } from '../../../../../src/base/ports.ts';
import { SURPLUS_MAX } from '../../../../../src/server/participants/grpc/connection-pool.ts';
import {
  DEFAULT_PARTICIPANTS_CONFIG,
  GrpcCaller,
  type ParticipantsConfig,
} from '../../../../../src/server/participants/index.ts';
import { startGrpcService } from '../../../../support/grpc-service.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { OPEN_EGRESS } from '../../../../support/open-egress.ts';
import { callTo, closeAll, closing, ok, service } from '../../../../support/raw-grpc.ts';
import { callOnce, until } from '../../../../support/scheduler-http.ts';
import { SOCKET_THREAD } from '../../../../support/socket-thread.ts';

afterEach(closeAll);

const HOUR_MS = 3_600_000;
const pem = (name: string): Buffer =>
  readFileSync(new URL(`../../../../support/fixtures/tls/${name}`, import.meta.url));

/** Its time passes only when the test says so. */
function poolCaller(config: Partial<ParticipantsConfig> = {}, addresses = ['127.0.0.1']) {
  const time = new ManualClock();
  const clock: Clock = {
    monotonicMs: () => time.monotonicMs(),
    wallMs: () => time.wallMs(),
    after: (delayMs, run) => time.after(delayMs, run),
    defer: (run) => void setImmediate(run),
  };
  const found = addresses.map((address) => ({ address, family: 4 }));
  const lookup: LookupFunction = (_name, _options, done) => setImmediate(() => done(null, found));
  const caller = new GrpcCaller(
    { tlsThreadFile: SOCKET_THREAD, clock, egress: OPEN_EGRESS, lookup },
    {
      ...DEFAULT_PARTICIPANTS_CONFIG,
      sendDelayMsMax: HOUR_MS,
      ...config,
    },
  );
  closing.push(() => caller.close());
  const start = (port: number, count: number, mayWrite?: () => boolean) =>
    Array.from({ length: count }, (_, number) => {
      const call = callTo(port, { gid: `g${number}`, timeoutMs: HOUR_MS }, 'localhost');
      return callOnce(caller, call, mayWrite);
    });
  return { time, caller, start };
}

const kindsOf = async (calls: readonly Promise<{ readonly kind: string }>[]) =>
  new Set((await Promise.all(calls)).map(({ kind }) => kind));

describe.each(['plaintext', 'TLS'])('a server of grpc-js, over %s,', (transport) => {
  it.each([
    { streamsMax: 3, callCount: 60, connectionCount: 20 },
    { streamsMax: 1_000, callCount: 250, connectionCount: 3 },
  ])(
    'that allows $streamsMax streams gets $callCount calls at once, each once',
    async ({ streamsMax, callCount, connectionCount }) => {
      const trustedCas = pem('authority.pem');
      const pair = { cert_chain: pem('server.pem'), private_key: pem('server-key.pem') };
      const isTls = transport === 'TLS';
      const answers: (() => void)[] = [];
      const server = await startGrpcService(
        (_call, answer) => void answers.push(() => answer(null, Buffer.alloc(0))),
        { streamsMax, ...(isTls && { credentials: ServerCredentials.createSsl(null, [pair]) }) },
      );
      closing.push(() => server.close());
      const grpcTls = { trustedCas, certificates: undefined, privateKey: undefined };
      const { caller, start } = poolCaller(isTls ? { grpcTls } : {});
      const calls = start(Number(server.address.split(':')[1]), callCount);
      await until(() => answers.length === callCount);
      for (const answer of answers) answer();
      expect(await kindsOf(calls)).toEqual(new Set(['success']));
      const gids = server.seen.map(({ metadata }) => metadata.get('dtm-gid')[0]);
      expect([gids.length, new Set(gids).size]).toEqual([callCount, callCount]);
      expect(new Set(server.seen.map(({ peer }) => peer)).size).toBe(connectionCount);
      expect(caller.targets()).toEqual([]);
    },
  );
});

describe('surplus connections', () => {
  it('carry no call whose lease has ended while they were opened (P2)', async () => {
    const { port, streams } = await service(() => undefined, { maxConcurrentStreams: 1 });
    const { start } = poolCaller();
    void start(port, 1);
    await until(() => streams.length === 1);
    let hasLease = true;
    const calls = start(port, 5, () => hasLease);
    hasLease = false;
    expect(await Promise.all(calls)).toEqual(Array(5).fill({ kind: 'notSent', reason: 'lease' }));
    expect(streams).toHaveLength(1);
  });

  it('end only their own calls when they break, and none is sent again', async () => {
    const { port, streams } = await service(() => undefined, { maxConcurrentStreams: 2 });
    const calls = poolCaller().start(port, 6);
    await until(() => streams.length === 6);
    const broken = streams.at(-1)?.session;
    for (const stream of streams) if (stream.session !== broken) ok(stream);
    broken?.destroy();
    const kinds = (await Promise.all(calls)).map(({ kind }) => kind);
    expect(kinds.sort()).toEqual([...Array<string>(4).fill('success'), 'unknown', 'unknown']);
    expect(streams).toHaveLength(6);
  });

  it('are bounded, and further calls wait for a stream (P8)', async () => {
    const { port, streams, sessions } = await service(() => undefined, { maxConcurrentStreams: 1 });
    const calls = poolCaller().start(port, SURPLUS_MAX + 11);
    await until(() => streams.length === SURPLUS_MAX + 1);
    for (const stream of streams) ok(stream);
    await until(() => streams.length === calls.length);
    for (const stream of streams.slice(-10)) ok(stream);
    expect(await kindsOf(calls)).toEqual(new Set(['success']));
    expect(sessions).toHaveLength(SURPLUS_MAX + 1);
  });

  it('are closed when idle, while the first one and a busy one stay', async () => {
    const { port, streams, sessions } = await service(() => undefined, { maxConcurrentStreams: 1 });
    const { time, start } = poolCaller();
    const calls = start(port, 4);
    await until(() => streams.length === 4);
    const [first, busy] = [streams[0]?.session, streams[3]?.session];
    for (const stream of streams.slice(0, 3)) ok(stream);
    await Promise.all(calls.slice(0, 1));
    const open = () => sessions.filter(({ destroyed }) => !destroyed);
    while (open().length > 2) await time.advance(1_000);
    expect(open().map((one) => one === first || one === busy)).toEqual([true, true]);
    for (const stream of streams.slice(3)) ok(stream);
    expect(await kindsOf(calls)).toEqual(new Set(['success']));
  });

  it('that a service refuses do not count against it, and are tried again after a pause', async () => {
    const { port, streams, server } = await service(() => undefined, { maxConcurrentStreams: 1 });
    const { time, caller, start } = poolCaller({ connectTimeoutMs: HOUR_MS });
    const calls = start(port, 1);
    await until(() => streams.length === 1);
    let refusedCount = 0;
    const refuse = (socket: Socket): void => {
      refusedCount += 1;
      socket.destroy();
    };
    const listeners = server.listeners('connection') as ((socket: Socket) => void)[];
    server.removeAllListeners('connection').on('connection', refuse);
    calls.push(...start(port, 1));
    await until(() => refusedCount === 1);
    // A dial takes fewer round trips than these.
    for (let count = 0; count < 10; count += 1)
      await new Promise((resolve) => streams[0]?.session?.ping(resolve));
    expect(refusedCount).toBe(1);
    expect(caller.addresses(`localhost:${port}`)).toMatchObject({
      addresses: [{ health: 'healthy' }],
    });
    server.off('connection', refuse);
    for (const listener of listeners) server.on('connection', listener);
    await time.advance(1_000);
    await until(() => streams.length === 2);
    for (const stream of streams) ok(stream);
    expect(await kindsOf(calls)).toEqual(new Set(['success']));
  });

  it('are opened ahead for an address that is full, although another one could take the calls', async () => {
    const settings = { maxConcurrentStreams: 1 };
    const full = await service(() => undefined, settings);
    await service((stream) => ok(stream), { maxConcurrentStreams: 100 }, '127.0.0.2', full.port);
    const { start } = poolCaller({}, ['127.0.0.1', '127.0.0.2']);
    while (full.streams.length < 3) {
      const count = full.streams.length;
      let isDone = false;
      void Promise.all(start(full.port, 1)).then(() => {
        isDone = true;
      });
      await until(() => isDone || full.streams.length > count);
    }
    expect(new Set(full.streams.map(({ session }) => session)).size).toBe(3);
  });
});
