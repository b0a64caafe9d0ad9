// The dependency graph of a transaction's branch rows, for display only. A row (docs/reference/glossary.md)
// is identified by its position. `CALLBACK_ROW` is the row of a message's check-back to its sender,
// or of the callback that resumes a workflow.

import type { TransactionDefinition } from '../transaction/index.ts';
import { CALLBACK_ROW } from './attempts.ts';
import { isStep, isTimer } from './row-kinds.ts';
import { actionRow, compensateRow, graphOf, isActionRow, stepOfRow } from './saga-view.ts';
import { rowsInOrder, TCC, type TwoPhase, XA } from './two-phase-rows.ts';
import { compensatedRows } from './typed-workflows/journal.ts';

interface RowOrder {
  /** The rows that come just before this row, if they are called at all. */
  readonly after: readonly number[];
  /** The row that this row undoes, or replaces. */
  readonly compensates?: number | undefined;
}

type OrderOfRow = (row: number) => RowOrder;

export function rowOrderOf(definition: TransactionDefinition): OrderOfRow {
  switch (definition.kind) {
    case 'saga':
      return sagaOrder(definition);
    case 'tcc':
      return twoPhaseOrder(TCC, definition);
    case 'xa':
      return twoPhaseOrder(XA, definition);
    case 'msg':
      return (row) => ({
        after: row === CALLBACK_ROW ? [] : [definition.concurrent ? CALLBACK_ROW : row - 1],
      });
    case 'dtmWorkflow':
      return workflowOrder(definition);
    case 'typedWorkflow':
      return journalOrder(definition);
  }
}

function sagaOrder(definition: TransactionDefinition): OrderOfRow {
  const { predecessors, successors } = graphOf(definition);
  return (row) => {
    const step = stepOfRow(row);
    return isActionRow(row)
      ? { after: (predecessors[step] ?? []).map(actionRow) }
      : { after: (successors[step] ?? []).map(compensateRow), compensates: actionRow(step) };
  };
}

function twoPhaseOrder(phases: TwoPhase, definition: TransactionDefinition): OrderOfRow {
  const earlier = new Map<number, readonly number[]>();
  for (const op of [phases.forward, phases.backward]) {
    const rows = rowsInOrder(phases, definition, op);
    for (const [at, row] of rows.entries()) earlier.set(row, rows.slice(Math.max(0, at - 1), at));
  }
  return (row) => ({
    after: earlier.get(row) ?? [],
    compensates: definition.branches[row]?.op === phases.backward ? row + 1 : undefined,
  });
}

/** For a dtm-style workflow: the order of recording, because only the client knows the code. */
function workflowOrder({ branches }: TransactionDefinition): OrderOfRow {
  const actions = new Map<string, number>();
  for (const [row, { op, branchId }] of branches.entries()) {
    if (op === 'action' || op === 'business') actions.set(branchId, row);
  }
  return (row) => {
    const branch = branches[row];
    return {
      after: row > CALLBACK_ROW + 1 ? [row - 1] : [],
      compensates: branch?.op === 'rollback' ? actions.get(branch.branchId) : undefined,
    };
  };
}

/**
 * For a typed workflow: a step depends on the steps whose results were recorded since the previous
 * step began. If there are none, it has the previous step's dependencies.
 */
function journalOrder(definition: TransactionDefinition): OrderOfRow {
  const orders: RowOrder[] = [];
  const steps = new Map<string, number>();
  let ended: number[] = [];
  let after: readonly number[] = [];
  for (const [row, { op, branchId }] of definition.branches.entries()) {
    if (op === 'result') ended.push(steps.get(branchId) ?? CALLBACK_ROW);
    else if (isStep(op) || isTimer(op)) {
      if (ended.length > 0) [after, ended] = [ended, []];
      steps.set(branchId, row);
      orders[row] = { after };
    }
  }
  const compensated = compensatedRows(definition);
  for (const [at, [row, step]] of compensated.entries())
    orders[row] = {
      after: compensated[at + 1]?.slice(0, 1) ?? [],
      compensates: step === row ? undefined : step,
    };
  return (row) => orders[row] ?? { after: [] };
}
