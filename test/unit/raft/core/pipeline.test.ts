// A distant follower gets further appends, which are paced and bounded.

import { describe, expect, test } from 'vitest';
import type { Message } from '../../../../src/raft/core/index.ts';
import { RoundTrip } from '../../../../src/raft/core/replication/pipeline.ts';
import { Cluster, CONFIG } from './cluster.ts';

const config = { ...CONFIG, inflightBytesMax: 10_000, windowBytesMax: 20_000 };

/** The heartbeats to the followers have taken these times. Nothing is delivered afterwards. */
function distant(...roundTripsMs: readonly number[]) {
  const cluster = new Cluster({ nodes: roundTripsMs.length + 1, config });
  const leader = cluster.elect();
  const followers = cluster.nodes.filter((node) => node !== leader);
  const byDistance = followers
    .map(({ id }, at) => ({ id, roundTripMs: roundTripsMs[at]! }))
    .sort((a, b) => a.roundTripMs - b.roundTripMs);
  // Until the samples of the election no longer count.
  for (let round = 0; round < 210; round += 1) {
    const sentAtMs = leader.core!.nextDeadlineMs();
    cluster.nowMs = sentAtMs;
    leader.step({ kind: 'timeout' });
    const heartbeats = cluster.messages.splice(0);
    for (const { id, roundTripMs } of byDistance) {
      cluster.nowMs = sentAtMs + roundTripMs;
      cluster.messages.push(...heartbeats.filter(({ to }) => to === id));
      cluster.settle();
    }
  }
  const sentAtMs: number[][] = followers.map(() => []);
  const startMs = cluster.nowMs;
  const note = (message: Message): boolean => {
    if (message.kind === 'appendEntries' && message.entries.length > 0)
      sentAtMs[followers.findIndex(({ id }) => id === message.to)]?.push(cluster.nowMs - startMs);
    return false;
  };
  const proposeEachMs = (count: number, bytes = 1): void => {
    for (let at = 0; at < count; at += 1) {
      leader.propose(bytes);
      cluster.run(1, note);
    }
  };
  return { cluster, leader, sentAtMs, note, proposeEachMs };
}

describe('appends without a response', () => {
  test('fill the round trip of each follower, and a nearby one gets two (pipeline.ts PI1)', () => {
    const { sentAtMs, proposeEachMs } = distant(1.9, 6);
    proposeEachMs(20);
    expect(sentAtMs).toEqual([
      [0, 1],
      [0, 1, 3, 5, 7],
    ]);
  });

  test('are bounded, and then further apart', () => {
    const { sentAtMs, proposeEachMs } = distant(5 * CONFIG.pacedAppendsMax);
    proposeEachMs(50);
    expect(sentAtMs).toEqual([[0, 1, 6, 11, 16, 21, 26, 31, 36, 41]]);
  });

  test('leave on time when no other event follows', () => {
    const { cluster, sentAtMs, note, proposeEachMs } = distant(40);
    proposeEachMs(3);
    cluster.run(30, note);
    expect(sentAtMs).toEqual([[0, 1, 6]]);
  });

  test('keep within the bytes in flight, and leave no deadline behind', () => {
    const { cluster, leader, sentAtMs, note, proposeEachMs } = distant(40);
    proposeEachMs(3, 0.4 * config.inflightBytesMax);
    cluster.run(30, note);
    expect(sentAtMs).toEqual([[0, 1]]);
    expect(leader.core?.nextDeadlineMs()).toBeGreaterThan(cluster.nowMs);
  });

  test('are sent again when all of them were lost', () => {
    const { cluster, leader, proposeEachMs } = distant(10, 10);
    proposeEachMs(20);
    cluster.run(2 * CONFIG.heartbeatIntervalMs);
    expect(leader.status.commitIndex).toBe(leader.status.lastIndex);
  });
});

describe('the round trip', () => {
  test.each([
    [[1, 60], 1],
    [[60, 1, 30, 70], 30],
  ])('of followers at %j is %i for the quorum', (roundTripsMs, expected) => {
    expect(distant(...roundTripsMs).leader.core?.quorumRoundTripMs()).toBe(expected);
  });

  test('ignores responses that are late for a while, and follows a longer route', () => {
    const roundTrip = new RoundTrip();
    const sampleUntil = (fromMs: number, toMs: number, tookMs: number): number | undefined => {
      for (let atMs = fromMs; atMs < toMs; atMs += 100) roundTrip.sample(atMs - tookMs, atMs);
      return roundTrip.ms;
    };
    expect(roundTrip.ms).toBeUndefined();
    expect(sampleUntil(0, 10_000, 1)).toBe(1);
    expect(sampleUntil(10_000, 20_000, 60)).toBe(1);
    expect(sampleUntil(20_000, 21_000, 60)).toBe(60);
    expect(sampleUntil(21_000, 21_100, 2)).toBe(2);
  });
});
