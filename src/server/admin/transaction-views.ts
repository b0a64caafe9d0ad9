// A transaction as the admin API (/v1) shows it. Terms: docs/reference/glossary.md.
//
// Invariants
//   TV1. What clients and participants wrote appears only in the detail view, as `Visibility`
//       allows, and with `showsTexts` in a failure's reason and a stuck group's example.
//       That is payloads, headers,
//       custom data, progress, responses, stack traces, reasons, and the query and the user of a URL.

import type { ResponseOf } from '../../contract/index.ts';
import {
  type AwaitedChild,
  activityOf,
  blockerOf,
  blockersOf,
  describeTransaction,
  errorKindOf,
  failureOf,
  isCancelled,
  isFailing,
  isRunByWorker,
  nextTryOf,
  pendingRollbackOf,
  type RowStates,
  recapOf,
  rowStatesOf,
  shownStatusOf,
  targetOfRow,
} from '../../engine/descriptions/index.ts';
import { isHeld as awaitsRelease } from '../../engine/execution/index.ts';
import {
  isPendingAtProvider,
  isPivot,
  isTimer,
  outcomeOf,
  rowOrderOf,
  stepsOf,
  timerEndMs,
  untakenSignals,
  valuesIn,
} from '../../engine/patterns/index.ts';
import {
  explain,
  holdOn,
  namedEffectsOf,
  type QueryContext,
  rollbackText,
} from '../../engine/queries/index.ts';
import {
  awaitsOperator,
  concurrencyKeyOf,
  hasPrefix,
  isKeySent,
  isQueued,
  keyTextOf,
  labelsOf,
  lastAttempt,
  nameOfTransaction,
  payloadBytes,
  publishedProgressOf,
  redactedUrl,
  stepNameOf,
  stepOptionsOf,
  type Transaction,
  truncateText,
} from '../../engine/transaction/index.ts';
import { earlierRunsView, lineageView, rowDetailsView } from './lineage-views.ts';
import { decodedData, stepViewer, textIn } from './step-views.ts';

type Summary = ResponseOf<'GET /v1/transactions'>['transactions'][number];
type Detail = ResponseOf<'GET /v1/transactions/{gid}'>;
type StuckGroup = ResponseOf<'GET /v1/stuck'>['groups'][number];
type Row = Detail['rows'][number];
type Progress = Transaction['state']['branches'][number];

export interface Visibility {
  /** Whether responses, reasons and whole URLs are shown. */
  readonly texts: boolean;
  readonly payloads: boolean;
  readonly fromRow: number;
}

/** A page of rows ends once its JSON reaches this length. */
const ROWS_LENGTH_MAX = 1_024 * 1_024;
const LISTED_REASON_BYTES_MAX = 256;
const HIDDEN = '[redacted]';

export function summaryView(
  transaction: Transaction,
  queryContext: QueryContext,
  showsTexts = false,
): Summary {
  const { definition, state } = transaction;
  const { gid, type, status } = state;
  // For a typed workflow, only the rows that are steps are counted.
  const branches =
    definition.kind === 'typedWorkflow'
      ? state.branches.filter((_, row) => isStep(transaction, row))
      : state.branches;
  const countOf = (wanted: Row['status']): number =>
    branches.filter((row) => row.status === wanted).length;
  return {
    gid,
    name: nameOfTransaction(definition) ?? null,
    labels: labelsOf(definition),
    type,
    status,
    shownStatus: shownStatusOf(transaction, queryContext.nowMs),
    outcome: status === 'failed' ? outcomeOf(transaction) : undefined,
    failure: failureView(transaction, showsTexts),
    pendingRollback: pendingRollbackOf(transaction),
    protocol: definition.protocol,
    createdMs: state.createTimeMs,
    updatedMs: state.updateTimeMs,
    finishedMs: state.finishTimeMs ?? state.rollbackTimeMs ?? null,
    rowCounts: { all: branches.length, succeeded: countOf('succeed'), failed: countOf('failed') },
    attemptCount: branches.reduce((most, row) => Math.max(most, row.attemptCount), 0),
    obstacle: blockerView(transaction, queryContext),
    ...activityOf(transaction, queryContext.nowMs),
    cancelled: isCancelled(transaction) || undefined,
    ...lineageView(transaction),
    concurrencyKey: concurrencyKeyOf(transaction),
    queued: isQueued(transaction) || undefined,
  };
}

function failureView(transaction: Transaction, showsTexts: boolean): Summary['failure'] {
  const failure = failureOf(transaction);
  if (failure === undefined) return undefined;
  const { kind, step, reason } = failure;
  return { kind, step, reason: showsTexts ? truncateText(reason, LISTED_REASON_BYTES_MAX) : null };
}

function isStep(transaction: Transaction, row: number): boolean {
  const op = transaction.definition.branches[row]?.op;
  return op === 'resume'
    ? isFailing(transaction, row)
    : op !== 'result' && op !== 'signal' && op !== 'join';
}

/**
 * The API's `obstacle`: the call that blocks the transaction. `hold` is what holds that call back:
 * a pause, an open circuit breaker or a post-restore quarantine.
 */
function blockerView(
  transaction: Transaction,
  { nowMs, isThrottled, holdOf }: QueryContext,
): Summary['obstacle'] {
  const blocker = blockerOf(transaction, nowMs, isThrottled);
  if (blocker === undefined) return null;
  const { row = null, target, errorKind, attemptCount, nextTryMs = null } = blocker;
  const { branchId = null, op = null } = transaction.definition.branches[row ?? -1] ?? {};
  const targetHold = holdOn(transaction, blocker, holdOf);
  const hold = awaitsRelease(transaction) ? 'quarantine' : (targetHold?.kind ?? null);
  return {
    row,
    branchId,
    stepName: nameOfStep(transaction, row ?? -1) ?? null,
    op,
    target: target || null,
    errorKind,
    attemptCount,
    nextTryMs: hold === null ? nextTryMs : null,
    hold,
    ...(targetHold?.kind === 'paused' &&
      targetHold.path !== undefined && { pausedPath: targetHold.path }),
  };
}

/** The steps of a typed workflow have their names as branch ids. */
function nameOfStep(transaction: Transaction, row: number): string | undefined {
  const { definition } = transaction;
  const branch = definition.branches[row];
  return definition.kind === 'typedWorkflow' && row > 0
    ? branch && stepNameOf(branch.branchId)
    : stepOptionsOf(definition, row)?.name;
}

/** The step and the last response (the API's "answer") of a stuck group's sample transaction. */
export function exampleView(
  transaction: Transaction | undefined,
  group: Pick<StuckGroup, 'target' | 'route' | 'errorKind' | 'thrownAt'>,
  { nowMs, isThrottled }: QueryContext,
  showsTexts: boolean,
): Pick<StuckGroup, 'step' | 'answer' | 'thrownAt'> {
  const { row, thrownAt } =
    (transaction && blockersOf(transaction, nowMs, isThrottled))?.find(
      ({ target, path, errorKind, thrownAt: frame }) =>
        frame === group.thrownAt &&
        target === (group.target ?? '') &&
        hasPrefix(path, group.route ?? '/') &&
        errorKind === group.errorKind,
    ) ?? {};
  const progress = transaction?.state.branches[row ?? -1];
  if (transaction === undefined || row === undefined || progress === undefined)
    return { step: null, answer: null };
  const response = showsTexts ? lastAttempt(progress)?.detail : undefined;
  return {
    step: nameOfStep(transaction, row) ?? null,
    answer: response || null,
    thrownAt: showsTexts ? thrownAt : undefined,
  };
}

export function explanationView(
  transaction: Transaction,
  queryContext: QueryContext,
): Detail['explanation'] {
  const {
    sentence,
    cause,
    waitsFor = null,
    untilMs = null,
    unblock = null,
  } = explain(transaction, queryContext);
  return { sentence, cause, waitsFor, untilMs, unblock };
}

export function detailView(
  transaction: Transaction,
  queryContext: QueryContext,
  visibility: Visibility,
  children?: readonly AwaitedChild[],
): Omit<Detail, 'index'> {
  const { definition, state } = transaction;
  const { options, customData } = definition;
  const { rollbackReason, forced, result } = state;
  const { nowMs } = queryContext;
  const states = rowStatesOf(transaction, nowMs, children);
  const reasonOf = (text: string): string =>
    visibility.texts || text === '' ? text : (rollbackText(text) ?? HIDDEN);
  return {
    ...summaryView(transaction, queryContext, visibility.texts),
    explanation: explanationView(transaction, queryContext),
    recap: recapOf(transaction, states.steps),
    concurrent: definition.concurrent,
    timeoutMs: definition.timeoutMs ?? null,
    requestTimeoutMs: definition.requestTimeoutMs,
    retryIntervalMs: definition.baseIntervalMs,
    retryLimit: options.retryLimit > 0 ? options.retryLimit : null,
    traceId: definition.trace?.anchor && definition.trace.context.traceId,
    rollbackReason: reasonOf(rollbackReason) || null,
    forced:
      forced === undefined
        ? null
        : {
            by: forced.by,
            reason: reasonOf(forced.reason),
            notUndone: describeTransaction(transaction, nowMs).notUndone,
          },
    ...remainsView(transaction),
    redacted: !visibility.texts,
    data: visibility.payloads
      ? { headers: options.branchHeaders, customData, result, ...decodedData(transaction) }
      : null,
    progress: publishedView(transaction, visibility),
    earlierRuns: earlierRunsView(transaction),
    keyHolder: queryContext.lock?.holder,
    ...rowsView(transaction, states, visibility),
    nowMs,
  };
}

function publishedView(transaction: Transaction, { payloads }: Visibility): Detail['progress'] {
  const progress = publishedProgressOf(transaction);
  if (progress === undefined) return undefined;
  const { version, atMs, data } = progress;
  return { version, updatedMs: atMs, data: payloads ? data : null };
}

function remainsView(transaction: Transaction): Pick<Detail, 'effects' | 'untakenSignals'> {
  const untaken = untakenSignals(transaction);
  return {
    ...(transaction.state.status === 'failed' && { effects: namedEffectsOf(transaction) }),
    ...(untaken.length > 0 && { untakenSignals: untaken }),
  };
}

function rowsView(
  transaction: Transaction,
  { awaited, calls, steps }: RowStates,
  visibility: Visibility,
): Pick<Detail, 'rows' | 'nextRow'> {
  const { definition, state } = transaction;
  const orderOf = rowOrderOf(definition);
  const shownSteps = new Map(steps.map((step) => [step.row, step]));
  const viewOfStep = stepViewer(transaction, visibility);
  const states = new Map(stepsOf(transaction).map((step) => [step.row, step.state.kind]));
  const rows: Row[] = [];
  let length = 0;
  for (let row = visibility.fromRow; ; row += 1) {
    const branch = definition.branches[row];
    const progress = state.branches[row];
    if (branch === undefined || progress === undefined) return { rows, nextRow: null };
    if (length >= ROWS_LENGTH_MAX) return { rows, nextRow: row };
    const { after, compensates = null } = orderOf(row);
    // For a step that a worker runs, the row stores only a fingerprint of the payload.
    const payload = isRunByWorker(transaction, row)
      ? undefined
      : definition.payloads[branch.payload ?? -1];
    const step = shownSteps.get(row);
    const view = {
      row,
      branchId: branch.branchId,
      ...stepView(transaction, row, visibility),
      op: branch.op,
      url: visibility.texts ? branch.url : redactedUrl(branch.url),
      target: targetOfRow(transaction, row) || null,
      after,
      compensates,
      state: calls[row] ?? 'idle',
      step: step && viewOfStep(step),
      stepState: states.get(row),
      ...progressView(progress, awaited.has(row), visibility),
      ...(isUncalled(transaction, row, compensates) && { attemptCount: 0, attempts: [] }),
      ...rowDetailsView(progress),
      ...(awaitsOperator(state) ? { nextTryMs: null } : {}),
      untilMs: isTimer(branch.op) ? timerEndMs(progress) : undefined,
      payloadBytes: payload?.length ?? 0,
      payload:
        visibility.payloads && payload !== undefined ? payloadView(payloadBytes(payload)) : null,
    };
    rows.push(view);
    length += JSON.stringify(view).length;
  }
}

/** A compensation without a URL gets a successful attempt, although no call is made. */
function isUncalled({ definition }: Transaction, row: number, compensates: number | null): boolean {
  return (
    compensates !== null && definition.type !== 'workflow' && definition.branches[row]?.url === ''
  );
}

export function idempotencyKeyView(transaction: Transaction, row: number): string | undefined {
  return isKeySent(transaction.state.branches[row]?.key) ? keyTextOf(transaction, row) : undefined;
}

function stepView(
  { definition, state }: Transaction,
  row: number,
  visibility: Visibility,
): Pick<
  Row,
  'stepName' | 'headers' | 'inputs' | 'idempotencyKey' | 'payment' | 'needsResponse' | 'values'
> {
  const { headers, inputs, compensateInputs } = stepOptionsOf(definition, row) ?? {};
  const extraInputs = definition.branches[row]?.op === 'compensate' ? compensateInputs : undefined;
  const progress = state.branches[row];
  const isResult = definition.kind === 'typedWorkflow' && definition.branches[row]?.op === 'action';
  const name = nameOfStep({ definition, state }, row) ?? null;
  const isBranchId =
    definition.kind === 'typedWorkflow' && name === definition.branches[row]?.branchId;
  return {
    stepName: isBranchId ? null : name,
    idempotencyKey: idempotencyKeyView({ definition, state }, row),
    payment: progress?.key?.payment && {
      ids: progress.key.payment.ids,
      pending: isPendingAtProvider(progress),
    },
    inputs: extraInputs === undefined ? inputs : { ...inputs, ...extraInputs },
    needsResponse: isResult || valuesIn(definition, row, '') !== undefined ? true : undefined,
    ...(visibility.payloads ? { headers, values: progress && lastAttempt(progress)?.values } : {}),
  };
}

function progressView(progress: Progress, awaited: boolean, visibility: Visibility) {
  return {
    status: progress.status,
    awaited,
    // `wanted`: the row is a compensation that must be called.
    wanted: progress.isUndoRequired,
    committed: progress.isCommitted,
    pivot: isPivot(progress) || undefined,
    createdMs: progress.createTimeMs,
    finishedMs: progress.finishTimeMs ?? null,
    nextTryMs: awaited ? (nextTryOf(progress) ?? null) : null,
    attemptCount: progress.attemptCount,
    attempts: [...progress.firstAttempts, ...progress.lastAttempts].map((one) => ({
      attempt: one.attempt,
      term: one.term,
      atMs: one.atMs,
      durationMs: one.durationMs,
      outcome: one.outcome,
      // A transaction with many rows keeps only the text of its last attempt, and an older record has
      // its error kind only there.
      errorKind:
        one.outcome === 'unknown' && one.detail === ''
          ? (one.error?.kind ?? null)
          : (errorKindOf(one) ?? null),
      answer: visibility.texts ? one.detail : null,
      stack: visibility.texts ? stackOf(progress, one.attempt) : undefined,
      nextTryMs: one.retryAtMs ?? null,
    })),
  };
}

/** In a workflow with many rows, a row may keep only one stack frame. */
function stackOf({ details }: Progress, attempt: number): string | undefined {
  if (details?.exception?.attempt !== attempt) return undefined;
  const { stack, thrownAt } = details.exception;
  return stack ?? (thrownAt && `at ${thrownAt}`);
}

function payloadView(bytes: Uint8Array): Row['payload'] {
  const text = textIn(bytes);
  return text === undefined
    ? { encoding: 'base64', data: Buffer.from(bytes).toString('base64') }
    : { encoding: 'utf8', data: text };
}
