// Whole replicas with wrong clocks, and a call of unknown outcome whose key lives for a minute (keyed-steps.ts IK4).

import { expect, it } from 'vitest';
import { obstacleOf } from '../../../../src/engine/machine/index.ts';
import { readTransaction } from '../../../../src/engine/store/index.ts';
import { DEFAULTS } from '../machine/fixtures.ts';
import { HOUR_MS, keyedInput } from '../machine/keyed-fixtures.ts';
import { Cluster } from './simulated-cluster.ts';

const LIFETIME_MS = 60_000;

async function scene(nodes: number) {
  const cluster = await new Cluster(nodes).start();
  const sentMs: number[] = [];
  cluster.participants.faulty = false;
  cluster.participants.onPlainCall = async () => {
    sentMs.push(cluster.nowMs);
    return { kind: 'unknown', detail: 'answered 500' };
  };
  const setClocks = (...offsets: number[]): void => {
    for (const [at, { process }] of cluster.hosts.entries())
      process.wallOffsetMs = offsets[at] ?? offsets[0] ?? 0;
  };
  return {
    cluster,
    setClocks,
    pay: async (): Promise<void> => {
      const step = { provider: { lifetimeMs: LIFETIME_MS }, compensateProvider: {} };
      const request = {
        kind: 'submit',
        transaction: keyedInput([step]),
        defaults: DEFAULTS,
      } as const;
      await cluster.settled(cluster.replica(0).coordinator.execute(request, 20_000));
      await cluster.pass(1_000);
      expect(sentMs).toHaveLength(1);
    },
    outage: async (downMs: number, ...offsets: number[]): Promise<void> => {
      for (const host of cluster.hosts) host.kill(false);
      await cluster.pass(downMs);
      setClocks(...offsets);
      for (const host of cluster.hosts) host.start();
      await cluster.pass(2_000);
    },
    /** After the first backoff: whether the call was repeated, and the kind of error. */
    outcome: async (): Promise<readonly [boolean, string | undefined]> => {
      await cluster.pass(15_000);
      const { store, raft } = cluster.replica(0);
      const transaction = await cluster.settled(readTransaction(store.reader, 'g'));
      return [sentMs.length > 1, obstacleOf(transaction!, raft.logTimeNowMs())?.errorKind];
    },
  };
}

const STUCK = [false, 'outcome_unknown'];

it.each([
  ['right', [0]],
  ['right, but for one', [0, 0, -HOUR_MS]],
])('a short outage leaves the key usable if the clocks are %s', async (_, offsets) => {
  const { pay, outage, outcome } = await scene(3);
  await pay();
  await outage(5_000, ...offsets);
  expect((await outcome())[0]).toBe(true);
});

it('an outage has an unknown length if the clocks come back earlier than they stopped', async () => {
  const { pay, outage, outcome } = await scene(1);
  await pay();
  await outage(2 * LIFETIME_MS, -HOUR_MS);
  expect(await outcome()).toEqual(STUCK);
});

it('a later leader knows that the clocks were set back, although they no longer show it', async () => {
  const { cluster, pay, setClocks, outage, outcome } = await scene(1);
  await pay();
  setClocks(-50_000);
  await cluster.pass(1_000);
  const transaction = { ...keyedInput([]), gid: 'other' };
  const request = { kind: 'submit', transaction, defaults: DEFAULTS } as const;
  await cluster.settled(cluster.replica(0).coordinator.execute(request, 20_000));
  await outage(LIFETIME_MS, -50_000);
  expect(await outcome()).toEqual(STUCK);
});

it('a leader that has measured the age itself repeats the call, whatever the clocks say', async () => {
  const { pay, setClocks, outcome } = await scene(1);
  await pay();
  setClocks(-HOUR_MS);
  expect((await outcome())[0]).toBe(true);
});
