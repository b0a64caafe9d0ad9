// Reads a call's outcome from the JSON body of an external provider's response, such as a payment
// API's. Pure.
//
// The cluster applies the same rules when it repeats a call
// (src/engine/transaction/outcome-rule.ts).

import type { ProviderRefusal } from '../../transactions/idempotency.ts';
import type { FieldRule } from '../../transactions/outcome-rule.ts';

const VERDICTS = ['success', 'failure', 'ongoing'] as const;

export function matchesRefusal(refusal: ProviderRefusal, status: number, body: string): boolean {
  if (typeof refusal === 'number') return refusal === status;
  if (refusal.status !== status) return false;
  if (!('path' in refusal)) return true;
  const value = valueAt(body, refusal.path);
  if ('values' in refusal) return refusal.values.some((one) => one === value);
  const isScalar =
    typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean';
  return isScalar && refusal.except.every((one) => String(one) !== String(value));
}

export function verdictByField(
  field: FieldRule,
  body: string,
): (typeof VERDICTS)[number] | undefined {
  const value = valueAt(body, field.path);
  return VERDICTS.find((verdict) => field[verdict]?.some((listed) => listed === value));
}

function valueAt(json: string, pointer: string): unknown {
  try {
    return pointer.split('/').slice(1).reduce(childOf, JSON.parse(json.trim()));
  } catch {
    return undefined;
  }
}

function childOf(parent: unknown, token: string): unknown {
  const key = token.replaceAll('~1', '/').replaceAll('~0', '~');
  const isThere =
    typeof parent === 'object' && Object.prototype.propertyIsEnumerable.call(parent ?? {}, key);
  return isThere ? Reflect.get(parent ?? {}, key) : undefined;
}
