// The repair in which an operator records the outcome of a call with an idempotency key, after
// checking with the provider (such as a payment API). Terms: docs/reference/glossary.md. A key is an
// idempotency key (patterns/keyed-steps.ts).

import {
  attributionText,
  impossible,
  type Plan,
  type PlannedRepair,
  type RejectedRepair,
  type RepairContext,
  type Resolution,
} from '../commands/index.ts';
import { awaitedRows, isRunByWorker, pathOfRow, targetOfRow } from '../descriptions/index.ts';
import {
  beginNextPart,
  namePayment,
  pauseOf,
  TARGETS,
  targetAsOf,
  WorkflowDraft,
} from '../execution/index.ts';
import {
  hasNextPart,
  isFollowed,
  isPastPivot,
  isResolving,
  keyedStateOf,
  leasedUntilMs,
  leaseHolder,
  replacementKey,
  retryNow,
  valuesNeededOf,
} from '../patterns/index.ts';
import { restorePointOf } from '../state/index.ts';
import {
  callTimeoutMs,
  type IdempotencyKey,
  isFinal,
  isKeySent,
  isReadableJson,
  keyExpiresMs,
  keyStateOf,
  keyTextOf,
  type Transaction,
} from '../transaction/index.ts';
import { openStepRows } from './typed-workflows/steps.ts';

/** Revokes a workflow's lease when set as its holder, because no run can have this id. */
const REVOKED_RUN_ID = '(revoked)';
const CHECK_PROVIDER_FIRST =
  'Ask the provider first. A wrong outcome loses money, or moves it twice.';

/** The unfinished rows with an idempotency key whose call the provider may have received. */
export function rowsInDoubt({ definition, state }: Transaction): readonly number[] {
  if (isFinal(state.status)) return [];
  return state.branches.flatMap((progress, row) => {
    const { key, status, isUndoRequired, attemptCount } = progress;
    const isNeeded = definition.branches[row]?.op === 'action' || isUndoRequired;
    const mayBeSent = keyedStateOf(progress).kind === 'in_doubt' || attemptCount > 0;
    return key !== undefined && status === 'prepared' && isNeeded && mayBeSent ? [row] : [];
  });
}

/**
 * The cluster's calls with an idempotency key that are due, and were never sent. An operator may
 * settle them too, as after a refund by hand.
 */
export function queuedRows(stored: Transaction, nowMs: number): readonly number[] {
  const inDoubt = new Set(rowsInDoubt(stored));
  return awaitedRows(stored, nowMs).filter(
    (row) =>
      stored.state.branches[row]?.key !== undefined &&
      !inDoubt.has(row) &&
      !isRunByWorker(stored, row),
  );
}

/** Plans a repair that records the outcome of a call with an idempotency key. */
export function planKeyedOutcome(
  stored: Transaction,
  { row, name, key }: { readonly row: number; readonly name: string; readonly key: IdempotencyKey },
  resolution: Resolution,
  context: RepairContext,
): Plan {
  const { outcome, response = '' } = resolution;
  const { timeMs } = context;
  const rejected = outcomeRejection(stored, { row, name }, resolution, context);
  if (rejected !== undefined) return rejected;
  const planned = (after: Transaction, summary: string): PlannedRepair => ({
    kind: 'planned',
    after: retryNow(withWorkerWoken(after, timeMs), timeMs),
    summary: `The ${name}${isKeySent(key) ? `, with the key ${keyTextOf(stored, row)},` : ''} ${summary}`,
    warnings: [CHECK_PROVIDER_FIRST],
    row,
  });
  if (outcome === 'not-done') {
    const after = withNewKey(stored, row, key, context);
    if (isResolving(stored, row))
      return planned(after, 'had no effect, and is neither repeated nor compensated.');
    const sequel = `It is sent ${isKeySent(key) ? 'with a new key' : 'again'}.`;
    return { ...planned(after, 'had no effect.'), sequel };
  }
  const isAction = stored.definition.branches[row]?.op === 'action';
  if (outcome === 'refused') {
    if (!isAction || goesOnlyForward(stored, row))
      return impossible(`the ${name} cannot be refused; use not-done to send it with a new key`);
    const detail = attributionText('marked as refused', context);
    const after = withRowEnded(
      stored,
      row,
      'failed',
      { detail, data: JSON.stringify({ body: detail }) },
      timeMs,
    );
    return planned(after, 'counts as refused, and is not compensated.');
  }
  if (hasNextPart(stored, row)) {
    const draft = new WorkflowDraft(stored, { timeMs, term: 0 });
    beginNextPart(draft, row);
    return planned(draft.transaction, 'counts as a success, and its next request is sent.');
  }
  const values = valuesNeededOf(stored, row, response);
  const isStepResult = isAction && stored.definition.kind === 'typedWorkflow';
  if ((isStepResult || typeof values === 'string') && !isReadableJson(response))
    return impossible(`the ${name} needs the provider's response, as JSON in response`);
  if (typeof values === 'string')
    return impossible(`the ${name} needs another response: ${values}`);
  const result = {
    detail: attributionText('marked as done', context),
    data: response,
    values,
  };
  const plan = planned(
    withRowEnded(stored, row, 'succeed', result, timeMs),
    key.call.isPivot
      ? 'counts as a success, which commits the steps before it.'
      : 'counts as a success.',
  );
  return { ...plan, shapesCalls: isStepResult || values !== undefined };
}

function goesOnlyForward(stored: Transaction, row: number): boolean {
  return stored.state.type === 'msg' || isPastPivot(stored, row);
}

/** A success is never assumed: an operator is also asked to record that a provider has declined. */
function missingOutcomeText(stored: Transaction, row: number): string {
  const progress = stored.state.branches[row];
  const isRejected = progress?.key?.payment?.rejection !== undefined;
  const canBeRefused =
    stored.definition.branches[row]?.op === 'action' && !goesOnlyForward(stored, row);
  if (isRejected)
    return 'was rejected by its provider, so state the outcome (--outcome): not-done sends it again, and succeeded says that you have moved the money by hand';
  const otherwise = canBeRefused ? 'refused' : 'not-done';
  if (!isKeySent(progress?.key))
    return `is a pivot, so state the outcome (--outcome): succeeded if it has taken effect, and ${otherwise} if its service has declined it`;
  const state = isFollowed(progress) ? 'is pending at its provider' : 'has an idempotency key';
  return `${state}, so state the outcome (--outcome): succeeded if the money has moved, and ${otherwise} if the provider reports a failure`;
}

function outcomeRejection(
  stored: Transaction,
  { row, name }: { readonly row: number; readonly name: string },
  { outcome, response }: Resolution,
  context: RepairContext,
): RejectedRepair | undefined {
  const isDue = (): boolean =>
    openStepRows(stored).includes(row) || queuedRows(stored, context.timeMs).includes(row);
  if (!rowsInDoubt(stored).includes(row) && (outcome === 'not-done' || !isDue()))
    return impossible(`the ${name} has ended, or was never sent`);
  if (context.timeMs < leasedUntilMs(stored))
    return impossible('its program is running it, and may get the outcome; try again shortly');
  if (outcome === undefined) return impossible(`the ${name} ${missingOutcomeText(stored, row)}`);
  if (outcome === 'succeeded') return undefined;
  return response === undefined
    ? rejectionWhileInFlight(stored, row, name, context)
    : impossible(`the ${name} takes a response only if it has succeeded`);
}

/**
 * Rejects the repair while a call may be in flight: the provider cannot yet have confirmed that it
 * had no effect.
 */
export function rejectionWhileInFlight(
  stored: Transaction,
  row: number,
  name: string,
  context: RepairContext,
): RejectedRepair | undefined {
  return mayBeInFlight(stored, row, context)
    ? impossible(
        `a call of the ${name} may be on its way. Pause its target ("assent target pause"), wait for the call to end, and ask the provider again`,
      )
    : undefined;
}

function mayBeInFlight(
  stored: Transaction,
  row: number,
  { state, timeMs }: RepairContext,
): boolean {
  const { key, retryAtMs = 0 } = stored.state.branches[row] ?? {};
  if (key?.sinceMs === undefined || keyStateOf(key).kind === 'restored') return false;
  // Only lookups follow a payment that the provider has named.
  if (key.payment !== undefined) return false;
  // A workflow's worker sends only while it holds the lease (see `outcomeRejection`). A parked
  // transaction makes no calls, nor does a cluster in post-restore quarantine.
  if (isRunByWorker(stored, row) || stored.state.parked !== undefined) return false;
  if (restorePointOf(state)?.isQuarantined === true) return false;
  if (retryAtMs > timeMs && !retriesEarly(stored, key)) return false;
  const record = TARGETS.get(state, targetOfRow(stored, row));
  const pause = record && pauseOf(targetAsOf(record, timeMs), pathOfRow(stored, row));
  const lastSentMs = Math.min(keyExpiresMs(key), pause?.sinceMs ?? timeMs);
  return timeMs < lastSentMs + callTimeoutMs(stored, row);
}

/** With a retry limit, a retry can be sent before `retryAtMs`. */
function retriesEarly({ definition, state }: Transaction, key: IdempotencyKey): boolean {
  if (key.call.deduplication === 'none' && keyStateOf(key).kind === 'sent') return false;
  return state.status === 'submitted' && definition.options.retryLimit > 0;
}

/** Replaces the key, because the provider may have stored an error under it, or forgotten it. */
function withNewKey(
  { definition, state }: Transaction,
  row: number,
  old: IdempotencyKey,
  context: RepairContext,
): Transaction {
  const checkedForMs = keyStateOf(old).kind === 'restored' ? old.originMs : undefined;
  const key = { ...replacementKey(old, { definition, state }), checkedForMs };
  const branches = state.branches.map((progress, at) =>
    at === row
      ? { ...progress, key, updateTimeMs: context.timeMs, intervalMs: definition.baseIntervalMs }
      : progress,
  );
  return { definition, state: { ...state, branches } };
}

function withRowEnded(
  stored: Transaction,
  row: number,
  status: 'succeed' | 'failed',
  {
    detail,
    data,
    values,
  }: {
    readonly detail: string;
    readonly data: string;
    readonly values?: Readonly<Record<string, string>> | undefined;
  },
  timeMs: number,
): Transaction {
  const draft = new WorkflowDraft(stored, { timeMs, term: 0 });
  draft.conclude(row, status, detail, values);
  namePayment(draft, row, data);
  if (stored.definition.kind !== 'typedWorkflow' || draft.rows[row]?.op !== 'action')
    return draft.transaction;
  draft.end(row, status, data);
  // Revoke the expired lease. Its run could otherwise go on, and may have seen later results
  // without this one, which would break their order (execution/typed-workflows/checkpoint.ts).
  const { lease } = stored.state;
  if (lease !== undefined && leaseHolder(stored) !== undefined)
    draft.state.lease = { ...lease, run: REVOKED_RUN_ID };
  return draft.transaction;
}

/**
 * Schedules the callback to a typed workflow's worker for now. A suspended workflow would otherwise
 * not resume until the step's planned retry.
 */
function withWorkerWoken(transaction: Transaction, timeMs: number): Transaction {
  if (transaction.definition.kind !== 'typedWorkflow' || transaction.state.status !== 'prepared')
    return transaction;
  const draft = new WorkflowDraft(transaction, { timeMs, term: 0 });
  draft.planCallback(timeMs);
  return draft.transaction;
}
