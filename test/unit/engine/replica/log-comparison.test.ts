// A starting node is called diverged, and stopped for good, only on proof.

import { expect, it } from 'vitest';
import {
  isFromOtherLeaderOfSameTerm,
  type LeaderLog,
} from '../../../../src/engine/replica/log-comparison.ts';

/** It leads term 5, and has the entries 10 to 20. Each has its index for a time. */
function leader(read: (index: number) => Promise<unknown[]>): LeaderLog {
  return {
    raft: { status: () => ({ term: 5, lastIndex: 20 }) },
    log: { stats: () => ({ firstIndex: 10 }), termAt, read },
  } as unknown as LeaderLog;
}

function termAt(index: number): number | undefined {
  if (index < 9 || index > 20) return undefined;
  return index < 15 ? 3 : 5;
}

const SOUND = leader(async (index) => [{ index, term: termAt(index), timeMs: index }]);

it.each([
  ['the same entry', 12, 3, 12, false],
  ["the leader's last entry", 20, 5, 20, false],
  ['an uncommitted entry of an earlier leader', 16, 4, 0, false],
  ["an earlier leader's entry beyond this log", 30, 4, 0, false],
  ["a later leader's entry beyond this log", 30, 6, 0, false],
  ['a compacted entry', 9, 3, 0, false],
  ['another time at the same index and term', 12, 3, 0, true],
  ["an entry of the leader's term that it lacks", 21, 5, 21, true],
])('%s', async (_what, index, term, timeMs, isOtherLeader) => {
  expect(await isFromOtherLeaderOfSameTerm({ index, term, timeMs }, SOUND)).toBe(isOtherLeader);
});

it.each([
  ['fails', () => Promise.reject(new Error('EIO'))],
  ["finds a later leader's entry", async () => [{ index: 16, term: 6, timeMs: 0 }]],
])('a read that %s proves nothing', async (_what, read) => {
  expect(await isFromOtherLeaderOfSameTerm({ index: 16, term: 5, timeMs: 16 }, leader(read))).toBe(
    false,
  );
});
