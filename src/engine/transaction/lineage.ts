// What links a durable workflow to its parent, its children and its earlier runs, and what else its
// rows record. All of it is stored as JSON, so keys never change. It requires cluster version 13.

export interface Lineage {
  /** Counts its runs from 1, and is absent in the first. Continue-as-new starts the next. */
  readonly generation?: number | undefined;
  /** What `flow.now()` returns before the first result. Absent: the time of its creation. */
  readonly startMs?: number | undefined;
  /** The workflow that started this one, the branch id of that step, and the number of ancestors. */
  readonly parent?:
    | { readonly gid: string; readonly branchId: string; readonly depth: number }
    | undefined;
  /** A child's function has returned. It stays `prepared`, because its parent can still roll back. */
  readonly hasReturned?: true | undefined;
  /** Its parent was stopped by force. */
  readonly isOrphan?: true | undefined;
  /** This is the record of an earlier run of the workflow with that gid. */
  readonly runOf?: string | undefined;
  /**
   * It began after a restore, as a child or a later run of a workflow from the old cluster. Or it
   * was released while cluster time was behind the clocks.
   */
  readonly restored?: RestoredStart | undefined;
}

export interface RestoredStart {
  /** The `timeMs` of the origin. */
  readonly originMs: number;
  /** When the old cluster can have got here at the earliest. Absent: it never did. */
  readonly reachedMs?: number | undefined;
  readonly releasedMs?: number | undefined;
}

/** Part of the definition of each run after the first. */
export interface Continuation {
  readonly generation: number;
  /** The last signals that earlier runs have taken: a hash of the name or id, and one of the data. */
  readonly takenSignals: readonly (readonly [identity: string, data: string])[];
}

export interface RowDetails {
  /** Of a `child` or `join` row: the gid of the child. */
  readonly child?: string | undefined;
  /** Of a `child` row: how the child has ended. A checkpoint turns it into a result. */
  readonly report?: ChildReport | undefined;
  /** Of a `join` row: the child was told to roll back, or that its steps are final. */
  readonly isTold?: true | undefined;
  /** Of a `join` row: a rollback cancels this many such children at once. */
  readonly concurrency?: number | undefined;
  /** Of a compensation: it has no step, and is sent as an action (`flow.onRollback`). */
  readonly isCleanup?: true | undefined;
  /** The row comes from an earlier run, and is not part of the journal. */
  readonly isInherited?: true | undefined;
  /** Of an optional step: its attempts are used up. With a key it is repeated until it has a result. */
  readonly isExhausted?: true | undefined;
  /** Of a result: what `flow.now()` returns after it. Absent: the time of the row. */
  readonly nowMs?: number | undefined;
  /** Of a repeatable signal: a hash of its id. */
  readonly signalId?: string | undefined;
  /** The last exception of a step, a compensation or the function, and its attempt's number. */
  readonly exception?: (StackTrace & { readonly attempt: number }) | undefined;
  /** Of a row that the program runs at a target with limits. */
  readonly throttle?: Throttle | undefined;
  /** Of a step: an operator's outcome, which a checkpoint turns into a result. */
  readonly resolution?: StepResolution | undefined;
}

export interface StepResolution {
  readonly status: 'succeed' | 'failed';
  readonly data: string;
  /** Who recorded it, and why. */
  readonly detail: string;
  /** No attempt was running then. */
  readonly isIdle?: boolean | undefined;
}

/** With only its count, the row is in its backoff and will need a permit afterwards. */
export interface Throttle {
  /** The row's count when this was written. A further attempt ends its permit, or its wait. */
  readonly attemptCount?: number | undefined;
  /** This run has a permit for the row's next attempt. */
  readonly run?: string | undefined;
  /** It has been due since then, and its retry time only says when its run looks again. */
  readonly sinceMs?: number | undefined;
  /** The id of the queue in which it waits. */
  readonly queue?: string | undefined;
  /** Only in one of the rows that wait there: the workflow's place, and when it got that. */
  readonly ticket?: { readonly seq: number; readonly atMs: number } | undefined;
  /** Likewise: the workflow's turn has come, for so many rows. */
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

/** No name has it, so ids that are made with it cannot collide with those of steps. */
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
