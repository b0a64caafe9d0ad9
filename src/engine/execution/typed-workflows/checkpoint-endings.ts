// The endings that a checkpoint (checkpoint.ts) brings about or decides.

import { parseRollbackReason } from '../../descriptions/index.ts';
import {
  awaitsCommit,
  isPivot,
  isRunning,
  isStep,
  isTimer,
  lastingEndingOf,
  type Moment,
  pendingEndingOf,
  pivotsOf,
} from '../../patterns/index.ts';
import { stepNameOf } from '../../transaction/index.ts';
import { awaitsForceStop, parentRollbackReason } from './ancestors.ts';
import type { WorkflowDraft } from './draft.ts';
import {
  type EndingContext,
  withEnding,
  withEndingAlone,
  withPendingEndingDecided,
  withVerdict,
} from './endings.ts';
import type { Event } from './new-steps.ts';

const EXHAUSTED_STEP = /^step ([\w.:-]+) /;

/**
 * A run reports exhausted attempts as a `fail`, because it does not know the family's pivots. If
 * those hold the ending back, the step is shown as `exhausted`, which makes every SDK retry it.
 */
export function recordFailure(
  context: EndingContext,
  draft: WorkflowDraft,
  { reason }: Event<'fail'>,
): string | undefined {
  if (awaitsForceStop(context.table, draft.transaction)) return undefined;
  const row = exhaustedRowOf(draft, reason);
  const pending = lastingEndingOf(draft.transaction);
  // The function has failed only because the pending ending stopped its child, so that ending is
  // the cause.
  if (row === undefined && pending !== undefined && draft.state.lineage?.hasEndedChild === true) {
    draft.adopt(withVerdict(context, draft.transaction, pending, 'end'));
    return undefined;
  }
  const cause = row === undefined ? 'failure' : 'exhausted';
  // If the exhausted step is a pivot that was never sent, decide as if it were about to begin.
  const step = draft.progressOf(row ?? -1);
  const isUnsent = isPivot(step) && !pivotsOf(draft.state).isInDoubt;
  draft.adopt(
    withEnding(context, draft.transaction, { cause, reason }, isUnsent ? 'pivot' : undefined),
  );
  if (row === undefined || !isRunning(draft.state)) return undefined;
  if (draft.progressOf(row)?.details?.isPastMaxAttempts === true)
    return 'this step must be retried beyond its attempts, which needs a client of 0.18 or later';
  draft.addDetails(row, { isPastMaxAttempts: true });
  return undefined;
}

/** Undefined if the function itself has failed, as with the error of an optional step. */
function exhaustedRowOf(draft: WorkflowDraft, text: string): number | undefined {
  const { kind, reason } = parseRollbackReason(text);
  const name = kind === 'exhausted' ? EXHAUSTED_STEP.exec(reason)?.[1] : undefined;
  const row = name === undefined ? -1 : draft.find(name, 'action');
  if (row < 0) return undefined;
  // An operator's result can close the step while the run still waits for its other attempts.
  const { isExhausted, isPastMaxAttempts } = draft.progressOf(row)?.details ?? {};
  return draft.isOpen(row) || (isExhausted ?? isPastMaxAttempts) === undefined ? row : undefined;
}

/**
 * Call it after each event, or a fallback could follow the refusal of a pivot (ending-rule.ts).
 * `isAwaitedAbove`: an ancestor's pending ending waits only for this workflow's pivots.
 */
export function decidePendingEndings(
  context: EndingContext,
  draft: WorkflowDraft,
  isAwaitedAbove: boolean,
  moment?: Moment,
): void {
  if (!isRunning(draft.state) || draft.state.lineage === undefined) return;
  if (pendingEndingOf(draft.transaction) !== undefined)
    draft.adopt(withPendingEndingDecided(context, draft.transaction, moment));
  if (!isAwaitedAbove || !isRunning(draft.state)) return;
  const { isInDoubt, hasPassed } = pivotsOf(draft.state);
  if (isInDoubt || hasPassed) return;
  const reason = parentRollbackReason(draft.transaction);
  draft.adopt(withEndingAlone(context, draft.transaction, { cause: 'parentRollback', reason }));
}

/** Makes the steps final, and notes which pivots the commit has followed. */
export function commit(draft: WorkflowDraft, { steps }: Event<'commit'>): string | undefined {
  const left = new Set(steps);
  let lastRow = 0;
  for (const [row, { op, branchId }] of draft.rows.entries()) {
    const hasSucceeded = isStep(op) && draft.progressOf(row)?.status === 'succeed';
    if (!hasSucceeded || !left.delete(stepNameOf(branchId))) continue;
    draft.change(row, { isCommitted: true });
    lastRow = row;
  }
  // The rows decide, and not the time: a replay records a commit that a deploy has added earlier on.
  let followsPivot = false;
  for (const [row, progress] of draft.state.branches.entries()) {
    const isOfPivot = row <= lastRow && awaitsCommit(draft.state, progress);
    followsPivot ||= isOfPivot;
    if (isOfPivot || (followsPivot && isTimer(draft.rows[row]?.op)))
      draft.addDetails(row, { isBeforeCommit: true });
  }
  const [name] = left;
  return name === undefined
    ? undefined
    : `step ${name} has not succeeded, so it cannot be committed`;
}
