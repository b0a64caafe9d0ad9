// A transfer as a typed workflow: a debit, a sleep, a signal, and a child for the credit.

import { defineWorkflow, typed } from '../../../src/client/index.ts';
import type { Leg } from './ledger.ts';

interface Transfer {
  readonly url: string;
  readonly debit: Leg;
  readonly credit: Leg;
  readonly sleepMs: number;
}

const booking = (url: string, leg: Leg) => ({ url, payload: leg, compensate: { url } });

export const creditWorkflow = defineWorkflow({
  name: 'credit',
  strict: true,
  retryInterval: '2s',
  input: typed<Pick<Transfer, 'url' | 'credit'>>(),
  async run(flow, { url, credit }) {
    await flow.call('credit', booking(url, credit));
  },
});

export const transferWorkflow = defineWorkflow({
  name: 'transfer',
  strict: true,
  retryInterval: '2s',
  input: typed<Transfer>(),
  signals: { approval: typed<boolean>() },
  async run(flow, { url, debit, credit, sleepMs }) {
    await flow.call('debit', booking(url, debit));
    await flow.sleep('review', sleepMs);
    await flow.waitFor('approval');
    await flow.executeChild('pay', creditWorkflow, { url, credit });
  },
});
