// Decides `flow.patched` for an id without a marker. Only true is recorded, so false must follow
// from the journal in every later replay. Pure.

import { isListedAsChanged } from './changes.ts';
import type { Workflow } from './definition.ts';
import { PATCH } from './steps.ts';
import type { JournalRow } from './wire.ts';

export const PATCH_ID = /^[\w.:-]{1,94}$/;

export function isMarker({ data }: JournalRow): boolean {
  return data === PATCH;
}

/**
 * Whether the function has passed all recorded steps. A step that a deploy has removed on purpose
 * is never taken, and counts as passed once the function has the result of a later one.
 */
export function isAtEnd(
  workflow: Workflow,
  rows: readonly JournalRow[],
  takenAs: (name: string) => { readonly isDelivered: boolean } | undefined,
): boolean {
  let isPassed = false;
  // From the end, so that a patch in a long replay is decided by the first row.
  for (const row of rows.toReversed()) {
    if (isMarker(row)) continue;
    const taken = takenAs(row.name);
    const isListed = isListedAsChanged(workflow, row.name);
    if (taken === undefined && !(isPassed && isListed)) return false;
    // A wait can get its signal before it is on record, and a listed step may have been inserted.
    if (row.op !== 'wait' && !isListed && taken?.isDelivered === true) isPassed = true;
  }
  return true;
}
