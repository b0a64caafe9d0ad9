// The steps of the order workflow in Temporal. A workflow's own module may do no I/O.

import { ApplicationFailure } from '@temporalio/activity';
import type { Order, Payment } from '../../orders.ts';
import { post } from '../../services.ts';

export const reserve = (order: Order) => post('reserve', order);
export const release = (order: Order) => post('release', order);

export async function charge(order: Order): Promise<Payment> {
  const payment = await post<Payment>('charge', order);
  if (payment === undefined) throw ApplicationFailure.nonRetryable('declined');
  return payment;
}
