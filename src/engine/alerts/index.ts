export type { Condition } from './conditions.ts';
export { AlertManager } from './manager.ts';
export type { AlertOutcome, AlertSender, AlertStats, AlertsConfig } from './types.ts';
