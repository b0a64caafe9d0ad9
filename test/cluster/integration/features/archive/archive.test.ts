// The archive and scheduled backups of whole nodes, in folders. test/deploy/features/archive has S3 and leaders that are killed.

import { mkdirSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { assent } from '../../../../support/command.ts';
import {
  archivedIn,
  destinationFolder,
  filesIn,
  quickSaga,
  twoDaysAfter,
} from '../../../../unit/features/archive/helpers.ts';
import { type RealNode, startCluster, until } from '../../../../unit/server/real-nodes.ts';
import { Participant } from '../../lib/participant.ts';

const LONG_WAIT = { timeout: 60_000 };

async function gidsAt({ v1 }: RealNode): Promise<readonly string[]> {
  return (await v1('GET /v1/transactions')).transactions.map(({ gid }) => gid).sort();
}

it('expired transactions stay while the archive fails, and then go there whole and without credentials', async () => {
  const folder = `${destinationFolder()}/volume`;
  const bank = await Participant.start();
  onTestFinished(() => bank.stop());
  const action = bank.on('refuses', { status: 409, body: 'no money' });
  const large = Array.from({ length: 70 }, (_, at) => JSON.stringify(`${at}ü`.repeat(4_000)));
  const node = await twoDaysAfter(async ({ submit, v1, config }) => {
    await submit(quickSaga('large', large));
    await submit({
      ...quickSaga('refused'),
      steps: [{ action: action.replace('//', '//user:canary@'), compensate: '' }],
      branch_headers: { 'x-key': 'canary' },
    });
    await fetch(`http://127.0.0.1:${config.listen.httpPort}/api/dtmsvr/prepare`, {
      method: 'POST',
      body: JSON.stringify({ gid: 'repaired', trans_type: 'tcc' }),
    });
    await v1('POST /v1/transactions/{gid}/abort', { gid: 'repaired', reason: 'a mistake' });
    await until(async () =>
      (await v1('GET /v1/transactions')).transactions.every(
        ({ finishedMs }) => finishedMs !== null,
      ),
    );
    await v1('POST /v1/settings', { values: { 'archive.destination': folder } });
  });
  const figure = (name: string) => () => node.metric(`assent_export_${name}{use="archive"}`);
  await node.submit(quickSaga('young'));
  await expect.poll(figure('failing'), LONG_WAIT).toBe(1);
  await expect.poll(figure('overdue_seconds'), LONG_WAIT).toBeGreaterThan(80_000);
  // The clock's jump may have timed out an attempt that was in flight.
  await expect
    .poll(async () => JSON.stringify(await node.v1('GET /v1/backup/status')), LONG_WAIT)
    .toContain('does not exist');
  for (const line of ['check', 'archive status']) {
    const { code, stdout } = await assent(line, {
      ASSENT_ENDPOINTS: `http://127.0.0.1:${node.config.listen.httpPort}`,
    });
    expect([code, stdout]).toEqual([5, expect.stringMatching(/does\s+not\s+exist/)]);
  }
  expect(await gidsAt(node)).toEqual(['large', 'refused', 'repaired', 'young']);

  mkdirSync(folder);
  await expect.poll(() => gidsAt(node), LONG_WAIT).toEqual(['young']);
  const lines = new Map(archivedIn(folder).map((line) => [line.gid, line]));
  expect([...lines.keys()].sort()).toEqual(['large', 'refused', 'repaired']);
  const { rows, payloads } = lines.get('large')!;
  expect(rows.map(({ payload }) => payloads[payload]?.data)).toEqual(
    large.flatMap((one) => [one, one]),
  );
  expect(lines.get('repaired')).toMatchObject({
    repairs: [{ action: 'abort', reason: 'a mistake' }],
  });
  expect(lines.get('refused')).toMatchObject({
    status: 'failed',
    headers: { 'x-key': '[redacted]' },
    rows: [
      { op: 'compensate' },
      { url: action.replace('//', '//[redacted]@'), attempts: [{ outcome: 'failure' }] },
    ],
  });
  expect(JSON.stringify(lines.get('refused'))).not.toContain('canary');
  await expect.poll(figure('failing'), LONG_WAIT).toBe(0);
}, 180_000);

it('a cluster makes one backup in each period whoever leads, and deletes only its own old ones', async () => {
  const folder = destinationFolder();
  const foreign = [
    `${folder}/c-2d61bc28/backup/0-by-hand.backup`,
    `${folder}/d/backup/2020-01-01T00-00-00.000Z.backup`,
  ];
  for (const id of ['c-2d61bc28', 'd']) mkdirSync(`${folder}/${id}/backup`, { recursive: true });
  for (const file of foreign) writeFileSync(file, '');
  const own = () => filesIn(folder, '.backup').filter((file) => !foreign.includes(file));
  const cluster = await startCluster([1, 2, 3], {
    'backup.destination': folder,
    'backup.schedule': '1s',
    'backup.keep': '1000',
  });
  onTestFinished(cluster.close);
  await until(async () => own().length >= 2, LONG_WAIT.timeout);
  const first = await cluster.leader();
  await first.node.stop();
  const count = own().length;
  await until(async () => own().length > count, LONG_WAIT.timeout);
  const seconds = own().map((file) => file.replace(/\.\d+Z.backup$/, ''));
  expect(seconds).toEqual([...new Set(seconds)]);

  const [oldest] = own();
  await (await cluster.leader()).v1('POST /v1/settings', { values: { 'backup.keep': 2 } });
  await expect.poll(own, LONG_WAIT).toHaveLength(2);
  expect(own()).not.toContain(oldest);
  expect(filesIn(folder, '.backup')).toEqual(expect.arrayContaining(foreign));
  for (const { metric } of cluster.nodes.filter((node) => node !== first)) {
    await expect
      .poll(() => metric('assent_export_age_seconds{use="backup"}'), LONG_WAIT)
      .toBeDefined();
  }
}, 180_000);

it('a new destination gets a backup at once, and keeps that of another cluster with the same id', async () => {
  const [shared, former] = [destinationFolder(), destinationFolder()];
  const flags = { 'backup.schedule': '0 0 29 2 *', 'backup.keep': '1' };
  const lastAt = async ({ v1 }: RealNode) => (await v1('GET /v1/backup/status')).backup?.last?.file;
  async function backedUp(id: number, folder: string): Promise<RealNode> {
    const cluster = await startCluster([id], { ...flags, 'backup.destination': folder });
    onTestFinished(cluster.close);
    const node = await cluster.leader();
    await expect.poll(() => lastAt(node), LONG_WAIT).toContain(folder);
    return node;
  }
  const foreign = await lastAt(await backedUp(1, shared));
  const node = await backedUp(2, former);
  await node.v1('POST /v1/settings', { values: { 'backup.destination': shared } });
  await expect.poll(() => lastAt(node), LONG_WAIT).toContain(shared);

  const first = await lastAt(node);
  await node.v1('POST /v1/settings', { values: { 'backup.schedule': '1s' } });
  await expect.poll(() => filesIn(shared, '.backup'), LONG_WAIT).not.toContain(first);
  expect(filesIn(shared, '.backup')).toContain(foreign);
}, 180_000);
