// Refuses URLs that the egress policy forbids, before anything is recorded. No call of them could succeed.

import type { Registration, TransactionInput } from '../../engine/index.ts';
import type { Egress } from '../egress/index.ts';
import { InvalidRequestError } from './errors.ts';

/** `step`: the number of the step that has the field. @throws InvalidRequestError */
export function checkAllowed(egress: Egress, url: string, field: string, step?: number): void {
  const refusal = egress.refusalOfText(url);
  if (refusal === undefined) return;
  throw new InvalidRequestError(
    `${step === undefined ? '' : `steps[${step}].`}${field} ${refusal}`,
  );
}

/** @throws InvalidRequestError */
export function checkTransactionAllowed(egress: Egress, input: TransactionInput): void {
  const { type, steps = [], queryPrepared = '' } = input;
  let at = 0;
  for (const { action, compensate } of steps) {
    checkAllowed(egress, action, 'action', at);
    checkAllowed(egress, compensate, 'compensate', at);
    at += 1;
  }
  if (type === 'msg' || type === 'workflow') checkAllowed(egress, queryPrepared, 'query_prepared');
}

/** @throws InvalidRequestError */
export function checkRegistrationAllowed(egress: Egress, registration: Registration): void {
  if (registration.kind === 'xa') checkAllowed(egress, registration.url, 'url');
  if (registration.kind !== 'tcc') return;
  checkAllowed(egress, registration.confirm, 'confirm');
  checkAllowed(egress, registration.cancel, 'cancel');
}
