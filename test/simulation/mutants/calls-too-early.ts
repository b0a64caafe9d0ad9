// What a leader would have to believe to call participants before a decision is committed: used by the
// mutants `callBeforeCommit` and `compensateBeforeDecision`.

import type { Command } from '../../../src/engine/commands/index.ts';
import type { Patterns } from '../../../src/engine/patterns/index.ts';
import {
  type BranchResult,
  type Decision,
  dtmKindOf,
  type Transaction,
} from '../../../src/engine/transaction/index.ts';

/** `callBeforeCommit`: the transaction as a submit would create it. */
export function createdBeforeCommit(
  command: Command,
  patterns: Patterns,
  at: { readonly timeMs: number; readonly term: number },
): Transaction | undefined {
  if (command.kind !== 'operation' || command.request.kind !== 'submit') {
    return undefined;
  }
  const { transaction, defaults } = command.request;
  const pattern = patterns[dtmKindOf(transaction.type)];
  if (pattern?.validate(transaction) !== undefined) {
    return undefined;
  }
  return pattern?.create(transaction, defaults, { ...at, submitted: true });
}

/** `compensateBeforeDecision`: the transaction as the abort decision would leave it. */
export function abortedBeforeDecision(
  transaction: Transaction,
  results: readonly BranchResult[],
  decision: Extract<Decision, { to: 'aborting' }>,
): Transaction {
  const ended = new Map(results.map((result) => [result.row, result]));
  const branches = transaction.state.branches.map((progress, row) => {
    const outcome = ended.get(row)?.outcome;
    return {
      ...progress,
      isUndoRequired: progress.isUndoRequired || decision.compensate.includes(row),
      status: outcome === 'failure' ? ('failed' as const) : progress.status,
    };
  });
  return { ...transaction, state: { ...transaction.state, status: 'aborting', branches } };
}
