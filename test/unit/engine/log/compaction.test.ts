// How the log gives up segments: compaction, installed snapshots, and a lack of space.

import { describe, expect, it } from 'vitest';
import type { SnapshotMeta } from '../../../../src/raft/index.ts';
import type { MemoryFiles } from '../../../support/memory-files.ts';
import {
  append,
  batch,
  CONFIG,
  DIRECTORY,
  entries,
  entry,
  formatted,
  hard,
  open,
  readAll,
  settle,
  summary,
} from './fixture.ts';
import { CONFIGURATION, reopened } from './log-fixtures.ts';

function meta(index: number, term: number): SnapshotMeta {
  return { index, term, timeMs: 1_000 + index, configuration: CONFIGURATION };
}

describe('compaction', () => {
  async function filled(files: MemoryFiles): ReturnType<typeof open> {
    const fixture = await open(files);
    for (let index = 1; index <= 60; index += 1) {
      await append(fixture.log, { entries: [entry(index, 1, 'x'.repeat(400))] });
    }
    return fixture;
  }

  it('drops whole segments behind a flush mark and keeps what is above', async () => {
    const files = await formatted();
    const { log } = await filled(files);
    const mark = { appliedIndex: 50, flushSeq: 7, digest: 0xfedc_ba98_7654_3210n };
    await append(log, { hardState: hard(1, 3) });
    await log.flushMark(mark);
    const base = await log.compact(40);
    expect(base.index).toBeGreaterThan(20);
    expect(base.index).toBeLessThanOrEqual(40);
    expect(await log.read(base.index, 61, 100)).toEqual([]);
    const { opened, log: again, marks } = await reopened(files);
    expect(opened.recovered.base).toEqual(meta(base.index, 1));
    expect(opened.recovered.hardState).toEqual(hard(1, 3));
    expect(marks.flushMark).toEqual(mark);
    expect(summary(await readAll(again))).toEqual(
      summary(entries(base.index + 1, 60, 1, 'x'.repeat(400))),
    );
    await settle();
    expect(files.paths().filter((path) => path.includes('segment-'))).toHaveLength(
      again.stats().segments + 2,
    );
  });

  it('does not disturb a read that has begun, over however many files', async () => {
    const files = await formatted();
    const { log } = await filled(files);
    await log.flushMark({ appliedIndex: 60, flushSeq: 1, digest: 1n });
    let continueInNewSegment = (): void => undefined;
    files.slowReads = new Promise((resolve) => (continueInNewSegment = resolve));
    const reading = log.read(1, 51, 1_000_000);
    await log.compact(50);
    expect(await log.read(1, 51, 100)).toEqual([]);
    continueInNewSegment();
    expect(summary(await reading)).toEqual(summary(entries(1, 50, 1, 'x'.repeat(400))));
  });

  it('LG3: above the flush mark is a broken invariant', async () => {
    const { log, fatal } = await filled(await formatted());
    await log.flushMark({ appliedIndex: 30, flushSeq: 1, digest: 1n });
    void log.compact(31);
    await settle();
    expect(fatal[0]?.error.message).toContain('compaction to 31');
  });

  it('does not begin at a base that a truncation has made void', async () => {
    const files = await formatted();
    const { log } = await filled(files);
    await append(log, { truncateFrom: 5, entries: entries(5, 60, 2, 'w'.repeat(20)) });
    await log.flushMark({ appliedIndex: 60, flushSeq: 1, digest: 1n });
    const base = await log.compact(60);
    expect(base.index).toBeLessThan(5);
    const { opened, log: again } = await reopened(files);
    expect(opened.recovering).toBeUndefined();
    expect((await readAll(again)).at(-1)).toMatchObject({ index: 60, term: 2 });
  });

  it('of a flush beyond the durable log is a broken invariant', async () => {
    const { log, fatal } = await open(await formatted());
    void log.flushMark({ appliedIndex: 1, flushSeq: 1, digest: 1n });
    await settle();
    expect(fatal).toHaveLength(1);
  });
});

describe('an installed snapshot', () => {
  it('keeps the suffix when its last entry is in the log', async () => {
    const files = await formatted();
    const { log } = await open(files);
    await append(log, { entries: entries(1, 8) });
    await log.installed(meta(5, 1), 2);
    expect(log.opened().recovered).toMatchObject({ base: meta(5, 1), lastIndex: 8 });
    const { opened, marks, log: again } = await reopened(files);
    expect(opened.recovered).toMatchObject({ base: meta(5, 1), lastIndex: 8 });
    expect(marks).toMatchObject({ generation: 2, installed: { meta: meta(5, 1), generation: 2 } });
    expect(summary(await readAll(again))).toEqual(summary(entries(6, 8)));
    expect(summary(opened.recovered.tail)).toEqual(summary(entries(6, 8)));
  });

  it('drops the whole log when its last entry is not in it', async () => {
    for (const snapshot of [meta(5, 4), meta(20, 4)]) {
      const files = await formatted();
      const { log } = await open(files);
      await append(log, { entries: entries(1, 8) });
      await log.installed(snapshot, 3);
      const next = snapshot.index + 1;
      await append(log, { entries: entries(next, next + 1, 4) });
      const { opened, marks, log: again } = await reopened(files);
      expect(opened.recovered).toMatchObject({ base: snapshot, lastIndex: next + 1 });
      expect(marks.generation).toBe(3);
      expect(summary(await readAll(again))).toEqual(summary(entries(next, next + 1, 4)));
      expect(summary(opened.recovered.tail)).toEqual(summary(entries(next, next + 1, 4)));
    }
  });
});

describe('space', () => {
  it('below the floor closes admission, and work goes on', async () => {
    const config = { ...CONFIG, freeSpaceFloorBytes: 100_000 };
    const files = await formatted();
    const { log, clock } = await open(files, config);
    await settle();
    expect(log.admissionOpen()).toBe(true);
    files.capacityBytes = 100_000;
    clock.advance(1_000);
    await settle();
    expect(log.admissionOpen()).toBe(false);
    await append(log, { entries: entries(1, 1) });
    files.capacityBytes = Number.POSITIVE_INFINITY;
    clock.advance(1_000);
    await settle();
    expect(log.admissionOpen()).toBe(true);
  });

  it('without a segment ahead closes admission; it opens again when one can be made', async () => {
    const files = await formatted();
    const { log, clock, fatal } = await open(files);
    await settle();
    files.failWhen((operation) => operation.kind === 'create', 'ENOSPC');
    let index = 0;
    while (log.stats().segmentsAhead > 0) {
      index += 1;
      await append(log, { entries: [entry(index, 1, 'x'.repeat(3_000))] });
    }
    expect(log.admissionOpen()).toBe(false);
    expect(fatal).toEqual([]);
    files.failWhen(() => false, 'EIO');
    clock.advance(1_000);
    await settle();
    expect(log.admissionOpen()).toBe(true);
  });

  it('leaves admission open while the next segment is only slow to be made', async () => {
    const files = await formatted();
    const { log } = await open(files);
    await settle();
    let release = (): void => undefined;
    const slow = new Promise<void>((resolve) => (release = resolve));
    const openNow = files.open.bind(files);
    files.open = async (path, mode) => {
      if (mode === 'create') await slow;
      return openNow(path, mode);
    };
    let index = 0;
    while (log.stats().segmentsAhead > 0) {
      index += 1;
      await append(log, { entries: [entry(index, 1, 'x'.repeat(3_000))] });
    }
    expect([log.admissionOpen(), log.isPreallocating()]).toEqual([true, true]);
    release();
    await settle();
    expect([log.admissionOpen(), log.isPreallocating()]).toEqual([true, false]);
  });

  it('that is gone altogether ends the process with exit code 75', async () => {
    const files = await formatted();
    const { log, fatal } = await open(files);
    await settle();
    files.failWhen((operation) => operation.kind === 'create', 'ENOSPC');
    for (let index = 1; fatal.length === 0 && index < 100; index += 1) {
      log.append(batch({ entries: [entry(index, 1, 'x'.repeat(3_000))] }), () => undefined);
      await settle();
    }
    expect(fatal[0]?.context).toMatchObject({ exitCode: 75, code: 'ENOSPC' });
    expect(log.admissionOpen()).toBe(false);
  });

  it('is held back in a ballast, given free at open on a full disk', async () => {
    const config = { ...CONFIG, freeSpaceFloorBytes: 10_000, ballastBytes: 20_000 };
    const files = await formatted();
    const { clock } = await open(files, config);
    await settle();
    clock.advance(1_000);
    await settle();
    expect(files.content(`${DIRECTORY}/ballast`)).toHaveLength(20_000);
    files.crash();
    files.capacityBytes = 30_000;
    const { opened } = await open(files, config);
    expect(opened.bootId).toBe(2);
    expect(files.paths()).not.toContain(`${DIRECTORY}/ballast`);
  });
});
