// A gid that is used again after its retention, as a program sees it.

import { expect, it, onTestFinished } from 'vitest';
import {
  AlreadyEndedError,
  createRouter,
  createWorkflow,
  FailureError,
  type StrictFlow,
} from '../../../src/client/index.ts';
import { type ClusterOptions, startCluster } from '../../../src/testing/index.ts';
import { ANY_2XX, WITH_KEY } from '../../support/outcomes.ts';
import { operatorOf } from '../client/typed-workflows/operator.ts';

const charge = (flow: StrictFlow): Promise<unknown> =>
  flow.call('charge', {
    url: 'http://pay/charges',
    payload: {},
    ...WITH_KEY,
    compensate: { url: 'http://pay/refunds', outcome: ANY_2XX },
  });
const credit = (flow: StrictFlow): Promise<unknown> =>
  flow.call('credit', {
    url: 'http://wallet/credit',
    payload: {},
    compensate: { url: 'http://wallet/debit' },
  });
const paying = createWorkflow({ name: 'paying', run: charge });
const crediting = createWorkflow({ name: 'crediting', run: credit });
const both = async (flow: StrictFlow) => {
  await charge(flow);
  await credit(flow);
};

async function shop(
  run: (flow: StrictFlow) => Promise<unknown>,
  {
    settings = {},
    ...options
  }: Pick<ClusterOptions, 'settings'> & { gidRetention?: `${number}d` } = {},
) {
  const cluster = await startCluster({ settings, withoutReceipts: ['http://wallet'] });
  onTestFinished(() => cluster.close());
  for (const url of ['http://pay', 'http://wallet']) cluster.serve(url, () => Response.json({}));
  const plan = createWorkflow({ name: 'plan', run, ...options });
  const workflows = [plan, paying, crediting];
  const worker = cluster.client.worker({
    callback: 'http://app/resume',
    workflows,
    onError: () => undefined,
  });
  cluster.serve('http://app', createRouter({ '/resume': worker }, { signature: false }).fetch);
  const start = (gid = 'g') => worker.start(plan, undefined, { gid });
  const calls = (path: string) => cluster.calls.filter(({ url }) => url.includes(path)).length;
  const skipDays = async (days: number) => {
    await cluster.skip(`${days}d`);
    await cluster.skip('1m');
  };
  const handle = await start();
  await cluster.ended('g');
  await skipDays(2);
  /** Skips the 90 days of every gid. Only a cluster that has seen a key knows a reuse after those. */
  const forget = async () => {
    const keyed = { action: 'http://pay/other', compensate: '', ...WITH_KEY } as const;
    await cluster.run(cluster.client.saga({ gidRetention: '2d' }).add(keyed).submit());
    await skipDays(90);
  };
  return {
    cluster,
    start,
    forget,
    calls,
    skipDays,
    handle,
    remote: () => worker.handle(plan, 'g'),
  };
}

let runCount = 0;
it.each<[string, (flow: StrictFlow) => Promise<unknown>]>([
  ['one workflow', both],
  [
    'a child with the key',
    async (flow) => {
      await credit(flow);
      await flow.executeChild('c', paying, undefined);
    },
  ],
  [
    'a child with the barrier',
    async (flow) => {
      await flow.executeChild('c', crediting, undefined);
      await charge(flow);
    },
  ],
  [
    'a fan-out',
    async (flow) => {
      await credit(flow);
      await flow.fanOut('c', paying, [null]);
    },
  ],
  [
    'an earlier run with the key',
    async (flow) => {
      if ((await flow.step('count', () => (runCount += 1), { compensate: false })) > 1)
        return credit(flow);
      await charge(flow);
      return flow.continueAsNew(undefined);
    },
  ],
])('GR1, GR3: remembers keys and barriers in %s, and makes up no result', async (_, run) => {
  const { cluster, start, calls, skipDays, remote } = await shop(run);
  await cluster.crashLeader();
  await skipDays(400);
  const ended = { ending: 'succeeded', outcome: 'unknown' };
  await expect(start()).rejects.toMatchObject(ended);
  await expect(remote().result()).rejects.toBeInstanceOf(AlreadyEndedError);
  await expect(remote().cancel()).rejects.toMatchObject(ended);
  expect(await remote().status()).toMatchObject({ status: 'succeed' });
  expect(await cluster.client.query('g')).toMatchObject({ status: 'succeed', branches: [] });
  expect([calls('/charges'), calls('/credit')]).toEqual([1, 1]);
});

it.each([
  [false, 'rolled-back', 'none', []],
  [true, 'failed', 'unknown', ['*']],
])(
  'GR3: remembers whether a failure has left effects: %s',
  async (commits, ending, outcome, notUndone) => {
    const { cluster, start, remote } = await shop(async (flow) => {
      await both(flow);
      if (commits) await flow.commit();
      throw new FailureError('no');
    });
    await expect(start()).rejects.toMatchObject({ ending, outcome });
    await expect(remote().result()).rejects.toMatchObject({ ending, outcome });
    expect(await cluster.client.query('g')).toMatchObject({ status: 'failed', notUndone });
  },
);

it('runs a workflow again that only calls a barrier', async () => {
  const { cluster, start, calls, forget } = await shop(credit);
  await forget();
  expect(await cluster.client.query('g')).toBeUndefined();
  await cluster.run((await start()).result());
  expect(calls('/credit')).toBe(2);
});

it('GR1: does not pay again for a workflow that only calls a provider', async () => {
  const { start, calls, forget } = await shop(charge);
  await forget();
  await expect(start()).rejects.toMatchObject({ ending: 'succeeded' });
  expect(calls('/charges')).toBe(1);
});

it.each<[string, (flow: StrictFlow) => Promise<unknown>]>([
  ['g', charge],
  ['g~c', (flow) => flow.executeChild('c', paying, undefined)],
])('GR2: stops %s before a key that the first workflow has not reached', async (gid, pay) => {
  let isTrial = true;
  const { cluster, start, calls, forget } = await shop(async (flow) => {
    await credit(flow);
    if (!isTrial) await pay(flow);
  });
  await forget();
  isTrial = false;
  await start();
  await cluster.skip('1m');
  expect(calls('/charges')).toBe(0);
  expect((await cluster.client.query(gid))?.lastError).toContain('was used before');
});

it("GR1: remembers a child's own gid if its parent uses a key later", async () => {
  const { cluster, start, calls } = await shop(async (flow) => {
    await flow.executeChild('c', crediting, undefined, { gid: 'delivery' });
    await charge(flow);
  });
  await expect(start('other')).rejects.toThrow(
    'step c: the transaction with this gid has succeeded',
  );
  expect(await cluster.client.query('delivery')).toMatchObject({ status: 'succeed' });
  expect(calls('/charges')).toBe(1);
});

it('remembers a workflow and its children for its gidRetention', async () => {
  const run = (flow: StrictFlow) => flow.executeChild('c', crediting, undefined);
  const { cluster, start, calls, skipDays } = await shop(run, {
    gidRetention: '90d',
    settings: { 'retention.purgeBatchMax': 1 },
  });
  await skipDays(87);
  await expect(start()).rejects.toBeInstanceOf(AlreadyEndedError);
  expect(await cluster.client.query('g~c')).toMatchObject({ status: 'succeed' });
  await skipDays(3);
  await cluster.run((await start()).result());
  expect(calls('/credit')).toBe(2);
  expect(cluster.calls.filter(({ headers }) => 'assent-options' in headers)).toEqual([]);
});

it('forgets after retention.gidMs', async () => {
  const { cluster, skipDays } = await shop(both, { settings: { 'retention.gidMs': '95d' } });
  await skipDays(90);
  expect(await cluster.client.query('g')).toBeDefined();
  await skipDays(5);
  expect(await cluster.client.query('g')).toBeUndefined();
});

it('remembers a saga with a gidRetention, and rejects one of zero', async () => {
  const { cluster, skipDays } = await shop(credit);
  const submit = (gidRetention: '9d' | 0) =>
    cluster.client
      .saga({ gid: 's', gidRetention })
      .add({ action: 'http://wallet/credit', compensate: '' })
      .submit();
  await expect(submit(0)).rejects.toThrow('gid_retention_ms');
  await submit('9d');
  await skipDays(2);
  await expect(submit('9d')).rejects.toMatchObject({ ending: 'succeeded' });
});

it.each<[string, (flow: StrictFlow) => Promise<unknown>]>([
  ['g', credit],
  ['g~c', (flow) => flow.executeChild('c', crediting, undefined)],
])('GR4: the rollback of %s tells the barrier that its gid is reused', async (_, first) => {
  let isTrial = true;
  const { cluster, start, calls, forget } = await shop(async (flow) => {
    await first(flow);
    if (!isTrial) await charge(flow);
  });
  await forget();
  const marks: (string | null)[] = [];
  cluster.serve('http://wallet/credit', () =>
    Response.json({}, { headers: { 'assent-barrier': '01' } }),
  );
  cluster.serve('http://wallet/debit', ({ url }: Request) => {
    marks.push(new URL(url).searchParams.get('barrier_reused'));
    return Response.json({});
  });
  isTrial = false;
  const handle = await start();
  await cluster.skip('1m');
  await cluster.run(handle.cancel());
  await cluster.skip('1h');
  expect([calls('/charges'), marks]).toEqual([0, ['1']]);
});

it.each(['compensate', 'rollback'])(
  'BF2: without a receipt, the %s under a reused gid waits for an operator',
  async (op) => {
    let [isTrial, undone] = [true, 0];
    const { cluster, start, calls, forget } = await shop(async (flow) => {
      if (op === 'compensate') await credit(flow);
      else
        await flow.step('credit', () => isTrial || cluster.waitFor(new Promise(() => undefined)), {
          timeout: '1s',
          compensate: () => (undone += 1),
        });
      if (!isTrial) await flow.sleep('long', '1d');
    });
    await forget();
    const operator = operatorOf({ cluster });
    isTrial = false;
    const handle = await start();
    await cluster.skip('1m');
    await cluster.run(handle.cancel());
    await cluster.skip('1m');
    await operator.retry();
    await cluster.skip('1h');
    expect(await operator.obstacle()).toMatchObject({ errorKind: 'outcome_unknown' });
    await operator.resolve('credit', { op });
    expect(await cluster.ended('g')).toMatchObject({ status: 'failed' });
    expect([calls('/debit'), undone]).toEqual([0, 0]);
  },
);
