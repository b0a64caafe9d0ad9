// The saga pattern: actions forward, compensations backward (docs/internals/protocol.md §5.7).

import type {
  BranchDefinition,
  Decision,
  Transaction,
  TransactionDefaults,
  TransactionInput,
} from '../transaction/index.ts';
import { withActionsResolvedFirst } from './keyed-steps.ts';
import { type CreationContext, newTransaction } from './new-transaction.ts';
import { recordedCompensations } from './saga-compensation.ts';
import { sagaOrderOf, validateSaga } from './saga-input.ts';
import { nextAborting, nextFinished, nextPrepared, nextSubmitted } from './saga-next.ts';
import { ignoresLimits } from './saga-pivot.ts';
import { notBeforeOf } from './saga-retries.ts';
import { actionRow, compensateRow, graphOf, isActionRow, stepOfRow, viewOf } from './saga-view.ts';
import type { Pattern } from './types.ts';

export function createSagaPattern(): Pattern {
  return {
    validate: validateSaga,
    create: createSaga,
    next(transaction, nowMs, pending) {
      const view = viewOf(transaction, pending);
      switch (transaction.state.status) {
        case 'prepared':
          return nextPrepared(view, nowMs);
        case 'submitted':
          return nextSubmitted(view, nowMs);
        case 'aborting':
          return withActionsResolvedFirst(transaction, pending, nextAborting(view, nowMs));
        case 'succeed':
        case 'failed':
          return nextFinished(view);
      }
    },
    failureEndsRow: (op) => op === 'action',
    checkDecision,
    compensationOf: (_transaction, row) => (isActionRow(row) ? row - 1 : undefined),
    dueMs,
  };
}

function createSaga(
  input: TransactionInput,
  defaults: TransactionDefaults,
  at: CreationContext,
): Transaction {
  const steps = input.steps ?? [];
  const order = sagaOrderOf(input);
  if (typeof order === 'string') throw new Error(`created without validation: ${order}`);
  const branches: BranchDefinition[] = [];
  for (const [number, step] of steps.entries()) {
    const branchId = String(number + 1).padStart(2, '0');
    branches.push(
      { branchId, op: 'compensate', url: step.compensate, payload: number },
      { branchId, op: 'action', url: step.action, payload: number },
    );
  }
  return newTransaction(input, defaults, at, {
    steps,
    payloads: (input.payloads ?? []).slice(0, steps.length),
    branches,
    concurrent: order.concurrent,
    orders: order.orders,
    defaultTimeoutMs: undefined,
  });
}

function checkDecision(
  transaction: Transaction,
  decision: Decision,
  timeMs: number,
): Decision | undefined {
  const { definition, state } = transaction;
  switch (decision.to) {
    case 'submitted':
      return undefined;
    case 'succeed': {
      const done = state.branches.every(
        ({ status }, row) => !isActionRow(row) || status === 'succeed',
      );
      return state.status === 'submitted' && done ? decision : undefined;
    }
    case 'aborting': {
      if (state.status !== 'submitted') return undefined;
      const named = decision.compensate.filter(
        (row) => definition.branches[row]?.op === 'compensate',
      );
      const rows = new Set([...named, ...recordedCompensations(transaction)]);
      return { ...decision, compensate: [...rows].sort((a, b) => a - b) };
    }
    case 'failed': {
      if (state.status === 'prepared') {
        return timeMs >= state.createTimeMs + definition.preparedExpiryMs ? decision : undefined;
      }
      const open = state.branches.some(
        ({ isUndoRequired, status }) => isUndoRequired && status !== 'succeed',
      );
      return state.status === 'aborting' && !open ? decision : undefined;
    }
  }
}

/**
 * When the scheduler must next evaluate the saga; every unfinished one has such a time. It is the
 * earliest planned attempt of the branch rows whose prerequisites are done, or the timeout if that
 * is earlier. A row without a planned attempt counts as due after one retry interval, because its
 * response is expected sooner.
 */
function dueMs(transaction: Transaction, nowMs: number): number | undefined {
  const { definition, state } = transaction;
  const forward = state.status === 'submitted';
  switch (state.status) {
    case 'succeed':
    case 'failed':
      return undefined;
    case 'prepared':
      return state.createTimeMs + definition.preparedExpiryMs;
    case 'submitted':
    case 'aborting': {
      const timeoutMs = forward && !ignoresLimits(transaction) ? definition.timeoutMs : undefined;
      let due = state.createTimeMs + (timeoutMs ?? Number.POSITIVE_INFINITY);
      let open = 0;
      const notBeforeMs = notBeforeOf(transaction);
      for (const [row, progress] of state.branches.entries()) {
        const relevant = forward ? isActionRow(row) : progress.isUndoRequired;
        if (!relevant || progress.status !== 'prepared') continue;
        if (!arePrerequisitesDone(transaction, row, forward)) continue;
        open += 1;
        due = Math.min(due, notBeforeMs(row) ?? nowMs + definition.baseIntervalMs);
      }
      return open === 0 ? Math.min(due, nowMs + definition.baseIntervalMs) : due;
    }
  }
}

/**
 * Whether the row's prerequisites have succeeded: the earlier steps for an action, and the
 * compensations of the later steps for a compensation.
 */
function arePrerequisitesDone(
  { definition, state }: Transaction,
  row: number,
  forward: boolean,
): boolean {
  const { predecessors, successors } = graphOf(definition);
  const step = stepOfRow(row);
  if (forward) {
    const before = predecessors[step] ?? [];
    return before.every((number) => state.branches[actionRow(number)]?.status === 'succeed');
  }
  return (successors[step] ?? []).every((number) => {
    const progress = state.branches[compensateRow(number)];
    return progress?.isUndoRequired !== true || progress.status === 'succeed';
  });
}
