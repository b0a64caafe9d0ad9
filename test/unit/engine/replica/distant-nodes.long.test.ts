// The latency of a saga between distant nodes, in virtual time and with the default settings of Raft.

import { describe, expect, it } from 'vitest';
import type { RaftConfig } from '../../../../src/raft/index.ts';
import { replicaConfig } from '../../../../src/server/node/engine-config.ts';
import { encodeMovement } from '../../../simulation/bank.ts';
import { Prng } from '../../../simulation/prng.ts';
import { configWith } from '../../server/fakes.ts';
import { DEFAULTS, sagaInput } from '../machine/fixtures.ts';
import { Cluster } from './simulated-cluster.ts';

const SAGAS = 400;

function clusterOf(nodes: number, roundTripMs: number, more: Partial<RaftConfig> = {}) {
  return new Cluster(nodes, 50_000, {
    config: { ...replicaConfig(configWith({})).raft, ...more },
    entryCommandsMax: 1_024,
    segmentBytes: 4 * 1024 * 1024,
    commitEachResult: false,
    network: {
      latencyMinMs: roundTripMs / 2,
      latencyMeanMs: roundTripMs / 2 + 0.05,
      breakProbability: 0,
      lossProbability: 0,
      lateProbability: 0,
      stallProbability: 0,
      stallMaxMs: 0,
    },
    disk: { writeMeanMs: 1, slowProbability: 0, slowMaxMs: 0, survivesCrashProbability: 1 },
    participants: {
      accounts: 1,
      latencyMeanMs: 0.1,
      refuseProbability: 0,
      ongoingProbability: 0,
      breakProbability: 0,
      lostAnswerProbability: 0,
      lateProbability: 0,
      lateMaxMs: 0,
    },
  }).start();
}

async function sagaMs(cluster: Cluster, at: number, gid: string): Promise<number> {
  const { coordinator } = cluster.replica(at);
  const startedMs = cluster.nowMs;
  const payload = encodeMovement({ account: 0, amount: 1 });
  const more = { payloads: [payload, payload], options: { waitResult: true } };
  const transaction = sagaInput(gid, 2, more);
  await coordinator.execute({ kind: 'submit', transaction, defaults: DEFAULTS }, 5_000);
  expect(await coordinator.waitResult(gid)).toMatchObject({
    transaction: { state: { status: 'succeed' } },
  });
  return cluster.nowMs - startedMs;
}

/** An open loop with Poisson arrivals, on all nodes in turn. Gives the sorted times of each node, the leader first. */
async function load(cluster: Cluster, perSecond: number): Promise<readonly number[][]> {
  const random = new Prng('arrivals');
  const sagas = cluster.hosts.map((): Promise<number>[] => []);
  for (let count = 0; count < SAGAS; count += 1) {
    const at = count % sagas.length;
    sagas[at]?.push(sagaMs(cluster, at, `saga${count}`));
    await cluster.pass(random.exponential(1_000 / perSecond));
  }
  const times = await cluster.settled(Promise.all(sagas.map((own) => Promise.all(own))));
  return times.map((own) => own.sort((a, b) => a - b));
}

describe('between nodes that are 60 ms apart', () => {
  it.each([
    [3, 50],
    [3, 1_000],
    [5, 1_000],
  ])(
    'nine of ten sagas take at most 2.3 round trips at the leader, and 3.3 through any follower: %i nodes, %i a second',
    async (nodes, perSecond) => {
      const times = await load(await clusterOf(nodes, 60), perSecond);
      const [leader, ...followers] = times.map((own) => own[Math.floor(0.9 * own.length)]! / 60);
      expect(leader).toBeLessThanOrEqual(2.3);
      expect(Math.max(...followers)).toBeLessThanOrEqual(3.3);
    },
  );

  it('they take longer without paced appends', async () => {
    const times = await load(await clusterOf(3, 60, { pacedAppendsMax: 0 }), 1_000);
    const [leader = []] = times;
    expect(leader[leader.length >> 1]! / 60).toBeGreaterThan(2.3);
  });
});

it('nearby nodes exchange the same appends with and without paced ones (pipeline.ts PI1)', async () => {
  const runOf = async (more: Partial<RaftConfig>) => {
    const cluster = await clusterOf(3, 1, more);
    return { times: await load(cluster, 5_000), appendCount: cluster.appendCount };
  };
  expect(await runOf({})).toEqual(await runOf({ pacedAppendsMax: 0 }));
});
