// Whole replicas in the simulator's world, some of which have a state that differs in a way that they cannot notice alone.

import { describe, expect, it } from 'vitest';
import { definitionKey, stateKey } from '../../../../src/engine/state/index.ts';
import type { ReplicaHost } from '../../../simulation/replica-host.ts';
import { DEFAULTS, sagaInput } from '../machine/fixtures.ts';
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

it('a node that differs does not rebuild from its own log, although that is complete', async () => {
  const cluster = await new Cluster(3).start();
  const host = cluster.hosts[1] as ReplicaHost;
  const { bootId, log } = cluster.replica(1);
  expect(log.stats().firstIndex).toBe(1);
  cluster.spoilDigest(1);
  await cluster.pass(5_000, () => (host.replica?.bootId ?? 0) > bootId);
  expect(cluster.replica(1).raft.leadership().recovering).toBe(true);
  expect(cluster.replica(1).log.stats().lastIndex).toBe(0);
  await cluster.pass(3_000);
  expect(cluster.digestCount()).toBe(1);
  expect((await host.files.disk.list('/data')).join()).not.toContain('rebuild');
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

it('a leader that differs from a majority is rebuilt although another node is down', async () => {
  const cluster = await new Cluster(5).start();
  const [down] = cluster.hosts.splice(4);
  down?.retire();
  cluster.spoilDigest(0);
  expect(await cluster.run(5_000)).toEqual([true, false, false, false]);
  expect(cluster.digestCount()).toBe(1);
});

describe('with the comparison too slow to help, a leader', () => {
  const submit = { kind: 'submit', transaction: sagaInput('g7', 3), defaults: DEFAULTS } as const;

  /** `harm` is done to the disk of a follower while it is down, and then it becomes the leader. */
  async function harmedLeader(harm: (kv: ReplicaHost['kv'], path: string) => boolean) {
    const comparison = { compareIntervalMs: 1e9, compareKeysMax: 1, scrubBytesMax: 0 };
    const cluster = await new Cluster(3, 1_000, { comparison }).start();
    const abort = { kind: 'forceStop', gid: 'g7', by: 'test', reason: '' } as const;
    await cluster.settled(cluster.replica(0).coordinator.execute(abort, 5_000));
    await cluster.run(1_000);
    const host = cluster.hosts[1] as ReplicaHost;
    host.kill(false);
    expect(host.kv.paths().some((path) => harm(host.kv, path))).toBe(true);
    host.start();
    await cluster.pass(3_000);
    await cluster.settled(cluster.replica(0).transferLeadership(100, host.nodeId));
    return cluster;
  }

  it.each([
    ['a stale record', (kv, path) => kv.revertKey(path, stateKey('g7'))],
    ['a record that has vanished', (kv, path) => kv.loseKey(path, definitionKey('g7'))],
    [
      'a transaction that has vanished',
      (kv, path) => kv.loseKey(path, definitionKey('g7')) && kv.loseKey(path, stateKey('g7')),
    ],
  ] satisfies [string, Parameters<typeof harmedLeader>[0]][])(
    'P3: does not act on %s, and is rebuilt',
    async (_what, harm) => {
      const cluster = await harmedLeader(harm);
      const outcome = await cluster.settled(cluster.replica(2).coordinator.execute(submit, 9_000));
      expect(outcome).toMatchObject({ kind: 'applied', result: { kind: 'failure' } });
      await cluster.pass(5_000);
      for (const at of [0, 1, 2]) expect(await cluster.statusOf(at, 'g7')).toBe('failed');
      expect(cluster.replica(1).wasStateDamaged).toBe(true);
    },
  );

  it('P3, LO1: does not run a transaction again whose records both vanish while it leads', async () => {
    const cluster = await harmedLeader(() => true);
    const { kv } = cluster.hosts[1] as ReplicaHost;
    for (const key of [definitionKey('g7'), stateKey('g7')])
      expect(kv.paths().some((path) => kv.loseKey(path, key))).toBe(true);
    const outcome = await cluster.settled(cluster.replica(2).coordinator.execute(submit, 9_000));
    expect(outcome).not.toMatchObject({ result: { kind: 'success' } });
    await cluster.pass(5_000);
    for (const at of [0, 1, 2]) expect(await cluster.statusOf(at, 'g7')).toBe('failed');
    expect(cluster.replica(1).wasStateDamaged).toBe(true);
  });
});

it('a copy that is restored twice does not get the same boot id again', async () => {
  const cluster = await new Cluster(3).start();
  const host = cluster.hosts[1] as ReplicaHost;
  const restore = host.snapshotDisk();
  const bootIds = new Set<number>();
  for (let round = 0; round < 2; round += 1) {
    await restore(true);
    host.start();
    while (host.replica === undefined) await cluster.pass(1);
    bootIds.add(host.replica.bootId);
  }
  expect(bootIds.size).toBe(2);
});

it('no node rebuilds for a record that all of them lack', async () => {
  const cluster = await new Cluster(3).start();
  await cluster.settled(
    cluster
      .replica(0)
      .coordinator.execute({ kind: 'forceStop', gid: 'g7', by: 'test', reason: '' }, 5_000),
  );
  await cluster.run(1_000);
  for (const host of cluster.hosts) {
    host.kill(false);
    expect(host.kv.paths().some((path) => host.kv.loseKey(path, LOST_KEY))).toBe(true);
    host.start();
  }
  await cluster.pass(8_000);
  expect(cluster.hosts.map(({ replica }) => replica?.wasStateDamaged)).toEqual([
    false,
    false,
    false,
  ]);
});
