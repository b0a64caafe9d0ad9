// What links a typed workflow to its parent, its children and its earlier runs, and the
// extra details of its branch rows (docs/reference/glossary.md, patterns/typed-workflows/journal.ts). All of
// this is stored as JSON, so property names never change.

import type { EndingCause } from './typed-workflows/ending-cause.ts';

/** A typed workflow's links to its parent and to its runs before a continue-as-new. */
export interface Lineage {
  /**
   * Counts the workflow's runs from 1, and is absent in the first. Continue-as-new starts the next.
   */
  readonly generation?: number | undefined;
  /** What `flow.now()` returns before the first result. Absent: the time of its creation. */
  readonly startMs?: number | undefined;
  readonly parent?: ParentLink | undefined;
  /**
   * This child workflow's function has returned. The child stays `prepared`, because its parent can
   * still roll back.
   */
  readonly hasReturned?: true | undefined;
  /** The workflow's parent was stopped by force. */
  readonly isOrphan?: true | undefined;
  /** This is the record of an earlier run of the workflow with that gid. */
  readonly runOf?: string | undefined;
  /** A pivot of an earlier run has succeeded. */
  readonly isPastPivot?: true | undefined;
}

interface ParentLink {
  /** The workflow that started this one, and the branch id of that step. */
  readonly gid: string;
  readonly branchId: string;
  /** The number of ancestors. */
  readonly depth: number;
  /** It is an independent item of a fan-out, so its failure ends no ancestor. Since cluster version 19. */
  readonly isIndependent?: true | undefined;
}

export type SignalCounts = readonly (readonly [name: string, count: number])[];

/** How the start of a workflow relates to a restore from a backup. */
export interface RestoredStart {
  /** The time of the restore point, at which the old cluster's data ends. */
  readonly originMs: number;
  /** The earliest time at which the old cluster can have started this run. Absent: it never did. */
  readonly reachedMs?: number | undefined;
  /** When an operator released the workflow, or the one that it began from, from quarantine. */
  readonly releasedMs?: number | undefined;
  /** After several restores, the start for each. `reachedMs` is then the earliest of them. */
  readonly each?: readonly RestoredStart[] | undefined;
}

/** Part of the definition of each run after the first. */
export interface Continuation {
  readonly generation: number;
  /**
   * The last signals that earlier runs consumed, to detect duplicates. Each is a hash of the name
   * or id, and a hash of the data. The field's name is fixed, because it is stored in JSON.
   */
  readonly takenSignals: readonly (readonly [identity: string, data: string])[];
}

/** The fields that few branch rows have. All but `hasSkippedWork` belong to typed workflows. */
export interface RowDetails {
  /** The barrier calls that a worker reported with the step's result (patterns/barrier-hints.ts). */
  readonly receipt?: string | undefined;
  /** The compensation has succeeded, but its barrier did not see the action's work. */
  readonly hasSkippedWork?: true | undefined;
  /**
   * The child workflow's gid, in a `child` row (the step that starts it) or a `join` row (which
   * stays open until the child has ended for good).
   */
  readonly child?: string | undefined;
  /**
   * How the child of a `child` row has ended. The worker's next checkpoint (its request that
   * records progress) turns this into the step's result.
   */
  readonly report?: ChildReport | undefined;
  /**
   * The child of a `join` row was notified: it must roll back, or its steps are final. The name is
   * fixed, because it is stored in JSON.
   */
  readonly isTold?: true | undefined;
  /** In a `child` row: no old cluster, up to this restore point, got to the end of the child. */
  readonly checkedForMs?: number | undefined;
  /** In a `join` row, how many children of the fan-out a rollback cancels at once. */
  readonly concurrency?: number | undefined;
  /**
   * The compensation is a cleanup: it has no step, and is sent as an action (`flow.onRollback`).
   */
  readonly isCleanup?: true | undefined;
  /** The row was carried over from an earlier run, so this run does not replay it. */
  readonly isInherited?: true | undefined;
  /**
   * An optional step has used up its attempts. If it has an idempotency key, it is still retried
   * until it has a result.
   */
  readonly isExhausted?: true | undefined;
  /** In a `result` row, what `flow.now()` returns after it. Absent: the time of the row. */
  readonly nowMs?: number | undefined;
  /** The hash of the id of a repeatable signal (one whose name can be sent many times). */
  readonly signalId?: string | undefined;
  /** The last exception of a step, a compensation or the function, and its attempt's number. */
  readonly exception?: (StackTrace & { readonly attempt: number }) | undefined;
  /** Set if the worker runs this row at a target service with a rate or concurrency limit. */
  readonly throttle?: Throttle | undefined;
  /** A pause rule holds the step back. `beforeGrant`: no worker was ever allowed to start it. */
  readonly paused?: 'beforeGrant' | 'beforeRetry' | undefined;
  /** The outcome that an operator or a provider has given a step. A checkpoint turns it into a result. */
  readonly resolution?: StepResolution | undefined;
  /** The timeout of its step, for the calls that the cluster makes. */
  readonly timeoutMs?: number | undefined;
  /** The step has no effect. Nodes before 0.22 keep this and the following, but ignore them. */
  readonly isReadOnly?: true | undefined;
  /** A response counts only with a receipt (patterns/receipt-rule.ts). */
  readonly requiresReceipt?: true | undefined;
  /** With `requiresReceipt`: the step calls its row's URL. A step in code only names a service there. */
  readonly isCall?: true | undefined;
  /** In a `join` row: the pivots of the child and of its descendants. */
  readonly pivot?: PivotState | undefined;
  /** In a `join` row: the pending ending that the child has been given. */
  readonly pendingCause?: EndingCause | undefined;
  /** The wait has timed out after a pivot, and the function has not handled that. */
  readonly isTimeoutUnhandled?: true | undefined;
  /** In a pivot's row or a `join` row: the function has committed after that pivot's success. In a timer's row: it came between such a pivot and its commit. */
  readonly isBeforeCommit?: true | undefined;
  /** The step has used up its attempts, and a pivot makes it go on. */
  readonly isPastMaxAttempts?: true | undefined;
  /** In a `join` row: what remains of a child that has failed, or has passed a pivot. */
  readonly effects?: readonly Effect[] | undefined;
  /** In a `join` row: the parent's SDK reads `catchable` in the child's failure. */
  readonly knowsEffects?: true | undefined;
  /** In a saga's pivot: the reason of the rollback that waits for its outcome. */
  readonly pendingRollback?: string | undefined;
  /** The signal's sender has checked it against its schema, so no worker may reject it. */
  readonly isValidated?: true | undefined;
  /** The wait has closed its repeatable signal. */
  readonly isClosing?: true | undefined;
  /** The signal's wait has taken it after losing a race, so the function has not read it. */
  readonly isUnread?: true | undefined;
  /** In the `child` row of a stalled slice: the items that it still runs. */
  readonly stragglers?: number | undefined;
  /** This and the following are in the callback's row. */
  readonly lostRuns?: LostRuns | undefined;
  /** The step's attempts that were lost with their worker, and do not count towards its maximum. */
  readonly excusedAttempts?: number | undefined;
}

/** The runs that a workflow has lost since its last progress. */
export interface LostRuns {
  readonly count: number;
  /** How long the last one is known to have lived. */
  readonly lastedMs: number;
  /** When the run began that replaced it. */
  readonly sinceMs: number;
  /** The last one was lost while it was isolated. */
  readonly isCulprit?: true;
}

/** `open`: a pivot may still succeed. `passed`: one has succeeded, or its outcome stays unknown. */
export type PivotState = 'open' | 'passed';

/** A step that has taken effect, or may have, and is not compensated. */
export interface Effect {
  readonly gid: string;
  /** Its name in a workflow, or else its branch id. `ALL_STEPS` includes those of descendants. */
  readonly step: string;
  readonly state: 'done' | 'in_doubt';
}

export const ALL_STEPS = '*';

export interface StepResolution {
  readonly status: 'succeed' | 'failed';
  /** The result, or the position of its payload. */
  readonly data: string | number;
  /** Who recorded it, and why. */
  readonly detail: string;
  /** No attempt was running when the outcome was recorded. */
  readonly isIdle?: boolean | undefined;
}

/**
 * A row's permit to call a rate- or concurrency-limited service, or its place in the queue for one.
 * With only `attemptCount` set, the row is in backoff and needs a permit later.
 */
export interface Throttle {
  /**
   * The row's attempt count when this was written. A further attempt ends its permit, or its wait.
   */
  readonly attemptCount?: number | undefined;
  /** The id of the worker's execution that has a permit for the row's next attempt. */
  readonly run?: string | undefined;
  /** Since when the row has been due. Its retry time is then only the time of the next poll. */
  readonly sinceMs?: number | undefined;
  /** The id of the queue in which the row waits. */
  readonly queue?: string | undefined;
  /** The workflow's queue position and when it got it. Only one of its waiting rows has this. */
  readonly ticket?: { readonly seq: number; readonly atMs: number } | undefined;
  /**
   * The number of slots that were reserved for the workflow when it was woken from the queue. Only
   * one of its waiting rows has this.
   */
  readonly invited?: number | undefined;
}

export interface StackTrace {
  /** One frame per line. */
  readonly stack?: string | undefined;
  /** The first frame of the application's code. */
  readonly thrownAt?: string | undefined;
}

/** The outcome of a child workflow, as recorded in its parent. */
export interface ChildReport {
  readonly status: 'succeed' | 'failed';
  readonly atMs: number;
  /** The position of its result, or of its failure, among the parent's payloads. */
  readonly payload?: number | undefined;
}

/** No step name contains this character, so ids made with it cannot collide with those of steps. */
export const GENERATION_SEPARATOR = '~';

/** The gid under which an earlier run stays on record, until its retention is over. */
export function gidOfRun(gid: string, generation: number): string {
  return `${gid}${GENERATION_SEPARATOR}${generation}`;
}

/**
 * Appends the generation, so that a branch barrier or a payment provider does not mistake the step
 * for a duplicate of the one with the same name in an earlier run.
 */
export function branchIdOf(name: string, generation = 1): string {
  return generation === 1 ? name : `${name}${GENERATION_SEPARATOR}${generation}`;
}

export function stepNameOf(branchId: string): string {
  const at = branchId.indexOf(GENERATION_SEPARATOR);
  return at < 0 ? branchId : branchId.slice(0, at);
}

/** The signals of a repeatable name are numbered, and so are its waits: `plan#1`, `plan#2`. */
export const SIGNAL_NUMBER_SEPARATOR = '#';
