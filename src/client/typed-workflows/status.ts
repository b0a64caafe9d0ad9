// The status of a typed workflow, as `handle.status()` returns it. Pure.

import type { Effect } from '../transactions/transaction-record.ts';
import type { PendingOnWire, WorkflowView } from './wire-types.ts';

export interface WorkflowStatus {
  /** Only `succeed` and `failed` are final. */
  readonly status: 'running' | 'aborting' | 'succeed' | 'failed';
  /**
   * `queued`: it waits for its concurrency key. `waiting`: for a signal, a child, a provider or its parent.
   * Absent after its end.
   */
  readonly activity?: NonNullable<WorkflowView['activity']>;
  /** What it waits for, at most 100 entries. Present with `activity`. */
  readonly pending?: readonly PendingWork[];
  /** The rollback was caused by a cancellation. */
  readonly cancelled?: true;
  /** What the workflow waits for, for people, such as "the signal approval". */
  readonly waitingFor: string | undefined;
  /** The last error of the step, compensation or callback that is being retried. */
  readonly error: string | undefined;
  readonly rollbackReason: string | undefined;
  /** The steps that `flow.commit()` has excluded from any rollback. Absent if there are none. */
  readonly committed?: readonly string[];
  /**
   * The number of the current generation, if the workflow has used continue-as-new, which starts
   * the next. The steps of earlier generations are never rolled back.
   */
  readonly generation?: number;
  /** Set if a pivot delays or limits the rollback. */
  readonly cancellation?: Exclude<Cancellation['state'], 'accepted'>;
  /** The steps that the rollback leaves done or in doubt. Absent if there are none. */
  readonly effects?: readonly Effect[];
  /** The signals that were accepted, and that the function has not received. Absent if there are none. */
  readonly untakenSignals?: NonNullable<WorkflowView['untaken_signals']>;
}

export interface Cancellation {
  /**
   * `pending`: the cancellation waits for a pivot's outcome, or after `cancel` for a stopping point.
   * `too_late`: a pivot has succeeded, so it and the steps before it stay. After `tryCancel`, the
   * workflow then runs on.
   */
  readonly state: 'accepted' | 'pending' | 'too_late';
}

export interface PendingWork {
  /** `worker`: a callback or the function has failed, or a rollback needs a replay. */
  readonly kind: PendingOnWire['kind'];
  /** The name of the step or signal, or the key. For `worker`, that of the workflow. */
  readonly name: string;
  /** The gid of the child or the parent. */
  readonly gid?: string;
  /** The end of a sleep, the timeout of a wait, or the time of the next attempt. */
  readonly until?: Date;
  /** How many attempts have given no result. */
  readonly attempts?: number;
  /** The error of the last attempt. */
  readonly error?: string;
}

export function statusOf(view: WorkflowView): WorkflowStatus {
  const { status, waiting_for: waitingFor, error, reason, committed, generation } = view;
  return {
    status: status === 'prepared' || status === 'submitted' ? 'running' : status,
    waitingFor,
    error,
    rollbackReason: reason,
    ...(view.activity && { activity: view.activity }),
    ...(view.pending && { pending: view.pending.map(pendingWorkOf) }),
    ...(view.cancelled && { cancelled: true }),
    ...(committed && { committed }),
    ...(generation === undefined ? {} : { generation }),
    ...(view.cancellation && { cancellation: view.cancellation }),
    ...(view.failure?.effects && { effects: view.failure.effects }),
    ...(view.untaken_signals && { untakenSignals: view.untaken_signals }),
  };
}

function pendingWorkOf({ until_ms: untilMs, ...work }: PendingOnWire): PendingWork {
  return untilMs === undefined ? work : { ...work, until: new Date(untilMs) };
}
