// How long finished transactions are kept beyond their expiry, and what ends that early.

import { describe, expect, it, vi } from 'vitest';
import { recordTimeJump } from '../../../../src/engine/execution/time-jumps.ts';
import { DiskQuorum } from '../../../../src/engine/members/disk-quorum.ts';
import { extensionOf } from '../../../../src/engine/replica/extended-retention.ts';
import { firstExpiredMs, historyHorizonMs } from '../../../../src/engine/replica/index.ts';
import { encodeHistoryRecord, historyKey } from '../../../../src/engine/state/index.ts';
import type { Transaction } from '../../../../src/engine/transaction/index.ts';
import { StoreFixture } from '../store/harness.ts';
import { Cluster } from './simulated-cluster.ts';

const DAY = 86_400_000;
const SAGA = { state: { status: 'succeed', type: 'saga', createTimeMs: 1 } } as Transaction;
const MONTH = { keepMs: 30 * DAY, earlyUntilMs: 0 };

/** `records`: the day on which each has ended, and its own retention in days. */
async function storeOn(day: number, records: readonly (readonly [number, number])[]) {
  const store = await new StoreFixture(1).open();
  for (const [at, [ended, retention]] of records.entries()) {
    const times = { endedMs: ended * DAY, expiresMs: (ended + retention) * DAY };
    const parts = { ...times, definition: Buffer.of(1), state: Buffer.of(1) };
    store.apply.put(historyKey(`g${at}`), encodeHistoryRecord(SAGA, parts));
  }
  store.apply.commitBatch({ index: 1, term: 1, timeMs: day * DAY });
  return store;
}

describe('the horizon', () => {
  it('passes what has ended 30 days ago, and nothing younger', async () => {
    const store = await storeOn(100, [
      [70, 1],
      [71, 1],
    ]);
    expect(await historyHorizonMs(store, 0, MONTH)).toBe(72 * DAY - 1);
    expect(await firstExpiredMs(store, { timeMs: 100 * DAY }, MONTH)).toBe(100 * DAY);
    expect(await firstExpiredMs(store, { timeMs: 100 * DAY - 1 }, MONTH)).toBeNull();
  });

  it('does not pass an extended record behind one with a long retention', async () => {
    const store = await storeOn(100, [
      [0, 90],
      [95, 1],
    ]);
    expect(await historyHorizonMs(store, 0, MONTH)).toBe(96 * DAY - 1);
  });

  it('XR1: passes what has no room, but not the last day', async () => {
    const store = await storeOn(100, [
      [80, 1],
      [90, 1],
      [99.5, 1],
    ]);
    const upTo = (day: number) => historyHorizonMs(store, 0, { ...MONTH, earlyUntilMs: day * DAY });
    expect(await upTo(81)).toBe(91 * DAY - 1);
    expect(await upTo(101)).toBe(100 * DAY);
  });

  it('does not count a jump of the clock', async () => {
    const store = await storeOn(100, [[60, 1]]);
    recordTimeJump(store.apply, { toMs: 99 * DAY, byMs: 20 * DAY });
    expect(await historyHorizonMs(store, 0, MONTH)).toBe(61 * DAY - 1);
  });
});

describe('the extension', () => {
  const files = [3, 1, 4, 2].map((day) => ({
    lastExpiryMs: day * DAY,
    diskBytes: 100,
    memoryBytes: 10,
  }));
  const extension = ({
    version = 20,
    freeBytes = 10_000,
    memoryBytes = 10_000,
    finishedMs = undefined as number | undefined,
    reportedMs = 0,
    kept = files,
  }) =>
    extensionOf(
      {
        identity: { version },
        log: { spareBytes: () => freeBytes },
        store: { historyFileSizes: () => kept },
        members: { diskQuorum: { earlyExpiryMs: reportedMs } } as never,
      },
      { finishedMs, memoryBytes },
    );

  it('is for clusters that this release has created', () => {
    expect(extension({})).toEqual(MONTH);
    expect(extension({ version: 19, freeBytes: 0 })).toEqual({ keepMs: 0, earlyUntilMs: 0 });
  });

  it('follows a retention that is set, so that raising it deletes nothing', () => {
    expect(extension({ finishedMs: 2 * DAY }).keepMs).toBe(2 * DAY);
    expect(extension({ finishedMs: 90 * DAY }).keepMs).toBe(30 * DAY);
  });

  it('takes a third of the disk, and asks for no more once the oldest files are gone', () => {
    expect(extension({ freeBytes: 350 }).earlyUntilMs).toBe(2 * DAY);
    const kept = files.filter(({ lastExpiryMs }) => lastExpiryMs > 2 * DAY);
    expect(extension({ freeBytes: 550, kept }).earlyUntilMs).toBe(0);
  });

  it('takes an eighth of the memory', () => {
    expect(extension({ memoryBytes: 8 * 35 }).earlyUntilMs).toBe(DAY);
  });

  it('XR2: yields to the member that has the least room', () => {
    expect(extension({ freeBytes: 350, reportedMs: 3 * DAY }).earlyUntilMs).toBe(3 * DAY);
  });

  it('XR2: a follower reports what it has no room for', async () => {
    const cluster = new Cluster(3);
    for (const host of cluster.hosts)
      host.extension = { finishedMs: undefined, memoryBytes: 8 * 25 };
    await cluster.start();
    expect(cluster.replica(0).extension()).toEqual(MONTH);
    vi.spyOn(cluster.replica(2).store, 'historyFileSizes').mockReturnValue(files);
    cluster.replica(0).members.diskQuorum.watch();
    await cluster.run(1_000);
    expect(cluster.replica(0).extension().earlyUntilMs).toBe(2 * DAY);
  });

  it('XR2: the leader learns that from its poll, and forgets it with its term', async () => {
    const members = [undefined, 3 * DAY, DAY].map((earlyExpiryMs, at) => ({
      id: at + 1,
      earlyExpiryMs,
    }));
    let onPolled!: () => void;
    const polled = new Promise<void>((resolve) => (onPolled = resolve));
    const quorum = new DiskQuorum({
      configuration: () => ({ voters: [1, 2, 3], outgoing: [], learners: [], learnersNext: [] }),
      pollStatus: () => Promise.resolve(members),
      clock: {
        after() {
          onPolled();
          return () => undefined;
        },
      },
    } as never);
    const stop = quorum.watch();
    await polled;
    expect(quorum.earlyExpiryMs).toBe(3 * DAY);
    stop();
    expect(quorum.earlyExpiryMs).toBe(0);
  });
});
