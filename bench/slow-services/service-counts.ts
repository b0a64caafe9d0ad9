// What the service's process and the scenarios both know.

/** Above it, the service collapses. */
export const CONCURRENCY_MAX = 50;

/** The gids of the account that is over its quota begin with this. */
export const OVER_QUOTA = 'over-quota';

/** Since the service's start. */
export interface ServiceCounts {
  readonly callCount: number;
  readonly successCount: number;
  readonly runningMax: number;
}
