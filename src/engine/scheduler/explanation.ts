// The scheduler's status, overall and for one transaction, for operators and metrics.

import type { Run } from './run.ts';

export interface SchedulerStats {
  readonly leading: boolean;
  readonly term: number;
  readonly runningCount: number;
  readonly inflightCallCount: number;
  /** Transactions whose calls wait for the dispatch lease (docs/reference/glossary.md). */
  readonly leaseWaitingCount: number;
  readonly loadingCount: number;
  readonly readyCount: number;
  /** Unfinished transactions that a new leader is resuming (takeover.ts). */
  readonly resumingCount: number;
  readonly takingOver: boolean;
  /** The size of the in-memory window of upcoming due times. It extends to `dueHorizonMs`. */
  readonly dueEntryCount: number;
  readonly dueHorizonMs: number;
  readonly memoryBytes: number;
}

export type Explanation =
  | { readonly kind: 'notLeading' }
  /** The transaction is queued, or is being read from the state. */
  | { readonly kind: 'queued' }
  /** Nothing is in progress. Without `wakeAtMs`, the transaction wakes at its due time. */
  | { readonly kind: 'idle'; readonly wakeAtMs: number | undefined }
  | {
      readonly kind: 'running';
      readonly waitingFor: string;
      readonly wakeAtMs: number | undefined;
      /** Whether this node holds the dispatch lease. */
      readonly lease: boolean;
      /** Branch rows whose call is in flight or queued. */
      readonly inflight: readonly number[];
      /** Branch rows whose results are not yet committed to the Raft log. */
      readonly uncommittedResults: readonly number[];
      /** Services for which this node had no room for a call, and when to try them again. */
      readonly deferred: readonly { readonly target: string; readonly untilMs: number }[];
      readonly proposing: boolean;
    };

/** A `Run` is a transaction that the leader is working on. */
export function explainRun(run: Run, lease: boolean): Explanation {
  return {
    kind: 'running',
    waitingFor: run.waitingFor,
    wakeAtMs: run.wakeAtMs,
    lease,
    inflight: [...run.inflight].sort((a, b) => a - b),
    uncommittedResults: [...run.uncommittedResults.keys()].sort((a, b) => a - b),
    deferred: [...(run.deferred ?? [])].map(([target, untilMs]) => ({ target, untilMs })),
    proposing: run.outstanding !== undefined,
  };
}
