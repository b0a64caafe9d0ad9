// History files on real processes: the migration of recorded data under kill -9, and the healing of a
// damaged file from a peer.

import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { LocalCluster, type LocalNode, until } from '../helpers/local-cluster.ts';
import { v1At } from '../helpers/v1.ts';
import { Client, NO_CALLS, saga } from './lib/client.ts';
import { openRecorded } from './lib/recorded-data.ts';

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
  const { node: cluster, client, answers } = await openRecorded('0.8.0');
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
  await v1At(node.url)('POST /v1/settings', { values: { 'retention.purgeBatchMax': 1 } });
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

it('a node whose history file is damaged heals from a peer, and never takes a gid for new', {
  timeout: HANGS_MS,
}, async () => {
  const cluster = await LocalCluster.create({
    nodes: 3,
    extraConfig: 'store: { flushIntervalMs: 50 }',
  });
  onTestFinished(() => cluster.destroy());
  await cluster.startAll();
  const client = new Client(cluster);
  const leader = await cluster.leader();
  await expect.poll(() => metric(leader, 'history_migration_pending')).toBe(0);
  const gids = Array.from({ length: 30 }, (_, at) => `g${at}`);
  for (const gid of gids) await client.post('submit', saga(gid, [NO_CALLS], { wait_result: true }));
  const victim = cluster.nodes.find((node) => node !== leader)!;
  await expect.poll(() => metric(victim, 'history_transactions')).toBe(gids.length);
  await cluster.stop(victim.id);
  const data = join(victim.directory, 'data');
  for (const name of readdirSync(data, { recursive: true, encoding: 'utf8' })) {
    if (!name.includes('history-')) continue;
    const bytes = readFileSync(join(data, name));
    bytes[7]! ^= 1;
    writeFileSync(join(data, name), bytes);
  }
  // It exits when its scrub meets the damage, and a supervisor would start it again.
  await cluster.start(victim.id).catch(() => undefined);
  await expect.poll(() => victim.child).toBeUndefined();
  expect(readFileSync(join(victim.directory, 'node.log'), 'utf8')).toContain(
    'a history file is damaged',
  );
  await cluster.start(victim.id);
  await cluster.whole();
  await v1At(leader.url)('POST /v1/raft/transfer-leader', { to: victim.id });
  expect((await listed(victim)).toSorted()).toEqual(gids.toSorted());
  for (const gid of gids) {
    const other = saga(gid, [NO_CALLS, NO_CALLS]);
    expect((await client.post('submit', other)).status).toBe(409);
  }
});
