// The rule for endings, in the programs that the generated test of endings.ts does not have.

import { expect, it, onTestFinished, vi } from 'vitest';
import {
  createWorkflow,
  FailureError,
  type StrictFlow,
  typed,
} from '../../../../src/client/index.ts';
import { Execution } from '../../../../src/client/typed-workflows/replay/execution.ts';
import { WorkflowWire } from '../../../../src/client/typed-workflows/wire.ts';
import { problemsOf } from './endings.ts';
import { bank, PIVOT } from './payouts.ts';
import { S, undoable } from './world.ts';

type Bank = Awaited<ReturnType<typeof bank>>;

const TWICE = { retry: { maxAttempts: 2 } } as const;

function safe(
  name: string,
  run: (flow: StrictFlow, input: unknown) => Promise<unknown>,
  timeout?: '1h',
) {
  const options = { name, input: typed<unknown>(), onTimeout: 'tryCancel' } as const;
  return createWorkflow({ ...options, ...(timeout && { timeout }), run });
}

const plain = (name: string, run: (flow: StrictFlow, input: unknown) => Promise<unknown>) =>
  createWorkflow({ name, input: typed<unknown>(), onTimeout: 'cancel', run });
const statusOf = async (at: Bank, gid = 'g') => (await at.operator.read(gid)).state.status;
const listed = async (at: Bank) =>
  (await problemsOf(at)).map(({ kind, subject }) => `${kind} ${subject}`).sort();

async function payAndBook(flow: StrictFlow) {
  await flow.call('debit', undoable('debit'));
  await flow.call('payout', { ...PIVOT, ...TWICE });
  await flow.call('book', { ...undoable('book'), ...TWICE });
}

it('PV6: a pivot is retried beyond its attempts, listed meanwhile, and then booked', async () => {
  const at = await bank();
  await at.start(safe('w', payAndBook));
  await at.cluster.skip('30m');
  expect(await listed(at)).toEqual(['workflow_overdue g']);
  // With backoff, and with one callback for each attempt.
  expect(at.count('/payout')).toBeLessThan(20);
  expect(at.callbacks()).toBeLessThan(at.count('/payout') + 3);
  at.respond(200);
  expect(await at.cluster.ended('g')).toMatchObject({ status: 'succeed' });
  expect([at.count('/book'), await listed(at)]).toEqual([1, []]);
});

it('PV7: a pivot that is refused after its attempts rolls back as exhausted', async () => {
  const at = await bank();
  const handle = await at.start(safe('w', payAndBook));
  at.respond(402);
  expect(await at.failure(handle)).toMatchObject({ kind: 'exhausted', outcome: 'none' });
  expect(at.count('/undo-debit')).toBe(1);
});

it('a pivot that has never been sent gives up', async () => {
  const at = await bank();
  const handle = await at.start(
    safe('w', (flow) => flow.call('payout', { ...PIVOT, ...TWICE, url: 'http://down/payout' })),
  );
  expect(await at.failure(handle)).toMatchObject({ kind: 'exhausted', outcome: 'none' });
});

it('PV6: a booking is retried beyond its attempts, also beside a long sleep', async () => {
  const at = await bank();
  at.respond(200);
  at.respond(503, '/book');
  await at.start(safe('w', (flow) => Promise.race([payAndBook(flow), flow.sleep('far', '30d')])));
  await at.cluster.skip('10m');
  at.respond(200, '/book');
  await at.cluster.skip('10m');
  expect([await statusOf(at), at.count('/undo-book')]).toEqual(['succeed', 0]);
});

it.each([
  ["with onTimeout: 'cancel'", () => plain('w', payAndBook)],
  [
    'that an older SDK has started',
    () => {
      const start = Reflect.get(WorkflowWire.prototype, 'start');
      const spy = vi.spyOn(WorkflowWire.prototype, 'start');
      spy.mockImplementation(function (this: WorkflowWire, request, ...rest) {
        return start.call(this, { ...request, isAllOrNothing: undefined }, ...rest);
      });
      onTestFinished(() => spy.mockRestore());
      return safe('w', payAndBook);
    },
  ],
])('PV9: a workflow %s gives up after its payout, and is listed', async (_, workflow) => {
  const at = await bank();
  await at.start(workflow());
  at.respond(200);
  expect(await at.cluster.ended('g')).toMatchObject({ status: 'failed' });
  expect([at.count('/book'), await listed(at)]).toEqual([0, ['workflow_interrupted g']]);
});

it.each([
  ['an uncaught refusal', 409, {}],
  ['the uncaught error of an optional step', 503, { optional: true, ...TWICE }],
])("PV9: %s is the function's own failure", async (_, status, options) => {
  const at = await bank();
  at.respond(200);
  at.respond(status, '/book');
  await at.start(
    safe('w', async (flow) => {
      await flow.call('payout', PIVOT);
      await flow.call('book', { ...undoable('book'), ...options });
    }),
  );
  expect([await statusOf(at), await listed(at)]).toEqual(['failed', ['workflow_interrupted g']]);
});

const payer = safe('payer', (flow) => flow.call('payout', PIVOT));
const PAYMENTS = {
  'its own pivot': (flow: StrictFlow, month: number) => flow.call(`payout-${month}`, PIVOT),
  "a child's pivot": (flow: StrictFlow, month: number) =>
    flow.executeChild(`pay-${month}`, payer, null),
};

it.each(Object.entries(PAYMENTS))(
  'a subscription that has committed after %s ends by itself in a later month',
  async (_, pay) => {
    const at = await bank();
    at.respond(200);
    const subscription = safe('w', async (flow) => {
      for (let month = 1; ; month += 1) {
        await flow.call(`check-${month}`, { url: `${S}/check`, readOnly: true, ...TWICE });
        await pay(flow, month);
        // The replay then finds the pivot committed by the cluster, and must still report the commit.
        await flow.sleep(`settlement-${month}`, '1m');
        await flow.commit();
        await flow.sleep(`month-${month}`, '30d');
      }
    });
    const handle = await at.start(subscription, payer);
    await at.cluster.skip('45d');
    at.respond(503, '/check');
    await at.cluster.skip('15d');
    await at.cluster.skip('10m');
    expect(await at.failure(handle)).toMatchObject({ kind: 'exhausted' });
    expect([at.count('/payout'), await listed(at)]).toEqual([2, ['workflow_interrupted g']]);
  },
);

it('a booking is retried after a sleep that came before the commit', async () => {
  const at = await bank();
  at.respond(200);
  at.respond(503, '/book');
  await at.start(
    safe('w', async (flow) => {
      await flow.call('payout', PIVOT);
      await flow.sleep('settlement', '1m');
      await flow.commit();
      await flow.call('book', { ...undoable('book'), ...TWICE });
    }),
  );
  await at.cluster.skip('1h');
  at.respond(200, '/book');
  expect((await at.cluster.ended('g')).status).toBe('succeed');
});

it('PV6: a commit that a deploy has added before the pivot releases nothing', async () => {
  const at = await bank();
  at.respond(200);
  at.respond(503, '/book');
  const version = (commits: boolean) =>
    safe('w', async (flow) => {
      await flow.call('note', { url: `${S}/note`, readOnly: true });
      if (commits) await flow.commit();
      await flow.call('payout', PIVOT);
      await flow.sleep('settlement', '1m');
      await flow.call('book', { ...undoable('book'), ...TWICE });
    });
  await at.start(version(false));
  at.deploy(version(true));
  await at.cluster.skip('10m');
  expect(await statusOf(at)).toBe('prepared');
});

/** The bank declines the seller `cy` while it has the requests of the others. */
async function declinedSibling(item: ReturnType<typeof safe>) {
  const at = await bank();
  at.respond(402, '/declined');
  const nightly = plain('w', (flow) => flow.fanOut('pay', item, ['ada', 'bob', 'cy']));
  return { at, handle: await at.start(nightly, item) };
}

const payout = safe('payout', async (flow, seller) => {
  if (seller === 'cy') await flow.sleep('review', '5s');
  await flow.call('payout', seller === 'cy' ? { ...PIVOT, url: `${S}/declined` } : PIVOT);
  await flow.call('ship', { ...PIVOT, url: `${S}/ship` });
  await flow.call('book', undoable('book'));
});

it("PV6: a fan-out's rollback waits for the items that pay, and is listed", async () => {
  const { at, handle } = await declinedSibling(payout);
  expect([await statusOf(at), await listed(at)]).toEqual(['prepared', []]);
  await at.cluster.skip('6m');
  expect(await listed(at)).toEqual(['workflow_overdue g~pay:0']);
  at.respond(200);
  expect(await at.failure(handle)).toMatchObject({ outcome: 'unknown' });
  expect(['/ship', '/book', '/undo-book'].map(at.count)).toEqual([2, 2, 0]);
  expect(await listed(at)).toEqual(['workflow_interrupted g']);
});

it('an abort at once ends the descendants for which a rollback waits', async () => {
  const at = await bank();
  at.respond(200);
  const slow = safe('slow', async (flow) => {
    await flow.call('payout', PIVOT);
    await flow.sleep('settlement', '30d');
  });
  const middle = plain('middle', (flow) => flow.executeChild('d', slow, null, { gid: 'g~c' }));
  const root = plain('w', (flow) =>
    Promise.all([
      flow.executeChild('m', middle, null),
      flow.sleep('wait', '5s').then(() => Promise.reject(new FailureError('no'))),
    ]),
  );
  await at.start(root, middle, slow);
  expect([await statusOf(at), await statusOf(at, 'g~c')]).toEqual(['aborting', 'prepared']);
  await at.operator.abortNow();
  await at.cluster.skip('1m');
  expect([await statusOf(at), await statusOf(at, 'g~c')]).toEqual(['failed', 'failed']);
  expect(await listed(at)).toEqual(['g', 'g~c', 'g~m'].map((gid) => `workflow_interrupted ${gid}`));
});

it("a parent's rollback ends a subscription at its next commit", async () => {
  const at = await bank();
  at.respond(200);
  const subscription = safe('subscription', async (flow) => {
    for (let month = 1; ; month += 1) {
      await flow.call(`payout-${month}`, PIVOT);
      await flow.sleep(`settlement-${month}`, '1h');
      await flow.call(`book-${month}`, undoable('book'));
      await flow.commit();
    }
  });
  const child = (flow: StrictFlow) => flow.executeChild('c', subscription, null);
  const root = createWorkflow({
    name: 'w',
    input: typed<unknown>(),
    timeout: '1m',
    onTimeout: 'cancel',
    run: child,
  });
  await at.start(root, subscription);
  expect(await at.cluster.ended('g')).toMatchObject({ status: 'failed' });
  expect(['/payout', '/book', '/undo-book'].map(at.count)).toEqual([1, 1, 0]);
});

const waiting = safe(
  'item',
  async (flow, seller) => {
    await flow.call('debit', undoable(`debit-${String(seller)}`));
    await (seller === 'ada' ? flow.call('payout', PIVOT) : flow.sleep('compliance', '30d'));
  },
  '1h',
);

it("PV8: a sibling's payout does not hold back the timeout of an independent item", async () => {
  const at = await bank();
  at.respond(200);
  const items = ['ada', 'bob', 'cy'];
  await at.start(
    plain('w', (flow) =>
      flow.fanOut('pay', waiting, items, { independent: true }).then(() => null),
    ),
    waiting,
  );
  await at.operator.repair('g~pay:0~item-2', 'abort', { allOrNothing: true });
  await at.cluster.skip('61m');
  expect(await statusOf(at)).toBe('succeed');
  expect(items.map((one) => at.count(`/undo-debit-${one}`))).toEqual([0, 1, 1]);
});

it.each([
  [402, 1],
  [200, 0],
])(
  "PV7: a child's timeout waits for its sibling's pivot, which gets %i",
  async (status, refunds) => {
    const at = await bank();
    const lenient = plain('lenient', (flow) => flow.call('payout', PIVOT).catch(() => null));
    await at.start(
      plain('w', (flow) =>
        Promise.all([
          flow.executeChild('a', lenient, null),
          flow.executeChild('b', waiting, 'bob'),
        ]),
      ),
      lenient,
      waiting,
    );
    await at.cluster.skip('2h');
    expect(at.count('/undo-debit-bob')).toBe(0);
    at.respond(status);
    await at.cluster.skip('10m');
    expect(at.count('/undo-debit-bob')).toBe(refunds);
  },
);

it('a worker that cannot retry beyond the attempts backs off', async () => {
  const at = await bank();
  const merge = Reflect.get(Execution.prototype, 'merge');
  const spy = vi.spyOn(Execution.prototype, 'merge');
  spy.mockImplementation(function (this: Execution, view) {
    for (const open of view.run?.open ?? []) Object.assign(open, { exhausted: undefined });
    merge.call(this, view);
  });
  onTestFinished(() => spy.mockRestore());
  await at.start(safe('w', payAndBook));
  await at.cluster.skip('10m');
  expect(at.callbacks()).toBeLessThan(15);
  expect([await statusOf(at), at.errors.at(-1)]).toEqual([
    'prepared',
    expect.stringContaining('0.18 or later'),
  ]);
});

it('PV6: the runs of a schedule have the option', async () => {
  const at = await bank();
  const workflow = safe('w', payAndBook);
  await at.cluster.run(
    at.deploy(workflow).schedule(workflow, null, { id: 's', every: '1d', overlap: 'skip' }),
  );
  // The run starts at midnight, and its idempotency key lasts less than a day.
  const dayMs = 86_400_000;
  await at.cluster.skip(dayMs - (Math.floor(at.cluster.time.wallMs) % dayMs));
  await at.cluster.skip('1h');
  at.respond(200);
  await at.cluster.skip('10m');
  expect(at.count('/book')).toBe(1);
});
