// What a query knows beyond the transactions that it reads.

import type { IsThrottled } from '../descriptions/index.ts';
import type { LiveWork } from '../queues/index.ts';
import type { KeyLock, RestorePoint } from '../state/index.ts';
import type { TransactionWait } from '../targets/index.ts';

/** Why calls are held back. In the post-restore quarantine, the cluster calls no service. */
export type Hold =
  | { readonly kind: 'quarantine' | 'circuit_open' }
  | {
      readonly kind: 'paused';
      readonly by: string;
      readonly untilMs: number | undefined;
      /** The paused path prefix, or undefined if the whole target is paused. */
      readonly path?: string | undefined;
    };

export interface QueryContext {
  readonly nowMs: number;
  readonly isQuarantined: boolean;
  readonly holdOf: (target: string, path: string) => Hold | undefined;
  /** Whether a pause, an outage or the quarantine holds back calls to a target's path. */
  readonly isThrottled: IsThrottled;
  /** Whether an operator has limited the rate or the concurrency of a target or path. */
  readonly isLimited?: IsThrottled;
  /** The path prefixes for which an operator has set rules. */
  readonly prefixesOf?: (target: string) => readonly string[];
  /** The leader's queues in which the transaction's calls wait for a rate or concurrency limit. */
  readonly waits?: readonly TransactionWait[];
  /** Set if its callback or check-back waits in a queue for a worker. */
  readonly workerWait?: LiveWork | undefined;
  /** Who holds the transaction's concurrency key. */
  readonly lock?: KeyLock | undefined;
  /** During a quarantine, only this tells which transactions need a release of their own. */
  readonly restorePoint?: RestorePoint | undefined;
  /** The steps whose payments are on the list of problems. */
  readonly paymentProblemSteps?: readonly string[];
}
