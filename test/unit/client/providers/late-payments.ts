// A shop whose provider decides late, in a test cluster.

import assert from 'node:assert/strict';
import { onTestFinished } from 'vitest';
import { createWorkflow, type SagaStep, type StrictFlow } from '../../../../src/client/index.ts';
import { PAYMENT_PROBLEM_SOURCE } from '../../../../src/server/admin/problems/payments.ts';
import { MemoryCluster } from '../../../../src/testing/cluster.ts';
import { startCluster } from '../../../../src/testing/index.ts';
import { operatorOf } from '../typed-workflows/operator.ts';

export const DEBIT = { amount: 900, currency: 'eur', payment_method: 'pm_sepa_debit' };
export const CARD = { ...DEBIT, payment_method: 'pm_card' };
export const ADYEN = { merchantAccount: 'Shop', amount: { currency: 'EUR', value: 900 } };
export const ADYEN_PAYMENT = {
  ...ADYEN,
  paymentMethod: {},
  reference: 'order',
  returnUrl: 'https://shop',
};
export const SHIP = { url: 'http://shop/ship', payload: {}, compensate: false } as const;
export const SOLD_OUT = {
  action: 'http://shop/sold-out',
  compensate: '',
  readOnly: true,
  payload: {},
};

export async function shop() {
  const cluster = await startCluster({ withoutReceipts: ['http://shop'] });
  onTestFinished(() => cluster.close());
  assert(cluster instanceof MemoryCluster);
  const served: string[] = [];
  cluster.serve('http://shop', ({ url }: Request) => {
    const { pathname } = new URL(url);
    served.push(pathname);
    return Response.json({}, { status: pathname === '/sold-out' ? 409 : 200 });
  });
  return {
    cluster,
    served,
    operator: operatorOf({ cluster }),
    async workflow(run: (flow: StrictFlow) => Promise<unknown>, more = {}) {
      const order = createWorkflow({ name: 'order', run, ...more });
      const worker = cluster.client.worker({ queue: 'shop', workflows: [order], onError() {} });
      const handle = await cluster.run(worker.start(order, undefined, { gid: 'g' }));
      await cluster.skip('1s');
      return Object.assign(handle, { worker });
    },
    async saga(steps: readonly SagaStep[], options = {}) {
      const saga = cluster.client.saga({ gid: 'g', ...options });
      for (const step of steps) saga.add(step);
      await cluster.run(saga.submit());
      await cluster.skip('1s');
    },
    record: () => cluster.run(cluster.client.query('g')),
    async listed() {
      const report = await PAYMENT_PROBLEM_SOURCE.check(cluster.node.replica);
      return report?.problems.map(({ kind }) => kind) ?? [];
    },
  };
}
