// Calls that are repeated after a restore. The services' barriers have seen the old cluster's calls,
// so they deduplicate only what comes again with the same gid. The restored cluster is one that has
// got only the first requests of the old one, as after the end of its quarantine.

import { assert, expect, it } from 'vitest';
import { type DtmClient, DtmError } from '../../../src/client/index.ts';
import { MemoryCluster } from '../../../src/testing/cluster.ts';
import { CLUSTER_URL, type SentRequest } from '../../../src/testing/messages.ts';
import { QUERY, started, TCC } from './lib/repeated-calls.ts';
import { S } from './typed-workflows/world.ts';

type Handler = (client: DtmClient, isRepeat: boolean) => Promise<unknown>;

const sagaTo = (client: DtmClient, to: string) =>
  client.saga().add({ action: `${S}/${to}`, compensate: '' });

/**
 * Runs the call, and repeats it after the restore of each backup: before its first request, and
 * after each one. Returns for each backup the payments that get past the barriers.
 */
async function paymentsByBackup(handler: Handler): Promise<string[][]> {
  const [old, restored] = [await started(), await started()];
  const [from, to] = [old.cluster, restored.cluster];
  assert(from instanceof MemoryCluster && to instanceof MemoryCluster);
  let requests: SentRequest[] = [];
  from.network.intercept = (sent) => {
    if (sent.url.origin === CLUSTER_URL && sent.method === 'POST') requests.push(sent);
    return from.network.deliver(sent);
  };
  const payments: string[][] = [];
  for (let kept = 0; kept <= requests.length; kept += 1) {
    const query = QUERY.replace('=g', `=g${kept}`);
    const [oldCount, restoredCount] = [from.calls.length, to.calls.length];
    requests = [];
    expect(await old.deliver(() => handler(old.client, false), query)).toContain('SUCCESS');
    await from.skip('1s');
    for (const sent of requests.slice(0, kept)) await to.run(to.network.deliver(sent));
    await restored.deliver(() => handler(restored.client, true), query);
    await to.skip('1s');
    const passed = new Map<string, string>();
    const calls = [...from.calls.slice(oldCount), ...to.calls.slice(restoredCount)];
    for (const { gid, branchId, op, url } of calls) {
      const barrier = `${gid} ${branchId} ${op}`;
      if (op !== 'try' && op !== 'cancel' && !passed.has(barrier))
        passed.set(barrier, url.slice(S.length + 1));
    }
    // The repeat has really reached the services.
    expect(to.calls.length).toBeGreaterThan(restoredCount);
    payments.push([...passed.values()].sort());
  }
  return payments;
}

it('a repeat in the same order pays once, whichever starts, claims and gaps the backup lacks', async () => {
  const payments = await paymentsByBackup(async (client) => {
    const [passed, read] = [sagaTo(client, 'ann'), client.saga()];
    await read.add({ action: `${S}/bob`, compensate: '', payload: read.gid }).submit();
    await passed.submit();
    const msg = client.msg().add({ action: `${S}/cy` });
    await msg.submit();
    await client.tcc((tcc) => tcc.callBranch({ ...TCC, confirm: `${S}/dee` }));
  });
  // A gap, a claim, three submits, and the three requests of the TCC.
  expect(payments).toEqual(Array.from({ length: 1 + 8 }, () => ['ann', 'bob', 'cy', 'dee']));
});

it('a repeat in another order pays once only if the backup has the first start', async () => {
  const payments = await paymentsByBackup(async (client, isRepeat) => {
    const names = isRepeat ? ['bob', 'ann'] : ['ann'];
    await Promise.all(names.map((to) => sagaTo(client, to).submit()));
  });
  expect(payments).toEqual([
    ['ann', 'ann'],
    ['ann', 'bob'],
  ]);
});

it('DI4: a rollback stays final only if the backup has the record that an attempt has seen it', async () => {
  const payments = await paymentsByBackup(async (client, isRepeat) => {
    try {
      await client.tcc(async (tcc) => {
        await tcc.callBranch(TCC);
        if (!isRepeat) throw new Error('declined');
      });
    } catch (error) {
      if (error instanceof DtmError && error.outcome === 'unknown') throw error;
      await sagaTo(client, 'fallback').submit();
    }
  });
  // The TCC takes three requests, each of the two decisions two, and the fallback one.
  expect(payments).toEqual([
    ...Array.from({ length: 5 }, () => ['confirm', 'fallback']),
    ...Array.from({ length: 4 }, () => ['fallback']),
  ]);
});
