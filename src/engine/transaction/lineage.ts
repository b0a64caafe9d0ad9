// What links a durable workflow to its parent, its children and its earlier runs, and what else its
// rows record. All of it is stored as JSON, so keys never change. It requires cluster version 13.

export interface Lineage {
  /**
   * Counts the workflow's runs from 1, and is absent in the first. Continue-as-new starts the next.
   */
  readonly generation?: number | undefined;
  /** What `flow.now()` returns before the first result. Absent: the time of its creation. */
  readonly startMs?: number | undefined;
  /**
   * The workflow that started this one, the branch id of that step, and the number of ancestors.
   */
  readonly parent?:
    | { readonly gid: string; readonly branchId: string; readonly depth: number }
    | undefined;
  /**
   * A child's function has returned. It stays `prepared`, because its parent can still roll back.
   */
  readonly hasReturned?: true | undefined;
  /** The workflow's parent was stopped by force. */
  readonly isOrphan?: true | undefined;
  /** This is the record of an earlier run of the workflow with that gid. */
  readonly runOf?: string | undefined;
  /**
   * Set if the workflow began after a restore, as a child or a later run of a workflow from the old
   * cluster. Also set if it was released while cluster time was behind the clocks.
   */
  readonly restored?: RestoredStart | undefined;
}

export interface RestoredStart {
  /** The `timeMs` of the origin. */
  readonly originMs: number;
  /**
   * The earliest time at which the old cluster can have reached this start. Absent: it never did.
   */
  readonly reachedMs?: number | undefined;
  readonly releasedMs?: number | undefined;
}

/** Part of the definition of each run after the first. */
export interface Continuation {
  readonly generation: number;
  /**
   * The last signals that earlier runs have taken: a hash of the name or id, and one of the data.
   */
  readonly takenSignals: readonly (readonly [identity: string, data: string])[];
}

export interface RowDetails {
  /** The child's gid, in a `child` or `join` row. */
  readonly child?: string | undefined;
  /** How the child of a `child` row has ended. A checkpoint turns this into a result. */
  readonly report?: ChildReport | undefined;
  /** The child of a `join` row was notified: it must roll back, or its steps are final. */
  readonly isTold?: true | undefined;
  /** In a `join` row, how many children of the fan-out a rollback cancels at once. */
  readonly concurrency?: number | undefined;
  /**
   * The compensation is a cleanup: it has no step, and is sent as an action (`flow.onRollback`).
   */
  readonly isCleanup?: true | undefined;
  /** The row comes from an earlier run, and is not part of the journal. */
  readonly isInherited?: true | undefined;
  /** An optional step has used up its attempts. With a key, it is retried until it has a result. */
  readonly isExhausted?: true | undefined;
  /** In a `result` row, what `flow.now()` returns after it. Absent: the time of the row. */
  readonly nowMs?: number | undefined;
  /** The hash of a repeatable signal's id. */
  readonly signalId?: string | undefined;
  /** The last exception of a step, a compensation or the function, and its attempt's number. */
  readonly exception?: (StackTrace & { readonly attempt: number }) | undefined;
  /** The permit or queue position of a row that the worker runs at a target with limits. */
  readonly throttle?: Throttle | undefined;
  /** The outcome that an operator has given a step. A checkpoint turns it into a result. */
  readonly resolution?: StepResolution | undefined;
}

export interface StepResolution {
  readonly status: 'succeed' | 'failed';
  readonly data: string;
  /** Who recorded it, and why. */
  readonly detail: string;
  /** No attempt was running when the outcome was recorded. */
  readonly isIdle?: boolean | undefined;
}

/**
 * A row's state under limits. With only `attemptCount`, it is in backoff and needs a permit later.
 */
export interface Throttle {
  /**
   * The row's attempt count when this was written. A further attempt ends its permit, or its wait.
   */
  readonly attemptCount?: number | undefined;
  /** This run has a permit for the row's next attempt. */
  readonly run?: string | undefined;
  /** Since when the row has been due. Its retry time is then only the time of the next poll. */
  readonly sinceMs?: number | undefined;
  /** The id of the queue in which the row waits. */
  readonly queue?: string | undefined;
  /** The workflow's queue position and when it got it. Only one of its waiting rows has this. */
  readonly ticket?: { readonly seq: number; readonly atMs: number } | undefined;
  /** For how many rows the workflow was invited. Only one of its waiting rows has this. */
  readonly invited?: number | undefined;
}

export interface StackTrace {
  /** One frame per line. */
  readonly stack?: string | undefined;
  /** The first frame of the application's code. */
  readonly thrownAt?: string | undefined;
}

export interface ChildReport {
  readonly status: 'succeed' | 'failed';
  readonly atMs: number;
  /** The position of its result, or of its failure, among the parent's payloads. */
  readonly payload?: number | undefined;
}

/** No step name contains this character, so ids made with it cannot collide with those of steps. */
export const LINEAGE_MARK = '~';

/** The gid under which an earlier run stays on record, until its retention is over. */
export function gidOfRun(gid: string, generation: number): string {
  return `${gid}${LINEAGE_MARK}${generation}`;
}

/** A barrier or a provider must tell a step from the one with its name in another run. */
export function branchIdOf(name: string, generation = 1): string {
  return generation === 1 ? name : `${name}${LINEAGE_MARK}${generation}`;
}

export function stepNameOf(branchId: string): string {
  const at = branchId.indexOf(LINEAGE_MARK);
  return at < 0 ? branchId : branchId.slice(0, at);
}

/** The signals of a repeatable name are numbered, and so are its waits: `plan#1`, `plan#2`. */
export const SLOT_MARK = '#';
