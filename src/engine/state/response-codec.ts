// Encodes a service's response as the optional last fields of a stored call attempt or result: its
// HTTP status, and the values that later calls take from it.

import { type Attempt, type AttemptError, withEvidence } from '../transaction/index.ts';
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

type EvidenceFields = readonly [
  receipt: string | null,
  kind?: string,
  delivery?: AttemptError['delivery'],
];

/** Undefined if the attempt has none. It goes where versions before 0.22 do not read. */
export function packEvidence({ error, receipt }: Attempt): EvidenceFields | undefined {
  if (error !== undefined) return [receipt ?? null, error.kind, error.delivery];
  return receipt === undefined ? undefined : [receipt];
}

export function withPackedEvidence<T extends Attempt>(bare: T, packed: unknown): T {
  if (packed === undefined || packed === null) return bare;
  const [receipt, kind, delivery = 'indirect'] = packed as EvidenceFields;
  const error = kind === undefined ? undefined : { kind, delivery };
  return withEvidence(bare, { error, receipt: receipt ?? undefined });
}
