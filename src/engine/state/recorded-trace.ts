// Finds the trace of a transaction. Every request calls this while tracing is on, so a transaction
// that is not recorded is not decoded.

import type { TransactionTrace } from '../transaction/index.ts';
import { historyRecordOf } from './history.ts';
import { definitionKey, gidProblem } from './keyspace.ts';
import { DEFINITION_FIELDS, decodeDefinition } from './record-codec.ts';
import type { MutableState } from './types.ts';

/** After the version, a msgpack array of 16 or more fields has a marker and a two-byte length. */
const FIELD_COUNT_AT = 3;

/** Undefined: the transaction is unknown, or not recorded. */
export function recordedTraceOf(
  state: Pick<MutableState, 'get'>,
  gid: string,
): TransactionTrace | undefined {
  if (gidProblem(gid) !== undefined) return undefined;
  const bytes = state.get(definitionKey(gid)) ?? historyRecordOf(state, gid)?.definition;
  if (bytes === undefined || (bytes[FIELD_COUNT_AT] ?? 0) < DEFINITION_FIELDS + 2) return undefined;
  // The head of a large transaction has another version, but the same fields.
  return decodeDefinition(bytes, bytes[0]).trace;
}
