// An operator's limits and pauses, for the steps that programs run
// (engine/execution/typed-workflows/permits).
// test/cluster/integration/client/workflow-limits.test.ts has real processes and failovers.

import { describe, expect, it } from 'vitest';
import {
  createWorkflow,
  FailureError,
  type StrictFlow,
  typed,
} from '../../../../src/client/index.ts';
import { operatorOf } from './operator.ts';
import { begun, S, status, workflowOf, world } from './world.ts';

const ONCE = { maxAttempts: 1 };
const times = (count: number): number[] => [...Array.from({ length: count }).keys()];

/** A world whose service measures its own load. */
async function measured(durationMs = 100) {
  const at = await world();
  const { cluster } = at;
  const load = { now: 0, peak: 0, startsMs: [] as number[] };
  const work = async (ms = durationMs): Promise<void> => {
    load.startsMs.push(cluster.now().getTime());
    load.now += 1;
    load.peak = Math.max(load.peak, load.now);
    await cluster.sleep(ms);
    load.now -= 1;
  };
  for (const path of ['/pay', '/mail'])
    at.answers.set(path, () => work().then(() => Response.json({})));
  const startAll = async (count: number, run: (flow: StrictFlow) => Promise<unknown>) => {
    const workflow = workflowOf(run);
    const worker = at.deploy(workflow);
    for (const one of times(count))
      await cluster.run(worker.start(workflow, undefined, { gid: `g${one}` }));
  };
  /** The distinct statuses with which they end. */
  const ends = async (count: number, within = '10m' as const): Promise<string[]> => {
    const statuses = new Set<string>();
    for (const one of times(count))
      statuses.add((await cluster.ended(`g${one}`, { within })).status);
    return [...statuses];
  };
  const spanMs = (): number => (load.startsMs.at(-1) ?? 0) - (load.startsMs[0] ?? 0);
  return { ...at, ...operatorOf(at), load, work, startAll, ends, spanMs, world: at };
}

const pay = (flow: StrictFlow, name = 'pay') =>
  flow.call(name, { url: `${S}/pay`, retry: ONCE, compensate: false });

describe('a concurrency limit', () => {
  it('holds over all workflows, in their order, with one callback for each (admission.ts PA3)', async () => {
    const at = await measured();
    await at.limit({ concurrency: 3 });
    await at.startAll(150, pay);
    expect(await at.ends(150)).toEqual(['succeed']);
    expect(at.load.peak).toBe(3);
    const gids = at.cluster.calls.filter(({ url }) => url.startsWith(S)).map(({ gid }) => gid);
    expect(gids).toHaveLength(150);
    for (const [place, gid] of gids.entries())
      expect(Math.abs(Number(gid.slice(1)) - place)).toBeLessThan(6);
    expect(at.callbacks()).toBeLessThanOrEqual(150);
    expect(at.spanMs()).toBeLessThan(1.2 * 50 * 100);
  });

  it('holds within a fan-out, which does not starve a workflow that comes later', async () => {
    const at = await measured();
    await at.limit({ concurrency: 4 });
    await at.startAll(3, (flow) =>
      flow.gid === 'g2' ? pay(flow) : Promise.all(times(60).map((one) => pay(flow, `p${one}`))),
    );
    expect(await at.ends(3)).toEqual(['succeed']);
    expect(at.load.peak).toBe(4);
    const gids = at.cluster.calls.filter(({ url }) => url.startsWith(S)).map(({ gid }) => gid);
    expect(gids.indexOf('g2')).toBeLessThan(16);
    expect(at.spanMs()).toBeLessThan(1.5 * 30 * 100);
  });

  it('of a path holds back no other path, and both take turns under that of the target', async () => {
    const at = await measured();
    await at.limit({ concurrency: 1 }, '/pay');
    await at.limit({ concurrency: 3 });
    await at.startAll(60, (flow) =>
      Number(flow.gid.slice(1)) < 20
        ? pay(flow)
        : flow.call('mail', { url: `${S}/mail`, compensate: false }),
    );
    expect(await at.ends(60)).toEqual(['succeed']);
    expect(at.load.peak).toBe(3);
    const paidMs = at.cluster.calls.filter(({ url }) => url === `${S}/pay`).map(({ atMs }) => atMs);
    for (const [one, atMs] of paidMs.slice(1).entries())
      expect(atMs - (paidMs[one] ?? 0)).toBeGreaterThanOrEqual(100);
    expect(at.spanMs()).toBeLessThan(1.5 * 20 * 100);
  });

  it('keeps the permit of a slow step through a failover (step-limiter.ts PL1)', async () => {
    const at = await measured(60_000);
    await at.limit({ concurrency: 1 });
    await at.startAll(3, (flow) =>
      flow.step('slow', () => at.work(), { service: S, compensate: false }),
    );
    await at.cluster.skip('30s');
    await at.cluster.crashLeader();
    expect(await at.ends(3)).toEqual(['succeed']);
    expect(at.load).toMatchObject({ peak: 1, startsMs: { length: 3 } });
  });

  it('gets the permits of a crashed worker back, and counts no attempt for a queued step', async () => {
    const at = await measured(3_000);
    await at.limit({ concurrency: 1 });
    const run = (flow: StrictFlow) =>
      Promise.all([
        flow.call('first', { url: `${S}/pay`, compensate: false }),
        pay(flow, 'second'),
      ]);
    await at.startAll(2, run);
    await at.cluster.skip('1s');
    at.deploy(workflowOf(run));
    expect(await at.ends(2)).toEqual(['succeed']);
    expect(at.load).toMatchObject({ peak: 1, startsMs: { length: 5 } });
  });

  it('is not passed by a retry of an operator, and ends when it is removed', async () => {
    const at = await measured(9_000);
    await at.limit({ concurrency: 1 });
    await at.startAll(100, pay);
    await at.cluster.skip('2s');
    await at.retry('g7');
    await at.cluster.skip('1s');
    expect(at.load.peak).toBe(1);
    expect(await at.obstacle('g7')).toBeUndefined();
    await at.limit({ concurrency: null });
    await at.cluster.skip('3s');
    expect(at.load.peak).toBe(100);
  });

  it('skips cancelled workflows, and those of a program that is down (step-limiter.ts PL3)', async () => {
    const at = await measured(5_000);
    await at.limit({ concurrency: 1 });
    await at.startAll(100, pay);
    await at.cluster.skip('2s');
    for (const one of times(30))
      await at.cluster.run(at.cluster.client.workflow(workflowOf(pay), `g${one + 1}`).cancel());
    at.crash();
    const other = createWorkflow({ name: 'other', run: (flow) => pay(flow) });
    const worker = at.cluster
      .newClient()
      .worker({ callback: 'http://other/', workflows: [other], verifyCallback: false });
    at.cluster.serve('http://other', async ({ url }) => {
      const answer = await worker.serveCallback(url);
      return new Response(answer.body, answer);
    });
    await at.cluster.run(worker.start(other, undefined, { gid: 'other' }));
    expect(await at.cluster.ended('other', { within: '30s' })).toMatchObject({ status: 'succeed' });
    // Each cancelled one awaits a replay.
    expect(at.callbacks()).toBeLessThan(30 + 15);
    at.deploy(workflowOf(pay));
    expect(await at.ends(100)).toEqual(['failed', 'succeed']);
    expect(at.load.peak).toBe(1);
  });

  it('is not blocked by an open step that a deploy has removed (admission.ts PA4)', async () => {
    const at = await measured();
    at.answers.set('/old', status(503));
    await begun(at.world, (flow) => flow.call('old', { url: `${S}/old`, compensate: false }));
    await at.cluster.skip(100);
    await at.limit({ concurrency: 1 });
    at.deploy(workflowOf(pay, ['old', 'pay']));
    expect(await at.cluster.ended('g', { within: '1m' })).toMatchObject({ status: 'succeed' });
  });
});

it('a limit holds for the compensation of an optional step, and across runs', async () => {
  const at = await measured();
  await at.limit({ concurrency: 2 });
  const fail = (): Promise<never> => at.work().then(() => Promise.reject(new Error('no')));
  const workflow = createWorkflow({
    name: 'loop',
    input: typed<number>(),
    async run(flow, left): Promise<void> {
      const options = { service: S, retry: ONCE, optional: true, compensate: () => at.work() };
      await flow.step('pay', fail, options).catch(() => undefined);
      if (left > 0) await flow.continueAsNew(left - 1);
      await flow.sleep('rest', '1m');
    },
  });
  const worker = at.deploy(workflow);
  for (const one of times(10)) await at.cluster.run(worker.start(workflow, 1, { gid: `g${one}` }));
  expect(await at.ends(10)).toEqual(['succeed']);
  expect(at.load).toMatchObject({ peak: 2, startsMs: { length: 40 } });
  expect(at.spanMs()).toBeLessThan(1.5 * 20 * 100);
});

it('a queued compensation that a rollback postpones does not wait for its lost turn', async () => {
  const at = await measured();
  await at.limit({ callsPerSecond: 0.2 });
  const fail = (): Promise<never> => Promise.reject(new Error('no'));
  const handle = await begun(at.world, async (flow) => {
    const options = { service: S, retry: ONCE, optional: true, compensate: () => at.work() };
    await flow.step('pay', fail, options).catch(() => undefined);
    await flow.step('later', () => 1, { compensate: () => at.cluster.sleep('20s') });
    await flow.sleep('rest', '1d');
  });
  await at.cluster.skip('1s');
  await at.cluster.run(handle.cancel());
  expect(await at.cluster.ended('g', { within: '2m' })).toMatchObject({ status: 'failed' });
  expect(at.load.startsMs).toHaveLength(1);
});

describe('a rate limit', () => {
  it.each([
    [0.5, 10, 1],
    [20, 100, 1],
    [100, 2, 100],
  ])('of %d a second is kept and used: %d workflows of %d steps', async (rate, count, steps) => {
    const at = await measured();
    await at.limit({ callsPerSecond: rate });
    await at.startAll(count, (flow) =>
      Promise.all(times(steps).map((one) => pay(flow, `p${one}`))),
    );
    expect(await at.ends(count)).toEqual(['succeed']);
    const { startsMs } = at.load;
    for (const [first, fromMs] of startsMs.entries()) {
      for (const [more, toMs] of startsMs.slice(first).entries())
        expect(more).toBeLessThanOrEqual((rate * (toMs - fromMs + 51)) / 1_000);
    }
    expect(at.spanMs()).toBeLessThan((1.25 * 1_000 * count * steps) / rate);
    expect(at.callbacks()).toBeLessThanOrEqual(count + steps / 10);
  });

  it('counts retries, and leaves their backoff alone', async () => {
    const at = await measured();
    at.answers.set('/pay', status(503));
    await at.limit({ callsPerSecond: 1 });
    const retry = { initialInterval: 10_000, backoffCoefficient: 1, maxAttempts: 3 };
    await at.startAll(4, (flow) => flow.call('pay', { url: `${S}/pay`, retry, compensate: false }));
    expect(await at.ends(4)).toEqual(['failed']);
    const calls = at.cluster.calls.filter(({ url }) => url.startsWith(S));
    expect(calls).toHaveLength(12);
    for (const [one, { gid, atMs }] of calls.entries()) {
      expect(atMs - (calls[one - 1]?.atMs ?? -1_000)).toBeGreaterThanOrEqual(949);
      const next = calls.slice(one + 1).find((call) => call.gid === gid);
      expect((next?.atMs ?? Number.POSITIVE_INFINITY) - atMs).toBeGreaterThanOrEqual(9_000);
    }
  });
});

describe('one budget for sagas and steps (shared-budget.ts, step-limiter.ts PL4)', () => {
  type Limits = { readonly concurrency?: number; readonly callsPerSecond?: number };
  type World = Awaited<ReturnType<typeof measured>>;

  async function submitSagas({ cluster }: World, count: number, path = '/pay'): Promise<void> {
    for (const one of times(count)) {
      const saga = cluster.client.saga({ gid: `s${one}` });
      await cluster.run(saga.add({ action: S + path, compensate: '', payload: {} }).submit());
    }
  }

  /** The test kit lets the engine's timers be late while nothing happens (testing/time.ts VT3). */
  async function keepTimersPunctual({ cluster, load }: World, count: number): Promise<void> {
    for (let tick = 0; tick < 1_000 && load.startsMs.length < count; tick += 1)
      await cluster.run(cluster.sleep(50));
  }

  /** Builds a backlog of each kind, one after the other, and returns the kinds in call order. */
  async function drain(at: World, count: number, first: 'sagas' | 'steps'): Promise<string[]> {
    if (first === 'sagas') await submitSagas(at, count);
    await at.startAll(count, pay);
    if (first === 'steps') await submitSagas(at, count);
    await keepTimersPunctual(at, 2 * count);
    expect(await at.ends(count)).toEqual(['succeed']);
    for (const one of times(count)) await at.cluster.ended(`s${one}`, { within: '10m' });
    expect(at.load.startsMs).toHaveLength(2 * count);
    return at.cluster.calls.filter(({ url }) => url.startsWith(S)).map(({ gid }) => gid[0] ?? '');
  }

  function expectFair(kinds: readonly string[]): void {
    const half = kinds.slice(0, kinds.length / 2);
    for (const kind of ['s', 'g'])
      expect(half.filter((one) => one === kind).length / half.length).toBeGreaterThanOrEqual(0.25);
  }

  describe.each(['sagas', 'steps'] as const)('behind a backlog of %s', (first) => {
    it.each<[number, number, (string | undefined)[]]>([
      [20, 60, [undefined]],
      [3, 15, ['/pay']],
      [1, 6, [undefined]],
      [1, 6, [undefined, '/pay']],
    ])(
      'a concurrency of %d holds (SB1, SB2): %d each, at %j',
      async (concurrency, count, paths) => {
        const at = await measured(200);
        for (const path of paths) await at.limit({ concurrency }, path);
        const kinds = await drain(at, count, first);
        expect(at.load.peak).toBe(concurrency);
        expectFair(kinds);
        expect(at.spanMs()).toBeLessThan((1.1 * 200 * 2 * count) / concurrency);
      },
    );

    it.each<[number, number, string | undefined, Limits]>([
      [1, 6, undefined, {}],
      [2, 6, undefined, { concurrency: 1 }],
      [10, 20, '/pay', {}],
      [100, 50, undefined, {}],
    ])(
      'a rate of %d holds (SB1, SB2): %d each, at %s, with %j',
      async (rate, count, path, more) => {
        const at = await measured();
        await at.limit({ callsPerSecond: rate, ...more }, path);
        const kinds = await drain(at, count, first);
        const { startsMs } = at.load;
        // A step starts a commit later than its permit, so it may fall closer to the next call.
        const excess = startsMs.flatMap((fromMs, from) =>
          startsMs.slice(from).map((toMs, later) => later - (rate * (toMs - fromMs + 75)) / 1_000),
        );
        expect(Math.max(...excess)).toBeLessThanOrEqual(0);
        expectFair(kinds);
        expect(at.spanMs()).toBeLessThan((1.25 * 1_000 * 2 * count) / rate);
      },
    );
  });

  it.each(['paused', 'limited'])('sagas at a %s path claim no more (SB3)', async (kind) => {
    const at = await measured(2_000);
    await at.limit({ concurrency: 10 });
    await (kind === 'paused' ? at.pause('/mail') : at.limit({ concurrency: 1 }, '/mail'));
    await submitSagas(at, 20, '/mail');
    await at.startAll(30, pay);
    expect(await at.ends(30)).toEqual(['succeed']);
    expect(at.load.peak).toBe(10);
  });

  it('a new leader counts the permits that it inherits, until nobody has renewed them', async () => {
    const at = await measured(600_000);
    await at.limit({ concurrency: 1 });
    await at.startAll(1, (flow) =>
      flow.step('slow', () => at.work(), { service: S, compensate: false }),
    );
    at.answers.set('/mail', status(200));
    await at.cluster.skip('1s');
    await submitSagas(at, 1, '/mail');
    at.crash();
    await at.cluster.crashLeader();
    await at.cluster.skip('5s');
    expect(at.cluster.calls.filter(({ gid }) => gid === 's0')).toEqual([]);
    expect(await at.cluster.ended('s0', { within: '30s' })).toMatchObject({ status: 'succeed' });
  });

  it.each<Limits>([{ concurrency: 1 }, { callsPerSecond: 1 }])(
    'steps that call the target of their own worker do not wait for its callbacks (SB4): %j',
    async (limits) => {
      const at = await measured();
      const service = 'http://program';
      await operatorOf(at, service).limit(limits);
      await at.startAll(5, (flow) =>
        flow.step('a', () => at.work(), { service: `${service}/pay`, compensate: false }),
      );
      await keepTimersPunctual(at, 5);
      expect(await at.ends(5)).toEqual(['succeed']);
      expect(at.spanMs()).toBeLessThan(6_000);
    },
  );
});

describe.each([undefined, 'key'] as const)('code with a service (idempotency: %s)', (key) => {
  const options = { service: `${S}/pay`, ...(key && { idempotency: key }) };

  it('is limited, and so is its compensation', async () => {
    const at = await measured();
    await at.limit({ concurrency: 2 }, '/pay');
    await at.startAll(20, async (flow) => {
      await flow.step('pay', () => at.work(), { ...options, compensate: () => at.work() });
      throw new FailureError('no');
    });
    expect(await at.ends(20)).toEqual(['failed']);
    expect(at.load).toMatchObject({ peak: 2, startsMs: { length: 40 } });
  });

  it('is paused, and so is its compensation', async () => {
    const at = await measured();
    await at.pause();
    await at.startAll(1, async (flow) => {
      await flow.step('pay', () => at.work(), { ...options, compensate: () => at.work() });
      await flow.sleep('long', '1h');
      throw new FailureError('no');
    });
    for (const count of [0, 1]) {
      await at.cluster.skip('2h');
      expect(at.load.startsMs).toHaveLength(count);
      await at.resume();
      await at.cluster.skip('6m');
      expect(at.load.startsMs).toHaveLength(count + 1);
      await at.pause();
    }
    expect(await at.ends(1)).toEqual(['failed']);
  });
});

it('blames the service of a step and of its compensation', async () => {
  const at = await world();
  const fail = (): never => {
    throw new Error('down');
  };
  const handle = await begun(at, (flow) =>
    flow.step('pay', fail, { service: S, compensate: fail }),
  );
  const { obstacle } = operatorOf(at);
  await at.cluster.skip('1s');
  expect(await obstacle()).toMatchObject({ row: 2, target: `${S}:80`, errorKind: 'exception' });
  await at.cluster.run(handle.cancel());
  await at.cluster.skip('1m');
  expect(await obstacle()).toMatchObject({ row: 1, target: `${S}:80`, errorKind: 'exception' });
});

it.each(['api.stripe.com', 'https://sk_1@api.stripe.com', 'https://a.example/?key=sk_1', 7])(
  'refuses the service %s, without repeating it',
  async (service) => {
    const start = begun(await world(), (flow) =>
      flow.step('a', () => 1, { service, compensate: false } as never),
    );
    await expect(start).rejects.toThrow(/^step a: service must be an HTTP URL without credentials/);
    await expect(start).rejects.not.toThrow('sk_1');
  },
);
