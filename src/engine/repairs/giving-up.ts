// Abort and force stop. An abort undoes what the transaction has done, and a force stop does not.
//
// Invariants
//   GU1. An abort of a saga compensates every step that any leader may have started, or may start
//       until the abort is applied. The abort command cannot see calls in flight. But every leader
//       acts on a state that is not ahead of the one on which the command is executed, and goes at
//       most two steps beyond it (patterns/saga-compensation.ts).
//   GU2. A TCC, an XA transaction or a message that was submitted is never rolled back, because
//       decisions are final.
//   GU3. A job (a bulk repair) aborts nothing whose outcome may have been decided elsewhere. That
//       takes an operator who has looked at the transaction.

import {
  attributionText,
  branchesText,
  impossible,
  type Plan,
  type PlannedRepair,
  type RepairContext,
  type RepairRequest,
  rejectAsEnded,
  unchanged,
} from '../commands/index.ts';
import {
  cancelAllOrNothing,
  cancellationResultOf,
  cancelPlainly,
  decide,
  type EndingContext,
  forceStopped,
  loaderOf,
  withKeysUpdated,
} from '../execution/index.ts';
import {
  committedSteps,
  compensationsOfAnyLeader,
  createPatterns,
  hasOpenJoins,
  isGoingForward,
  isPastPivot,
  isRollbackPending,
  notUndone,
  pivotsOf,
  returnedText,
  sagaCancellationOf,
  stepsOf,
} from '../patterns/index.ts';
import { isFromOldCluster, withAllStepsCompensated } from '../state/index.ts';
import {
  type BranchDefinition,
  type Decision,
  isFinal,
  type Transaction,
} from '../transaction/index.ts';
import { keptKeyWarnings } from './kept-key.ts';

const PATTERNS = createPatterns();
const END_AT_ONCE = 'To end it at once, add --now';
const SKIPS_STEPS =
  'A workflow that has passed a pivot skips its remaining steps, such as a booking.';
const AT_STOPPING_POINT =
  'The workflow is at a stopping point after a pivot, and skips its remaining steps. It stays on the list of problems until "assent txn acknowledge".';

export function planAbort(
  stored: Transaction,
  context: RepairContext,
  { allOrNothing: isAllOrNothing = false, now }: Pick<RepairRequest, 'allOrNothing' | 'now'> = {},
): Plan {
  const { type, status } = stored.state;
  if (isAllOrNothing && now === true)
    return impossible('an abort cannot be both all or nothing and at once');
  if (status === 'aborting') {
    const escalation = isAllOrNothing ? undefined : planEscalation(stored, context, now);
    return escalation ?? unchanged(stored, 'it is being rolled back already');
  }
  const obstacle = obstacleToAbort(stored);
  if (obstacle !== undefined) return obstacle;
  const heldBack = isAllOrNothing ? planIfHeldBack(stored, context) : undefined;
  if (heldBack !== undefined) return heldBack;
  const after = aborted(stored, context, now);
  if (after === stored) return unchanged(stored, `its abort is pending already. ${END_AT_ONCE}`);
  if (after === undefined) {
    return impossible(
      `this ${type} was submitted, and some branches may have committed, so it can only go forward; retry it, or correct or resolve its branch`,
    );
  }
  const risk = riskOf(stored, context);
  if (risk !== undefined && context.jobId !== undefined) {
    return impossible(`${risk}; find that out, and abort it on its own`);
  }
  if (after.state.status === 'prepared') return pendingAbortPlan(after, risk);
  const plan = abortPlan(withKeysUpdated(context.state, after, context.timeMs), risk);
  return withPivotWarning(plan, now === true ? SKIPS_STEPS : AT_STOPPING_POINT);
}

function withPivotWarning(plan: PlannedRepair, warning: string): PlannedRepair {
  const { state } = plan.after;
  const { hasPassed, isInDoubt } = pivotsOf(state);
  if (state.type !== 'workflow' || !(hasPassed || isInDoubt)) return plan;
  return { ...plan, warnings: [...(plan.warnings ?? []), warning] };
}

/** The answer to an abort that has nothing to start. */
function obstacleToAbort(stored: Transaction): Plan | undefined {
  const { status, forced } = stored.state;
  if (status === 'failed' && forced === undefined)
    return unchanged(stored, 'it was rolled back already');
  if (isFinal(status)) return rejectAsEnded(stored);
  if (stored.definition.kind === 'dtmWorkflow')
    return impossible('only the client of a workflow can undo its steps');
  if (status === 'prepared' && stored.state.lineage?.hasReturned === true)
    return impossible(returnedText(stored));
  const cancellation = sagaCancellationOf(stored);
  if (cancellation === 'too_late')
    return impossible(
      'it is too late: the pivot of this saga has succeeded, so it can only go forward; retry it, or correct or resolve its branch',
    );
  if (cancellation === 'pending')
    return unchanged(
      stored,
      'its rollback is pending already, until the outcome of its pivot is known',
    );
  return undefined;
}

function pendingAbortPlan(after: Transaction, risk: string | undefined): Plan {
  const summary = `The abort is pending, because a pivot has succeeded or may have. If none succeeds, the workflow is rolled back. Otherwise it runs on, and ends at its next stopping point: a continue-as-new, a sleep or a wait with every pivot committed, or a pivot that follows a commit, a sleep or a wait. If it returns first, it succeeds. ${END_AT_ONCE}.`;
  const warnings = risk === undefined ? [] : [`Find out first whether this is right: ${risk}.`];
  return { kind: 'planned', after, summary, warnings };
}

function endingContextOf(context: RepairContext): EndingContext {
  return { ...context, table: loaderOf(context.state) };
}

/** Undefined: the rollback waits for no child that has paid. */
function planEscalation(
  stored: Transaction,
  context: RepairContext,
  isImmediate = false,
): Plan | undefined {
  if (stored.definition.kind !== 'typedWorkflow') return undefined;
  const ending = { cause: 'abort', reason: '', isImmediate } as const;
  const after = cancelPlainly(endingContextOf(context), stored, ending)?.after;
  if (after === undefined) return undefined;
  if (isImmediate) {
    const summary = 'The rollback stops waiting for its children, and ends them at once.';
    return { kind: 'planned', after, summary, warnings: [SKIPS_STEPS] };
  }
  const summary = `The rollback still waits for children that have paid, but those now also stop before a pivot that follows a sleep or a wait. ${END_AT_ONCE}.`;
  return { kind: 'planned', after, summary };
}

/** An all-or-nothing abort of a typed workflow. Undefined: no pivot is in the way of a plain abort. */
function planIfHeldBack(stored: Transaction, context: RepairContext): Plan | undefined {
  if (stored.definition.kind !== 'typedWorkflow') return undefined;
  const reason = attributionText('aborted', context);
  const { result, after = stored } =
    cancelAllOrNothing(endingContextOf(context), stored, reason) ?? {};
  if (result?.kind === 'error') return impossible(result.message);
  if (result === undefined || after.state.status !== 'prepared') return undefined;
  if (cancellationResultOf(after.state) === 'too_late')
    return impossible(
      'it is too late: a pivot of this workflow has succeeded, so it runs on; retry it, or correct or resolve its step',
    );
  if (after === stored)
    return unchanged(
      stored,
      'its cancellation is pending already, until the outcome of a pivot is known',
    );
  const summary =
    'The abort is pending until the outcome of a pivot is known. If the pivot succeeds, the workflow runs on. Otherwise, the workflow is rolled back.';
  return { kind: 'planned', after, summary };
}

function abortPlan(after: Transaction, risk: string | undefined): PlannedRepair {
  const { type, status } = after.state;
  const isPending = status === 'submitted' || isRollbackPending(after.state);
  const effect = rollbackEffectOf(after);
  const undo =
    effect.compensated.length === 0
      ? 'calls no compensation.'
      : `will undo what ran or may have run in ${branchesText(effect.compensated)}.`;
  const onSuccess = type === 'saga' ? 'the saga goes forward' : 'it and the steps before it stay';
  const rollback = isPending
    ? `The rollback is pending until the outcome of a pivot is known. If that succeeds, ${onSuccess}. Otherwise, the rollback ${undo}`
    : `The rollback of the ${type} starts, and ${undo}`;
  const summary = isFinal(status)
    ? `The ${type} fails at once, and none of its steps is called.`
    : rollback;
  const warnings = [
    ...(risk === undefined ? [] : [`Find out first whether this is right: ${risk}.`]),
    ...(isPending
      ? [
          'A pivot may have been sent. With a key or a barrier, learning its outcome can repeat it, and it cannot be undone.',
        ]
      : []),
    ...effect.warnings,
  ];
  return { kind: 'planned', after, summary, ...effect, warnings };
}

/** What the rollback that begins in `after` undoes, and what it leaves. */
export function rollbackEffectOf(
  after: Transaction,
): Required<Pick<PlannedRepair, 'compensated' | 'notUndone' | 'warnings'>> {
  const undoRows = requiredUndoRows(after);
  const compensated = undoRows.map(({ branchId }) => branchId);
  const undone = new Set(compensated);
  const pivots = stepsOf(after).filter(
    ({ undo, row }) => undo.kind === 'pivot' || isPastPivot(after, row),
  );
  for (const { branchId } of pivots) undone.add(branchId);
  const uncompensated = notUndone(after).filter((branchId) => !undone.has(branchId));
  const undoneByWorker =
    after.definition.kind === 'typedWorkflow'
      ? undoRows.filter(({ op }) => op === 'rollback').map(({ branchId }) => branchId)
      : [];
  const committed = committedSteps(after);
  const warnings = [
    ...(uncompensated.length === 0
      ? []
      : [
          `What ran in ${branchesText(uncompensated)} is NOT undone, because there is no URL for that.`,
        ]),
    ...(committed.length === 0
      ? []
      : [`What ran in ${branchesText(committed)} is NOT undone, because it was committed.`]),
    ...(undoneByWorker.length === 0
      ? []
      : [`Only its program can undo ${branchesText(undoneByWorker)}, so it must be up.`]),
  ];
  return { compensated, notUndone: uncompensated, warnings };
}

/** The transaction after an abort. Undefined: its pattern does not allow one (GU2). */
function aborted(
  stored: Transaction,
  context: RepairContext,
  isImmediate = false,
): Transaction | undefined {
  const { gid, type, status } = stored.state;
  const { state, timeMs } = context;
  const reason = attributionText('aborted', context);
  if (stored.definition.kind === 'typedWorkflow') {
    const ending = { cause: 'abort', reason, isImmediate } as const;
    const outcome = cancelPlainly(endingContextOf(context), stored, ending);
    return outcome && (outcome.after ?? stored);
  }
  if (type !== 'saga') {
    return PATTERNS[stored.definition.kind]?.abort?.(
      stored,
      { kind: 'abort', gid, type, rollbackReason: reason },
      timeMs,
    )?.after;
  }
  if (status === 'prepared' && !isFromOldCluster(state, stored)) {
    return decide(stored, { to: 'failed', reason }, timeMs);
  }
  const decision: Decision = {
    to: 'aborting',
    reason,
    compensate: compensationsOfAnyLeader(stored),
  };
  // The old cluster may have received the submit, and sent the pivot. So treat the saga as
  // submitted, and update its idempotency keys, which show whether the pivot may have been sent.
  const submitted = status === 'prepared' ? decide(stored, { to: 'submitted' }, timeMs) : stored;
  const current = withKeysUpdated(state, submitted, timeMs);
  return decide(current, withAllStepsCompensated(state, stored, decision), timeMs);
}

/** Why the outcome may have been decided elsewhere, so that a job must not abort it (GU3). */
function riskOf(stored: Transaction, { state }: RepairContext): string | undefined {
  if (stored.state.type === 'msg')
    return 'the sender may have committed its own change, and then the message must be delivered';
  return isFromOldCluster(state, stored)
    ? 'the cluster from which this one was restored may have completed it'
    : undefined;
}

/** The branch rows (docs/reference/glossary.md) that the rollback must call. */
function requiredUndoRows(after: Transaction): readonly BranchDefinition[] {
  const { definition, state } = after;
  const pending = new Set(state.status === 'submitted' ? compensationsOfAnyLeader(after) : []);
  return definition.branches.filter(({ op, url }, row) => {
    const { status, isUndoRequired } = state.branches[row] ?? {};
    return (
      status === 'prepared' &&
      (isUndoRequired === true || pending.has(row)) &&
      (url !== '' || op === 'join')
    );
  });
}

export function planForceStop(stored: Transaction, context: RepairContext): Plan {
  const { type, status, forced } = stored.state;
  if (forced !== undefined) return unchanged(stored, 'it was force-stopped already');
  if (isFinal(status)) return rejectAsEnded(stored);
  const after = forceStopped(stored, context, context);
  const uncompensated = notUndone(after);
  const summary = forceStopSummary(stored);
  const warnings =
    uncompensated.length === 0
      ? []
      : [`What ran or may have run in ${branchesText(uncompensated)} is NOT undone.`];
  if (isGoingForward(stored) && pivotsOf(stored.state).hasUncommitted)
    warnings.push('A pivot has succeeded, and the steps after it, such as a booking, never run.');
  if (type === 'tcc' || type === 'xa')
    warnings.push('Branches that are still open keep their reservations and locks.');
  if (type === 'msg') warnings.push('Whoever has not got the message yet never gets it.');
  warnings.push(...keptKeyWarnings(stored, after, context));
  return { kind: 'planned', after, summary, warnings, notUndone: uncompensated };
}

function forceStopSummary(stored: Transaction): string {
  const { type, lineage } = stored.state;
  const family: string[] = [];
  if (hasOpenJoins(stored))
    family.push(
      'Its running children are force-stopped in batches, and continue until then. Those that have returned succeed, and those that are rolling back go on.',
    );
  return family.length === 0 && lineage?.parent === undefined
    ? `The ${type} ends as failed at once. No further call is made, and nothing is undone.`
    : [`The ${type} ends as failed at once, and its own steps are not undone.`, ...family].join(
        ' ',
      );
}
