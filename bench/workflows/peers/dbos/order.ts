// The order workflow in DBOS.

import { DBOS } from '@dbos-inc/dbos-sdk';
import type { Approval, Order, Payment } from '../../orders.ts';
import { post } from '../../services.ts';

export class Refusal extends Error {}

async function run(order: Order): Promise<Payment> {
  try {
    await DBOS.runStep(() => post('reserve', order), { name: 'reserve' });
    const approval = await DBOS.recv<Approval>('approval', 3 * 86_400);
    if (!approval?.approved) throw new Refusal('not approved');
    const payment = await DBOS.runStep(() => post<Payment>('charge', order), { name: 'charge' });
    if (!payment) throw new Refusal('declined');
    return payment;
  } catch (error) {
    if (error instanceof Refusal)
      await DBOS.runStep(() => post('release', order), { name: 'release' });
    throw error;
  }
}

export const order = DBOS.registerWorkflow(run, { name: 'order' });
