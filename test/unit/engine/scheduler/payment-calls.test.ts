// Which results of lookups wait for a shared log entry.

import { expect, it } from 'vitest';
import { batchedUntilMs } from '../../../../src/engine/scheduler/payment-calls.ts';
import type { BranchResult, Transaction } from '../../../../src/engine/transaction/index.ts';

const FOLLOWED = {
  state: { branches: [{ key: { payment: { sinceMs: 0 } } }] },
} as unknown as Transaction;
const PENDING = { row: 0, outcome: 'ongoing', detail: 'pending at the provider', atMs: 60_200 };

const untilMs = (...changes: readonly object[]) =>
  batchedUntilMs(
    FOLLOWED,
    changes.map((change) => ({ ...PENDING, ...change }) as BranchResult),
  );

it('"still pending" waits until its second ends', () => {
  expect(untilMs({})).toBe(61_000);
});

it.each([
  ['a success', { outcome: 'success' }],
  ['an error', { outcome: 'unknown' }],
  ['the response to a cancellation', { provider: { isCancellation: true } }],
  ['the lookup of a young payment', { atMs: 5_200 }],
])('%s is proposed at once, with the results beside it', (_, change) => {
  expect([untilMs(change), untilMs({}, change)]).toEqual([0, 0]);
});
