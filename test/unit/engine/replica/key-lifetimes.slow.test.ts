// Whole replicas with wrong clocks, and a call of unknown outcome whose key lives for a minute (keyed-steps.ts IK4).

import { expect, it } from 'vitest';
import { blockerOf } from '../../../../src/engine/descriptions/index.ts';
import { readTransaction } from '../../../../src/engine/store/index.ts';
import { bareInput, DAY_MS, DEFAULTS } from '../machine/fixtures.ts';
import { HOUR_MS, keyedInput, keyedStep } from '../machine/keyed-fixtures.ts';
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
    /** Any entry carries what the leader has seen of the clocks. */
    write: async (): Promise<void> => {
      const transaction = { ...keyedInput([]), gid: 'other' };
      const request = { kind: 'submit', transaction, defaults: DEFAULTS } as const;
      await cluster.settled(cluster.replica(0).coordinator.execute(request, 20_000));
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
      return [sentMs.length > 1, blockerOf(transaction!, raft.logTimeNowMs())?.errorKind];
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

it('a step back by a leap second leaves the key usable after a later outage', async () => {
  const { cluster, pay, setClocks, write, outage, outcome } = await scene(3);
  await pay();
  setClocks(-700, -1_000, -1_300);
  await cluster.pass(500);
  await write();
  await outage(2_000, -700, -1_000, -1_300);
  expect((await outcome())[0]).toBe(true);
});

it('an outage has an unknown length if the clocks come back earlier than they stopped', async () => {
  const { pay, outage, outcome } = await scene(1);
  await pay();
  await outage(2 * LIFETIME_MS, -HOUR_MS);
  expect(await outcome()).toEqual(STUCK);
});

it('a later leader knows that the clocks were set back, although they no longer show it', async () => {
  const { cluster, pay, setClocks, write, outage, outcome } = await scene(1);
  await pay();
  setClocks(-50_000);
  await cluster.pass(1_000);
  await write();
  await outage(LIFETIME_MS, -50_000);
  expect(await outcome()).toEqual(STUCK);
});

it('a leader that has measured the age itself repeats the call, whatever the clocks say', async () => {
  const { pay, setClocks, outcome } = await scene(1);
  await pay();
  setClocks(-HOUR_MS);
  expect((await outcome())[0]).toBe(true);
});

it('a run gets no key that has expired by the wall clock, while cluster time lags', async () => {
  const { cluster, setClocks } = await scene(1);
  const { coordinator, store, raft } = cluster.replica(0);
  const transaction = bareInput('g', { type: 'workflow', queryPrepared: 'http://app/' });
  const start = { transaction, defaults: DEFAULTS, run: 'r', events: [keyedStep('a')] };
  await cluster.settled(coordinator.execute({ kind: 'startWorkflow', ...start }, 20_000));
  setClocks(DAY_MS);
  const attempt = { type: 'attempt', name: 'a', op: 'action', outcome: 'unknown' } as const;
  const events = [{ ...attempt, detail: 'answered 500', durationMs: 1, retryInMs: 0 }];
  const change = { checkpoint: { run: 'r', seq: 2, known: 9, events } };
  await cluster.settled(coordinator.execute({ kind: 'changeWorkflow', gid: 'g', change }, 20_000));
  const stored = await cluster.settled(readTransaction(store.reader, 'g'));
  expect(blockerOf(stored!, raft.logTimeNowMs())?.errorKind).toBe('outcome_unknown');
});
