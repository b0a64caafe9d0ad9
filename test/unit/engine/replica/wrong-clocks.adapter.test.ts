// Whole replicas whose clocks agree on a wrong time. A gid must stay taken for its retention in real time, and a date
// must be judged by the clocks as they are now.

import { describe, expect, it } from 'vitest';
import {
  recordTimeJump,
  retentionTimeMs,
  timeJumpsOf,
} from '../../../../src/engine/execution/time-jumps.ts';
import { DAY_MS, DEFAULTS, MemoryState, sagaInput } from '../machine/fixtures.ts';
import { Cluster } from './simulated-cluster.ts';

const defaults = { ...DEFAULTS, retentionMs: DAY_MS };
/** Longer than the probation of an outage in the simulator, and than the pause between two purges. */
const PURGE_MS = 25_000;

async function scene(nodes: number) {
  const cluster = await new Cluster(nodes).start();
  const execute = (
    request: Parameters<ReturnType<Cluster['replica']>['coordinator']['execute']>[0],
  ) => cluster.settled(cluster.replica(0).coordinator.execute(request, 20_000));
  const setClocks = (...offsets: number[]): void => {
    for (const [at, { process }] of cluster.hosts.entries())
      process.wallOffsetMs = offsets[at] ?? offsets[0] ?? 0;
  };
  return {
    cluster,
    execute,
    setClocks,
    end: async (gid: string): Promise<void> => {
      await execute({ kind: 'submit', transaction: sagaInput(gid, 0), defaults });
      await cluster.pass(500);
      expect(await cluster.statusOf(0, gid)).toBe('succeed');
    },
    restartWith: async (...offsets: number[]): Promise<void> => {
      for (const host of cluster.hosts) host.kill(false);
      setClocks(...offsets);
      for (const host of cluster.hosts) host.start();
      await cluster.pass(2_000);
    },
  };
}

it('P6: two of three clocks that are a year ahead for a while move nothing', async () => {
  const { cluster, end, setClocks } = await scene(3);
  await end('paid');
  const timeMs = cluster.replica(0).raft.logTimeNowMs();
  setClocks(0, 365 * DAY_MS, 365 * DAY_MS);
  await cluster.pass(PURGE_MS);
  expect(cluster.replica(0).raft.leadership().isLeader).toBe(false);
  expect(cluster.replica(0).raft.logTimeNowMs() - timeMs).toBeLessThan(PURGE_MS + 1_000);
  expect(await cluster.statusOf(0, 'paid')).toBe('succeed');
});

it('P6: an outage counts for what has ended before it, and not for what has ended after it', async () => {
  const { cluster, end, setClocks, restartWith } = await scene(3);
  await end('before');
  await restartWith(2 * DAY_MS, 2 * DAY_MS + 2_000, 2 * DAY_MS + 4_000);
  await end('after');
  setClocks(2 * DAY_MS);
  await cluster.pass(PURGE_MS);
  expect([await cluster.statusOf(0, 'before'), await cluster.statusOf(0, 'after')]).toEqual([
    'absent',
    'succeed',
  ]);
});

it('P6: an outage does not count for what has ended after it, if a later leader is the first to learn of it', async () => {
  const { cluster, end, restartWith } = await scene(1);
  await end('before');
  await restartWith(-365 * DAY_MS);
  await end('after');
  await restartWith(2 * DAY_MS);
  await cluster.pass(PURGE_MS);
  expect([await cluster.statusOf(0, 'before'), await cluster.statusOf(0, 'after')]).toEqual([
    'absent',
    'succeed',
  ]);
});

it('a message whose date has passed while the clocks were behind goes out soon after they are corrected', async () => {
  const { cluster, execute, setClocks } = await scene(1);
  const customData = JSON.stringify({ deliver_at: Math.round(cluster.wallMs(0)) + 2_000 });
  const steps = [{ action: '', compensate: '' }];
  await execute({
    kind: 'submit',
    transaction: sagaInput('m', 1, { type: 'msg', steps, customData }),
    defaults,
  });
  setClocks(-DAY_MS);
  await cluster.pass(5_000);
  expect(await cluster.statusOf(0, 'm')).toBe('submitted');
  setClocks(0);
  await cluster.pass(10_000);
  expect(await cluster.statusOf(0, 'm')).toBe('succeed');
});

describe('a single node that started once with its clock five days ahead', () => {
  async function misled() {
    const all = await scene(1);
    await all.end('paid');
    await all.restartWith(5 * DAY_MS);
    await all.restartWith(0);
    expect(all.cluster.replica(0).raft.aheadOfWallMs()).toBeGreaterThan(4 * DAY_MS);
    return all;
  }

  it('P6: keeps its finished transactions', async () => {
    const { cluster } = await misled();
    await cluster.pass(PURGE_MS);
    expect(await cluster.statusOf(0, 'paid')).toBe('succeed');
  });

  it('P6: keeps them when the clock is ahead again for a moment', async () => {
    const { cluster, setClocks } = await misled();
    for (let count = 0; count < 20; count += 1) {
      setClocks(5 * DAY_MS);
      await cluster.pass(2_000);
      setClocks(0);
      await cluster.pass(700);
    }
    expect(await cluster.statusOf(0, 'paid')).toBe('succeed');
  });

  it('delivers a message at its date', async () => {
    const { cluster, execute } = await misled();
    const customData = JSON.stringify({ deliver_at: Math.round(cluster.wallMs(0)) + 20_000 });
    const steps = [{ action: '', compensate: '' }];
    await execute({
      kind: 'submit',
      transaction: sagaInput('later', 1, { type: 'msg', steps, customData }),
      defaults,
    });
    await cluster.pass(19_000);
    expect(await cluster.statusOf(0, 'later')).toBe('submitted');
    await cluster.pass(6_000);
    expect(await cluster.statusOf(0, 'later')).toBe('succeed');
  });

  it.each([
    [DAY_MS, 'success'],
    [-DAY_MS, 'error'],
  ])('answers a login that ends in %i ms with %s', async (inMs, kind) => {
    const { cluster, execute } = await misled();
    const actor = { method: 'local', name: 'me', roles: ['admin'], address: '' } as const;
    const login = { loginHash: 'h', expiresAtMs: cluster.wallMs(0) + inMs };
    await execute({
      kind: 'directive',
      name: 'logIn',
      input: JSON.stringify(login),
      actor,
      reason: '',
    });
    const requester = { actor: { ...actor, ...login }, reason: '' };
    const outcome = await execute({
      kind: 'submit',
      transaction: sagaInput('mine', 0),
      defaults,
      requester,
    });
    expect(outcome).toMatchObject({ result: { kind } });
  });
});

it('very many jumps take bounded room, and none is forgotten', () => {
  const state = new MemoryState();
  for (let count = 1; count <= 200; count += 1)
    recordTimeJump(state, { toMs: count * 1_000, byMs: 100 });
  expect(timeJumpsOf(state)).toHaveLength(64);
  expect(retentionTimeMs(timeJumpsOf(state), 0, { timeMs: 300_000 })).toBe(280_000);
});
