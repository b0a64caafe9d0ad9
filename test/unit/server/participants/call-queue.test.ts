import fc from 'fast-check';
import { expect, it } from 'vitest';
import { CallQueue } from '../../../../src/server/participants/call-queue.ts';

function drain<Call>(queue: CallQueue<Call>): (Call | undefined)[] {
  return Array.from({ length: queue.size }, () => queue.take());
}

it('lets routes take turns', () => {
  const queue = new CallQueue<string>();
  for (const call of ['a1', 'a2', 'a3', 'a4', 'b1', 'b2']) queue.add(call, call[0]);
  expect(drain(queue)).toEqual(['a1', 'a2', 'b1', 'a3', 'b2', 'a4']);
  expect([queue.size, queue.take()]).toEqual([0, undefined]);
});

it('gives out each call once, and those of a route in order', () => {
  const burst = fc.record({ route: fc.nat(2), adds: fc.nat(1_500), takes: fc.nat(1_500) });
  fc.assert(
    fc.property(fc.array(burst, { maxLength: 6 }), (bursts) => {
      const queue = new CallQueue<{ route: number; number: number }>();
      const added = [0, 0, 0];
      const taken = [0, 0, 0];
      const next = (counts: number[], route: number) => {
        counts[route] = (counts[route] ?? 0) + 1;
        return counts[route];
      };
      const take = (count: number) => {
        for (let turn = 0; turn < count; turn += 1) {
          const call = queue.take();
          if (call && call.number !== next(taken, call.route)) throw new Error('out of order');
        }
      };
      for (const { route, adds, takes } of bursts) {
        for (let turn = 0; turn < adds; turn += 1)
          queue.add({ route, number: next(added, route) }, `/${route}`);
        take(takes);
      }
      take(queue.size);
      expect(taken).toEqual(added);
    }),
  );
});
