// A data directory on real files for each test, with ways to fill and damage it.

import { mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect } from 'vitest';
import type { Files, Identity } from '../../../../src/engine/log/index.ts';
import { formatDirectory, NodeFiles } from '../../../../src/engine/log/index.ts';
import { openStorage, type Storage } from '../../../../src/engine/replica/open-storage.ts';
import {
  DEFAULT_STORE_CONFIG,
  LevelKvOpener,
  type OrderedKv,
  type Store,
} from '../../../../src/engine/store/index.ts';
import type { Entry } from '../../../../src/raft/index.ts';
import { REAL_CLOCK } from '../../../support/real-clock.ts';

export const IDENTITY: Identity = {
  clusterId: 'cluster-a',
  nodeId: 1,
  birthId: 'birth-1',
  voters: [
    { nodeId: 1, birthId: 'birth-1' },
    { nodeId: 2, birthId: 'birth-2' },
    { nodeId: 3, birthId: 'birth-3' },
  ],
};
export const SEGMENT_BYTES = 16 * 1024;
const LOG = { segmentBytes: SEGMENT_BYTES, freeSpaceFloorBytes: 0, ballastBytes: 0, markIdleMs: 1 };
const STORE = { ...DEFAULT_STORE_CONFIG, flushIntervalMs: 60_000, scrubIntervalMs: 600_000 };

export let directory = '';
export const open: (() => Promise<void>)[] = [];

/** Each test file calls this, because a worker loads a module only once. */
export function freshDirectoryForEach(): void {
  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'assent-replica-'));
    await formatDirectory(new NodeFiles(), directory, IDENTITY, { segmentBytes: SEGMENT_BYTES });
  });
  afterEach(async () => {
    for (const close of open.splice(0)) await close().catch(() => undefined);
    rmSync(directory, { recursive: true, force: true });
  });
}

interface Opened extends Storage {
  /** The fields of each log line. */
  readonly logged: readonly unknown[];
  readonly fatal: readonly Error[];
  close(): Promise<void>;
}

export async function openIt(files: Files = new NodeFiles(), where = directory): Promise<Opened> {
  const logged: unknown[] = [];
  const fatal: Error[] = [];
  const kvs: OrderedKv[] = [];
  const say = (fields: unknown): void => void logged.push(fields);
  const level = new LevelKvOpener(STORE);
  // What a dead process leaves locked is free again.
  const release = async (): Promise<void> => {
    for (const kv of kvs.splice(0)) await kv.close().catch(() => undefined);
  };
  try {
    const storage = await openStorage(
      {
        files,
        kvOpener: {
          open: async (path) => {
            const kv = await level.open(path);
            kvs.push(kv);
            return kv;
          },
        },
        clock: REAL_CLOCK,
        fatal: (error) => fatal.push(error),
        logger: { debug: say, info: say, warn: say, error: say },
      },
      { directory: where, log: LOG, store: STORE },
      { durableIndex: () => Number.POSITIVE_INFINITY, flushed: () => undefined },
    );
    const close = async (): Promise<void> => {
      await storage.store.close();
      await storage.log.close();
    };
    open.push(close);
    return { ...storage, logged, fatal, close };
  } catch (error) {
    await release();
    throw error;
  }
}

const key = (index: number): string => `\x01key-${String(index).padStart(6, '0')}`;

function entry(index: number): Entry {
  const commands = [Buffer.from(`entry ${index} ${'x'.repeat(200)}`)];
  return { kind: 'commands', index, term: 1, timeMs: 1_000 + index, commands };
}

async function applied(store: Store, index: number): Promise<void> {
  store.apply.put(key(index), Buffer.from(`value ${index}`));
  store.apply.commitBatch({ index, term: 1, timeMs: 1_000 + index });
}

/** Appends, applies and flushes, in several flushes. */
export async function work({ log, store }: Opened, from: number, to: number): Promise<void> {
  for (let index = from; index <= to; index += 1) {
    await new Promise<void>((resolve) => {
      const hardState = index === from ? { term: 1, vote: 2 } : undefined;
      const batch = { hardState, truncateFrom: undefined, entries: [entry(index)] };
      log.append({ ...batch, recovered: false }, resolve);
    });
    await applied(store, index);
    if (index % 25 === 0) await store.flush();
  }
  await store.flush();
}

export const COUNT = 200;

export async function replay({ log, store }: Opened, to: number): Promise<void> {
  for (let index = store.appliedIndex + 1; index <= to; index += 1) {
    const [found] = await log.read(index, index + 1, 1_000_000);
    expect(found).toEqual(entry(index));
    await applied(store, index);
  }
}

export async function expectEveryKey({ store }: Opened, to: number): Promise<void> {
  for (let index = 1; index <= to; index += 1) {
    const value = await store.reader.get(key(index));
    expect(Buffer.from(value ?? []).toString()).toBe(`value ${index}`);
  }
}

function largestWal(where = directory): string {
  const state = join(where, 'state-0');
  const logs = readdirSync(state).filter((name) => /^\d+[.]log$/.test(name));
  const sized = logs.map((name) => ({ name, size: readFileSync(join(state, name)).length }));
  return join(state, sized.sort((a, b) => b.size - a.size)[0]?.name ?? '');
}

/** LevelDB forgets the last of what it acknowledged, as it can after a full disk. */
export function loseEndOfState(): void {
  const path = largestWal();
  truncateSync(path, Math.floor(readFileSync(path).length / 2));
}

/** A log that no longer begins at its first entry. */
export async function compacted(): Promise<number> {
  const first = await openIt();
  await work(first, 1, COUNT);
  const { index } = await first.log.compact(COUNT - 20);
  expect(index).toBeGreaterThan(0);
  await first.close();
  return index;
}

export function snapshotOfFiles(): ReadonlyMap<string, Buffer> {
  return new Map(
    readdirSync(directory)
      .filter((name) => /^segment-\d+[.]log$/.test(name))
      .map((name) => [name, readFileSync(join(directory, name))]),
  );
}
