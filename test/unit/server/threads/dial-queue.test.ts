import { expect, it } from 'vitest';
import { DialQueue } from '../../../../src/server/threads/dial-queue.ts';

it('dials one connection in each iteration, in order, and none that was closed', () => {
  const deferred: (() => void)[] = [];
  const dialled: number[] = [];
  const queue = new DialQueue((run) => deferred.push(run));
  const add = (id: number): void => queue.add(id, () => dialled.push(id));
  const iterate = (): number[] => {
    for (const run of deferred.splice(0)) run();
    return dialled.splice(0);
  };
  for (const id of [1, 2, 3, 4]) add(id);
  queue.delete(3);
  expect([dialled.splice(0), iterate(), iterate(), iterate()]).toEqual([[1], [2], [4], []]);
  expect(deferred).toEqual([]);
  add(5);
  expect(dialled).toEqual([5]);
});
