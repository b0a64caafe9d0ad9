// The orders of a shop that is paid through the presets. A gid says what its order does.

import {
  type AssentClient,
  adyen,
  createWorkflow,
  stripe,
  UnavailableError,
} from '../../../src/client/index.ts';
import { SECRET, type SignedWebhook } from './webhooks.ts';

const AMOUNT = { value: 900, currency: 'EUR' };
const CAPTURE = { amount: AMOUNT, merchantAccount: 'Shop' };

export function ordersOf(count: number): readonly string[] {
  return Array.from({ length: count }, (_, at) => {
    const [provider, type] = [at & 1 ? 'stripe' : 'adyen', at & 2 ? 'saga' : 'workflow'];
    return `${provider}-${type}-${at % 3 === 0 ? 'soldout' : 'shipped'}-${at}`;
  });
}

/** The provider is at `origin`. `/ship` there refuses the orders that are sold out. */
export function shopAt(origin: string) {
  const presets = { stripe: stripe.at(origin), adyen: adyen.at(origin) };
  const debit = (gid: string) => ({
    payload: { amount: 900, currency: 'eur', payment_method: 'pm_sepa', description: gid },
  });
  const payment = (gid: string) => ({
    payload: { ...CAPTURE, reference: gid, returnUrl: origin, paymentMethod: { type: 'scheme' } },
  });
  const workflow = createWorkflow({
    name: 'order',
    retryInterval: '1s',
    async run(flow) {
      const ship = () =>
        flow.call('ship', { url: `${origin}/ship`, compensate: { url: `${origin}/recall` } });
      if (flow.gid.startsWith('stripe')) {
        await flow.call('pay', presets.stripe.paymentIntent(debit(flow.gid)));
        await ship();
        return;
      }
      const { pspReference: id } = await flow.call('pay', presets.adyen.payment(payment(flow.gid)));
      await ship();
      await flow.call('capture', presets.adyen.capture({ id, payload: CAPTURE }));
    },
  });

  function submitSaga(client: AssentClient, gid: string): Promise<unknown> {
    const saga = client.saga({ gid, retryIntervalSeconds: 1 });
    const ship = { action: `${origin}/ship`, compensate: `${origin}/recall` };
    if (gid.startsWith('stripe'))
      return saga
        .add(presets.stripe.saga.paymentIntent(debit(gid)))
        .add(ship)
        .submit();
    const id = { step: 'pay', path: '/pspReference' } as const;
    return saga
      .add(presets.adyen.saga.payment({ ...payment(gid), name: 'pay' }))
      .add(ship)
      .add(presets.adyen.saga.capture({ id, payload: CAPTURE }))
      .submit();
  }

  async function forward(
    client: AssentClient,
    { provider, ...webhook }: SignedWebhook,
  ): Promise<boolean> {
    try {
      await client.forwardWebhook(presets[provider], webhook, { secret: SECRET });
      return true;
    } catch (error) {
      if (error instanceof UnavailableError) return false;
      throw error;
    }
  }

  return { workflow, submitSaga, forward };
}

/** The status of the shop's own services. Undefined: the request is for the provider. */
export function shippingStatusOf({ pathname, searchParams }: URL): number | undefined {
  if (pathname === '/recall') return 200;
  if (pathname !== '/ship') return undefined;
  return searchParams.get('gid')?.includes('soldout') ? 409 : 200;
}
