// Errors that the adaptive limit has come to tolerate must not hide a later overload.

import { expect, it } from 'vitest';
import { AdaptiveLimit } from '../../../../src/engine/targets/adaptive-limit.ts';

const DEMAND = 40;

/** Whether calls, of which every second one fails, were limited at any time. */
function triesLimit(limiter: AdaptiveLimit, nowMs: number): boolean {
  let wasLimited = false;
  for (let at = 0; at < 400; at += 1) {
    const permit = limiter.began(Math.min(DEMAND, limiter.limit), true);
    const errorKind = at % 2 === 0 ? 'http_503' : undefined;
    limiter.ended(permit, { errorKind, durationMs: 10 }, DEMAND, nowMs);
    wasLimited ||= limiter.limit < DEMAND;
  }
  return wasLimited;
}

it('a tolerated share of errors starts a new trial after five minutes', () => {
  const limiter = new AdaptiveLimit();
  const trials = [0, 299_000, 301_000].map((nowMs) => triesLimit(limiter, nowMs));
  expect(trials).toEqual([true, false, true]);
});
