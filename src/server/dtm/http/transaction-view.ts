// A transaction as dtm shows it in `query` and `all`: which keys, in which order, when present.
// After dtm's keys come ours: what it waits for, its last error, and its next attempt.
//
// `id`, `create_time`, `update_time` and `concurrent` are always present. Other keys are omitted
// when empty, and never null: C# clients fail on null (docs/internals/protocol.md §1.5, §11.26–28, §11.40).
// So a value that is too long for a response can be omitted too.

import { describeTransaction, lastError, rowError } from '../../../engine/descriptions/index.ts';
import { effectsOf, outcomeOf } from '../../../engine/patterns/index.ts';
import { indexedDueMs } from '../../../engine/state/index.ts';
import {
  isStartRefused,
  lastAttempt,
  payloadBytes,
  plannedTime,
  preparedStartOf,
  restartedAs,
  stepOptionsOf,
  type Transaction,
} from '../../../engine/transaction/index.ts';
import { jsonText } from '../../http/json-text.ts';
import { LongValue, type View } from '../../http/long-json.ts';
import { isVisibleRow } from '../index.ts';
import { maskedView } from './masked-view.ts';

type BranchDefinition = Transaction['definition']['branches'][number];
type Payload = Transaction['definition']['payloads'][number];
type BranchProgress = Transaction['state']['branches'][number];
const INT32_MAX = 2_147_483_647;

function putText(view: View, key: string, text: string): void {
  if (text !== '') view[key] = text;
}
function putOptional(view: View, key: string, text: string | undefined): void {
  if (text !== undefined) view[key] = text;
}
function putNumber(view: View, key: string, number: number): void {
  if (number !== 0) view[key] = number;
}
function putTime(view: View, key: string, timeMs: number | undefined, time: TimeFormat): void {
  if (timeMs !== undefined) view[key] = time(timeMs);
}

/** An empty text is absent. */
function putLong(view: View, key: string, text: string): void {
  if (text !== '') view[key] = LongValue.text(text);
}

/**
 * Writes the transaction's options. dtm shows them twice: as JSON in `options`, and at top level.
 */
function putOptions(view: View, { definition, state }: Transaction): void {
  const { options } = definition;
  if (options.waitResult) view['wait_result'] = true;
  putNumber(view, 'timeout_to_fail', options.timeoutToFailS);
  putNumber(view, 'request_timeout', options.requestTimeoutS);
  putNumber(view, 'retry_interval', options.retryIntervalS);
  const headers = Object.entries(options.branchHeaders);
  if (headers.length > 0) {
    headers.sort(([left], [right]) => (left < right ? -1 : 1));
    view['branch_headers'] = Object.fromEntries(headers);
  }
  view['concurrent'] = options.concurrent;
  putNumber(view, 'retry_limit', options.retryLimit);
  putNumber(view, 'retry_count', state.retryCount);
}

function seconds(durationMs: number): number {
  return Math.min(INT32_MAX, Math.ceil(durationMs / 1_000));
}

function stepsView({ definition }: Transaction): readonly View[] {
  return definition.steps.map((step, at) => {
    const view: View = { action: step.action };
    if (definition.type === 'saga' || step.compensate !== '') view['compensate'] = step.compensate;
    // As text, because dtm's clients read a step as a map of strings.
    const { name, inputs, compensateInputs } = definition.options.extensions?.steps?.[at] ?? {};
    putOptional(view, 'name', name);
    putOptional(view, 'inputs', inputs && JSON.stringify(inputs));
    putOptional(view, 'compensate_inputs', compensateInputs && JSON.stringify(compensateInputs));
    return view;
  });
}

function payloadsValue(payloads: readonly Payload[]): LongValue {
  // A listing does not load payloads that are stored out of line, so those count as too long.
  const wasRead = payloads.every((payload) => payload instanceof Uint8Array);
  let lengthMin = wasRead ? 0 : Number.POSITIVE_INFINITY;
  // Three bytes of UTF-8 decode to at least one code unit.
  for (const payload of payloads) lengthMin += payload.length / 3;
  return LongValue.texts(payloads.length, lengthMin, (at) => {
    const { buffer, byteOffset, length } = payloadBytes(payloads[at] ?? new Uint8Array());
    return Buffer.from(buffer, byteOffset, length).toString();
  });
}

/** How to render a view. It needs the clock, because what a transaction waits for depends on it. */
export interface ViewOptions {
  readonly format: TimeFormat;
  readonly nowMs: () => number;
  /** The client may not see payloads. */
  readonly isMasked?: boolean;
}

export function transactionView(transaction: Transaction, viewOptions: ViewOptions): View {
  const time = viewOptions.format;
  const { definition, state } = transaction;
  const options: View = {};
  putOptions(options, transaction);
  const view: View = {
    id: 0,
    create_time: time(state.createTimeMs),
    update_time: time(state.updateTimeMs),
    gid: state.gid,
    trans_type: state.type,
  };
  const { steps } = definition;
  if (steps.length > 0) view['steps'] = LongValue.list(stepsView(transaction));
  // The payloads of registered branches follow those of the steps.
  const payloads = definition.payloads.slice(0, steps.length);
  if (payloads.length > 0) view['payloads'] = payloadsValue(payloads);
  view['status'] = state.status;
  putText(view, 'query_prepared', definition.queryPrepared);
  putText(view, 'protocol', definition.protocol);
  putTime(view, 'finish_time', state.finishTimeMs, time);
  putTime(view, 'rollback_time', state.rollbackTimeMs, time);
  putLong(view, 'result', state.result);
  putText(view, 'rollback_reason', state.rollbackReason);
  view['options'] = jsonText(options);
  putLong(view, 'custom_data', definition.customData);
  putNumber(view, 'next_cron_interval', seconds(state.intervalMs));
  putTime(view, 'next_cron_time', indexedDueMs(state) ?? lastDueMs(state), time);
  Object.assign(view, options);
  const { name, labels, concurrencyKey } = definition.options.extensions ?? {};
  putOptional(view, 'name', name);
  if (labels !== undefined) view['labels'] = labels;
  if (concurrencyKey !== undefined) view['concurrency_key'] = concurrencyKey;
  putOptional(view, 'start_gid', preparedStartOf(definition)?.gid);
  if (isStartRefused(transaction)) view['start_refused'] = true;
  const isFinal = state.status === 'succeed' || state.status === 'failed';
  const { waitingFor, notUndone } = describeTransaction(transaction, viewOptions.nowMs());
  if (!isFinal) view['waiting_for'] = waitingFor;
  putOptional(view, 'last_error', lastError(transaction)?.text);
  if (notUndone.length > 0) view['not_undone'] = LongValue.list(notUndone);
  if (state.status === 'aborting' || state.status === 'failed') putOutcome(view, transaction);
  return viewOptions.isMasked === true ? maskedView(view, stepsView(transaction)) : view;
}

function putOutcome(view: View, transaction: Transaction): void {
  view['outcome'] = outcomeOf(transaction);
  putOptional(view, 'restarted_as', restartedAs(transaction));
  if (view['outcome'] === 'unknown') view['effects'] = LongValue.list(effectsOf(transaction));
}

/** A finished transaction is never due, but dtm keeps the time of its next scheduled check. */
function lastDueMs({ finishTimeMs, rollbackTimeMs, intervalMs }: Transaction['state']) {
  const endMs = finishTimeMs ?? rollbackTimeMs;
  return endMs === undefined ? undefined : endMs + intervalMs;
}

export interface BranchRow {
  readonly row: number;
  readonly definition: BranchDefinition;
  readonly progress: BranchProgress;
}

/** The branch rows (docs/reference/glossary.md) that clients see, in the order of creation. */
export function branchRows({ definition, state }: Transaction): readonly BranchRow[] {
  return definition.branches.flatMap((branch, row) => {
    const progress = state.branches[row];
    const isShown = progress !== undefined && isVisibleRow(branch);
    return isShown ? [{ row, definition: branch, progress }] : [];
  });
}

export function branchView(
  transaction: Transaction,
  { row, definition, progress }: BranchRow,
  time: TimeFormat,
  dataOf: (payload: Uint8Array) => LongValue,
): View {
  const { payload } = definition;
  const stored = payload === undefined ? undefined : transaction.definition.payloads[payload];
  const bytes = stored === undefined ? undefined : payloadBytes(stored);
  const view: View = {
    id: 0,
    create_time: time(progress.createTimeMs),
    update_time: time(progress.updateTimeMs),
    gid: transaction.state.gid,
  };
  putText(view, 'url', definition.url);
  if (bytes !== undefined && bytes.length > 0) view['bin_data'] = dataOf(bytes);
  putText(view, 'branch_id', definition.branchId);
  view['op'] = definition.op;
  view['status'] = progress.status;
  if (progress.isCommitted === true) view['committed'] = true;
  putTime(view, 'finish_time', progress.finishTimeMs, time);
  const error = rowError(definition, progress);
  // A successful first attempt is not worth showing.
  if (error !== undefined || progress.attemptCount > 1) {
    view['attempt_count'] = progress.attemptCount;
  }
  putOptional(view, 'last_error', error);
  const isOpen = progress.status === 'prepared' && error !== undefined;
  putTime(view, 'next_attempt_time', isOpen ? plannedTime(progress.retryAtMs) : undefined, time);
  putOptional(view, 'name', stepOptionsOf(transaction.definition, row)?.name);
  const refusal = progress.status === 'failed' ? lastAttempt(progress) : undefined;
  putNumber(view, 'response_status', refusal?.status ?? 0);
  putText(view, 'response_body', refusal?.detail ?? '');
  return view;
}

// ------------------------------------------------------------------------------------------------
// dtm's time format: RFC 3339 with the server's offset, and no trailing zeros in the fraction
// (docs/internals/protocol.md §1.5, §11.40).

const MINUTE_MS = 60_000;

export type TimeFormat = (timeMs: number) => string;

function pad(value: number, width: number): string {
  return String(value).padStart(width, '0');
}

/** `offsetMinutes`: east of Greenwich, at a given time. */
export function timeFormat(offsetMinutes: (timeMs: number) => number): TimeFormat {
  // The times of one transaction are often the same.
  let last = { timeMs: Number.NaN, text: '' };
  return (timeMs) => {
    if (timeMs === last.timeMs) return last.text;
    const offset = offsetMinutes(timeMs);
    const local = new Date(timeMs + offset * MINUTE_MS).toISOString();
    const fraction = local.slice(19, 23).replace(/\.?0+$/, '');
    last = { timeMs, text: `${local.slice(0, 19)}${fraction}${offsetText(offset)}` };
    return last.text;
  };
}

function offsetText(minutes: number): string {
  if (minutes === 0) return 'Z';
  const size = Math.abs(minutes);
  return `${minutes < 0 ? '-' : '+'}${pad(Math.floor(size / 60), 2)}:${pad(size % 60, 2)}`;
}

/** `hours` such as "+8" or "-3.5"; empty: the time zone of this process. */
export function timeFormatOf(hours: string): TimeFormat {
  if (hours === '') return timeFormat((timeMs) => -new Date(timeMs).getTimezoneOffset());
  const minutes = Math.round(Number(hours) * 60);
  return timeFormat(() => minutes);
}
