// Records a checkpoint of a durable workflow: all of its events, or none.
//
// Invariants
//   CP1. Only the run that holds the lease records anything, and each of its checkpoints once.
//   CP2. No step or commit point is recorded after a rollback has begun, so none escapes its compensation.
//   CP3. Results are appended only by checkpoints: first the run's own, then an operator's, then the
//        timers that have ended. So their order is the one in which the function saw them.
//   CP4. A run is not suspended while the journal has something that it has not seen.

import { backoffMs } from '../../../base/backoff.ts';
import {
  type Answer,
  acquireLease,
  awaitsReplay,
  compensatedRows,
  firstOnlyRefusalsOf,
  inDoubt,
  isProgramsTurn,
  leasedUntilMs,
  leaseHolder,
  leaseMsOf,
  needsProgram,
  nextCompensation,
  OWN_CALL_ROW,
  openTimers,
  unsent,
} from '../../patterns/index.ts';
import {
  type BranchProgress,
  type Checkpoint,
  type Compensation,
  error,
  isFinal,
  nameOfTransaction,
  type ProviderCall,
  SENDER,
  success,
  type Transaction,
  type WorkflowEvent,
} from '../../transaction/index.ts';
import { type Moment, WorkflowDraft } from './draft.ts';
import { planForLoss, recordLostRun } from './lost-runs.ts';
import { applyResolutions } from './resolutions.ts';
import { recordTrace } from './stack-traces.ts';
import { fireTimers } from './timers.ts';

const ERROR_BACKOFF_MS_MAX = 5 * 60_000;

type Event<Type extends WorkflowEvent['type']> = WorkflowEvent & { readonly type: Type };

/** Whether the run got the lease shows in the state. Losing the race for it is no error. */
export function recordCheckpoint(
  stored: Transaction,
  checkpoint: Checkpoint,
  { rowsMax, ...at }: Moment & { readonly rowsMax: number },
): Answer {
  const { run, seq, events } = checkpoint;
  const mismatch = mismatchOf(stored, checkpoint);
  if (mismatch !== undefined) return { result: error(mismatch) };
  const result = success(stored);
  if (isFinal(stored.state.status)) return { result };
  if (seq === 0) return { result, after: withRun(stored, run, at) };
  if (leaseHolder(stored) !== run || seq <= (stored.state.lease?.seq ?? 0)) return { result };
  const draft = new WorkflowDraft(stored, at);
  for (const event of events) {
    const problem = record(draft, event);
    if (problem !== undefined) return { result: error(problem) };
  }
  const excess = draft.excess(rowsMax);
  if (excess !== undefined) return { result: error(excess) };
  const isResolved = applyResolutions(draft, events);
  const isBehind = isResolved || stored.definition.branches.length > checkpoint.known;
  // A run that ends in an error may not have got to its signals.
  const hasFired = fireTimers(draft, !isBehind && events.at(-1)?.type !== 'error');
  const hasNews = hasFired || isBehind;
  draft.alignCompensations();
  settleLease(draft, checkpoint, hasNews);
  return { result: success(draft.transaction), after: draft.transaction };
}

/** Anyone can send a program a callback with any gid. It must not run another program's workflow. */
function mismatchOf(
  { definition }: Transaction,
  { workflow, callbacks }: Checkpoint,
): string | undefined {
  if (workflow !== undefined && workflow !== nameOfTransaction(definition))
    return `this is not a workflow named ${workflow}`;
  if (callbacks === undefined) return undefined;
  // An operator may have corrected the row. A query may hold a secret that is rotated.
  const own = [definition.queryPrepared, definition.branches[OWN_CALL_ROW]?.url].map(withoutQuery);
  return callbacks.some((url) => own.includes(withoutQuery(url)))
    ? undefined
    : 'this workflow has another callback URL. If the program has moved, list the old URL in formerCallbacks';
}

function withoutQuery(url: string | undefined): string | undefined {
  return url?.split('?', 1)[0];
}

/** Grants the lease if it is free and the program is needed. A run never gets it twice. */
export function withRun(stored: Transaction, run: string, at: Moment): Transaction {
  if (!needsProgram(stored) || stored.state.lease?.run === run) return stored;
  const isFree = leaseHolder(stored) === undefined;
  const asked = isFree ? stored : acquireLease(stored, run, at);
  if (!isFree && asked.state.lease?.run !== run) return asked;
  const draft = new WorkflowDraft(stored, at);
  const untilMs = at.timeMs + leaseMsOf(stored.definition);
  // Only the run that got a key can tell that it has not sent it.
  for (const [row, progress] of stored.state.branches.entries())
    if (progress.key?.sender === SENDER.worker) draft.change(row, inDoubt(progress));
  draft.state.lease = { run, untilMs, term: at.term, seq: 0 };
  if (isFree) {
    const attemptCount = (draft.progressOf(OWN_CALL_ROW)?.attemptCount ?? 0) + 1;
    draft.change(OWN_CALL_ROW, { attemptCount, retryAtMs: undefined });
  } else recordLostRun(draft, leasedUntilMs(stored));
  planForLoss(draft);
  applyResolutions(draft);
  fireTimers(draft, false);
  return draft.transaction;
}

/** Returns what is wrong with the event. */
function record(draft: WorkflowDraft, event: WorkflowEvent): string | undefined {
  const isRunning = draft.state.status === 'prepared';
  switch (event.type) {
    case 'step':
    case 'sleep':
    case 'wait':
      return isRunning ? begin(draft, event) : undefined;
    case 'compensation':
      return addCompensation(draft, event);
    case 'result':
      return recordStepResult(draft, event);
    case 'attempt':
    case 'compensated':
      return recordAttempt(draft, event);
    case 'reject':
      return rejectSignal(draft, event);
    case 'commit':
      return isRunning ? commit(draft, event) : undefined;
    case 'complete':
      if (isRunning) complete(draft, event.result);
      return undefined;
    case 'fail':
      if (isRunning) draft.rollBack(event.reason);
      return undefined;
    case 'error':
    case 'suspend':
      return undefined;
  }
}

function begin(draft: WorkflowDraft, event: Event<'step' | 'sleep' | 'wait'>): string | undefined {
  const { name } = event;
  if (draft.find(name, 'action', 'sleep', 'wait') >= 0) return `step ${name} is recorded already`;
  if (event.type !== 'step') {
    draft.add({ op: event.type, name, intervalMs: event.durationMs });
    return undefined;
  }
  const { compensation, provider, fingerprint, body = '' } = event;
  const problem = compensation && keyMismatchOf(name, provider, compensation);
  if (problem !== undefined) return problem;
  const service = event.service ?? programOf(draft);
  if (compensation !== undefined) appendCompensation(draft, name, compensation, service);
  const data = provider === undefined ? fingerprint : `${fingerprint}\n${body}`;
  draft.add({ op: 'action', name, url: event.url || service, data, provider });
  return undefined;
}

/** Whoever makes the compensation must be able to resolve the action first. */
function keyMismatchOf(
  name: string,
  action: ProviderCall | undefined,
  { provider }: Compensation,
): string | undefined {
  if ((action === undefined) !== (provider === undefined))
    return `step ${name} and its compensation must both have an idempotency key, or neither`;
  return action?.isCode === provider?.isCode
    ? undefined
    : `step ${name} has an idempotency key, so it and its compensation must both be calls, or both be code`;
}

/** Code runs in the program, so that is the service to blame for it, unless it names one. */
function programOf(draft: WorkflowDraft): string {
  return draft.rows[OWN_CALL_ROW]?.url ?? '';
}

function appendCompensation(
  draft: WorkflowDraft,
  name: string,
  { url, payload, provider }: Compensation,
  service: string,
): void {
  if (url === '') draft.add({ op: 'rollback', name, url: service, provider });
  else draft.add({ op: 'compensate', name, url, data: payload, provider });
}

/** For a step that was recorded without one. Also in a rollback, where it is due at once. */
function addCompensation(draft: WorkflowDraft, event: Event<'compensation'>): string | undefined {
  const { name, compensation } = event;
  const step = draft.progressOf(draft.find(name, 'action'));
  if (step === undefined) return `step ${name} is not recorded`;
  if (draft.find(name, 'compensate', 'rollback') >= 0)
    return `step ${name} has a compensation already`;
  const problem = keyMismatchOf(name, step.key?.call, compensation);
  if (problem !== undefined) return problem;
  appendCompensation(draft, name, compensation, draft.rows[draft.find(name, 'action')]?.url ?? '');
  const { status } = draft.state;
  const isUndone = status === 'aborting' && step.isCommitted !== true;
  if (isUndone || (status === 'submitted' && needsClosing(step)))
    draft.change(draft.rows.length - 1, { wanted: true });
  return undefined;
}

/** Also in a rollback, where a compensation in code may need it. */
function recordStepResult(draft: WorkflowDraft, event: Event<'result'>): string | undefined {
  const { name, status, data } = event;
  const row = draft.find(name, 'action', 'wait');
  if (!draft.isOpen(row))
    return draft.state.status === 'prepared' ? `step ${name} is not open` : undefined;
  if (draft.rows[row]?.op === 'wait' && !draft.hasSignal(name))
    return `the signal ${name} has not arrived`;
  if (status === 'succeed' || !mayBeOvertaken(draft, row)) draft.end(row, status, data);
  return undefined;
}

/**
 * keyed-steps.ts IK6. Once the rollback repeats a call, the run's first attempt may arrive second.
 * Then only the repeat tells the outcome.
 */
function mayBeOvertaken(draft: WorkflowDraft, row: number): boolean {
  const { key } = draft.progressOf(row) ?? {};
  if (key?.closedMs === undefined || draft.at.timeMs < key.closedMs) return false;
  return firstOnlyRefusalsOf(key.call).length > 0;
}

function recordAttempt(
  draft: WorkflowDraft,
  event: Event<'attempt' | 'compensated'>,
): string | undefined {
  const op = event.type === 'attempt' ? event.op : 'rollback';
  const row = draft.find(event.name, op);
  if (row < 0 || (op === 'rollback' && draft.progressOf(row)?.wanted !== true))
    return `the ${op} of step ${event.name} was not due`;
  // An operator may have marked it as done.
  if (!draft.isOpen(row)) return undefined;
  if (event.type === 'compensated') draft.close(row, 'succeed');
  else {
    const { outcome, detail, durationMs, retryInMs: intervalMs } = event;
    const { key } = draft.progressOf(row) ?? {};
    // In a rollback, the cluster may have sent it too.
    if (event.isUnsent && key?.sender === SENDER.worker && draft.state.status === 'prepared')
      draft.change(row, { key: unsent(key) });
    draft.recordAttempt(row, { outcome, detail, durationMs, intervalMs });
    recordTrace(draft, row, event.trace);
  }
  return undefined;
}

function rejectSignal(draft: WorkflowDraft, { name, detail }: Event<'reject'>): string | undefined {
  if (!draft.hasSignal(name)) return `the signal ${name} has not arrived`;
  const row = draft.find(name, 'signal');
  draft.change(row, { status: 'prepared' });
  draft.recordAttempt(row, { outcome: 'failure', detail, durationMs: 0, intervalMs: 0 });
  draft.close(row, 'failed');
  return undefined;
}

function commit(draft: WorkflowDraft, { steps }: Event<'commit'>): string | undefined {
  const left = new Set(steps);
  for (const [row, { op, branchId }] of draft.rows.entries()) {
    if (op === 'action' && draft.progressOf(row)?.status === 'succeed' && left.delete(branchId))
      draft.change(row, { isCommitted: true });
  }
  const [name] = left;
  return name === undefined
    ? undefined
    : `step ${name} has not succeeded, so it cannot be committed`;
}

/** A provider has no barrier to close. */
function needsClosing(step: BranchProgress | undefined): boolean {
  return step?.status === 'failed' && step.key === undefined;
}

/** It is `submitted` until its refused steps are compensated (patterns/durable.ts DW4). */
function complete(draft: WorkflowDraft, result: string): void {
  draft.state.result = result;
  for (const [row, step] of compensatedRows(draft.transaction.definition)) {
    if (needsClosing(draft.progressOf(step))) draft.change(row, { wanted: true });
  }
  const isOver = nextCompensation(draft.transaction) === undefined;
  draft.state.status = isOver ? 'succeed' : 'submitted';
  if (isOver) draft.state.finishTimeMs = draft.at.timeMs;
}

function settleLease(draft: WorkflowDraft, checkpoint: Checkpoint, hasNews: boolean): void {
  const { run, seq, events } = checkpoint;
  const { state, transaction } = draft;
  const { timeMs, term } = draft.at;
  const last = events.at(-1);
  const lease = (untilMs: number): void => {
    state.lease = { run, untilMs, term, seq };
  };
  if (last?.type === 'error') {
    if (events.length > 1) draft.planCallback(undefined);
    if (needsProgram(transaction)) recordError(draft, last);
    lease(0);
    return;
  }
  // A failed attempt is no progress: another step may still take every run down.
  if (events.some(({ type }) => type !== 'attempt')) draft.planCallback(undefined);
  // The replay that a rollback awaits (patterns/durable.ts DW6).
  if (last?.type === 'suspend' && last.unchecked !== true && awaitsReplay(transaction))
    draft.change(OWN_CALL_ROW, { wanted: false });
  if (isFinal(state.status)) state.lease = undefined;
  else if (last?.type === 'suspend' && maySuspend(draft, hasNews, last.force)) {
    if (state.status === 'prepared') draft.planCallback(retryTimeOf(draft, last.retries));
    lease(0);
  } else if (isProgramsTurn(transaction)) lease(timeMs + leaseMsOf(transaction.definition));
  // A step that hangs delays the cluster's compensations by one lease at most.
  else lease(state.lease?.untilMs ?? 0);
  planForLoss(draft);
}

/** CP4. */
function maySuspend(draft: WorkflowDraft, hasNews: boolean, isForced = false): boolean {
  const { transaction } = draft;
  if (transaction.state.status === 'prepared') return !hasNews;
  if (isForced || !needsProgram(transaction)) return true;
  return (draft.progressOf(nextCompensation(transaction) ?? -1)?.retryAtMs ?? 0) > draft.at.timeMs;
}

/** With nothing to wait for, as when its worker shuts down, it is due at once. */
function retryTimeOf(draft: WorkflowDraft, retries: readonly string[]): number | undefined {
  const { timeMs } = draft.at;
  if (retries.length === 0) return openTimers(draft.transaction).length > 0 ? undefined : timeMs;
  const timeOf = (name: string): number =>
    draft.progressOf(draft.find(name, 'action'))?.retryAtMs ?? timeMs;
  return Math.min(...retries.map(timeOf));
}

function recordError(draft: WorkflowDraft, { detail, trace }: Event<'error'>): void {
  const { baseIntervalMs } = draft.transaction.definition;
  const errors = draft.progressOf(OWN_CALL_ROW)?.unknownCount ?? 0;
  const intervalMs = backoffMs(
    errors,
    baseIntervalMs,
    Math.max(baseIntervalMs, ERROR_BACKOFF_MS_MAX),
  );
  draft.recordAttempt(OWN_CALL_ROW, { outcome: 'unknown', detail, durationMs: 0, intervalMs });
  recordTrace(draft, OWN_CALL_ROW, trace);
}
