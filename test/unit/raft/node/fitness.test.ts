// Leaders with a bad disk, and clusters with bad clocks: whole nodes on ports in memory.

import { describe, expect, it } from 'vitest';
import { MemoryCluster } from '../../../support/raft-memory.ts';

const HOUR_MS = 3_600_000;

/** Three nodes that hand over when they are asked to, as a replica does. */
async function running() {
  const cluster = new MemoryCluster([1, 2, 3]);
  const reasons: string[] = [];
  for (const { node } of cluster.nodes.values()) {
    node.onTransferRequested((to, reason) => {
      reasons.push(reason);
      void node.transferLeadership(to);
    });
  }
  const leader = await cluster.elect();
  await cluster.clock.advance(300);
  const [first, second] = [...cluster.nodes.values()].filter((one) => one !== leader);
  return { cluster, reasons, leader, first: first!, second: second! };
}

describe('a leader whose disk hangs', () => {
  it('hands over, and the others go on without it', async () => {
    const { cluster, reasons, leader, first } = await running();
    leader.log.writeMs = HOUR_MS;
    await cluster.propose('a');
    await cluster.clock.advance(1_400);
    expect(cluster.leader()?.nodeId).toBe(first.nodeId);
    await cluster.propose('b');
    await cluster.clock.advance(10_000);
    expect(first.machine.commands).toEqual(['a', 'b']);
    expect([cluster.leader()?.nodeId, ...reasons]).toEqual([first.nodeId, 'diskHangs']);
    expect(leader.node.status().writePendingMs).toBeGreaterThan(10_000);
  });

  it('stays if the others could not commit without it', async () => {
    const { cluster, reasons, leader, first } = await running();
    for (const { log } of [leader, first]) log.writeMs = HOUR_MS;
    await cluster.propose('a');
    await cluster.clock.advance(10_000);
    expect(reasons).toEqual([]);
  });

  it('is not one whose disk is only always the slowest', async () => {
    const { cluster, reasons, leader } = await running();
    leader.log.writeMs = 300;
    for (let count = 0; count < 20; count += 1) await cluster.propose('a');
    expect(reasons).toEqual([]);
  });
});

describe('a leader without room on its disk', () => {
  it('hands over to the node that has room', async () => {
    const { cluster, reasons, leader, first, second } = await running();
    for (const { log } of [leader, first]) log.admission = false;
    await cluster.clock.advance(2_500);
    expect([cluster.leader()?.nodeId, ...reasons]).toEqual([second.nodeId, 'diskFull']);
    expect(await cluster.propose('a')).toMatchObject({ accepted: true });
  });

  it('stays while nobody has room, and goes when somebody has', async () => {
    const { cluster, reasons, second } = await running();
    for (const { log } of cluster.nodes.values()) log.admission = false;
    await cluster.clock.advance(20_000);
    expect(reasons).toEqual([]);
    second.log.admission = true;
    await cluster.clock.advance(400);
    expect(cluster.leader()?.nodeId).toBe(second.nodeId);
  });

  it('stays if the only node with room does not keep up', async () => {
    const { cluster, reasons, leader, first, second } = await running();
    second.log.writeMs = HOUR_MS;
    await cluster.propose('a');
    for (const { log } of [leader, first]) log.admission = false;
    await cluster.clock.advance(10_000);
    expect(reasons).toEqual([]);
  });

  it('stays if there is room again soon', async () => {
    const { cluster, reasons, leader } = await running();
    leader.log.admission = false;
    await cluster.clock.advance(1_500);
    leader.log.admission = true;
    await cluster.clock.advance(5_000);
    expect(reasons).toEqual([]);
  });

  it('is not what a planned hand-over makes, if there is a choice', async () => {
    const { cluster, leader, first, second } = await running();
    first.log.admission = false;
    await cluster.clock.advance(300);
    void leader.node.transferLeadership();
    await cluster.clock.advance(100);
    expect(cluster.leader()?.nodeId).toBe(second.nodeId);
  });
});

describe('cluster time', () => {
  const cases = [1, 2, 3].flatMap((nodeId) => [8, -8].map((hours) => [nodeId, hours] as const));

  it.each(cases)(
    'of a new cluster is right although node %i is %i hours ahead',
    async (nodeId, hours) => {
      const cluster = new MemoryCluster([1, 2, 3]);
      cluster.wallErrorMs.set(nodeId, hours * HOUR_MS);
      const { node } = await cluster.elect();
      await cluster.clock.advance(300);
      expect(Math.abs(node.logTimeNowMs() - cluster.clock.wallMs())).toBeLessThan(100);
    },
  );

  it('is said to be adrift, once, while no majority of the clocks agrees', async () => {
    const { cluster, leader } = await running();
    await cluster.clock.advance(10_000);
    expect(cluster.warnings).toEqual([]);
    for (const nodeId of [1, 2, 3]) cluster.wallErrorMs.set(nodeId, nodeId * HOUR_MS);
    await cluster.clock.advance(10_000);
    expect(leader.node.status().isClockUnsynchronized).toBe(true);
    expect(cluster.warnings).toEqual([expect.stringContaining('check the clocks')]);
    cluster.wallErrorMs.clear();
    await cluster.clock.advance(500);
    expect(leader.node.status().isClockUnsynchronized).toBe(false);
  });
});
