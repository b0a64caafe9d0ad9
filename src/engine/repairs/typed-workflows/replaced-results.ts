// Replaces the response that an operator has recorded for a step, as when it misses the step's schema.
//
// Invariants
//   RS3. A response is replaced only while no run has it, and nothing in the journal can depend on it.

import {
  impossible,
  type Plan,
  type RepairContext,
  type Resolution,
} from '../../commands/index.ts';
import { WorkflowDraft } from '../../execution/index.ts';
import { isRunning, leaseHolder, valuesNeededOf } from '../../patterns/index.ts';
import { isReadableJson, lastAttempt, type Transaction } from '../../transaction/index.ts';

function isRecordedByOperator({ state }: Transaction, row: number): boolean {
  const progress = state.branches[row];
  return (
    progress?.status === 'succeed' &&
    lastAttempt(progress)?.detail.startsWith('marked as done') === true
  );
}

function resultRowOf({ definition: { branches } }: Transaction, row: number): number {
  return branches.findIndex(
    ({ op, branchId }) => op === 'result' && branchId === branches[row]?.branchId,
  );
}

function hasGoneOn({ definition }: Transaction, resultRow: number): boolean {
  const later = definition.branches.slice(resultRow + 1);
  return later.some(({ op }) => op !== 'signal' && op !== 'result');
}

/** The steps whose recorded responses can still be replaced (RS3). */
export function replaceableRows(stored: Transaction): readonly number[] {
  if (stored.definition.kind !== 'typedWorkflow' || !isRunning(stored.state)) return [];
  return stored.definition.branches.flatMap(({ op }, row) => {
    const at = op === 'action' && isRecordedByOperator(stored, row) ? resultRowOf(stored, row) : -1;
    return at >= 0 && !hasGoneOn(stored, at) ? [row] : [];
  });
}

/** Undefined: the request replaces nothing, because it is a repeat, or no operator gave the response. */
export function planReplacedResult(
  stored: Transaction,
  { row, name }: { readonly row: number; readonly name: string },
  { outcome = 'succeeded', response }: Resolution,
  { timeMs }: RepairContext,
): Plan | undefined {
  const { definition, state } = stored;
  if (!isRecordedByOperator(stored, row) || outcome !== 'succeeded' || response === undefined)
    return undefined;
  const at = resultRowOf(stored, row);
  if (at < 0 || !isRunning(state)) return undefined;
  const recorded = definition.payloads[definition.branches[at]?.payload ?? -1];
  if (recorded instanceof Uint8Array && new TextDecoder().decode(recorded) === response)
    return undefined;
  const problem = problemOf(stored, row, at, response);
  if (problem !== undefined)
    return impossible(`the response of the ${name} cannot be replaced: ${problem}`);
  const draft = new WorkflowDraft(stored, { timeMs, term: 0 });
  draft.redefine(at, { op: 'result', url: '' }, response);
  const excess = draft.excess(draft.rows.length);
  if (excess !== undefined) return impossible(excess);
  draft.planCallback(timeMs);
  return {
    kind: 'planned',
    after: draft.transaction,
    summary: `The response of the ${name} is replaced.`,
    sequel: 'The workflow goes on with this result.',
    row,
    shapesCalls: true,
    hashedFields: [response],
  };
}

function problemOf(
  stored: Transaction,
  row: number,
  resultRow: number,
  response: string,
): string | undefined {
  if (!isReadableJson(response)) return 'the new one is not JSON';
  if (hasGoneOn(stored, resultRow)) return 'the function has gone on with it';
  if (leaseHolder(stored) !== undefined) return 'its program is running; try again shortly';
  const values = valuesNeededOf(stored, row, response);
  if (typeof values === 'string') return values;
  const progress = stored.state.branches[row];
  const recorded = (progress && lastAttempt(progress)?.values) ?? {};
  const [changed] =
    Object.entries(values ?? {}).find(
      ([pointer, value]) => (recorded[pointer] ?? value) !== value,
    ) ?? [];
  return changed && `its compensation uses ${changed}, which must stay the same`;
}
