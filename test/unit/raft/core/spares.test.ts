// Followers that a commit does not need get their entries later, several at a time.

import { describe, expect, test } from 'vitest';
import { Cluster, CONFIG, type Node } from './cluster.ts';

const DELAY_MS = 20;
const BATCH_MS = 100;

/** A race has been run, and three more entries are committed. */
function afterRace(nodes = 3, spareDelayMsMax = DELAY_MS) {
  const cluster = new Cluster({ nodes, config: { ...CONFIG, spareDelayMsMax } });
  const leader = cluster.elect();
  const commit = (): void => {
    leader.propose(1);
    cluster.settle();
  };
  for (let count = 0; count < 4; count += 1) commit();
  const lagOf = (node: Node) => leader.status.lastIndex - node.status.lastIndex;
  const followers = cluster.nodes.filter((node) => node !== leader);
  return {
    cluster,
    leader,
    commit,
    lagOf,
    followers,
    fast: followers[0]!,
    spare: followers.at(-1)!,
  };
}

describe('a follower that a commit does not need', () => {
  test.each([
    [2, [0]],
    [3, [0, 3]],
    [5, [0, 0, 3, 3]],
  ])('is left behind, while a majority of %i nodes commits at once', (nodes, lags) => {
    const { leader, followers, lagOf } = afterRace(nodes);
    expect(followers.map(lagOf)).toEqual(lags);
    expect(leader.status.commitIndex).toBe(leader.status.lastIndex);
  });

  test('gets every entry at once if the delay is 0', () => {
    const { followers, lagOf } = afterRace(3, 0);
    expect(followers.map(lagOf)).toEqual([0, 0]);
  });

  test('SP1: gets what was kept back in one write when the time is over', () => {
    const { cluster, spare, lagOf } = afterRace();
    spare.effects.length = 0;
    cluster.run(BATCH_MS / 2);
    expect(lagOf(spare)).toBe(3);
    cluster.run(BATCH_MS / 2);
    expect(lagOf(spare)).toBe(0);
    expect(spare.effects.filter(({ kind }) => kind === 'persist')).toHaveLength(1);
  });

  test('takes the place of one that falls silent, after one delay', () => {
    const { cluster, leader, fast, commit } = afterRace();
    fast.crash();
    commit();
    cluster.run(DELAY_MS);
    for (let count = 0; count < 5; count += 1) {
      expect(leader.status.commitIndex).toBe(leader.status.lastIndex);
      commit();
    }
  });

  test('SP1: later entries do not postpone the deadline of an uncommitted one', () => {
    const { cluster, leader, fast, commit } = afterRace();
    cluster.run(30);
    fast.crash();
    commit();
    cluster.run(DELAY_MS / 2);
    commit();
    expect(leader.status.commitIndex).toBe(leader.status.lastIndex - 2);
    cluster.run(DELAY_MS / 2);
    expect(leader.status.commitIndex).toBe(leader.status.lastIndex);
  });

  test("SP1: stands in for the leader's disk, if that stalls during a race", () => {
    const { cluster, leader, fast, spare, lagOf } = afterRace();
    cluster.run(BATCH_MS);
    const deliverAll = (): void => {
      while (cluster.messages.length > 0) cluster.deliver(0);
    };
    leader.propose(1);
    deliverAll();
    fast.persist();
    deliverAll();
    leader.propose(1);
    deliverAll();
    expect(lagOf(spare)).toBe(1);
    cluster.nowMs += DELAY_MS;
    cluster.fireTimers();
    deliverAll();
    expect(lagOf(spare)).toBe(0);
  });

  test('gets a lost append again, although no entry follows', () => {
    const { cluster, leader, spare, lagOf } = afterRace();
    cluster.run(BATCH_MS);
    leader.propose(1);
    cluster.settle(({ to }) => to !== spare.id);
    expect(lagOf(spare)).toBe(1);
    cluster.run(CONFIG.heartbeatIntervalMs);
    expect(lagOf(spare)).toBe(0);
  });

  test('takes the place of a slower one by winning the next race', () => {
    const { cluster, leader, followers, commit, lagOf } = afterRace();
    cluster.run(BATCH_MS - 1);
    leader.propose(1);
    cluster.messages.reverse();
    cluster.settle();
    commit();
    expect(followers.map(lagOf)).toEqual([1, 0]);
  });

  test('SP2: gets everything at once while its clients wait for commits', () => {
    const { cluster, leader, spare, commit, lagOf } = afterRace();
    leader.step({ kind: 'notifyOnCommit', peer: spare.id, index: leader.status.lastIndex });
    cluster.settle();
    expect(spare.commitIndex).toBe(leader.status.lastIndex);
    cluster.run(0.8 * BATCH_MS);
    commit();
    commit();
    expect(lagOf(spare)).toBe(0);
  });

  test('can answer a read without waiting for any timer', () => {
    const { cluster, leader, spare } = afterRace();
    spare.step({ kind: 'readIndex', readId: 1 });
    cluster.settle();
    expect(spare.ready.get(1)).toBe(leader.status.lastIndex);
    expect(spare.commitIndex).toBe(leader.status.lastIndex);
  });

  test('SP2: can be handed the leadership without waiting for any timer', () => {
    const { cluster, leader, spare } = afterRace();
    leader.step({ kind: 'transferLeadership', to: spare.id });
    cluster.settle();
    expect(cluster.leader).toBe(spare);
  });
});

describe.each([
  ['the same log', 0],
  ['logs of different lengths', DELAY_MS],
])(
  'two followers with %s replace a killed leader in one term and without any delay',
  (_, delayMs) => {
    test.each([
      ['both notice it at the same moment', [[0, 1]]],
      ['the first notices it first', [[0], [1]]],
      ['the second notices it first', [[1], [0]]],
    ])('when %s', (_when, moments) => {
      const { cluster, leader, followers } = afterRace(3, delayMs);
      const { term } = leader.status;
      leader.crash();
      for (const noticing of moments) {
        for (const at of noticing) followers[at]!.step({ kind: 'refused', peer: leader.id });
        cluster.run(0);
      }
      expect(cluster.leader?.status.term).toBe(term + 1);
    });
  },
);
