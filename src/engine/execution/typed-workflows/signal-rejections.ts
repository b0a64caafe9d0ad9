// Signals that a worker cannot read, or has not read.
//
// Invariants
//   SG3. A signal that its sender's SDK has validated is never rejected: sender and worker have
//        different code, as in a rolling deploy. The checkpoint is invalid instead, which every SDK
//        reports as the workflow's error, so it is stuck until a worker can read the signal.

import type { WorkflowEvent } from '../../transaction/index.ts';
import type { WorkflowDraft } from './draft.ts';
import type { Event } from './new-steps.ts';

export function unreadSignalProblem(
  draft: WorkflowDraft,
  events: readonly WorkflowEvent[],
): string | undefined {
  if (draft.state.status !== 'prepared') return undefined;
  for (const event of events) {
    if (event.type !== 'reject') continue;
    if (draft.progressOf(draft.find(event.name, 'signal'))?.details?.isValidated === true)
      return `this worker cannot read the signal ${event.name}, which waits for code that can. To discard it, run "assent txn resolve GID '${event.name}' signal --outcome refused". The worker says: ${event.detail}`;
  }
  return undefined;
}

export function rejectSignal(
  draft: WorkflowDraft,
  { name, detail }: Event<'reject'>,
): string | undefined {
  if (!draft.hasSignal(name)) return `the signal ${name} has not arrived`;
  const row = draft.find(name, 'signal');
  draft.change(row, { status: 'prepared' });
  draft.recordAttempt(row, { outcome: 'failure', detail, durationMs: 0, intervalMs: 0 });
  draft.close(row, 'failed');
  return undefined;
}

/** Marks the signals whose waits have taken them although nothing awaited those any more. */
export function markUnread(draft: WorkflowDraft, names: readonly string[] = []): void {
  for (const name of names)
    if (draft.hasSignal(name)) draft.addDetails(draft.find(name, 'signal'), { isUnread: true });
}

/** Replaces the marks, because a function that goes on may read such a signal later. */
export function replaceUnread(draft: WorkflowDraft, names: readonly string[] | undefined): void {
  if (names === undefined || draft.state.status !== 'prepared') return;
  const unread = new Set(names);
  for (const [row, { op, branchId }] of draft.rows.entries()) {
    if (op !== 'signal') continue;
    const { isUnread, ...details } = draft.progressOf(row)?.details ?? {};
    if (unread.has(branchId)) draft.addDetails(row, { isUnread: true });
    else if (isUnread === true) draft.change(row, { details });
  }
}
