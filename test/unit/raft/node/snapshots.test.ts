import { describe, expect, it } from 'vitest';
import { MemoryCluster } from '../../../support/raft-memory.ts';

const STALL_MS = 300;

/** A leader has just begun to send a snapshot of some ten chunks. */
async function sending(chunkMs: number) {
  const cluster = new MemoryCluster([1, 2, 3], { config: { snapshotStallMsMax: STALL_MS } });
  const leader = await cluster.elect();
  const crashed = cluster.crash((leader.nodeId % 3) + 1);
  const writeAndCompact = async (): Promise<void> => {
    for (let i = 0; i < 10; i++) await cluster.propose(`command number ${i}`);
    await cluster.clock.advance(20);
    await leader.node.compact(leader.node.appliedIndex);
  };
  await writeAndCompact();
  cluster.network.chunkMs = chunkMs;
  const receiver = cluster.restart(crashed);
  await cluster.clock.until(() => cluster.network.snapshotCount === 1);
  const ended = (): Promise<void> =>
    cluster.clock.until(() => leader.node.status().snapshot.sendingTo.length === 0);
  return { cluster, leader, receiver, writeAndCompact, ended };
}

describe('a snapshot', () => {
  it('that makes progress is finished, however long it takes', async () => {
    const { cluster, receiver, ended } = await sending(STALL_MS / 2);
    await ended();
    await cluster.clock.advance(20);
    expect(receiver.machine.commands).toHaveLength(10);
    expect(cluster.network.snapshotCount).toBe(1);
  });

  it('that makes no progress is given up', async () => {
    const { receiver, ended } = await sending(2 * STALL_MS);
    await ended();
    expect(receiver.machine.commands).toEqual([]);
  });

  it('P8: that its receiver cannot store is sent ever more seldom, and again when there is room', async () => {
    const { cluster, receiver, writeAndCompact, ended } = await sending(1);
    await ended();
    const { machine } = receiver;
    const receive = machine.receive.bind(machine);
    machine.receive = () => Promise.reject(new Error('no space left'));
    await writeAndCompact();
    cluster.network.isolate(
      receiver.nodeId,
      [1, 2, 3].filter((id) => id !== receiver.nodeId),
    );
    await writeAndCompact();
    cluster.network.heal();
    await cluster.clock.advance(10_000);
    expect(cluster.network.snapshotCount).toBeGreaterThan(3);
    expect(cluster.network.snapshotCount).toBeLessThan(10);
    machine.receive = receive;
    await cluster.clock.until(() => machine.commands.length === 30);
  });

  it('is the only one that its receiver needs, although the log is compacted before it has caught up', async () => {
    const { cluster, leader, receiver, writeAndCompact, ended } = await sending(1);
    await ended();
    cluster.network.isolate(receiver.nodeId, [leader.nodeId]);
    await writeAndCompact();
    cluster.network.heal();
    await cluster.clock.until(() => receiver.machine.commands.length === 20);
    expect(cluster.network.snapshotCount).toBe(1);
  });

  it('keeps no log on a disk that has no room', async () => {
    const { leader, writeAndCompact } = await sending(STALL_MS / 2);
    await writeAndCompact();
    expect(leader.log.base.index).toBeLessThan(leader.node.appliedIndex);
    leader.log.admission = false;
    await leader.node.compact(leader.node.appliedIndex);
    expect(leader.log.base.index).toBe(leader.node.appliedIndex);
  });
});
