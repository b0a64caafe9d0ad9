// The contract of the admin API: every /v1 endpoint, with its request and response schemas.
//
// The server validates requests and generates OpenAPI from them. The CLI imports only their types.

import type { z } from 'zod';
import { ACCESS_ENDPOINTS } from './access.ts';
import { AUDIT_ENDPOINTS } from './audit.ts';
import { CERTIFICATES_ENDPOINTS } from './certificates.ts';
import { CLUSTER_ENDPOINTS } from './cluster.ts';
import { CONCURRENCY_KEY_ENDPOINTS } from './concurrency-keys.ts';
import { DEBUGGING_ENDPOINTS } from './debugging.ts';
import { EGRESS_ENDPOINTS } from './egress.ts';
import { ERASURE_ENDPOINTS } from './erasure.ts';
import { JOB_ENDPOINTS } from './jobs.ts';
import { MEMBERSHIP_ENDPOINTS } from './membership.ts';
import { MIGRATION_ENDPOINTS } from './migration.ts';
import { OVERVIEW_ENDPOINTS } from './overview.ts';
import { PAUSE_ENDPOINTS } from './pauses.ts';
import { PROBLEM_ENDPOINTS } from './problems.ts';
import { QUEUE_ENDPOINTS } from './queues.ts';
import { RECOVERY_ENDPOINTS } from './recovery.ts';
import { REPAIR_ENDPOINTS } from './repairs.ts';
import { SCHEDULE_ENDPOINTS } from './schedules.ts';
import { SETTINGS_ENDPOINTS } from './settings.ts';
import { TARGET_ENDPOINTS } from './targets.ts';
import { TOPIC_ENDPOINTS } from './topics.ts';
import { TRANSACTION_ENDPOINTS } from './transactions.ts';
import { WEBHOOK_ENDPOINTS } from './webhooks.ts';

export type { LogLevel, LogModule } from './debugging.ts';
export { DEV_ENDPOINTS } from './dev.ts';
export type { Endpoint, Permission } from './endpoint.ts';
export { PAYMENT_ROUTES } from './payment-protocol.ts';
export { QUEUE_ROUTES } from './queue-protocol.ts';
export { WORKFLOW_SCHEMAS } from './workflow-fields.ts';
export { WORKFLOW_ROUTES, WORKFLOW_VIEW } from './workflows.ts';

export const ENDPOINTS = {
  ...ACCESS_ENDPOINTS,
  ...AUDIT_ENDPOINTS,
  ...CLUSTER_ENDPOINTS,
  ...MEMBERSHIP_ENDPOINTS,
  ...TRANSACTION_ENDPOINTS,
  ...OVERVIEW_ENDPOINTS,
  ...PROBLEM_ENDPOINTS,
  ...TOPIC_ENDPOINTS,
  ...WEBHOOK_ENDPOINTS,
  ...RECOVERY_ENDPOINTS,
  ...EGRESS_ENDPOINTS,
  ...CERTIFICATES_ENDPOINTS,
  ...DEBUGGING_ENDPOINTS,
  ...JOB_ENDPOINTS,
  ...PAUSE_ENDPOINTS,
  ...SCHEDULE_ENDPOINTS,
  ...MIGRATION_ENDPOINTS,
  ...REPAIR_ENDPOINTS,
  ...SETTINGS_ENDPOINTS,
  ...TARGET_ENDPOINTS,
  ...CONCURRENCY_KEY_ENDPOINTS,
  ...QUEUE_ENDPOINTS,
  ...ERASURE_ENDPOINTS,
} as const;

/**
 * The path prefix of each optional feature. Its endpoints need no handler if the feature is removed
 * from features/index.ts.
 */
export const FEATURE_PATHS = {
  archive: '/v1/backup/status',
  erasure: '/v1/erasures',
  jobs: '/v1/jobs',
  migration: '/v1/migration',
  schedules: '/v1/schedules',
  webhooks: '/v1/webhooks',
};

export type EndpointName = keyof typeof ENDPOINTS;
export type StreamName = {
  [N in EndpointName]: (typeof ENDPOINTS)[N] extends { stream: string } ? N : never;
}[EndpointName];
/** An endpoint's input as a client sends it. */
export type InputOf<N extends EndpointName> = z.input<(typeof ENDPOINTS)[N]['input']>;
/** An endpoint's input after validation, with defaults applied. */
export type CheckedInputOf<N extends EndpointName> = z.output<(typeof ENDPOINTS)[N]['input']>;
export type ResponseOf<N extends EndpointName> = DeepReadonly<
  z.output<(typeof ENDPOINTS)[N]['response']>
>;

export type DeepReadonly<T> = T extends object
  ? { readonly [K in keyof T]: DeepReadonly<T[K]> }
  : T;
export { leaderLoad } from './cluster.ts';
