// The metrics of queues. Only the leader has series.

import { Gauge } from 'prom-client';
import type { LiveQueue } from '../../engine/queues/index.ts';
import type { Feature, FeatureDeps } from '../../server/admin/feature.ts';

/** Clients choose the names, so only the queues with the longest waits have series. */
const QUEUES_MAX = 50;

export function queueMetrics({ registry, replica }: FeatureDeps): Feature {
  const gauge = (name: string, help: string, measure: (queue: LiveQueue) => number): Gauge =>
    new Gauge({
      name,
      help,
      labelNames: ['queue'],
      registers: [registry],
      collect(): void {
        this.reset();
        for (const queue of replica()?.queues.liveHere().slice(0, QUEUES_MAX) ?? [])
          this.set({ queue: queue.name }, measure(queue));
      },
    });
  gauge('assent_queue_workers', 'Workers that poll a queue.', ({ workerCount }) => workerCount);
  gauge(
    'assent_queue_backlog',
    'Due workflows and check-backs of a queue that no worker has taken yet.',
    ({ backlog }) => backlog,
  );
  gauge(
    'assent_queue_oldest_wait_seconds',
    'How long the oldest item in the backlog of a queue has been due.',
    ({ oldestWaitMs }) => oldestWaitMs / 1000,
  );
  return {};
}
