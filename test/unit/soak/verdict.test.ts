import { expect, it } from 'vitest';
import type { NodeSample, Sample } from '../../cluster/soak/trends/samples.ts';
import { judgeTrends } from '../../cluster/soak/trends/verdict.ts';

const LATENCY_RISES = ['leads', 'follows'].map((role) => `latencyMs while node 1 ${role} rises`);

interface Changes {
  readonly node?: (at: number, node: NodeSample) => Partial<NodeSample>;
  readonly sample?: (at: number) => Partial<Sample>;
}

/** Nodes 1 and 2 lead in turn. */
function problemsWith(changes: Changes): readonly string[] {
  const samples = Array.from({ length: 100 }, (_, atMs): Sample => {
    const nodes = [1, 2, 3].map((id) => {
      const isLeader = id === 1 + (atMs % 2);
      const sizes = { residentMiB: 200, descriptors: 80, files: 40, filesMiB: 5 };
      const node = { id, isLeader, heapMiB: isLeader ? 90 : 60, ...sizes };
      return { ...node, ...changes.node?.(atMs, node) };
    });
    return { atMs, nodes, latencyMs: 10, referenceMs: 2, ...changes.sample?.(atMs) };
  });
  const { problems } = judgeTrends({ samples, period: { fromMs: 0, toMs: 100 }, survivorId: 1 });
  return problems.map((problem) => problem.replace(/:.*/, ''));
}

it('passes a steady run', () => {
  expect(problemsWith({})).toEqual([]);
});

it('finds growth that only a leader has, although a follower is lower', () => {
  const node: Changes['node'] = (at, { isLeader }) => (isLeader ? { heapMiB: 90 + at / 10 } : {});
  expect(problemsWith({ node })).toEqual(['heapMiB of node 1 as leader rises']);
});

it.for(['residentMiB', 'descriptors'] as const)('finds a rise of %s', (field) => {
  expect(problemsWith({ node: (at, node) => ({ [field]: node[field] + at }) })).toEqual([
    `${field} of node 1 as leader rises`,
    `${field} of node 1 as follower rises`,
  ]);
});

it.for(['files', 'filesMiB'] as const)(
  'finds a rise of %s on a node that is restarted',
  (field) => {
    const node: Changes['node'] = (at, { id }) => (id === 3 ? { [field]: at } : {});
    expect(problemsWith({ node })).toEqual([`${field} of node 3 rises`]);
  },
);

it('finds a rising latency, also while the host gets busier', () => {
  expect(problemsWith({ sample: (at) => ({ latencyMs: 10 + at / 10 }) })).toEqual(LATENCY_RISES);
  const sample = (at: number) => ({ latencyMs: 10 + at, referenceMs: 2 + at / 50 });
  expect(problemsWith({ sample })).toEqual(LATENCY_RISES);
});

it('does not blame the nodes for a host that gets busier or quieter', () => {
  expect(
    problemsWith({ sample: (at) => ({ latencyMs: 10 + at, referenceMs: 2 + at / 5 }) }),
  ).toEqual([]);
  expect(problemsWith({ sample: (at) => ({ referenceMs: 20 - at / 6 }) })).toEqual([]);
});

it('fails if the survivor never led, or no saga was measured', () => {
  expect(problemsWith({ node: () => ({ isLeader: false }) })).toContain(
    'heapMiB of node 1 as leader has 0, 0, 0, 0 samples in its quarters, and needs 3 in each',
  );
  expect(problemsWith({ sample: () => ({ latencyMs: null }) })).toHaveLength(4);
});
