// Runs the blocks of the guides that are marked with `runs: NAME`, against the test kit.

import { transformSync } from 'esbuild';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import * as assent from '../../../src/client/index.ts';
import { startCluster, type TestCluster } from '../../../src/testing/index.ts';
import { lateAdyen, lateStripe } from '../../support/late-providers.ts';
import { manualBlocks } from '../../support/manual.ts';
import { MemoryMongo } from '../client/lib/memory-mongo.ts';

const BLOCKS = manualBlocks().filter(({ comment }) => comment.startsWith('runs: '));
const AsyncFunction = (async () => {}).constructor as FunctionConstructor;
const SHOP = 'http://shop/internal';

type Guide = Readonly<Record<'order' | 'refund', assent.Workflow>> & {
  readonly onWebhook: (
    client: assent.AssentClient,
    request: Request,
    secret: string,
  ) => Promise<Response>;
};

let cluster: TestCluster;
beforeEach(async () => {
  cluster = await startCluster();
  onTestFinished(() => cluster.close());
});

/** Runs the block with Assent's exports and `given` in scope, and returns the value of `result`. */
function run<Result>(name: string, given: object, result: string): Promise<Result> {
  const { text } = BLOCKS.find(({ comment }) => comment === `runs: ${name}`)!;
  const scope = { ...assent, z, client: cluster.client, ...given };
  const { code } = transformSync(text.replace(/^export |^import .*/gm, ''), { loader: 'ts' });
  const block = new AsyncFunction(...Object.keys(scope), `${code}; return ${result};`);
  return cluster.run(Reflect.apply(block, undefined, Object.values(scope)) as Promise<Result>);
}

/** Serves a handler at each URL, and returns the list of their calls. */
function serve(results: Readonly<Record<string, unknown>>): readonly unknown[] {
  const calls: unknown[] = [];
  for (const [url, result] of Object.entries(results)) {
    const handler = assent.branchHandler(async (_branch, payload) => {
      calls.push([url, payload]);
      if (result instanceof Error) throw result;
      return result;
    });
    mount(url, handler);
  }
  return calls;
}

function mount(url: string, route: assent.Routes[string]): void {
  cluster.serve(url, assent.createRouter({ [new URL(url).pathname]: route }, { signature: false }));
}

/** A barrier whose connection looks like pg's, for which the page is written. */
function recordingBarrier() {
  const mongo = assent.mongoBarrier(new MemoryMongo());
  const inserted: unknown[] = [];
  const query = (_sql: string, values: unknown[]) => inserted.push(...values);
  const barrier = {
    databaseId: () => mongo.databaseId(),
    queryPrepared: (branch: assent.Branch) => mongo.queryPrepared(branch),
    call: (branch: assent.Branch, work: (db: object) => Promise<unknown>) =>
      mongo.call(branch, () => work({ query })),
  };
  return { barrier, inserted };
}

const CASES: Readonly<Record<string, () => Promise<void>>> = {
  async order() {
    const calls = serve({ 'http://shop/reserve': null, 'http://shop/release': null });
    const payment = { id: 'pi_1', status: 'processing' };
    const transfers: unknown[] = [];
    cluster.provider(assent.stripe.url, {
      routes: {
        'POST /v1/payment_intents': () => payment,
        'GET /v1/payment_intents/{id}': () => payment,
        'POST /v1/transfers': ({ body }) => ({
          id: `tr_${transfers.push(body)}`,
          object: 'transfer',
        }),
      },
    });
    const input = { item: 'book', cents: 1200, method: 'pm_debit', seller: 'acct_1' };
    const { barrier, inserted } = recordingBarrier();
    const given = { Order: assent.typed<typeof input>(), input, barrier };
    const [handle] = await run<[assent.WorkflowHandle]>('order', given, '[handle]');
    await cluster.skip('3d');
    expect([inserted, transfers]).toEqual([['book'], []]);
    payment.status = 'succeeded';
    await cluster.run(handle.result());
    expect(await cluster.run(handle.tryCancel())).toMatchObject({ state: 'too_late' });
    expect(transfers).toMatchObject([{ amount: '1200', destination: 'acct_1' }]);
    expect(calls).toEqual([['http://shop/reserve', { item: 'book' }]]);
  },

  async refund() {
    const calls = serve({ [`${SHOP}/debit`]: null, [`${SHOP}/credit`]: null });
    cluster.provider(assent.stripe.url, {
      routes: {
        'POST /v1/refunds': ({ body }) =>
          body['payment_intent'] === 'pi_1' && Number(body['amount']) === 500
            ? { id: 're_1', status: 'succeeded' }
            : Response.json({ error: { code: 'charge_already_refunded' } }, { status: 400 }),
      },
    });
    const refund = await run<assent.Workflow>(
      'refund',
      { WALLET: SHOP, provider: assent.stripe },
      'refund',
    );
    const worker = cluster.client.worker({ callback: `${SHOP}/callback`, workflows: [refund] });
    mount(`${SHOP}/callback`, worker);
    const amount = { seller: 'acct_1', cents: 500 };
    const resultFor = (paymentId: string) =>
      cluster.run(async () => (await worker.start(refund, { ...amount, paymentId })).result());
    expect(await resultFor('pi_1')).toBe('re_1');
    await expect(resultFor('pi_2')).rejects.toMatchObject({ kind: 'refused', outcome: 'none' });
    expect(calls).toEqual(['debit', 'debit', 'credit'].map((path) => [`${SHOP}/${path}`, amount]));
  },

  async nightly() {
    const calls = serve({ [`${SHOP}/pay`]: null });
    const amount = { seller: 'acct_1', cents: 500 };
    const payout = assent.createWorkflow({
      name: 'payout',
      input: assent.typed<typeof amount>(),
      run: (flow, payload) => flow.call('pay', { url: `${SHOP}/pay`, payload, compensate: false }),
    });
    const given = { payout, readPayableWallets: async () => [amount] };
    await run('nightly', given, 'undefined');
    await cluster.skip('3d');
    expect(calls).toEqual(Array(3).fill([`${SHOP}/pay`, amount]));
  },

  async saga() {
    const results = {
      'http://bank-a/debit': null,
      'http://bank-b/credit': new assent.FailureError('no such account'),
      'http://bank-b/undo-credit': null,
      'http://bank-a/undo-debit': null,
    };
    const calls = serve(results);
    const given = { transferId: '1', console: { log() {} } };
    expect(await run('saga', given, 'result.status')).toBe('rolled-back');
    expect(calls).toEqual(Object.keys(results).map((url) => [url, { cents: 3000 }]));
  },

  async inputs() {
    const calls = serve({ 'http://pay/charge': { id: 'p1' }, 'http://ship/send': null });
    expect(await run('inputs', {}, "checkout('1', 30)")).toBe('succeeded');
    expect(calls.at(-1)).toEqual(['http://ship/send', { paymentId: 'p1' }]);
  },

  async message() {
    const calls = serve({ 'http://mail/welcome': null });
    const { barrier, inserted } = recordingBarrier();
    await run('message', { postgresBarrier: () => barrier, pool: {}, accountId: 7 }, 'undefined');
    await cluster.skip('1s');
    expect(inserted).toEqual([7]);
    expect(calls).toEqual([['http://mail/welcome', { accountId: 7 }]]);
  },

  async workflowOnCommit() {
    const order = assent.createWorkflow({
      name: 'order',
      input: assent.typed<{ id: string; cents: number }>(),
      run: async (_flow, input) => input,
    });
    const { barrier, inserted } = recordingBarrier();
    const worker = cluster.client.worker({
      queue: 'shop',
      workflows: [order],
      barriers: [barrier],
    });
    const given = { barrier, worker, order, id: '7', cents: 30 };
    expect(await run('workflowOnCommit', given, 'handle.result()')).toEqual({ id: '7', cents: 30 });
    expect(inserted).toEqual(['7', 30]);
  },

  async sagaOnCommit() {
    const calls = serve({ 'http://pay/charge': null });
    const { barrier, inserted } = recordingBarrier();
    expect(await run('sagaOnCommit', { barrier, id: '7', cents: 30 }, 'status')).toBe('succeeded');
    expect(inserted).toEqual(['7', 30]);
    expect(calls).toEqual([['http://pay/charge', { id: '7', cents: 30 }]]);
  },

  async cancelledTcc() {
    const calls = serve({ 'http://seat/confirm': null, 'http://seat/cancel': null });
    const reserve = assent.branchHandler(async () => {
      if (calls.length === 0) throw new Error('the database is down until the first cancel');
    });
    mount('http://seat/try', reserve);
    const urls = { confirm: 'http://seat/confirm', cancel: 'http://seat/cancel' };
    const seat = { ...urls, try: 'http://seat/try' };
    mount(`${SHOP}/book`, await run<assent.Routes[string]>('cancelledTcc', { seat }, 'book'));
    const saga = cluster.client.saga({ gid: 'trip' });
    await cluster.run(saga.add({ action: `${SHOP}/book`, compensate: '' }).submit());
    expect(await cluster.ended('trip')).toMatchObject({ status: 'succeed' });
    await cluster.skip('1s');
    expect(calls.map((call) => (call as string[])[0])).toEqual([urls.cancel, urls.confirm]);
  },

  async debit() {
    const { preset, decide, provider } = lateStripe(cluster);
    const { order, onWebhook } = await run<Guide>(
      'debit',
      { stripe: preset },
      '{ order, onWebhook }',
    );
    const calls = serve({ 'http://stock/ship': {} });
    const worker = cluster.client.worker({ queue: 'shop', workflows: [order] });
    await cluster.run(
      worker.start(order, { cents: 900, customer: 'cus_1', account: 'pm_debit' }, { gid: 'g' }),
    );
    await cluster.skip('3d');
    expect(calls).toEqual([]);
    const event = {
      type: 'payment_intent.succeeded',
      data: { object: decide('pi_1', 'succeeded') },
    };
    await cluster.run(
      onWebhook(cluster.client, provider.webhook(preset, event, { secret: 's' }), 's'),
    );
    await cluster.skip('1s');
    expect(calls).toHaveLength(1);
  },

  async adyen() {
    const { preset, provider } = lateAdyen(cluster);
    const { refund, onWebhook } = await run<Guide>(
      'adyen',
      { adyen: preset },
      '{ refund, onWebhook }',
    );
    const calls = serve({ 'http://wallet/debit': {}, 'http://wallet/credit': {} });
    const worker = cluster.client.worker({ queue: 'shop', workflows: [refund] });
    await cluster.run(
      worker.start(refund, { pspReference: 'P', seller: 's', cents: 900 }, { gid: 'g' }),
    );
    await cluster.skip('1m');
    const item = { eventCode: 'REFUND', pspReference: 'MOD1', success: 'false' };
    const webhook = provider.webhook(
      preset,
      { notificationItems: [{ NotificationRequestItem: item }] },
      { secret: 'ab' },
    );
    await cluster.run(onWebhook(cluster.client, webhook, 'ab'));
    expect(await cluster.ended('g')).toMatchObject({ status: 'failed' });
    expect(calls).toHaveLength(2);
  },
};

it.each(['debit', 'adyen'])('the example %s has at most 25 lines', (name) => {
  const { text } = BLOCKS.find(({ comment }) => comment === `runs: ${name}`)!;
  expect(text.trim().split('\n').length).toBeLessThanOrEqual(25);
});

it.each(BLOCKS)('$page $comment', ({ comment }) => CASES[comment.slice('runs: '.length)]!());

it('every case has its block', () => {
  const names = Object.keys(CASES).map((name) => `runs: ${name}`);
  expect(BLOCKS.map(({ comment }) => comment).sort()).toEqual(names.sort());
});
