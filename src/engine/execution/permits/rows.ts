// Reads and writes what the rows of a workflow record of their target's limits.

import { OWN_CALL_ROW } from '../../patterns/index.ts';
import type { Throttle, Transaction } from '../../transaction/index.ts';
import type { WorkflowDraft } from '../durable/draft.ts';

/** Code without a `service` has its worker's URL, whose limits are meant for the callbacks. */
export function callsService({ definition }: Transaction, row: number): boolean {
  const { branches, queryPrepared } = definition;
  const url = branches[row]?.url;
  return url !== queryPrepared && url !== branches[OWN_CALL_ROW]?.url;
}

/** The row's throttle. Undefined: it has none, or a later attempt has outdated it. */
export function throttleOf(draft: WorkflowDraft, row: number): Throttle | undefined {
  const { details, attemptCount } = draft.progressOf(row) ?? {};
  return details?.throttle?.attemptCount === attemptCount ? details?.throttle : undefined;
}

/** A row that stays as it is keeps its object, so that its part is not written again. */
export function setThrottle(
  draft: WorkflowDraft,
  row: number,
  fields: Omit<Throttle, 'attemptCount'> | undefined,
  retryAtMs: number | undefined,
): void {
  const progress = draft.progressOf(row);
  if (progress === undefined) return;
  const throttle = fields && { ...fields, attemptCount: progress.attemptCount };
  const isSame = JSON.stringify(throttle) === JSON.stringify(progress.details?.throttle);
  if (isSame && retryAtMs === progress.retryAtMs) return;
  const details = { ...progress.details, throttle };
  const isEmpty = Object.values(details).every((value) => value === undefined);
  draft.change(row, { details: isEmpty ? undefined : details, retryAtMs });
}
