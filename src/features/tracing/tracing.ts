// Wires up a node's tracing components, and gives them access to the replica. It is created only if
// an OTLP collector is configured, so that tracing costs nothing otherwise.

import { hostname } from 'node:os';
import type { Counter } from 'prom-client';
import { systemClock, systemRandom } from '../../base/system.ts';
import type { Coordinator } from '../../engine/operations/index.ts';
import { recordedTraceOf } from '../../engine/state/index.ts';
import type { TransactionTrace } from '../../engine/transaction/index.ts';
import type { FeatureDeps } from '../../server/admin/feature.ts';
import { readContext } from './context.ts';
import type { SpanDeps } from './span.ts';
import { SpanQueue } from './span-queue.ts';
import { TracedRequest } from './traced-request.ts';
import { TransactionSpans } from './transaction-spans.ts';

export class Tracing {
  readonly transactions: TransactionSpans;
  readonly #deps: FeatureDeps;
  readonly #spans: Counter<'outcome'>;
  readonly #spanDeps: SpanDeps;
  #queue: SpanQueue | undefined;

  constructor(deps: FeatureDeps, spans: Counter<'outcome'>) {
    this.#spans = spans;
    this.#deps = deps;
    this.#spanDeps = {
      clock: systemClock,
      random: systemRandom,
      settings: deps.settings,
      emit: (span) => this.#queue?.add(span),
      recordedTrace: (gid) => this.#recordedTrace(gid),
      leadership: () => deps.replica()?.raft.leadership(),
    };
    deps.logger.traceIdOf = (gid) => this.#recordedTrace(gid)?.context.traceId;
    this.transactions = new TransactionSpans(this.#spanDeps);
  }

  async start(): Promise<void> {
    const { settings, egress, logger, version, replica } = this.#deps;
    const { otlpCollector } = await import('./otlp.ts');
    const collector = otlpCollector(settings.started.tracing, egress, () => ({
      'service.name': 'assent',
      'service.version': version,
      'service.instance.id': replica()?.identity.nodeId.toString(),
      'assent.cluster_id': replica()?.identity.clusterId,
      'host.name': hostname(),
    }));
    for (const outcome of ['exported', 'dropped', 'rejected']) this.#spans.inc({ outcome }, 0);
    this.#queue = new SpanQueue(collector, {
      clock: systemClock,
      random: systemRandom,
      logger,
      count: (outcome, count) => this.#spans.inc({ outcome }, count),
    });
  }

  async stop(): Promise<void> {
    await this.#queue?.stop();
  }

  request(engine: Coordinator, header: (name: string) => unknown): TracedRequest {
    return new TracedRequest(
      engine,
      this.#spanDeps,
      readContext(header('traceparent'), header('tracestate')),
    );
  }

  #recordedTrace(gid: string): TransactionTrace | undefined {
    try {
      const state = this.#deps.replica()?.store.apply;
      return state && recordedTraceOf(state, gid);
    } catch {
      // The state is closed or damaged. Its other readers handle that, and no request may fail
      // because of a span.
      return undefined;
    }
  }
}
