// Leadership moves to the preferred zone, and stays put when that would flap or cost availability.

import { expect, it, vi } from 'vitest';
import { recordLeaderMove } from '../../../../src/engine/admin/index.ts';
import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import { Cluster } from './simulated-cluster.ts';

const MINUTE_MS = 60_000;

/** Node 0 leads. Each node's zone is named after its position, and they prefer these. */
async function preferring(...preferredZones: readonly string[]) {
  const comparison = { compareIntervalMs: 5_000, compareKeysMax: 30, scrubBytesMax: 1_000_000 };
  const cluster = await new Cluster(3, 1_000, { comparison, segmentBytes: 64 * 1024 }).start();
  for (const [at, { zones }] of cluster.hosts.entries()) {
    zones.zone = `zone${at}`;
    zones.preferredZone = preferredZones[at] ?? preferredZones[0] ?? '';
  }
  const leads = (at: number): boolean =>
    cluster.hosts[at]?.replica?.raft.leadership().isLeader === true;
  const firstTerm = cluster.replica(0).raft.leadership().term;
  return {
    cluster,
    leads,
    idOf: (at: number): number => cluster.hosts[at]!.nodeId,
    elections: (): number => cluster.replica(2).raft.leadership().term - firstTerm,
    status: () => cluster.settled(cluster.replica(2).preference.status()),
  };
}

it('moves once, after the calls have settled, and says so on every node', async () => {
  const { cluster, leads, elections, status, idOf } = await preferring('zone1');
  const settle = vi.spyOn(cluster.replica(0).scheduler, 'drain');
  await cluster.run(9_000);
  expect(await status()).toEqual({
    zone: 'zone1',
    reason: `node ${idOf(1)} must first stay healthy for 10 s`,
  });
  await cluster.run(30_000);
  expect([leads(1), elections(), settle.mock.calls]).toEqual([true, 1, [[1_000]]]);
  expect(await status()).toEqual({ zone: 'zone1' });
});

it('does not go back and forth between nodes that prefer each other (candidates.ts PZ1)', async () => {
  const { cluster, elections, status, idOf } = await preferring('zone1', 'zone0', '');
  await cluster.run(30_000);
  expect(elections()).toBe(0);
  expect((await status())?.reason).toBe(`node ${idOf(1)} has another cluster.preferredLeaderZone`);
});

it('does not move to a node that keeps restarting (candidates.ts PZ2)', async () => {
  const { cluster, elections } = await preferring('zone1');
  for (let count = 0; count < 5; count += 1) {
    await cluster.pass(8_000);
    cluster.hosts[1]?.kill(false);
    cluster.hosts[1]?.start();
  }
  expect(elections()).toBe(0);
});

it('returns ever more rarely to a node that dies whenever it leads (leader-moves.ts LM1)', async () => {
  const { cluster, leads } = await preferring('zone1');
  const movedAtMs: number[] = [];
  while (movedAtMs.length < 4) {
    await cluster.pass(5 * MINUTE_MS, () => leads(1));
    movedAtMs.push(cluster.nowMs);
    cluster.hosts[1]?.kill(false);
    await cluster.pass(3_000);
    expect(leads(0) || leads(2)).toBe(true);
    cluster.hosts[1]?.start();
  }
  const gapsMs = movedAtMs.slice(1).map((atMs, at) => atMs - movedAtMs[at]!);
  expect(gapsMs.map((ms) => Math.floor(ms / MINUTE_MS))).toEqual([1, 2, 4]);
});

it('does not move to a node that is stopping', async () => {
  const { cluster, elections, status, idOf } = await preferring('zone1');
  cluster.replica(1).preference.markIneligible();
  await cluster.run(20_000);
  expect([elections(), (await status())?.reason]).toEqual([0, `node ${idOf(1)} is stopping`]);
});

it.each([
  ['dies', (cluster: Cluster) => cluster.hosts[1]?.kill(true)],
  ['begins to stop', (cluster: Cluster) => cluster.replica(1).preference.markIneligible()],
])('calls the transfer off if the node %s while the calls settle', async (_what, happen) => {
  const { cluster, elections } = await preferring('zone1');
  const { scheduler, raft } = cluster.replica(0);
  const settle = scheduler.drain.bind(scheduler);
  vi.spyOn(scheduler, 'drain').mockImplementation((timeoutMs) => {
    happen(cluster);
    return settle(timeoutMs);
  });
  const transfer = vi.spyOn(raft, 'transferLeadership');
  const resume = vi.spyOn(scheduler, 'resume');
  await cluster.pass(20_000);
  expect([elections(), transfer.mock.calls.length, resume.mock.calls.length]).toEqual([0, 0, 1]);
});

it('leaves the leader that an operator has chosen for ten minutes, and no other (leader-moves.ts LM2)', async () => {
  const { cluster, leads, elections, status, idOf } = await preferring('zone1');
  const { preference, admin } = cluster.replica(2);
  await cluster.settled(preference.hold(idOf(0)));
  const recorded = async (at: number): Promise<string> => {
    const move = { leaderId: idOf(at), to: idOf(1), zone: 'elsewhere' };
    return (await cluster.settled(admin.propose(recordLeaderMove, move, { actor: CLUSTER_ACTOR })))
      .kind;
  };
  expect([await recorded(0), await recorded(2)]).toEqual(['failed', 'done']);
  await cluster.pass(10 * MINUTE_MS - 5_000);
  expect(elections()).toBe(0);
  expect((await status())?.reason).toMatch(
    /^an operator has chosen this leader, so it stays for \d s$/,
  );
  await cluster.pass(10_000);
  expect(leads(1)).toBe(true);
});

it('says when nobody of the zone responds, or the leader prefers none', async () => {
  const { cluster, status } = await preferring('nowhere');
  await cluster.run(2_000);
  expect(await status()).toEqual({ zone: 'nowhere', reason: 'no voter of that zone responds' });
  cluster.hosts[0]!.zones.preferredZone = '';
  expect(await status()).toEqual({ zone: 'nowhere', reason: 'the leader has no such setting' });
  cluster.hosts[2]!.zones.preferredZone = '';
  expect(await status()).toBeUndefined();
});
