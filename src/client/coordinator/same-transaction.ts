// Checks whether a request describes the transaction that the coordinator has stored under its gid.
// Both use the same field names. Pure.
//
// Source: docs/internals/protocol.md §1.3, §1.5. An absent, empty, zero or false field is unspecified, as in
// src/engine/execution/resubmit.ts.

import { isJsonObject, type JsonObject } from '../core/realms.ts';

/**
 * `unclear`: the record is incomplete. dtm's SQL stores keep neither steps nor payloads, and Assent
 * omits very large values.
 */
export type Comparison =
  | { readonly kind: 'same' | 'unclear' }
  | { readonly kind: 'different'; readonly field: string };

const LISTS = ['steps', 'payloads'] as const;

function isUnspecified(value: unknown): boolean {
  if (value === undefined || value === null || value === '' || value === 0) return true;
  if (value === false) return true;
  return typeof value === 'object' && Object.keys(value).length === 0;
}

/**
 * The fields of a step that are compared, the same as on the server. In the stored transaction, the
 * inputs are JSON text.
 */
const COMPARED_FIELDS: ReadonlySet<string> = new Set([
  'action',
  'compensate',
  'inputs',
  'compensate_inputs',
]);

function comparedFieldsOf(step: unknown): unknown {
  if (!isJsonObject(step)) return step;
  const comparedEntries = Object.entries(step)
    .filter(([key]) => COMPARED_FIELDS.has(key))
    .map(([key, value]) => {
      if (!key.endsWith('inputs')) return [key, value];
      const inputs: unknown = typeof value === 'string' ? JSON.parse(value) : value;
      return [key, Object.entries(inputs ?? {}).sort(([left], [right]) => (left < right ? -1 : 1))];
    });
  return Object.fromEntries(comparedEntries);
}

/** Ignores key order, and whether an empty compensation is present. */
function normalized(value: unknown): unknown {
  if (Array.isArray(value)) return value.map((item) => normalized(comparedFieldsOf(item)));
  if (!isJsonObject(value)) return value;
  return Object.entries(value)
    .filter(([, field]) => !isUnspecified(field))
    .sort(([left], [right]) => (left < right ? -1 : 1));
}

function areEqual(left: unknown, right: unknown): boolean {
  return JSON.stringify(normalized(left)) === JSON.stringify(normalized(right));
}

/**
 * Compares only the type, the steps and the payloads. A retry may have other headers or options.
 */
export function compareTransaction(sent: JsonObject, stored: JsonObject): Comparison {
  if (sent['trans_type'] !== stored['trans_type']) return { kind: 'different', field: 'type' };
  let kind: 'same' | 'unclear' = 'same';
  for (const field of LISTS) {
    if (isUnspecified(sent[field])) continue;
    if (stored[field] === undefined) kind = 'unclear';
    else if (!areEqual(sent[field], stored[field])) return { kind: 'different', field };
  }
  return { kind };
}
