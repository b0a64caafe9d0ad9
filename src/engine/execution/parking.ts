// Parking: a transaction that causes an internal error (a poison pill) is suspended for a while, so
// that it stops neither a node nor other transactions.
//
// Invariants
//   PK1. Parking postpones the transaction's due time. The error may also have lost the result of a
//        call. So from then on the transaction is treated as if another leader had worked on it: if
//        it is rolled back, everything that this leader may have started is compensated.
//   PK2. Parking ends with the first result or decision that is recorded after `untilMs`. It ends
//        at once when a retry is requested, or when the status of the transaction changes.

import { asPossiblySent, type Pattern, type Patterns } from '../patterns/index.ts';
import {
  NEVER_MS,
  type ParkedState,
  type ParkingCause,
  REASON_BYTES_MAX,
  type Transaction,
  type TransactionType,
  truncateText,
} from '../transaction/index.ts';

const PARK_MS_MIN = 60_000;
const PARK_MS_MAX = 86_400_000;

/** Exponential backoff for a transaction that was parked `count` times in a row. */
export function parkedUntilMs(count: number | undefined, nowMs: number): number {
  return nowMs + Math.min(PARK_MS_MIN * 2 ** Math.min(count ?? 0, 20), PARK_MS_MAX);
}

/** Whether the transaction is parked, and its parking has not expired. */
export function isParked({ state }: Transaction, nowMs: number): boolean {
  return state.parked !== undefined && nowMs < state.parked.untilMs;
}

export function unparked(transaction: Transaction): Transaction {
  const { definition, state } = transaction;
  return state.parked === undefined
    ? transaction
    : { definition, state: { ...state, parked: undefined } };
}

export function withParked(
  transaction: Transaction,
  by: {
    readonly cause?: ParkingCause;
    readonly reason: string;
    readonly timeMs: number;
    readonly untilMs?: number;
  },
): Transaction {
  const { definition, state } = transaction;
  const { timeMs, cause = 'fault' } = by;
  const count = state.parked?.count;
  const parked: ParkedState = {
    cause,
    reason: truncateText(by.reason, REASON_BYTES_MAX),
    atMs: timeMs,
    untilMs:
      cause === 'fault'
        ? Math.max(timeMs + 1, by.untilMs ?? parkedUntilMs(count, timeMs))
        : NEVER_MS,
    count: (count ?? 0) + 1,
  };
  const branches = state.branches.map(asPossiblySent);
  return {
    definition,
    state: { ...state, updateTimeMs: timeMs, acceptedTerm: 0, parked, branches },
  };
}

/** Unparks the transaction if its status has changed, unless this same change has parked it. */
export function unparkedOnStatusChange(
  before: Transaction | undefined,
  after: Transaction,
): Transaction {
  const wasAlreadyParked = after.state.parked === before?.state.parked;
  return wasAlreadyParked && after.state.status !== before?.state.status ? unparked(after) : after;
}

// ------------------------------------------------------------------------------------------------
// Distinguishes errors in the code of a pattern (saga, TCC and so on) from all others. If a command
// throws, it is rolled back, and its transaction is parked or its request fails. If the state is
// unreadable, the node stops.

/** An exception in the code of a transaction pattern (saga, TCC and so on). */
export class PatternFault extends Error {
  /** The reason is stored, so it omits the cause's text, which differs between Node versions. */
  readonly reason: string;

  constructor(type: TransactionType, step: keyof Pattern, cause: unknown) {
    const reason = `the rules of trans type '${type}' failed in ${step}`;
    super(`${reason}: ${String(cause)}`, { cause });
    this.name = 'PatternFault';
    this.reason = reason;
  }
}

/**
 * Wraps the pattern functions that commands call, so that they throw PatternFault. The others are
 * called by the scheduler.
 */
export function guardPatterns(patterns: Patterns): Patterns {
  return {
    saga: guard('saga', patterns.saga),
    tcc: guard('tcc', patterns.tcc),
    xa: guard('xa', patterns.xa),
    msg: guard('msg', patterns.msg),
    dtmWorkflow: guard('workflow', patterns.dtmWorkflow),
    typedWorkflow: guard('workflow', patterns.typedWorkflow),
  };
}

function guard(type: TransactionType, pattern: Pattern | undefined): Pattern | undefined {
  if (pattern === undefined) return undefined;
  const run = <T>(step: keyof Pattern, call: () => T): T => {
    try {
      return call();
    } catch (error) {
      throw new PatternFault(type, step, error);
    }
  };
  return {
    ...pattern,
    validate: (input) => run('validate', () => pattern.validate(input)),
    create: (input, defaults, at) => run('create', () => pattern.create(input, defaults, at)),
    failureEndsRow: (op) => run('failureEndsRow', () => pattern.failureEndsRow(op)),
    checkDecision: (transaction, decision, timeMs) =>
      run('checkDecision', () => pattern.checkDecision(transaction, decision, timeMs)),
    compensationOf: (transaction, row) =>
      run('compensationOf', () => pattern.compensationOf(transaction, row)),
    abort: (stored, request, timeMs) =>
      run('abort', () => pattern.abort?.(stored, request, timeMs)),
    register: (stored, request, timeMs) =>
      run('register', () => pattern.register?.(stored, request, timeMs)),
    dueMs(transaction, nowMs) {
      const dueMs = run('dueMs', () => pattern.dueMs(transaction, nowMs));
      if (dueMs !== undefined && (dueMs === NEVER_MS || Number.isFinite(dueMs))) return dueMs;
      throw new PatternFault(type, 'dueMs', `an unfinished transaction is due at ${dueMs}`);
    },
  };
}
