import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { expect, it } from 'vitest';
import { systemClock } from '../../../../src/base/system.ts';
import { NameLookups } from '../../../../src/server/participants/discovery/names.ts';
import { type DialFailure, dial, plainTcp } from '../../../../src/server/peer/dialer.ts';
import { DEFAULT_PEER_LIMITS } from '../../../../src/server/peer/limits.ts';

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
        judge: () => {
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
