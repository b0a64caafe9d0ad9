// The features of a node, one line each. Only server/node imports this list.
// They start in the alphabetical order of their names, and none imports another.

export { archive } from './archive/index.ts';
export { concurrencyMetrics } from './concurrency-metrics/index.ts';
export { discovery } from './discovery/index.ts';
export { erasure } from './erasure/index.ts';
export { jobs } from './jobs/index.ts';
export { migration } from './migration/index.ts';
export { queueMetrics } from './queue-metrics/index.ts';
export { schedules } from './schedules/index.ts';
export { tracing } from './tracing/index.ts';
export { webhooks } from './webhooks/index.ts';
