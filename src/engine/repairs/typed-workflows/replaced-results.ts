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

/** Undefined: the request replaces nothing, because it is a repeat, or no operator gave the response. */
export function planReplacedResult(
  stored: Transaction,
  { row, name }: { readonly row: number; readonly name: string },
  { outcome = 'succeeded', response }: Resolution,
  { timeMs }: RepairContext,
): Plan | undefined {
  const { definition, state } = stored;
  const progress = state.branches[row];
  const isByOperator = progress && lastAttempt(progress)?.detail.startsWith('marked as done');
  if (!isByOperator || outcome !== 'succeeded' || response === undefined) return undefined;
  const at = definition.branches.findIndex(
    ({ op, branchId }) => op === 'result' && branchId === definition.branches[row]?.branchId,
  );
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
    summary: `The response of the ${name} is replaced. The workflow goes on with this result.`,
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
  const later = stored.definition.branches.slice(resultRow + 1);
  if (later.some(({ op }) => op !== 'signal' && op !== 'result'))
    return 'the function has gone on with it';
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
