// The combined filter never hides a stored gid (gid-filter.ts GF1), and spares a new one the files.

import fc from 'fast-check';
import { expect, it } from 'vitest';
import type { HistoryFile } from '../../../../src/engine/history/history-file.ts';
import {
  EMPTY_MANIFEST,
  History,
  HistoryDamage,
  HistoryFolder,
  type Pair,
} from '../../../../src/engine/history/index.ts';
import { mergeInto } from '../../../../src/engine/history/merge.ts';
import { expiryOfValue, historyKey } from '../../../../src/engine/state/index.ts';
import { MemoryFiles } from '../../../support/memory-files.ts';
import { recordOf, TINY } from './fixtures.ts';

const pause = (): Promise<void> => Promise.resolve();
const never = (): boolean => false;

async function empty() {
  const files = new MemoryFiles();
  const history = await History.open(new HistoryFolder(files, 'd', [], TINY), EMPTY_MANIFEST);
  const records: Pair[] = [];
  let watermarkMs = 0;
  let fileCount = 0;
  return {
    files,
    history,
    /** Its records expire a second after those of the file before. */
    async addFile(count: number): Promise<void> {
      fileCount += 1;
      const added = Array.from({ length: count }, (_, at) =>
        recordOf(`g${records.length + at}`, 1_000 * fileCount + at),
      );
      await history.stage(added, 0, pause);
      history.commit(history.manifest(watermarkMs));
      records.push(...added);
    },
    /** All but the newest `keptCount` files that were added. */
    expire(keptCount: number): void {
      watermarkMs = Math.max(watermarkMs, 1_000 * (fileCount - keptCount) + 999);
      history.commit(history.manifest(watermarkMs));
    },
    async merge(inputs: readonly HistoryFile[]): Promise<void> {
      const output = await history.folder.write(100, (writer) =>
        mergeInto(writer, { inputs, watermarkMs, pause }, TINY),
      );
      history.replace(inputs, output);
    },
    async fill(): Promise<void> {
      while (await history.extendGidFilter(never));
    },
    hidden: (): readonly string[] =>
      records
        .filter(([key, record]) => expiryOfValue(record) > watermarkMs && !history.mayHave(key))
        .map(([key]) => key),
  };
}

async function filled(fileCount: number) {
  const world = await empty();
  for (let count = 0; count < fileCount; count += 1) await world.addFile(30);
  return world;
}

/** How many filters of files a new gid is checked against, on average. */
function probesOfNewGid(history: History): number {
  let count = 0;
  for (const { index } of history.files) {
    const { bloom } = index;
    const get = (): Uint8Array => {
      count += 1;
      return bloom;
    };
    Object.defineProperty(index, 'bloom', { get, configurable: true });
  }
  for (let at = 0; at < 2_000; at += 1) history.mayHave(historyKey(`new${at}`));
  return count / 2_000;
}

function filterBytes(history: History): number {
  return history.files.reduce(
    (rest, { index }) => rest - index.bytes,
    history.metrics().indexBytes,
  );
}

it('GF1: no stored gid is hidden, through flushes, merges, expiry and interrupted reads', async () => {
  const step = fc.tuple(
    fc.constantFrom('add', 'add', 'merge', 'expire', 'read', 'stop'),
    fc.nat(29),
  );
  const property = fc.asyncProperty(fc.array(step, { size: 'medium' }), async (steps) => {
    const world = await filled(7);
    const { history } = world;
    for (const [kind, number] of steps) {
      let count = 0;
      const isDue = (): boolean => {
        count += 1;
        return count > number % 4;
      };
      if (kind === 'add') await world.addFile(1 + number);
      if (kind === 'expire') world.expire(number);
      if (kind === 'merge' && history.files.length > 1)
        await world.merge(history.files.slice(number % (history.files.length - 1)).slice(0, 2));
      if (kind === 'stop') await history.extendGidFilter(isDue);
      if (kind === 'read') {
        await history.extendGidFilter(() => {
          if (isDue()) expect(world.hidden()).toEqual([]);
          return false;
        });
      }
      expect(world.hidden()).toEqual([]);
    }
  });
  await fc.assert(property, { numRuns: 40 });
});

it('GF1: a file whose gids cannot be read is still asked, and does not hold up the others', async () => {
  const world = await filled(20);
  const { path, index } = world.history.files[3]!;
  world.files.flipBit(path, index.offsetOf(index.seek('\xfc') + 1) + 7, 1);
  await expect(world.fill()).rejects.toThrow(HistoryDamage);
  await world.fill();
  expect(world.hidden()).toEqual([]);
  expect(probesOfNewGid(world.history)).toBeLessThan(1.5);
});

it('a new gid is checked against hardly any file, also after a merge', async () => {
  const world = await filled(100);
  expect(probesOfNewGid(world.history)).toBe(100);
  await world.fill();
  await world.merge(world.history.files.slice(0, 2));
  expect(probesOfNewGid(world.history)).toBeLessThan(1);
});

it('GF2, GF3: it stays sharp and small while gids come and expire, and shrinks with the history', async () => {
  const world = await filled(20);
  for (let round = 0; round < 100; round += 1) {
    await world.addFile(30);
    world.expire(20);
    await world.fill();
    expect(filterBytes(world.history)).toBeLessThanOrEqual(2 * 20 * 30 + 64);
  }
  expect(probesOfNewGid(world.history)).toBeLessThan(0.03 * 20);
  world.expire(2);
  await world.fill();
  expect(filterBytes(world.history)).toBeLessThanOrEqual(2 * 2 * 30 + 64);
});
