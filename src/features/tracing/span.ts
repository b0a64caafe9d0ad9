// A finished tracing span, and the dependencies of the code that makes spans. No span contains a
// payload, a header, a query string or text from a service.

import type { Clock, Random } from '../../base/ports.ts';
import type { SpanContext, TransactionTrace } from '../../engine/transaction/index.ts';
import type { LiveSettings } from '../../server/config/index.ts';

export type Attributes = Readonly<Record<string, string | number | boolean | undefined>>;

export interface Span {
  readonly name: string;
  readonly kind: 'INTERNAL' | 'SERVER' | 'CLIENT';
  readonly traceId: string;
  readonly spanId: string;
  readonly parentId: string | undefined;
  /** The start in wall-clock time. */
  readonly startMs: number;
  readonly durationMs: number;
  readonly attributes: Attributes;
  readonly link?: SpanContext | undefined;
  readonly error?: string | undefined;
}

export interface SpanDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly settings: LiveSettings;
  readonly emit: (span: Span) => void;
  /** Reads this node's applied state. Returns undefined for an unknown or unsampled transaction. */
  readonly recordedTrace: (gid: string) => TransactionTrace | undefined;
  readonly leadership: () =>
    | { readonly term: number; readonly leaderId: number | undefined; readonly isLeader: boolean }
    | undefined;
}
