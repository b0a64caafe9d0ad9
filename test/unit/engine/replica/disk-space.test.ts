// What a node does by itself as its disk gets fuller.

import { describe, expect, it } from 'vitest';
import type { LogConfig } from '../../../../src/engine/log/index.ts';
import { manageDiskSpace } from '../../../../src/engine/replica/disk-space.ts';
import { REBUILD_MARKER, setMarker } from '../../../../src/engine/replica/markers.ts';
import type { Storage } from '../../../../src/engine/replica/open-storage.ts';
import { SILENT } from '../../../support/raft-memory.ts';
import { append, DIRECTORY, entries, formatted } from '../log/fixture.ts';
import { apply, StorageFixture } from './storage-fixture.ts';

const FLOOR_BYTES = 50_000;
const FEW_CHECKS_MS = 4_000;
/** Each takes a segment. */
const ENTRIES = entries(1, 12, 1, 'x'.repeat(5_000));

async function twelveSegments(flushedIndex: number, config: Partial<LogConfig> = {}) {
  const node = new StorageFixture(await formatted(), {
    freeSpaceFloorBytes: FLOOR_BYTES,
    ...config,
  });
  node.files.capacityBytes = 1_000_000;
  const storage = await node.open();
  for (const one of ENTRIES) await node.of(append(storage.log, { entries: [one] }));
  apply(storage, ENTRIES.slice(0, flushedIndex));
  await node.clock.advance(FEW_CHECKS_MS);
  return { node, storage, log: storage.log };
}

async function leaveFree({ files, clock }: StorageFixture, bytes: number): Promise<void> {
  files.capacityBytes += bytes - (await files.freeBytes());
  await clock.advance(FEW_CHECKS_MS);
}

async function tidy(node: StorageFixture, storage: Storage): Promise<void> {
  manageDiskSpace(storage, node.config.store, (index) => storage.log.compact(index), SILENT);
  await node.clock.advance(FEW_CHECKS_MS);
}

describe('the tail of the log', () => {
  it.each([
    ['is kept while it is within its bytes', 100_000, 12, 1],
    ['is cut to its bytes, in whole files', 20_000, 12, 9],
    ['RA2: keeps what the state on disk lacks', 0, 3, 4],
  ])('%s', async (_name, trailingBytesMax, flushedIndex, firstIndex) => {
    const { node, storage, log } = await twelveSegments(flushedIndex, { trailingBytesMax });
    await tidy(node, storage);
    expect(log.stats().firstIndex).toBe(firstIndex);
  });

  it('is kept for a state that is being rebuilt from it', async () => {
    const { node, storage } = await twelveSegments(12, { trailingBytesMax: 0 });
    await node.close(storage);
    await setMarker(node.files, DIRECTORY, REBUILD_MARKER);
    const again = await node.open();
    await tidy(node, again);
    expect(again.log.stats().firstIndex).toBe(1);
  });
});

describe('a node below its floor', () => {
  it.each([
    ['flushes, deletes its tail', 0, FLOOR_BYTES - 1, true],
    ['that cannot flush deletes what was flushed before', 5, 0, true],
    ['that has nothing else to delete gives up its ballast', 0, 0, false],
  ])('%s, and admits work again', async (_name, flushedIndex, freeBytes, hasBallast) => {
    const { node, storage, log } = await twelveSegments(flushedIndex, { ballastBytes: 45_000 });
    await leaveFree(node, freeBytes);
    expect(log.admissionOpen()).toBe(false);
    apply(storage, ENTRIES.slice(flushedIndex));
    await tidy(node, storage);
    expect(storage.store.flushedIndex).toBe(12);
    expect(log.stats().segments).toBeLessThanOrEqual(2);
    expect(log.admissionOpen()).toBe(true);
    expect(node.files.paths().includes(`${DIRECTORY}/ballast`)).toBe(hasBallast);
  });

  it('keeps its ballast for the next start if a flush would not fit without it either', async () => {
    const { node, storage } = await twelveSegments(0, { ballastBytes: 45_000 });
    await leaveFree(node, 0);
    storage.store.apply.put('\x01large', new Uint8Array(30_000));
    apply(storage, ENTRIES);
    await tidy(node, storage);
    expect(node.files.paths()).toContain(`${DIRECTORY}/ballast`);
  });

  it('begins no flush that does not fit', async () => {
    const { node, storage } = await twelveSegments(0);
    await leaveFree(node, 20_000);
    storage.store.apply.put('\x01large', new Uint8Array(10_000));
    apply(storage, ENTRIES);
    expect(await node.of(storage.store.flush())).toBe(false);
  });
});

describe('a node that has no room to open its state', () => {
  it('deletes the tail of its log, and starts', async () => {
    const { node, storage, log } = await twelveSegments(12);
    await log.compact(1);
    await node.close(storage);
    await leaveFree(node, 0);
    const { store, opened } = await node.open();
    expect([store.appliedIndex, opened.recovered.base.index]).toEqual([12, 10]);
  });

  it('keeps a log from which the state could still be rebuilt', async () => {
    const { node, storage } = await twelveSegments(12);
    await node.close(storage);
    await leaveFree(node, 0);
    const before = node.files.paths();
    await expect(node.open()).rejects.toMatchObject({ code: 'STATE_NO_SPACE' });
    expect(node.files.paths()).toEqual(before);
  });
});
