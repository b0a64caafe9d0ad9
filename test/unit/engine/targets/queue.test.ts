// The counts of a target's queue between an invitation and the look at its transaction.

import { expect, it } from 'vitest';
import { defaultTargetRecord } from '../../../../src/engine/execution/index.ts';
import { TargetQueue } from '../../../../src/engine/targets/queue.ts';

/** `a` and `b` wait for a path that allows one call, and `a` is invited. */
function inviting() {
  const plain = defaultTargetRecord('http://s1:80');
  const rules = {
    path: '/pay',
    pause: null,
    limits: { ...plain.limits, concurrency: 1 },
    backMs: 0,
  };
  const queue = new TargetQueue(
    { ...plain, paths: [rules] },
    {
      limits: {
        releasePerSecond: 20,
        callsPerTargetMax: 100,
        callsMax: 100,
        adaptiveConcurrency: false,
      },
      probeIntervalMs: () => 250,
      routeNamesMax: () => 8,
    },
  );
  const route = queue.routes.find('/pay', false, 1_000);
  for (const gid of ['a', 'b']) queue.enqueue(route, saga(gid), 1_000, 1_000);
  expect(queue.reserve(1_000)).toEqual(['a']);
  return { queue, route };
}

const saga = (gid: string) => ({ gid, type: 'saga', options: {} });

it('one that is invited and held back again counts once, and has waited since the first time', () => {
  const { queue, route } = inviting();
  queue.enqueue(route, saga('a'), 1_000, 2_000);
  queue.evaluated(route, 'a', true);
  expect([queue.waitingCount, route.held.get('a')]).toEqual([2, 1_000]);
});

it('an invitation keeps its place under the limit of a path when the record changes', () => {
  const { queue, route } = inviting();
  queue.setRecord({ ...queue.record, wasDirected: true }, 1_000);
  expect(queue.reserve(1_000)).toEqual([]);
  queue.evaluated(route, 'a', false);
  expect(queue.reserve(1_000)).toEqual(['b']);
});
