// Lookups, "already undone" and keys in bodies, from the client's options to the provider.

import { describe, expect, it, onTestFinished } from 'vitest';
import type { CallStep, ProviderRefusal } from '../../../src/client/index.ts';
import { startCluster, type TestCluster } from '../../../src/testing/index.ts';
import { ANY_2XX, WITH_KEY } from '../../support/outcomes.ts';
import { accountOn, CHARGES, ordering, REFUNDS } from './payment-scenes.ts';

type Options = Pick<CallStep, 'idempotency' | 'payload' | 'encoding'> & {
  readonly alreadyUndone?: readonly ProviderRefusal[];
};
type Reply = readonly [status: number, body: unknown];

const [SHIP, SEARCH] = ['http://shop/ship', 'http://pay/search'];
const CHARGED: Reply = [200, { id: 'ch_1' }];
const LOST: Reply = [502, {}];
const NO_ROUTE: Reply = [404, { message: 'no Route matched with those values' }];

const saga =
  (options: Options) =>
  ({ client }: TestCluster): Promise<unknown> =>
    client
      .saga({ gid: 'order-1', retryLimit: 1 })
      .add({
        action: CHARGES,
        compensate: REFUNDS,
        compensateOutcome: ANY_2XX,
        compensateInputs: { charge: { path: '/id' } },
        ...WITH_KEY,
        ...options,
      })
      .add({ action: SHIP, compensate: '' })
      .submit();

const workflow = ({ alreadyUndone = [], ...options }: Options) =>
  ordering(async (flow) => {
    const compensate = {
      url: REFUNDS,
      inputs: { charge: '/id' },
      alreadyUndone,
      outcome: ANY_2XX,
    } as const;
    await flow.call('charge', {
      url: CHARGES,
      ...WITH_KEY,
      retry: { maxAttempts: 2 },
      compensate,
      ...options,
    });
    await flow.call('ship', { url: SHIP, compensate: false });
  });

describe.each([
  ['a saga', saga],
  ['a workflow', workflow],
])('in %s', (_, paying) => {
  /** Each URL gives its replies in turn, and then repeats the last. Shipping is refused. */
  async function ordered(options: Options, replies: Record<string, readonly Reply[]>) {
    const cluster = await startCluster({ withoutReceipts: [SHIP] });
    onTestFinished(() => cluster.close());
    const account = accountOn(cluster);
    const all: typeof replies = {
      [CHARGES]: [CHARGED],
      [REFUNDS]: [[200, {}]],
      [SHIP]: [[409, {}]],
      ...replies,
    };
    const calls: { url: string; key: string; body: string }[] = [];
    const at = (url: string) => calls.filter((call) => call.url === url);
    for (const [url, list] of Object.entries(all)) {
      cluster.serve(url, async (request: Request) => {
        const [status, body] = list[Math.min(at(url).length, list.length - 1)]!;
        calls.push({
          url,
          key: request.headers.get('idempotency-key') ?? '',
          body: await request.text(),
        });
        return Response.json(body, { status });
      });
    }
    await cluster.run(paying(options)(cluster, account));
    await cluster.skip('20m');
    const { status, lastError } = (await cluster.run(cluster.client.query('order-1')))!;
    return { status, lastError, at, refunds: at(REFUNDS).map(({ body }) => body) };
  }
  const lookedUp = (rule: object, ...replies: Reply[]) =>
    ordered(
      { idempotency: { lookup: { url: SEARCH, settleTime: '1s', ...rule } } },
      { [CHARGES]: [LOST], [SEARCH]: replies },
    );
  const REFUNDED = { status: 'failed', refunds: ['{"charge":"ch_1"}'] };

  it("a charge is refunded after a gateway's 404", async () => {
    expect(await lookedUp({}, NO_ROUTE, NO_ROUTE, NO_ROUTE, CHARGED)).toMatchObject(REFUNDED);
  });

  it('an empty search is no success, and with a rule it is a miss', async () => {
    const empty: Reply = [200, { data: [] }];
    const plain = await lookedUp({}, empty);
    expect(plain).toMatchObject({ status: 'aborting', refunds: [] });
    expect(plain.lastError).toContain('by the rule of the lookup');
    expect(await lookedUp({ result: '/data/0' }, empty)).toMatchObject({
      status: 'failed',
      refunds: [],
    });
  });

  it('the refund takes its input from the match of a search', async () => {
    const found = { id: 'search', more: 'x'.repeat(20_000), data: [{ id: 'ch_1' }] };
    expect(await lookedUp({ result: '/data/0' }, [200, found])).toMatchObject(REFUNDED);
  });

  it.each<Reply>([
    [400, { error: { code: 'charge_already_refunded' } }],
    [404, { error: { code: 'resource_missing' } }],
  ])('only a listed error of the provider means "already undone": %i', async (...done) => {
    const alreadyUndone = [
      404,
      { status: 400, path: '/error/code', values: ['charge_already_refunded'] },
    ] as const;
    const other: Reply = [400, { error: { code: 'balance_insufficient' } }];
    const { status, refunds } = await ordered(
      { alreadyUndone },
      { [REFUNDS]: [NO_ROUTE, other, done] },
    );
    expect([status, refunds.length]).toEqual(['failed', 3]);
  });

  it.each(['json', 'form'] as const)('each call has its own key in a %s body', async (encoding) => {
    const payload = { request: { key: '{idempotency_key}' } };
    const { at } = await ordered({ payload, encoding }, { [CHARGES]: [LOST, CHARGED] });
    const calls = [...at(CHARGES), ...at(REFUNDS)];
    expect([calls.length, new Set(calls.map(({ key }) => key)).size]).toEqual([3, 2]);
    for (const { key, body } of calls) expect(body).toContain(key);
  });

  it('a 409 alone cannot mean "already undone"', async () => {
    await expect(ordered({ alreadyUndone: [409] }, {})).rejects.toThrow(/already_?undone must be/i);
  });
});
