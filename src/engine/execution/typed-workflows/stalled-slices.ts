// Lets the window of a fan-out slide past items that are stuck (docs/workflow-protocol.md §10). A
// slice is the child workflow whose own children are some of the items. When only its stragglers
// are left, its parent is told how many, and can give the other slots to the next slice.
//
// Invariants
//   FW1. A slice is stalled if it has a free slot, so it has begun all its items, and none has
//        ended for twice their mean duration. So an ordinary tail wakes no parent.
//   FW2. A parent's run is not suspended before it has seen a new stall.

import { CALLBACK_ROW, callbackOf, isRunning, isWorkerFailing } from '../../patterns/index.ts';
import {
  jsonValueAt,
  nameOfTransaction,
  parsedValueAt,
  type Transaction,
  type TransactionDefinition,
  type WorkflowEvent,
} from '../../transaction/index.ts';
import type { WorkflowDraft } from './draft.ts';

const WORKFLOW_NAME_LENGTH_MAX = 128;
/** A join, a child and a result. */
const ROWS_PER_SLICE = 3;
const QUIET_MS = { min: 5_000, max: 60_000 };

/** The SDKs' workflows for slices. */
const SLICE = 'assent.fanOut';
const INDEPENDENT_SLICE = 'assent.fanOutIndependent';

export function isSlice(workflow: Transaction): boolean {
  return nameOfTransaction(workflow.definition) === SLICE || hasIndependentItems(workflow);
}

export function hasIndependentItems({ definition }: Transaction): boolean {
  return nameOfTransaction(definition) === INDEPENDENT_SLICE;
}

/**
 * The workflow of a slice's items, unless they have workers of their own, as Python allows. `name` is
 * that of the transaction, which may be no slice.
 */
export function itemWorkflowOf(
  definition: TransactionDefinition,
  name: string,
): string | undefined {
  if (name !== SLICE && name !== INDEPENDENT_SLICE) return undefined;
  const input = new TextDecoder().decode(callbackOf(definition).payload);
  const workflow = parsedValueAt(input, '/workflow', input.length);
  if (workflow === undefined || jsonValueAt(input, '/start/query_prepared') !== undefined)
    return undefined;
  return typeof workflow === 'string' ? workflow.slice(0, WORKFLOW_NAME_LENGTH_MAX) : undefined;
}

/** Why the fan-outs that these events begin would fill the journal before their last slice. */
export function fanOutExcess(
  draft: WorkflowDraft,
  events: readonly WorkflowEvent[],
  rowsMax: number,
): string | undefined {
  let freeRows = rowsMax - draft.rows.length;
  for (const event of events) {
    if (event.type !== 'child' || event.slices === undefined || !isRunning(draft.state)) continue;
    const slicesMax = 1 + Math.floor(freeRows / ROWS_PER_SLICE);
    if (event.slices > slicesMax)
      return `step ${event.name}: this fan-out has ${event.slices} slices, and the journal has room for ${slicesMax} (transactions.rowsMax). No item has begun. Pass fewer or smaller items, or divide them among child workflows`;
    freeRows -= ROWS_PER_SLICE * (event.slices - 1);
  }
  return undefined;
}

/** Call it when a run suspends. Marks a stalled slice, or plans a callback to look again (FW1). */
export function watchSlice(slice: WorkflowDraft): void {
  const { lineage } = slice.state;
  if (lineage?.parent === undefined) return;
  let [concurrency, running, ended, totalMs, lastMs] = [0, 0, 0, 0, 0];
  for (const [row, { op }] of slice.rows.entries()) {
    const progress = slice.progressOf(row);
    if (op === 'join') concurrency = progress?.details?.concurrency ?? 0;
    if (op !== 'child' || progress === undefined) continue;
    const { createTimeMs, finishTimeMs } = progress;
    if (finishTimeMs === undefined) running += 1;
    else [ended, totalMs] = [ended + 1, totalMs + finishTimeMs - createTimeMs];
    lastMs = Math.max(lastMs, finishTimeMs ?? createTimeMs);
  }
  if (running === 0 || running >= concurrency || running === lineage.stragglers) return;
  const usualMs = Math.round((2 * totalMs) / Math.max(1, ended));
  const stalledMs = lastMs + Math.min(QUIET_MS.max, Math.max(QUIET_MS.min, usualMs));
  if (slice.at.timeMs < stalledMs) slice.planCallback(stalledMs);
  else slice.state.lineage = { ...lineage, stragglers: running };
}

/** How many items the slice still runs, if this change has marked it as stalled. */
export function newStragglersOf(
  before: Transaction | undefined,
  { state }: Transaction,
): number | undefined {
  const { stragglers } = state.lineage ?? {};
  return stragglers === before?.state.lineage?.stragglers ? undefined : stragglers;
}

/** Records the stall of the slice in the `child` row `row`, and wakes its parent. */
export function noteStall(parent: WorkflowDraft, row: number, stragglers: number): void {
  if (!parent.isOpen(row) || !isRunning(parent.state)) return;
  parent.addDetails(row, { stragglers });
  parent.state.lineage = { ...parent.state.lineage, hasNewStall: true };
  if (!isWorkerFailing(parent.transaction))
    parent.change(CALLBACK_ROW, { retryAtMs: parent.at.timeMs });
}

/** Whether the response to this request is the first to show a stall (FW2). */
export function takeNewStall({ state }: WorkflowDraft): boolean {
  if (state.lineage?.hasNewStall !== true) return false;
  state.lineage = { ...state.lineage, hasNewStall: undefined };
  return true;
}
