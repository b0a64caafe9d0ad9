// Every copy of the state has the remembered gids, and finds them through its Bloom filter.

import { buffer } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { encodeBackup } from '../../../../src/engine/backup/backup-file.ts';
import { encodeIncremental } from '../../../../src/engine/backup/incremental.ts';
import { bootstrapCluster, countRecords, openBackup } from '../../../../src/engine/backup/index.ts';
import {
  encodeTombstone,
  readRemembered,
  rememberedIn,
  TOMBSTONE_SWEEP,
  tombstoneIn,
  tombstoneKey,
} from '../../../../src/engine/state/index.ts';
import type { Store } from '../../../../src/engine/store/index.ts';
import { StoreFixture, settle } from '../store/harness.ts';
import { Disk, TARGET } from './fixture.ts';

const GID = 'März';
const ENDED = { type: 'saga', ending: 'succeeded', endedMs: 1_000, retentionMs: 9_000 } as const;

async function snapshot() {
  const store = await new StoreFixture(1).open();
  store.apply.put(tombstoneKey(GID), encodeTombstone(ENDED), true);
  TOMBSTONE_SWEEP.put(store.apply, 'sweep', { endedMs: 1_000, hasSeenKeys: true });
  store.apply.commitBatch({ index: 1, term: 1, timeMs: 1_000 });
  await store.flush();
  return store.snapshot();
}

async function seenIn({ apply, reader }: Store) {
  // The first lookup fills the filter.
  tombstoneIn(apply, 'other');
  await settle();
  return [rememberedIn(tombstoneIn(apply, GID)), await readRemembered(reader, GID)];
}

it('a follower gets the tombstones with a snapshot', async () => {
  const image = await snapshot();
  const follower = await new StoreFixture(2).open();
  expect(await seenIn(follower)).toEqual([undefined, undefined]);
  await follower.install(image.meta, await follower.receive(image.meta, image.chunks()));
  expect(await seenIn(follower)).toEqual([ENDED, ENDED]);
});

it.each(['full', 'incremental'])('a cluster gets the tombstones of a %s backup', async (kind) => {
  const [image, disk] = [await snapshot(), new Disk()];
  const header = { clusterId: 'old', nodeId: 1, meta: image.meta };
  const pieces =
    kind === 'full'
      ? encodeBackup({ ...header, pairs: () => image.pairs() })
      : encodeIncremental(header, image.split()).pieces;
  const file = await disk.files.open('/backups/b', 'create');
  await file.writeAt(0, await buffer(pieces));
  const open = () => openBackup(disk.files, '/backups/b');
  expect(await countRecords(await open())).toMatchObject({ transactionCount: 0, problems: [] });
  await bootstrapCluster(disk, await open(), TARGET);
  expect(await disk.asNode(({ store }) => seenIn(store))).toEqual([ENDED, ENDED]);
});
