import fc from 'fast-check';
import { expect, it } from 'vitest';
import { FairQueue, NAMES_MAX } from '../../../../src/engine/targets/fair-queue.ts';

const drain = (queue: FairQueue) => Array.from({ length: queue.size }, () => queue.take());

it('serves the names round-robin, and each name in order', () => {
  const queue = new FairQueue();
  for (const gid of ['a1', 'a2', 'a3', 'b1', 'a1', 'b2', 'c1']) queue.add(gid, gid[0]);
  expect(drain(queue)).toEqual(['a1', 'b1', 'c1', 'a2', 'b2', 'a3']);
  expect(queue.take()).toBeUndefined();
});

it('holds the gids that a set would, with any number of names', () => {
  const step = fc.tuple(fc.constantFrom('add', 'add', 'add', 'delete', 'take'), fc.nat(150));
  fc.assert(
    fc.property(fc.array(step, { maxLength: 400, size: 'max' }), (steps) => {
      const [queue, model] = [new FairQueue(), new Set<string | undefined>()];
      for (const [change, number] of steps) {
        const gid = `g${number}`;
        expect(queue.has(gid)).toBe(model.has(gid));
        if (change === 'take') model.delete(queue.take());
        else {
          queue[change](gid, `name-${number % (2 * NAMES_MAX)}`);
          model[change](gid);
        }
      }
      expect(new Set(drain(queue))).toEqual(model);
    }),
  );
});
