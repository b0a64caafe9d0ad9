import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { expect, it } from 'vitest';
import { systemClock } from '../../../../src/base/system.ts';
import { cachedLookup } from '../../../../src/server/network/cached-lookup.ts';
import { NameLookups } from '../../../../src/server/network/name-lookups.ts';
import { type DialFailure, dial, plainTcp } from '../../../../src/server/peer/dialer.ts';
import { DEFAULT_PEER_LIMITS, peerLimitsFor } from '../../../../src/server/peer/limits.ts';

it('a connection to itself means that nobody listens, and leaves the port to the node that starts there', async () => {
  const free = createServer().listen(0, '127.0.0.1');
  await once(free, 'listening');
  const { port } = free.address() as AddressInfo;
  free.close();
  await once(free, 'close');
  const failure = await new Promise<DialFailure>((failed, reject) => {
    dial(
      {
        sockets: {
          // The system chooses the same port only now and then.
          connect: (host, to) => connect({ host, port: to, localAddress: host, localPort: to }),
          createServer,
        },
        clock: systemClock,
        limits: DEFAULT_PEER_LIMITS,
      },
      {
        host: '127.0.0.1',
        port,
        secrets: () => ({ keys: [], allowsUnsealed: true }),
        hello: () => Buffer.from('hello'),
        validate: () => {
          throw new Error('there is nobody to judge');
        },
      },
      { opened: () => reject(new Error('opened')), failed },
    );
  });
  expect(failure).toEqual({ kind: 'refused' });
  const node = createServer().listen(port, '127.0.0.1');
  await once(node, 'listening');
  node.close();
});

it('looks up the name of a node once at a time, however often it is tried', () => {
  const asked: string[] = [];
  const silent = new NameLookups(
    (name) => asked.push(name),
    (_name, done) => done(true),
  );
  const sockets = plainTcp(silent);
  for (const name of ['node-b', 'node-b', 'node-c', 'node-b']) sockets.connect(name, 1).destroy();
  expect(asked).toEqual(['node-b', 'node-c']);
});

it('asks DNS once a second for a peer whose name is not found', async () => {
  let nowMs = 0;
  let asked = 0;
  const lookup = cachedLookup(
    (_name, _options, done) => {
      asked += 1;
      if (nowMs < 5_000) done(Object.assign(new Error('not found'), { code: 'ENOTFOUND' }), '');
      else done(null, '127.0.0.1', 4);
    },
    () => nowMs,
  );
  const look = () =>
    new Promise((resolve) => lookup('node-b', {}, (error, found) => resolve(error?.code ?? found)));
  for (; nowMs < 5_000; nowMs += 25) expect(await look()).toBe('ENOTFOUND');
  expect(asked).toBe(5);
  expect(await look()).toBe('127.0.0.1');
});

it('gives handshakes more time where the election timeout is longer', () => {
  expect(peerLimitsFor(1_000)).toMatchObject({ connectMsMax: 1_000, handshakeMsMax: 5_000 });
  expect(peerLimitsFor(10_000)).toMatchObject({
    connectMsMax: 10_000,
    handshakeMsMax: 50_000,
    idleMsMax: 20_000,
  });
  expect(peerLimitsFor(50)).toEqual({ ...DEFAULT_PEER_LIMITS, removedPeerGraceMs: 750 });
});
