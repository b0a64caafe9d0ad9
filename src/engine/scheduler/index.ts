// The door of the scheduler.
export { DEFAULT_SCHEDULER_CONFIG, type SchedulerConfig } from './config.ts';
export type { EndedCall, ProposeOutcome, SchedulerPorts, TransactionSource } from './ports.ts';
export { Scheduler } from './scheduler.ts';
export { StateTransactionSource } from './state-source.ts';
