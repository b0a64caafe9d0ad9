// Whether the transaction that a coordinator has on record is the one that was sent to it. `query`
// shows a transaction under the same names that a request gives it. Pure.
//
// Source: docs/protocol.md §1.3 (what is sent), §1.5 (what is shown). A field that is absent, empty, zero or
// false says nothing, as in src/engine/machine/resubmit.ts.

import { isJsonObject } from '../transaction-record.ts';

type JsonObject = Readonly<Record<string, unknown>>;

/**
 * `unclear`: the record does not show it. dtm on SQL stores keeps neither steps nor payloads, and Assent
 * leaves out what is too long for an answer.
 */
export type Comparison =
  | { readonly kind: 'same' | 'unclear' }
  | { readonly kind: 'different'; readonly field: string };

const LISTS = ['steps', 'payloads'] as const;

function saysNothing(value: unknown): boolean {
  if (value === undefined || value === null || value === '' || value === 0) return true;
  if (value === false) return true;
  return typeof value === 'object' && Object.keys(value).length === 0;
}

/** An empty compensation may be shown or left out; the order of keys says nothing. */
function normal(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(normal);
  if (!isJsonObject(value)) return value;
  return Object.entries(value)
    .filter(([, field]) => !saysNothing(field))
    .sort(([left], [right]) => (left < right ? -1 : 1));
}

function areEqual(left: unknown, right: unknown): boolean {
  return JSON.stringify(normal(left)) === JSON.stringify(normal(right));
}

/** Only the work counts. A repeat may have other headers or options, and is still the same payment. */
export function compareTransaction(sent: JsonObject, shown: JsonObject): Comparison {
  if (sent['trans_type'] !== shown['trans_type']) return { kind: 'different', field: 'type' };
  let kind: 'same' | 'unclear' = 'same';
  for (const field of LISTS) {
    if (saysNothing(sent[field])) continue;
    if (shown[field] === undefined) kind = 'unclear';
    else if (!areEqual(sent[field], shown[field])) return { kind: 'different', field };
  }
  return { kind };
}
