// Schedules as an application uses them, in the test kit.

import { describe, expect, it, onTestFinished } from 'vitest';
import {
  createRouter,
  createWorkflow,
  FailureError,
  type ScheduleOptions,
  scheduledTimeOf,
  typed,
  type Workflow,
} from '../../../../src/client/index.ts';
import { startCluster, type TestCluster } from '../../../../src/testing/index.ts';
import { WITH_KEY } from '../../../support/outcomes.ts';

const HOUR_MS = 3_600_000;
/** A multiple of 500. CI has no time for 10,000. */
const SCHEDULE_COUNT = Number(process.env['SCHEDULE_COUNT'] ?? 500);

async function started(): Promise<TestCluster> {
  const cluster = await startCluster({ withoutReceipts: ['http://bank'] });
  onTestFinished(() => cluster.close());
  return cluster;
}

function workerOf(cluster: TestCluster, workflow: Workflow<undefined>) {
  const worker = cluster.client.worker({ callback: 'http://app/resume', workflows: [workflow] });
  cluster.serve('http://app', createRouter({ '/resume': worker }, { signature: false }).fetch);
  return worker;
}

/** Serves http://bank, and returns the gids of its calls. */
function bankOf(cluster: TestCluster): string[] {
  const gids: string[] = [];
  cluster.serve('http://bank', ({ url }) => {
    gids.push(new URL(url).searchParams.get('gid') ?? '');
    return Response.json({});
  });
  return gids;
}

/** Skips to one minute after a full hour, and returns that hour. */
async function fullHour(cluster: TestCluster): Promise<number> {
  const hourMs = Math.ceil(cluster.now().getTime() / HOUR_MS) * HOUR_MS;
  await cluster.skip(hourMs + 60_000 - cluster.now().getTime());
  return hourMs;
}

it('a tombstone that expires holds up no other schedule, and frees the id', async () => {
  const cluster = await started();
  const gids = bankOf(cluster);
  await fullHour(cluster);
  const message = cluster.client.msg().add({ action: 'http://bank/bill', payload: {} });
  for (const id of ['a', 'b']) await message.schedule({ id, every: '1h', overlap: 'skip' });
  await cluster.skip('1h');
  await cluster.client.schedule('a').delete();
  await cluster.skip('2h');
  expect(gids.map((gid) => gid[0]).sort()).toEqual(['a', 'b', 'b', 'b']);
  await message.schedule({ id: 'a', every: '1h', overlap: 'skip' });
  expect(await cluster.client.schedule('a').describe()).toMatchObject({
    timesChangedMs: null,
  });
});

it('a nightly payout runs once a day for a year, through daylight saving and an outage', async () => {
  const cluster = await started();
  const paid: string[] = [];
  const keys = new Set<string | undefined>();
  cluster.provider('http://pay', {
    routes: {
      'POST /payouts': ({ body, key }) => ({
        id: paid.push(String(body.day)),
        keys: keys.add(key).size,
      }),
    },
  });
  const timeZone = 'Europe/Berlin';
  const local = new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'short' });
  const payout = createWorkflow({
    name: 'payout',
    async run(flow) {
      const payload = { day: local.format(flow.scheduledTime) };
      await flow.call('pay', {
        url: 'http://pay/payouts',
        payload,
        ...WITH_KEY,
        pivot: true,
      });
    },
  });
  const worker = workerOf(cluster, payout);
  const options = { id: 'payouts', cron: '30 2 * * *', timeZone, catchupWindow: '7d' } as const;
  const declare = () => worker.schedule(payout, undefined, { ...options, overlap: 'buffer_all' });
  const [schedule] = await Promise.all([declare(), declare(), declare()]);
  const { nextMs } = (await schedule.describe())!;
  await cluster.skip(nextMs + 6 * HOUR_MS - cluster.now().getTime());
  await cluster.skip('100d');
  await cluster.outage('3d');
  await declare();
  await cluster.skip('275d');

  const dayOf = (at: number) => local.format(nextMs + (6 + 24 * at) * HOUR_MS).slice(0, 10);
  expect(paid.map((time) => time.slice(0, 10))).toEqual(
    Array.from({ length: 379 }, (_, at) => dayOf(at)),
  );
  expect(new Set(paid.map((time) => time.slice(11)))).toEqual(new Set(['02:30', '03:00']));
  expect(keys.size).toBe(379);
  expect(await schedule.describe()).toMatchObject({
    counts: { started: 379, missed: 0, failed: 0 },
    gaps: [],
  });
  // Retention has long deleted this run.
  const first = new Date(nextMs);
  expect(
    await cluster.client.query(`payouts@${first.toISOString().replace('.000', '')}`),
  ).toMatchObject({ status: 'succeed', branches: [] });
  expect(await schedule.backfill({ from: first, to: first, includeInDoubt: true })).toMatchObject([
    { state: 'ran' },
  ]);
}, 60_000);

it(
  'many schedules that are due together start once each, while leaders crash',
  async () => {
    const cluster = await started();
    const gids = bankOf(cluster);
    const hourMs = await fullHour(cluster);
    const message = cluster.client.msg().add({ action: 'http://bank/bill', payload: {} });
    for (let from = 0; from < SCHEDULE_COUNT; from += 500) {
      const ids = Array.from({ length: 500 }, (_, at) => `customer-${from + at}`);
      await Promise.all(ids.map((id) => message.schedule({ id, every: '1h', overlap: 'skip' })));
    }
    await cluster.skip(hourMs + HOUR_MS - 5 - cluster.now().getTime());
    const calledAtCrashes: number[] = [];
    const skipped = cluster.skip('2m');
    for (const count of [1, SCHEDULE_COUNT / 5, SCHEDULE_COUNT / 2]) {
      while (gids.length < count) await new Promise((resolve) => setImmediate(resolve));
      calledAtCrashes.push(new Set(gids).size);
      await cluster.crashLeader();
    }
    await skipped;
    await cluster.skip('2m');

    expect(calledAtCrashes[0]).toBeLessThan(SCHEDULE_COUNT);
    expect(new Set(gids).size).toBe(SCHEDULE_COUNT);
    expect(new Set(gids.map((gid) => scheduledTimeOf(gid)?.getTime()))).toEqual(
      new Set([hourMs + HOUR_MS]),
    );
    for (let at = 0; at < SCHEDULE_COUNT; at += 37) {
      const description = await cluster.client.schedule(`customer-${at}`).describe();
      expect(description?.counts).toMatchObject({ started: 1, inDoubt: 0, missed: 0, skipped: 0 });
    }
  },
  120_000 + 30 * SCHEDULE_COUNT,
);

it.each([
  ['skip', '1 4 7', { skipped: 4 }],
  ['buffer_one', '1 2 4', { skipped: 2 }],
  ['buffer_all', '1 2 3', { skipped: 0 }],
  ['cancel_other', '1 2 3 4 5 6 7', { failed: 6 }],
  ['allow_all', '1 2 3 4 5 6 7', { failed: 0 }],
] as const)(
  'with %s, hourly runs of 140 minutes start for the hours %s',
  async (overlap, hours, counts) => {
    const cluster = await started();
    const hourMs = await fullHour(cluster);
    const seen = new Set<number>();
    const slow = createWorkflow({
      name: 'slow',
      async run(flow) {
        seen.add((flow.scheduledTime!.getTime() - hourMs) / HOUR_MS);
        await flow.sleep('work', '140m');
      },
    });
    const schedule = await workerOf(cluster, slow).schedule(slow, undefined, {
      id: 's',
      every: '1h',
      overlap,
    });
    await cluster.skip('7h');
    expect([...seen].join(' ')).toBe(hours);
    expect(await schedule.describe()).toMatchObject({ counts });
  },
);

it('a scheduled workflow waits for its concurrency key, and an old worker does not replace it', async () => {
  const cluster = await started();
  const hourMs = await fullHour(cluster);
  const slow = createWorkflow({ name: 'slow', run: (flow) => flow.sleep('work', '150m') });
  const worker = workerOf(cluster, slow);
  await worker.start(slow, undefined, { gid: 'holder', concurrencyKey: 'k' });
  const options = { id: 's', every: '1h', overlap: 'allow_all', concurrencyKey: 'k' } as const;
  const schedule = await worker.schedule(slow, undefined, { ...options, version: 1 });
  await worker.schedule(slow, undefined, { id: 's', every: '1m', overlap: 'skip' });
  await cluster.skip('130m');
  expect(await schedule.describe()).toMatchObject({
    state: 'stalled',
    nextMs: hourMs + 2 * HOUR_MS,
    counts: { started: 1 },
  });
  await cluster.skip('3h');
  expect(await schedule.describe()).toMatchObject({ counts: { started: 2, failed: 0 } });
});

it('goes on after a failed run, and is paused, backfilled, triggered and deleted', async () => {
  const cluster = await started();
  const hourMs = await fullHour(cluster);
  cluster.serve('http://bank/first', () => new Response('FAILURE', { status: 409 }));
  const gids = bankOf(cluster);
  const declare = (action: string) =>
    cluster.client
      .saga()
      .add({ action, compensate: '', payload: {} })
      .schedule({ id: 'a/b', every: '1h', overlap: 'skip' });
  const schedule = await declare('http://bank/first');
  await cluster.skip('2h');
  await declare('http://bank/second?key=secret');
  await schedule.pause({ reason: 'audit' });
  await cluster.skip('2h');
  await schedule.resume();
  await cluster.skip('1h');
  await schedule.backfill({ from: new Date(hourMs), to: cluster.now() });
  const extra = await schedule.trigger();
  await cluster.ended(extra);

  expect(gids.map((gid) => Math.floor((Number(scheduledTimeOf(gid)) - hourMs) / HOUR_MS))).toEqual([
    5, 3, 4, 5,
  ]);
  const description = await schedule.describe();
  expect(description).toMatchObject({ counts: { started: 6, failed: 2, paused: 2 }, gaps: [] });
  expect(JSON.stringify(description)).not.toContain('secret');
  await schedule.delete();
  await schedule.delete();
  await cluster.skip('2h');
  expect(await schedule.describe()).toBeUndefined();
  expect(gids).toHaveLength(4);
});

describe('a declaration is refused with the cause', () => {
  it.each<[Partial<ScheduleOptions>, string]>([
    [{}, 'either cron or an interval'],
    [{ cron: '0 2 * * *', every: '1h' }, 'both cron and an interval'],
    [{ cron: '0 24 * * *' }, 'cron is invalid'],
    [{ cron: '0 2 * * *', timeZone: 'Berlin' }, 'IANA time zone'],
    [{ every: '1h', timeZone: 'UTC' }, 'an interval has no zone'],
    [{ every: 1_500 }, 'whole seconds'],
    [{ every: '1h', overlap: 'cancel_other' }, 'only for a workflow'],
    [{ every: '1h', id: 'a@b' }, 'letters, digits'],
  ])('%j', async (options, message) => {
    const { client } = await started();
    const msg = client.msg().add({ action: 'http://bank/bill', payload: {} });
    await expect(msg.schedule({ id: 's', overlap: 'skip', ...options })).rejects.toThrow(message);
  });
});

async function payouts(options: Partial<ScheduleOptions>, isBooked = true) {
  const cluster = await started();
  const gids = bankOf(cluster);
  const payout = createWorkflow({
    name: 'payout',
    gidRetention: '90d',
    async run(flow) {
      await flow.call('pay', { url: 'http://bank/pay', pivot: true, barrier: true });
      await flow.sleep('settlement', '70s');
      if (!isBooked) throw new FailureError('the ledger has refused it');
      return 'booked';
    },
  });
  const worker = workerOf(cluster, payout);
  const schedule = await worker.schedule(payout, undefined, {
    id: 'pay',
    every: '1m',
    overlap: 'skip',
    ...options,
  });
  return {
    cluster,
    gids,
    schedule,
    runOf: (gid: string) => cluster.client.workflow(payout, gid),
    workersRunOf: (gid: string) => worker.handle(payout, gid),
  };
}

it('cancel_other lets a run go on after its pivot', async () => {
  const { cluster, schedule } = await payouts({ overlap: 'cancel_other' });
  await cluster.skip('5m');
  const { counts } = (await schedule.describe())!;
  expect([counts.started > 2, counts.failed]).toEqual([true, 0]);
});

describe('OQ13: a queued run', () => {
  it('is read and awaited', async () => {
    const { cluster, schedule, runOf } = await payouts({ paused: true });
    await schedule.trigger();
    const run = runOf(await schedule.trigger({ id: 'now' }));
    expect(await run.status()).toMatchObject({ activity: 'queued' });
    expect(await cluster.run(run.result())).toBe('booked');
  });

  it.each(['cancel', 'tryCancel'] as const)(
    "a worker's %s does not wait for its start",
    async (cancel) => {
      const { cluster, gids, schedule, workersRunOf } = await payouts({ paused: true });
      const first = await schedule.trigger();
      const run = workersRunOf(await schedule.trigger());
      await cluster.skip('60s');
      expect(await cluster.run(run[cancel]())).toMatchObject({ state: 'accepted' });
      await cluster.skip('5m');
      expect(gids).toEqual([first]);
    },
  );

  it('refuses a signal without blaming load', async () => {
    const cluster = await started();
    const review = createWorkflow({
      name: 'review',
      signals: { approval: typed<string>() },
      run: (flow) => flow.waitFor('approval'),
    });
    const options = { id: 'review', every: '1h', overlap: 'skip', paused: true } as const;
    const schedule = await workerOf(cluster, review).schedule(review, undefined, options);
    await schedule.trigger();
    const run = cluster.client.workflow(review, await schedule.trigger());
    await expect(cluster.run(run.signal('approval', 'yes'))).rejects.toMatchObject({
      outcome: 'none',
      message: expect.stringMatching(/^(?!.*overloaded).*this run is queued/) as unknown,
    });
  });

  it('gets a signal once it has started', async () => {
    const cluster = await started();
    const review = createWorkflow({
      name: 'review',
      signals: { approval: typed<string>() },
      run: (flow) => flow.waitFor('approval', { timeout: '10s' }),
    });
    const options = { id: 'review', every: '1h', overlap: 'skip', paused: true } as const;
    const schedule = await workerOf(cluster, review).schedule(review, undefined, options);
    await schedule.trigger();
    const run = cluster.client.workflow(review, await schedule.trigger());
    await cluster.run(run.signal('approval', 'yes'));
    expect(await cluster.run(run.result())).toBe('yes');
  });

  it.each(['cancel', 'tryCancel'] as const)(
    'never starts after %s, even if it is asked for again',
    async (cancel) => {
      const { cluster, gids, schedule, runOf } = await payouts({ paused: true });
      const first = await schedule.trigger();
      const period = { from: new Date(0), to: new Date(0), includeInDoubt: true };
      const request = async () => [
        await schedule.trigger({ id: 'now' }),
        (await schedule.backfill(period))[0]!.gid,
      ];
      for (const gid of await request()) {
        expect(await runOf(gid)[cancel]()).toMatchObject({ state: 'accepted' });
        await expect(runOf(gid).result()).rejects.toMatchObject({ outcome: 'none' });
      }
      await request();
      await cluster.skip('5m');
      expect(gids).toEqual([first]);
      expect(await schedule.describe()).toMatchObject({
        queued: 0,
        counts: { skipped: 2, inDoubt: 0 },
      });
    },
  );
});

it('a backfill repeats an occurrence that was rolled back, until one run stands', async () => {
  const cluster = await started();
  const gids: string[] = [];
  cluster.serve('http://bank', ({ url }) => {
    const { pathname, searchParams } = new URL(url);
    const isRefused = pathname === '/pay' && gids.push(searchParams.get('gid') ?? '') < 3;
    return Response.json({}, { status: isRefused ? 409 : 200 });
  });
  const schedule = await cluster.client
    .saga()
    .add({ action: 'http://bank/pay', compensate: 'http://bank/undo', payload: {} })
    .schedule({ id: 'pay', every: '1h', paused: true, overlap: 'skip' });
  const time = new Date(HOUR_MS);
  const states = [];
  for (const includeRolledBack of [false, false, true, true, true]) {
    const [occurrence] = await schedule.backfill({
      from: time,
      to: time,
      includeInDoubt: true,
      includeRolledBack,
    });
    states.push(occurrence?.state);
    await cluster.skip('1m');
  }
  expect(states).toEqual(['queued', 'ran', 'queued', 'queued', 'ran']);
  expect([...new Set(gids)].map(scheduledTimeOf)).toEqual([time, time, time]);
});

it('a backfill does not repeat a run that has failed after its pivot, even once its record is gone', async () => {
  const { cluster, schedule, runOf } = await payouts({ every: '1d', paused: true }, false);
  const period = { from: new Date(0), to: new Date(0), includeInDoubt: true };
  const run = runOf((await schedule.backfill(period))[0]!.gid);
  await expect(cluster.run(run.result())).rejects.toMatchObject({ outcome: 'unknown' });
  const repeat = () => schedule.backfill({ ...period, includeRolledBack: true });
  expect(await repeat()).toMatchObject([{ state: 'ran' }]);
  await cluster.skip('30d');
  expect(await repeat()).toMatchObject([{ state: 'ran' }]);
});

it('a run whose gid has no time, and its child, read the time of their trigger', async () => {
  const cluster = await started();
  const child = createWorkflow({
    name: 'child',
    run: (flow) => Promise.resolve(flow.scheduledTime?.getTime()),
  });
  const parent = createWorkflow({
    name: 'parent',
    run: async (flow) => [
      flow.scheduledTime?.getTime(),
      await flow.executeChild('child', child, undefined),
    ],
  });
  const worker = cluster.client.worker({
    callback: 'http://app/resume',
    workflows: [parent, child],
  });
  cluster.serve('http://app', createRouter({ '/resume': worker }, { signature: false }).fetch);
  const schedule = await worker.schedule(parent, undefined, {
    id: 'pay',
    cron: '0 0 29 2 *',
    overlap: 'skip',
  });
  const gid = await schedule.trigger({ id: 'b' });
  const times = await cluster.run(cluster.client.workflow(parent, gid).result());
  const { scheduledMs } = (await schedule.describe())!.events[0]!;
  expect([gid, ...times]).toEqual([
    'pay@trigger-3e23e8160039594a33894f65',
    scheduledMs,
    scheduledMs,
  ]);
});
