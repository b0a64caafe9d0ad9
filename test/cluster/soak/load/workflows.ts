// Transfers as typed workflows, with a sleep, signals, a child and progress.

import { createWorkflow, typed } from '../../../../src/client/index.ts';
import type { Leg } from './ledger.ts';

interface Transfer {
  readonly url: string;
  readonly debit: Leg;
  readonly credit: Leg;
  readonly sleepMs: number;
}

const booking = (url: string, leg: Leg) => ({ url, payload: leg, compensate: { url } });

export const creditWorkflow = createWorkflow({
  name: 'credit',
  retryInterval: '2s',
  input: typed<Pick<Transfer, 'url' | 'credit'>>(),
  async run(flow, { url, credit }) {
    await flow.call('credit', booking(url, credit));
  },
});

export const transferWorkflow = createWorkflow({
  name: 'transfer',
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

export const trackedTransferWorkflow = createWorkflow({
  name: 'tracked-transfer',
  retryInterval: '2s',
  input: typed<Omit<Transfer, 'sleepMs'>>(),
  signals: { approval: typed<boolean>() },
  progress: typed<string>(),
  async run(flow, { url, debit, credit }) {
    await flow.waitFor('approval');
    flow.setProgress('approved');
    await flow.call('debit', booking(url, debit));
    flow.setProgress('debited');
    await flow.call('credit', booking(url, credit));
  },
});
