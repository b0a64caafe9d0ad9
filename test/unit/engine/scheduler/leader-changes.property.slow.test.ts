// Goal: a saga that fails has compensated every action that was called, whoever led meanwhile.
// Method: one saga, and leaders that change at random moments. What they hold or propose can get lost, and the
// results of their running calls reach the next leader or do not.

import fc from 'fast-check';
import { expect, it } from 'vitest';
import { seededRandom } from '../../../support/scheduler-clock.ts';
import { type Plan, SchedulerNode, saga } from '../../../support/scheduler-node.ts';

const STEPS_MAX = 5;

type Draw = (below: number) => number;

/** What services answer while leaders change: mostly success, and not always to a repeated call. */
function answersOf(draw: Draw): SchedulerNode['caller']['answer'] {
  const called = new Set<string>();
  return ({ op, branchId }): Plan => {
    if (op !== 'action') return draw(4) === 0 ? { kind: 'unknown' } : { kind: 'success' };
    const isRepeated = called.has(branchId);
    called.add(branchId);
    if (draw(isRepeated ? 2 : 8) === 0) return { kind: 'hang' };
    const afterMs = draw(2) === 0 ? 20 + draw(60) : draw(4);
    return { kind: 'success', afterMs, queueMs: draw(5) === 0 ? draw(30) : 0 };
  };
}

function randomSaga(draw: Draw, stepCount: number) {
  const orders: Record<string, number[]> = {};
  const concurrent = draw(2) === 0;
  for (let step = 1; concurrent && step < stepCount; step += 1) {
    orders[step] = Array.from({ length: step }, (_, at) => at).filter(() => draw(2) === 0);
  }
  const customData = JSON.stringify({ concurrent, orders });
  return saga('g', stepCount, { customData, options: { timeoutToFailS: 20, retryIntervalS: 1 } });
}

/** Calls made while leaders change, and how the saga ends when one of its services is down for good. */
async function outcomeOf(seed: number) {
  const random = seededRandom(seed);
  const draw: Draw = (below) => Math.floor(random.next() * below);
  const node = new SchedulerNode({ commitMs: 1 + draw(10) });
  const stepCount = 2 + draw(STEPS_MAX - 1);
  node.caller.answer = answersOf(draw);
  node.lead();
  await node.submit(randomSaga(draw, stepCount));
  for (let turns = 2 + draw(6); turns > 0; turns -= 1) {
    await node.clock.advance(draw(3) === 0 ? draw(200) : draw(15));
    const isReplaced = draw(2) === 0;
    if (isReplaced) {
      // What it holds now, and what its running calls come to later.
      node.deliverForwarded = draw(2) === 0;
      node.leadAgain();
      node.deliverForwarded = draw(8) > 0;
    }
    // A leader without a majority commits nothing.
    node.refusing = draw(2) === 0;
  }
  node.deliverForwarded = false;
  node.refusing = false;
  const down = `0${draw(2) === 0 ? 1 : 1 + draw(stepCount)}`;
  node.caller.answer = ({ op, branchId }) => ({
    kind: op === 'action' && branchId === down ? 'hang' : 'success',
  });
  node.leadAgain();
  await node.clock.advance(120_000);
  const branchesOf = (op: string): readonly string[] => {
    const calls = node.caller.written.filter(({ call }) => call.op === op);
    return [...new Set(calls.map(({ call }) => call.branchId))];
  };
  const undone = branchesOf('compensate');
  return {
    status: node.committedNow('g')?.state.status,
    lost: branchesOf('action').filter((branchId) => !undone.includes(branchId)),
  };
}

it('compensates every action that any leader has called', async () => {
  await fc.assert(
    fc.asyncProperty(fc.integer({ min: 0, max: 2 ** 31 }), async (seed) => {
      const { status, lost } = await outcomeOf(seed);
      if (status !== 'succeed') expect({ status, lost }).toEqual({ status: 'failed', lost: [] });
    }),
    { numRuns: 400 },
  );
});
