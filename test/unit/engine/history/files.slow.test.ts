// A history file gives what was written or an error.

import { expect, it } from 'vitest';
import { KeyHash } from '../../../../src/base/key-hash.ts';
import { addToBloom, mayBeInBloom, newBloom } from '../../../../src/engine/history/bloom.ts';
import {
  EMPTY_MANIFEST,
  History,
  HistoryDamage,
  HistoryFolder,
  piecesOf,
} from '../../../../src/engine/history/index.ts';
import { HISTORY_INDEXES } from '../../../../src/engine/state/index.ts';
import { MemoryFiles } from '../../../support/memory-files.ts';
import { hex, recordOf, TINY } from './fixtures.ts';

const ALL = { ...HISTORY_INDEXES, limit: 1_000 };

async function written(count: number, config = TINY) {
  const files = new MemoryFiles();
  const folder = () => new HistoryFolder(files, 'd', [], config);
  const history = await History.open(folder(), EMPTY_MANIFEST);
  const records = Array.from({ length: count }, (_, at) => recordOf(`g${at}`, 1_000 + at));
  await history.stage(records, 0, () => Promise.resolve());
  const manifest = history.manifest(0);
  history.commit(manifest);
  return { files, history, records, reopen: () => History.open(folder(), manifest) };
}

it('a flipped bit in any byte is noticed, and never gives a record that is wrong or absent', async () => {
  const { files, history, records, reopen } = await written(6);
  const expected = hex(await history.range(ALL, 0));
  const path = files.paths()[0]!;
  for (let at = 0; at < files.content(path).length; at += 1) {
    files.flipBit(path, at, at % 8);
    const opened = await reopen();
    if (at < history.files[0]!.entry.indexOffset)
      await expect(opened.range(ALL, 0)).rejects.toThrow(HistoryDamage);
    else expect(hex(await opened.range(ALL, 0))).toEqual(expected);
    expect(opened.damaged).toHaveLength(1);
    for (const [key, record] of records) {
      const found = await opened.get(key, 0).catch((error: unknown) => error);
      if (!(found instanceof HistoryDamage))
        expect(hex([[key, found as Uint8Array]])).toEqual(hex([[key, record]]));
    }
    const copy = async () => {
      for await (const [, piece] of piecesOf(history.files, 100))
        expect(piece.length).toBeGreaterThan(0);
    };
    await expect(copy()).rejects.toThrow(HistoryDamage);
    files.flipBit(path, at, at % 8);
  }
  expect(hex(await (await reopen()).range(ALL, 0))).toEqual(expected);
});

it('an intact block in the place of another is damage', async () => {
  const { files, history, records } = await written(9, { ...TINY, blockBytes: 1 });
  const { index, path } = history.files[0]!;
  const [from, to, end] = [9, 10, 11].map((block) => index.offsetOf(block)) as [
    number,
    number,
    number,
  ];
  expect(to - from).toBe(end - to);
  files.corrupt(path, (bytes) => bytes.copyWithin(from, to, end));
  expect(() => history.getSync(records[0]![0], 0)).toThrow('not those of the index');
});

it('a new gid reads no block, and a page of the listing reads only its own', async () => {
  const { files, history } = await written(400);
  let readCount = 0;
  files.onOperation = () => (readCount += 1);
  for (let at = 0; at < 100; at += 1)
    expect(await history.get(recordOf(`new${at}`, 1)[0], 0)).toBeUndefined();
  expect(await history.range({ gte: '\xfd\x03\x04', lt: '\xfd\x03\x05', limit: 5 }, 0)).toEqual([]);
  expect(readCount).toBe(0);
  expect(await history.range({ ...ALL, limit: 2 }, 0)).toHaveLength(2);
  expect([history.files.length, readCount]).toEqual([10, 1]);
});

it('the stored filter never changes, and rarely takes a new gid for a known one', () => {
  const hash = new KeyHash();
  const of = (gid: string): KeyHash => {
    hash.take(gid);
    return hash;
  };
  const one = newBloom(1);
  addToBloom(one, of('transfer-1'));
  expect(Buffer.from(one).toString('hex')).toMatchInlineSnapshot(
    `"00000040000000000000000000800040000000000020000000001000000001000000000200000000001000082000000000000000000000000000000000000000"`,
  );
  const bloom = newBloom(20_000);
  for (let at = 0; at < 20_000; at += 1) addToBloom(bloom, of(`order-${at}`));
  const positives = Array.from({ length: 200_000 }, (_, at) =>
    mayBeInBloom(bloom, of(`order-${at}`)),
  );
  expect(positives.slice(0, 20_000).every(Boolean)).toBe(true);
  expect(positives.slice(20_000).filter(Boolean).length).toBeLessThan(40);
});

it('P8: a huge record costs its neighbours nothing, is not inflated, and is read one at a time', async () => {
  const files = new MemoryFiles();
  const history = await History.open(new HistoryFolder(files, 'd', [], TINY), EMPTY_MANIFEST);
  const sizes = [0, 20_000, 0, 20_000, 1_000];
  const records = sizes.map((size, at) => recordOf(`g${at}`, 1_000 + at, size));
  await history.stage(records, 0, () => Promise.resolve());
  history.commit(history.manifest(0));
  const file = history.files[0]!;
  const isHuge = (block: number): boolean => file.index.bytesOf(block) > 20_000;
  expect(sizes.map((_, block) => isHuge(block))).toEqual([false, true, false, true, false]);
  expect(file.index.bytesOf(4)).toBeLessThan(200);
  expect([0, 1, 2].map((block) => file.index.chunkEnd(block, TINY.ioChunkBytes))).toEqual([
    1, 2, 3,
  ]);
  const read = file.read.bind(file);
  const huge = { count: 0, countMax: 0 };
  file.read = (from, to) => {
    huge.count += Number(isHuge(from));
    huge.countMax = Math.max(huge.countMax, huge.count);
    return read(from, to).finally(() => (huge.count -= Number(isHuge(from))));
  };
  const found = await Promise.all(records.map(([key]) => history.get(key, 0)));
  expect(hex(records.map(([key], at) => [key, found[at]!]))).toEqual(hex(records));
  expect(huge.countMax).toBe(1);
});
