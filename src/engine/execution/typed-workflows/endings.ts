// Carries out what patterns/typed-workflows/ending-rule.ts decides. Every rollback of a typed
// workflow begins here.
//
// Invariants
//   PV5. No pivot begins once an ancestor is rolling back or was stopped, unless that rollback waits
//        for the workflow. A cancellation takes time to reach a child, and the ancestor may be
//        compensating by then.

import {
  causeForChildren,
  decideEnding,
  type EndingFacts,
  isAllOrNothing,
  isRunning,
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
  type Loader,
  parentRollbackReason,
  pivotsAbove,
  withinFamily,
} from './ancestors.ts';
import { WorkflowDraft } from './draft.ts';
import { mayLackPivot } from './restore-doubt.ts';

export interface Ending {
  readonly cause: EndingCause;
  readonly reason: string;
}

export interface EndingContext {
  readonly state: ReadableState;
  readonly table: Loader;
  readonly timeMs: number;
}

function factsOf({ state, table }: EndingContext, workflow: Transaction): EndingFacts {
  const isProtected = isAllOrNothing(workflow);
  return {
    isAllOrNothing: isProtected,
    own: pivotsOf(workflow.state),
    relatives() {
      const all = ancestorsOf(table, workflow);
      return pivotsAbove(workflow, isProtected ? withinFamily(workflow, all) : all);
    },
    mayLackPivot: () => mayLackPivot(state, workflow),
    hasReturned: workflow.state.lineage?.hasReturned === true,
  };
}

export function verdictOn(
  context: EndingContext,
  workflow: Transaction,
  cause: EndingCause,
): Verdict {
  return decideEnding(cause, factsOf(context, workflow));
}

/** A workflow with the status `prepared` after the ending: it rolls back, runs on, or succeeds. */
export function withEnding(
  context: EndingContext,
  workflow: Transaction,
  ending: Ending,
): Transaction {
  return withVerdict(context, workflow, ending, verdictOn(context, workflow, ending.cause));
}

function withVerdict(
  { timeMs }: EndingContext,
  workflow: Transaction,
  { cause, reason }: Ending,
  verdict: Verdict,
): Transaction {
  switch (verdict) {
    case 'end':
      return withDetails(rollingBack(withoutPending(workflow), reason, timeMs), { endedBy: cause });
    case 'wait': {
      const earlier = pendingEndingOf(workflow)?.cause;
      if (earlier !== undefined && !outlasts(cause, earlier)) return workflow;
      return withDetails(withoutPending(workflow), {
        pendingCancellation: truncateText(reason, REASON_BYTES_MAX),
        pendingCause: cause === 'exhausted' || cause === 'parentRollback' ? cause : undefined,
      });
    }
    case 'drop':
      return workflow;
    case 'succeed': {
      const draft = new WorkflowDraft(withoutPending(workflow), { timeMs, term: 0 });
      draft.succeed();
      return draft.transaction;
    }
  }
}

/**
 * Only one ending is pending. Exhausted attempts lapse when their step gets a result, and a parent's
 * rollback goes ahead whenever any other ending would.
 */
function outlasts(cause: EndingCause, earlier: EndingCause): boolean {
  return cause === 'parentRollback' || (earlier === 'exhausted' && cause !== 'exhausted');
}

export function isRetryingPastMaxAttempts({ state: { branches } }: Transaction): boolean {
  return branches.some(
    ({ status, details }) => status === 'prepared' && details?.isPastMaxAttempts,
  );
}

function pendingEndingOf({ state: { lineage } }: Transaction): Ending | undefined {
  if (lineage?.pendingCancellation === undefined) return undefined;
  const cause = lineage.pendingCause ?? (lineage.hasTimedOut === true ? 'timeout' : 'tryCancel');
  return { cause, reason: lineage.pendingCancellation };
}

function withoutPending(workflow: Transaction): Transaction {
  if (pendingEndingOf(workflow) === undefined) return workflow;
  const none = { pendingCancellation: undefined, pendingCause: undefined, recheckMs: undefined };
  return withDetails(workflow, none);
}

/** Decides a pending ending again (ending-rule.ts PV7). Call it after any change. */
export function withPendingEndingDecided(
  context: EndingContext,
  workflow: Transaction,
): Transaction {
  const pending = pendingEndingOf(workflow);
  if (pending === undefined) return workflow;
  if (workflow.state.status !== 'prepared') return withoutPending(workflow);
  const facts = factsOf(context, workflow);
  // The old cluster had the same pending ending, and so decided it by the same pivot.
  const known =
    pending.cause === 'parentRollback' ? facts : { ...facts, mayLackPivot: () => false };
  const verdict = decideEnding(pending.cause, known);
  if (verdict !== 'wait') return withVerdict(context, withoutPending(workflow), pending, verdict);
  const hasLapsed = pending.cause === 'exhausted' && !isRetryingPastMaxAttempts(workflow);
  return hasLapsed ? withoutPending(workflow) : workflow;
}

/**
 * Whether an ancestor's pending ending waits for no other pivots than this child's. The child then
 * rolls back as soon as those are refused, so that it takes no fallback (ending-rule.ts PV7).
 */
export function holdsLastDoubt(context: EndingContext, child: Transaction): boolean {
  if (child.state.lineage?.parent === undefined || pivotStateOf(child.state) !== 'open')
    return false;
  const ancestors = ancestorsOf(context.table, child);
  return ancestors.some((ancestor, at) => {
    const pending = pendingEndingOf(ancestor);
    if (pending === undefined) return false;
    const own = pivotsAbove(child, ancestors.slice(0, at + 1));
    const facts = { ...factsOf(context, ancestor), own, mayLackPivot: () => false };
    return decideEnding(pending.cause, facts) === 'end';
  });
}

/** The workflow as it is when it begins a pivot, or why the request is invalid (PV5). */
export function beforePivot(context: EndingContext, workflow: Transaction): Transaction | string {
  const ancestors = ancestorsOf(context.table, workflow);
  const at = ancestors.findIndex(({ state }) => !isRunning(state));
  const ended = ancestors[at];
  if (ended === undefined) return workflow;
  if (ended.state.forced !== undefined)
    return `no pivot begins, because ${ended.state.gid} was force-stopped`;
  // A deliberate act further up may not have reached the nearest rollback yet.
  const cause =
    ancestors
      .filter((one) => one === ended || isRollback(one.state.status))
      .map((one) => (one.state.forced === undefined ? causeForChildren(one) : 'parentAbort'))
      .find((one) => one !== 'parentRollback') ?? 'parentRollback';
  const isAwaited = ancestors.slice(0, at).some((one) => verdictOn(context, one, cause) === 'wait');
  if (isAwaited) return workflow;
  return withEnding(context, workflow, { cause, reason: parentRollbackReason(workflow) });
}

/**
 * A deliberate act on a workflow that is rolling back already. The rollback may be waiting for its
 * running children, so they are notified again, and then end at once.
 */
export function withRollbackEscalated(workflow: Transaction, cause: EndingCause): Transaction {
  if (causeForChildren(workflow) !== 'parentRollback') return workflow;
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
  return withDetails({ definition, state: { ...state, branches } }, { escalatedBy: cause });
}
