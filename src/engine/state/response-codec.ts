// Encodes a service's response as the optional last fields of a stored call attempt or result: its
// HTTP status, and the values that later calls take from it.

import type { Attempt } from '../transaction/index.ts';
import { flattenRecord, unflattenRecord } from './format.ts';

type ResponseFields = readonly [(number | null)?, (readonly string[] | null)?];

export function hasResponseFields({ status, values }: Attempt): boolean {
  return status !== undefined || values !== undefined;
}

export function packResponse({ status, values }: Attempt): readonly unknown[] {
  return [status, values && flattenRecord(values)];
}

/** Adds the fields that begin at the position `from`, if there are any. */
export function withResponse<T extends Attempt>(
  bare: T,
  fields: readonly unknown[],
  from: number,
): T {
  if (fields.length <= from) return bare;
  const [status = null, values = null] = fields.slice(from) as unknown as ResponseFields;
  const withStatus = status === null ? bare : { status, ...bare };
  return values === null ? withStatus : { values: unflattenRecord(values), ...withStatus };
}
