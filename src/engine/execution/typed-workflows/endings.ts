// Carries out what patterns/typed-workflows/ending-rule.ts decides. Every rollback of a typed
// workflow begins here.
//
// Invariants
//   PV5. No pivot begins once an ancestor is rolling back or was stopped, unless that rollback waits
//        for the workflow. An ending takes time to reach a child, and the ancestor may be
//        compensating by then.

import {
  decideEnding,
  type Ending,
  type EndingFacts,
  endingForChildren,
  isAllOrNothing,
  isAtStoppingPoint,
  isDeliberate,
  isPastStoppingPoint,
  isRunning,
  type Moment,
  outranks,
  pendingCauseForChildren,
  pendingEndingOf,
  pivotStateOf,
  pivotsOf,
  rollingBack,
  stepsOf,
  type Verdict,
} from '../../patterns/index.ts';
import type { ReadableState } from '../../state/index.ts';
import {
  type EndingCause,
  isRollback,
  REASON_BYTES_MAX,
  type Transaction,
  truncateText,
  withDetails,
} from '../../transaction/index.ts';
import {
  ancestorsOf,
  awaitsForceStop,
  familyOf,
  type Loader,
  parentRollbackReason,
  pivotsAbove,
  runningAncestorsOf,
  withinFamily,
} from './ancestors.ts';
import { WorkflowDraft } from './draft.ts';
import { mayLackPivot } from './restore-doubt.ts';

export interface EndingContext {
  readonly state: ReadableState;
  readonly table: Loader;
  readonly timeMs: number;
}

/**
 * These causes end a restored workflow although the old cluster may have passed a pivot, because
 * somebody has explicitly ended the workflow or its parent.
 */
const DESPITE_RESTORE: readonly EndingCause[] = ['abort', 'parentAbort', 'parentCancel'];

function factsOf(
  { state, table }: EndingContext,
  workflow: Transaction,
  cause: EndingCause,
  moment?: Moment,
): EndingFacts {
  let ancestors: readonly Transaction[] | undefined;
  const affected = (): readonly Transaction[] => {
    ancestors ??= runningAncestorsOf(table, workflow);
    // For an ancestor's timeout or rollback, the pivots of all ancestors count, even above a
    // fan-out's independent item. Otherwise that item could be stopped before its payout.
    const isFromAbove =
      cause === 'parentRollback' ||
      (cause === 'timeout' && workflow.state.lineage?.hasTimedOut !== true);
    return isFromAbove ? ancestors : withinFamily(workflow, ancestors);
  };
  return {
    isAllOrNothing: isAllOrNothing(workflow),
    own: pivotsOf(workflow.state),
    relatives: () => pivotsAbove(workflow, affected()),
    mayLackPivot: () => !DESPITE_RESTORE.includes(cause) && mayLackPivot(state, workflow),
    hasReturned: workflow.state.lineage?.hasReturned === true,
    isAtStoppingPoint() {
      const family = familyOf(workflow, affected());
      // An exhausted step gets no result, so the workflow would never reach another stopping point.
      if (cause === 'exhausted' && isPastStoppingPoint(family)) return true;
      return isAtStoppingPoint(family, moment, isDeliberate(cause));
    },
  };
}

/** A workflow with the status `prepared` after the ending: it rolls back, runs on, or succeeds. */
export function withEnding(
  context: EndingContext,
  workflow: Transaction,
  ending: Ending,
  moment?: Moment,
): Transaction {
  const facts = factsOf(context, workflow, ending.cause, moment);
  const verdict = decideEnding(ending, facts);
  return verdict === 'wait'
    ? withPending(workflow, ending, facts.mayLackPivot())
    : withVerdict(context, workflow, ending, verdict);
}

/**
 * Like `withEnding`, but ignores the pivots of the workflow's relatives. Use it when an ancestor
 * rolls back regardless of those.
 */
export function withEndingAlone(
  context: EndingContext,
  workflow: Transaction,
  ending: Ending,
): Transaction {
  return withEnding({ ...context, table: { loadIfIntact: () => undefined } }, workflow, ending);
}

export function withVerdict(
  { timeMs }: EndingContext,
  workflow: Transaction,
  { cause, reason, isImmediate }: Ending,
  verdict: Exclude<Verdict, 'wait'>,
): Transaction {
  switch (verdict) {
    case 'end':
      return withDetails(rollingBack(withoutPending(workflow), reason, timeMs), {
        endedBy: cause,
        ...(isImmediate === true && { isEndingImmediate: true }),
        ...((cause === 'timeout' || cause === 'abort') && { interruptedBy: cause }),
      });
    case 'drop':
      return workflow;
    case 'succeed': {
      const draft = new WorkflowDraft(withoutPending(workflow), { timeMs, term: 0 });
      draft.succeed();
      return draft.transaction;
    }
  }
}

function withPending(workflow: Transaction, ending: Ending, mayFollowLost: boolean): Transaction {
  const isStored = workflow.state.lineage?.pendingCancellation !== undefined;
  const earlier = pendingEndingOf(workflow);
  const isOwnTimeout = !isStored && ending.cause === 'timeout';
  if (earlier !== undefined && !isOwnTimeout && !outranks(ending, earlier)) return workflow;
  return withDetails(workflow, {
    pendingCancellation: truncateText(ending.reason, REASON_BYTES_MAX),
    pendingCause: ending.cause,
    mayFollowLostPivot: mayFollowLost || undefined,
    recheckMs: undefined,
  });
}

/** Gives a running child the pending ending of an ancestor, if there is one. */
export function withPendingEndingOf(ancestor: Transaction, child: Transaction): Transaction {
  const cause = pendingCauseForChildren(ancestor);
  if (cause === undefined || !isRunning(child.state)) return child;
  const reason = `cancelled: its parent ${child.state.lineage?.parent?.gid} is ending`;
  const mayFollowLost = !isDeliberate(cause) || ancestor.state.lineage?.mayFollowLostPivot === true;
  return withPending(child, { cause, reason }, mayFollowLost);
}

export function isRetryingPastMaxAttempts({ state: { branches } }: Transaction): boolean {
  return branches.some(
    ({ status, details }) => status === 'prepared' && details?.isPastMaxAttempts,
  );
}

function withoutPending(workflow: Transaction): Transaction {
  if (workflow.state.lineage?.pendingCancellation === undefined) return workflow;
  return withDetails(workflow, {
    pendingCancellation: undefined,
    pendingCause: undefined,
    mayFollowLostPivot: undefined,
    recheckMs: undefined,
  });
}

function pendingFactsOf(
  context: EndingContext,
  workflow: Transaction,
  { cause }: Ending,
  moment?: Moment,
): EndingFacts {
  const { pendingCancellation, mayFollowLostPivot } = workflow.state.lineage ?? {};
  // Only an ending that is new since a restore can miss a pivot that the backup lacks. If the ending
  // was already pending in the backup, the old cluster had it too, and decided it by the same pivot.
  const isNew = mayFollowLostPivot ?? (cause === 'parentRollback' || !pendingCancellation);
  return {
    ...factsOf(context, workflow, cause, moment),
    // An ancestor's pending ending protects that ancestor's steps, whatever the child's option is.
    isAllOrNothing: true,
    mayLackPivot: () => isNew && mayLackPivot(context.state, workflow),
  };
}

/** A child that has returned follows its parent, which notifies it only once of a rollback. */
function afterReturn(context: EndingContext, child: Transaction): Transaction {
  const [parent] = ancestorsOf(context.table, child);
  const isAwaited = parent?.state.branches.some(
    ({ isUndoRequired, details }) =>
      isUndoRequired && details?.child === child.state.gid && details.isTold === true,
  );
  if (parent === undefined || isAwaited !== true) return child;
  const ending = { ...endingForChildren(parent), reason: parentRollbackReason(child) };
  return withEnding(context, child, ending);
}

/**
 * Decides a pending ending again, before the family records anything further. Call it after any
 * change.
 */
export function withPendingEndingDecided(
  context: EndingContext,
  workflow: Transaction,
  moment?: Moment,
): Transaction {
  const pending = pendingEndingOf(workflow);
  if (pending === undefined) return workflow;
  if (workflow.state.status !== 'prepared') return withoutPending(workflow);
  if (!isRunning(workflow.state)) return afterReturn(context, withoutPending(workflow));
  if (awaitsForceStop(context.table, workflow)) return workflow;
  const isExhausted = pending.cause === 'exhausted';
  const verdict = decideEnding(
    pending,
    pendingFactsOf(context, workflow, pending, isExhausted ? undefined : moment),
  );
  const hasLapsed = verdict === 'wait' && isExhausted && !isRetryingPastMaxAttempts(workflow);
  // A timeout may be left.
  if (verdict === 'drop' || hasLapsed)
    return withPendingEndingDecided(context, withoutPending(workflow), moment);
  return verdict === 'wait' ? workflow : withVerdict(context, workflow, pending, verdict);
}

/**
 * Whether an ancestor's pending ending waits for no other pivots than this child's. The child then
 * rolls back as soon as those are refused, so that it takes no fallback (ending-rule.ts).
 */
export function holdsLastDoubt(context: EndingContext, child: Transaction): boolean {
  if (child.state.lineage?.parent === undefined || pivotStateOf(child.state) !== 'open')
    return false;
  const ancestors = ancestorsOf(context.table, child);
  return ancestors.some((ancestor, at) => {
    const pending = pendingEndingOf(ancestor);
    if (pending === undefined) return false;
    const own = pivotsAbove(child, ancestors.slice(0, at + 1));
    const facts = { ...pendingFactsOf(context, ancestor, pending), own, mayLackPivot: () => false };
    return decideEnding(pending, facts) === 'end';
  });
}

/** The workflow as it is when it begins a pivot, or why the request is invalid (PV5). */
export function beforePivot(context: EndingContext, workflow: Transaction): Transaction | string {
  const ancestors = ancestorsOf(context.table, workflow);
  const at = ancestors.findIndex(({ state }) => !isRunning(state));
  const ended = ancestors[at];
  if (ended?.state.forced !== undefined)
    return `no pivot begins, because ${ended.state.gid} was force-stopped`;
  const running = ended === undefined ? ancestors : ancestors.slice(0, at);
  let current = workflow;
  if (ended !== undefined) {
    // A cancellation or an abort of a higher ancestor may not have reached the nearest ancestor
    // that is rolling back, so take the strongest ending.
    const strongest = ancestors
      .filter((one) => isRollback(one.state.status))
      .map(endingForChildren)
      .reduce((one, other) => (outranks(other, one) ? other : one), endingForChildren(ended));
    const ending = { ...strongest, reason: parentRollbackReason(workflow) };
    const isAwaited = running.some(
      (one) => decideEnding(ending, factsOf(context, one, ending.cause)) === 'wait',
    );
    current = isAwaited
      ? withPending(current, ending, !isDeliberate(ending.cause))
      : withEndingAlone(context, current, ending);
  }
  for (const ancestor of running) current = withPendingEndingOf(ancestor, current);
  return withPendingEndingDecided(context, current, 'pivot');
}

/**
 * Applies a cancellation, an abort or a force stop to a workflow that is rolling back already. The
 * rollback may be waiting for its running children, so they are notified again if the new ending
 * would stop them sooner.
 */
export function withRollbackEscalated(
  workflow: Transaction,
  ending: Omit<Ending, 'reason'>,
): Transaction {
  const earlier = endingForChildren(workflow);
  const isSooner =
    ending.isImmediate === true || (isDeliberate(ending.cause) && !isDeliberate(earlier.cause));
  if (earlier.isImmediate === true || !isSooner) return workflow;
  const { definition, state } = workflow;
  const awaited = new Set(
    stepsOf(workflow).flatMap(({ row, undo }) => {
      if (undo.kind !== 'child' || state.branches[row]?.details?.report !== undefined) return [];
      return state.branches[undo.row]?.status === 'prepared' ? [undo.row] : [];
    }),
  );
  if (awaited.size === 0) return workflow;
  const branches = state.branches.map((progress, row) =>
    awaited.has(row)
      ? { ...progress, details: { ...progress.details, isTold: undefined } }
      : progress,
  );
  return withDetails(
    { definition, state: { ...state, branches } },
    { escalatedBy: ending.cause, ...(ending.isImmediate === true && { isEndingImmediate: true }) },
  );
}
