// A child workflow that ends or returns reports its outcome to its parent. The same command saves
// both, because a finished transaction is never processed again.
//
// A parent has two branch rows for each child: `child` is the step that gets the report, and `join`
// stays open until the child has finished.

import { bytesOfBase64 } from '../../commands/index.ts';
import {
  committedSteps,
  EFFECTS_MAX,
  effectsOf,
  isRunning,
  lastingEndingOf,
  notUndone,
  pivotStateOf,
  REGISTERED_BYTES_MAX,
  SHORT_RESULT_BYTES_MAX,
} from '../../patterns/index.ts';
import { isFinal, stepNameOf, type Transaction } from '../../transaction/index.ts';
import { isStoppedHalfway } from '../concurrency-keys.ts';
import { familyFlagsOf } from '../gid-reuse.ts';
import { checkedForParentMs } from '../restored-progress.ts';
import { WorkflowDraft } from './draft.ts';
import { mayLeaveLostSteps } from './restore-doubt.ts';
import { newStragglersOf, noteStall } from './stalled-slices.ts';

/**
 * Replaces a result that is too large to record. Clients use the same text
 * (docs/workflow-protocol.md).
 */
const UNRECORDED = '!unrecorded: the results of a workflow have at most 4 MiB together';
const REASON_CHARS_MAX = 1_024;
const COMMITTED_STEPS_LISTED_MAX = 20;
const EFFECTS_LISTED_MAX = 20;

/** The part of the transaction table through which a workflow changes its relatives. */
export interface Relatives {
  readonly isBudgetSpent: boolean;
  load(gid: string): Transaction | undefined;
  loadIfIntact(gid: string): Transaction | undefined;
  save(before: Transaction, after: Transaction): void;
}

export function reportToParent(
  table: Relatives,
  before: Transaction | undefined,
  after: Transaction,
  timeMs: number,
): void {
  const { status, lineage } = after.state;
  const hasEnded = isFinal(status) && !(before !== undefined && isFinal(before.state.status));
  const hasReturned = lineage?.hasReturned !== before?.state.lineage?.hasReturned;
  if (lineage?.parent === undefined) return;
  const pivot = pivotStateOf(after.state);
  const hasPivotChanged = pivot !== (before && pivotStateOf(before.state));
  const stragglers = newStragglersOf(before, after);
  const hasOutcome = hasEnded || hasReturned;
  if (!hasOutcome && !hasPivotChanged && stragglers === undefined) return;
  const parent = table.load(lineage.parent.gid);
  if (parent === undefined || isFinal(parent.state.status)) return;
  const join = rowOf(parent, after, 'join');
  if (parent.state.branches[join]?.status !== 'prepared') return;
  const draft = new WorkflowDraft(parent, { timeMs, term: 0 });
  if (hasPivotChanged) draft.addDetails(join, { pivot });
  if (stragglers !== undefined) noteStall(draft, rowOf(parent, after, 'child'), stragglers);
  if (hasOutcome) report(draft, join, after);
  table.save(parent, draft.transaction);
}

function rowOf(
  { definition, state }: Transaction,
  child: Transaction,
  op: 'child' | 'join',
): number {
  const { gid, lineage } = child.state;
  return definition.branches.findIndex(
    (one, row) =>
      one.op === op &&
      state.branches[row]?.details?.child === gid &&
      one.branchId === lineage?.parent?.branchId,
  );
}

function report(draft: WorkflowDraft, join: number, child: Transaction): void {
  const { status, result } = child.state;
  const step = rowOf(draft.transaction, child, 'child');
  const { pivot, knowsEffects } = draft.progressOf(join)?.details ?? {};
  const isFailed = status === 'failed';
  const flags = familyFlagsOf(child);
  if (flags !== undefined) draft.state.lineage = { ...draft.state.lineage, ...flags };
  noteForceStop(draft, child);
  if (isFailed && pivot !== 'passed') noteInterruption(draft, child);
  if (isFailed) noteEndedChild(draft, child);
  if (isFinal(status)) draft.close(join, 'succeed');
  if (isFailed || pivot === 'passed') recordEffects(draft, join, child);
  // The failed child has left effects that a rollback of the parent cannot undo, so its step is
  // marked as never to be compensated.
  if (status === 'failed' && leavesEffects(child)) draft.change(step, { isCommitted: true });
  if (draft.isOpen(step) && draft.progressOf(step)?.details?.report === undefined) {
    const data = isFailed ? failureOf(child, knowsEffects) : bounded(draft, bytesOfBase64(result));
    const payload = draft.addPayload(data);
    draft.addDetails(step, {
      report: { status: isFailed ? 'failed' : 'succeed', atMs: draft.at.timeMs, payload },
      checkedForMs: checkedForParentMs(child),
    });
  }
}

/** The failure may end an ancestor after a pivot, which is then listed (workflow-problems.ts). */
function noteInterruption({ state }: WorkflowDraft, child: Transaction): void {
  const interruptedBy = child.state.lineage?.interruptedBy;
  if (interruptedBy !== undefined && isRunning(state))
    state.lineage = { ...state.lineage, interruptedBy };
}

function noteEndedChild(draft: WorkflowDraft, child: Transaction): void {
  const { endedBy } = child.state.lineage ?? {};
  const isFromAbove = endedBy === 'timeout' || endedBy?.startsWith('parent') === true;
  if (isFromAbove && lastingEndingOf(draft.transaction) !== undefined)
    draft.state.lineage = { ...draft.state.lineage, hasEndedChild: true };
}

function noteForceStop({ state }: WorkflowDraft, child: Transaction): void {
  if (isStoppedHalfway(child)) state.lineage = { ...state.lineage, hasStoppedChild: true };
}

/**
 * Records the child's remaining effects in its join row. Once the parent has as many effects as a
 * response can list, each further child adds at most one entry.
 */
function recordEffects(draft: WorkflowDraft, join: number, child: Transaction): void {
  const count = draft.state.branches.reduce(
    (sum, { details }, row) => sum + (row === join ? 0 : (details?.effects?.length ?? 0)),
    0,
  );
  const effects = effectsOf(child, Math.max(1, EFFECTS_MAX - count));
  if (effects.length > 0) draft.addDetails(join, { effects });
}

/**
 * Whether a fallback could repeat what remains of the child, so that its parent must not catch the
 * failure. A step with neither a key nor a compensation does not count: it is usually a read.
 */
function leavesEffects(child: Transaction): boolean {
  const { forced, lineage } = child.state;
  if (mayLeaveLostSteps(child)) return true;
  if (notUndone(child, 'keyed').length > 0) return true;
  return (
    forced !== undefined || lineage?.generation !== undefined || committedSteps(child).length > 0
  );
}

function bounded(draft: WorkflowDraft, result: Uint8Array): Uint8Array | string {
  const fits =
    result.length <= SHORT_RESULT_BYTES_MAX || draft.bytes + result.length <= REGISTERED_BYTES_MAX;
  return fits ? result : UNRECORDED;
}

/** A child's failure as JSON, with the fields that the API shows for a failed workflow. */
function failureOf(child: Transaction, knowsEffects = false): string {
  const { gid, rollbackReason, forced, lineage } = child.state;
  const isCatchable = !leavesEffects(child);
  // An older SDK cannot catch a failure with effects.
  const effects = knowsEffects || !isCatchable ? effectsOf(child, EFFECTS_LISTED_MAX) : [];
  const committed = committedSteps(child).slice(-COMMITTED_STEPS_LISTED_MAX).map(stepNameOf);
  return JSON.stringify({
    gid,
    reason: rollbackReason.slice(0, REASON_CHARS_MAX),
    forced: forced === undefined ? undefined : true,
    committed: committed.length === 0 ? undefined : committed,
    generation: lineage?.generation,
    ...(effects.length > 0 && { effects, catchable: isCatchable }),
  });
}
