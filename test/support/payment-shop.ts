// Runs the guide's workflow in a test cluster, against whatever serves Stripe's API at `API`.

import { createRouter, RefusedError } from '../../src/client/index.ts';
import type { TestCluster } from '../../src/testing/index.ts';
import { payments } from './payment-guide.ts';

export const API = 'http://pay';
export const AUTHORIZATION = { authorization: 'Bearer sk_test_12345' };
export const CENTS = 1_200;

export interface Charge {
  readonly status: string;
  readonly captured: boolean;
  readonly amount: number;
  readonly amount_refunded: number;
}

/** What is taken from the customer's cards, and what is only held. */
export function balanceOf(charges: readonly Charge[]) {
  const sum = (isCaptured: boolean) =>
    charges
      .filter(({ status, captured }) => status === 'succeeded' && captured === isCaptured)
      .reduce((total, charge) => total + charge.amount - charge.amount_refunded, 0);
  return { paid: sum(true), held: sum(false) };
}

export const dueAfter = (status: string | undefined) => ({
  paid: status === 'succeed' ? CENTS : 0,
  held: 0,
});

/** `isConfirmed`: the provider's webhook comes after an hour, twice. */
export async function pay(cluster: TestCluster, cards: string[], isConfirmed: boolean) {
  const { payment, onWebhook } = payments(API, AUTHORIZATION);
  const worker = cluster.client.worker({ callback: 'http://shop/resume', workflows: [payment] });
  cluster.serve('http://shop', createRouter({ '/resume': worker }, { signature: false }).fetch);
  await cluster.run(worker.start(payment, { cents: CENTS, cards }, { gid: 'order' }));
  if (!isConfirmed) return;
  await cluster.skip('1h');
  const event = {
    type: 'payment_intent.succeeded',
    data: { object: { metadata: { gid: 'order' } } },
  };
  for (const copy of [event, event]) {
    await cluster.run(onWebhook(worker, copy)).catch((error: unknown) => {
      // The workflow has been rolled back.
      if (!(error instanceof RefusedError)) throw error;
    });
  }
}

/** The cards in their order, whether the webhook comes, and the end. */
export const COURSES = [
  [['good'], true, 'succeed'],
  [['declined', 'good'], true, 'succeed'],
  [['declined'], false, 'failed'],
  [['declined', 'good'], false, 'failed'],
] as const;
