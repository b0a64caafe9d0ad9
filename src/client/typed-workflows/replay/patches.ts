// Decides what `flow.patched(id)` returns if the workflow's journal (its recorded steps) has no
// marker for that id: true only once the replay has passed all recorded steps. A marker is a no-op
// step that records true. False is not recorded, so every later replay must be able to derive it
// from the journal. Pure.

import type { Workflow } from '../definition.ts';
import { PATCH } from '../steps/fingerprint.ts';
import type { JournalRow } from '../wire-types.ts';
import { isListedAsChanged } from './changes.ts';

export const PATCH_ID = /^[\w.:-]{1,94}$/;

/** Whether the row is the no-op step that records a `flow.patched()` call. */
export function isMarker({ data }: JournalRow): boolean {
  return data === PATCH;
}

/**
 * Whether the workflow's function has replayed past all recorded steps. A step that a deploy has
 * removed on purpose (`changedSteps`) is never reached, and counts as passed once the function has
 * the result of a later one. `findRequested` returns a step if the function has reached it.
 */
export function isAtEnd(
  workflow: Workflow,
  rows: readonly JournalRow[],
  findRequested: (name: string) => { readonly isDelivered: boolean } | undefined,
): boolean {
  let isPassed = false;
  // Scans backwards, so that in the middle of a long replay the first row checked returns false.
  for (const row of rows.toReversed()) {
    if (isMarker(row)) continue;
    const requested = findRequested(row.name);
    const isListed = isListedAsChanged(workflow, row.name);
    if (requested === undefined && !(isPassed && isListed)) return false;
    // Two kinds of result do not show that earlier steps are passed: a wait can get its signal
    // before it is recorded, and a step in `changedSteps` may have been inserted.
    if (row.op !== 'wait' && !isListed && requested?.isDelivered === true) isPassed = true;
  }
  return true;
}

/**
 * The markers that the function has not reached, and that `changedSteps` does not list. With
 * `before`, only those that are on record before that step.
 */
export function missedMarkers(
  workflow: Workflow,
  rows: Iterable<JournalRow>,
  findRequested: (name: string) => unknown,
  before?: JournalRow,
): readonly JournalRow[] {
  const missed: JournalRow[] = [];
  for (const row of rows) {
    if (row === before) break;
    if (isMarker(row) && findRequested(row.name) === undefined) missed.push(row);
  }
  return missed.filter(({ name }) => !isListedAsChanged(workflow, name));
}

export function missedPatchMessage({ name }: JournalRow): string {
  return `${name} is on record, but the function does not reach its flow.patched. Deploy the code with that patch, or list ${name} in changedSteps`;
}
