// The transaction types that the whole engine shares. Statuses and ops are dtm's
// (docs/reference/glossary.md). All times are cluster time in milliseconds. "Cluster version" is the
// replicated number that says which formats every node understands.
//
// Sources: src/engine/DESIGN.md §Transactions; docs/internals/protocol.md §1.3, §1.5, §5.

import type { Continuation, RowDetails } from './lineage.ts';
import type { StateDetails } from './state-details.ts';
import type {
  IdempotencyKey,
  OutcomeRule,
  ProviderResult,
  StepOptions,
  StepValues,
} from './step-types.ts';
import type { WorkflowProgress } from './typed-workflows/progress.ts';
import type { CallWait, ParkingCause, WaitReason } from './waits.ts';

/** dtm's `trans_type`, as it is sent and stored. Both kinds of workflow have the type `workflow`. */
export type TransactionType = 'saga' | 'tcc' | 'xa' | 'msg' | 'workflow';
/** Whose rules a transaction follows. Each kind has its own pattern (kind.ts). */
export type TransactionKind = 'saga' | 'tcc' | 'xa' | 'msg' | 'dtmWorkflow' | 'typedWorkflow';
export type TransactionStatus = 'prepared' | 'submitted' | 'aborting' | 'succeed' | 'failed';
export type BranchStatus = 'prepared' | 'succeed' | 'failed';
export type Protocol = 'http' | 'grpc' | 'json-rpc';
export type BranchOp =
  | 'action'
  | 'compensate'
  | 'confirm'
  | 'cancel'
  | 'commit'
  | 'rollback'
  /** The coordinator's check-back, which asks a message's sender whether it committed. */
  | 'msg'
  /** The first phase of a local XA transaction in a workflow. */
  | 'business'
  /** The coordinator's call that resumes a workflow. On the wire, the op is the workflow's name. */
  | 'callback'
  /**
   * The rows of a typed workflow (patterns/typed-workflows/journal.ts).
   */
  | 'resume'
  | 'sleep'
  | 'wait'
  | 'signal'
  | 'result'
  | 'child'
  | 'join';

/** The options of a transaction. All are set, so no node needs a default for them. */
export interface TransactionOptions {
  readonly waitResult: boolean;
  /** The timeout as the client gave it, in seconds. 0: not given. Kept because queries show it. */
  readonly timeoutToFailS: number;
  readonly requestTimeoutS: number;
  readonly retryIntervalS: number;
  readonly retryLimit: number;
  readonly retryCount: number;
  readonly branchHeaders: Readonly<Record<string, string>>;
  /** Top-level `concurrent` as sent (msg honours it; saga reads `customData`). */
  readonly concurrent: boolean;
  /** Sagas only: commit each result before the next step. */
  readonly commitEachResult?: true;
  /** The transaction was imported from dtm's store, which has lost parts of its request. */
  readonly isImported?: true;
  readonly extensions?: Extensions;
  /**
   * The authenticated identities that have defined the transaction's calls
   * (execution/principals.ts).
   */
  readonly principals?: readonly string[];
  /** The principals that have subscribed the URLs of some rows to a topic. Needs `principals`. */
  readonly subscribedBy?: readonly (readonly [principal: string, rows: readonly number[]])[];
}

/** Marks the requests of Assent's SDKs. Those of dtm's clients keep dtm's behaviour. */
export type Defaults = '1.0';

/**
 * Options that dtm's protocol lacks (docs/reference/extensions.md §1). Stored as JSON: never rename a field.
 */
export interface Extensions {
  readonly name?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly outcome?: OutcomeRule;
  /** One for each step. */
  readonly steps?: readonly StepOptions[];
  /** The random seed of the idempotency keys, so no other transaction or cluster has them. */
  readonly keySeed?: string;
  readonly continuation?: Continuation;
  /** How long the gid and the outcome are remembered after the end. */
  readonly gidRetentionMs?: number;
  /** The gid is remembered for at least this long. After that, the default retention applies. */
  readonly gidRetentionMsMin?: number;
  readonly concurrencyKey?: string;
  readonly isRefusedIfHeld?: true;
  /** A payload. */
  readonly progress?: WorkflowProgress;
  /** Nothing automatic ends a typed workflow once its pivot may have succeeded. */
  readonly isAllOrNothing?: true;
  /** A response counts only with a receipt (patterns/receipt-rule.ts). */
  readonly requiresReceipt?: true;
  /** The defaults with which it began. No later request changes them. */
  readonly defaults?: Defaults;
  /**
   * Its calls are judged like a typed workflow's (patterns/response-rule.ts). No request has it.
   * Since cluster version 20.
   */
  readonly hasStepRules?: true;
  /** The URL prefixes of the services that send no receipts. */
  readonly withoutReceipts?: readonly string[];
  /** If it fails, its gid is remembered as long as a workflow's. */
  readonly remembersRollback?: true;
  /** Only a request has it (execution/positional-gids.ts). */
  readonly positionalGid?: string;
  /** A client on another machine has created it, so its calls may not go to loopback. */
  readonly isRemote?: true;
  /** Otherwise, the rows whose URL such a client has registered or subscribed. */
  readonly remoteRows?: readonly number[];
  /** The first gid of a workflow that an operator has restarted. No request has it. */
  readonly restartOf?: string;
  /** What this message starts (prepared-start.ts). No request has it. */
  readonly start?: { readonly gid: string; readonly type: TransactionType };
}

/**
 * Defaults of the node that received the request. They travel with the command, so that the result
 * does not depend on which node executes it.
 */
export interface TransactionDefaults {
  readonly timeoutToFailMs: number;
  readonly retryIntervalMs: number;
  readonly requestTimeoutMs: number;
  /** Finished transactions are forgotten this long after their end; ≥ 24 h. */
  readonly retentionMs: number;
  /** A prepared transaction that is never submitted fails at this age. */
  readonly preparedExpiryMs: number;
  /**
   * Respond to a resubmit of a finished transaction as dtm does, instead of idempotently.
   */
  readonly strictResubmit: boolean;
  /** The most rows, after topics are expanded to subscribers. Absent: the command predates this. */
  readonly rowsMax?: number;
  /** The default of the option `commitEachResult`. */
  readonly commitEachResult?: true;
}

/** The contents of the headers `traceparent` and `tracestate`. */
export interface SpanContext {
  readonly traceId: string;
  readonly spanId: string;
  readonly flags: number;
  readonly state: string;
}

/** Fixed by the request that creates the transaction. */
export interface TransactionTrace {
  /** The span context of `anchor`, or else the client's. */
  readonly context: SpanContext;
  /**
   * The zero-length span that is the parent of all the transaction's other spans. Undefined: not
   * sampled; the context is only propagated.
   */
  readonly anchor:
    | {
        readonly parentId: string | undefined;
        /** The start time, by the wall clock of the node that received the request. */
        readonly startMs: number;
        /** The term in which the transaction was created; 0 until then. */
        readonly term: number;
      }
    | undefined;
}

/** A transaction as a client sends it. `undefined` = the field was absent, null or empty. */
export interface TransactionInput {
  readonly gid: string;
  readonly type: TransactionType;
  readonly steps: readonly StepInput[] | undefined;
  /** One per step, including older clients' `steps[].data` (docs/internals/protocol.md §1.3). */
  readonly payloads: readonly Uint8Array[] | undefined;
  readonly queryPrepared: string | undefined;
  readonly protocol: Protocol | undefined;
  readonly customData: string | undefined;
  readonly rollbackReason: string | undefined;
  /** Workflow submit only (`req_extra`): how the client's execution of the workflow ended. */
  readonly workflowEnd?: WorkflowEnd | undefined;
  /**
   * Workflow only (`req_extra.run`): the id of the client's execution (run) that requests the
   * workflow's lease, or ends the workflow.
   */
  readonly workflowRun?: string | undefined;
  /** TCC and XA only (`req_extra.branch_count`): the top-level branches that were called so far. */
  readonly branchCount?: number | undefined;
  readonly options: Partial<TransactionOptions>;
  readonly trace?: TransactionTrace;
}
export interface WorkflowEnd {
  readonly status: 'succeed' | 'failed';
  readonly rollbackReason: string;
  /** The result as the client sent it: base64 by convention, opaque here. */
  readonly result: string;
}
/** What a registerBranch adds, by the type it states (docs/internals/protocol.md §1.4). */
export type Registration =
  | { readonly kind: 'tcc'; readonly confirm: string; readonly cancel: string }
  | { readonly kind: 'xa'; readonly url: string }
  | {
      readonly kind: 'workflow';
      readonly op: string;
      readonly status: string;
      /** The run that claims to hold the lease. */
      readonly run?: string;
    };

export interface StepInput {
  readonly action: string;
  readonly compensate: string;
}

/** One attempt to call a branch, as it is recorded. */
export interface Attempt {
  /** 1-based number of the attempt on this row. */
  readonly attempt: number;
  /** Term of the leader that called. */
  readonly term: number;
  /** Cluster time at which the call was written. */
  readonly atMs: number;
  readonly durationMs: number;
  readonly outcome: 'success' | 'failure' | 'ongoing' | 'unknown';
  /** At most the first KiB of the response, or what went wrong. */
  readonly detail: string;
  /** When the next attempt was planned, if one was. */
  readonly retryAtMs: number | undefined;
  /** Set if no further attempt is planned until an operator acts. */
  readonly parkedFor?: CallWait | undefined;
  /**
   * The HTTP status of a failure, or of a response whose Retry-After was honoured. Older versions
   * ignore this field.
   */
  readonly status?: number;
  /** The values that other calls need from a successful response: JSON texts, by JSON Pointer. */
  readonly values?: StepValues;
  /** Set for an unknown outcome, except by older nodes and SDKs. */
  readonly error?: AttemptError | undefined;
  /** The barrier calls that the service says it has recorded (patterns/barrier-hints.ts). */
  readonly receipt?: string | undefined;
}

/** What the transport knows of an attempt whose outcome is unknown. */
export interface AttemptError {
  /** Such as `timeout` or `http_503`. */
  readonly kind: string;
  /**
   * `unsent`: no byte was written. `sent`: the request may have arrived. `indirect`: it may have
   * arrived, and `kind` is about another request, such as one that followed a redirect.
   */
  readonly delivery: 'unsent' | 'sent' | 'indirect';
}

/** A placeholder for a large payload that is stored out of line and was not read. */
export interface PayloadStub {
  readonly length: number;
  /** The `hashPayload` of its bytes. */
  readonly hash: string;
  /** The number of the out-of-line record that holds the bytes (state/parts-codec.ts). */
  readonly part: number;
}
/** A fully loaded transaction has only bytes. While a command executes, a large one has stubs. */
export type Payload = Uint8Array | PayloadStub;

/** The definition of a branch row. Only an operator's correction changes it. */
export interface BranchDefinition {
  readonly branchId: string;
  readonly op: BranchOp;
  /** Empty: succeeds without a call. */
  readonly url: string;
  /** Index into `TransactionDefinition.payloads`; undefined = no payload. */
  readonly payload: number | undefined;
}

/** The mutable part of a branch row. Rows are identified by their position. */
export interface BranchProgress {
  readonly status: BranchStatus;
  readonly createTimeMs: number;
  readonly updateTimeMs: number;
  readonly finishTimeMs: number | undefined;
  /**
   * This row must be called to undo something. It stays true after the call. In the API: wanted. In
   * a typed workflow's callback row, it means that a rollback awaits a replay.
   */
  readonly isUndoRequired: boolean;
  /**
   * Not before this time. Undefined: at once. `NEVER_MS`: its last attempt has parked the call, or the
   * row waits for another row whose call is parked.
   */
  readonly retryAtMs: number | undefined;
  /** Current backoff interval of the row. */
  readonly intervalMs: number;
  readonly attemptCount: number;
  readonly ongoingCount: number;
  readonly unknownCount: number;
  /** The first two and the last five attempts. With more than 16 rows, only the last three. */
  readonly firstAttempts: readonly Attempt[];
  readonly lastAttempts: readonly Attempt[];
  readonly key?: IdempotencyKey | undefined;
  /** The typed workflow has passed a commit point, so this step will never be compensated. */
  readonly isCommitted?: true;
  readonly details?: RowDetails | undefined;
}

/**
 * What is set when the transaction is created or submitted. It changes later too, as by a new row,
 * a repair or continue-as-new.
 */
export interface TransactionDefinition {
  readonly gid: string;
  readonly type: TransactionType;
  /** Derived from `type` and `branches`, and never stored. */
  readonly kind: TransactionKind;
  readonly protocol: Protocol;
  readonly steps: readonly StepInput[];
  readonly payloads: readonly Payload[];
  readonly queryPrepared: string;
  readonly customData: string;
  readonly options: TransactionOptions;
  readonly branches: readonly BranchDefinition[];
  /** Whether steps may run in parallel. A saga has it from `customData`, a message from options. */
  readonly concurrent: boolean;
  /** For sagas, from `customData`: each step's prerequisites, by step number. */
  readonly orders: ReadonlyMap<number, readonly number[]>;
  /** Effective limits, in ms; undefined = never. */
  readonly timeoutMs: number | undefined;
  readonly requestTimeoutMs: number;
  readonly baseIntervalMs: number;
  readonly retentionMs: number;
  readonly preparedExpiryMs: number;
  readonly trace?: TransactionTrace;
}

/** What changes while a transaction runs. */
export interface TransactionState {
  readonly gid: string;
  readonly type: TransactionType;
  readonly status: TransactionStatus;
  readonly createTimeMs: number;
  readonly updateTimeMs: number;
  readonly finishTimeMs: number | undefined;
  readonly rollbackTimeMs: number | undefined;
  readonly rollbackReason: string;
  /** Workflow: what its client submitted, as sent; empty otherwise. */
  readonly result: string;
  /**
   * The Raft term of the submit. The leader of that term knows of every call that was made. 0: not
   * submitted, or parked since.
   */
  readonly acceptedTerm: number;
  /** Calls repeated because of `retry_limit`, over all leaders (docs/internals/protocol.md §12.17). */
  readonly retryCount: number;
  /** When the scheduler must evaluate it again. `NEVER_MS`: only what it waits for wakes it. */
  readonly dueMs: number | undefined;
  /** Set while it waits for something other than a time. A timeout can still make it due. */
  readonly waitsFor?: WaitReason | undefined;
  /** dtm's `next_cron_interval`. */
  readonly intervalMs: number;
  /** Set if the transaction was stopped by force: by whom, and why. */
  readonly forced: { readonly by: string; readonly reason: string } | undefined;
  /**
   * Set while the transaction is suspended: after an internal error, at the retry limit, or after a
   * restore. Never set for a finished transaction.
   */
  readonly parked: ParkedState | undefined;
  /** The operators' repairs, the oldest first. There are none below cluster version 3. */
  readonly repairs?: readonly Repair[] | undefined;
  /** Workflow: which run (one execution by a worker) may take steps. */
  readonly lease?: WorkflowLease | undefined;
  /** Typed workflow: its links to its parent and its earlier runs. */
  readonly lineage?: StateDetails | undefined;
  readonly branches: readonly BranchProgress[];
}

export interface WorkflowLease {
  /** The id that the client gave to the run. Empty: the lease was released. */
  readonly run: string;
  readonly untilMs: number;
  /** The term in which the lease was granted, or last extended for a change of leader. */
  readonly term: number;
  /**
   * The number of the run's last checkpoint (its request to record results), in typed workflows
   * only. When such a lease is released, `untilMs` becomes 0 and `run` stays.
   */
  readonly seq?: number;
}

/** An operator's change to one transaction. */
export interface Repair {
  /** Counts the repairs of the transaction from 1, also those that are no longer kept. */
  readonly seq: number;
  readonly action:
    | 'retry'
    | 'abort'
    | 'force-stop'
    | 'edit-branch'
    | 'edit-headers'
    | 'resolve-branch'
    | 'restart'
    /** These three are for use after a restore from a backup. */
    | 'add-branch'
    | 'reverse'
    | 'release';
  readonly atMs: number;
  readonly by: string;
  readonly reason: string;
  readonly jobId: string | undefined;
  /** For a repair of one row: its position, and the payload to which it pointed before. */
  readonly row: number | undefined;
  readonly payloadBefore: number | undefined;
  /** What a `resolve-branch` has recorded. Earlier releases ignore it, and do not store it. */
  readonly outcome?: 'succeeded' | 'refused' | 'not-done';
}

/** Why and until when a transaction is suspended (`TransactionState.parked`). */
export interface ParkedState {
  readonly cause: ParkingCause;
  readonly reason: string;
  readonly atMs: number;
  /** `NEVER_MS` unless the cause is a fault. */
  readonly untilMs: number;
  /** How many consecutive times the transaction was parked. */
  readonly count: number;
}

export interface Transaction {
  readonly definition: TransactionDefinition;
  readonly state: TransactionState;
}

/** A client's request to roll a transaction back. */
export interface AbortRequest {
  readonly kind: 'abort';
  readonly gid: string;
  /** The request's type, compared with the stored one (docs/internals/protocol.md §12.12). */
  readonly type: string;
  readonly rollbackReason: string;
  /**
   * If true, a repeated request gets dtm's response, not the idempotent one.
   */
  readonly strict?: boolean;
  /** A typed workflow runs on if a pivot stands (patterns/typed-workflows/ending-rule.ts). */
  readonly isAllOrNothing?: true;
}

/** A client adds a branch to its transaction, or the result of a workflow's step. */
export interface RegisterRequest {
  readonly kind: 'registerBranch';
  readonly gid: string;
  readonly branchId: string;
  readonly registration: Registration;
  readonly payload: Uint8Array;
  /** The transaction's row limit. Absent: the request predates the setting. */
  readonly rowsMax?: number;
}

/** The result of an operation. `message` is what a client of dtm reads. */
export type OperationResult =
  | {
      readonly kind: 'success';
      readonly gid: string;
      readonly status: TransactionStatus;
      readonly count: number;
      /** The prepare's `wait_result`. Decides whether an abort waits (docs/internals/protocol.md §11.7). */
      readonly waitResult: boolean;
      /** The result of an admin command, as JSON (admin/result-codec.ts). */
      readonly json?: string;
    }
  /** 409 on the wire: a response about the transaction. */
  | {
      readonly kind: 'failure';
      readonly message: string;
      /** Set if the gid belongs to a transaction with other content: names a field that differs. */
      readonly differsIn?: string;
    }
  /** 500 on the wire: the request cannot be carried out. */
  | {
      readonly kind: 'error';
      readonly message: string;
      /** Why it was rejected, unless the request is simply invalid. */
      readonly code?: string;
    };

/** The result of one call, as the leader proposes it. */
export interface BranchResult extends Attempt {
  /** Position of the row. */
  readonly row: number;
  /** The `seq` of the transaction's last repair when the call began. Absent: there was none. */
  readonly repairSeq?: number;
  /** If the workflow has used continue-as-new, the number of the run that the row belonged to. */
  readonly generation?: number;
  /** No byte was written. Only the leader that called knows that: it is not encoded. */
  readonly isUnsent?: true;
  readonly provider?: ProviderResult | undefined;
  /** The row's new backoff interval, which the scheduler chooses. */
  readonly intervalMs: number;
}

export type Decision =
  | {
      readonly to: 'aborting';
      readonly reason: string;
      /** Positions of the rows that must be called to compensate. */
      readonly compensate: readonly number[];
    }
  | { readonly to: 'submitted' }
  | { readonly to: 'succeed' }
  | { readonly to: 'failed'; readonly reason: string };
