// Decides `flow.patched` for an id without a marker. Only true is recorded, so false must follow
// from the journal in every later replay. Pure.

import { isWaived } from './changes.ts';
import type { Workflow } from './definition.ts';
import { PATCH } from './steps.ts';
import type { JournalRow } from './wire.ts';

export const PATCH_ID = /^[\w.:-]{1,94}$/;

export function isMarker({ data }: JournalRow): boolean {
  return data === PATCH;
}

/**
 * Whether no recorded step lies ahead of the function. One that a deploy has removed on purpose is
 * never taken, and lies behind once the function has the result of a later one.
 */
export function isAtEnd(
  workflow: Workflow,
  rows: readonly JournalRow[],
  takenAs: (name: string) => { readonly isDelivered: boolean } | undefined,
): boolean {
  const steps = rows.filter((row) => !isMarker(row));
  // A wait can get its signal before it is on record, and a listed step may have been inserted.
  const passed = steps.findLastIndex(
    ({ name, op }) => op !== 'wait' && !isWaived(workflow, name) && takenAs(name)?.isDelivered,
  );
  return steps.every(
    ({ name }, at) => takenAs(name) !== undefined || (at < passed && isWaived(workflow, name)),
  );
}
