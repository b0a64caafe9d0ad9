// Validates `refused_by` of a step with an idempotency key (docs/protocol.md §15): the responses
// that mean that the provider, such as a payment API, has refused the step for good. A refusal ends
// the step without a compensation, so it must prove that no earlier attempt has succeeded either.

import type { ProviderRefusal } from '../../engine/transaction/index.ts';
import { InvalidRequestError } from '../listener/errors.ts';
import { objectOf, wrongType } from './json-body.ts';
import { fieldValuesOf, pointerOf } from './outcome-input.ts';

const REFUSALS_MAX = 32;
/** A provider can send these statuses before it has checked the idempotency key. */
const INCONCLUSIVE_STATUSES: readonly unknown[] = [401, 407, 408, 409, 425, 429];
const RULE = `a list of at most ${REFUSALS_MAX} statuses from 400 to 499, except ${INCONCLUSIVE_STATUSES.join(', ')}, which say nothing about an earlier attempt`;

/** @throws InvalidRequestError */
export function refusalsOf(raw: unknown, field: string): readonly ProviderRefusal[] {
  if (!Array.isArray(raw) || raw.length > REFUSALS_MAX) throw wrongType(field, RULE, raw);
  return raw.map((entry: unknown, at) => {
    const isObject = typeof entry === 'object' && entry !== null;
    const status: unknown = isObject ? Reflect.get(entry, 'status') : entry;
    if (!isRefusing(status)) throw wrongType(field, RULE, raw);
    return isObject ? conditionOf(entry, status, `${field}[${at}]`) : status;
  });
}

function isRefusing(status: unknown): status is number {
  return (
    typeof status === 'number' &&
    /^4\d\d$/.test(String(status)) &&
    !INCONCLUSIVE_STATUSES.includes(status)
  );
}

function conditionOf(entry: object, status: number, field: string): ProviderRefusal {
  const raw = objectOf(entry, field, ['status', 'path', 'values', 'except']);
  const [list, another] = (['values', 'except'] as const).filter((name) => name in raw);
  if (list === undefined && !('path' in raw)) return { status };
  if (list === undefined || another !== undefined)
    throw new InvalidRequestError(`${field} must have either values or except`);
  const path = pointerOf(raw['path'], `${field}.path`);
  return { status, path, [list]: fieldValuesOf(raw[list], `${field}.${list}`) };
}
