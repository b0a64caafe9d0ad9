// Changes the row of a call that follows its payment (patterns/payments.ts). Workers' checkpoints,
// the leader's own calls and webhooks all end up here.

import {
  hasNextPart,
  isFirstFailedLookup,
  isFollowed,
  nextFollowUpMs,
  outcomeFieldOf,
  overdueMsOf,
  paymentIdsIn,
  valuesNeededOf,
} from '../../patterns/index.ts';
import {
  asRestored,
  asUnsent,
  type IdempotencyKey,
  lastAttempt,
  NEVER_MS,
  type Payment,
  withJsonValueAt,
} from '../../transaction/index.ts';
import type { WorkflowDraft } from '../typed-workflows/draft.ts';

interface Decision {
  readonly status: 'succeed' | 'failed';
  /** Says where it comes from. */
  readonly detail: string;
  readonly success?: Payment['success'];
}

export function changePayment(draft: WorkflowDraft, row: number, changes: Partial<Payment>): void {
  const { key } = draft.progressOf(row) ?? {};
  if (key?.payment !== undefined)
    draft.change(row, { key: { ...key, payment: { ...key.payment, ...changes } } });
}

/** Records the payment that the response names, unless the row has one or does not follow it. */
export function namePayment(draft: WorkflowDraft, row: number, response: string): void {
  const { key } = draft.progressOf(row) ?? {};
  const follow = key?.payment === undefined ? key?.call.follow : undefined;
  const ids = follow && paymentIdsIn(follow, response);
  if (key !== undefined && ids !== undefined)
    draft.change(row, { key: { ...key, payment: { ids, sinceMs: draft.at.timeMs } } });
}

/** Records that the response has named a pending payment, or that it is still pending. */
export function keepFollowing(
  draft: WorkflowDraft,
  row: number,
  response: string | undefined,
): void {
  const wasFollowed = isFollowed(draft.progressOf(row));
  if (response !== undefined && !wasFollowed) beginFollowing(draft, row, response);
  const progress = draft.progressOf(row);
  const { call, payment } = progress?.key ?? {};
  if (progress === undefined || payment === undefined || progress.retryAtMs === NEVER_MS) return;
  const { timeMs } = draft.at;
  const last = lastAttempt(progress);
  // An attempt has a status if its retry time comes from Retry-After.
  const earliestMs = last?.status === undefined ? 0 : (progress.retryAtMs ?? 0);
  // Lookups are no attempts that a retry limit counts.
  const ongoingCount = progress.ongoingCount - (last?.outcome === 'ongoing' ? 1 : 0);
  const isOverdue = timeMs >= overdueMsOf(call?.follow, payment);
  const isFailedLookup = wasFollowed && !isOverdue && last?.outcome === 'unknown';
  const isRepeat = isFirstFailedLookup(progress);
  const retryAtMs = Math.max(earliestMs, nextFollowUpMs(call?.follow, payment, timeMs, isRepeat));
  const unknownCount = progress.unknownCount - (isFailedLookup ? 1 : 0);
  draft.change(row, { retryAtMs, ongoingCount, unknownCount });
  if (isOverdue) changePayment(draft, row, { isOverdue: true });
}

function beginFollowing(draft: WorkflowDraft, row: number, response: string): void {
  namePayment(draft, row, response);
  // A step's result must not depend on whether a lookup or a webhook came first.
  const { path = '', success: [value] = [] } = outcomeFieldOf(draft.transaction, row) ?? {};
  const final =
    value === undefined ? response : withJsonValueAt(response, path, JSON.stringify(value));
  if (isFollowed(draft.progressOf(row)))
    changePayment(draft, row, { success: successOf(draft, row, final) });
}

/** What the row records if this is its final response. Undefined: that lacks a needed value. */
function successOf(draft: WorkflowDraft, row: number, response: string): Payment['success'] {
  const values = valuesNeededOf(draft.transaction, row, response);
  if (typeof values === 'string') return undefined;
  return { result: isWorkflowStep(draft, row) ? draft.addPayload(response) : undefined, values };
}

function isWorkflowStep({ transaction, rows }: WorkflowDraft, row: number): boolean {
  return transaction.definition.kind === 'typedWorkflow' && rows[row]?.op === 'action';
}

/** Gives an open row its result. A workflow's step gets it like an operator's (resolutions.ts). */
export function decidePayment(
  draft: WorkflowDraft,
  row: number,
  { status, detail, success }: Decision,
): void {
  if (isWorkflowStep(draft, row)) {
    const data = status === 'succeed' ? (success?.result ?? '') : JSON.stringify({ body: detail });
    draft.addDetails(row, { resolution: { status, data, detail, isIdle: true } });
  } else if (status === 'failed' && draft.rows[row]?.op !== 'action')
    rejectCompensation(draft, row, detail);
  else if (status === 'succeed' && hasNextPart(draft.transaction, row)) beginNextPart(draft, row);
  else draft.conclude(row, status, detail, success?.values);
}

/**
 * Records that the provider has rejected the compensation. The leader then sends the lookup
 * `undoneIf`, or parks the call, because the provider may still retry the compensation by itself.
 */
export function rejectCompensation(draft: WorkflowDraft, row: number, rejection: string): void {
  changePayment(draft, row, { rejection });
  draft.change(row, { retryAtMs: draft.at.timeMs });
}

/** Moves a compensation on to its next request, which has a key of its own. */
export function beginNextPart(
  draft: WorkflowDraft,
  row: number,
  call?: IdempotencyKey['call'],
): void {
  const { key } = draft.progressOf(row) ?? {};
  if (key === undefined) return;
  const { payment, part = 0, earlierIds = [], originMs, term, sinceMs } = key;
  // The cluster from which this one was restored may have sent the next request too.
  const isBackdated = originMs !== undefined && term === undefined && sinceMs !== undefined;
  const isPaid = payment !== undefined && payment.rejection === undefined;
  draft.change(row, {
    retryAtMs: undefined,
    key: {
      ...(isBackdated ? asRestored(key, sinceMs) : asUnsent(key)),
      call: call ?? key.call,
      part: part + 1,
      payment: undefined,
      earlierIds: isPaid ? [...earlierIds, ...payment.ids] : key.earlierIds,
    },
  });
}
