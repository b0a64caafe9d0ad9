export { commitDelayShareAt } from './commit-delay.ts';
export { DEFAULT_SCHEDULER_CONFIG, type SchedulerConfig } from './config.ts';
export { combineObservers, type EndedCall, type TransactionObserver } from './observer.ts';
export type { ProposeOutcome, TransactionSource } from './ports.ts';
export { Retention, type RetentionDeps } from './retention.ts';
export { Scheduler } from './scheduler.ts';
export { StateTransactionSource } from './state-source.ts';
