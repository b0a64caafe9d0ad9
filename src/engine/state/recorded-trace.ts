// Finds the trace context of a sampled transaction. Every request calls this while tracing is on,
// so it avoids decoding unsampled ones: only a sampled one stores both trace fields.

import type { TransactionTrace } from '../transaction/index.ts';
import { historyRecordOf } from './history.ts';
import { definitionKey, gidProblem } from './keyspace.ts';
import { DEFINITION_FIELDS, decodeDefinition } from './record-codec.ts';
import type { MutableState } from './types.ts';

/**
 * The offset of the field count's low byte: after the format version, a msgpack array of 16 or more
 * fields has a marker byte and a two-byte length.
 */
const FIELD_COUNT_AT = 3;

/** Undefined if the transaction is unknown, or not sampled. */
export function recordedTraceOf(
  state: Pick<MutableState, 'get'>,
  gid: string,
): TransactionTrace | undefined {
  if (gidProblem(gid) !== undefined) return undefined;
  const bytes = state.get(definitionKey(gid)) ?? historyRecordOf(state, gid)?.definition;
  if (bytes === undefined || (bytes[FIELD_COUNT_AT] ?? 0) < DEFINITION_FIELDS + 2) return undefined;
  // A large transaction's header record has another format version, but the same fields.
  return decodeDefinition(bytes, bytes[0]).trace;
}
