// Selects the branch rows (docs/reference/glossary.md) that clients see. It hides the callback rows, which
// dtm does not have: the check-back that asks a message's sender whether it committed, and the
// callback that resumes a workflow.

import { isCallbackRow, leaseMsOf } from '../../engine/patterns/index.ts';
import { payloadBytes, type Transaction } from '../../engine/transaction/index.ts';

type Row = Transaction['definition']['branches'][number];

/** Whether dtm's API shows this branch row. It hides callback rows, which dtm does not have. */
export function isVisibleRow(row: Row): boolean {
  return !isCallbackRow(row);
}

// ------------------------------------------------------------------------------------------------
// What a workflow's client recorded: the steps that it need not run again
// (docs/internals/protocol.md §1.4, §5.10).

export interface WorkflowProgress {
  readonly branchId: string;
  readonly op: string;
  readonly status: string;
  readonly data: Uint8Array;
}

/**
 * The workflow's lease: which run (one execution in a client) may proceed, and for how long without
 * renewal. Undefined if no lease was requested.
 */
export function leaseView({
  definition,
  state,
}: Transaction): { readonly run: string; readonly duration_ms: number } | undefined {
  return state.lease && { run: state.lease.run, duration_ms: leaseMsOf(definition) };
}

const NOTHING = new Uint8Array();

/** The recorded steps, in the order of their arrival. */
export function workflowProgresses({
  definition,
  state,
}: Transaction): readonly WorkflowProgress[] {
  return definition.branches.flatMap((branch, row) => {
    const progress = state.branches[row];
    if (progress === undefined || !isVisibleRow(branch)) return [];
    const { branchId, op, payload } = branch;
    const data = payload === undefined ? undefined : definition.payloads[payload];
    return [
      {
        branchId,
        op,
        status: progress.status,
        data: data === undefined ? NOTHING : payloadBytes(data),
      },
    ];
  });
}
