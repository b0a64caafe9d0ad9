// The metrics that a node registers, without those of the process.

import { testApi } from '../unit/server/fakes.ts';

export interface MetricDefinition {
  readonly name: string;
  readonly type: string;
  readonly help: string;
  readonly labelNames: readonly string[];
}

/** Sorted by name. */
export function allMetrics(): readonly MetricDefinition[] {
  const { metrics } = testApi();
  const none = () => 0;
  metrics.observeGrpc({ requests: none, waiting: none, bytes: none, connections: none });
  // prom-client's types omit the label names, and call the type a number.
  const all = metrics.registry.getMetricsAsArray() as unknown as readonly MetricDefinition[];
  return all
    .filter(({ name }) => /^(?:dtm|assent)_/.test(name))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}
