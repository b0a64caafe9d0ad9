// A pattern is a pure function from a transaction, the time and the leader's uncommitted results to
// the next step. The scheduler performs the step, and the state machine checks and records it.
//
// A row (docs/reference/glossary.md) is identified by its index in the transaction.

import type {
  AbortRequest,
  BranchOp,
  BranchResult,
  Decision,
  OperationResult,
  OutcomeRule,
  RegisterRequest,
  Transaction,
  TransactionDefaults,
  TransactionInput,
} from '../transaction/index.ts';
import type { CreationContext } from './new-transaction.ts';

/** What the leader knows and the log does not contain yet. */
export interface UncommittedProgress {
  /** This leader has driven the transaction in its own term since it was accepted. */
  readonly drivenSinceAccepted: boolean;
  /** Rows this leader has called since loading it. Never shrinks (docs/internals/protocol.md §12.20). */
  readonly started: ReadonlySet<number>;
  /** Rows with a call in flight. */
  readonly inflight: ReadonlySet<number>;
  /** Results that arrived and are not committed, by row. */
  readonly uncommittedResults: ReadonlyMap<number, BranchResult>;
  /** `UpdateBranchSync: 1`: every result is committed before the next step starts. */
  readonly commitEachResult: boolean;
}

export interface NextActions {
  /** Rows to call now. Those without a URL succeed without a call. */
  readonly call: readonly number[];
  /**
   * What to propose now. `results` are the uncommitted results that the command records.
   */
  readonly record:
    | {
        readonly results: readonly BranchResult[];
        readonly decision: Decision | undefined;
        readonly retries: number;
      }
    | undefined;
  /** When to evaluate the transaction again at the latest, in cluster time. Undefined: no timer. */
  readonly waitUntilMs: number | undefined;
  /** What the transaction waits for: a short text for operators, without payloads. Built lazily. */
  readonly waitingFor: () => string;
}

/** The transaction after a client's request, and the response. */
export interface RequestOutcome {
  readonly result: OperationResult;
  /** Absent, or the stored one: nothing changes. */
  readonly after?: Transaction;
  /** When to evaluate the transaction next, if not at the pattern's `dueMs`. */
  readonly dueMs?: number;
}

export interface CallOverrides {
  readonly op?: string;
  readonly payload?: Uint8Array;
  readonly outcomeRule?: OutcomeRule;
}

/** All that docs/internals/protocol.md says about one kind of transaction. All functions are pure. */
export interface Pattern {
  /** Rejects input that could never finish (docs/internals/protocol.md §12.13). */
  validate(input: TransactionInput): OperationResult | undefined;
  /** A new transaction from a prepare, a submit or a workflow's start. */
  create(input: TransactionInput, defaults: TransactionDefaults, at: CreationContext): Transaction;
  next(transaction: Transaction, nowMs: number, pending: UncommittedProgress): NextActions;
  /**
   * Whether the outcome `failure` ends a row of this op; else it is retried as an unknown error.
   */
  failureEndsRow(op: BranchOp): boolean;
  /**
   * Checks a proposed decision against the recorded rows at the entry's time. Returns the effective
   * decision, or undefined if the rows do not allow it.
   */
  checkDecision(transaction: Transaction, decision: Decision, timeMs: number): Decision | undefined;
  /** The row that compensates `row`, if its result arrives during the rollback. */
  compensationOf(transaction: Transaction, row: number): number | undefined;
  /** How a row is called, if not as its definition says. */
  callOf?(transaction: Transaction, row: number): CallOverrides;
  /** Handles a client's abort. Absent or undefined: the transaction cannot be aborted (now). */
  abort?(stored: Transaction, request: AbortRequest, timeMs: number): RequestOutcome | undefined;
  /**
   * Handles a branch registration. Absent or undefined: the transaction takes no branches (now).
   */
  register?(
    stored: Transaction,
    request: RegisterRequest,
    timeMs: number,
  ): RequestOutcome | undefined;
  /** When the scheduler must next evaluate the transaction. Undefined once finished. */
  dueMs(transaction: Transaction, nowMs: number): number | undefined;
}
