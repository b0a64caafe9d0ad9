// History files on real processes: the migration of recorded data under kill -9.

import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { type LocalNode, until } from '../../../support/local-cluster.ts';
import { v1At } from '../../../support/v1.ts';
import { CONFIG, openRecorded, openUnfinalized } from '../lib/recorded-data.ts';

const HANGS_MS = 180_000;

async function metric({ url }: LocalNode, name: string): Promise<number> {
  const text = await (await fetch(`${url}/metrics`)).text();
  return Number(new RegExp(`^assent_${name} (.+)$`, 'm').exec(text)?.[1]);
}

async function listed({ url }: LocalNode): Promise<readonly string[]> {
  const gids: string[] = [];
  for (let position = ''; ; ) {
    const response = await fetch(`${url}/api/dtmsvr/all?limit=7&position=${position}`);
    const page = (await response.json()) as {
      transactions: { gid: string }[];
      next_position: string;
    };
    gids.push(...page.transactions.map(({ gid }) => gid));
    position = page.next_position;
    if (position === '') return gids;
  }
}

it('the data of 0.8.0 migrates after the upgrade is finalized, and survives kills meanwhile', {
  timeout: HANGS_MS,
}, async () => {
  const {
    node: cluster,
    client,
    answers,
  } = await openUnfinalized('0.8.0', CONFIG.replace('retention: {', '$& purgeBatchMax: 1,'));
  const node = cluster.node(1);
  const finished = [...answers].filter(([, { transaction }]) =>
    ['succeed', 'failed'].includes(transaction!.status),
  );
  const expectUnchanged = async () => {
    expect(await listed(node)).toEqual(gids);
    for (const [gid, { transaction, branches }] of finished)
      expect(await client.query(gid), gid).toMatchObject({ transaction, branches });
  };
  const gids = await listed(node);
  expect(await metric(node, 'history_files')).toBe(0);
  await v1At(node.url)('POST /v1/upgrade/finalize');
  for (const count of [1, 12, 24]) {
    await until(
      'it goes on',
      60_000,
      async () => (await metric(node, 'history_transactions')) >= count || undefined,
    );
    const exited = once(node.child!, 'exit');
    cluster.signal(1, 'SIGKILL');
    await exited;
    await cluster.startAll();
    await expectUnchanged();
  }
  await expect.poll(() => metric(node, 'history_migration_pending')).toBe(0);
  await expect.poll(() => metric(node, 'history_transactions')).toBe(finished.length);
  await expectUnchanged();
  // The compaction leaves nothing of them in LevelDB. Only finished ones have this header.
  const state = join(node.directory, 'data', 'state-0');
  const tables = () =>
    readdirSync(state)
      .filter((name) => name.endsWith('.ldb'))
      .map((name) => readFileSync(join(state, name), 'latin1'))
      .join();
  await expect.poll(() => readdirSync(state)).toContain('COMPACTED');
  expect([tables().includes('prepared-1-0'), tables().includes('x-test')]).toEqual([true, false]);
});

it('large transactions move to the history of a cluster of 0.15.0, once it is finalized', {
  timeout: HANGS_MS,
}, async () => {
  const { node: cluster, client } = await openRecorded('0.15.0');
  const node = cluster.node(1);
  const sagaOf = (gid: string, stepCount: number, payloadBytes: number) => ({
    gid,
    trans_type: 'saga',
    steps: Array.from({ length: stepCount }, () => ({ action: '', compensate: '' })),
    payloads: Array.from({ length: stepCount }, () => 'only-in-large'.padEnd(payloadBytes, gid)),
    wait_result: true,
  });
  const sagas = [sagaOf('heavy', 2, 100_000), sagaOf('wide', 100, 300), sagaOf('last', 1, 20_000)];
  const queryAll = () => Promise.all(sagas.map(({ gid }) => client.query(gid)));
  await expect.poll(() => metric(node, 'history_migration_pending')).toBe(0);
  const countBefore = await metric(node, 'history_transactions');
  for (const saga of sagas) expect((await client.post('submit', saga)).status).toBe(200);
  const [answers, gids] = [await queryAll(), await listed(node)];
  await expect.poll(() => metric(node, 'history_transactions')).toBe(countBefore + sagas.length);
  const exited = once(node.child!, 'exit');
  cluster.signal(1, 'SIGKILL');
  await exited;
  await cluster.startAll();
  expect(await metric(node, 'history_transactions')).toBe(countBefore + sagas.length);
  expect(await metric(node, 'history_migration_pending')).toBe(0);
  for (const saga of sagas) expect((await client.post('submit', saga)).status).toBe(200);
  expect([await queryAll(), await listed(node)]).toEqual([answers, gids]);

  // Very large ones follow in the background, each time.
  for (const count of [1, 2]) {
    const huge = sagaOf(`huge-${count}`, 520, 20);
    expect((await client.post('submit', huge)).status).toBe(200);
    const answer = await client.query(huge.gid);
    await expect
      .poll(() => metric(node, 'history_transactions'))
      .toBe(countBefore + sagas.length + count);
    expect(await client.query(huge.gid)).toEqual(answer);
  }
});
