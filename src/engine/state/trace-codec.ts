// Encodes a transaction's OpenTelemetry trace as the trailing fields of a command or a transaction
// definition. There is no field without a trace context, and one if the context is only propagated.
// A sampled transaction has a second for its anchor, the parent span of all its other spans.

import type { TransactionTrace } from '../transaction/index.ts';
import { nilToUndefined } from './format.ts';

export function packTrace({ context, anchor }: TransactionTrace): readonly unknown[] {
  const first = [context.traceId, context.spanId, context.flags, context.state];
  return anchor === undefined ? [first] : [first, [anchor.parentId, anchor.startMs, anchor.term]];
}

type TraceFields = [
  readonly [string, string, number, string],
  (readonly [string | null, number, number])?,
];

/** Adds the trace that begins at the position `from`, if there is one. */
export function withTrace<T extends { readonly trace?: TransactionTrace }>(
  bare: T,
  fields: readonly unknown[],
  from: number,
): T {
  if (fields.length <= from) return bare;
  const [[traceId, spanId, flags, state], anchor] = fields.slice(from) as TraceFields;
  const trace: TransactionTrace = {
    context: { traceId, spanId, flags, state },
    anchor: anchor && { parentId: nilToUndefined(anchor[0]), startMs: anchor[1], term: anchor[2] },
  };
  return { trace, ...bare };
}
