// Erased and expired history records: hidden at once, and gone from the files after a vacuum.

import { expect, it } from 'vitest';
import { byKey, indexPairsOf, type Pair } from '../../../../src/engine/history/index.ts';
import {
  countErasures,
  encodeWatermark,
  expiryOfValue,
  HISTORY_INDEXES,
  markerKey,
  WATERMARK_KEY,
} from '../../../../src/engine/state/index.ts';
import { checksumOfRange, type Store } from '../../../../src/engine/store/index.ts';
import { containsText } from '../../../support/stored-bytes.ts';
import { hex, recordOf, TINY } from '../history/fixtures.ts';
import { SMALL_CONFIG, StoreFixture, seededRandom, settle } from './harness.ts';

const RECORDS = Array.from({ length: 60 }, (_, at) =>
  recordOf(`gid-${at}-end`, 10_000 + 7 * at, at % 11 === 0 ? 8 * TINY.blockBytes : 0),
);
const WHOLE = { ...HISTORY_INDEXES, limit: 1_000, bytesMax: 1_000_000 };

function commit({ apply }: Store): void {
  apply.commitBatch({ index: apply.appliedIndex + 1, term: 1, timeMs: 9_900 });
}

async function filled(seed = 1) {
  const node = new StoreFixture(seed, { ...SMALL_CONFIG, history: TINY });
  const store = await node.open();
  for (const [at, [key, record]] of RECORDS.entries()) {
    store.apply.put(key, record, true);
    commit(store);
    if (at % 5 === 4 && at < 55) await store.flush();
    await settle();
  }
  return { node, store };
}

function erase(store: Store, records: readonly Pair[]): void {
  for (const [key, record] of records)
    store.apply.put(markerKey(key.slice(1)), encodeWatermark(expiryOfValue(record)));
  countErasures(store.apply, records.length);
  commit(store);
}

function onDisk({ files }: StoreFixture): Pair[] {
  const has = (gid: string) =>
    files.paths().some((path) => containsText(path, files.content(path), gid));
  return RECORDS.filter(([key]) => has(key.slice(1)));
}

async function expectOnly({ apply, reader }: Store, kept: readonly Pair[]): Promise<void> {
  const keys = kept.map(([key]) => key);
  expect(RECORDS.map(([key]) => key).filter((key) => apply.get(key))).toEqual(keys);
  const read = await Promise.all(RECORDS.map(async ([key]) => (await reader.get(key)) && key));
  expect(read.filter(Boolean)).toEqual(keys);
  const pairs = indexPairsOf(kept, HISTORY_INDEXES).toSorted(byKey);
  expect(hex(await reader.range(WHOLE))).toEqual(hex(pairs));
  expect(hex(await reader.range({ ...WHOLE, limit: 3 }))).toEqual(hex(pairs.slice(0, 3)));
}

it.each([0.05, 0.5, 1])(
  'ER1: with a share of %f erased, a vacuum changes no read, and leaves only the others on disk',
  async (share) => {
    const { node, store } = await filled();
    const random = seededRandom(7);
    const erased = RECORDS.filter(() => random.next() < share);
    const kept = RECORDS.filter((record) => !erased.includes(record));
    erase(store, erased);
    await expectOnly(store, kept);
    const checksum = await checksumOfRange(store, { ...WHOLE, limit: 20 });
    await store.flush();
    expect(onDisk(node)).toEqual(RECORDS);
    expect(await store.vacuum()).toBe(true);
    await settle();
    expect(onDisk(node)).toEqual(kept);
    expect(await checksumOfRange(store, { ...WHOLE, limit: 20 })).toEqual(checksum);
    const paths = node.files.paths();
    expect(await store.vacuum()).toBe(true);
    expect(node.files.paths()).toEqual(paths);
    await store.close();
    await expectOnly(await node.open(), kept);
    expect(node.fatals).toEqual([]);
  },
);

it('removes the expired records from a file that also has unexpired ones', async () => {
  const { node, store } = await filled();
  store.apply.put(WATERMARK_KEY, encodeWatermark(10_100));
  commit(store);
  await store.flush();
  await settle();
  const kept = RECORDS.filter(([, record]) => expiryOfValue(record) > 10_100);
  expect(onDisk(node).length).toBeGreaterThan(kept.length);
  expect(await store.vacuum()).toBe(true);
  await settle();
  expect(onDisk(node)).toEqual(kept);
  await expectOnly(store, kept);
});

it('does not report success while the disk is full', async () => {
  const { node, store } = await filled();
  erase(store, RECORDS.slice(0, 1));
  await store.flush();
  node.low = true;
  expect(await store.vacuum()).toBe(false);
});

it('HF3: after a power cut at any operation of a vacuum, no other record is lost', async () => {
  const erased = RECORDS.filter((_, at) => at % 9 === 0);
  const kept = RECORDS.filter((record) => !erased.includes(record));
  for (let step = 1; ; step += 1) {
    const { node, store } = await filled();
    await store.flush();
    const { appliedIndex } = store;
    erase(store, erased);
    const random = seededRandom(step);
    const half = () => random.next() < 0.5;
    const number = node.files.operations + step;
    node.files.failWhen((operation) => operation.number >= number, 'EIO');
    node.files.onOperation = (one) =>
      one.number === number && node.crash({ keepSector: half, keepNames: half });
    void store.vacuum().catch(() => undefined);
    await settle();
    if (node.files.operations < number) {
      expect(step).toBeGreaterThan(10);
      return;
    }
    node.files.onOperation = undefined;
    node.kill();
    const reopened = await node.open();
    await expectOnly(reopened, reopened.appliedIndex > appliedIndex ? kept : RECORDS);
  }
});
