// The joint configuration, and what it means for commits, elections, reads and the lease: thesis §4.3.

import { describe, expect, test } from 'vitest';
import { exchangeAppends, exchangeHeartbeats, joint, serving, votersInLog } from './members.ts';
import { ET, HEARTBEAT } from './timeouts.ts';

const SIX = { nodes: 3, learners: 3 };
const REPLACE_ALL = { promote: [4, 5, 6], remove: [1, 2, 3] };
const HALVES = [
  { first: [2, 3, 4], last: 5 },
  { first: [4, 5, 6], last: 2 },
];

describe('a joint configuration', () => {
  test.each(HALVES)(
    'commits with both majorities, and not with $first (thesis §4.3)',
    ({ first, last }) => {
      const { cluster, leader } = joint(SIX, REPLACE_ALL);
      const { lastIndex } = leader.status;
      exchangeAppends(cluster, first);
      expect(leader.commitIndex).toBe(lastIndex - 1);
      exchangeAppends(cluster, [last]);
      expect(leader.commitIndex).toBe(lastIndex);
    },
  );

  test.each(HALVES)(
    'elects with both majorities, and not with $first (thesis §4.3)',
    ({ first, last }) => {
      const { cluster, leader } = joint(SIX, REPLACE_ALL);
      leader.restart();
      cluster.advanceOnly(1, ET);
      for (const kind of ['preVote', 'preVoteResponse', 'requestVote'] as const)
        cluster.deliver({ kind });
      for (const from of first) cluster.deliver({ from });
      expect(leader.role).toBe('candidate');
      cluster.deliver({ from: last });
      expect(leader.role).toBe('leader');
    },
  );

  test('M2: is ended by the next leader, when that one has committed it (thesis §4.3)', () => {
    const { cluster, leader } = joint({ nodes: 3, learners: 1 }, { promote: [4], remove: [1] });
    const next = cluster.node(2);
    cluster.deliver({ to: 2 });
    leader.crash();
    cluster.advanceOnly(2, 1.1 * ET);
    for (const kind of [
      'preVote',
      'preVoteResponse',
      'requestVote',
      'requestVoteResponse',
    ] as const)
      cluster.deliver({ kind });
    expect([next.role, votersInLog(next)]).toEqual(['leader', ['1,2,3>2,3,4']]);
    cluster.settle();
    expect(votersInLog(cluster.node(4))).toEqual(['1,2,3>2,3,4', '2,3,4']);
    expect(next.changes).toEqual([]);
  });

  test('is ended once, although entries follow it (thesis §4.3)', () => {
    const { cluster, leader } = joint({ nodes: 4 }, { remove: [4] });
    for (const command of ['b', 'c', 'd']) {
      leader.propose(command);
      cluster.deliver();
    }
    cluster.advance(ET);
    expect(votersInLog(leader)).toEqual(['1,2,3,4>1,2,3', '1,2,3']);
    expect([leader.commands, leader.changes]).toEqual([['a', 'b', 'c', 'd'], ['done']]);
  });

  test('makes a voter a learner only at its end, and the leader keeps what it knows of the node', () => {
    const { cluster, leader } = joint({ nodes: 3 }, { demote: [3] });
    const { matchIndex } = leader.peer(3);
    expect(leader.status.configuration).toMatchObject({ learners: [], learnersNext: [3] });
    exchangeAppends(cluster, [2]);
    expect(leader.status.configuration).toMatchObject({ learners: [3], learnersNext: [] });
    expect(leader.peer(3)).toMatchObject({ state: 'replicate', matchIndex });
  });

  test('gives way to the one before it when its entry is taken back (thesis §4.1)', () => {
    const { cluster, leader } = joint({ nodes: 3 }, { remove: [3] });
    expect(leader.status.configuration.voters).toEqual([1, 2]);
    cluster.isolate(1);
    cluster.elect(2);
    cluster.heal();
    cluster.advance(ET);
    expect(leader.status.configuration).toEqual(cluster.configuration);
    expect(leader.changes).toEqual(['unknown']);
  });

  test('at its end, entries and reads that have the smaller majority wait no longer', () => {
    const { cluster, leader } = joint({ nodes: 2 }, { remove: [2] });
    cluster.deliver({ to: 2 });
    leader.propose('b');
    const read = leader.read();
    expect([leader.commands, leader.reads.has(read)]).toEqual([['a'], false]);
    leader.manualDisk = true;
    cluster.deliver({ kind: 'appendEntriesResponse' });
    expect([leader.commands, leader.reads.get(read)]).toEqual([['a', 'b'], 2]);
  });

  test('is restored from a snapshot, with the promotion in it (paper §7)', () => {
    const { cluster, leader } = joint({ nodes: 3, learners: 1 }, { promote: [4], demote: [3] });
    exchangeAppends(cluster, [2]);
    cluster.node(4).receiveSnapshot(1, leader.snapshotMeta(), leader.machine);
    expect(cluster.node(4).status.configuration).toMatchObject({
      voters: [1, 2, 4],
      outgoing: [1, 2, 3],
      learnersNext: [3],
    });
  });

  test('is not kept from a spare that the new majority needs', () => {
    const { cluster, leader } = serving({ nodes: 3, config: { spareDelayMsMax: 20 } });
    leader.propose('b');
    exchangeAppends(cluster, [2, 3]);
    leader.change({ remove: [2], acceptsNoTolerance: true });
    cluster.settle();
    expect(leader.changes).toEqual(['done']);
  });
});

describe('the dispatch lease', () => {
  test('M4: holds at every step of a change in which the leader stays', () => {
    const { cluster, leader } = serving(SIX);
    leader.change({ promote: [4, 5], remove: [2, 3] });
    do {
      expect(leader.core.leaseUntilMs()).toBeGreaterThan(cluster.nowMs);
    } while (cluster.deliver() > 0);
    expect(leader.changes).toEqual(['done']);
  });

  test('is not entrusted to voters that have not heard of the end of a transfer', () => {
    const { cluster, leader } = serving({ nodes: 3, learners: 1 });
    leader.change({ promote: [4], remove: [2] });
    leader.transferTo(3);
    cluster.drop({ kind: 'timeoutNow' });
    cluster.advance(ET - 1);
    cluster.advance(1, false);
    cluster.deliver({ to: 2 });
    cluster.deliver({ from: 2 });
    expect(leader.core.leaseUntilMs()).toBeGreaterThan(cluster.nowMs);
    expect(votersInLog(leader)).toEqual([]);
    exchangeHeartbeats(cluster);
    expect(votersInLog(leader)).toEqual(['1,2,3>1,3,4']);
  });

  test('is over before the only voter that is left can restart and elect itself', () => {
    const { cluster, leader } = joint({ nodes: 2 }, { remove: [1] });
    exchangeAppends(cluster, [2]);
    cluster.deliver({ to: 2 });
    cluster.node(2).restart();
    expect([leader.role, cluster.node(2).role]).toEqual(['leader', 'leader']);
    expect(leader.core.leaseUntilMs()).toBe(0);
  });

  test('is respected by a node that restarts and is the only voter in its own log', () => {
    const { cluster, leader } = serving({ nodes: 1, learners: 1 });
    const next = cluster.node(2);
    leader.manualDisk = true;
    leader.change({ promote: [2] });
    cluster.settle();
    // The promotion has reached only the disk of node 2, for which node 1 then votes.
    leader.crash();
    leader.manualDisk = false;
    leader.disk.hardState = { term: next.term + 1, vote: 2 };
    leader.start();
    cluster.advanceOnly(1, ET - HEARTBEAT);
    expect(leader.status).toMatchObject({ role: 'follower', configuration: { voters: [1] } });
    cluster.advanceOnly(1, HEARTBEAT);
    expect(leader.role).toBe('leader');
  });
});
