// One node's data directory is restored from an older snapshot of its disk. It must neither confirm what it never did,
// nor help to lose what it once confirmed.

import { expect, it } from 'vitest';
import type { ReplicaHost } from '../../../simulation/replica-host.ts';
import { DEFAULTS, sagaInput } from '../machine/fixtures.ts';
import { Cluster } from './simulated-cluster.ts';

async function started() {
  const cluster = await new Cluster(3).start();
  const [leader, restored, other] = cluster.hosts as [ReplicaHost, ReplicaHost, ReplicaHost];
  const prepare = (at: number, gid: string) =>
    cluster
      .replica(at)
      .coordinator.execute(
        { kind: 'prepare', transaction: sagaInput(gid, 1), defaults: DEFAULTS },
        20_000,
      );
  const restart = async (host: ReplicaHost): Promise<void> => {
    host.kill(false);
    host.start();
    await cluster.pass(3_000);
  };
  return { cluster, leader, restored, other, prepare, restart };
}

it.each([1, 3])(
  'P1, SK1: a node that has missed %i of its starts confirms only what it has done',
  async (starts) => {
    const { cluster, restored, other, prepare, restart } = await started();
    restored.kill(false);
    const restore = restored.snapshotDisk();
    for (let count = 0; count < starts; count += 1) await restart(restored);
    const usedBoot = cluster.replica(1).bootId;
    await cluster.settled(Promise.all([prepare(1, 'old-1'), prepare(1, 'old-2')]));
    await restore();
    await cluster.settled(cluster.replica(0).transferLeadership(100, other.nodeId));
    restored.start();
    await cluster.pass(1_000, () => restored.replica !== undefined);
    // These have the operation ids of the old ones. They end with their process.
    const early: string[] = [];
    for (const gid of ['early-1', 'early-2']) {
      void prepare(1, gid).then(({ kind }) => kind === 'applied' && early.push(gid));
    }
    await cluster.pass(5_000);
    expect(early).toEqual([]);
    expect(cluster.replica(1).bootId).toBeGreaterThan(usedBoot);
    expect(await cluster.settled(prepare(1, 'new'))).toMatchObject({ result: { gid: 'new' } });
    expect(await cluster.statusOf(2, 'new')).toBe('prepared');
    expect(await restored.files.disk.list('/data')).not.toContain('unverified-copy');
  },
);

/** Only the leader and the node that is restored have had the commit. Then all three are down. */
async function commitThenRestore(isNoticed: boolean) {
  const scene = await started();
  const { cluster, leader, restored, other, prepare } = scene;
  const restore = restored.snapshotDisk();
  other.kill(false);
  expect(await cluster.settled(prepare(0, 'paid'))).toMatchObject({ kind: 'applied' });
  leader.kill(false);
  await restore(isNoticed);
  return scene;
}

it('P1, start-check.ts SK3: a known copy waits for the only node that has the commit', async () => {
  const { cluster, leader, restored, other } = await commitThenRestore(true);
  restored.start();
  other.start();
  await cluster.pass(30_000);
  expect([1, 2].map((at) => cluster.replica(at).raft.leadership().leaderId)).toEqual([
    undefined,
    undefined,
  ]);
  const { members } = await cluster.settled(cluster.replica(1).members.describe());
  expect(members.map(({ state }) => state)).toContain('recovering');
  leader.start();
  await cluster.pass(5_000);
  for (const at of [0, 1, 2]) expect(await cluster.statusOf(at, 'paid')).toBe('prepared');
});

it('P1, start-check.ts SK2: a copy that nobody has noticed elects no log that is behind a voter which it reaches', async () => {
  const { cluster, leader, restored, other } = await commitThenRestore(false);
  restored.start();
  other.start();
  await cluster.pass(600);
  // It answers in time, but its own election timeout ends last.
  leader.start();
  await cluster.pass(8_000);
  for (const at of [0, 1, 2]) expect(await cluster.statusOf(at, 'paid')).toBe('prepared');
});

it('a cluster whose directories are moved one after the other goes on by itself', async () => {
  const { cluster, prepare } = await started();
  for (const host of cluster.hosts) {
    host.kill(false);
    await host.snapshotDisk()(true);
    host.start();
    await cluster.pass(4_000);
  }
  for (const at of [0, 1, 2]) {
    await cluster.settled(cluster.replica(at).transferLeadership(100));
    await cluster.pass(1_000);
    expect(await cluster.settled(prepare(2, `new-${at}`))).toMatchObject({
      result: { kind: 'success' },
    });
  }
});

it('P8: a node with a slow disk serves after a restart, although the load never pauses', async () => {
  const { cluster, restored: slow, prepare } = await started();
  slow.kill(false);
  slow.files.stallMs = 100;
  let isAnswered = false;
  const load = async (name: string): Promise<void> => {
    for (let at = 0; !isAnswered; at += 1) await prepare(0, `${name}-${at}`);
  };
  const loads = Promise.all([load('a'), load('b')]);
  slow.start();
  await cluster.pass(5_000, () => slow.replica !== undefined);
  void prepare(1, 'new').then(({ kind }) => (isAnswered = kind === 'applied'));
  await cluster.pass(15_000, () => isAnswered);
  expect(isAnswered).toBe(true);
  await cluster.settled(loads);
});
