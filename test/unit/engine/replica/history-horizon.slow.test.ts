// The watermark passes no record whose retention only seems to be over, because the time has jumped.

import { expect, it } from 'vitest';
import { recordTimeJump } from '../../../../src/engine/execution/time-jumps.ts';
import { firstExpiredMs, historyHorizonMs } from '../../../../src/engine/replica/index.ts';
import { encodeHistoryRecord, historyKey } from '../../../../src/engine/state/index.ts';
import type { Transaction } from '../../../../src/engine/transaction/index.ts';
import { StoreFixture } from '../store/harness.ts';

const SAGA = { state: { status: 'succeed', type: 'saga', createTimeMs: 1 } } as Transaction;
const JUMP = { toMs: 10_000, byMs: 9_000 };

/** `records`: when each has ended, and when it expires. */
async function storeAt(
  timeMs: number,
  records: readonly (readonly [number, number])[],
  jump: Parameters<typeof recordTimeJump>[1] | null = JUMP,
) {
  const store = await new StoreFixture(1).open();
  for (const [at, [endedMs, expiresMs]] of records.entries()) {
    const parts = { endedMs, expiresMs, definition: Buffer.of(1), state: Buffer.of(1) };
    store.apply.put(historyKey(`g${at}`), encodeHistoryRecord(SAGA, parts));
  }
  if (jump !== null) recordTimeJump(store.apply, jump);
  store.apply.commitBatch({ index: 1, term: 1, timeMs });
  return store;
}

it('it is the applied time, because a later one may include a jump that is not applied yet', async () => {
  expect(await historyHorizonMs(await storeAt(1_500, [[500, 2_500]], null), 0)).toBe(1_500);
});

it('it stops before the first record for which the jump does not count', async () => {
  const store = await storeAt(11_000, [
    [100, 2_000],
    [500, 2_001],
    [10_000, 10_500],
  ]);
  expect(await historyHorizonMs(store, 0)).toBe(2_000);
  expect(await firstExpiredMs(store, { timeMs: 10_999 })).toBeNull();
  expect(await firstExpiredMs(store, { timeMs: 11_000 })).toBe(2_000);
});

it('a longer retention behind a shorter one is not passed either', async () => {
  const store = await storeAt(12_000, [
    [10_000, 10_500],
    [900, 11_000],
    [10_000, 11_000],
  ]);
  expect(await historyHorizonMs(store, 0)).toBe(10_999);
});

it('what ends after the jump is not kept longer for it', async () => {
  expect(
    await historyHorizonMs(
      await storeAt(12_000, [
        [500, 2_500],
        [10_000, 11_000],
      ]),
      0,
    ),
  ).toBe(12_000);
});

it('an outage counts after its probation, less what the clocks were set back', async () => {
  const outage = { ...JUMP, outage: { sinceMs: 1_000, countsFromMs: 10_200 } };
  const horizonAt = async (timeMs: number, aheadOfWallMs: number) =>
    historyHorizonMs(await storeAt(timeMs, [[500, 2_500]], outage), aheadOfWallMs);
  expect([
    await horizonAt(10_100, 0),
    await horizonAt(10_200, 0),
    await horizonAt(10_200, 8_000),
  ]).toEqual([2_499, 10_200, 2_499]);
});

it('P8: one step reads a bounded amount of large records', async () => {
  const store = await storeAt(11_000, []);
  const definition = new Uint8Array(16 * 1024 * 1024);
  for (let at = 0; at < 6; at += 1) {
    const parts = { endedMs: 10_000, expiresMs: 10_100 + at, definition, state: Buffer.of(1) };
    store.apply.put(historyKey(`g${at}`), encodeHistoryRecord(SAGA, parts));
  }
  store.apply.commitBatch({ index: 2, term: 1, timeMs: 11_000 });
  expect(await historyHorizonMs(store, 0)).toBe(10_103);
});
