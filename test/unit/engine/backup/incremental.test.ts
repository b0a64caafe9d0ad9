// An incremental backup with its parts restores what a full one does, and never less without saying so.

import { buffer } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { encodeIncremental } from '../../../../src/engine/backup/incremental.ts';
import { bootstrapCluster, countRecords, openBackup } from '../../../../src/engine/backup/index.ts';
import { HISTORY_INDEXES } from '../../../../src/engine/state/index.ts';
import type { Store } from '../../../../src/engine/store/index.ts';
import { hex, recordOf, TINY } from '../history/fixtures.ts';
import { SMALL_CONFIG, StoreFixture, settle } from '../store/harness.ts';
import { Disk, TARGET } from './fixture.ts';

const ALL = { ...HISTORY_INDEXES, limit: 1_000 };

async function grow(store: Store, count: number): Promise<void> {
  const index = store.appliedIndex + 1;
  for (let at = 0; at < count; at += 1)
    store.apply.put(...recordOf(`g${index}-${at}`, 9_000 + index));
  store.apply.commitBatch({ index, term: 1, timeMs: index });
  await store.flush();
  await settle();
}

async function backUp(store: Store, disk: Disk, name: string): Promise<readonly string[]> {
  const image = await store.snapshot();
  const header = { clusterId: 'old', nodeId: 1, meta: image.meta };
  const { parts, pieces } = encodeIncremental(header, image.split());
  const present = await disk.files.list('/backups');
  const lacking = parts.filter((part) => !present.includes(part.name));
  for (const file of [...lacking, { name, pieces }]) {
    const handle = await disk.files.open(`/backups/${file.name}`, 'create');
    await handle.writeAt(0, await buffer(file.pieces));
  }
  await image.close();
  return lacking.map((part) => `/backups/${part.name}`);
}

async function twoBackups() {
  const store = await new StoreFixture(1, { ...SMALL_CONFIG, history: TINY }).open();
  const disk = new Disk();
  for (const count of [30, 30, 3]) await grow(store, count);
  const first = await backUp(store, disk, 'first');
  await grow(store, 30);
  const second = await backUp(store, disk, 'second');
  return { store, disk, first, second };
}

it('the second backup writes only the new file, and restores all', async () => {
  const { store, disk, first, second } = await twoBackups();
  expect([first.length, second.length]).toEqual([2, 1]);
  const countsOf = async (name: string) =>
    countRecords(await openBackup(disk.files, `/backups/${name}`));
  expect(await countsOf('first')).toMatchObject({ transactionCount: 63, problems: [] });
  expect(await countsOf('second')).toMatchObject({ transactionCount: 93, problems: [] });
  await bootstrapCluster(disk, await openBackup(disk.files, '/backups/second'), TARGET);
  const restored = await disk.asNode((node) => node.store.reader.range(ALL));
  expect(hex(restored)).toEqual(hex(await store.reader.range(ALL)));
});

it.each([
  ['another part', 'is another file than its name says'],
  ['damaged', 'is damaged between'],
])('a part that is %s is an error that names it', async (fault, message) => {
  const { disk, first, second } = await twoBackups();
  const path = first[0]!;
  if (fault === 'another part') await disk.files.rename(second[0]!, path);
  if (fault === 'damaged') disk.files.flipBit(path, 900, 1);
  const counts = countRecords(await openBackup(disk.files, '/backups/second'));
  await expect(counts).rejects.toThrow(message);
  await expect(counts).rejects.toThrow(path.slice('/backups/'.length));
});

it('a missing part is a problem that names it, and the rest can be restored', async () => {
  const { disk, first } = await twoBackups();
  expect((await openBackup(disk.files, '/backups/second')).problems).toEqual([]);
  disk.files.lose(first[0]!);
  const backup = await openBackup(disk.files, '/backups/second');
  expect(backup.problems).toEqual([expect.stringContaining(first[0]!.slice('/backups/'.length))]);
  expect(await countRecords(backup)).toMatchObject({ transactionCount: 63 });
});

it('a part is not taken for a backup', async () => {
  const { disk, first } = await twoBackups();
  await expect(openBackup(disk.files, first[0]!)).rejects.toThrow('is only a part');
});
