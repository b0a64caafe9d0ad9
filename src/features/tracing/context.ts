// W3C Trace Context headers, and the sampling decision for a new transaction.

import { randomBytes } from 'node:crypto';
import type { SpanContext, TransactionTrace } from '../../engine/transaction/index.ts';
import type { Config } from '../../server/config/index.ts';

const TRACEPARENT =
  /^(?!ff)([\da-f]{2})-(?!0{32})([\da-f]{32})-(?!0{16})([\da-f]{16})-([\da-f]{2})(-[^,]*)?$/;
const STATE_MEMBER = /^[a-z\d][a-z\d_*/@-]{0,255}=[ -<>-~]{1,256}$/;
const STATE_LENGTH_MAX = 512;
const STATE_MEMBERS_MAX = 32;
const SAMPLED = 1;
/** The flags that version 00 knows: sampled, and random. */
const KNOWN_FLAGS = 3;

/** Returns undefined if the header is missing or malformed. */
export function readContext(traceparent: unknown, tracestate?: unknown): SpanContext | undefined {
  if (typeof traceparent !== 'string') return undefined;
  const [, version, traceId, spanId = '', flags = '', more] = TRACEPARENT.exec(traceparent) ?? [];
  if (traceId === undefined || (version === '00' && more !== undefined)) return undefined;
  const state = typeof tracestate === 'string' ? boundedState(tracestate) : '';
  return { traceId, spanId, flags: Number.parseInt(flags, 16) & KNOWN_FLAGS, state };
}

/**
 * Keeps the `tracestate` entries that are well-formed and fit the size limit, so that the result
 * can be sent over both HTTP and gRPC.
 */
function boundedState(text: string): string {
  let kept = '';
  for (const member of text.split(',', STATE_MEMBERS_MAX).map((one) => one.trim())) {
    const longer = kept === '' ? member : `${kept},${member}`;
    if (longer.length <= STATE_LENGTH_MAX && STATE_MEMBER.test(member)) kept = longer;
  }
  return kept;
}

export function traceparentOf({ traceId, flags }: SpanContext, spanId: string): string {
  return `00-${traceId}-${spanId}-0${flags}`;
}

export function isSampled(context: SpanContext | undefined): boolean {
  return ((context?.flags ?? 0) & SAMPLED) !== 0;
}

export function newSpanId(): string {
  return randomBytes(8).toString('hex');
}

/**
 * Returns the trace that is stored with a new transaction. Its `anchor` is the parent span of all
 * the transaction's other spans. Sampling uses `roll`, a random number in [0, 1), and not the trace
 * id, because a client can choose that. If the transaction is not sampled, the client's context is
 * still propagated to the services.
 */
export function traceFor(
  client: SpanContext | undefined,
  { followClients, sampleRatio }: Pick<Config['tracing'], 'followClients' | 'sampleRatio'>,
  { roll, startMs }: { readonly roll: number; readonly startMs: number },
): TransactionTrace | undefined {
  const isRecorded = client !== undefined && followClients ? isSampled(client) : roll < sampleRatio;
  if (!isRecorded) return client && { context: client, anchor: undefined };
  // Start a new trace if the client's span is not sampled: that parent would never be exported.
  const parent = isSampled(client) ? client : undefined;
  return {
    context: {
      traceId: parent?.traceId ?? randomBytes(16).toString('hex'),
      spanId: newSpanId(),
      flags: parent?.flags ?? SAMPLED,
      state: parent?.state ?? '',
    },
    anchor: { parentId: parent?.spanId, startMs, term: 0 },
  };
}
