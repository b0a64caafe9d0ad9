// The code of docs/payments.md. A test compares the two.

import {
  defineWorkflow,
  FailureError,
  StepRefusedError,
  typed,
  type Worker,
} from '../../src/client/index.ts';

export function payments(api: string, headers: Record<string, string>) {
  const provider = { idempotency: 'key', encoding: 'form', refusedBy: [402], headers } as const;

  const payment = defineWorkflow({
    name: 'payment',
    strict: true,
    input: typed<{ cents: number; cards: string[] }>(),
    signals: { captured: typed<null>() },
    async run(flow, { cents, cards }) {
      for (const [at, source] of cards.entries()) {
        const charge = await flow
          .call(`authorize-${at}`, {
            ...provider,
            url: `${api}/v1/charges`,
            payload: {
              amount: cents,
              currency: 'eur',
              source,
              capture: false,
              metadata: { gid: flow.gid },
            },
            result: typed<{ id: string }>(),
            // Releases the hold, or refunds the charge once it is captured.
            compensate: {
              url: `${api}/v1/refunds`,
              payload: {},
              inputs: { charge: '/id' },
            },
          })
          .catch((error: unknown) => {
            if (!(error instanceof StepRefusedError)) throw error;
          });
        if (charge === undefined) continue; // Declined: try the next card.
        const url = `${api}/v1/charges/${charge.id}/capture`;
        await flow.call('capture', { ...provider, url, payload: {} });
        if ((await flow.waitFor('captured', { timeout: '3d' })) !== undefined) return charge.id;
        throw new FailureError('the provider has not confirmed the capture');
      }
      throw new FailureError('every card was declined');
    },
  });

  /** Verify the event's signature first, with the provider's SDK. */
  async function onWebhook(worker: Worker, { type, data }: ChargeEvent) {
    if (type !== 'charge.captured') return;
    await worker.handle(payment, data.object.metadata.gid).signal('captured', null);
  }
  return { payment, onWebhook };
}

type ChargeEvent = { type: string; data: { object: { metadata: { gid: string } } } };
