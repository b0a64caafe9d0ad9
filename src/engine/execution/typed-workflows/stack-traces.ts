// Keeps the stack trace of the last exception in each branch row (a step or its compensation) of a
// typed workflow.
//
// Invariants
//   TC1. A workflow keeps full traces for only a few rows: those that threw first and are still
//        unfinished. The others keep only the location of the throw, so the state of a wide fan-out
//        that fails stays small.

import type { StackTrace } from '../../transaction/index.ts';
import type { WorkflowDraft } from './draft.ts';

const FULL_TRACES_MAX = 16;

/** Stores the stack trace of the attempt that was just recorded on the row. */
export function recordTrace(
  draft: WorkflowDraft,
  row: number,
  trace: StackTrace | undefined,
): void {
  const progress = draft.progressOf(row);
  if (trace === undefined || progress === undefined) return;
  const { details, attemptCount: attempt } = progress;
  const stack = hasCapacity(draft, row) ? trace.stack : undefined;
  draft.change(row, {
    details: { ...details, exception: { attempt, stack, thrownAt: trace.thrownAt } },
  });
}

/** Whether the row may keep a full stack trace (TC1). May evict the trace of a finished row. */
function hasCapacity(draft: WorkflowDraft, row: number): boolean {
  const others = draft.state.branches.flatMap(({ details }, at) =>
    at !== row && details?.exception?.stack !== undefined ? [at] : [],
  );
  if (others.length < FULL_TRACES_MAX) return true;
  const ended = others.find((at) => !draft.isOpen(at)) ?? -1;
  const { details } = draft.progressOf(ended) ?? {};
  if (details?.exception === undefined) return false;
  const exception = { ...details.exception, stack: undefined };
  draft.change(ended, { details: { ...details, exception } });
  return true;
}
