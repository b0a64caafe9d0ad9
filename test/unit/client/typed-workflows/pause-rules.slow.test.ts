// An operator's rules that pause chosen sagas, messages and workflows.

import assert from 'node:assert/strict';
import { describe, expect, it } from 'vitest';
import { TimeSlice } from '../../../../src/base/time-slice.ts';
import { createWorkflow, type StrictFlow, typed } from '../../../../src/client/index.ts';
import { effectsOf, outcomeOf } from '../../../../src/engine/patterns/index.ts';
import { explain, pauseEffectOf } from '../../../../src/engine/queries/index.ts';
import { grantedCallCount } from '../../../../src/engine/replica/index.ts';
import { PausedQueue, RESUMES } from '../../../../src/engine/state/index.ts';
import { MemoryCluster } from '../../../../src/testing/cluster.ts';
import { WITH_KEY } from '../../../support/outcomes.ts';
import { bank, named, PIVOT } from './payouts.ts';
import { S, undoable } from './world.ts';

const SELLER = 'label:seller=42';
const labels = { seller: '42' };
const step = (name: string) => ({ action: `${S}/${name}`, compensate: `${S}/undo-${name}` });

async function pay(flow: StrictFlow) {
  await flow.call('debit', undoable('debit'));
  await flow.call('payout', PIVOT);
  await flow.call('book', undoable('book'));
}
const payout = named('payout', pay);

async function scene(...workflows: ReturnType<typeof named>[]) {
  const at = await bank();
  at.respond(200);
  const { cluster } = at;
  assert(cluster instanceof MemoryCluster);
  const worker = at.deploy(payout, ...workflows);
  const replica = () => cluster.node.replica ?? assert.fail('the node is down');
  const clock = { monotonicMs: () => 0, after: () => () => undefined };
  return {
    ...at,
    cluster,
    replica,
    begin: (gid: string, workflow = payout, options: object = { labels }) =>
      cluster.run(worker.start(workflow, null, { gid, ...options })),
    saga: (gid: string, options: object = { labels }) =>
      cluster.run(
        cluster.client
          .saga({ gid, ...options })
          .add(step('debit'))
          .add(step('credit'))
          .submit(),
      ),
    status: async (gid: string) => (await at.operator.read(gid)).state.status,
    waiting: (selector = SELLER) => new PausedQueue(selector).count(replica().admin.state),
    effect: (selector = SELLER) =>
      cluster.run(() =>
        pauseEffectOf(selector, {
          reader: () => replica().store.reader,
          nowMs: cluster.now().getTime(),
          timeSlice: new TimeSlice(clock as never, { workMs: 1, pauseMs: 0 }),
        }),
      ),
    /** Keeps the next call of the path open, until the returned function is called. */
    hang(path: string) {
      let respond!: (response: Response) => void;
      const response = new Promise<Response>((resolve) => (respond = resolve));
      at.answers.set(path, () => cluster.waitFor(response));
      return (status = 200) => {
        at.respond(200, path);
        respond(Response.json({}, { status }));
      };
    },
  };
}

describe.each([SELLER, 'label:seller', 'gid:g', 'name:payout'])('PU2: the rule %s', (selector) => {
  it.each(['workflow', 'saga', 'message'])('keeps a later %s from its first step', async (kind) => {
    const at = await scene();
    await at.operator.pauseRule(selector);
    const options = { gid: 'g', name: 'payout', labels };
    if (kind === 'workflow') await at.begin('g');
    else if (kind === 'saga') await at.saga('g', options);
    else
      await at.cluster.run(
        at.cluster.client
          .msg(options)
          .add({ action: `${S}/debit` })
          .submit(),
      );
    await at.cluster.skip('1m');
    await at.cluster.crashLeader();
    await at.operator.retry();
    await at.cluster.skip('1h');
    expect([at.calls(), at.waiting(selector)]).toEqual([[], 1]);
    expect((await at.operator.read()).state).toMatchObject({ waitsFor: 'pause', dueMs: Infinity });
    expect(await at.operator.obstacle()).toBeUndefined();
    await at.operator.resumeRule(selector);
    await at.cluster.skip('1m');
    expect([await at.status('g'), at.count('/debit')]).toEqual(['succeed', 1]);
    expect([at.waiting(selector), RESUMES.names(at.replica().admin.state)]).toEqual([0, []]);
  });
});

it('leaves other transactions alone, and never holds a confirm', async () => {
  const at = await scene();
  await at.operator.pauseRule(SELLER);
  await at.begin('other', payout, { labels: { seller: '420' } });
  await at.cluster.run(() =>
    at.cluster.client.tcc(
      (tcc) => tcc.callBranch({ try: `${S}/try`, confirm: `${S}/confirm`, cancel: `${S}/cancel` }),
      { gid: 'tcc', labels },
    ),
  );
  await at.cluster.skip('1m');
  expect([await at.status('other'), await at.status('tcc')]).toEqual(['succeed', 'succeed']);
});

it('asks the sender of a prepared message, and holds only its delivery', async () => {
  const at = await scene();
  at.respond(200, '/check', '00');
  await at.operator.pauseRule(SELLER);
  const message = at.cluster.client.msg({ gid: 'g', labels }).add({ action: `${S}/mail` });
  await at.cluster.run(message.prepare(`${S}/check`));
  await at.cluster.skip('5m');
  expect([await at.status('g'), at.count('/check'), at.count('/mail')]).toEqual([
    'submitted',
    1,
    0,
  ]);
});

it('PU1: follows a payout in doubt to its outcome, and holds its booking', async () => {
  const at = await scene();
  at.respond(504);
  await at.begin('g');
  await at.cluster.skip('5s');
  await at.operator.pauseRule(SELLER);
  expect(await at.effect()).toMatchObject({
    count: 1,
    inDoubtCount: 1,
    unbookedCount: 0,
    payingCount: 1,
  });
  at.respond(200);
  await at.cluster.skip('1h');
  expect([at.to('/payout').at(-1)?.status, at.count('/book')]).toEqual([200, 0]);
  expect(await at.effect()).toMatchObject({
    inDoubtCount: 0,
    grantedCount: 0,
    unbookedCount: 1,
    payingCount: 0,
  });
  await at.operator.resumeRule(SELLER);
  await at.cluster.skip('1m');
  expect([await at.status('g'), at.count('/book')]).toEqual(['succeed', 1]);
});

it.each([
  ['with a key', { ...WITH_KEY, pivot: true }],
  ['without a key', { readOnly: true }],
])('PU1: holds the retries of a call %s that has had no effect', async (_, more) => {
  const url = 'http://down/payout';
  const late = named('late', (flow) => flow.call('payout', { url, ...more }));
  const at = await scene(late);
  await at.begin('workflow', late);
  at.respond(401, '/debit');
  await at.saga('saga');
  await at.cluster.skip('1s');
  await at.operator.pauseRule(SELLER);
  at.respond(200, '/debit');
  let paidCount = 0;
  at.cluster.serve('http://down', () => {
    paidCount += 1;
    return Response.json({}, { headers: { 'assent-barrier': '01' } });
  });
  await at.cluster.skip('1h');
  expect([paidCount, at.count('/debit'), at.waiting()]).toEqual([0, 1, 2]);
  await at.operator.resumeRule(SELLER);
  await at.cluster.skip('10m');
  expect([paidCount, await at.status('saga')]).toEqual([1, 'succeed']);
});

it('counts the steps that were granted, which finish, and grants no further step', async () => {
  const at = await scene();
  const release = at.hang('/debit');
  await at.begin('workflow');
  await at.saga('saga');
  await at.cluster.skip(100);
  await at.operator.pauseRule(SELLER);
  expect(await at.effect()).toMatchObject({ count: 2, grantedCount: 1 });
  expect(await at.cluster.run(grantedCallCount(at.replica().rpc, SELLER))).toBe(1);
  release(503);
  await at.cluster.skip('1h');
  expect(['/debit', '/payout', '/credit'].map(at.count)).toEqual([4, 0, 0]);
});

it('holds steps that wait for the rate limit of their service', async () => {
  const at = await scene();
  await at.operator.limit({ callsPerSecond: 0.1 });
  const single = named('single', (flow) => flow.call('debit', undoable('debit')));
  const worker = at.deploy(single);
  const gids = ['a', 'b', 'c', 'd'];
  for (const gid of gids) await at.cluster.run(worker.start(single, null, { gid, labels }));
  await at.cluster.run(worker.start(single, null, { gid: 'other' }));
  await at.cluster.skip('1s');
  await at.operator.pauseRule(SELLER);
  await at.cluster.skip('10m');
  expect([
    at.cluster.calls.filter(({ url }) => url.endsWith('/debit')).map(({ gid }) => gid),
  ]).toEqual([['a', 'other']]);
  await at.operator.resumeRule(SELLER);
  await at.cluster.skip('10m');
  expect(await Promise.all(gids.map(at.status))).toEqual(gids.map(() => 'succeed'));
});

describe('the descendants of a match', () => {
  const item = named('item', (flow) => flow.call('payout', PIVOT));
  const run = named('run', async (flow) => {
    await flow.sleep('review', '1m');
    await flow.executeChild('c', parent, null);
  });
  const parent = named('parent', (flow) => flow.executeChild('i', item, null));

  async function paused() {
    const at = await scene(run, parent, item);
    await at.begin('g', run, {});
    await at.operator.pauseRule('gid:g');
    await at.cluster.skip('1h');
    expect(await at.effect('gid:g')).toMatchObject({ count: 3, descendantCount: 2 });
    return at;
  }

  it('wait too', async () => {
    const at = await paused();
    expect(at.count('/payout')).toBe(0);
    await at.operator.resumeRule('gid:g');
    await at.cluster.skip('1m');
    expect([await at.status('g'), at.count('/payout')]).toEqual(['succeed', 1]);
  });

  it('are cancelled without a payout', async () => {
    const at = await paused();
    await at.cluster.run(at.cluster.client.workflow(run, 'g').cancel());
    await at.cluster.skip('1h');
    const ended = await at.operator.read();
    expect([ended.state.status, outcomeOf(ended), at.count('/payout')]).toEqual([
      'failed',
      'none',
      0,
    ]);
    expect(at.waiting('gid:g')).toBe(0);
  });
});

it('timeouts keep running, and compensations are not held', async () => {
  const slow = createWorkflow({
    name: 'slow',
    input: typed<unknown>(),
    timeout: '1h',
    async run(flow) {
      await flow.call('debit', undoable('debit'));
      await flow.sleep('review', '1m');
      await flow.call('mail', undoable('mail'));
    },
  });
  const at = await scene(slow);
  await at.begin('g', slow);
  await at.cluster.skip('1s');
  await at.operator.pauseRule(SELLER);
  await at.saga('saga', { labels, timeoutToFailSeconds: 1_800 });
  expect(await at.effect()).toMatchObject({ count: 2, timeoutCount: 2 });
  await at.cluster.skip('2h');
  expect([await at.status('g'), await at.status('saga'), at.waiting()]).toEqual([
    'failed',
    'failed',
    0,
  ]);
  expect([outcomeOf(await at.operator.read()), at.count('/undo-debit'), at.count('/mail')]).toEqual(
    ['none', 1, 0],
  );
});

it('a step that was never granted leaves no doubt after a force stop', async () => {
  const at = await scene();
  await at.operator.pauseRule(SELLER);
  await at.begin('g');
  await at.operator.repair('g', 'force-stop');
  expect([effectsOf(await at.operator.read()), at.waiting()]).toEqual([[], 0]);
});

it('PU3: a resume drains in order at its rate, past gaps and a failover, until a new pause', async () => {
  const at = await scene();
  await at.operator.pauseRule(SELLER);
  const gids = Array.from({ length: 12 }, (_, at) => `g${at}`);
  for (const gid of gids) await at.saga(gid);
  await at.cluster.skip('1s');
  for (const gid of ['g0', 'g1']) await at.operator.repair(gid, 'force-stop');
  await at.operator.resumeRule(SELLER, 1);
  const debited = () => at.to('/debit').map(({ gid }) => gid);
  for (let passed = 0; passed < 25; passed += 1) await at.cluster.skip(100);
  expect(debited()).toEqual(['g2', 'g3', 'g4']);
  await at.operator.pauseRule(SELLER);
  await at.cluster.skip('1m');
  expect([debited().length, at.waiting()]).toEqual([3, 7]);
  await at.operator.resumeRule(SELLER, 1);
  await at.cluster.crashLeader();
  for (let passed = 0; passed < 20; passed += 1) await at.cluster.skip('1s');
  expect(debited()).toEqual(gids.slice(2));
});

it('a transaction that two rules match waits for both, and names its rule', async () => {
  const at = await scene();
  for (const selector of ['gid:g', SELLER]) await at.operator.pauseRule(selector);
  await at.begin('g');
  await at.operator.resumeRule('gid:g');
  await at.cluster.skip('1m');
  const { sentence } = explain(await at.operator.read(), at.replica().monitor.queryContext());
  expect([at.calls(), sentence]).toEqual([[], expect.stringContaining('the label "seller=42"')]);
  await expect(at.operator.resumeRule('gid:g')).rejects.toThrow('no rule pauses the gid "g"');
});
