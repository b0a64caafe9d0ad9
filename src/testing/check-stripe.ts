// Checks the Stripe preset against an account in test mode. The engine of the test kit sends the
// preset's steps and compensations, so the requests and their classification are those of a cluster.

import { randomUUID } from 'node:crypto';
import { messageOf } from '../client/core/errors.ts';
import { type SagaStep, stripe } from '../client/index.ts';
import { startMemoryCluster } from './cluster.ts';

export interface StripeCheckOptions {
  /** A secret or restricted key of test mode. Default: the variable STRIPE_KEY. */
  readonly key?: string;
  /** Default: the variable STRIPE_URL, or Stripe's API. */
  readonly url?: string;
  /** Gets a line for each check. Default: standard output. */
  readonly print?: (line: string) => void;
}

interface Check {
  readonly what: string;
  readonly steps: readonly SagaStep[];
  /** Stripe's responses, up to the end of the rollback. */
  readonly statuses: readonly number[];
}

/** Hosts in the test kit's network. */
const [PROVIDER, REFUSING] = ['http://stripe.test', 'http://refusing.test'];
const FORWARDED_HEADERS = ['content-type', 'idempotency-key', 'stripe-version'];
const TIMEOUT_MS = 30_000;
const SHOWN_CHARS_MAX = 1_000;

function checksOf({ saga }: typeof stripe): readonly Check[] {
  const payment = (card: string, more = {}) => ({
    name: 'pay',
    payload: { amount: 1_000, currency: 'usd', payment_method: `pm_card_${card}`, ...more },
  });
  const pay = (card: string, more?: object) => [saga.paymentIntent(payment(card, more))];
  const authorize = saga.authorize(payment('visa'));
  const capture = saga.capture({ id: { step: 'pay', path: '/id' } });
  return [
    { what: 'a payment is refunded', steps: pay('visa'), statuses: [200, 200] },
    ...['payment_method_types', 'allowed_payment_method_types'].map((types) => ({
      what: `a payment with ${types} is refunded`,
      steps: pay('visa', { [types]: ['card'] }),
      statuses: [200, 200],
    })),
    { what: 'an authorization is cancelled', steps: [authorize], statuses: [200, 200] },
    { what: 'a capture is refunded', steps: [authorize, capture], statuses: [200, 200, 200, 400] },
    { what: 'a declined card is refused', steps: pay('visa_chargeDeclined'), statuses: [402] },
    {
      what: 'a card that needs 3-D Secure is refused',
      steps: pay('authenticationRequired'),
      statuses: [402],
    },
  ];
}

/** Makes test payments, and rolls them back. Rejects if Stripe does not respond as the preset expects. */
export async function checkStripe({
  key = process.env['STRIPE_KEY'] ?? '',
  url = process.env['STRIPE_URL'] ?? stripe.url,
  print = (line) => void process.stdout.write(`${line}\n`),
}: StripeCheckOptions = {}): Promise<void> {
  if (!/^[sr]k_test_\w+$/.test(key))
    throw new TypeError(
      'the check makes payments, so STRIPE_KEY must be a key of test mode, which begins with sk_test_ or rk_test_',
    );
  const base = stripe.at(url).url;
  let failures = 0;
  for (const check of checksOf(stripe.at(PROVIDER))) {
    const problem = await problemOf(check, (request) => forward(request, base, key));
    if (problem !== undefined) failures += 1;
    print(problem === undefined ? `ok      ${check.what}` : `FAILED  ${check.what}: ${problem}`);
  }
  if (failures > 0) throw new Error(`the Stripe preset has failed ${failures} of its checks`);
}

async function forward(request: Request, base: string, key: string): Promise<Response> {
  const headers = [...request.headers].filter(([name]) => FORWARDED_HEADERS.includes(name));
  return await fetch(base + new URL(request.url).pathname, {
    method: request.method,
    headers: [...headers, ['authorization', `Bearer ${key}`]],
    body: await request.text(),
    redirect: 'error',
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
}

/** Less virtual time passes than the retry interval, so no call is repeated. */
async function problemOf(
  { steps, statuses }: Check,
  send: (request: Request) => Promise<Response>,
): Promise<string | undefined> {
  const cluster = await startMemoryCluster({ patience: '5m', withoutReceipts: [REFUSING] });
  const received: { readonly status: number; readonly text: string }[] = [];
  try {
    cluster.serve(REFUSING, () => new Response(null, { status: 409 }));
    cluster.serve(PROVIDER, async (request: Request) => {
      const { status, text } = await send(request)
        .then(async (response) => ({ status: response.status, text: await response.text() }))
        .catch((error: unknown) => ({
          status: 502,
          text: `no response: ${messageOf((error as Error).cause ?? error)}`,
        }));
      received.push({ status, text });
      return new Response(text, { status });
    });
    const gid = randomUUID();
    const saga = cluster.client.saga({ gid });
    for (const step of steps) saga.add(step);
    await cluster.run(saga.add({ action: REFUSING, compensate: '' }).submit());
    await cluster.skip('1s');
    const isRolledBack = (await cluster.run(cluster.client.query(gid)))?.status === 'failed';
    const unexpected = received.find(({ status }, at) => status !== statuses[at]);
    if (isRolledBack && unexpected === undefined && received.length === statuses.length)
      return undefined;
    const { status, text = '' } = unexpected ?? received.at(-1) ?? {};
    return `${status} ${text.replaceAll(/\s+/g, ' ').slice(0, SHOWN_CHARS_MAX)}`;
  } finally {
    await cluster.close();
  }
}
