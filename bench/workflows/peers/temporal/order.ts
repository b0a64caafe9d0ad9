// The order workflow in Temporal. Local activities save the round trips of a task queue.

import * as temporal from '@temporalio/workflow';
import type { Approval, Order, Payment } from '../../orders.ts';
import type * as activities from './activities.ts';

const { reserve, charge, release } = temporal.proxyLocalActivities<typeof activities>({
  startToCloseTimeout: '10s',
});

export const approvalSignal = temporal.defineSignal<[Approval]>('approval');

export async function order(order: Order): Promise<Payment> {
  let approval: Approval | undefined;
  temporal.setHandler(approvalSignal, (sent) => {
    approval = sent;
  });
  try {
    await reserve(order);
    await temporal.condition(() => approval !== undefined, '3 days');
    if (!approval?.approved) throw temporal.ApplicationFailure.nonRetryable('not approved');
    return await charge(order);
  } catch (error) {
    await temporal.CancellationScope.nonCancellable(() => release(order));
    throw error;
  }
}
