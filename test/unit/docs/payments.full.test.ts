// docs/reference/payments.md against the test kit's provider.

import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { explore, startCluster, type TestCluster } from '../../../src/testing/index.ts';
import { payments } from '../../support/payment-guide.ts';
import {
  API,
  AUTHORIZATION,
  balanceOf,
  type Charge,
  COURSES,
  dueAfter,
  pay,
} from '../../support/payment-shop.ts';

function chargesOn(cluster: TestCluster): readonly Charge[] {
  const charges: { -readonly [Field in keyof Charge]: Charge[Field] }[] = [];
  const find = (id: unknown) => charges[Number(String(id).slice('pi_'.length))]!;
  cluster.provider(API, {
    authorize: (headers) => headers.get('authorization') === AUTHORIZATION.authorization,
    routes: {
      'POST /v1/payment_intents'({ body }) {
        if (body['payment_method'] === 'declined') return Response.json({}, { status: 402 });
        const amount = Number(body['amount']);
        const charge = { status: 'succeeded', captured: false, amount, amount_refunded: 0 };
        return { id: `pi_${charges.push(charge) - 1}`, status: 'requires_capture' };
      },
      'POST /v1/payment_intents/{id}/capture'({ params: { id } }) {
        find(id).captured = true;
        return { id, status: 'succeeded' };
      },
      'POST /v1/payment_intents/{id}/cancel'({ params: { id } }) {
        const charge = find(id);
        const error = { payment_intent: { status: 'succeeded' } };
        if (charge.captured) return Response.json({ error }, { status: 400 });
        charge.amount_refunded += charge.amount;
        return { id, status: 'canceled' };
      },
      'POST /v1/refunds'({ body }) {
        const charge = find(body['payment_intent']);
        if (!charge.captured) return Response.json({}, { status: 400 });
        charge.amount_refunded += charge.amount;
        return { status: 'succeeded' };
      },
    },
  });
  return charges;
}

it('shows the code that is tested, in under 50 lines', () => {
  const read = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8');
  const [, shown = ''] = /```ts\n(.*?)```/s.exec(read('../../../docs/reference/payments.md')) ?? [];
  const tested = read('../../support/payment-guide.ts').replace(
    '../../src/client/index.ts',
    'assent/client',
  );
  // The formatter wraps lines earlier than the page does.
  const bare = (code: string) =>
    code.slice(code.indexOf('import')).replaceAll(/\s|,(?=\s*[})])/g, '');
  expect(bare(shown)).toBe(bare(tested));
  expect(shown.split('\n').length).toBeLessThan(50);
});

it('ignores the webhook of a payment that no workflow has made', async () => {
  const event = { type: 'payment_intent.succeeded', data: { object: { metadata: {} } } };
  const cluster = await startCluster();
  onTestFinished(() => cluster.close());
  const { payment, onWebhook } = payments();
  const worker = cluster.client.worker({ callback: 'http://shop/resume', workflows: [payment] });
  await expect(cluster.run(onWebhook(worker, event))).resolves.toBeUndefined();
});

it.each(COURSES)(
  'with the cards %j and a webhook (%s) ends as %s',
  async (cards, isConfirmed, status) => {
    const cluster = await startCluster();
    onTestFinished(() => cluster.close());
    const charges = chargesOn(cluster);
    await pay(cluster, [...cards], isConfirmed);
    expect(await cluster.ended('order')).toMatchObject({ status });
    expect(balanceOf(charges)).toEqual(dueAfter(status));
    // Stripe's API v1 reads no JSON.
    for (const { headers } of cluster.calls.filter(({ url }) => url.startsWith(API)))
      expect(headers['content-type']).toContain('x-www-form-urlencoded');
  },
);

it.each([true, false])(
  'keeps the balance under any failure (webhook: %s)',
  { timeout: 300_000 },
  async (isConfirmed) => {
    const exploration = await explore({
      setup: chargesOn,
      transaction: (cluster) => pay(cluster, ['declined', 'good'], isConfirmed),
      invariant: (charges, { status }) => expect(balanceOf(charges)).toEqual(dueAfter(status)),
      mustSucceed: isConfirmed,
      depth: 1,
    });
    expect(exploration).toMatchObject({ isComplete: true });
  },
);
