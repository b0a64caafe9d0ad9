// What every transactional barrier does for a message or a start on commit, and for a late retry.

import { randomUUID } from 'node:crypto';
import { expect, it, onTestFinished } from 'vitest';
import {
  type Barrier,
  Branch,
  branchHandler,
  createRouter,
  OngoingError,
  serveBranch,
} from '../../../../src/client/index.ts';
import { startCluster } from '../../../../src/testing/index.ts';

export interface Account<Connection> {
  readonly barrier: Barrier<Connection>;
  /** Takes 30 of the 100 with which each test begins. */
  debit(connection: Connection): Promise<unknown>;
  balance(): Promise<number | undefined>;
}

const checkBack = 'http://shop/check-back';
const action = 'http://shop/receive';

async function shop<Connection>(barrier: Barrier<Connection>) {
  const received: unknown[] = [];
  const routes = createRouter(
    {
      '/receive': branchHandler((_, payload) => void received.push(payload)),
      '/check-back': branchHandler((own) => barrier.queryPrepared(own)),
    },
    { signature: false },
  ).fetch;
  const cluster = await startCluster({ services: { 'http://shop': routes } });
  onTestFinished(() => cluster.close());
  return { cluster, received, id: `o'é-${randomUUID()}` };
}

export function testOnCommit<Connection>(accountOf: () => Account<Connection>): void {
  it('OI1, OI2: sends the message and starts the saga of the one attempt that commits', async () => {
    const account = accountOf();
    const { barrier } = account;
    const { cluster, received, id } = await shop(barrier);
    const send = (attempt: number) =>
      cluster.client.msg().sendOnCommit({ id, barrier, checkBack }, async (connection, message) => {
        await account.debit(connection);
        message.add({ action, payload: { attempt } });
        if (attempt === 1) throw new Error('deadlock');
        return attempt;
      });
    await expect(cluster.run(() => send(1))).rejects.toThrow('deadlock');
    expect(await cluster.run(() => send(2))).toEqual({ kind: 'done', value: 2 });
    expect(await cluster.run(() => send(3))).toEqual({ kind: 'skipped', why: 'repeated' });
    await cluster.skip('1m');
    for (const attempt of [4, 5]) {
      const saga = cluster.client.saga({ gid: `${id}-saga` });
      saga.add({ action, compensate: '', payload: { attempt } });
      const handle = await cluster.run(() =>
        saga.startOnCommit({ barrier, checkBack }, (connection) => account.debit(connection)),
      );
      expect(await cluster.run(handle.result())).toMatchObject({ status: 'succeeded' });
    }
    expect([received, await account.balance()]).toEqual([[{ attempt: 2 }, { attempt: 4 }], 40]);
  });

  it('LC1: sends once in a handler, whose late retry is refused after the compensation', async () => {
    const account = accountOf();
    const { barrier } = account;
    const { cluster, received, id } = await shop(barrier);
    const query = { gid: id, trans_type: 'saga', branch_id: '01' };
    const kinds: string[] = [];
    const deliver = async (): Promise<number> => {
      const serve = () =>
        serveBranch({ ...query, op: 'action' }, async (branch) => {
          const { kind } = await cluster.client
            .msg()
            .add({ action, payload: 1 })
            .sendOnCommit({ id, barrier, checkBack, branch }, (tx) => account.debit(tx));
          kinds.push(kind);
        });
      return (await cluster.run(serve)).status;
    };
    expect([await deliver(), await deliver()]).toEqual([200, 200]);
    await serveBranch({ ...query, op: 'compensate' }, (own) => barrier.call(own, async () => 0));
    expect(await deliver()).toBe(409);
    await cluster.skip('1m');
    expect(kinds).toEqual(['done', 'skipped', 'skipped']);
    expect([received, await account.balance()]).toEqual([[1], 70]);
  });

  it('gives up a check-back that meets an open transaction', async () => {
    const { barrier } = accountOf();
    const ids = { gid: randomUUID(), transactionType: 'msg', branchId: '00', op: 'msg' };
    // Started outside the barrier's function, as another request is.
    let entered = (): void => undefined;
    const asked = new Promise<void>((resolve) => {
      entered = resolve;
    })
      .then(() => barrier.queryPrepared(new Branch(ids)))
      .catch((error: unknown) => error);
    await barrier.call(new Branch(ids), async () => {
      entered();
      await asked;
    });
    expect(await asked).toBeInstanceOf(OngoingError);
    await barrier.queryPrepared(new Branch(ids));
  });
}
