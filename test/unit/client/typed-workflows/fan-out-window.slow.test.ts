// A fan-out's sliding window, its independent items and its labels.

import { expect, it } from 'vitest';
import {
  createWorkflow,
  FailureError,
  type StrictFlow,
  typed,
  WorkflowFailedError,
} from '../../../../src/client/index.ts';
import { operatorOf } from './operator.ts';
import { world } from './world.ts';

/** Large items make slices of 13, which keeps these tests short. */
const itemsOf = (count: number) =>
  Array.from({ length: count }, (_, id) => ({ id, pad: 'x'.repeat(10_000) }));
type Item = ReturnType<typeof itemsOf>[number];

async function payout<Result>(
  run: (flow: StrictFlow, pay: ReturnType<typeof payOf>) => Promise<Result>,
  stuck: number[] = [],
) {
  const at = await world();
  const bank = { stuck: new Set(stuck), open: new Set<number>(), openMax: 0, paid: [] as number[] };
  const pay = payOf(bank);
  const parent = createWorkflow({ name: 'w', run: (flow) => run(flow, pay) });
  const deploy = () => at.deploy(parent, pay);
  const handle = await at.cluster.run(deploy().start(parent, undefined, { gid: 'g' }));
  return { ...at, bank, handle, deploy };
}

function payOf(bank: { stuck: Set<number>; open: Set<number>; openMax: number; paid: number[] }) {
  return createWorkflow({
    name: 'pay',
    input: typed<Item>(),
    async run(flow, { id }) {
      const transfer = () => {
        if (id < 0) throw new FailureError('no such account');
        bank.openMax = Math.max(bank.openMax, bank.open.add(id).size);
        if (bank.stuck.has(id)) throw new Error('400');
        bank.paid.push(id);
      };
      await flow.step('transfer', transfer, {
        compensate: () => (bank.paid = bank.paid.filter((one) => one !== id)),
      });
      await flow.sleep('clearing', 100);
      await flow.step('done', () => bank.open.delete(id), { readOnly: true });
      return id;
    },
  });
}

it('FO1, FO2, FW1, FW2: slides past stuck items, within its concurrency', async () => {
  const { cluster, bank, handle, deploy, errors } = await payout(
    async (flow, pay) => {
      const ids = await flow.fanOut('pay', pay, itemsOf(40), { concurrency: 4 });
      await flow.commit();
      return ids;
    },
    [3, 20],
  );
  await cluster.skip('5m');
  expect([bank.paid.length, bank.openMax]).toEqual([38, 4]);
  deploy();
  bank.stuck.delete(20);
  await cluster.skip('6m');
  bank.stuck.clear();
  expect(await cluster.run(handle.result())).toEqual([...Array(40).keys()]);
  expect([bank.paid.length, errors]).toEqual([40, []]);
});

it('waits when stuck items hold every slot', async () => {
  const run = (flow: StrictFlow, pay: ReturnType<typeof payOf>) =>
    flow.fanOut('pay', pay, itemsOf(30), { concurrency: 2 });
  const { cluster, bank } = await payout(run, [3, 15]);
  await cluster.skip('5m');
  expect([bank.paid.length, bank.openMax]).toEqual([14, 2]);
});

it('rolls back all slices that overlap', async () => {
  const { cluster, bank, handle } = await payout(
    (flow, pay) => flow.fanOut('pay', pay, itemsOf(20)),
    [3],
  );
  await cluster.skip('1m');
  expect(bank.paid).toHaveLength(19);
  await cluster.run(handle.cancel());
  expect(await cluster.ended('g')).toMatchObject({ status: 'failed' });
  expect(bank.paid).toEqual([]);
});

it('returns the outcome of each independent item, which has its labels', async () => {
  const at = await payout(async (flow, pay) => {
    const items = [1, -2, 3].map((id) => ({ id, pad: '' }));
    const labels = ({ id }: Item) => ({ seller: `s${id}` });
    const outcomes = await flow.fanOut('pay', pay, items, { independent: true, labels });
    return outcomes.map((one) => {
      if (one.status === 'fulfilled') return one.value;
      const { reason } = one;
      return (
        reason instanceof WorkflowFailedError && [
          reason.gid,
          reason.kind,
          reason.step,
          reason.outcome,
        ]
      );
    });
  });
  const declined = ['g~pay:0~item-1', 'refused', 'transfer', 'none'];
  expect(await at.cluster.run(at.handle.result())).toEqual([1, declined, 3]);
  expect(at.bank.paid).toEqual([1, 3]);
  const { definition } = await operatorOf(at).read('g~pay:0~item-1');
  expect(definition.options.extensions?.labels).toEqual({ seller: 's-2' });
});

it.each([
  { 'a b': 'c' },
  { seller: 'a,b' },
  { seller: ' a' },
  { seller: 'a\nb' },
  { seller: '' },
  { seller: 7 },
])('rejects the labels %o before the first item', async (labels) => {
  const started = payout((flow, pay) =>
    flow.fanOut('pay', pay, itemsOf(1), { labels: () => labels as never }),
  );
  await expect(started).rejects.toThrow('the labels of item 0');
});

it.each([
  [false, null],
  [true, expect.objectContaining({ status: 'unknown' })],
])(
  'goes on without results that are too large, once their slice is listed (independent: %s)',
  async (independent, each) => {
    const at = await world();
    let runs = 0;
    const report = createWorkflow({
      name: 'report',
      input: typed<number>(),
      run: (flow) =>
        flow.step('pay', () => (runs += 1), { compensate: false }).then(() => 's'.repeat(900_000)),
    });
    const version = (changedSteps: string[]) =>
      createWorkflow({
        name: 'w',
        changedSteps,
        run: (flow) => flow.fanOut('pay', report, [1, 2, 3, 4, 5, 6], { independent } as object),
      });
    const first = version([]);
    const handle = await at.cluster.run(
      at.deploy(first, report).start(first, undefined, { gid: 'g' }),
    );
    await at.cluster.skip('5s');
    expect(at.errors[0]).toMatch(/step pay:0 has succeeded .* List the step in changedSteps/);
    at.deploy(version(['pay:0']), report);
    expect([await at.cluster.run(handle.result()), runs]).toEqual([Array(6).fill(each), 6]);
  },
);

it('gives the items of a later slice their own labels', async () => {
  const at = await payout((flow, pay) =>
    flow.fanOut('pay', pay, itemsOf(15), { labels: ({ id }) => ({ seller: `s${id}` }) }),
  );
  await at.cluster.run(at.handle.result());
  const { definition } = await operatorOf(at).read('g~pay:1~item-14');
  expect(definition.options.extensions?.labels).toEqual({ seller: 's14' });
});
