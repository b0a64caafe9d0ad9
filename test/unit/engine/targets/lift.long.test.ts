// A long queue of retries, whose limit is lifted without a success, must not delay a recovery.

import { expect, it } from 'vitest';
import type { AnswerPlan } from '../../../support/scheduler-node.ts';
import { at, Leader, PAUSE, RESUME, S1 } from './leader.ts';

const TIMEOUT = { kind: 'hang', detail: 'POST /a did not answer within 3000 ms' } as const;
/** At the leader's release rate, they take 100 s. */
const CROWD = 2_000;

/** Runs until `/a` hangs with most of the crowd queued, and then until its limit is lifted. */
async function lifted(): Promise<Leader> {
  const node = new Leader();
  node.caller.answer = ({ url }) =>
    url.includes('/pay') ? { kind: 'success', afterMs: 500 } : TIMEOUT;
  node.sagas('g', CROWD, at('/a'));
  await node.clock.advance(1);
  const retries = node.scheduler.throttle.routeOf(S1, '/a', true, node.clock.nowMs);
  while (retries.held.size < CROWD / 2) await node.clock.advance(100);
  while (retries.target.adaptiveLimitOf(retries) < Infinity) await node.clock.advance(100);
  return node;
}

function succeededCount(node: Leader, prefix: string, count: number): number {
  const gids = Array.from({ length: count }, (_, n) => prefix + String(n));
  return gids.filter((gid) => node.committedNow(gid)?.state.status === 'succeed').length;
}

it('a service that collapses at the release rate gets a limit when it is back', async () => {
  const node = await lifted();
  await node.clock.advance(10_000);
  let failedCount = 0;
  node.caller.answer = (): AnswerPlan => {
    if (node.caller.inflightCount < 20) return { kind: 'success', afterMs: 100 };
    failedCount += 1;
    return TIMEOUT;
  };
  await node.clock.advance(30_000);
  expect(succeededCount(node, 'g', CROWD)).toBeGreaterThan(0);
  expect(failedCount).toBeLessThan(100);
});

it('the backlog of a resumed path with a concurrency limit gets half of the release rate', async () => {
  const node = await lifted();
  node.changeTarget(S1, { kind: 'limits', limits: { concurrency: 100 } }, '/pay');
  node.changeTarget(S1, PAUSE, '/pay');
  node.sagas('pay', 200, at('/pay'));
  await node.clock.advance(5_000);
  node.changeTarget(S1, RESUME, '/pay');
  await node.clock.advance(25_000);
  expect(succeededCount(node, 'pay', 200)).toBe(200);
});

it("without adaptive limits, retries wait only for the operator's limit", async () => {
  const node = new Leader({ adaptiveConcurrency: false });
  node.caller.answer = () => TIMEOUT;
  node.changeTarget(S1, { kind: 'limits', limits: { concurrency: 50 } });
  node.sagas('g', CROWD, at('/a'));
  await node.clock.advance(150_000);
  node.caller.answer = () => ({ kind: 'success', afterMs: 50 });
  await node.clock.advance(10_000);
  expect(node.targets.waits()).toEqual([]);
});
