// A collector that is reached by OTLP over HTTP. This file is loaded only if tracing is on.
//
// OpenTelemetry's library encodes the spans. The request is our own, so that it obeys the egress
// policy and can be ended at a stop.

import { type HrTime, SpanKind, SpanStatusCode, TraceFlags } from '@opentelemetry/api';
import { JsonTraceSerializer, ProtobufTraceSerializer } from '@opentelemetry/otlp-transformer';
import { type Resource, resourceFromAttributes } from '@opentelemetry/resources';
import { type Config, readPairs } from '../../server/config/index.ts';
import { type Egress, guardedRequest } from '../../server/egress/index.ts';
import type { Attributes, Span } from './span.ts';
import type { Collector } from './span-queue.ts';

const ANSWER_BYTES_MAX = 64 * 1_024;
const TEXT_LENGTH_MAX = 512;
/** As the specification of OTLP lists them. */
const RETRYABLE: ReadonlySet<number> = new Set([429, 502, 503, 504]);
const SCOPE = { name: 'assent' };
const FORMS = {
  'http/protobuf': { serializer: ProtobufTraceSerializer, type: 'application/x-protobuf' },
  'http/json': { serializer: JsonTraceSerializer, type: 'application/json' },
} as const;

type Serializer = typeof JsonTraceSerializer;
type ReadableSpan = Parameters<Serializer['serializeRequest']>[0][number];

/** `self`: what this node says of itself, unless the settings say otherwise. */
export function otlpCollector(
  config: Config['tracing'],
  egress: Egress,
  self: () => Attributes,
): Collector {
  const url = new URL(config.endpoint);
  const { serializer, type } = FORMS[config.protocol];
  const headers = { ...readPairs(config.headers), 'content-type': type };
  const attributes = readPairs(config.resourceAttributes);
  const closed = new AbortController();
  return {
    close: async () => closed.abort(),
    send: async (spans) => {
      try {
        const resource = resourceFromAttributes({ ...self(), ...attributes });
        const { status, body } = await guardedRequest(egress, url, {
          method: 'POST',
          headers,
          body: serializer.serializeRequest(spans.map((span) => readable(span, resource))),
          bytesMax: ANSWER_BYTES_MAX,
          isBodyOptional: true,
          signal: closed.signal,
        });
        if (status < 300) return { kind: 'taken', rejectedCount: rejectedIn(body, serializer) };
        return {
          kind: RETRYABLE.has(status) ? 'unavailable' : 'refused',
          reason: `status ${status}`,
        };
      } catch (error) {
        return { kind: 'unavailable', reason: String(error) };
      }
    },
  };
}

function rejectedIn(answer: Uint8Array, serializer: Serializer): number {
  try {
    const count = Number(serializer.deserializeResponse(answer).partialSuccess?.rejectedSpans);
    return Number.isSafeInteger(count) ? Math.max(0, count) : 0;
  } catch {
    // Some collectors answer with a plain word.
    return 0;
  }
}

function readable(span: Span, resource: Resource): ReadableSpan {
  const { traceId, parentId, link, error } = span;
  const contextOf = (spanId: string) => ({ traceId, spanId, traceFlags: TraceFlags.SAMPLED });
  return {
    name: span.name,
    kind: SpanKind[span.kind],
    spanContext: () => contextOf(span.spanId),
    startTime: hrTime(span.startMs),
    endTime: hrTime(span.startMs + span.durationMs),
    duration: hrTime(span.durationMs),
    status:
      error === undefined
        ? { code: SpanStatusCode.UNSET }
        : { code: SpanStatusCode.ERROR, message: bounded(error) },
    attributes: givenOf(span.attributes),
    links:
      link === undefined
        ? []
        : [{ context: { traceId: link.traceId, spanId: link.spanId, traceFlags: link.flags } }],
    events: [],
    ended: true,
    resource,
    instrumentationScope: SCOPE,
    droppedAttributesCount: 0,
    droppedEventsCount: 0,
    droppedLinksCount: 0,
    ...(parentId === undefined ? {} : { parentSpanContext: contextOf(parentId) }),
  };
}

function givenOf(attributes: Attributes): Attributes {
  const given: Record<string, Attributes[string]> = {};
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== undefined) given[name] = typeof value === 'string' ? bounded(value) : value;
  }
  return given;
}

/** Half a character would make a collector refuse the whole batch. */
function bounded(text: string): string {
  return text.slice(0, TEXT_LENGTH_MAX).replace(/\p{Surrogate}/gu, '?');
}

function hrTime(timeMs: number): HrTime {
  return [Math.floor(timeMs / 1_000), Math.floor((timeMs % 1_000) * 1_000_000)];
}
