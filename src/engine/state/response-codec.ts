// Encodes a service's response as the optional last fields of a stored call attempt or result: its
// HTTP status, and the values that later calls take from it.

import {
  type Attempt,
  type AttemptError,
  type CallWait,
  withEvidence,
} from '../transaction/index.ts';
import { flattenRecord, unflattenRecord } from './format.ts';
import { withParkingDecoded } from './wait-codec.ts';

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
  parkedFor?: CallWait,
];

/** Undefined if the attempt has none. It goes where versions before 0.22 do not read. */
export function packEvidence({ error, receipt, parkedFor }: Attempt): EvidenceFields | undefined {
  if (error === undefined) return receipt === undefined ? undefined : [receipt];
  const fields = [receipt ?? null, error.kind, error.delivery] as const;
  return parkedFor === undefined ? fields : [...fields, parkedFor];
}

export function withPackedEvidence<T extends Attempt>(bare: T, packed: unknown): T {
  if (packed === undefined || packed === null) return withParkingDecoded(bare, undefined);
  const [receipt, kind, delivery = 'indirect', parkedFor] = packed as EvidenceFields;
  const error = kind === undefined ? undefined : { kind, delivery };
  const attempt = withEvidence(bare, { error, receipt: receipt ?? undefined });
  return withParkingDecoded(attempt, parkedFor);
}
