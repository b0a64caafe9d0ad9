// Calls whose attempts, or parts of one attempt, run on release 0.29 of the client.

import { expect, it } from 'vitest';
import { Attempt, type RequestId } from '../../../src/client/core/attempt.ts';
import { gidFrom } from '../../../src/client/core/gid.ts';
import { lossOnce, started, TCC } from './lib/repeated-calls.ts';
import { S } from './typed-workflows/world.ts';

const KEY = ['g', '01', 'action', 'handler'];

/** 0.29 numbers the starts as they are created, whether they are sent or not. */
const gidOf029 = (count: number): string => gidFrom([...KEY, count]);

it.each([
  ['before', [true, false]],
  ['after', [false, true]],
])('a call that sends only its third saga pays once, with 0.29 %s', async (_, releases) => {
  const { client, pay, paid, deliver } = await started();
  const handler = () => {
    client.saga();
    client.msg();
    return pay('ann');
  };
  for (const isOld of releases) {
    const body = await deliver(isOld ? () => pay('ann', { gid: gidOf029(3) }) : handler);
    expect(body).toContain('SUCCESS');
  }
  expect(await paid()).toEqual(['ann']);
});

it('a gid that was read does not pay again what 0.29 has sent after an unsent saga', async () => {
  const { client, pay, paid, deliver } = await started();
  await deliver(() => pay('ann', { gid: gidOf029(2) }));
  const body = await deliver(async () => {
    client.saga();
    const saga = client.saga().add({ action: `${S}/ann`, compensate: '' });
    const { gid } = saga;
    await saga.submit();
    return gid;
  });
  expect(body).toContain('belongs to another transaction');
  expect(await paid()).toEqual(['ann']);
});

it('a TCC starts anew in the handler of a 0.29 copy, which releases no rollback', async () => {
  const { cluster, client, paid } = await started();
  const loss = lossOnce();
  const deliver = () => {
    const attempt = {
      firstGids: new Map(),
      rollbacks: new Map(),
      nextId: () => ({
        attempt,
        value: gidOf029(1),
        send: (request: (isRemembered: boolean) => Promise<unknown>) => request(true),
      }),
    };
    const tcc = () => client.tcc((own) => own.callBranch(TCC).then(loss));
    return cluster.run(Attempt.prototype.run.call(attempt, tcc) as Promise<void>);
  };
  await expect(deliver()).rejects.toThrow('lost');
  await deliver();
  expect(await paid()).toEqual(['cancel', 'confirm', 'try', 'try']);
});

it('a 0.29 copy gets its own ids in a handler of this release', async () => {
  const { cluster } = await started();
  const attempt = new Attempt(KEY);
  // It spreads each id when it creates the start.
  const ids = [1, 2].map(() => ({ ...attempt.nextId('') }) as RequestId);
  const sent = await cluster.run(ids[1]!.send((_, gid) => Promise.resolve(gid)));
  expect([...ids.map(({ value }) => value), sent]).toEqual([1, 2, 2].map(gidOf029));
});
