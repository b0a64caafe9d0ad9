// Records a signal for a durable workflow.
//
// Invariants
//   SG1. A name takes one signal. A repeat with the same data is a success, also after the end.
//   SG2. A signal that can no longer be delivered is refused, so its sender never takes a timeout
//        for an approval.

import { type Answer, isProgramFailing, leaseHolder, timerEndMs } from '../../patterns/index.ts';
import {
  error,
  failure,
  lastAttempt,
  nameOfTransaction,
  type Signal,
  samePayload,
  success,
  type Transaction,
} from '../../transaction/index.ts';
import { withRun } from './checkpoint.ts';
import { type Moment, WorkflowDraft } from './draft.ts';

const encoder = new TextEncoder();

/** `isRescue`: it comes from restored data, and the old cluster may have got the signal in time. */
export function recordSignal(
  stored: Transaction,
  signal: Signal,
  {
    rowsMax,
    isRescue = false,
    ...at
  }: Moment & { readonly rowsMax: number; readonly isRescue?: boolean },
): Answer {
  const { name, data, run, workflow } = signal;
  const ownName = nameOfTransaction(stored.definition) ?? '';
  if (workflow !== undefined && workflow !== ownName)
    return { result: failure(`this workflow is ${ownName}, and not ${workflow}`) };
  const draft = new WorkflowDraft(stored, at);
  const earlier = draft.find(name, 'signal');
  const payload = stored.definition.payloads[draft.rows[earlier]?.payload ?? -1];
  const isRepeat = payload !== undefined && samePayload(payload, encoder.encode(data));
  if (draft.hasSignal(name)) {
    const other = `the signal ${name} was sent before with other data, which stands`;
    return { result: isRepeat ? success(stored) : failure(other) };
  }
  const wait = draft.find(name, 'wait');
  const refusal = isRepeat ? rejectionOf(draft, earlier) : latenessOf(draft, wait, name, isRescue);
  if (refusal !== undefined) return { result: failure(refusal) };
  draft.add({ op: 'signal', name, data, status: 'succeed' });
  const excess = draft.excess(rowsMax);
  if (excess !== undefined) return { result: error(excess) };
  // A live run finds the signal at its next checkpoint, and a failing program keeps its backoff.
  const wakes = draft.isOpen(wait) && leaseHolder(stored) === undefined;
  if (wakes && !isProgramFailing(stored)) draft.planCallback(at.timeMs);
  const after =
    wakes && run !== undefined ? withRun(draft.transaction, run, at) : draft.transaction;
  return { result: success(after), after };
}

function rejectionOf(draft: WorkflowDraft, row: number): string {
  const progress = draft.progressOf(row);
  return `the workflow has rejected this signal: ${(progress && lastAttempt(progress))?.detail ?? ''}`;
}

/** SG2. */
function latenessOf(
  draft: WorkflowDraft,
  wait: number,
  name: string,
  isRescue: boolean,
): string | undefined {
  const { status, createTimeMs } = draft.state;
  if (status === 'aborting') return 'the workflow is being rolled back';
  if (status !== 'prepared')
    return `the workflow has ended as ${status === 'failed' ? 'failed' : 'a success'}`;
  if (isRescue && draft.progressOf(wait)?.status !== 'failed') return undefined;
  const { timeMs } = draft.at;
  const { timeoutMs = Number.POSITIVE_INFINITY } = draft.transaction.definition;
  if (timeMs >= createTimeMs + timeoutMs) return 'the workflow has timed out';
  const progress = draft.progressOf(wait);
  const endMs = progress && timerEndMs(progress);
  return endMs !== undefined && endMs <= timeMs
    ? `the wait for the signal ${name} has timed out`
    : undefined;
}
