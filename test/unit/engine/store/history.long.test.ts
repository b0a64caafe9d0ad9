// The history in the store, against a plain map: through flushes, merges, expiry, snapshots, and a
// crash or an error at every operation on its files.

import { describe, expect, it } from 'vitest';
import { byKey, indexPairsOf, type Pair } from '../../../../src/engine/history/index.ts';
import {
  encodeWatermark,
  expiryOfValue,
  HISTORY_INDEXES,
  historyKey,
  WATERMARK_KEY,
} from '../../../../src/engine/state/index.ts';
import type { Store } from '../../../../src/engine/store/index.ts';
import { hex, recordOf, TINY } from '../history/fixtures.ts';
import { SMALL_CONFIG, StoreFixture, seededRandom, settle } from './harness.ts';

const CONFIG = { ...SMALL_CONFIG, history: TINY };
const GIDS = Array.from({ length: 40 }, (_, at) => `${['a', 'ab', 'ü'][at % 3]}${at}`);
const STEP_MS = 100;
/** For some records: a block of their own, and one that is not compressed. */
const PADDINGS = [TINY.blockBytes, 8 * TINY.blockBytes];

/** Entries that add records and raise the watermark. Gids are used again when they have expired. */
function script(seed: number, length: number) {
  const random = seededRandom(seed);
  const pick = (count: number) => Math.floor(random.next() * count);
  const states = [new Map<string, Uint8Array>()];
  const entries = Array.from({ length }, (_, at) => {
    const timeMs = (at + 1) * STEP_MS;
    const state = new Map(states.at(-1));
    const watermarkMs = at % 3 === 2 ? timeMs : undefined;
    for (const [key, record] of state)
      if (expiryOfValue(record) <= (watermarkMs ?? 0)) state.delete(key);
    const gids = new Set(Array.from({ length: pick(7) }, () => GIDS[pick(GIDS.length)]!));
    const records = [...gids]
      .filter((gid) => !state.has(historyKey(gid)))
      .map((gid) => {
        const expiresMs = timeMs + 400 + pick(random.next() < 0.1 ? 2_000 : 50);
        return recordOf(gid, expiresMs, PADDINGS[expiresMs % 10]);
      });
    for (const [key, record] of records) state.set(key, record);
    states.push(state);
    return { timeMs, watermarkMs, records };
  });
  return {
    applyNext({ apply }: Store): void {
      const { timeMs, watermarkMs, records } = entries[apply.appliedIndex]!;
      if (watermarkMs !== undefined) apply.put(WATERMARK_KEY, encodeWatermark(watermarkMs));
      for (const [key, record] of records) apply.put(key, record, true);
      apply.commitBatch({ index: apply.appliedIndex + 1, term: 1, timeMs });
    },
    /** All reads begin in this turn. */
    async check({ apply, reader }: Store): Promise<void> {
      const state = states[apply.appliedIndex]!;
      const keys = GIDS.map(historyKey);
      const text = (values: readonly (Uint8Array | undefined)[]) =>
        values.map((one) => one?.join());
      const expected = text(keys.map((key) => state.get(key)));
      const pairs = indexPairsOf(state, HISTORY_INDEXES).toSorted(byKey);
      const from = pick(pairs.length);
      const page = { gte: pairs[from]?.[0] ?? '\xfb', lt: '\xff', limit: 1 + pick(9) };
      expect(text(keys.map((key) => apply.get(key)))).toEqual(expected);
      const [all, some, values] = await Promise.all([
        reader.range({ ...HISTORY_INDEXES, limit: 1_000 }),
        reader.range(page),
        Promise.all(keys.map((key) => reader.get(key))),
      ]);
      expect(text(values)).toEqual(expected);
      expect(hex(all)).toEqual(hex(pairs));
      expect(hex(some)).toEqual(hex(pairs.slice(from, from + page.limit)));
    },
  };
}

async function filled(seed = 1, length = 12) {
  const node = new StoreFixture(seed, CONFIG);
  const log = script(seed, 60);
  const store = await node.open();
  for (let at = 0; at < length; at += 1) {
    log.applyNext(store);
    await store.flush();
  }
  await settle();
  return { node, store, log };
}

it.each([1, 2, 3])(
  'reads equal a map at every moment of flushes and merges (seed %i)',
  async (seed) => {
    const random = seededRandom(seed);
    const { node, store, log } = await filled(seed, 0);
    for (let at = 0; at < 60; at += 1) {
      log.applyNext(store);
      if (random.next() < 0.6) void store.flush();
      for (let turns = Math.floor(random.next() * 120); turns > 0; turns -= 1)
        await Promise.resolve();
      await log.check(store);
    }
    await store.close();
    await log.check(await node.open());
    expect([node.fatals, node.damaged]).toEqual([[], []]);
  },
);

describe.each(['a power cut', 'kill -9', 'a full disk'])(
  'after %s at any operation on a file',
  (fault) => {
    it('HF1, HF2: the state is that of a flush, goes on, and leaves no stray file', async () => {
      for (let number = 1; ; number += 1) {
        const random = seededRandom(number);
        const { node, store, log } = await filled(5, 0);
        const isHit = () => node.files.operations >= number;
        const stop = () => {
          const half = () => random.next() < 0.5;
          if (fault === 'a power cut') node.crash({ keepSector: half, keepNames: half });
          else node.kill();
        };
        node.files.failWhen((operation) => operation.number >= number, 'ENOSPC');
        if (fault !== 'a full disk')
          node.files.onOperation = (one) => one.number === number && stop();
        for (let at = 0; at < 10 && !isHit(); at += 1) {
          log.applyNext(store);
          void store.flush();
          await settle();
        }
        if (!isHit()) {
          expect(number).toBeGreaterThan(40);
          return;
        }
        node.files.onOperation = undefined;
        stop();
        const reopened = await node.open();
        await log.check(reopened);
        for (let at = 0; at < 3; at += 1) log.applyNext(reopened);
        await reopened.flush();
        await log.check(reopened);
        await settle();
        // It adds no file, so no merge begins, and it deletes the inputs of the last one.
        reopened.apply.commitBatch({ index: reopened.appliedIndex + 1, term: 1, timeMs: 0 });
        await reopened.flush();
        await settle();
        expect(node.files.paths().toSorted()).toEqual(reopened.historyPaths().toSorted());
        expect(node.damaged).toEqual([]);
      }
    });
  },
);

it('HF3: the watermark deletes whole files, but only once it is flushed', async () => {
  const { node, store, log } = await filled();
  store.apply.put(WATERMARK_KEY, encodeWatermark(1_000_000));
  store.apply.commitBatch({ index: 13, term: 1, timeMs: 1_000_000 });
  expect(await store.reader.range({ ...HISTORY_INDEXES, limit: 1 })).toEqual([]);
  node.crash();
  const reopened = await node.open();
  await log.check(reopened);
  reopened.apply.put(WATERMARK_KEY, encodeWatermark(1_000_000));
  reopened.apply.commitBatch({ index: 13, term: 1, timeMs: 1_000_000 });
  await reopened.flush();
  await settle();
  expect([reopened.metrics().history.fileCount, node.files.paths()]).toEqual([0, []]);
});

it('HF4: a snapshot has the history of its index, although its files are merged and dropped meanwhile', async () => {
  const { store, log } = await filled();
  const image = await store.snapshot();
  for (let at = 0; at < 30; at += 1) {
    log.applyNext(store);
    await store.flush();
  }
  const other = await new StoreFixture(2, CONFIG).open();
  await other.install(image.meta, await other.receive(image.meta, image.chunks()));
  await image.close();
  expect(other.appliedIndex).toBe(12);
  for (let at = 0; at < 10; at += 1) {
    await log.check(other);
    log.applyNext(other);
  }
});

it('a damaged file is not sent, and the sender keeps its state', async () => {
  const { node, store } = await filled();
  node.files.flipBit(store.historyPaths()[0]!, 7, 1);
  const image = await store.snapshot();
  const receiver = new StoreFixture(2, CONFIG);
  const received = (await receiver.open()).receive(image.meta, image.chunks());
  await expect(received).rejects.toMatchObject({ code: 'HISTORY_DAMAGED' });
  expect([node.damaged, store.historyDamage().length]).toEqual([[], 1]);
});

it('a receiver notices that its disk has changed what it wrote', async () => {
  const image = await (await filled()).store.snapshot();
  const receiver = new StoreFixture(2, CONFIG);
  receiver.files.onOperation = ({ kind, path }) =>
    kind === 'datasync' && receiver.files.flipBit(path, 7, 1);
  const received = (await receiver.open()).receive(image.meta, image.chunks());
  await expect(received).rejects.toMatchObject({ code: 'SNAPSHOT_DAMAGED' });
});

it('a range is cut at its bytes', async () => {
  const { store } = await filled();
  const page: readonly Pair[] = await store.reader.range({
    ...HISTORY_INDEXES,
    limit: 99,
    bytesMax: 100,
  });
  expect(page).toHaveLength(2);
});

it('every file is closed once it is merged, dropped or the store closes', async () => {
  const { node, store, log } = await filled(1, 0);
  const open = node.files.open.bind(node.files);
  let openCount = 0;
  node.files.open = async (...given) => {
    const handle = await open(...given);
    openCount += 1;
    const close = (): Promise<void> => {
      openCount -= 1;
      return handle.close();
    };
    return { ...handle, close };
  };
  for (let at = 0; at < 30; at += 1) {
    log.applyNext(store);
    await store.flush();
    await log.check(store);
    await (await store.snapshot()).close();
  }
  await settle();
  expect(openCount).toBe(node.files.paths().length);
  await store.close();
  expect(openCount).toBe(0);
});

it('a missing generation is not created, and costs no other one', async () => {
  const { node, store, log } = await filled();
  await store.close();
  Object.assign(node, { generation: 2, logBaseIndex: 5 });
  for (let start = 0; start < 2; start += 1)
    expect(await node.tryOpen()).toMatchObject({ kind: 'stale', detail: 'it is missing' });
  node.generation = 1;
  await log.check(await node.open());
});
