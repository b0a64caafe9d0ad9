// The fields of a transaction's state that few transactions have. They are stored as one JSON
// object, so property names never change.

import type { Lineage, RestoredStart, SignalCounts } from './lineage.ts';
import type { EndingCause } from './typed-workflows/ending-cause.ts';

export interface StateDetails
  extends Lineage,
    EndingDetails,
    GidReuseDetails,
    RestoreDetails,
    SignalDetails,
    FanOutDetails,
    ConcurrencyKeyDetails {
  /** A provider has contradicted a refusal or a compensation, also of a descendant. */
  readonly hasPaymentDifference?: true | undefined;
  /** The pause rule that it waits for, and its position in that queue. */
  readonly pause?: { readonly selector: string; readonly seq?: number } | undefined;
}

/** What ends a typed workflow early (execution/typed-workflows/endings.ts). */
interface EndingDetails {
  /** The reason of an ending that waits for a pivot. */
  readonly pendingCancellation?: string | undefined;
  /** Its all-or-nothing timeout has passed. */
  readonly hasTimedOut?: true | undefined;
  /** What has interrupted the workflow, or its child. The workflow's next step clears a child's cause. */
  readonly interruptedBy?: 'timeout' | 'abort' | undefined;
  /** The cause of the pending ending. Absent: a timeout or an all-or-nothing cancellation. */
  readonly pendingCause?: EndingCause | undefined;
  /** The pending ending came after a restore, so the old cluster may have passed a pivot without it. */
  readonly mayFollowLostPivot?: true | undefined;
  /** The pending ending has stopped a child, and the function has begun no step since. */
  readonly hasEndedChild?: true | undefined;
  /** When a child's pending timeout is decided again, because a relative's pivot may hold it. */
  readonly recheckMs?: number | undefined;
  /** The cause of its rollback. */
  readonly endedBy?: EndingCause | undefined;
  /** A plain cancellation or abort that came after its rollback had begun. */
  readonly escalatedBy?: EndingCause | undefined;
  /** Its rollback ends its descendants without waiting for their stopping points. */
  readonly isEndingImmediate?: true | undefined;
  /** It has failed and is listed, so it does not expire. */
  readonly awaitsAcknowledgement?: true | undefined;
  /** Its program has cancelled it, but its rollback has, or may get, another cause. */
  readonly hasIgnoredCancellation?: true | undefined;
  /** An operator has restarted it (typed-workflows/restart.ts). */
  readonly isRestarted?: true | undefined;
}

/** See execution/gid-reuse.ts. */
export interface GidReuseDetails {
  /** A relative or an earlier run has a step with an idempotency key. */
  readonly hasUsedKeys?: true | undefined;
  /** Barriers may know the gid of this workflow, or of a relative, from an earlier workflow. */
  readonly hasReusedGid?: true | undefined;
  /** Its own gid is reused, so a barrier's record of its step may be the earlier workflow's. */
  readonly sharesBarrierRows?: true | undefined;
}

interface RestoreDetails {
  /**
   * Set if the workflow began after a restore, as a child or a later run of a workflow from the old
   * cluster. Also set if an operator released it from the post-restore quarantine while cluster
   * time (docs/reference/glossary.md) lagged wall-clock time.
   */
  readonly restored?: RestoredStart | undefined;
  /** It failed after a restore, and the old cluster may have taken steps that its journal lacks. */
  readonly mayLackSteps?: true | undefined;
}

export interface SignalDetails {
  /** How many signals of each name the earlier runs have rejected. */
  readonly rejectedSignals?: SignalCounts | undefined;
  /**
   * How many signals of each name the earlier runs have taken, but not read. Nodes before 0.23 keep
   * this field, but ignore it.
   */
  readonly unreadSignals?: SignalCounts | undefined;
}

/** See execution/typed-workflows/stalled-slices.ts. */
interface FanOutDetails {
  /** The items that this stalled slice of a fan-out still runs. */
  readonly stragglers?: number | undefined;
  /** One of its slices has stalled, and no run has been told. */
  readonly hasNewStall?: true | undefined;
}

/** Read these through the accessors of concurrency-key.ts. */
interface ConcurrencyKeyDetails {
  readonly isQueued?: true | undefined;
  readonly hasStoppedChild?: true | undefined;
  readonly keepsKey?: true | undefined;
}

interface WithDetails {
  readonly state: { readonly lineage?: StateDetails | undefined };
}

/** Whether it has ended, and does not expire until an operator releases its key or acknowledges it. */
export function isRetained({ state: { lineage } }: WithDetails): boolean {
  return lineage?.keepsKey === true || lineage?.awaitsAcknowledgement === true;
}

/** Undefined removes a field. */
export function withDetails<T extends WithDetails>(transaction: T, changes: StateDetails): T {
  const { state } = transaction;
  return { ...transaction, state: { ...state, lineage: { ...state.lineage, ...changes } } };
}
