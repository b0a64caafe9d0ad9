// Votes, reads and transfers with nodes that are no voters, or do not know that they are: thesis §4.1.

import { describe, expect, test } from 'vitest';
import { exchangeAppends, joint, member, serving, votersInLog } from './members.ts';
import { preVote, requestVote } from './messages.ts';
import { ET, HEARTBEAT } from './timeouts.ts';

describe('elections', () => {
  test('a learner that has missed its promotion gives the vote that a candidate needs (thesis §4.1)', () => {
    const { cluster, leader } = joint({ nodes: 2, learners: 1 }, { promote: [3] });
    cluster.isolate(3);
    cluster.settle();
    expect([leader.changes, votersInLog(cluster.node(3))]).toEqual([['done'], []]);
    leader.crash();
    cluster.heal();
    cluster.advance(3 * ET);
    expect(cluster.leader?.id).toBe(2);
  });

  test('a stranger gets no vote and raises no term while the leader is heard (thesis §4.2.3)', () => {
    const { cluster, leader } = serving({ nodes: 3, newcomers: 1 });
    for (const to of [1, 2, 3]) {
      const route = { from: 4, to, term: 9 };
      cluster.post([preVote(route, [99, 8]), requestVote(route, [99, 8])]);
    }
    cluster.sent.length = 0;
    cluster.advance(ET);
    expect(cluster.sent.filter((message) => 'granted' in message && message.granted)).toEqual([]);
    expect([1, 2, 3].map((id) => cluster.node(id).term)).toEqual([1, 1, 1]);
    expect(leader.role).toBe('leader');
  });

  test('a learner that joins with a higher term costs one election, and then follows (paper §5.1)', () => {
    const { cluster, leader } = serving({ nodes: 3, newcomers: 1, terms: [0, 0, 0, 7] });
    leader.change({ add: [member(4)] });
    cluster.advance(10 * ET);
    expect(cluster.nodes.map(({ term }) => term)).toEqual([8, 8, 8, 8]);
    expect(cluster.node(4).commands).toEqual(['a']);
  });
});

describe('a read', () => {
  test('of a learner is confirmed by the leader, and the only voter needs to ask nobody (thesis §6.4)', () => {
    const { cluster, leader } = serving({ nodes: 1, learners: 1 });
    const learner = cluster.node(2);
    expect(leader.reads.get(leader.read())).toBe(leader.commitIndex);
    const readId = learner.read();
    expect(learner.reads.has(readId)).toBe(false);
    cluster.settle();
    expect(learner.reads.get(readId)).toBe(leader.commitIndex);
  });

  test.each([
    { first: [2, 3, 4], last: 5 },
    { first: [4, 5, 6], last: 2 },
  ])(
    'in a joint configuration needs both majorities, and more than $first (thesis §6.4)',
    ({ first, last }) => {
      const change = { promote: [4, 5, 6], remove: [1, 2, 3] };
      const { cluster, leader } = joint({ nodes: 3, learners: 3 }, change);
      const readId = leader.read();
      cluster.advanceOnly(1, HEARTBEAT);
      cluster.deliver({ kind: 'heartbeat' });
      for (const from of first) cluster.deliver({ kind: 'heartbeatResponse', from });
      expect(leader.reads.has(readId)).toBe(false);
      cluster.deliver({ kind: 'heartbeatResponse', from: last });
      expect(leader.reads.get(readId)).toBe(leader.commitIndex);
    },
  );
});

describe('a transfer', () => {
  test.each([{ remove: [4] }, { demote: [4] }])(
    'ends before its target loses the vote by %o, and is refused afterwards (thesis §3.10)',
    (change) => {
      const { cluster, leader } = joint({ nodes: 4 }, change);
      cluster.isolate(4);
      leader.transferTo(4);
      cluster.settle();
      expect([leader.transfers, votersInLog(leader)]).toEqual([[], ['1,2,3,4>1,2,3']]);
      cluster.advance(ET + HEARTBEAT);
      expect([leader.transfers, leader.changes]).toEqual([[false], ['done']]);
      cluster.heal();
      leader.transferTo(4);
      cluster.advance(ET);
      expect([leader.transfers, cluster.sentOf('timeoutNow')]).toEqual([[false, false], []]);
    },
  );

  test('to a promoted learner waits until that one has the entries of its promotion (thesis §3.10)', () => {
    const { cluster, leader } = joint({ nodes: 3, learners: 1 }, { promote: [4] });
    exchangeAppends(cluster, [2, 3]);
    exchangeAppends(cluster, [2, 3]);
    leader.transferTo(4);
    expect([votersInLog(cluster.node(4)), cluster.sentOf('timeoutNow')]).toEqual([[], []]);
    cluster.settle();
    expect([cluster.leader?.id, leader.transfers]).toEqual([4, [true]]);
  });
});
