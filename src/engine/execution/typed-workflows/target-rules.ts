// Applies an operator's pauses, rate limits and concurrency limits for a target service to the
// workflow steps that workers run. A worker makes those calls itself, so the cluster cannot delay
// them. Instead, its response to each checkpoint request shows only the permitted steps (branch
// rows) as due.

import { targetOfRow } from '../../descriptions/index.ts';
import { leaseHolder } from '../../patterns/index.ts';
import type { Transaction } from '../../transaction/index.ts';
import type { OperationContext } from '../creation.ts';
import { TARGETS, type TargetRecord, targetAsOf } from '../target-records.ts';
import { rowsOfWorker } from './keyed.ts';
import { withPausesApplied } from './pauses.ts';
import { type RowWithRules, withLimitsApplied } from './permits/admission.ts';

/** `run` is the id of the worker's execution of the workflow that sent the request. */
export function withTargetRulesApplied(
  context: OperationContext,
  transaction: Transaction,
  run: string | undefined,
): Transaction {
  const { state } = context;
  const holder = leaseHolder(transaction);
  // A step whose outcome an operator has recorded by hand does not start again.
  const runnable = (holder === undefined ? [] : rowsOfWorker(transaction)).filter(
    (row) => transaction.state.branches[row]?.details?.resolution === undefined,
  );
  const withRules = rowsWithRules(context, transaction, runnable);
  if (
    withRules.length === 0 &&
    transaction.state.branches.every(({ details }) => !details?.throttle)
  )
    return transaction;
  const limited =
    holder === undefined || holder === run
      ? withLimitsApplied(state, transaction, { runnable, withRules }, context)
      : transaction;
  return withPausesApplied(limited, withRules, context);
}

/**
 * The rows whose target has a record of rules. Consecutive rows with the same target, as in a
 * fan-out, read it only once.
 */
function rowsWithRules(
  { state, timeMs }: OperationContext,
  transaction: Transaction,
  rows: readonly number[],
): readonly RowWithRules[] {
  const withRules: RowWithRules[] = [];
  let lastTarget: string | undefined;
  let record: TargetRecord | undefined;
  for (const row of rows) {
    const target = targetOfRow(transaction, row);
    if (target !== lastTarget) {
      const stored = TARGETS.get(state, target);
      record = stored && targetAsOf(stored, timeMs);
      lastTarget = target;
    }
    if (record !== undefined) withRules.push({ row, record });
  }
  return withRules;
}
