// A saga with the Stripe preset of 1.0.0-rc.2, submitted again by today's SDK.

import { expect, it } from 'vitest';
import { GidTakenError, stripe } from '../../../../src/client/index.ts';
import { S, world } from '../typed-workflows/world.ts';

it('is the same saga, unless the payment differs', async () => {
  const { cluster } = await world();
  const stepOf = (amount: number) =>
    stripe.at(S).saga.paymentIntent({ name: 'pay', payload: { amount, currency: 'eur' } });
  const submit = (step: ReturnType<typeof stepOf>) =>
    cluster.run(cluster.client.saga({ gid: 'g' }).add(step).submit());
  const payload = {
    automatic_payment_methods: { enabled: true, allow_redirects: 'never' },
    amount: 5,
    currency: 'eur',
    confirm: true,
    error_on_requires_action: true,
    capture_method: 'automatic',
  };
  await submit({ ...stepOf(5), payload });
  await submit(stepOf(5));
  await expect(submit(stepOf(6))).rejects.toThrow(GidTakenError);
});

it("those parameters count in another service's payload", async () => {
  const { cluster } = await world();
  const submit = (payload: object) =>
    cluster.run(
      cluster.client
        .saga({ gid: 'g' })
        .add({ action: `${S}/pay`, compensate: '', payload })
        .submit(),
    );
  await submit({ off_session: true });
  await expect(submit({ off_session: false })).rejects.toThrow(GidTakenError);
});
