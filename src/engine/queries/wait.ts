// What an unfinished transaction waits for, until when, and what would unblock it. Pure. These are
// clauses of the sentence in explanation.ts, so they quote no response, and of a URL only the
// target.

import { needsResolution } from '../../shared/responses/error-kinds.ts';
import { selectionText } from '../admin/index.ts';
import {
  awaitedRows,
  type Blocker,
  blockersOf,
  isRunByWorker,
  pathOfRow,
  pendingPaymentRow,
  plannedActions,
  targetOfRow,
} from '../descriptions/index.ts';
import { isUncertain } from '../execution/index.ts';
import {
  CALLBACK_ROW,
  isHeldBack,
  isPendingAtProvider,
  isRefusedPastPivot,
  openTimers,
  overdueMsOf,
  plannerOf,
  REFUSED_PAST_PIVOT,
} from '../patterns/index.ts';
import { limitText } from '../targets/index.ts';
import {
  awaitsOperator,
  awaitsPermit,
  callTimeoutMs,
  concurrencyKeyOf,
  isStartRefused,
  lastAttempt,
  plannedTime,
  preparedStartOf,
  queueAddressOf,
  stepOptionsOf,
  type Transaction,
  type TransactionKind,
} from '../transaction/index.ts';
import type { Hold, QueryContext } from './context.ts';
import { errorTexts, quoted, readdressingText, rowName, spanText, TYPE_NAMES } from './phrases.ts';
import { timeoutEvent } from './timeout-event.ts';

export interface Wait {
  readonly cause:
    | Hold['kind']
    | 'running'
    | 'client'
    | 'delay'
    | 'provider'
    | 'concurrency_key'
    | 'schedule'
    | 'failing'
    | 'not_called'
    | 'parked';
  readonly waitsFor: string;
  readonly untilMs?: number | undefined;
  readonly unblock?: string;
  /** A clause that says what happens at `untilMs`, if there is such a time. */
  readonly event?: string;
}

export function waitOf(transaction: Transaction, queryContext: QueryContext): Wait {
  const { nowMs, isQuarantined, holdOf, isThrottled, restorePoint } = queryContext;
  const awaitsRelease = isUncertain(restorePoint, transaction);
  if (isQuarantined) {
    return {
      cause: 'quarantine',
      waitsFor: 'the end of the quarantine, in which the cluster calls nobody',
      unblock: awaitsRelease
        ? 'an operator compares it with the services, and runs "assent txn release" and "assent quarantine release"'
        : 'an operator runs "assent quarantine release"',
    };
  }
  if (awaitsRelease) {
    return {
      cause: 'quarantine',
      waitsFor: 'a release of its own, because it comes from restored data',
      unblock: 'an operator compares it with the services, and runs "assent txn release"',
    };
  }
  const [blocker, ...others] = blockersOf(transaction, nowMs, isThrottled);
  const special = startWait(transaction, blocker) ?? waitForWorker(transaction, queryContext);
  if (special !== undefined) return special;
  if (blocker === undefined && isHeldBack(transaction))
    return withAlternatives(transaction, keyWait(transaction, queryContext));
  if (blocker === undefined)
    return (
      pauseWait(transaction) ??
      paymentWait(transaction) ??
      queuedWait(transaction, queryContext) ??
      ordinaryWait(transaction, queryContext)
    );
  const call = callName(transaction, blocker.row ?? 0, others.length);
  if (awaitsOperator(transaction.state)) return retryLimitWait(call, blocker);
  if (blocker.errorKind === 'parked') return parkedWait(blocker);
  const hold = holdOn(transaction, blocker, holdOf);
  const wait =
    hold === undefined ? failingWait(transaction, call, blocker) : heldWait(call, blocker, hold);
  const queued = hold === undefined ? queuedWait(transaction, queryContext) : undefined;
  if (queued !== undefined) return { ...queued, cause: wait.cause };
  return withAlternatives(transaction, wait);
}

/** For a submitted message that starts a transaction, unless an internal error has parked it. */
function startWait(transaction: Transaction, blocker: Blocker | undefined): Wait | undefined {
  const start = preparedStartOf(transaction.definition);
  if (start === undefined || transaction.state.status !== 'submitted') return undefined;
  const subject = `the start of the ${TYPE_NAMES[start.type]} ${start.gid}`;
  if (isStartRefused(transaction) && awaitsOperator(transaction.state))
    return {
      cause: 'parked',
      waitsFor: `${subject}, whose sender has committed, but whose gid was taken or is remembered`,
      unblock:
        'an operator has the application do that work under another gid, and runs "assent txn force-stop" on this message',
    };
  if (blocker?.errorKind === 'parked') return undefined;
  if (blocker?.nextTryMs === undefined) return { cause: 'running', waitsFor: subject };
  return {
    cause: 'failing',
    waitsFor: `${subject}, which has met an overload at attempt ${blocker.attemptCount}`,
    untilMs: blocker.nextTryMs,
    event: 'the next attempt is due',
    unblock: 'fewer transactions wait for its targets and its concurrency key',
  };
}

function pauseWait(transaction: Transaction): Wait | undefined {
  const selector = transaction.state.lineage?.pause?.selector;
  if (selector === undefined) return undefined;
  return withAlternatives(transaction, {
    cause: 'paused',
    waitsFor: `the end of the pause of ${selectionText(selector)}`,
    unblock: 'an operator has run "assent txn resume" for that rule, and its turn comes',
  });
}

function paymentWait(transaction: Transaction): Wait | undefined {
  const row = pendingPaymentRow(transaction);
  const { call, payment } = transaction.state.branches[row ?? -1]?.key ?? {};
  if (row === undefined || payment === undefined) return undefined;
  return withAlternatives(transaction, {
    cause: 'provider',
    waitsFor: `${callName(transaction, row, 0)}, which is pending at the provider`,
    untilMs: overdueMsOf(call?.follow, payment),
    event: 'it is overdue',
    ...(call?.follow?.url === undefined && {
      unblock: "the application forwards the provider's webhook",
    }),
  });
}

function waitForWorker(transaction: Transaction, { workerWait }: QueryContext): Wait | undefined {
  if (workerWait === undefined) return undefined;
  const { kind, name, workerCount, oldestWaitMs } = workerWait;
  const queue = queueAddressOf(transaction.definition.branches[CALLBACK_ROW]?.url)?.queue;
  const known = `the ${kind === 'workflow' ? kind : 'barrier'}${quoted(name)}`;
  return withAlternatives(transaction, {
    cause: workerCount === 0 ? 'not_called' : 'running',
    waitsFor: `a worker of the queue ${queue} that has ${known}, and has waited for ${spanText(oldestWaitMs)}`,
    unblock:
      workerCount === 0
        ? (readdressingText(kind, name) ?? 'such a worker polls the queue ("assent queue show")')
        : 'such a worker has room ("assent queue show")',
  });
}

function keyWait(transaction: Transaction, { lock }: QueryContext): Wait {
  const planner = plannerOf(transaction);
  if (planner !== undefined)
    return {
      cause: 'schedule',
      waitsFor: `its turn in the schedule ${planner}`,
      unblock: 'the earlier runs have ended, and the schedule is not blocked',
    };
  const key = `the concurrency key${quoted(concurrencyKeyOf(transaction))}`;
  const isKept = lock?.isKept === true;
  return {
    cause: 'concurrency_key',
    waitsFor: lock
      ? `${key}, which ${lock.holder} ${isKept ? 'has kept after its end' : 'holds'}`
      : key,
    unblock: isKept
      ? 'an operator runs "assent concurrency-key release", and its turn comes'
      : 'the earlier transactions with that key have ended',
  };
}

/** Returns undefined if none of the transaction's calls is queued. */
function queuedWait(transaction: Transaction, { nowMs, waits }: QueryContext): Wait | undefined {
  const workerWait = permitWait(transaction, nowMs);
  if (workerWait !== undefined) return withAlternatives(transaction, workerWait);
  const [wait] = waits ?? [];
  const rows = wait === undefined ? [] : awaitedRows(transaction, nowMs);
  const row = rows.find((one) => targetOfRow(transaction, one) === wait?.target);
  if (wait === undefined || row === undefined) return undefined;
  const { limit, waitedMs, adaptiveLimit } = wait;
  const size = limit === 'adaptive' && adaptiveLimit !== null ? `, now ${adaptiveLimit} calls` : '';
  return withAlternatives(transaction, {
    cause: 'running',
    waitsFor: `${callName(transaction, row, rows.length - 1)}, which has been queued for ${spanText(waitedMs)} because of ${limitText(limit)}${size}`,
    unblock: 'its turn comes ("assent target show")',
  });
}

/**
 * A step that a workflow worker (the application's process) runs itself waits for a permit under
 * the target's limits. That queue is in the replicated state (execution/typed-workflows/permits).
 */
function permitWait(transaction: Transaction, nowMs: number): Wait | undefined {
  const { branches } = transaction.state;
  const rows = awaitedRows(transaction, nowMs);
  const isQueued = (row: number): boolean =>
    branches[row] !== undefined && awaitsPermit(branches[row]) && isRunByWorker(transaction, row);
  const [row] = rows;
  if (row === undefined || !rows.every(isQueued)) return undefined;
  const waitedMs = nowMs - (branches[row]?.details?.throttle?.sinceMs ?? nowMs);
  return {
    cause: 'running',
    waitsFor: `${callName(transaction, row, rows.length - 1)}, which has been queued for ${spanText(waitedMs)} because of an operator's limit`,
    unblock: 'its turn comes ("assent target show")',
  };
}

/** Only a pause holds back a call that a workflow worker makes itself. */
export function holdOn(
  transaction: Transaction,
  { row, target, path }: Blocker,
  holdOf: QueryContext['holdOf'],
): Hold | undefined {
  const hold = holdOf(target, path);
  return hold?.kind === 'paused' || !isRunByWorker(transaction, row) ? hold : undefined;
}

function callName(transaction: Transaction, row: number, otherCount: number): string {
  const step = quoted(stepOptionsOf(transaction.definition, row)?.name);
  const name = `${rowName(transaction.definition.branches[row])}${step} at ${targetOfRow(transaction, row)}`;
  return otherCount === 0 ? name : `${otherCount + 1} calls, first for ${name}`;
}

function retryLimitWait(call: string, { attemptCount }: Blocker): Wait {
  return {
    cause: 'parked',
    waitsFor: `${call}, and was parked by its retry limit at attempt ${attemptCount}`,
    unblock: 'an operator retries it ("assent txn retry")',
  };
}

function parkedWait({ nextTryMs }: Blocker): Wait {
  return {
    cause: 'parked',
    waitsFor: 'another try, because an error in Assent has parked it',
    untilMs: nextTryMs,
    event: 'that is due',
    unblock: "the error, which the leader's log shows, does not come again",
  };
}

function heldWait(call: string, { target }: Blocker, hold: Hold): Wait {
  if (hold.kind === 'paused') {
    return {
      cause: 'paused',
      waitsFor: `${call}, which is not called because ${hold.by} has paused ${hold.path ?? 'the target'}`,
      untilMs: hold.untilMs,
      event: 'the pause ends',
      unblock:
        hold.path === undefined
          ? 'the target is resumed ("assent target resume")'
          : 'the path is resumed ("assent target resume --path")',
    };
  }
  return {
    cause: hold.kind,
    waitsFor: `${call}, which is held back because the circuit of the target is open`,
    unblock: `${target} responds to one of the calls with which the leader keeps trying it`,
  };
}

/** Every SDK reports a success whose body is not the step's result with these words. */
const MISFIT = 'with a body that does not fit';

function failingWait(transaction: Transaction, call: string, blocker: Blocker): Wait {
  const { errorKind, attemptCount, nextTryMs } = blocker;
  if (errorKind === 'not_called') {
    return {
      cause: 'not_called',
      waitsFor: `${call}, whose call is overdue`,
      unblock: 'its turn comes within the limits of the target ("assent target show")',
    };
  }
  const { what, fix } = errorTexts(errorKind, blocker.target, nextTryMs !== undefined);
  const progress = transaction.state.branches[blocker.row ?? -1];
  const lastDetail = progress && lastAttempt(progress)?.detail;
  if (errorKind === 'no_receipt' && nextTryMs === undefined && lastDetail?.includes(MISFIT))
    return {
      cause: 'failing',
      waitsFor: `${call}, which is parked, because the body of its success does not fit the step's result`,
      unblock:
        'an operator asks the service, and records the outcome ("assent txn resolve"). A retry executes the call again',
    };
  if (errorKind === 'no_receipt' && nextTryMs === undefined)
    return {
      cause: 'failing',
      waitsFor: `${call}, which is parked, because it ${what}`,
      unblock: fix,
    };
  if (isRefusedPastPivot(transaction, blocker.row))
    return {
      cause: 'failing',
      waitsFor: `${call}, which the service has refused at attempt ${attemptCount}`,
      untilMs: nextTryMs,
      event: 'the next attempt is due',
      unblock: `the service accepts it. ${REFUSED_PAST_PIVOT}`,
    };
  if (needsResolution(errorKind) || errorKind === 'payment_overdue')
    return { cause: 'failing', waitsFor: `${call}, which ${what}`, unblock: fix };
  if (isPendingAtProvider(progress))
    return {
      cause: 'failing',
      waitsFor: `${call}, which is pending at the provider, and the last request about that payment ${what}`,
      untilMs: nextTryMs,
      event: 'the next one is due',
      unblock: 'a lookup or a webhook reports its result',
    };
  return {
    cause: 'failing',
    waitsFor: `${call}, which ${what} at attempt ${attemptCount}`,
    untilMs: nextTryMs,
    event: 'the next attempt is due',
    unblock:
      transaction.definition.branches[blocker.row ?? -1]?.op === 'callback'
        ? 'its client runs it again'
        : fix,
  };
}

/** A saga can time out before its next attempt, and a message's client can still decide it. */
function withAlternatives({ definition, state }: Transaction, wait: Wait): Wait {
  if (state.type === 'msg' && state.status === 'prepared') {
    return { ...wait, unblock: `its client submits or aborts it, or when ${wait.unblock}` };
  }
  const { timeoutMs } = definition;
  const event = timeoutEvent({ definition, state });
  if (event === undefined || timeoutMs === undefined) return wait;
  const untilMs = state.createTimeMs + timeoutMs;
  if (wait.untilMs !== undefined && wait.untilMs < untilMs) return wait;
  return { ...wait, untilMs, event };
}

function ordinaryWait(transaction: Transaction, { nowMs, isLimited }: QueryContext): Wait {
  const [row, ...others] = awaitedRows(transaction, nowMs);
  if (row !== undefined) {
    const limit = spanText(callTimeoutMs(transaction, row));
    const limitsClause =
      isLimited?.(targetOfRow(transaction, row), pathOfRow(transaction, row)) === true
        ? ' once the limits of the target let it be called'
        : '';
    return {
      cause: 'running',
      waitsFor: `${callName(transaction, row, others.length)}, which has ${limit} to respond${limitsClause}`,
    };
  }
  const next = plannedActions(transaction, nowMs);
  if (next === undefined || next.record !== undefined || next.call.length > 0) {
    return { cause: 'running', waitsFor: 'the leader to record its next step' };
  }
  const { kind, queryPrepared } = transaction.definition;
  if (kind === 'typedWorkflow')
    return withAlternatives(transaction, typedWorkflowWait(transaction, nowMs));
  const untilMs = plannedTime(next.waitUntilMs);
  return transaction.state.status === 'prepared'
    ? { cause: 'client', waitsFor: 'its client', untilMs, ...clientWaitText(kind, queryPrepared) }
    : { cause: 'delay', waitsFor: next.waitingFor(), untilMs, event: 'that is due' };
}

function typedWorkflowWait(transaction: Transaction, nowMs: number): Wait {
  const { definition, state } = transaction;
  const [timer] = state.status === 'prepared' ? openTimers(transaction) : [];
  const isLeased = nowMs < (state.lease?.untilMs ?? 0);
  if (!isLeased && state.status === 'prepared' && state.lineage?.hasReturned === true)
    return { cause: 'running', waitsFor: `the end of its parent ${state.lineage.parent?.gid}` };
  // `isTold`: the child was notified to roll back or finalize, and has not done so yet.
  const child = state.branches.findLast(
    ({ status, details }, row) =>
      status === 'prepared' && (timer === undefined ? details?.isTold === true : row === timer.row),
  )?.details?.child;
  if (!isLeased && child !== undefined) return { cause: 'running', waitsFor: `its child ${child}` };
  if (isLeased || timer === undefined) {
    const step = definition.branches.find(
      ({ op }, row) => op === 'action' && state.branches[row]?.status === 'prepared',
    );
    return { cause: 'running', waitsFor: `its program, which runs ${step ? rowName(step) : 'it'}` };
  }
  const { name, endMs: untilMs } = timer;
  if (timer.op === 'sleep')
    return {
      cause: 'delay',
      waitsFor: `the end of the sleep ${name}`,
      untilMs,
      event: 'that is due',
    };
  return {
    cause: 'client',
    waitsFor: `the signal ${name}`,
    untilMs,
    event: 'the wait times out',
    unblock: 'the signal is sent, by a client or with "assent txn signal"',
  };
}

function clientWaitText(
  kind: Exclude<TransactionKind, 'typedWorkflow'>,
  queryPrepared: string,
): Pick<Wait, 'event' | 'unblock'> {
  const unblock = 'the client submits or aborts it';
  switch (kind) {
    case 'saga':
      return { event: 'without a word it fails', unblock: 'the client submits it' };
    case 'tcc':
    case 'xa':
      return { event: 'without a word it is rolled back', unblock };
    case 'msg':
      return {
        event: `without a word ${queryPrepared === '' ? 'it counts as submitted' : 'the client is asked'}`,
        unblock,
      };
    case 'dtmWorkflow':
      return {
        event: `without a word ${queryPrepared === '' ? 'it expires' : 'the client is called back'}`,
        unblock: 'the client records a step or the end',
      };
  }
}
