// A quorum of the data directories is rolled back, so commits are really lost.

import { describe, expect, it } from 'vitest';
import { endQuarantineAfterMove } from '../../../../src/engine/admin/index.ts';
import { Recovery } from '../../../../src/engine/backup/index.ts';
import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import {
  areQuorum,
  Copies,
  type CopiesDeps,
  parseCopies,
} from '../../../../src/engine/replica/copies.ts';
import { restorePointOf } from '../../../../src/engine/state/index.ts';
import type { Configuration } from '../../../../src/raft/index.ts';
import type { ReplicaHost } from '../../../simulation/replica-host.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { DEFAULTS, sagaInput } from '../machine/fixtures.ts';
import { Cluster } from './simulated-cluster.ts';

const OPERATOR = { actor: CLUSTER_ACTOR, reason: '' };

function prepare(cluster: Cluster, at: number, gid: string) {
  const request = { kind: 'prepare', transaction: sagaInput(gid, 3), defaults: DEFAULTS } as const;
  return cluster.replica(at).coordinator.execute(request, 20_000);
}

async function resultOfPrepare(cluster: Cluster, at: number, gid: string): Promise<unknown> {
  const outcome = await cluster.settled(prepare(cluster, at, gid));
  const result = outcome.kind === 'applied' ? outcome.result : outcome;
  return 'code' in result ? result.code : result.kind;
}

const quarantines = (cluster: Cluster): readonly (boolean | undefined)[] =>
  cluster.hosts.map(({ replica }) => replica?.quarantine.isActive);

/** The first `count` nodes commit `lost` alone, and are then rolled back. All are down. */
async function rolledBack(nodes: number, count: number, isNoticed = true): Promise<Cluster> {
  const cluster = await new Cluster(nodes).start();
  const copies = cluster.hosts.slice(0, count);
  for (const host of cluster.hosts.slice(count)) host.kill(false);
  const restores = copies.map((host) => host.snapshotDisk());
  expect(await resultOfPrepare(cluster, 0, 'lost')).toBe('success');
  for (const restore of restores) await restore(isNoticed);
  return cluster;
}

async function restartAll(cluster: Cluster): Promise<void> {
  for (const host of cluster.hosts) host.kill(false);
  for (const host of cluster.hosts) host.start();
  await cluster.pass(6_000);
}

describe.each([
  [1, 1],
  [3, 2],
  [3, 3],
  [5, 3],
])('of %i nodes, %i are known copies', (nodes, count) => {
  it('P3, CQ2: the quarantine begins, and survives the marks and a restart', async () => {
    const cluster = await rolledBack(nodes, count);
    for (let round = 0; round < 2; round += 1) {
      await restartAll(cluster);
      expect(quarantines(cluster)).toEqual(Array(nodes).fill(true));
      expect(await resultOfPrepare(cluster, nodes - 1, 'lost')).toBe('QUARANTINED');
      for (const { files } of cluster.hosts)
        expect(await files.disk.list('/data')).not.toContain('unverified-copy');
    }
  });

  it('a release for moved disks leaves no trace, also after the next election', async () => {
    const cluster = await rolledBack(nodes, count);
    await restartAll(cluster);
    const released = cluster.replica(0).admin.propose(endQuarantineAfterMove, null, OPERATOR);
    expect(await cluster.settled(released)).toMatchObject({ kind: 'done' });
    for (const { replica } of nodes > 1 ? cluster.hosts : [])
      await cluster.settled(replica!.transferLeadership(100));
    await cluster.pass(1_000);
    expect(await resultOfPrepare(cluster, nodes - 1, 'new')).toBe('success');
    expect(await resultOfPrepare(cluster, nodes - 1, 'g1')).toBe('success');
    expect(restorePointOf(cluster.replica(nodes - 1).store.apply)).toBeUndefined();
  });
});

it('the ordinary release holds what was unfinished', async () => {
  const cluster = await rolledBack(3, 2);
  await restartAll(cluster);
  await cluster.settled(new Recovery(cluster.replica(0)).release(5_000, OPERATOR));
  expect(await resultOfPrepare(cluster, 0, 'new')).toBe('success');
  expect(await resultOfPrepare(cluster, 0, 'g1')).toBe('QUARANTINED');
});

it('P3: what waited at the node that kept running is refused', async () => {
  const cluster = await new Cluster(3).start();
  const [first, second, survivor] = cluster.hosts as [ReplicaHost, ReplicaHost, ReplicaHost];
  for (const host of [first, second]) await host.snapshotDisk()(true);
  await cluster.pass(2_000);
  expect(survivor.replica).toBeDefined();
  for (const host of [first, second]) host.start();
  expect(await resultOfPrepare(cluster, 2, 'waited')).toBe('QUARANTINED');
  expect(await cluster.statusOf(2, 'waited')).toBe('absent');
});

it('CQ3: a leader that dies before the quarantine is applied leaves it to the next', async () => {
  const cluster = await rolledBack(3, 2);
  for (const host of cluster.hosts) host.start();
  const isPending = (host: ReplicaHost): boolean => host.replica?.quarantine.isActive === true;
  await cluster.pass(6_000, () => cluster.hosts.some(isPending));
  const leader = cluster.hosts.find(isPending)!;
  expect(restorePointOf(leader.replica!.store.apply)).toBeUndefined();
  leader.kill(true);
  await cluster.pass(3_000);
  leader.start();
  await cluster.pass(6_000);
  expect(quarantines(cluster)).toEqual([true, true, true]);
});

it('a minority of copies begins no quarantine', async () => {
  const cluster = await new Cluster(5).start();
  for (const host of cluster.hosts.slice(0, 2)) await host.snapshotDisk()(true);
  await restartAll(cluster);
  expect(await resultOfPrepare(cluster, 0, 'new')).toBe('success');
});

it.each([
  ['is forgotten when they have been verified and restarted', 2_000, false],
  ['counts while they repeat it, whatever later start they have forgotten', 0, true],
])('a report of copies %s', async (_what, silentMs, isOwed) => {
  const cluster = await new Cluster(3).start();
  const reported = [0, 1].map((at) => cluster.replica(at));
  const report = reported.map(({ identity, bootId }) => ({ nodeId: identity.nodeId, bootId }));
  await restartAll(cluster);
  const { store, raft } = cluster.replica(2);
  const clock = new ManualClock();
  const deps = { clusterId: 'c', store, raft: () => raft, clock, electionTimeoutMs: 1_000 };
  const copies = new Copies(deps as unknown as CopiesDeps);
  copies.recordReport(report);
  await clock.advance(silentMs);
  expect(copies.lead(raft.status().term) !== undefined).toBe(isOwed);
});

it('in a joint configuration, the copies may be a quorum of either half', () => {
  const joint = { voters: [1, 2, 3], outgoing: [3, 4, 5] } as unknown as Configuration;
  const areEnough = (...ids: number[]): boolean =>
    areQuorum(
      ids.map((nodeId) => ({ nodeId, bootId: 1 })),
      joint,
    );
  expect([areEnough(1, 2), areEnough(4, 5), areEnough(1, 5)]).toEqual([true, true, false]);
});

it('takes only the valid part of a list of copies', () => {
  const valid = { nodeId: 1, bootId: 2 };
  expect(parseCopies([null, 7, { nodeId: '1' }, valid])).toEqual([valid]);
  expect(parseCopies('copies')).toEqual([]);
});

describe.each([
  ['a later term', 0],
  ['the same term', 1],
])('an unnoticed copy helps to elect a leader of %s', (_what, elections) => {
  it.each([0, 30])(
    'P1, SK4: the witness stops and keeps its data, after %i new entries',
    async (count) => {
      const cluster = await new Cluster(3).start();
      const [witness, restored, other] = cluster.hosts as [ReplicaHost, ReplicaHost, ReplicaHost];
      other.kill(false);
      const restore = restored.snapshotDisk();
      for (let at = 0; at < elections; at += 1) {
        witness.kill(false);
        witness.start();
        await cluster.pass(4_000);
      }
      for (let at = 0; at < 20; at += 1) await resultOfPrepare(cluster, 0, `paid-${at}`);
      await cluster.pass(500);
      const oldTerm = cluster.replica(0).raft.leadership().term;
      witness.kill(false);
      await restore(false);
      for (const host of [restored, other]) host.start();
      await cluster.pass(5_000, () => other.replica?.coordinator.counts().sessionOpen === true);
      expect(cluster.replica(2).raft.leadership().term - oldTerm).toBe(1 - elections);
      for (let at = 0; at < count; at += 1) await resultOfPrepare(cluster, 2, `other-${at}`);
      const boots = [1, 2].map((at) => cluster.replica(at).bootId);
      witness.start();
      const failures = await cluster.failuresWithin(5_000);
      expect(failures.length).toBeGreaterThan(1);
      for (const failure of failures) expect(failure).toMatchObject({ code: 'DATA_REFUSED' });
      const names = await witness.files.disk.list('/data');
      expect(names).toContain('diverged-log');
      expect(names.filter((name) => name.endsWith('.damaged'))).toEqual([]);
      expect(witness.replica).toBeUndefined();
      expect([1, 2].map((at) => cluster.replica(at).bootId)).toEqual(boots);
    },
  );
});
