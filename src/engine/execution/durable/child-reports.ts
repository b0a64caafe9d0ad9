// A child workflow that ends or returns reports its outcome to its parent. The same command saves
// both, because a finished transaction is never processed again.
//
// A parent has two branch rows for each child: `child` is the step that gets the report, and `join`
// stays open until the child has finished.

import { bytesOfBase64 } from '../../commands/index.ts';
import {
  committedSteps,
  REGISTERED_BYTES_MAX,
  SHORT_RESULT_BYTES_MAX,
} from '../../patterns/index.ts';
import { isFinal, stepNameOf, type Transaction } from '../../transaction/index.ts';
import { checkedForParentMs } from '../restored-progress.ts';
import { WorkflowDraft } from './draft.ts';

/**
 * Replaces a result that is too large to record. Clients use the same text
 * (docs/workflow-protocol.md).
 */
const UNRECORDED = '!unrecorded: the results of a workflow have at most 4 MiB together';
const REASON_CHARS_MAX = 1_024;
const COMMITTED_STEPS_LISTED_MAX = 20;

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
  if (lineage?.parent === undefined || !(hasEnded || hasReturned)) return;
  const parent = table.load(lineage.parent.gid);
  if (parent !== undefined && !isFinal(parent.state.status) && awaits(parent, after))
    table.save(parent, withReport(parent, after, timeMs));
}

function awaits({ definition, state }: Transaction, child: Transaction): boolean {
  const branchId = child.state.lineage?.parent?.branchId;
  return definition.branches.some(
    (one, row) =>
      one.op === 'join' && one.branchId === branchId && state.branches[row]?.status === 'prepared',
  );
}

function withReport(parent: Transaction, child: Transaction, timeMs: number): Transaction {
  const draft = new WorkflowDraft(parent, { timeMs, term: 0 });
  const { gid, status, lineage, result } = child.state;
  const rowOf = (op: 'child' | 'join'): number =>
    draft.rows.findIndex(
      (one, row) =>
        one.op === op &&
        draft.progressOf(row)?.details?.child === gid &&
        one.branchId === lineage?.parent?.branchId,
    );
  const step = rowOf('child');
  if (isFinal(status)) draft.close(rowOf('join'), 'succeed');
  // The failed child has left effects that a rollback of the parent cannot undo, so its step is
  // marked as never to be compensated.
  if (status === 'failed' && leavesEffects(child)) draft.change(step, { isCommitted: true });
  if (draft.isOpen(step) && draft.progressOf(step)?.details?.report === undefined) {
    const isFailed = status === 'failed';
    const data = isFailed ? failureOf(child) : bounded(draft, bytesOfBase64(result));
    const payload = draft.addPayload(data);
    draft.addDetails(step, {
      report: { status: isFailed ? 'failed' : 'succeed', atMs: timeMs, payload },
      checkedForMs: checkedForParentMs(child),
    });
  }
  return draft.transaction;
}

function leavesEffects(child: Transaction): boolean {
  const { forced, lineage } = child.state;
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
function failureOf(child: Transaction): string {
  const { gid, rollbackReason, forced, lineage } = child.state;
  const committed = committedSteps(child).slice(-COMMITTED_STEPS_LISTED_MAX).map(stepNameOf);
  return JSON.stringify({
    gid,
    reason: rollbackReason.slice(0, REASON_CHARS_MAX),
    forced: forced === undefined ? undefined : true,
    committed: committed.length === 0 ? undefined : committed,
    generation: lineage?.generation,
  });
}
