// A pattern is a pure function that says what should happen next with a transaction. It gets the
// transaction, the time, and what this leader knows beyond the committed state.
//
// Owns: this interface. The scheduler carries out what a pattern says, and the machine checks and
// records it.

import type {
  AbortRequest,
  BranchOp,
  BranchResult,
  Decision,
  OperationResult,
  RegisterRequest,
  Transaction,
  TransactionDefaults,
  TransactionInput,
} from '../transaction/index.ts';
import type { CreatedAt } from './new-transaction.ts';

/** What the leader knows and the log does not contain yet. Rows are named by their positions. */
export interface Knowledge {
  /** This leader has driven the transaction in its own term since it was accepted. */
  readonly drivenSinceAccepted: boolean;
  /**
   * The rows that this leader has called since it took up the transaction, whether the calls have
   * ended or not. None is removed meanwhile (docs/protocol.md §12.20).
   */
  readonly started: ReadonlySet<number>;
  /** Rows with a call in flight. */
  readonly inflight: ReadonlySet<number>;
  /** Results that arrived and are not committed, by row. */
  readonly held: ReadonlyMap<number, BranchResult>;
  /** `UpdateBranchSync: 1`: every result is committed before the next step starts. */
  readonly commitEachResult: boolean;
}

export interface NextActions {
  /**
   * Rows to call now. Those without a URL are included: the scheduler lets them succeed without a
   * call.
   */
  readonly call: readonly number[];
  /** What to propose now. `results` are the held results that the command records. */
  readonly record:
    | {
        readonly results: readonly BranchResult[];
        readonly decision: Decision | undefined;
        readonly retries: number;
      }
    | undefined;
  /**
   * When to evaluate it again if nothing happens before, in cluster time. Undefined: there is
   * nothing to wait for.
   */
  readonly waitUntilMs: number | undefined;
  /**
   * Says for operators why nothing (more) happens now: one short sentence without payloads. It is
   * rarely needed, so it is computed lazily.
   */
  readonly waitingFor: () => string;
}

/**
 * What becomes of a stored transaction by the request of a client, and the answer to the client.
 */
export interface Answer {
  readonly result: OperationResult;
  /** Absent, or the stored one: nothing changes. */
  readonly after?: Transaction;
  /** When to evaluate it next, if not at the pattern's `dueMs`. */
  readonly dueMs?: number;
}

/**
 * One type of transaction. Everything that docs/protocol.md §5 says about this type alone is here,
 * and nowhere else. All functions are pure.
 */
export interface Pattern {
  /**
   * Checks what is particular to the pattern, so that no transaction is accepted that can never end
   * (docs/protocol.md §12.13).
   */
  validate(input: TransactionInput): OperationResult | undefined;
  /** A new transaction from a prepare or a submit. */
  create(input: TransactionInput, defaults: TransactionDefaults, at: CreatedAt): Transaction;
  next(transaction: Transaction, nowMs: number, knowledge: Knowledge): NextActions;
  /** Whether the answer `failure` ends a row of this op; else it is retried as an unknown error. */
  failureEndsRow(op: BranchOp): boolean;
  /**
   * Checks a decision that a leader has proposed against the recorded rows, at the time of the
   * entry. Returns the decision as it takes effect, or undefined if it is not justified.
   */
  checkDecision(transaction: Transaction, decision: Decision, timeMs: number): Decision | undefined;
  /**
   * The row that must be called to compensate `row`, if a result of `row` arrives while the
   * transaction is rolled back.
   */
  compensationOf(transaction: Transaction, row: number): number | undefined;
  /** How a row is called, if not as its definition says. */
  callOf?(
    transaction: Transaction,
    row: number,
  ): { readonly op: string; readonly payload: Uint8Array };
  /**
   * What becomes of the transaction when a client wants to roll it back. Absent or undefined: it
   * cannot be aborted (now).
   */
  abort?(stored: Transaction, request: AbortRequest, timeMs: number): Answer | undefined;
  /**
   * What becomes of the transaction when a client adds a branch. Absent or undefined: it takes no
   * branches (now).
   */
  register?(stored: Transaction, request: RegisterRequest, timeMs: number): Answer | undefined;
  /**
   * When the scheduler must evaluate it again if nothing happens before; undefined once finished.
   */
  dueMs(transaction: Transaction, nowMs: number): number | undefined;
}
