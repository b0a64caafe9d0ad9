// A span that has ended, and what those who make spans need. No span has a payload, a header, a
// query or the words of a service.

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
  /** By the wall clock. */
  readonly startMs: number;
  readonly durationMs: number;
  readonly attributes: Attributes;
  readonly link?: SpanContext | undefined;
  readonly error?: string | undefined;
}

export interface SpanPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly settings: LiveSettings;
  readonly emit: (span: Span) => void;
  /** By the applied state of this node. Undefined: the transaction is unknown, or not recorded. */
  readonly recordedTrace: (gid: string) => TransactionTrace | undefined;
  readonly leadership: () =>
    | { readonly term: number; readonly leaderId: number | undefined; readonly isLeader: boolean }
    | undefined;
}
