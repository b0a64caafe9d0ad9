// Merges keep the files and the rewrites few, under any load (merge-policy.ts MP1, MP2).

import fc from 'fast-check';
import { expect, it } from 'vitest';
import { DEFAULT_HISTORY_CONFIG } from '../../../../src/engine/history/index.ts';
import {
  BACKLOG_MAX,
  bucketEndMs,
  chooseMerge,
  type Mergeable,
} from '../../../../src/engine/history/merge-policy.ts';

const DAY_MS = 86_400_000;
const { fileTransactionsMax, fileSpanMs } = DEFAULT_HISTORY_CONFIG;
const SERIES_MAX = 10;

/** As the manual states it. */
function filesMaxOf(files: readonly Mergeable[], nowMs: number): number {
  const total = files.reduce((sum, { index }) => sum + index.transactionCount, 0);
  const ends = files.map(({ index }) =>
    bucketEndMs(index.lastExpiryMs, nowMs, DEFAULT_HISTORY_CONFIG),
  );
  return BACKLOG_MAX + SERIES_MAX * new Set(ends).size + (2 * total) / fileTransactionsMax;
}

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
      index: { transactionCount, firstExpiryMs, lastExpiryMs, blockCount: transactionCount / 50 },
    });
    counts.spanMsMax = Math.max(counts.spanMsMax, lastExpiryMs - firstExpiryMs);
  };
  for (let nowMs = 0; nowMs < steps * stepMs; nowMs += stepMs) {
    for (const [count, expiryMs] of streams.map((stream) => stream(nowMs))) {
      if (count > 0) add(count, expiryMs, expiryMs + 999);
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
    if (files.length > filesMaxOf(files, nowMs)) throw new Error(`${files.length} files`);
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

it.each([8, 10, 20, 30, 60])('a batch every %i s does not stop the merges', (periodS) => {
  const load = (nowMs: number) => (nowMs % (1_000 * periodS) === 0 ? 305 : 5);
  const { filesMax } = merged(4_000, 1_000, [(nowMs) => [load(nowMs), nowMs + 7 * DAY_MS]]);
  expect(filesMax).toBeLessThan(30);
});

it('any load leaves a bounded number of files, and rewrites each transaction a few times', () => {
  const size = fc.oneof(
    fc.nat(5),
    fc.nat(400),
    fc.nat(14).map((power) => 2 ** power),
  );
  const stream = fc.record({
    sizes: fc.array(size, { minLength: 1, maxLength: 40 }),
    retentionMs: fc.constantFrom(DAY_MS, 7 * DAY_MS, 400 * DAY_MS),
    // An import brings expiries in any order.
    strideMs: fc.constantFrom(0, 0, 1_234_567),
  });
  const load = fc.tuple(
    fc.constantFrom(1_000, 60_000, 1_800_000),
    fc.array(stream, { minLength: 1, maxLength: 3 }),
  );
  const property = fc.property(load, ([stepMs, streams]) => {
    const { added, rewritten } = merged(
      300,
      stepMs,
      streams.map(({ sizes, retentionMs, strideMs }) => (nowMs) => {
        const step = nowMs / stepMs;
        return [sizes[step % sizes.length]!, nowMs + retentionMs - ((step * strideMs) % DAY_MS)];
      }),
    );
    expect(rewritten).toBeLessThanOrEqual(15 * added);
  });
  fc.assert(property, { numRuns: 40 });
});

it('a retention of ten years has under 300 buckets, and they only split as time passes', () => {
  const endsAt = (nowMs: number): number[] => {
    const ends = [bucketEndMs(DAY_MS, nowMs, DEFAULT_HISTORY_CONFIG)];
    while (ends.at(-1)! < 3_650 * DAY_MS)
      ends.push(bucketEndMs(ends.at(-1)!, nowMs, DEFAULT_HISTORY_CONFIG));
    return ends;
  };
  const [before, after] = [endsAt(0), endsAt(DAY_MS - fileSpanMs)];
  expect(before.length).toBeLessThan(300);
  expect(after).toEqual(expect.arrayContaining(before.slice(0, -1)));
});

it('a merge that does not fit on the disk does not hold up a smaller one', () => {
  const file = (number: number, transactionCount: number, lastExpiryMs: number): Mergeable => ({
    entry: { number, bytes: 200 * transactionCount },
    index: { transactionCount, firstExpiryMs: lastExpiryMs, lastExpiryMs, blockCount: 3 },
  });
  const large = Array.from({ length: 12 }, (_, at) => file(at, 10_000, 1));
  const small = Array.from({ length: 10 }, (_, at) => file(20 + at, 10, DAY_MS));
  expect(chooseMerge([...large, ...small], 0, DEFAULT_HISTORY_CONFIG, 100_000)).toEqual(small);
});

it('large records that compress well fill a file by their blocks', () => {
  const files = Array.from({ length: 12 }, (_, number) => ({
    entry: { number, bytes: 1_000_000 },
    index: { transactionCount: 10_000, firstExpiryMs: 1, lastExpiryMs: 1, blockCount: 10_100 },
  }));
  expect(chooseMerge(files, 0, DEFAULT_HISTORY_CONFIG)).toHaveLength(3);
});
