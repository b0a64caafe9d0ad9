import { expect, it } from 'vitest';
import { type HeapSnapshot, heapGrowth } from '../../cluster/soak/trends/heap-growth.ts';

function snapshotOf(
  ...nodes: (readonly [type: number, name: number, kib: number])[]
): HeapSnapshot {
  const meta = {
    node_fields: ['type', 'name', 'id', 'self_size'],
    node_types: [['object', 'string']] as const,
  };
  return {
    snapshot: { meta },
    nodes: nodes.flatMap(([type, name, kib], id) => [type, name, id, 1024 * kib]),
    strings: ['Map', 'Timer', 'some text'],
  };
}

it('lists the kinds that have grown, the largest growth first', () => {
  const first = snapshotOf([0, 0, 8], [0, 1, 1]);
  const last = snapshotOf([0, 0, 4], [0, 1, 1], [0, 1, 1], [1, 2, 3]);
  expect(heapGrowth(first, last)).toEqual([
    '(string): 3 KiB, 1 objects',
    'Timer: 1 KiB, 1 objects',
  ]);
});
