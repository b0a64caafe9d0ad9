// The spans that a leader emits for a transaction: an anchor, one for each call attempt, and one
// for its end.
//
// A transaction can last for days, so no span stays open. The anchor is a zero-length span, built
// from stored data alone, which is the parent of all others. A leader that is killed loses its
// unsent spans, so each later leader that works on the transaction sends the anchor again.

import type { AppliedEntry } from '../../engine/commands/index.ts';
import type { EndedCall, TransactionObserver } from '../../engine/scheduler/index.ts';
import type { BranchCall } from '../../engine/targets/index.ts';
import {
  calledTargetOf,
  isFinal,
  redactedUrl,
  type SpanContext,
  type Transaction,
  transportOf,
} from '../../engine/transaction/index.ts';
import { newSpanId, readContext, traceparentOf } from './context.ts';
import type { Attributes, SpanDeps } from './span.ts';

/** How many resent anchors are remembered. Beyond this, an anchor may be sent once more. */
const RESENT_ANCHORS_MAX = 50_000;

interface Attempt {
  readonly context: SpanContext;
  readonly spanId: string;
  readonly link: SpanContext | undefined;
  readonly term: number | undefined;
}

export class TransactionSpans implements TransactionObserver {
  readonly #deps: SpanDeps;
  readonly #attempts = new WeakMap<BranchCall, Attempt>();
  readonly #resentAnchors = new Set<string>();

  constructor(deps: SpanDeps) {
    this.#deps = deps;
  }

  /**
   * Emits the anchor and end spans. Only the leader that executed a log entry gets its `changes`,
   * so no two nodes report the same end.
   */
  applied({ changes, term }: AppliedEntry): void {
    for (const { before, after } of changes) {
      if (after?.definition.trace?.anchor === undefined) continue;
      if (before === undefined) this.#emitAnchor(after);
      else if (isFinal(before)) continue;
      this.#resendAnchor(after, term);
      if (isFinal(after.state.status)) this.#emitEnd(after, after.definition.trace.context);
    }
  }

  /** Adds the trace context to the headers of a call, unless the client has put its own there. */
  withContext(call: BranchCall, transaction: Transaction): BranchCall {
    const { trace } = transaction.definition;
    if (trace === undefined) return call;
    const { context, anchor } = trace;
    const spanId = anchor === undefined ? context.spanId : newSpanId();
    const clientTraceparent = headerOf(call, 'traceparent');
    const traced =
      clientTraceparent === undefined
        ? { ...call, headers: headersWith(call, context, spanId) }
        : call;
    if (anchor !== undefined) {
      const term = this.#deps.leadership()?.term;
      this.#resendAnchor(transaction, term);
      this.#attempts.set(traced, { context, spanId, link: readContext(clientTraceparent), term });
    }
    return traced;
  }

  callEnded({ call, end, attempt, retryInMs }: EndedCall): void {
    const begun = this.#attempts.get(call);
    if (begun === undefined) return;
    const { context, spanId, link, term } = begun;
    // A failure that leads to a rollback is a normal result. One that must be retried is an error.
    const isError = end.kind === 'unknown' || (end.kind === 'failure' && retryInMs !== undefined);
    this.#deps.emit({
      // A workflow callback's op is chosen by the client, so a fixed span name is used instead.
      name: `assent.branch ${call.type === 'workflow' ? 'callback' : call.op}`,
      kind: 'CLIENT',
      traceId: context.traceId,
      spanId,
      parentId: context.spanId,
      link,
      error: isError ? (end.reason ?? end.kind) : undefined,
      startMs: this.#deps.clock.wallMs() - end.durationMs,
      durationMs: end.durationMs,
      attributes: {
        'assent.gid': call.gid,
        'assent.branch_id': call.branchId,
        'assent.attempt': attempt,
        'assent.result': end.kind,
        'assent.retry_in_ms': retryInMs && Math.round(retryInMs),
        'assent.term': term,
        'error.type': isError ? end.kind : undefined,
        ...destinationOf(call),
      },
    });
  }

  #resendAnchor(transaction: Transaction, term: number | undefined): void {
    const { trace } = transaction.definition;
    if (trace === undefined || trace.anchor?.term === term) return;
    if (this.#resentAnchors.has(trace.context.spanId)) return;
    if (this.#resentAnchors.size >= RESENT_ANCHORS_MAX) this.#resentAnchors.clear();
    this.#resentAnchors.add(trace.context.spanId);
    this.#emitAnchor(transaction);
  }

  #emitAnchor({ definition: { gid, type, trace } }: Transaction): void {
    if (trace?.anchor === undefined) return;
    const { traceId, spanId } = trace.context;
    const { parentId, startMs } = trace.anchor;
    this.#deps.emit({
      name: `assent.transaction ${type}`,
      kind: 'INTERNAL',
      traceId,
      spanId,
      parentId,
      startMs,
      durationMs: 0,
      attributes: { 'assent.gid': gid, 'assent.type': type },
    });
  }

  #emitEnd({ state }: Transaction, { traceId, spanId }: SpanContext): void {
    this.#resentAnchors.delete(spanId);
    this.#deps.emit({
      name: 'assent.end',
      kind: 'INTERNAL',
      traceId,
      spanId: newSpanId(),
      parentId: spanId,
      error: state.status === 'failed' ? 'the transaction has failed' : undefined,
      startMs: this.#deps.clock.wallMs(),
      durationMs: 0,
      attributes: {
        'assent.gid': state.gid,
        'assent.type': state.type,
        'assent.status': state.status,
        'assent.forced': state.forced !== undefined,
        'assent.duration_ms': state.updateTimeMs - state.createTimeMs,
      },
    });
  }
}

function headerOf({ headers }: BranchCall, name: string): string | undefined {
  return Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1];
}

function headersWith(
  call: BranchCall,
  context: SpanContext,
  spanId: string,
): BranchCall['headers'] {
  const traceparent = traceparentOf(context, spanId);
  return context.state === '' || headerOf(call, 'tracestate') !== undefined
    ? { traceparent, ...call.headers }
    : { traceparent, tracestate: context.state, ...call.headers };
}

const RPC_SYSTEMS = { http: undefined, grpc: 'grpc', 'json-rpc': 'jsonrpc' } as const;

function destinationOf({ protocol, url }: BranchCall): Attributes {
  return {
    'url.full': redactedUrl(url),
    'assent.target': calledTargetOf(protocol, url),
    'rpc.system.name': RPC_SYSTEMS[transportOf(protocol, url)],
  };
}
