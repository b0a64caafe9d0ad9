// docs/reference/payments.md against servers that others have written (servers.py).

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { stripe as preset } from '../../../src/client/index.ts';
import {
  checkStripe,
  explore,
  type FailureKind,
  startCluster,
  type TestCluster,
} from '../../../src/testing/index.ts';
import {
  API,
  AUTHORIZATION,
  balanceOf,
  CENTS,
  type Charge,
  COURSES,
  dueAfter,
  pay,
} from '../../support/payment-shop.ts';

const NUMBERS = { good: '4242424242424242', declined: '4000000000000341' };
let origins: { readonly bare: string; readonly keyed: string };

beforeAll(async () => {
  const folder = process.env['ASSENT_PROVIDERS'];
  if (folder === undefined)
    throw new Error('set ASSENT_PROVIDERS to the folder of test/sdk/payment-providers/install.sh');
  const script = fileURLToPath(new URL('servers.py', import.meta.url));
  const servers = spawn(join(folder, 'bin/python'), [script], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const exited = once(servers, 'exit');
  const [line] = (await Promise.race([
    once(createInterface(servers.stdout), 'line'),
    exited,
  ])) as unknown[];
  if (typeof line !== 'string') throw new Error(`servers.py has ended with ${String(line)}`);
  origins = JSON.parse(line) as typeof origins;
  return async () => {
    servers.stdin.end();
    await exited;
  };
});

async function stripe<T>(method: string, path: string, body?: object): Promise<T> {
  const response = await fetch(origins.bare + path, {
    method,
    headers: AUTHORIZATION,
    body: JSON.stringify(body),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
  return JSON.parse(text || '{}') as T;
}

/** Empties the provider, and returns the ids of new cards. */
async function open(
  cluster: TestCluster,
  server: keyof typeof origins,
  cards: readonly (keyof typeof NUMBERS)[],
) {
  cluster.serve(API, origins[server]);
  await stripe('DELETE', '/_config/data');
  const create = (name: keyof typeof NUMBERS) =>
    stripe<{ id: string }>('POST', '/v1/payment_methods', {
      type: 'card',
      card: { number: NUMBERS[name], exp_month: 12, exp_year: 2060, cvc: '123' },
    });
  return (await Promise.all(cards.map(create))).map(({ id }) => id);
}

/** localstripe leaves the charge of a cancelled PaymentIntent as it is. */
async function balance() {
  type Intent = { status: string; charges: { data: Charge[] } };
  const { data } = await stripe<{ data: Intent[] }>('GET', '/v1/payment_intents');
  const standing = data.filter(({ status }) => status !== 'canceled');
  return balanceOf(standing.flatMap(({ charges }) => charges.data));
}

describe.each(['bare', 'keyed'] as const)('localstripe, %s', (server) => {
  it.each(COURSES)(
    'with the cards %j and a webhook (%s) ends as %s',
    async (cards, isConfirmed, status) => {
      const cluster = await startCluster();
      onTestFinished(() => cluster.close());
      await pay(cluster, await open(cluster, server, cards), isConfirmed);
      expect(await cluster.ended('order')).toMatchObject({ status });
      expect(await balance()).toEqual(dueAfter(status));
    },
  );
});

it.each([
  ['paymentIntent', 'good'],
  ['paymentIntent', 'declined'],
  ['authorize', 'good'],
] as const)('a saga undoes stripe.%s with a %s card', async (operation, card) => {
  const cluster = await startCluster();
  onTestFinished(() => cluster.close());
  const [method] = await open(cluster, 'keyed', [card]);
  cluster.serve(
    'http://shop',
    () => new Response(null, { status: 409, headers: { 'assent-barrier': 'none' } }),
  );
  const payload = { amount: CENTS, currency: 'eur', payment_method: method };
  const saga = cluster.client
    .saga({ gid: 'order' })
    .add(preset.at(API, AUTHORIZATION).saga[operation]({ payload }))
    .add({ action: 'http://shop/ship', compensate: '' });
  await cluster.run(saga.submit());
  expect(await cluster.ended('order')).toMatchObject({ status: 'failed' });
  const { data } = await stripe<{ data: { status: string }[] }>('GET', '/v1/payment_intents');
  const paid = card === 'good' ? 'succeeded' : 'requires_payment_method';
  expect(data).toMatchObject([{ status: operation === 'authorize' ? 'canceled' : paid }]);
  expect(await balance()).toEqual(dueAfter('failed'));
});

it.each([
  [{ error_on_requires_action: true }, 'needs payment_method_types'],
  [{ no_such_parameter: 1 }, 'no_such_parameter'],
])('the server rejects a payment with %j', async (more, message) => {
  const cluster = await startCluster();
  onTestFinished(() => cluster.close());
  const [method] = await open(cluster, 'keyed', ['good']);
  const payload = { amount: CENTS, currency: 'eur', payment_method: method, ...more };
  const step = preset.at(API, AUTHORIZATION).saga.paymentIntent({ payload });
  await cluster.run(cluster.client.saga({ gid: 'order' }).add(step).submit());
  expect(JSON.stringify(await cluster.ended('order'))).toContain(message);
});

describe('checkStripe', () => {
  const key = 'sk_test_12345';

  it('passes, and leaves nothing paid', async () => {
    await stripe('DELETE', '/_config/data');
    const print = vi.fn();
    await expect.soft(checkStripe({ key, url: origins.keyed, print })).resolves.toBeUndefined();
    expect(print.mock.calls.flat()).toEqual(Array(7).fill(expect.stringMatching(/^ok/)));
    expect(await balance()).toEqual(dueAfter('failed'));
  });

  it('shows an unexpected response', async () => {
    const print = vi.fn();
    await expect(checkStripe({ key, url: `${origins.bare}/wrong`, print })).rejects.toThrow(
      'failed 7 of',
    );
    expect(print).toHaveBeenCalledWith(expect.stringMatching(/^FAILED .* refunded: 40/));
  });

  it.each(['sk_live_12345', 'rk_live_sk_test_1', 'pk_test_1', ''])(
    'refuses the key %j',
    async (other) => {
      await expect(checkStripe({ key: other, url: origins.keyed })).rejects.toThrow(
        'a key of test mode',
      );
    },
  );
});

describe('a call that is repeated', () => {
  const KINDS: readonly FailureKind[] = [
    'lost-response',
    'concurrent',
    'leader-crash',
    'program-crash',
    'cancel',
  ];
  const exploring = (server: keyof typeof origins, isConfirmed: boolean) =>
    explore({
      setup: (cluster) => open(cluster, server, ['declined', 'good']),
      transaction: (cluster, cards) => pay(cluster, cards, isConfirmed),
      invariant: async (_cards, { status }) => expect(await balance()).toEqual(dueAfter(status)),
      allow: ({ kind, url }) => KINDS.includes(kind) && url.startsWith(API),
      mustSucceed: isConfirmed,
      depth: 1,
    });

  it.each([true, false])(
    'takes effect once behind the middleware (webhook: %s)',
    async (isConfirmed) => {
      expect(await exploring('keyed', isConfirmed)).toMatchObject({ isComplete: true });
    },
  );

  it('takes effect twice without it', async () => {
    await expect(exploring('bare', true)).rejects.toThrow('the invariant does not hold');
  });
});
