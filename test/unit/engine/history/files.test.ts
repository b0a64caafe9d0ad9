// A history file gives what was written or an error, and merges keep files and rewrites few.

import { expect, it } from 'vitest';
import { KeyHash } from '../../../../src/base/key-hash.ts';
import { addToBloom, mayBeInBloom, newBloom } from '../../../../src/engine/history/bloom.ts';
import {
  DEFAULT_HISTORY_CONFIG,
  EMPTY_MANIFEST,
  History,
  HistoryDamage,
  HistoryFolder,
  piecesOf,
} from '../../../../src/engine/history/index.ts';
import { chooseMerge, type Mergeable } from '../../../../src/engine/history/merge.ts';
import { HISTORY_INDEXES } from '../../../../src/engine/state/index.ts';
import { MemoryFiles } from '../../../helpers/memory-files.ts';
import { hex, recordOf, TINY } from './fixtures.ts';

const ALL = { ...HISTORY_INDEXES, limit: 1_000 };
const DAY_MS = 86_400_000;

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

it('a flipped bit in any byte is an error, never a record that is wrong or absent', async () => {
  const { files, history, records, reopen } = await written(6);
  const expected = hex(await history.range(ALL, 0));
  const path = files.paths()[0]!;
  for (let at = 0; at < files.content(path).length; at += 1) {
    files.flipBit(path, at, at % 8);
    const opened = await reopen().catch((error: unknown) => error);
    if (opened instanceof History) {
      await expect(opened.range(ALL, 0)).rejects.toThrow(HistoryDamage);
      for (const [key, record] of records) {
        const found = await opened.get(key, 0).catch((error: unknown) => error);
        if (!(found instanceof HistoryDamage))
          expect(hex([[key, found as Uint8Array]])).toEqual(hex([[key, record]]));
      }
    } else expect(opened).toBeInstanceOf(HistoryDamage);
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

/** One file a step for each stream, which names its expiry. */
function merged(
  steps: number,
  stepMs: number,
  streams: readonly ((nowMs: number) => readonly [number, number])[],
) {
  let files: Mergeable[] = [];
  let number = 0;
  const counts = { added: 0, rewritten: 0, filesMax: 0, spanMsMax: 0 };
  const add = (transactionCount: number, firstExpiryMs: number, lastExpiryMs: number) => {
    number += 1;
    files.push({
      entry: { number, bytes: 200 * transactionCount },
      index: { transactionCount, firstExpiryMs, lastExpiryMs },
    });
    counts.spanMsMax = Math.max(counts.spanMsMax, lastExpiryMs - firstExpiryMs);
  };
  for (let nowMs = 0; nowMs < steps * stepMs; nowMs += stepMs) {
    for (const [count, expiryMs] of streams.map((stream) => stream(nowMs))) {
      add(count, expiryMs, expiryMs + 999);
      counts.added += count;
    }
    for (;;) {
      const inputs = chooseMerge(files, nowMs, DEFAULT_HISTORY_CONFIG);
      if (inputs.length === 0) break;
      const indexes = inputs.map(({ index }) => index);
      const count = indexes.reduce((sum, { transactionCount }) => sum + transactionCount, 0);
      expect(count).toBeLessThanOrEqual(DEFAULT_HISTORY_CONFIG.fileTransactionsMax);
      const gone = new Set(inputs);
      files = files.filter((file) => !gone.has(file));
      add(
        count,
        Math.min(...indexes.map((one) => one.firstExpiryMs)),
        Math.max(...indexes.map((one) => one.lastExpiryMs)),
      );
      counts.rewritten += count;
    }
    files = files.filter(({ index }) => index.lastExpiryMs > nowMs);
    counts.filesMax = Math.max(counts.filesMax, files.length);
  }
  return { ...counts, rewrites: counts.rewritten / counts.added };
}

it('10 million transactions lie in few files, and each was rewritten less than three times', () => {
  const { filesMax, rewrites } = merged(2_000, 1_000, [(nowMs) => [5_000, nowMs + 7 * DAY_MS]]);
  expect(filesMax).toBeLessThan(60);
  expect(rewrites).toBeLessThan(3);
});

it('a migration beside new transactions does not rewrite its files again and again', () => {
  const { filesMax, rewrites } = merged(1_000, 1_000, [
    (nowMs) => [2_000, nowMs + 7 * DAY_MS],
    (nowMs) => [5_000, 2_000_000 + 100 * nowMs],
  ]);
  expect(filesMax).toBeLessThan(100);
  expect(rewrites).toBeLessThan(3.5);
});

it('a quiet cluster has few files too, and none outlives its first record by much', () => {
  const { filesMax, spanMsMax } = merged(3_000, 300_000, [(nowMs) => [1, nowMs + 7 * DAY_MS]]);
  expect(filesMax).toBeLessThan(60);
  expect(spanMsMax).toBeLessThanOrEqual((7 * DAY_MS) / 16);
});
