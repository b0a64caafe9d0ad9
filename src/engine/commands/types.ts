// The commands that the leader executes on the replicated state, and their outcomes. All times are
// cluster time: the timestamps of log entries, which replace the nodes' own clocks.

import type { CopiedState, Key, MutableState } from '../state/index.ts';
import type {
  AbortRequest,
  BranchResult,
  Checkpoint,
  Decision,
  KeyChanges,
  OperationResult,
  OwnCallsOf,
  PaymentEvent,
  RegisterRequest,
  Signal,
  Transaction,
  TransactionDefaults,
  TransactionInput,
  TransactionStatus,
} from '../transaction/index.ts';
import type { Actor, Requester } from './admin.ts';

/**
 * Identifies a client operation: the receiving node, its boot id (restart count), and a counter.
 */
export interface OperationId {
  readonly nodeId: number;
  readonly bootId: number;
  readonly seq: number;
}

/** An admin command with its input (admin/command.ts). `directive` is its name on the wire. */
export interface AdminRequest {
  readonly kind: 'directive';
  readonly name: string;
  /** JSON. */
  readonly input: string;
  readonly actor: Actor;
  readonly reason: string;
}

/**
 * Creates a typed workflow with its first checkpoint. `run` is the id of the worker's run that
 * takes the lease.
 */
export interface StartWorkflow {
  readonly kind: 'startWorkflow';
  readonly transaction: TransactionInput;
  readonly defaults: TransactionDefaults;
  readonly run: string;
  readonly events: Checkpoint['events'];
  /** Makes it a signal-with-start, which ignores the run. */
  readonly signal?: Signal;
}

/** Records a typed workflow's checkpoint or signal. */
export interface ChangeWorkflow {
  readonly kind: 'changeWorkflow';
  readonly gid: string;
  readonly change: { readonly checkpoint: Checkpoint } | { readonly signal: Signal };
  readonly rowsMax: number | undefined;
}

export type OperationRequest = BareRequest & {
  /** Absent for anonymous clients, and until the cluster supports admin commands. */
  readonly requester?: Requester;
};

export type DtmOperation = Exclude<OperationRequest, AdminRequest>;

export type RequestOf<K extends OperationRequest['kind']> = Extract<
  OperationRequest,
  { readonly kind: K }
>;

type BareRequest =
  | AdminRequest
  | {
      readonly kind: 'prepare' | 'submit';
      readonly transaction: TransactionInput;
      readonly defaults: TransactionDefaults;
    }
  | AbortRequest
  | {
      readonly kind: 'forceStop';
      readonly gid: string;
      readonly by: string;
      readonly reason: string;
      /**
       * If true, a repeated request gets dtm's response instead of the idempotent success.
       */
      readonly strict?: boolean;
    }
  | RegisterRequest
  | StartWorkflow
  | ChangeWorkflow
  /** Prepares a message, given without steps, that starts `start`. */
  | {
      readonly kind: 'prepareStart';
      readonly transaction: TransactionInput;
      readonly start: TransactionInput;
      readonly defaults: TransactionDefaults;
    }
  /** Creates a workflow, or finds it in any status: the caller then reads its progress. */
  | {
      readonly kind: 'prepareWorkflow';
      readonly transaction: TransactionInput;
      readonly defaults: TransactionDefaults;
    }
  | {
      readonly kind: 'subscribe';
      readonly topic: string;
      readonly url: string;
      readonly remark: string;
    }
  | { readonly kind: 'unsubscribe'; readonly topic: string; readonly url: string }
  | { readonly kind: 'deleteTopic'; readonly topic: string }
  /** What a provider's webhook says. The application has verified its signature. */
  | {
      readonly kind: 'reportPayments';
      readonly provider: string;
      readonly events: readonly PaymentEvent[];
    }
  /**
   * Ends the post-restore quarantine, in which no service is called.
   */
  | { readonly kind: 'releaseQuarantine' }
  /** Sets `next_cron_time` to now for each gid that exists. Others are not counted. */
  | {
      readonly kind: 'resetNextCronTime';
      readonly gids: readonly string[];
      /** True: a gid that is unknown makes the whole operation an error. */
      readonly mustExist: boolean;
      /**
       * The node itself makes this request, for pending starts that its client may see, so the
       * client's permissions are not checked. The flag is not forwarded to the leader.
       */
      readonly isOwn?: true;
    };

export type Command =
  /** Opens a node's deduplication session (execution/sessions.ts), and ends its older ones. */
  | { readonly kind: 'openSession'; readonly nodeId: number; readonly bootId: number }
  | {
      readonly kind: 'operation';
      readonly opId: OperationId;
      /** Results of this session below this sequence may be forgotten. */
      readonly lowestOpenSeq: number;
      readonly request: OperationRequest;
    }
  /**
   * The leader's own command, which records results of calls, with or without a decision. The
   * decision counts only while the transaction has the status `expectStatus`, and each result only
   * while its branch row (docs/reference/glossary.md) is unfinished. After a forced stop, results are still
   * recorded, but no decision.
   */
  | {
      readonly kind: 'advance';
      readonly gid: string;
      readonly expectStatus: TransactionStatus;
      readonly results: readonly BranchResult[];
      readonly decision: Decision | undefined;
      /** Adds to `retryCount` (saga retry_limit). */
      readonly retries: number;
      /** Which calls with an idempotency key may be sent, or were not. */
      readonly keys?: KeyChanges;
    }
  /** Processing the transaction caused an error. It is not retried before `untilMs`. */
  | {
      readonly kind: 'park';
      readonly gid: string;
      readonly reason: string;
      readonly untilMs: number;
    }
  /**
   * A target service takes no calls until `untilMs`. Changes only the transaction's due time, and
   * only while its status is `expectStatus`.
   */
  | {
      readonly kind: 'postpone';
      readonly gid: string;
      readonly expectStatus: TransactionStatus;
      readonly untilMs: number;
      /** The cause is a pause rule, whose queue the transaction joins. */
      readonly isPaused?: true;
    }
  /** Deletes those of `gids` that have ended and whose retention is over. */
  | { readonly kind: 'purge'; readonly gids: readonly string[] }
  /** Changes nothing. Every replica responds with a checksum when it has applied the entry. */
  | { readonly kind: 'compare'; readonly comparison: Comparison };

/** The leader's request for a checksum of the state (replica/state-comparison.ts). */
export interface Comparison {
  /** The bounds travel with the request, because the nodes may have different settings. */
  readonly range: {
    readonly gte: Key;
    readonly lt: Key;
    readonly limit: number;
    readonly bytesMax: number;
  };
  /**
   * The node that must rebuild its state, because its checksum for the request at `index` was
   * wrong.
   */
  readonly rebuild:
    | { readonly nodeId: number; readonly bootId: number; readonly index: number }
    | undefined;
}

export interface ComparisonResponse {
  /** The index of the entry with the request. */
  readonly index: number;
  readonly bootId: number;
  readonly checksum: bigint;
}

/** How one command has changed a transaction, for the listeners: scheduler, waits, metrics. */
export interface TransactionChange {
  readonly gid: string;
  readonly before: TransactionStatus | undefined;
  /** Undefined: purged. */
  readonly after: Transaction | undefined;
  /** Present when the command was an operation on this transaction. */
  readonly opId: OperationId | undefined;
}

export interface AppliedOperation {
  readonly opId: OperationId;
  readonly result: OperationResult;
}

/** A jump of cluster time (execution/time-jumps.ts). */
export interface TimeJump {
  /** Cluster time just after the jump. */
  readonly toMs: number;
  readonly byMs: number;
  /** Present if the jump makes up for an outage. */
  readonly outage?: { readonly sinceMs: number; readonly countsFromMs: number };
}

/** Whether the nodes' wall clocks agree with cluster time. */
export interface ClockCheck {
  readonly isConfirmed: boolean;
  /** Since the previous entry, cluster time was at some point far ahead of the wall clocks. */
  readonly wasAheadOfWall: boolean;
  /**
   * When an outage starts to count towards retention, if the clocks keep agreeing from now until
   * then (execution/time-jumps.ts).
   */
  readonly countsFromMs: number;
}

/** Commands as a leader executes them: those of one entry, at its position in the log. */
export interface CommandEntry {
  readonly index: number;
  readonly term: number;
  readonly timeMs: number;
  /** How far `timeMs` is ahead of the wall clocks. */
  readonly aheadOfWallMs?: number;
  /** When cluster time was last ahead of the wall clocks. Absent: never in this term. */
  readonly aheadOfWallUntilMs?: number | undefined;
  /** How far `timeMs` is behind the wall clocks, or behind the leader's own. */
  readonly behindMs?: number;
  /** The cluster is below the previous release's version, so no operation is executed. */
  readonly isOutdated?: boolean | undefined;
  /** The target services that are at their limit of unfinished transactions. Absent: none. */
  readonly fullTargets?: ReadonlySet<string> | undefined;
  /** What the leader's own calls use of a target's limits. Absent: nothing. */
  readonly ownCallsOf?: OwnCallsOf | undefined;
  /** Present in a leader's first entry, on a change, and while cluster time is far ahead. */
  readonly clockCheck?: ClockCheck | undefined;
  /** To be recorded before the commands run. */
  readonly timeJump?: TimeJump | undefined;
  /**
   * Set if the cluster runs on copied, possibly stale data directories. It then enters the
   * post-restore quarantine before the commands run.
   */
  readonly copied?: CopiedState | undefined;
  /**
   * In quarantine, clients' operations are rejected. The node that forwarded one may not have known
   * of the quarantine yet.
   */
  readonly isQuarantined?: boolean | undefined;
  readonly commands: readonly Command[];
}

/** What listeners receive for an applied entry, in the order of its commands. */
export interface AppliedEntry {
  readonly index: number;
  readonly term: number;
  readonly timeMs: number;
  /** Empty if another node executed the commands: see `changedGids`. */
  readonly changes: readonly TransactionChange[];
  /** The changed transactions, if the entry does not say how they changed. */
  readonly changedGids: readonly string[];
  readonly operations: readonly AppliedOperation[];
  /** Commands of sessions that are not open. They were not executed. */
  readonly rejectedOperations: readonly OperationId[];
  /** Sessions that `openSession` commands of this entry opened. */
  readonly sessionsOpened: readonly { readonly nodeId: number; readonly bootId: number }[];
  /** The request of the entry's first `compare` command. */
  readonly comparison: Comparison | undefined;
  /** Commands that threw an error, for the log file of the node that has executed them. */
  readonly faults: readonly { readonly gid: string; readonly fault: Error }[];
}

/** Runs inside the command that changes a status, so its writes commit atomically with it. */
export interface StatusListener {
  /** On the hot path. `before` is undefined for a new transaction. */
  statusChanged(
    state: MutableState,
    before: TransactionStatus | undefined,
    after: Transaction,
    timeMs: number,
  ): void;
  /** Drops what it has cached of the state: an admin command has run, or the leader has changed. */
  forget(): void;
}
