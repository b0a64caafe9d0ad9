// A bug in the store, the history or a caller ends the process before anything wrong is stored, and
// is never mistaken for disk damage.

import { afterEach, expect, it, vi } from 'vitest';
import { FileWriter } from '../../../../src/engine/history/file-writer.ts';
import { EMPTY_MANIFEST, History, HistoryFolder } from '../../../../src/engine/history/index.ts';
import { encodeWatermark, isKeyByGid, WATERMARK_KEY } from '../../../../src/engine/state/index.ts';
import { InvariantViolation } from '../../../../src/raft/index.ts';
import { MemoryFiles } from '../../../support/memory-files.ts';
import { recordOf, TINY } from '../history/fixtures.ts';
import { applyEntry, bytes, CONFIGURATION, SMALL_CONFIG, StoreFixture, settle } from './harness.ts';

afterEach(() => vi.restoreAllMocks());

function expectStopped({ fatals, damaged }: StoreFixture, message: string): void {
  expect(fatals.map(({ error }) => error)).toEqual([expect.any(InvariantViolation)]);
  expect(fatals[0]?.error.message).toContain(message);
  expect(damaged).toEqual([]);
}

it('AS1: an entry that is left half applied is never flushed', async () => {
  const node = new StoreFixture(1);
  const store = await node.open();
  await applyEntry(store, 1, [['a', '1']]);
  store.apply.put('b', bytes('2'));
  expect(await store.flush()).toBe(false);
  expectStopped(node, 'between entries');
  node.kill();
  expect((await node.open()).appliedIndex).toBe(0);
});

it('a watermark that goes back is never flushed', async () => {
  const node = new StoreFixture(1);
  const store = await node.open();
  for (const [at, watermarkMs] of [200, 100].entries()) {
    store.apply.put(WATERMARK_KEY, encodeWatermark(watermarkMs));
    await applyEntry(store, at + 1, []);
    await store.flush();
  }
  expectStopped(node, 'watermark');
  node.kill();
  expect((await node.open()).appliedIndex).toBe(1);
});

it('ST2: the current generation is not installed over itself, which would delete it', async () => {
  const node = new StoreFixture(1);
  const store = await node.open();
  await applyEntry(store, 1, [['a', '1']]);
  await store.flush();
  const meta = { index: 1, term: 1, timeMs: 10, configuration: CONFIGURATION };
  await expect(store.install(meta, store.generation)).rejects.toThrow(InvariantViolation);
});

it('a merge that loses transactions ends the process, and replaces no file', async () => {
  const node = new StoreFixture(1, { ...SMALL_CONFIG, history: TINY });
  const store = await node.open();
  const flushRecord = async (index: number): Promise<void> => {
    store.apply.put(...recordOf(`g${index}`, 400));
    await applyEntry(store, index, []);
    await store.flush();
  };
  // The bug: gids are dropped from the start of the first merge, which measures the free space.
  vi.spyOn(node.files, 'freeBytes').mockImplementation(async () => {
    const add = Reflect.get(FileWriter.prototype, 'add');
    vi.spyOn(FileWriter.prototype, 'add').mockImplementation(function (
      this: FileWriter,
      key,
      value,
    ) {
      if (!isKeyByGid(key)) add.call(this, key, value);
    });
    return Number.MAX_SAFE_INTEGER;
  });
  for (let index = 1; index <= TINY.mergeCount; index += 1) await flushRecord(index);
  await settle();
  expectStopped(node, 'a merge keeps');
  expect(store.metrics().history).toMatchObject({
    transactionCount: TINY.mergeCount,
    damagedFileCount: 0,
  });
});

it('HF2: a history file that is in use is not deleted', async () => {
  const files = new MemoryFiles();
  const history = await History.open(new HistoryFolder(files, 'd', [], TINY), EMPTY_MANIFEST);
  await history.stage([recordOf('g', 400)], 0, () => Promise.resolve());
  history.commit(history.manifest(0));
  history.replace(history.files, history.files[0]!);
  await expect(history.deleteRetired(EMPTY_MANIFEST)).rejects.toThrow(InvariantViolation);
  expect(files.paths()).toHaveLength(1);
});
