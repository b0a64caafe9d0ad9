// Applies an operator's rate and concurrency limits on a target service to the steps of a typed
// workflow. A "run" is one execution of the workflow by a worker, which holds its lease. Terms:
// docs/reference/glossary.md. A "permit" allows one attempt of a row. `prefixes` are the URL path prefixes
// whose limits apply.
//
// Invariants
//   PA1. At a limited target, a run sees a row as due only while the row has a permit for this run
//        and this attempt.
//   PA2. Permits go only to the requesting run, which starts their rows on the response.
//   PA3. A workflow that finds no capacity joins a queue, in which `ticket` is its position. It
//        costs nothing until it is woken, with `invited` slots reserved (admin/wake-queued.ts).
//        Nobody bypasses a queue, and a workflow that has been served goes to the back.
//   PA4. A workflow's rows that have waited longest go first. So a row that the workflow function
//        no longer reaches cannot starve the others.
//   PA5. Each workflow name has its own queue, and the queues take turns. So a checkout does not
//        wait behind a batch.

import { pathOfRow, targetOfRow } from '../../../descriptions/index.ts';
import {
  CALLBACK_ROW,
  isWorkerFailing,
  leasedUntilMs,
  leaseHolder,
} from '../../../patterns/index.ts';
import type { MutableState } from '../../../state/index.ts';
import {
  awaitsPermit,
  nameOfTransaction,
  type Throttle,
  type Transaction,
} from '../../../transaction/index.ts';
import { pauseOf, type TargetRecord } from '../../target-records.ts';
import { type LogTime, WorkflowDraft } from '../draft.ts';
import { gidAt, lengthOf, push, type Queue, shift } from './queue.ts';
import { callsService, setThrottle, throttleOf } from './rows.ts';
import { limitedPrefixesOf, StepLimiter } from './step-limiter.ts';

/** A row that the current run may start, and the rules (pauses, limits) of its target service. */
export interface RowWithRules {
  readonly row: number;
  readonly record: TargetRecord;
}

interface AdmissionContext {
  readonly state: MutableState;
  readonly draft: WorkflowDraft;
  readonly limiter: StepLimiter;
  readonly gid: string;
  readonly run: string;
  readonly untilMs: number;
}

/** A live run cannot be called back, so near the front of a queue it polls briefly instead. */
const POLL = { placesMax: 4, msMin: 25, msMax: 500 };
/** The retry time of a queued row. It is a fallback, in case the queue has lost the workflow. */
const QUEUED_RETRY_MS = 3_600_000;
/** The poll interval of a workflow that has found all queues full: a share of its wait so far. */
const UNQUEUED_POLL = { share: 0.25, msMin: 2_000, msMax: 5 * 60_000 };

/**
 * Runs after a request from the run that holds the lease, or has just released it (PA2).
 * `withRules` are those of the `runnable` rows whose target service has rules.
 */
export function withLimitsApplied(
  state: MutableState,
  transaction: Transaction,
  {
    runnable,
    withRules,
  }: { readonly runnable: readonly number[]; readonly withRules: readonly RowWithRules[] },
  at: LogTime,
): Transaction {
  const rows = new Set<number>();
  for (const { row, record } of withRules)
    if (limitedPrefixesOf(record).length > 0 && callsService(transaction, row)) rows.add(row);
  transaction.state.branches.forEach(({ details }, row) => {
    if (details?.throttle !== undefined) rows.add(row);
  });
  if (rows.size === 0) return transaction;
  const draft = new WorkflowDraft(transaction, at);
  const { gid } = transaction.definition;
  const [run = '', untilMs] = [leaseHolder(transaction), leasedUntilMs(transaction)];
  const mayRun = new Set(runnable);
  for (const [target, atTarget] of groupedBy([...rows], (row) => targetOfRow(transaction, row))) {
    const context = {
      state,
      draft,
      limiter: new StepLimiter(state, target, at),
      gid,
      run,
      untilMs,
    };
    context.limiter.release(gid);
    if (run !== '') context.limiter.endReservations(gid);
    const idle = atTarget.filter((row) => !keepsPermit(context, row) && mayRun.has(row));
    admit(context, idle);
    context.limiter.save(state);
  }
  if (run === '') planPermitCallback(draft, rows);
  return draft.transaction;
}

function groupedBy<Key>(rows: readonly number[], keyOf: (row: number) => Key): Map<Key, number[]> {
  const groups = new Map<Key, number[]>();
  for (const row of rows) {
    const key = keyOf(row);
    const group = groups.get(key) ?? [];
    group.push(row);
    groups.set(key, group);
  }
  return groups;
}

function prefixesOf({ draft, limiter }: AdmissionContext, row: number): readonly string[] {
  const { transaction } = draft;
  if (!callsService(transaction, row)) return [];
  return limitedPrefixesOf(limiter.record, pathOfRow(transaction, row));
}

/** Renews the row's permit if this run has one, and returns true. Clears an outdated permit. */
function keepsPermit(context: AdmissionContext, row: number): boolean {
  const { draft, limiter, gid, run, untilMs } = context;
  const throttle = draft.isOpen(row) ? throttleOf(draft, row) : undefined;
  const keeps = throttle?.run === run;
  if (keeps) limiter.hold(gid, prefixesOf(context, row), 1, untilMs);
  else if (throttle === undefined || throttle.run !== undefined)
    setThrottle(draft, row, undefined, draft.progressOf(row)?.retryAtMs);
  return keeps;
}

function admit(context: AdmissionContext, rows: readonly number[]): void {
  const { draft, limiter } = context;
  const { timeMs } = draft.at;
  const { transaction } = draft;
  const due: number[] = [];
  for (const row of rows) {
    const isWaiting = throttleOf(draft, row)?.sinceMs !== undefined;
    const retryAtMs = isWaiting ? undefined : draft.progressOf(row)?.retryAtMs;
    const isPaused = pauseOf(limiter.record, pathOfRow(transaction, row)) !== undefined;
    if (prefixesOf(context, row).length === 0) setThrottle(draft, row, undefined, retryAtMs);
    else if (isPaused || (retryAtMs ?? 0) > timeMs) setThrottle(draft, row, {}, retryAtMs);
    else due.push(row);
  }
  // The rows that have waited longest go first (PA4).
  const sinceMs = (row: number): number => throttleOf(draft, row)?.sinceMs ?? timeMs + 1;
  due.sort((a, b) => sinceMs(a) - sinceMs(b));
  for (const [key, same] of groupedBy(due, (row) => JSON.stringify(prefixesOf(context, row))))
    grantOrEnqueue(context, queueFor(context, JSON.parse(key) as readonly string[], same), same);
}

/** The queue of the workflow's name (PA5). Rows that already wait keep their queue. */
function queueFor(
  { draft, limiter }: AdmissionContext,
  prefixes: readonly string[],
  rows: readonly number[],
): Queue {
  const { transaction } = draft;
  const worker = targetOfRow(transaction, CALLBACK_ROW) + pathOfRow(transaction, CALLBACK_ROW);
  const waitsIn = ({ id }: Queue): boolean =>
    rows.some((row) => throttleOf(draft, row)?.queue === id);
  const shared = limiter.queueOf(worker, prefixes);
  if (waitsIn(shared)) return shared;
  const own = limiter.namedQueueOf(shared, nameOfTransaction(transaction.definition) ?? '');
  return waitsIn(own) || lengthOf(own) > 0 || limiter.hasRoomForName ? own : shared;
}

/**
 * Grants permits to as many rows as may start, and queues the rest (PA3). `rows` are due, and are
 * subject to the limits of this queue.
 */
function grantOrEnqueue(context: AdmissionContext, queue: Queue, rows: readonly number[]): void {
  const { state, draft, limiter, gid, run, untilMs } = context;
  const { prefixes } = queue;
  const throttles = rows.map((row) => throttleOf(draft, row) ?? {});
  const invited = throttles.reduce((sum, one) => sum + (one.invited ?? 0), 0);
  let ticket = throttles.find(
    (one) => one.queue === queue.id && one.ticket && gidAt(state, queue, one.ticket.seq) === gid,
  )?.ticket;
  if (invited > 0) queue.probeAtMs = undefined;
  let count = Math.min(rows.length, invited, limiter.capacity(prefixes, 'reserved'));
  limiter.start(gid, prefixes, count, untilMs);
  const isFirst = lengthOf(queue) === 0 || ticket?.seq === queue.first;
  if (isFirst && !limiter.mustYield(queue)) {
    const share = Math.ceil(
      limiter.capacity(prefixes, 'unreserved') / Math.max(1, lengthOf(queue)),
    );
    const more = Math.min(rows.length - count, share);
    limiter.start(gid, prefixes, more, untilMs);
    count += more;
    if (more > 0 && ticket !== undefined) {
      shift(state, queue);
      ticket = undefined;
    }
  }
  for (const row of rows.slice(0, count)) setThrottle(draft, row, { run }, undefined);
  if (count < rows.length)
    wait(context, queue, rows.slice(count), {
      ticket,
      stillReserved: Math.max(0, invited - count),
    });
}

/** Makes the rows wait. `stillReserved` counts the reserved slots that are not permits yet. */
function wait(
  { state, draft, limiter, gid }: AdmissionContext,
  queue: Queue,
  rows: readonly number[],
  { ticket, stillReserved }: Pick<Throttle, 'ticket'> & { readonly stillReserved: number },
): void {
  const { timeMs } = draft.at;
  const { id, prefixes } = queue;
  const set = (
    row: number,
    position: Pick<Throttle, 'ticket' | 'invited'>,
    inMs?: number,
  ): void => {
    const { sinceMs = timeMs } = throttleOf(draft, row) ?? {};
    const { retryAtMs = 0 } = draft.progressOf(row) ?? {};
    const fallbackMs =
      retryAtMs > timeMs + QUEUED_RETRY_MS / 2 ? retryAtMs : timeMs + QUEUED_RETRY_MS;
    const pollAtMs = inMs === undefined ? fallbackMs : timeMs + Math.ceil(inMs);
    setThrottle(draft, row, { sinceMs, queue: id, ...position }, pollAtMs);
  };
  const [first = -1, ...others] = rows;
  for (const row of others) set(row, {});
  const rateLimitDelayMs = Math.max(1, limiter.rateLimitDelayMs(prefixes));
  const invited = Math.min(stillReserved, rows.length, limiter.slots(prefixes, 'reserved'));
  if (invited > 0 && rateLimitDelayMs <= POLL.msMax) {
    // The woken workflow has arrived before the rate limit allows a call: renew its reservation.
    limiter.reserve(gid, queue, invited, rateLimitDelayMs);
    set(first, { invited }, rateLimitDelayMs);
    return;
  }
  const end = stillReserved > 0 ? 'front' : 'back';
  const seq =
    ticket?.seq ?? (limiter.mayGrow(state, queue) ? push(state, queue, gid, end) : undefined);
  if (seq === undefined) {
    const shareMs = UNQUEUED_POLL.share * (timeMs - (throttleOf(draft, first)?.sinceMs ?? timeMs));
    set(first, {}, Math.min(UNQUEUED_POLL.msMax, Math.max(UNQUEUED_POLL.msMin, shareMs)));
    return;
  }
  const { atMs = timeMs } = ticket ?? {};
  const pollMs = Math.max(POLL.msMin, timeMs - atMs, rateLimitDelayMs);
  const polls = seq - queue.first < POLL.placesMax && pollMs <= POLL.msMax;
  set(first, { ticket: { seq, atMs } }, polls ? pollMs : undefined);
}

/**
 * Schedules a callback for the earliest retry time of the rows that wait for a permit, because a
 * run that suspends may not have seen its reservation.
 */
function planPermitCallback(draft: WorkflowDraft, rows: ReadonlySet<number>): void {
  if (draft.state.status !== 'prepared' || isWorkerFailing(draft.transaction)) return;
  for (const row of rows) {
    const progress = draft.progressOf(row);
    if (progress?.retryAtMs === undefined || !awaitsPermit(progress)) continue;
    const plannedMs = draft.progressOf(CALLBACK_ROW)?.retryAtMs ?? Number.POSITIVE_INFINITY;
    if (progress.retryAtMs < plannedMs) draft.planCallback(progress.retryAtMs);
  }
}
