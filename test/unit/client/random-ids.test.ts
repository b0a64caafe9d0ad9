// Ids in handlers that do not follow from a position: derived ones, and those of `new DtmClient`.

import { AsyncResource } from 'node:async_hooks';
import { expect, it, onTestFinished } from 'vitest';
import {
  AssentClient,
  Branch,
  BranchError,
  createClient,
  DtmClient,
  FailureError,
  serveBranch,
} from '../../../src/client/index.ts';
import { FakeServer } from './lib/fake-dtm.ts';
import { QUERY, TCC } from './lib/repeated-calls.ts';
import { LONG_TIMEOUTS } from './lib/timeouts.ts';
import { S, world } from './typed-workflows/world.ts';

async function started() {
  const { cluster, calls } = await world({}, { DtmClient, FailureError, BranchError });
  const deliver = async (handler: () => Promise<unknown>): Promise<number> => {
    await cluster.run(serveBranch(QUERY, handler));
    await cluster.skip('1m');
    return calls().length;
  };
  return { cluster, deliver };
}

const message = (client: DtmClient) => client.msg().add({ action: `${S}/pay` });
const STARTS: [string, (client: DtmClient) => Promise<unknown>][] = [
  ['two messages', (client) => Promise.all([message(client).submit(), message(client).submit()])],
  ['a TCC', (client) => client.tcc((tcc) => tcc.callBranch(TCC))],
  [
    'messages whose gid is read first',
    async (client) => {
      for (const one of [message(client), message(client)]) if (one.gid !== '') await one.submit();
    },
  ],
];

it.each(STARTS)('each attempt starts %s anew', async (_, start) => {
  const { cluster, deliver } = await started();
  expect(await deliver(() => start(cluster.client))).toBe(2);
  expect(await deliver(() => start(cluster.client))).toBe(4);
});

it.each(STARTS)('a retry finds %s that an attempt has stored by position', async (_, start) => {
  const { cluster, deliver } = await started();
  expect(await deliver(() => start(cluster.newClient({ requireIds: false })))).toBe(2);
  expect(await deliver(() => start(cluster.client))).toBe(2);
});

it('starts nothing while it cannot learn what an earlier attempt has stored', async () => {
  const node = await FakeServer.start(() => ({ status: 403 }));
  onTestFinished(() => node.stop());
  const client = new DtmClient({ endpoints: [node.url], ...LONG_TIMEOUTS });
  const errors: unknown[] = [];
  await serveBranch(
    QUERY,
    () => message(client).submit(),
    (error) => errors.push(error),
  );
  expect(errors).toMatchObject([{ outcome: 'unknown' }]);
  expect(node.routes).toEqual(['query']);
});

it.each([{}, { requireIds: true }])(
  'a job that inherits the context of a failed call needs no gid, with %j',
  async (options) => {
    const { cluster, deliver } = await started();
    let job = (): Promise<void> => Promise.resolve();
    await deliver(() => {
      job = AsyncResource.bind(() => message(cluster.newClient(options)).submit());
      return Promise.reject(new Error('lost'));
    });
    expect(await deliver(job)).toBe(1);
  },
);

it('every client is an AssentClient and a DtmClient', () => {
  const options = { endpoints: [S] };
  const clients: (AssentClient & DtmClient)[] = [
    createClient(options),
    // oxlint-disable-next-line typescript/no-unsafe-class-instance-assignment -- Programs use either name as the type.
    new DtmClient(options),
    new AssentClient(options),
  ];
  for (const client of clients)
    expect([client instanceof AssentClient, client instanceof DtmClient]).toEqual([true, true]);
});

it('derives the same gid as the other SDKs, and cuts its prefix between characters', () => {
  const derive = (gid: string, op = 'action') =>
    new Branch({ gid, transactionType: 'saga', branchId: '01', op }).deriveGid('fee');
  expect(derive('order-1')).toBe('order-1-24900af8c08195ef0fabcf8aedccb58e');
  expect(derive('order-1', 'compensate')).not.toBe(derive('order-1'));
  expect(derive(`a${'😀'.repeat(20)}`)).toMatch(/^a😀{15}-[\da-f]{32}$/u);
});
