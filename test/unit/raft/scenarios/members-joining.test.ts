// Nodes join and are promoted, and changes are refused: thesis §4.1, §4.2.1.

import { describe, expect, test } from 'vitest';
import type { ChangeRefusal, MembersChange } from '../../../../src/raft/core/index.ts';
import {
  exchangeAppends,
  exchangeHeartbeats,
  joint,
  member,
  serving,
  votersInLog,
} from './members.ts';
import { ET, HEARTBEAT } from './timeouts.ts';

describe('a new node', () => {
  test('counts as a voter from the moment in which its promotion is appended (thesis §4.1)', () => {
    const { cluster, leader } = joint({ nodes: 3, learners: 1 }, { promote: [4] });
    const { lastIndex } = leader.status;
    exchangeAppends(cluster, [2]);
    expect(leader.commitIndex).toBe(lastIndex - 1);
    exchangeAppends(cluster, [4]);
    expect(leader.commitIndex).toBe(lastIndex);
  });

  test('is not promoted while it recovers, although it has the whole log', () => {
    const { cluster, leader } = serving({ nodes: 3, learners: 1, version: 5 });
    const node = cluster.node(4);
    node.crash();
    node.disk.damage(2);
    node.start();
    // Its request for the index that heals it is the one message that does not arrive.
    const exchange = (): void => {
      cluster.advanceOnly(1, HEARTBEAT);
      exchangeHeartbeats(cluster);
      exchangeAppends(cluster, [2, 3, 4]);
    };
    for (let round = 0; round < 4; round += 1) exchange();
    expect([node.status.recovering, leader.peer(4).matchIndex]).toEqual([true, leader.commitIndex]);
    leader.change({ promote: [4] });
    exchange();
    expect(votersInLog(leader)).toEqual([]);
    cluster.advance(2 * ET);
    expect(votersInLog(leader).at(-1)).toBe('1,2,3,4');
  });

  test('does not count as a learner (thesis §4.2.1)', () => {
    const { cluster, leader } = serving({ nodes: 2, newcomers: 1 });
    cluster.isolate(2);
    leader.change({ add: [member(3)] });
    cluster.settle();
    expect(leader.peer(3).matchIndex).toBe(leader.commitIndex + 1);
    expect(leader.changes).toEqual([]);
  });

  test('that never answers holds up no commit, deposes no leader, and is not promoted (thesis §4.2.1)', () => {
    const { cluster, leader } = serving({ nodes: 1, newcomers: 1 });
    cluster.isolate(2);
    leader.change({ add: [member(2)], promote: [2], catchUpMsMax: 3 * ET });
    cluster.advance(3 * ET - 1);
    leader.propose('b');
    expect([leader.commands, leader.changes]).toEqual([['a', 'b'], []]);
    cluster.advance(HEARTBEAT);
    expect(leader.changes).toEqual(['notCaughtUp']);
    cluster.heal();
    cluster.advance(ET);
    expect(leader.status).toMatchObject({
      role: 'leader',
      term: 1,
      configuration: { voters: [1], learners: [2] },
    });
  });

  test('M3: is promoted when it has caught up, and not for entries that are old by then (thesis §4.2.1)', () => {
    const { cluster, leader } = serving({ nodes: 3, learners: 1 });
    const learner = cluster.node(4);
    learner.manualDisk = true;
    leader.propose('b');
    cluster.settle();
    leader.change({ promote: [4] });
    leader.propose('c');
    cluster.advance(2 * ET);
    learner.persist(1);
    cluster.settle();
    expect(votersInLog(leader)).toEqual([]);
    learner.persist();
    cluster.settle();
    expect(votersInLog(leader)).toEqual(['1,2,3>1,2,3,4', '1,2,3,4']);
  });

  test('replaces a dead one by one request (thesis §4.3)', () => {
    const { cluster, leader } = serving({ nodes: 3, newcomers: 1 });
    cluster.node(3).crash();
    cluster.advance(ET);
    expect(leader.change({ add: [member(4)], promote: [4], remove: [3] })).toEqual({
      accepted: true,
      tolerance: { before: 0, after: 1 },
    });
    cluster.settle();
    expect(votersInLog(cluster.node(4))).toEqual(['1,2,3', '1,2,3>1,2,4', '1,2,4']);
    expect(leader.status.configuration.members).toEqual([1, 2, 4].map(member));
    expect(leader.changes).toEqual(['done']);
  });

  test('keeps quiet until it is added, and does not take itself for removed', () => {
    const { cluster } = serving({ nodes: 1, newcomers: 1 });
    cluster.advance(5 * ET);
    expect([cluster.sent, cluster.node(2).removals]).toEqual([[], 0]);
  });

  test('is sent a snapshot only when the snapshot names it (paper §7)', () => {
    const { cluster, leader } = serving({ nodes: 3, newcomers: 1 });
    leader.compact(leader.commitIndex);
    leader.manualApply = true;
    leader.change({ add: [member(4)], promote: [4] });
    cluster.advance(ET);
    expect(leader.snapshotsAsked).toEqual([]);
    leader.apply();
    cluster.advance(HEARTBEAT);
    expect(leader.snapshotsAsked).toEqual([4]);
    cluster.node(4).receiveSnapshot(1, leader.snapshotMeta(), leader.machine);
    cluster.settle();
    expect(leader.changes).toEqual(['done']);
  });

  test('is a learner after a restart, and a voter if only its snapshot says so (paper §7)', () => {
    const { cluster, leader } = serving({ nodes: 3, newcomers: 1 });
    const node = cluster.node(4);
    leader.change({ add: [member(4)] });
    cluster.settle();
    node.restart();
    cluster.isolate(4);
    cluster.advance(3 * ET);
    expect(node.status.configuration.learners).toEqual([4]);
    expect(cluster.sentOf('preVote', { from: 4 })).toEqual([]);
    cluster.heal();
    leader.change({ promote: [4] });
    cluster.advance(ET);
    node.compact(node.commitIndex);
    node.restart();
    expect(node.log).toEqual([]);
    leader.crash();
    expect(cluster.elect(4).status.configuration.voters).toEqual([1, 2, 3, 4]);
  });
});

describe('a change is refused', () => {
  test('M1: while another one is not committed (thesis §4.1)', () => {
    const { cluster, leader } = serving({ nodes: 3, newcomers: 2 });
    leader.change({ add: [member(4)] });
    expect(leader.change({ add: [member(5)] })).toMatchObject({ reason: 'changeUnderWay' });
    cluster.settle();
    expect(leader.change({ add: [member(5)] }).accepted).toBe(true);
  });

  test('during a transfer, by a follower, and until the new leader has committed an entry of its term', () => {
    const { cluster, leader } = serving({ nodes: 3, learners: 1 });
    const next = cluster.node(2);
    leader.transferTo(2);
    expect(leader.change({ remove: [4] })).toMatchObject({ reason: 'transferring' });
    expect(next.change({ remove: [4] })).toMatchObject({ reason: 'notLeader' });
    for (const kind of ['timeoutNow', 'requestVote', 'requestVoteResponse'] as const)
      cluster.deliver({ kind });
    expect(next.change({ remove: [4] })).toMatchObject({ reason: 'leaderNotReady' });
    cluster.settle();
    expect(next.change({ remove: [4] }).accepted).toBe(true);
  });

  test('in a joint configuration, and when it is empty (thesis §4.3)', () => {
    const { cluster, leader } = joint({ nodes: 3, learners: 2 }, { promote: [4] });
    expect(leader.change({ promote: [5] })).toMatchObject({ reason: 'changeUnderWay' });
    cluster.settle();
    expect(leader.change({})).toMatchObject({ reason: 'empty' });
  });

  const many = Array.from({ length: 13 }, (_, i) => 5 + i);
  test.each<[string, Partial<MembersChange>, ChangeRefusal]>([
    ['leaves no voter', { remove: [1, 2], demote: [3] }, 'noVoters'],
    ['removes an unknown node', { remove: [9] }, 'notMember'],
    ['adds a member', { add: [member(4)] }, 'alreadyMember'],
    ['adds a node twice', { add: [member(5), member(5)] }, 'malformed'],
    ['adds the id 0', { add: [member(0)] }, 'malformed'],
    ['adds and removes a node', { add: [member(5)], remove: [5] }, 'malformed'],
    ['promotes and removes a node', { promote: [4], remove: [4] }, 'malformed'],
    ['would wait for ever', { promote: [4], catchUpMsMax: Number.POSITIVE_INFINITY }, 'malformed'],
    ['promotes a voter', { promote: [2] }, 'notLearner'],
    ['demotes a learner', { demote: [4] }, 'notVoter'],
    ['makes 17 members', { add: many.map(member) }, 'tooMany'],
    ['makes 10 voters', { add: many.slice(6).map(member), promote: many.slice(6) }, 'tooMany'],
  ])('when it %s', (_, change, reason) => {
    const { cluster, leader } = serving({ nodes: 3, learners: 1 });
    expect(leader.change(change)).toMatchObject({ accepted: false, reason });
    expect([cluster.pending, votersInLog(leader), leader.changes]).toEqual([[], [], []]);
  });

  test('when one of two voters is down, because its removal could not be committed', () => {
    const { cluster, leader } = serving({ nodes: 2 });
    cluster.node(2).crash();
    leader.step({ kind: 'unreachable', peer: 2 });
    expect(leader.change({ remove: [2] })).toEqual({
      accepted: false,
      reason: 'noQuorum',
      tolerance: { before: -1, after: 0 },
    });
  });

  test('when the voters that stay and live are no majority, and is given up if that shows only later', () => {
    const { cluster, leader } = serving({ nodes: 3 });
    const change = { remove: [2], acceptsNoTolerance: true };
    cluster.node(3).crash();
    expect(leader.change(change).accepted).toBe(true);
    cluster.advance(6 * ET);
    expect([votersInLog(leader), leader.changes]).toEqual([[], ['notCaughtUp']]);
    expect(leader.change(change)).toEqual({
      accepted: false,
      reason: 'noQuorum',
      tolerance: { before: 0, after: -1 },
    });
  });

  test('when the cluster would no longer survive a failure, unless that is accepted', () => {
    const { leader } = serving({ nodes: 3 });
    const tolerance = { before: 1, after: 0 };
    expect(leader.change({ remove: [3] })).toEqual({
      accepted: false,
      reason: 'noTolerance',
      tolerance,
    });
    expect(leader.change({ remove: [3], acceptsNoTolerance: true })).toEqual({
      accepted: true,
      tolerance,
    });
  });

  test('when it needs a voter that has lost entries, until that one has them again', () => {
    const { cluster, leader } = serving({ nodes: 3 });
    const change = { remove: [2], acceptsNoTolerance: true };
    cluster.node(3).disk.damage(1);
    cluster.node(3).restart();
    cluster.advance(HEARTBEAT, false);
    exchangeHeartbeats(cluster);
    expect(leader.change(change)).toMatchObject({ reason: 'noQuorum' });
    cluster.settle();
    cluster.advance(HEARTBEAT);
    expect(leader.change(change).accepted).toBe(true);
  });

  test.each([2, 4])(
    'N2: when it adds the removed id %i, also after the log has forgotten it',
    (nodeId) => {
      const { cluster, leader } = serving({ nodes: 4 });
      leader.change({ remove: [nodeId] });
      cluster.settle();
      leader.compact(leader.commitIndex);
      leader.restart();
      cluster.elect(1);
      expect(leader.change({ add: [{ nodeId, birthId: 'wiped' }] })).toMatchObject({
        reason: 'idTooLow',
      });
    },
  );

  // The core knows of no other clusters. Their nodes are refused when they connect.
  test('when it adds the data directory of a member under a new id', () => {
    const { leader } = serving({ nodes: 3 });
    expect(leader.change({ add: [{ ...member(2), nodeId: 4 }] })).toMatchObject({
      reason: 'alreadyMember',
    });
  });
});
