// An operator's restart of a workflow that was rolled back.

import assert from 'node:assert/strict';
import { describe, expect, it, vi } from 'vitest';
import { TimeSlice } from '../../../../src/base/time-slice.ts';
import {
  createWorkflow,
  FailureError,
  type StrictFlow,
  typed,
} from '../../../../src/client/index.ts';
import { matches } from '../../../../src/engine/descriptions/index.ts';
import { pauseEffectOf } from '../../../../src/engine/queries/index.ts';
import { expiryHorizonMs } from '../../../../src/engine/replica/expiry-horizon.ts';
import { successorGidOf } from '../../../../src/engine/transaction/index.ts';
import { MemoryCluster } from '../../../../src/testing/cluster.ts';
import { bank, named, PIVOT } from './payouts.ts';
import { keyedUndoable, S, undoable } from './world.ts';

const DAY_MS = 86_400_000;
const NEXT = 'g~restart-1';
type Run = (flow: StrictFlow, input: unknown) => Promise<unknown>;

function booking(run: Run, restartable?: true) {
  const signals = { approval: typed<string>() };
  return createWorkflow({
    name: 'booking',
    input: typed<unknown>(),
    signals,
    run,
    ...(restartable && { restartable }),
  });
}

const buggy: Run = async (flow) => {
  await flow.call('charge', keyedUndoable('charge'));
  throw new FailureError('the fee is wrong');
};
const fixed: Run = async (flow, input) => {
  await flow.call('charge', keyedUndoable('charge'));
  return input;
};
const approved = booking(async (flow) => {
  await flow.call('charge', keyedUndoable('charge'));
  return await (flow as StrictFlow<{ approval: ReturnType<typeof typed<string>> }>).waitFor(
    'approval',
  );
}, true);

async function failed(run = buggy, options = {}, settings = {}) {
  const at = await bank(settings);
  at.respond(200);
  const workflow = booking(run);
  const start = () =>
    at.cluster.run(worker.start(workflow, { seats: 2 }, { gid: 'g', ...options }));
  const worker = at.deploy(workflow);
  await start();
  await at.cluster.skip('1m');
  return {
    ...at,
    handle: at.cluster.client.workflow(workflow, 'g'),
    restart: (gid = 'g', more = {}) => at.operator.repair(gid, 'restart', more),
    status: async (gid: string) => (await at.operator.read(gid)).state.status,
  };
}

it('RN1: runs the stored input again as new work, once however often it is repeated', async () => {
  const at = await failed(buggy, { labels: { seller: '42' }, concurrencyKey: 'trip' });
  at.deploy(booking(fixed, true));
  await at.restart();
  await at.cluster.crashLeader();
  expect(await at.restart()).toContain(`restarted already, as ${NEXT}`);
  expect(await at.cluster.run(at.handle.result())).toEqual({ seats: 2 });
  expect(await at.restart()).toContain('restarted already');
  const charges = at.to('/charge');
  expect(new Set(charges.map(({ headers }) => headers['idempotency-key'])).size).toBe(2);
  expect([charges.length, at.count('/undo-charge')]).toEqual([2, 1]);
  expect((await at.operator.read(NEXT)).definition.options.extensions).toMatchObject({
    labels: { seller: '42' },
    concurrencyKey: 'trip',
  });
});

it('RN3: runs no step until a deploy declares the workflow restartable', async () => {
  const at = await failed();
  await at.restart();
  at.deploy(booking(fixed));
  await at.cluster.skip('10m');
  expect([at.count('/charge'), (await at.operator.obstacle(NEXT))?.row]).toEqual([1, 0]);
  expect((await at.cluster.run(at.handle.status())).error).toContain('not restartable');
  at.deploy(booking(fixed, true));
  expect(await at.cluster.run(at.handle.result())).toEqual({ seats: 2 });
});

describe.each([
  ['while it is stored', '1s'],
  ['after its retention', '3d'],
])('RN2: the original gid, %s,', (_, age) => {
  async function restarted() {
    const at = await failed();
    const worker = at.deploy(approved);
    await at.restart();
    await at.cluster.skip(age as '1s');
    if (age === '3d') await expect(at.operator.read()).rejects.toThrow('no g');
    return { ...at, worker };
  }

  it('passes a signal on, and gives the result of the successor', async () => {
    const at = await restarted();
    const handle = at.worker.handle(approved, 'g');
    await at.cluster.run(handle.signal('approval', 'yes'));
    expect(await at.cluster.run(handle.result())).toBe('yes');
    expect(at.to('/charge').map(({ gid }) => gid)).toHaveLength(2);
  });

  it('passes a cancellation on, without a warning', async () => {
    const at = await restarted();
    const onHiddenError = vi.fn();
    const options = { callback: 'http://program/assent', workflows: [approved] };
    const worker = at.cluster.newClient({ onHiddenError }).worker(options);
    await at.cluster.run(worker.handle(approved, 'g').cancel());
    expect(onHiddenError.mock.calls).toEqual([]);
    await at.cluster.skip('1m');
    expect([await at.status(NEXT), at.count('/undo-charge')]).toEqual(['failed', 2]);
    await expect(at.restart(NEXT)).rejects.toThrow('has cancelled it');
  });

  it('tells a repeated start and a query that the work goes on', async () => {
    const at = await restarted();
    const again = await at.cluster.run(at.worker.start(approved, { seats: 2 }, { gid: 'g' }));
    expect((await at.cluster.run(again.status())).status).toBe('running');
    const query = at.cluster.client.query('g').catch((error: unknown) => error);
    expect(await at.cluster.run(query)).toMatchObject({ outcome: 'unknown' });
    expect(at.count('/charge')).toBe(2);
  });
});

it('a successor that fails can be restarted in turn, and a rule for the first gid pauses it', async () => {
  const at = await failed();
  at.deploy(booking(buggy, true));
  await at.restart();
  await at.cluster.skip('1m');
  at.deploy(booking(fixed, true));
  await at.operator.pauseRule('gid:g');
  await at.restart(NEXT);
  await at.cluster.skip('1m');
  expect(at.count('/charge')).toBe(2);
  await at.operator.resumeRule('gid:g');
  await at.cluster.skip('1m');
  expect(await at.cluster.run(at.handle.result())).toEqual({ seats: 2 });
  expect(await at.status('g~restart-2')).toBe('succeed');
});

describe('RN2: despite a short gid retention, the original gid', () => {
  const brief = (run: Run) =>
    createWorkflow({
      name: 'brief',
      input: typed<unknown>(),
      gidRetention: '1h',
      restartable: true,
      run,
    });

  it('starts nothing while the successor runs, and is remembered with its ending', async () => {
    const at = await failed(fixed);
    const broken = brief(buggy);
    await at.cluster.run(at.deploy(broken).start(broken, null, { gid: 'b' }));
    await at.cluster.skip('1m');
    const slow = brief(async (flow) => {
      await flow.call('debit', undoable('debit'));
      await flow.sleep('review', '5d');
    });
    const worker = at.deploy(slow);
    const start = () => at.cluster.run(worker.start(slow, null, { gid: 'b' }));
    await at.restart('b');
    await at.cluster.skip('3d');
    await expect(at.operator.read('b')).rejects.toThrow('no b');
    await start();
    await at.cluster.skip('5d');
    await expect(at.operator.read('b~restart-1')).rejects.toThrow('no b');
    expect((await at.cluster.run(worker.handle(slow, 'b').status())).status).toBe('succeed');
    await expect(start()).rejects.toMatchObject({ ending: 'succeeded' });
    expect(at.count('/debit')).toBe(1);
  });
});

it('RN2: with the shortest retention.gidMs, the original gid is free only after its successor', async () => {
  const at = await failed(buggy, {}, { 'retention.gidMs': DAY_MS });
  const worker = at.deploy(approved);
  const start = () => at.cluster.run(worker.start(approved, { seats: 2 }, { gid: 'g' }));
  await at.restart();
  await at.cluster.skip('100d');
  await start();
  await at.cluster.run(worker.handle(approved, 'g').signal('approval', 'yes'));
  await at.cluster.skip('1m');
  expect([at.count('/charge'), await at.status(NEXT)]).toEqual([2, 'succeed']);
  await at.cluster.skip('100d');
  await start();
  expect(await at.status('g')).toBe('prepared');
});

it.each(['1s', '3d'] as const)(
  'the preview of a pause by the first gid counts the successor after %s',
  async (age) => {
    const at = await failed();
    at.deploy(approved);
    await at.restart();
    await at.cluster.skip(age);
    assert(at.cluster instanceof MemoryCluster);
    const { store } = at.cluster.node.replica ?? assert.fail('the node is down');
    const clock = { monotonicMs: () => 0, after: () => () => undefined };
    const timeSlice = new TimeSlice(clock, { workMs: 1, pauseMs: 0 });
    const scan = { reader: () => store.reader, nowMs: at.cluster.now().getTime(), timeSlice };
    expect(await at.cluster.run(() => pauseEffectOf('gid:g', scan))).toMatchObject({
      count: 1,
      sampleGids: [NEXT],
    });
  },
);

it('the changed original, which is in the live state, has the extended retention too', async () => {
  const at = await failed();
  await at.restart();
  assert(at.cluster instanceof MemoryCluster);
  const { store } = at.cluster.node.replica ?? assert.fail('the node is down');
  const nowMs = at.cluster.now().getTime();
  const isPassed = async (days: number, earlyUntilMs = 0) => {
    const extension = { keepMs: 30 * DAY_MS, earlyUntilMs };
    const now = { timeMs: nowMs + days * DAY_MS };
    return (await at.cluster.run(() => expiryHorizonMs(store, now, extension))) > nowMs + DAY_MS;
  };
  expect([await isPassed(29), await isPassed(31), await isPassed(2, Infinity)]).toEqual([
    false,
    true,
    true,
  ]);
});

it('RN3: a signal from a worker that is not restartable starts no successor', async () => {
  const at = await failed();
  const workflow = booking(fixed);
  const worker = at.deploy(workflow);
  await at.restart();
  for (const gid of ['g', NEXT])
    await at.cluster.run(worker.handle(workflow, gid).signal('approval', 'yes'));
  await at.cluster.skip('10m');
  expect([at.count('/charge'), await at.status(NEXT)]).toEqual([1, 'prepared']);
});

it('RN2: a signal with a start reaches the successor', async () => {
  const at = await failed();
  const worker = at.deploy(approved);
  await at.restart();
  await at.cluster.run(
    worker.signalWithStart(approved, { seats: 2 }, 'approval', 'yes', { gid: 'g' }),
  );
  await at.cluster.skip('1m');
  expect(await at.status(NEXT)).toBe('succeed');
});

it('copies no signal, because an old approval must not authorize a new attempt', async () => {
  const at = await failed(async (flow) => {
    await flow.sleep('review', '1h');
    throw new FailureError('no');
  });
  await at.cluster.run(at.handle.signal('approval', 'old'));
  await at.cluster.skip('2h');
  at.deploy(approved);
  await at.restart();
  await at.cluster.skip('1h');
  expect(await at.status(NEXT)).toBe('prepared');
});

describe('a cleanup that has run', () => {
  const withCleanup: Run = async (flow, input) => {
    flow.onRollback('seat', { url: `${S}/free-seat` });
    return await buggy(flow, input);
  };

  it('needs its own confirmation, and does not run again for a successor that never began', async () => {
    const at = await failed(withCleanup);
    await expect(at.restart()).rejects.toThrow('--despite-cleanup');
    await at.restart('g', { despiteCleanup: true });
    await at.cluster.skip('1m');
    await at.operator.repair(NEXT, 'abort');
    await at.cluster.skip('1h');
    expect([await at.status(NEXT), at.count('/free-seat')]).toEqual(['failed', 1]);
  });
});

describe('a restart is rejected', () => {
  it('if a step remains', async () => {
    const at = await failed(async (flow) => {
      await flow.call('payout', PIVOT);
      throw new FailureError('no');
    });
    await expect(at.restart()).rejects.toThrow('would repeat them');
  });

  it.each(['cancel', 'tryCancel'] as const)(
    'if its program has sent a %s after the rollback',
    async (how) => {
      const at = await failed();
      await at.cluster.run<unknown>(at.handle[how]());
      await expect(at.restart()).rejects.toThrow('has cancelled it');
    },
  );

  it('while the rollback runs, and not after an abort by an operator', async () => {
    const at = await failed(async (flow) => {
      await flow.call('debit', undoable('debit'));
      await flow.sleep('review', '1d');
    });
    at.respond(503, '/undo-debit');
    await at.operator.repair('g', 'abort');
    await expect(at.restart()).rejects.toThrow('its status is aborting');
    at.respond(200, '/undo-debit');
    await at.cluster.ended('g');
    expect(await at.restart()).toContain(NEXT);
  });

  it('for a run of a schedule that a backfill has repeated, but not for that repeat', async () => {
    const gid = 'payouts@2027-03-01T01:30:00Z';
    const at = await failed(buggy, { gid });
    const workflow = booking(buggy);
    await at.cluster.run(at.deploy(workflow).start(workflow, null, { gid: `${gid}-t01` }));
    await at.cluster.skip('1m');
    await expect(at.restart(gid)).rejects.toThrow('a backfill has run its occurrence again');
    expect(await at.restart(`${gid}-t01`)).toContain(`${gid}-t01~restart-1`);
  });

  it('for a child, a saga, and a successor whose gid is taken', async () => {
    const at = await failed();
    const child = named('child', buggy);
    const parent = named('parent', (flow) => flow.executeChild('c', child, null));
    await at.cluster.run(at.deploy(parent, child).start(parent, null, { gid: 'p' }));
    await at.cluster.run(
      at.cluster.client
        .saga({ gid: NEXT })
        .add({ action: `${S}/a`, compensate: '' })
        .submit(),
    );
    await at.cluster.skip('1m');
    await expect(at.restart('p~c')).rejects.toThrow('it is a child');
    await expect(at.restart(NEXT)).rejects.toThrow('only a typed workflow');
    await expect(at.restart()).rejects.toThrow(`has used the gid ${NEXT}`);
  });
});

it("the gids of successors fit a barrier's column, and differ for long gids with one prefix", () => {
  const [one, other] = ['a', 'b'].map((end) => successorGidOf('x'.repeat(127) + end));
  expect([one === other, one?.length, one?.startsWith('x'.repeat(99))]).toEqual([false, 127, true]);
  expect(successorGidOf(one ?? '')).toBe(one?.replace(/1$/, '2'));
});

it('a restarted workflow is not listed among the failures whose steps remain', async () => {
  const at = await failed();
  await at.restart();
  const original = await at.operator.read();
  const outcomes = ['none', 'unknown'] as const;
  expect(outcomes.filter((outcome) => matches({ outcome }, original, 0))).toEqual([]);
});

it("OQ19: a backfill's queued repeat does not start once its occurrence has been restarted", async () => {
  const at = await bank();
  at.respond(200);
  const slow = booking(async (flow, input) => {
    await flow.sleep('review', '1h');
    return await buggy(flow, input);
  });
  const options = { id: 'pay', every: '1d', overlap: 'skip', paused: true } as const;
  const schedule = await at.cluster.run(at.deploy(slow).schedule(slow, null, options));
  const backfill = async (day: number) => {
    const time = new Date(day * DAY_MS);
    const period = { from: time, to: time, includeInDoubt: true, includeRolledBack: true };
    return (await at.cluster.run(schedule.backfill(period)))[0]!;
  };
  const first = await backfill(1);
  await at.cluster.skip('2h');
  await backfill(2);
  const repeat = await backfill(1);
  expect(repeat).toMatchObject({ gid: `${first.gid}-t01`, state: 'queued' });
  await at.operator.repair(first.gid, 'restart');
  await at.cluster.skip('5h');
  await expect(at.operator.read(repeat.gid)).rejects.toThrow(`no ${repeat.gid}`);
  expect((await backfill(1)).state).toBe('ran');
});
