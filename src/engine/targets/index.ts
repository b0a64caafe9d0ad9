export { isOverload } from './adaptive-limit.ts';
export { type BacklogConfig, TargetBacklog } from './backlog.ts';
export type * from './caller-port.ts';
export { EGRESS_REFUSAL, NOT_SENT } from './caller-port.ts';
export type { CallWait, LiveTarget, TransactionWait } from './live.ts';
export type { Route } from './queue.ts';
export { type TargetStats, Targets } from './targets.ts';
export { TargetThrottle, type ThrottleConfig } from './throttle.ts';
export { findTarget, HEALTHS, limitWords, viewOfTarget } from './view.ts';
