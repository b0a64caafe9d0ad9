// Reads and writes the throttle of a workflow's branch row (docs/reference/glossary.md): its permit or its
// queue position under the rate and concurrency limits of the target service.

import { CALLBACK_ROW } from '../../../patterns/index.ts';
import type { Throttle, Transaction } from '../../../transaction/index.ts';
import type { WorkflowDraft } from '../draft.ts';

/**
 * Whether the row calls a service. A code step without the option `service` has the worker's own
 * URL, whose limits apply only to the coordinator's callbacks.
 */
export function callsService({ definition }: Transaction, row: number): boolean {
  const { branches, queryPrepared } = definition;
  const url = branches[row]?.url;
  return url !== queryPrepared && url !== branches[CALLBACK_ROW]?.url;
}

/** The row's throttle. Undefined: it has none, or a later attempt has outdated it. */
export function throttleOf(draft: WorkflowDraft, row: number): Throttle | undefined {
  const { details, attemptCount } = draft.progressOf(row) ?? {};
  return details?.throttle?.attemptCount === attemptCount ? details?.throttle : undefined;
}

/**
 * An unchanged row keeps its object identity, so that the chunk of rows in which it is stored is
 * not written again (state/parts-codec.ts).
 */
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
