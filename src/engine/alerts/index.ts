// The door of the alerts.
export { AlertDesk } from './desk.ts';
export type { AlertOutcome, AlertSender, AlertStats, AlertsConfig } from './types.ts';
