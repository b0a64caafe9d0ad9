// Leaders and followers leave the cluster: thesis §4.2.2, §4.2.3.

import { describe, expect, test } from 'vitest';
import { exchangeAppends, joint, serving, votersInLog } from './members.ts';
import { requestVote } from './messages.ts';
import { ET, HEARTBEAT } from './timeouts.ts';

describe('a leader that removes itself', () => {
  test('X1: leads without counting itself until that is committed, and hands over at once (thesis §4.2.2)', () => {
    const { cluster, leader } = joint({ nodes: 3 }, { remove: [1] });
    exchangeAppends(cluster, [2, 3]);
    exchangeAppends(cluster, [2]);
    expect(leader.status).toMatchObject({ role: 'leader', lastIndex: leader.commitIndex + 1 });
    expect(leader.propose('b').accepted).toBe(true);
    expect(leader.removals).toBe(0);
    cluster.settle();
    expect(cluster.leader?.commands).toEqual(['a', 'b']);
    expect([leader.changes, leader.transfers, leader.removals]).toEqual([['done'], [true], 1]);
    const roles = leader.roles.length;
    cluster.advance(15 * ET);
    expect(leader.roles.slice(roles)).not.toContain('preCandidate');
  });

  test('X1: stops leading although nobody takes over (thesis §4.2.2)', () => {
    const { cluster, leader } = joint({ nodes: 3 }, { remove: [1] });
    exchangeAppends(cluster, [2, 3]);
    exchangeAppends(cluster, [2, 3]);
    expect(cluster.drop({ kind: 'timeoutNow' })).toBe(1);
    cluster.advance(ET);
    expect([leader.role, leader.removals]).toEqual(['follower', 1]);
    cluster.advance(2 * ET);
    expect(cluster.leader?.id).toBe(2);
  });

  test('M5: says that this is done, also if it is handing over already', () => {
    const { cluster, leader } = joint({ nodes: 3 }, { remove: [1] });
    exchangeAppends(cluster, [2, 3]);
    leader.transferTo(3);
    exchangeAppends(cluster, [2, 3]);
    expect(leader.changes).toEqual(['done']);
  });

  test('is elected again if it alone has that entry, because nobody else can be (thesis §4.2.2)', () => {
    const { cluster, leader } = joint({ nodes: 2 }, { remove: [1] });
    exchangeAppends(cluster, [2]);
    leader.restart();
    cluster.advance(3 * ET);
    expect([cluster.leader?.id, leader.removals]).toEqual([2, 1]);
  });

  test('can hand over within the joint configuration, and cannot come back (thesis §4.3)', () => {
    const { cluster, leader } = joint({ nodes: 3, learners: 1 }, { promote: [4], remove: [1] });
    leader.transferTo(4);
    exchangeAppends(cluster, [2, 3, 4]);
    expect(votersInLog(leader)).toEqual(['1,2,3>2,3,4']);
    cluster.advance(HEARTBEAT);
    expect([leader.changes, leader.removals]).toEqual([['unknown'], 1]);
    cluster.node(4).transferTo(1);
    cluster.advance(3 * ET);
    expect([cluster.leader?.id, cluster.node(4).transfers]).toEqual([4, [false]]);
  });
});

describe('a removed follower', () => {
  test.each([4, 5])('X2: learns of it, and is sent nothing after a while (node %i)', (id) => {
    const { cluster, leader } = serving({ nodes: 4, learners: 1 });
    leader.change({ remove: [id] });
    cluster.advance(HEARTBEAT);
    expect(cluster.node(id).removals).toBe(1);
    cluster.advance(10 * ET);
    cluster.sent.length = 0;
    cluster.advance(3 * ET);
    expect(cluster.sent.filter(({ from, to }) => from === id || to === id)).toEqual([]);
  });

  test('X2: says so again after a restart', () => {
    const { cluster, leader } = serving({ nodes: 4 });
    const node = cluster.node(4);
    leader.change({ remove: [4] });
    cluster.advance(HEARTBEAT);
    node.compact(node.commitIndex);
    node.restart();
    expect(node.removals).toBe(2);
  });

  test('that has missed it disturbs nobody, and is told when it asks for votes (thesis §4.2.3)', () => {
    const { cluster, leader } = serving({ nodes: 4 });
    cluster.isolate(4);
    leader.change({ remove: [4] });
    cluster.advance(12 * ET);
    expect(leader.status.peers).toHaveLength(2);
    cluster.heal();
    cluster.post([1, 2, 3].map((to) => requestVote({ from: 4, to, term: 9 }, [99, 8])));
    cluster.advance(ET);
    expect(leader.status).toMatchObject({ role: 'leader', term: 1 });
    expect(cluster.node(4).removals).toBe(1);
  });

  test('is sent no snapshot, and would not take one (paper §7)', () => {
    const { cluster, leader } = serving({ nodes: 4 });
    cluster.isolate(4);
    leader.change({ remove: [4] });
    cluster.settle();
    leader.compact(leader.commitIndex);
    cluster.heal();
    cluster.advance(3 * ET);
    expect(leader.snapshotsAsked).toEqual([]);
    cluster.node(4).receiveSnapshot(1, leader.snapshotMeta(), leader.machine);
    expect(cluster.node(4).discarded).toHaveLength(1);
  });
});
