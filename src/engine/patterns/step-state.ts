// What each step of a transaction has done. Rollbacks, outcomes, children's reports, repairs and
// explanations all derive from this module.
//
// Invariants
//   SD1. A step leaves `in_doubt` only on recorded evidence: a response, an operator's statement,
//        or the log's proof that no call was allowed. A missing result proves nothing.

import {
  type BranchOp,
  type BranchProgress,
  type Effect,
  isQueued,
  lastAttempt,
  mayHaveTakenEffect,
  samePayload,
  stepOptionsOf,
  type Transaction,
} from '../transaction/index.ts';
import { isCompensation, isStep } from './row-kinds.ts';
import { compensationsOfAnyLeader } from './saga-compensation.ts';
import { graphOf, reachableFrom, stepOfRow } from './saga-view.ts';
import { twoPhaseOf } from './two-phase-rows.ts';

export type StepState =
  | { readonly kind: 'never_sent' }
  /** `isOpen`: a further attempt can still bring its result. */
  | { readonly kind: 'in_doubt'; readonly isOpen: boolean }
  | { readonly kind: 'refused' }
  | { readonly kind: 'done' }
  | { readonly kind: 'compensated' };

/** What undoes a step. */
export type Undo =
  | { readonly kind: 'none' | 'read_only' | 'pivot' }
  | { readonly kind: 'call' | 'code'; readonly row: number; readonly isDue: boolean }
  | {
      readonly kind: 'child';
      readonly row: number;
      readonly isDue: boolean;
      readonly gid: string;
      readonly effects: readonly Effect[] | undefined;
    };

/** The typed view of the rows of one step. */
export interface Step {
  readonly branchId: string;
  /** The row of its action or child, or of its commit in TCC and XA. */
  readonly row: number;
  readonly state: StepState;
  readonly undo: Undo;
  /** A commit point or a pivot has excluded it from any rollback. */
  readonly isCommitted: boolean;
  /** It has an idempotency key or is a pivot, so it is known to have a side effect. */
  readonly isKeyed: boolean;
}

const NEVER_SENT: StepState = { kind: 'never_sent' };
const OPEN: StepState = { kind: 'in_doubt', isOpen: true };
const ABANDONED: StepState = { kind: 'in_doubt', isOpen: false };
const REFUSED: StepState = { kind: 'refused' };
const DONE: StepState = { kind: 'done' };
const COMPENSATED: StepState = { kind: 'compensated' };
/** The fingerprint of the step that records `flow.patched` (docs/workflow-protocol.md). */
const PATCH_MARKER = new TextEncoder().encode('patch::named');

export function isPivot(progress: BranchProgress | undefined): boolean {
  return progress?.key?.call.isPivot === true;
}

export function mayHaveEffect({ kind }: StepState): boolean {
  return kind === 'done' || kind === 'in_doubt';
}

/** The state of a call with a key, which is logged before it is sent (keyed-steps.ts). */
export function keyedStateOf({ status, key }: BranchProgress): StepState {
  if (status !== 'prepared') return status === 'succeed' ? DONE : REFUSED;
  return key?.sinceMs === undefined ? NEVER_SENT : OPEN;
}

/** Whether a recorded attempt may have taken effect. One that is no longer kept may have. */
export function hasAttemptInDoubt({
  firstAttempts,
  lastAttempts,
  attemptCount,
}: BranchProgress): boolean {
  const kept = [...firstAttempts, ...lastAttempts];
  return kept.length < attemptCount || kept.some((attempt) => mayHaveTakenEffect(attempt));
}

/** The steps, in the order in which they were recorded. */
export function stepsOf(transaction: Transaction): readonly Step[] {
  const { definition, state } = transaction;
  const phases = twoPhaseOf(definition.type);
  const isForward = (op: BranchOp): boolean =>
    phases === undefined ? isStep(op) || op === 'business' : op !== phases.backward;
  const actions = new Map<string, number>();
  const undos = new Map<string, number>();
  // A dtm workflow records a step's start and its result as two rows. The later one counts.
  for (const [row, { op, branchId }] of definition.branches.entries()) {
    if (isForward(op)) actions.set(branchId, row);
    else if (phases !== undefined || isCompensation(op) || op === 'join') undos.set(branchId, row);
  }
  const mayHaveStarted = startRuleOf(transaction);
  return [...actions].flatMap(([branchId, row]) => {
    const action = state.branches[row];
    if (action === undefined) return [];
    const undo = undoOf(transaction, row, undos.get(branchId) ?? -1);
    const undone = 'row' in undo ? state.branches[undo.row] : undefined;
    const own =
      undo.kind === 'child'
        ? childStateOf(action, undone)
        : actionStateOf(transaction, action, mayHaveStarted(row));
    const isUndone = undo.kind !== 'child' && hasUndone(undone);
    return {
      branchId,
      row,
      state: isUndone && mayHaveEffect(own) ? COMPENSATED : own,
      undo,
      isCommitted: action.isCommitted === true,
      isKeyed: action.key !== undefined,
    };
  });
}

function hasUndone(compensation: BranchProgress | undefined): boolean {
  const { status, key, details } = compensation ?? {};
  return status === 'succeed' && key?.isSkipped !== true && details?.hasSkippedWork !== true;
}

function actionStateOf(
  { state }: Transaction,
  action: BranchProgress,
  mayHaveStarted: boolean,
): StepState {
  if (action.key !== undefined) return keyedStateOf(action);
  if (action.status === 'succeed') return DONE;
  if (action.status === 'prepared')
    return mayHaveStarted || action.attemptCount > 0 ? OPEN : NEVER_SENT;
  // A barrier forgets a refusal, so a delayed attempt can succeed until a compensation blocks it.
  // An earlier leader's attempts need not be on record.
  const hadOtherLeader = state.type === 'saga' && lastAttempt(action)?.term !== state.acceptedTerm;
  return hadOtherLeader || hasAttemptInDoubt(action) ? ABANDONED : REFUSED;
}

function childStateOf(step: BranchProgress, join: BranchProgress | undefined): StepState {
  const result = step.details?.report?.status;
  if (join?.status !== 'succeed') return result === 'succeed' ? DONE : OPEN;
  const effects = join.details?.effects;
  if (effects !== undefined)
    return effects.some(({ state }) => state === 'done') ? DONE : ABANDONED;
  // The join has an attempt only if an operator has closed it, before the child's end.
  if (result === undefined || join.attemptCount > 0) return ABANDONED;
  return step.isCommitted !== true && (result === 'failed' || join.isUndoRequired)
    ? COMPENSATED
    : DONE;
}

/** Says whether an action without a key may have been called, although no attempt is on record. */
function startRuleOf(transaction: Transaction): (row: number) => boolean {
  const { type, status, branches, forced } = transaction.state;
  // In the other patterns, a client or a worker may start a step once it is recorded and not
  // paused.
  if (type !== 'saga' && type !== 'msg')
    return (row) => branches[row]?.details?.paused !== 'beforeGrant';
  if (type === 'msg' && isQueued(transaction)) return () => false;
  if (type === 'msg') return () => status === 'submitted' || forced !== undefined;
  const reached =
    status === 'submitted' ? new Set(compensationsOfAnyLeader(transaction)) : undefined;
  const blocked = stepsBlockedByPivot(transaction);
  return (row) =>
    blocked?.has(stepOfRow(row)) !== true &&
    (reached?.has(row - 1) ?? branches[row - 1]?.isUndoRequired === true);
}

/** No leader has started a step after a pivot that had no effect. */
function stepsBlockedByPivot({ definition, state }: Transaction): ReadonlySet<number> | undefined {
  const row = state.branches.findIndex(isPivot);
  const pivot = state.branches[row];
  if (pivot === undefined || mayHaveEffect(keyedStateOf(pivot))) return undefined;
  return reachableFrom(stepOfRow(row), graphOf(definition).successors);
}

function undoOf(transaction: Transaction, action: number, row: number): Undo {
  const { definition, state } = transaction;
  if (isPivot(state.branches[action])) return { kind: 'pivot' };
  const [branch, progress] = [definition.branches[row], state.branches[row]];
  if (
    branch === undefined ||
    progress === undefined ||
    (branch.url === '' && state.type !== 'workflow')
  )
    return { kind: isReadOnly(transaction, action) ? 'read_only' : 'none' };
  const isDue =
    progress.isUndoRequired && progress.status === 'prepared' && state.status !== 'failed';
  if (branch.op !== 'join')
    return {
      kind: state.type === 'workflow' && branch.op === 'rollback' ? 'code' : 'call',
      row,
      isDue,
    };
  const { child: gid = '', effects } = progress.details ?? {};
  return { kind: 'child', row, isDue, gid, effects };
}

function isReadOnly(transaction: Transaction, row: number): boolean {
  const { definition, state } = transaction;
  const { url, payload = -1 } = definition.branches[row] ?? {};
  if (definition.kind !== 'typedWorkflow')
    return (
      definition.steps.length > 0 &&
      (url === '' || stepOptionsOf(definition, row)?.isReadOnly === true)
    );
  const fingerprint = definition.payloads[payload];
  return (
    state.branches[row]?.details?.isReadOnly === true ||
    (fingerprint !== undefined && samePayload(fingerprint, PATCH_MARKER))
  );
}
