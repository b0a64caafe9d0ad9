// Jobs: their admin commands, and the leader's work on them.

import { expect, it } from 'vitest';
import { encodeRestorePoint, RESTORE_POINT_KEY } from '../../../../src/engine/state/index.ts';
import {
  advanceJob,
  JOB_FAILURES,
  type JobSpec,
  jobOf,
  startJob,
  stopJob,
} from '../../../../src/features/jobs/commands.ts';
import { JOBS_ENGINE } from '../../../../src/features/jobs/engine.ts';
import { JobRunner } from '../../../../src/features/jobs/runner.ts';
import { NODE_DEFAULTS as defaults, saga } from '../../../support/scheduler-node.ts';
import { failingAt, OperatedNode } from '../../engine/repairs/operated-node.ts';
import { RecordingLog } from '../../server/fakes.ts';

const ORDER: JobSpec = {
  id: 'j',
  action: 'retry',
  filter: {},
  ratePerSecond: 10,
  total: 0,
  newestMs: 2 ** 47,
  countMax: null,
  notUndoneMax: 0,
};

async function started(count: number, order: Partial<JobSpec> = {}, stepCount = 1) {
  const node = new OperatedNode({ features: [JOBS_ENGINE] });
  const gids = Array.from({ length: count }, (_, at) => `g${at}`);
  for (const gid of gids) node.ask({ kind: 'submit', transaction: saga(gid, stepCount), defaults });
  await node.clock.advance(1);
  const { id, index } = node.propose(startJob, { ...ORDER, ...order });
  const step = (some: readonly string[], to: string | null = null) =>
    node.propose(advanceJob, { id, index, from: '', gids: some, to });
  return { node, gids, step, job: () => jobOf(node.state, id)! };
}

function runnerOf(node: OperatedNode, read: string[] = []): JobRunner {
  const { state, clock } = node;
  const get = (key: string) => {
    read.push(key);
    return state.get(key);
  };
  return new JobRunner({
    term: 1,
    watch: (_collection, listener) => listener(),
    loggerOf: () => new RecordingLog(),
    fatal: (error) => expect.fail(error.stack),
    admin: {
      state,
      isAvailable: true,
      propose: async (command, input) => ({
        kind: 'done',
        index: 0,
        result: node.propose(command, input),
      }),
    },
    reader: () => ({ get, range: (range) => state.range(range) }),
    clock,
    nowMs: () => clock.nowMs,
  });
}

it('J1: a job keeps its rate, goes on under the next leader, and reads no finished transaction', async () => {
  const { node, job } = await started(10, {
    action: 'abort',
    total: 10,
    filter: { gidPrefix: 'g' },
  });
  node.repair({ action: 'force-stop' }, 'g7');
  const first = runnerOf(node);
  await node.clock.advance(350);
  first.stop();
  await node.clock.advance(1000);
  expect(job().done).toBe(4);
  const read: string[] = [];
  runnerOf(node, read);
  await node.clock.advance(1000);
  expect(job()).toMatchObject({ status: 'done', done: 9, skipped: 1 });
  expect([...new Set(read.map((key) => key.slice(1)))]).toEqual(['g4', 'g5', 'g6', 'g8', 'g9']);
});

it('J2: a step counts neither a second time nor after a stop', async () => {
  const { step, gids } = await started(2);
  expect([step(gids, 'next'), step(gids, 'next')]).toEqual([2, 0]);
  const other = await started(2);
  other.node.propose(stopJob, { id: 'j' });
  expect(other.step(gids)).toBe(0);
});

it('J3: a step leaves alone what no longer matches, what came later, and what is more than was agreed to', async () => {
  const { node, gids, step, job } = await started(3, {
    action: 'force-stop',
    filter: { statuses: ['submitted'] },
    countMax: 1,
  });
  node.ask({ kind: 'submit', transaction: saga('later', 1), defaults });
  node.repair({ action: 'abort' }, 'g0');
  const all = ['later', ...gids];
  step(all);
  expect(await Promise.all(all.map((gid) => node.status(gid)))).toEqual([
    'submitted',
    'aborting',
    'failed',
    'submitted',
  ]);
  expect(job()).toMatchObject({ done: 1, skipped: 2, failed: 1 });
});

it('J4: a step ends early among wide transactions, and the next one goes on behind it', async () => {
  const { node, gids, step, job } = await started(4, {}, 700);
  expect(step(gids)).toBe(3);
  runnerOf(node);
  await node.clock.advance(500);
  expect(job()).toMatchObject({ status: 'done', done: 4 });
});

it('GU3: a job drops no prepared message, because its sender may have committed', async () => {
  const node = new OperatedNode({ features: [JOBS_ENGINE] });
  node.ask({ kind: 'prepare', transaction: saga('g', 1, { type: 'msg' }), defaults });
  await node.clock.advance(1);
  node.propose(startJob, { ...ORDER, action: 'abort' });
  runnerOf(node);
  await node.clock.advance(500);
  expect(await node.status()).toBe('prepared');
  expect(JOB_FAILURES.newest(node.state)?.message).toContain('abort it on its own');
});

it('four jobs can run, a hundred others are kept, and an id names one job', async () => {
  const { node } = await started(0);
  expect(() => node.propose(startJob, { ...ORDER, action: 'abort' })).toThrow('another action');
  for (let at = 0; at < 104; at++) {
    const { id } = node.propose(startJob, { ...ORDER, id: `j${at}` });
    if (at <= 100) node.propose(stopJob, { id });
  }
  expect(() => node.propose(startJob, { ...ORDER, id: 'more' })).toThrow('at most 4');
  expect(['j0', 'j1', 'j100'].map((id) => jobOf(node.state, id)?.status)).toEqual([
    undefined,
    'stopped',
    'stopped',
  ]);
});

it('a job that comes from a backup is stopped before it changes anything', async () => {
  const { node, gids, step, job } = await started(1, { action: 'force-stop' });
  node.state.put(
    RESTORE_POINT_KEY,
    encodeRestorePoint({
      clusterId: 'c',
      index: job().index,
      timeMs: node.clock.nowMs,
      isQuarantined: true,
    }),
  );
  step(gids);
  expect([job().status, await node.status('g0')]).toEqual(['stopped', 'submitted']);
});

it.each([
  [0, 'submitted'],
  [1, 'aborting'],
])(
  'if %i were counted that cannot be undone, a saga that reaches such a step before its turn is %s',
  async (notUndoneMax, status) => {
    const node = failingAt('http://pay', { features: [JOBS_ENGINE] });
    const steps = saga('g', 3).steps!.with(2, { action: 'http://pay', compensate: '' });
    const gids = ['g', 'h'];
    for (const gid of gids) await node.submit(saga(gid, 3, { steps }));
    await node.clock.advance(1);
    const { id, index } = node.propose(startJob, { ...ORDER, action: 'abort', notUndoneMax });
    await node.clock.advance(100);
    node.propose(advanceJob, { id, index, from: '', gids, to: null });
    expect(gids.map((gid) => node.committedNow(gid)?.state.status)).toEqual([status, 'submitted']);
    expect(JOB_FAILURES.newest(node.state)?.message).toContain('branch 03');
  },
);
