// A follower stops only on proof that the leader lacks one of its commits (core/divergence.ts).

import { describe, expect, test } from 'vitest';
import { DivergedLogError } from '../../../../src/raft/index.ts';
import { entry, ScenarioCluster } from './harness.ts';
import { append, heartbeat } from './messages.ts';
import { HEARTBEAT } from './timeouts.ts';

/** Node 3 has committed three entries of term 2, behind one of term 1. */
function follower() {
  const cluster = new ScenarioCluster({ nodes: 3, logs: [[1], [1], [1]], terms: [1, 1, 1] });
  const leader = cluster.elect(1);
  for (const command of ['a', 'b']) leader.propose(command);
  cluster.settle();
  cluster.advance(HEARTBEAT * 2);
  const node = cluster.node(3);
  expect(node.status).toMatchObject({ term: 2, commitIndex: 4 });
  return node;
}

const LATER = { from: 2, to: 3, term: 3 };

describe('a follower', () => {
  test.each([
    ['a heartbeat', heartbeat(LATER, 1, [4, 3])],
    ['the commit index of an append', append(LATER, [9, 3], [], [4, 3])],
    ['the previous entry of an append', append(LATER, [4, 3], [])],
    ['an entry of an append', append(LATER, [2, 2], [entry(3, 2), entry(4, 3), entry(5, 3)])],
  ])('DV1: stops if %s contradicts a commit', (_what, message) => {
    expect(() => follower().receive(message)).toThrow(DivergedLogError);
  });

  test('DV1: stops if a compacted entry cannot have the term that the leader names', () => {
    const node = follower();
    node.compact(4);
    expect(() => node.receive(append(LATER, [3, 3], []))).toThrow(DivergedLogError);
  });

  test.each([1, 2, 3, 4])('goes on after a late append behind the compacted entry %i', (index) => {
    const node = follower();
    node.compact(4);
    const previous = [index, index === 1 ? 1 : 2] as const;
    node.receive(append(LATER, previous, [entry(index + 1, 2)], previous));
    expect(node.status).toMatchObject({ commitIndex: 4, leaderId: 2 });
  });

  test('goes on if a deposed leader sends it a snapshot of the next term, and then a late append', () => {
    const cluster = new ScenarioCluster({ nodes: 3 });
    const old = cluster.elect(1);
    cluster.settle();
    old.receive(append({ from: 2, to: 1, term: 2 }, [1, 1], [entry(2, 2)], [2, 2]));
    cluster.take();
    // It began the snapshot as the leader, and its flush has taken until now.
    const meta = old.snapshotMeta();
    const node = cluster.node(3);
    expect([node.term, meta.term]).toEqual([1, 2]);
    node.receiveSnapshot(1, meta, old.machine);
    node.receive(append({ from: 1, to: 3, term: 1 }, [1, 1], [entry(2, 1)]));
    expect(node.installs).toEqual([]);
  });
});
