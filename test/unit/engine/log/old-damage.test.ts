// Damage in segments that could have been deleted costs nothing. Any other damage still costs the vote.

import { describe, expect, it } from 'vitest';
import type { SegmentedLog } from '../../../../src/engine/log/index.ts';
import { segmentName } from '../../../../src/engine/log/layout.ts';
import type { MemoryFiles } from '../../../support/memory-files.ts';
import {
  append,
  CONFIG,
  DIRECTORY,
  entry,
  formatted,
  hard,
  open,
  readAll,
  settle,
} from './fixture.ts';

const path = (sequence: number): string => `${DIRECTORY}/${segmentName(sequence)}`;
const flip = (files: MemoryFiles, sequence: number): void =>
  files.flipBit(path(sequence), 3_000, 0);
const flushed = (appliedIndex: number) => (log: SegmentedLog) =>
  log.flushMark({ appliedIndex, flushSeq: 1, digest: 1n });

/** Entry n lies in segment n. */
async function fiveSegments(finish: (log: SegmentedLog) => Promise<void>): Promise<MemoryFiles> {
  const files = await formatted();
  const { log } = await open(files);
  await append(log, { hardState: hard(2, 3) });
  for (let index = 1; index <= 5; index += 1) {
    await append(log, { entries: [entry(index, 1, 'x'.repeat(4_000))] });
  }
  await finish(log);
  expect(log.stats().segments).toBe(5);
  await log.close();
  return files;
}

async function expectWhole(files: MemoryFiles, index: number): Promise<void> {
  const { opened, log } = await open(files);
  expect(opened.recovering).toBeUndefined();
  expect(opened.recovered).toMatchObject({ base: { index }, lastIndex: 5, hardState: hard(2, 3) });
  expect(await readAll(log)).toHaveLength(5 - index);
  files.crash();
}

describe.each<[string, typeof flip]>([
  ['a flipped bit in an entry', flip],
  ['a flipped bit in a header', (files, sequence) => files.flipBit(path(sequence), 40, 0)],
  ['a lost file', (files, sequence) => files.lose(path(sequence))],
])('%s', (_name, harm) => {
  it('costs the vote if, and only if, the state needs one of the segments that are hit', async () => {
    const original = await fiveSegments(flushed(3));
    for (let subset = 1; subset < 32; subset += 1) {
      const files = original.clone();
      const hit = [1, 2, 3, 4, 5].filter((sequence) => (subset >> (sequence - 1)) % 2 === 1);
      for (const sequence of hit) harm(files, sequence);
      const newest = Math.max(...hit);
      if (newest > 3) {
        expect((await open(files)).opened.recovering, hit.join()).toBeDefined();
      } else {
        await expectWhole(files, newest);
        expect((await open(files)).said).toEqual([]);
      }
    }
  });
});

describe('damage in an old segment', () => {
  it('that is found when a slow follower asks is gone after the restart', async () => {
    const files = await fiveSegments(flushed(3));
    const { log, fatal } = await open(files);
    flip(files, 2);
    void log.read(2, 3, 1_000);
    await settle();
    expect(fatal).toMatchObject([{ error: { code: 'LOG_DAMAGED' } }]);
    files.crash();
    await expectWhole(files, 2);
    expect(files.paths()).toContain(`${path(2)}.damaged`);
  });

  it('costs none of the files before it, because the state may turn out to be damaged too', async () => {
    const files = await fiveSegments(flushed(4));
    flip(files, 4);
    await open(files, { ...CONFIG, damagedFilesMax: 1 });
    expect(files.paths().filter((name) => name.endsWith('.damaged'))).toHaveLength(4);
  });

  it('is left behind although the node crashes at any operation of the opening', async () => {
    const original = await fiveSegments(flushed(3));
    flip(original, 2);
    for (let nth = 1, isOpen = false; !isOpen; nth += 1) {
      const files = original.clone();
      files.failWhen(({ number }) => number >= nth, 'EIO');
      isOpen = (await open(files).catch(() => undefined)) !== undefined;
      files.crash();
      await expectWhole(files, 2);
    }
  });

  it('does not make the log begin behind an entry that was taken back', async () => {
    const files = await fiveSegments(async (log) => {
      await append(log, { truncateFrom: 2, entries: [entry(2, 2), entry(3, 2)] });
      await flushed(3)(log);
    });
    flip(files, 2);
    expect((await open(files)).opened.recovering).toBeDefined();
  });

  it('does not make the log begin behind an entry that a snapshot has made void', async () => {
    const files = await fiveSegments((log) =>
      log.installed({ ...log.opened().recovered.base, index: 2, term: 2 }, 1),
    );
    flip(files, 3);
    expect((await open(files)).opened.recovered).toMatchObject({ lastIndex: 2, recovering: true });
  });
});
