// The typed workflows whose ending has met a pivot, for the list of problems. They have
// their own keys, because no index can find them among the other transactions.
//
//   0x18 gid    what has happened, as a JSON document

import type { EndingCause } from '../../transaction/index.ts';
import { type ReadableState, readDocument, writeDocument } from '../collections.ts';
import { gidBytes, gidOfBytes, type KeyRange } from '../keyspace.ts';
import type { Key, MutableState } from '../types.ts';

export interface WorkflowProblem {
  /**
   * What has ended the workflow after a pivot. Or it runs on: after its timeout (`overdue`), after
   * the last attempt of a step (`retrying`), after an abort (`aborted`), or while an ancestor's
   * ending waits (`awaited`). `restore`: its rollback may have missed steps that a restore has lost.
   */
  readonly cause:
    | Exclude<EndingCause, 'cancel' | 'parentCancel'>
    | 'overdue'
    | 'retrying'
    | 'aborted'
    | 'awaited'
    | 'restore';
  /** That ancestor. */
  readonly waitingGid?: string | undefined;
  readonly sinceMs: number;
}

export const WORKFLOW_PROBLEM_RANGE: KeyRange = { gte: '\x18', lt: '\x19' };

const keyOf = (gid: string): Key => WORKFLOW_PROBLEM_RANGE.gte + gidBytes(gid);

export function workflowProblemOf(state: ReadableState, gid: string): WorkflowProblem | undefined {
  return readDocument(state, keyOf(gid)) as WorkflowProblem | undefined;
}

/** Undefined deletes the entry. */
export function writeWorkflowProblem(
  state: MutableState,
  gid: string,
  problem: WorkflowProblem | undefined,
): void {
  if (problem === undefined) state.delete(keyOf(gid));
  else writeDocument(state, keyOf(gid), problem);
}

/** Decodes an entry of `WORKFLOW_PROBLEM_RANGE`. */
export function workflowProblemIn([key, bytes]: readonly [Key, Uint8Array]): WorkflowProblem & {
  readonly gid: string;
} {
  const problem = readDocument({ get: () => bytes }, key) as WorkflowProblem;
  return { gid: gidOfBytes(key.slice(WORKFLOW_PROBLEM_RANGE.gte.length)), ...problem };
}
