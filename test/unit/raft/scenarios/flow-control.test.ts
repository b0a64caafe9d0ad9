// How much a leader sends to each follower, and when: raft paper §5.3; thesis §10.2.

import { describe, expect, test } from 'vitest';
import type { Entry } from '../../../../src/raft/core/index.ts';
import { ScenarioCluster } from './harness.ts';
import { ack, heartbeat, rejection } from './messages.ts';
import { leaderOf } from './replication-fixtures.ts';
import { ET, HEARTBEAT } from './timeouts.ts';

describe('flow control', () => {
  test('acknowledgements that arrive out of order never lower match or next (paper §5.3)', () => {
    const { cluster, leader } = leaderOf(3, { inflightAppendsMax: 8 });
    for (const command of ['a', 'b', 'c']) {
      leader.propose(command);
    }
    cluster.take();
    leader.receive(ack({ from: 2, to: 1, term: leader.term }, 4));
    leader.receive(ack({ from: 2, to: 1, term: leader.term }, 2));
    expect(leader.peer(2)).toMatchObject({ matchIndex: 4, nextIndex: 5 });
  });

  test('a refusal of what was acknowledged since is ignored (paper §5.3)', () => {
    const { cluster, leader } = leaderOf(3);
    leader.propose('a');
    cluster.settle();
    const before = leader.peer(2);
    leader.receive(rejection({ from: 2, to: 1, term: leader.term }, 1, [0, 0]));
    expect(leader.peer(2)).toMatchObject({
      matchIndex: before.matchIndex,
      nextIndex: before.nextIndex,
    });
  });

  test('an acknowledgement of an earlier term, or of an earlier life of either side, raises nothing (paper §5.3)', () => {
    const { cluster, leader } = leaderOf(3);
    leader.propose('a');
    cluster.take();
    const { matchIndex } = leader.peer(2);
    leader.receive(ack({ from: 2, to: 1, term: leader.term - 1 }, 2));
    leader.receive(ack({ from: 2, to: 1, term: leader.term }, 2, 0));
    expect(leader.peer(2).matchIndex).toBe(matchIndex);
    // A new life of the follower may have lost what the old one held.
    leader.receive(heartbeatOfNewBoot(leader.term));
    leader.receive(ack({ from: 2, to: 1, term: leader.term, fromBoot: 1 }, 2));
    expect(leader.peer(2).matchIndex).toBeLessThan(2);
    expect(leader.commitIndex).toBe(1);
  });

  test('R2: a full window pauses; a heartbeat answer lets one append through, and the lost ones are sent again (thesis §10.2.1)', () => {
    const { cluster, leader } = leaderOf(3, { inflightAppendsMax: 2 });
    cluster.isolate(3);
    for (const command of ['a', 'b', 'c', 'd']) {
      leader.propose(command);
    }
    expect(cluster.take({ kind: 'appendEntries', to: 2 })).toHaveLength(2);
    leader.propose('e');
    expect(cluster.take({ kind: 'appendEntries', to: 2 })).toHaveLength(0);
    cluster.advance(HEARTBEAT * 3);
    expect(cluster.node(2).log).toEqual(leader.log);
    expect(leader.commitIndex).toBe(leader.log.length);
  });

  test('slots and bytes in flight are freed by acknowledgements and by a new start (thesis §10.2.1)', () => {
    const { cluster, leader } = leaderOf(3);
    leader.proposeBytes(500);
    expect(leader.peer(2).inflightBytes).toBeGreaterThanOrEqual(500);
    cluster.settle();
    expect(leader.peer(2).inflightBytes).toBe(0);
    leader.proposeBytes(500);
    cluster.take();
    leader.step({ kind: 'unreachable', peer: 2 });
    cluster.settle();
    expect(leader.peer(2).inflightBytes).toBe(0);
  });

  test('entries that are on disk only, and larger than an append, are all sent ahead that may be in flight (thesis §10.2.1)', () => {
    const inflightAppendsMax = 3;
    const { cluster, leader } = leaderOf(3, {
      windowBytesMax: 1,
      appendBytesMax: 100,
      inflightBytesMax: 10_000,
      inflightAppendsMax,
    });
    const node = cluster.node(3);
    cluster.isolate(3);
    for (let i = 0; i < 8; i++) {
      leader.proposeBytes(500);
      cluster.settle();
    }
    cluster.heal();
    leader.fetchedFrom.length = 0;
    const before = node.status.lastIndex;
    node.manualDisk = true;
    cluster.advanceUntil(() => node.status.lastIndex > before);
    expect(node.status.lastIndex).toBe(before + inflightAppendsMax);
    node.manualDisk = false;
    node.persist();
    cluster.settle();
    expect(node.status.lastIndex).toBe(leader.status.lastIndex);
    expect(leader.fetchedFrom).toEqual([...new Set(leader.fetchedFrom)]);
  });

  test('nothing is read from the disk for a peer whose bytes in flight are used up (thesis §10.2.1)', () => {
    const { cluster, leader } = leaderOf(3, { windowBytesMax: 1, inflightBytesMax: 400 });
    cluster.isolate(3);
    for (let i = 0; i < 8; i++) {
      leader.proposeBytes(500);
      cluster.settle();
    }
    expect(leader.fetchedFrom).toEqual([]);
    cluster.heal();
    cluster.advanceUntil(() => cluster.node(3).status.lastIndex === leader.status.lastIndex);
  });

  test('a caught-up follower that is probed is replicated to again after a heartbeat answer (thesis §10.2.1)', () => {
    const { cluster, leader } = leaderOf(3);
    leader.step({ kind: 'unreachable', peer: 2 });
    expect(leader.peer(2).state).toBe('probe');
    cluster.take();
    cluster.advance(HEARTBEAT * 3);
    expect(leader.peer(2).state).toBe('replicate');
  });

  test('a follower that is reported unreachable is probed again behind what it has acknowledged (thesis §10.2.1)', () => {
    const { leader } = leaderOf(3);
    const { matchIndex } = leader.peer(2);
    leader.propose('lost');
    expect(leader.peer(2).nextIndex).toBe(matchIndex + 2);
    leader.step({ kind: 'unreachable', peer: 2 });
    expect(leader.peer(2)).toMatchObject({ state: 'probe', matchIndex, nextIndex: matchIndex + 1 });
  });

  test('proposals beyond the bound of uncommitted bytes are refused, and accepted when it is free again (thesis §10.2.1)', () => {
    const { cluster, leader } = leaderOf(3, { uncommittedBytesMax: 1_000 });
    let accepted = 0;
    while (leader.proposeBytes(300).accepted) {
      accepted++;
      expect(accepted).toBeLessThan(10);
    }
    expect(accepted).toBeGreaterThan(0);
    expect(leader.proposeBytes(300)).toMatchObject({ accepted: false, reason: 'overloaded' });
    cluster.settle();
    expect(leader.status.uncommittedBytes).toBe(0);
    expect(leader.proposeBytes(300).accepted).toBe(true);
  });

  test('a follower refuses proposals and names the leader; without a leader it names none (paper §8)', () => {
    const { cluster } = leaderOf(3);
    expect(cluster.node(2).propose('a')).toMatchObject({
      accepted: false,
      reason: 'notLeader',
      leaderId: 1,
    });
    const alone = new ScenarioCluster({ nodes: 3 }).node(1);
    expect(alone.propose('a')).toMatchObject({
      accepted: false,
      reason: 'notLeader',
      leaderId: undefined,
    });
  });

  test('once its term is over a leader sends nothing in its name (paper §5.1)', () => {
    const { cluster, leader } = leaderOf(3);
    leader.propose('a');
    cluster.take();
    leader.receive(heartbeat({ from: 2, to: 1, term: leader.term + 1 }));
    leader.step({ kind: 'unreachable', peer: 3 });
    leader.propose('b');
    cluster.advanceOnly(1, 0.9 * ET);
    for (const kind of ['appendEntries', 'heartbeat'] as const) {
      expect(cluster.take({ kind, from: 1 })).toEqual([]);
    }
  });

  test('R1: a log that is sent in parts, by bytes, arrives whole and in order (thesis §10.2.1)', () => {
    const { cluster, leader } = leaderOf(3, { appendBytesMax: 250 });
    cluster.isolate(3);
    cluster.isolate(2);
    for (let i = 0; i < 20; i++) {
      leader.proposeBytes(100);
    }
    cluster.take();
    cluster.sent.length = 0;
    cluster.heal();
    cluster.advance(HEARTBEAT * 4);
    expect(cluster.node(2).log).toEqual(leader.log);
    const parts = cluster.sentOf('appendEntries', { to: 2 });
    expect(parts.length).toBeGreaterThan(5);
    for (const part of parts) {
      part.entries.forEach((e: Entry, i: number) => {
        expect(e.index).toBe(part.prevLogIndex + 1 + i);
      });
      expect(part.entries.length).toBeLessThanOrEqual(4);
    }
  });
});

function heartbeatOfNewBoot(term: number): ReturnType<typeof ack> {
  return rejection({ from: 2, to: 1, term, fromBoot: 2 }, 1, [1, term]);
}
