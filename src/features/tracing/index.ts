// OpenTelemetry tracing of requests and transactions (docs/reference/tracing.md).

import { Counter } from 'prom-client';
import type { Feature, FeatureDeps } from '../../server/admin/feature.ts';
import { Tracing } from './tracing.ts';

export function tracing(deps: FeatureDeps): Feature {
  const spans = new Counter({
    name: 'assent_tracing_spans_total',
    help: 'Spans that were exported, dropped because the queue was full, or rejected by the collector.',
    labelNames: ['outcome'],
    registers: [deps.registry],
  });
  // Without a collector, no hooks are installed, so tracing adds nothing to the hot path.
  if (deps.settings.started.tracing.endpoint === '') return {};
  const tracer = new Tracing(deps, spans);
  return {
    observer: tracer.transactions,
    wrapRequest: (engine, header) => tracer.request(engine, header),
    start: () => tracer.start(),
    close: () => tracer.stop(),
  };
}
