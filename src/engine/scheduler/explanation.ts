// The scheduler's status, overall and for one transaction, for operators and metrics.

import type { Run } from './run.ts';

export interface SchedulerStats {
  readonly leading: boolean;
  readonly term: number;
  readonly runningCount: number;
  readonly inflightCallCount: number;
  readonly leaseWaitingCount: number;
  readonly loadingCount: number;
  readonly readyCount: number;
  readonly resumingCount: number;
  readonly takingOver: boolean;
  readonly dueEntryCount: number;
  readonly dueHorizonMs: number;
  readonly memoryBytes: number;
}

export type Explanation =
  | { readonly kind: 'notLeading' }
  /** The transaction is queued, or is being read from the state. */
  | { readonly kind: 'queued' }
  /** Nothing is in progress. Without `wakeAtMs`, the transaction wakes at its due time. */
  | { readonly kind: 'resting'; readonly wakeAtMs: number | undefined }
  | {
      readonly kind: 'running';
      readonly waitingFor: string;
      readonly wakeAtMs: number | undefined;
      readonly lease: boolean;
      /** Rows with a call in flight or in its target's queue. */
      readonly inflight: readonly number[];
      /** Rows whose results are not committed yet. */
      readonly held: readonly number[];
      /** Targets whose queue or circuit refused a call, and when they are tried again. */
      readonly deferred: readonly { readonly target: string; readonly untilMs: number }[];
      readonly proposing: boolean;
    };

export function explainRun(run: Run, lease: boolean): Explanation {
  return {
    kind: 'running',
    waitingFor: run.waitingFor,
    wakeAtMs: run.wakeAtMs,
    lease,
    inflight: [...run.inflight].sort((a, b) => a - b),
    held: [...run.held.keys()].sort((a, b) => a - b),
    deferred: [...(run.deferred ?? [])].map(([target, untilMs]) => ({ target, untilMs })),
    proposing: run.outstanding !== undefined,
  };
}
