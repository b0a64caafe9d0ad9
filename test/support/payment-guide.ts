// The code of docs/reference/payments.md. A test compares the two.

import {
  createWorkflow,
  FailureError,
  StepRefusedError,
  stripe,
  typed,
  type Worker,
} from '../../src/client/index.ts';

export function payments(api = stripe.url, headers: Record<string, string> = {}) {
  const provider = stripe.at(api, headers);

  const payment = createWorkflow({
    name: 'payment',
    input: typed<{ cents: number; cards: string[] }>(),
    signals: { captured: typed<null>() },
    async run(flow, { cents, cards }) {
      for (const [at, card] of cards.entries()) {
        const payload = {
          amount: cents,
          currency: 'eur',
          payment_method: card,
          metadata: { gid: flow.gid },
        };
        const intent = await flow
          .call(`authorize-${at}`, provider.authorize({ payload }))
          .catch((error: unknown) => {
            if (!(error instanceof StepRefusedError)) throw error;
          });
        if (intent === undefined) continue; // Declined: try the next card.
        await flow.call('capture', provider.capture({ id: intent.id }));
        if ((await flow.waitFor('captured', { timeout: '3d' })) !== undefined) return intent.id;
        throw new FailureError('the provider has not confirmed the capture');
      }
      throw new FailureError('every card was declined');
    },
  });

  /** Verify the event's signature first, with the provider's SDK. */
  async function onWebhook(worker: Worker, { type, data }: StripeEvent) {
    const gid = data.object.metadata?.gid; // Other payments of the account have none.
    if (type !== 'payment_intent.succeeded' || gid === undefined) return;
    await worker.handle(payment, gid).signal('captured', null);
  }
  return { payment, onWebhook };
}

type StripeEvent = { type: string; data: { object: { metadata?: { gid?: string } } } };
