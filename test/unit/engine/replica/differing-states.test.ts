// Whole replicas in the simulator's world, some of which have a state that differs in a way that they cannot notice alone.

import { describe, expect, it } from 'vitest';
import { definitionKey } from '../../../../src/engine/machine/index.ts';
import type { ReplicaHost } from '../../../simulation/replica-host.ts';
import { Cluster } from './simulated-cluster.ts';

const LOST_KEY = definitionKey('g7');

describe.each([
  ['the leader', 0, [true, false, false]],
  ['a follower', 1, [false, true, false]],
])('%s alone rebuilds its state', (_who, at, expected) => {
  it('if its digest differs', async () => {
    const cluster = await new Cluster(3).start();
    cluster.spoilDigest(at);
    expect(await cluster.run(5_000)).toEqual(expected);
    expect(cluster.digestCount()).toBe(1);
  });

  it('if a value has vanished from its disk', async () => {
    const cluster = await new Cluster(3).start();
    const { kv } = cluster.hosts[at] as ReplicaHost;
    expect(kv.paths().some((path) => kv.loseKey(path, LOST_KEY))).toBe(true);
    expect(await cluster.run(10_000)).toEqual(expected);
    expect(kv.paths().some((path) => kv.contents(path).has(LOST_KEY))).toBe(true);
  });
});

it('two of five that differ get a snapshot one after the other', async () => {
  const cluster = await new Cluster(5, 5).start();
  const { generation } = cluster.replica(3).store;
  cluster.spoilDigest(0);
  cluster.spoilDigest(3);
  expect(await cluster.run(10_000)).toEqual([true, false, false, true, false]);
  expect(cluster.replica(3).store.generation).toBeGreaterThan(generation);
  expect(cluster.digestCount()).toBe(1);
});

it('of three nodes that all differ none rebuilds, and the leader says so', async () => {
  const cluster = await new Cluster(3).start();
  cluster.spoilDigest(1);
  cluster.spoilDigest(2);
  expect(await cluster.run(3_000)).toEqual([false, false, false]);
  expect(cluster.replica(0).comparison.stats.undecidedCount).toBeGreaterThan(0);
});
