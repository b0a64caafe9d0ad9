// What a saga compensates: every step whose action may have run (src/engine/DESIGN.md
// §Transactions, "What may have run"; docs/internals/protocol.md §5.7.5, §5.7.6). Each step has two branch
// rows (docs/reference/glossary.md): its compensation, then its action.
//
// Invariants
//   SA1. Every action with a recorded attempt is compensated, the failed one included.
//   SA2. Every action that this leader started is compensated, whatever its response
//        (docs/internals/protocol.md §12.20).
//   SA3. If another leader may have worked on the saga, we do not know which actions it has
//        started. It can have started every step whose predecessors have succeeded in the committed
//        state, and the steps that could start directly after these. It cannot have started more.
//        All of them are compensated. If the saga was submitted with `commitEachResult`, every
//        leader commits each result before the next step, so only the first set counts.
//
// Without SA3, money would be lost after a change of leader. A mutation test in the simulator
// proves it.

import { isQueued, type Transaction } from '../transaction/index.ts';
import {
  actionRow,
  compensateRow,
  isRunnable,
  mayHaveRun,
  progressOf,
  type SagaView,
  viewOf,
} from './saga-view.ts';
import type { UncommittedProgress } from './types.ts';

/** A leader has no uncommitted results for a transaction that it takes over. */
export const NO_UNCOMMITTED_PROGRESS: UncommittedProgress = {
  drivenSinceAccepted: false,
  started: new Set(),
  inflight: new Set(),
  uncommittedResults: new Map(),
  commitEachResult: false,
};

/** The compensating rows of all steps whose action may have run, in order. */
export function requiredCompensations(view: SagaView): readonly number[] {
  const inherited = view.pending.drivenSinceAccepted
    ? new Set<number>()
    : startedByEarlierLeader(view);
  const rows: number[] = [];
  for (let step = 0; step < view.stepCount; step += 1) {
    const row = actionRow(step);
    const { started, inflight, uncommittedResults } = view.pending;
    const ran = mayHaveRun(progressOf(view, row)) || uncommittedResults.has(row);
    if (ran || started.has(row) || inflight.has(row) || inherited.has(step)) {
      rows.push(compensateRow(step));
    }
  }
  return rows;
}

/**
 * As `requiredCompensations`, for a leader that does not know which actions were called, and so
 * must assume every call that was possible (SA3).
 */
export function compensationsOfAnyLeader(transaction: Transaction): readonly number[] {
  return requiredCompensations(viewOf(transaction, NO_UNCOMMITTED_PROGRESS));
}

/** SA3: steps that a leader before this one may have started without a trace in the log. */
function startedByEarlierLeader(view: SagaView): ReadonlySet<number> {
  const reached = new Set<number>();
  if (isQueued(view.transaction)) return reached;
  const { commitEachResult } = view.transaction.definition.options;
  for (const level of commitEachResult ? [0] : [0, 1]) {
    const before = new Set(reached);
    const succeeded = (step: number): boolean =>
      progressOf(view, actionRow(step)).status === 'succeed' || (level > 0 && before.has(step));
    for (let step = 0; step < view.stepCount; step += 1) {
      // A failed step counts too. An earlier leader may have seen it succeed and started the next
      // step, without committing that result, and the service may then reject the repeated call.
      // That failure can already be committed here: a parked saga (suspended until an operator
      // acts) records results without deciding to abort.
      const open = progressOf(view, actionRow(step)).status !== 'succeed';
      if (open && isRunnable(view, step, succeeded)) reached.add(step);
    }
  }
  return reached;
}

/**
 * The compensating rows of the recorded actions (SA1). They are part of every decision to abort.
 */
export function recordedCompensations(transaction: Transaction): readonly number[] {
  const rows: number[] = [];
  for (const [row, definition] of transaction.definition.branches.entries()) {
    const progress = transaction.state.branches[row];
    if (definition.op === 'action' && progress !== undefined && mayHaveRun(progress)) {
      rows.push(row - 1);
    }
  }
  return rows;
}
