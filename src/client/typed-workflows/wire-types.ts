// The events that a worker sends, and the state of a workflow that the cluster returns
// (docs/workflow-protocol.md). test/unit/client/wire-types.check.ts compares them with src/contract.

import type { FollowedIdempotencyOnWire } from '../transactions/follow.ts';
import type {
  ProviderRefusal,
  ProviderRequestOptions,
  RefusalsOnWire,
  UndoneIf,
  UnlistedErrors,
} from '../transactions/idempotency.ts';
import type { FieldRule } from '../transactions/outcome-rule.ts';
import type { FailedView } from './errors.ts';
import type { TraceFields } from './worker/stack-trace.ts';

/** A compensation with an empty URL is a function that the worker runs. */
export interface Compensation extends IdempotentCallFields {
  readonly url: string;
  /** Replaces the event's. */
  readonly require_receipt?: boolean;
  readonly inputs?: Headers | undefined;
  readonly undone_if?: UndoneIf | undefined;
}

type Headers = Readonly<Record<string, string>>;

/** The fields of a call with an idempotency key. All but `payload` require `idempotency`. */
interface IdempotentCallFields {
  readonly payload?: string;
  readonly idempotency?: FollowedIdempotencyOnWire;
  readonly method?: ProviderRequestOptions['method'];
  readonly encoding?: ProviderRequestOptions['encoding'];
  readonly headers?: Headers | undefined;
  readonly outcome?: { readonly field: FieldRule } | undefined;
}

/** The request of a pivot that calls a URL. */
export type PivotRequest = Pick<IdempotentCallFields, 'payload' | 'method' | 'headers'> &
  Pick<RefusalsOnWire, 'refused_by'>;

/** Records the start of a step, sleep, wait or child workflow, or registers a cleanup. */
export type BeginEvent =
  | {
      readonly type: 'step';
      readonly name: string;
      readonly url: string;
      readonly fingerprint: string;
      readonly compensation: Compensation | undefined;
      readonly service?: string | undefined;
      readonly read_only?: true;
      /** For the calls that the cluster makes for this step. */
      readonly timeout_ms?: number;
      readonly require_receipt?: true;
      /** The further fields of a pivot. The event is then sent with the type `pivot_step`. */
      readonly pivot?: PivotRequest & { readonly barrier: true | undefined };
      /** For a step with an idempotency key. The event is then sent with the type `keyed_step`. */
      readonly keyed?: IdempotentCallFields &
        RefusalsOnWire & {
          readonly idempotency: FollowedIdempotencyOnWire;
          readonly unlisted_errors?: UnlistedErrors | undefined;
        };
    }
  | {
      readonly type: 'sleep' | 'wait';
      readonly name: string;
      readonly duration_ms: number;
      /** The event is then sent with the type `sleep_until` or `wait_until`. */
      readonly until_ms?: number;
      /** The event is then sent with the type `closing_wait`. */
      readonly isClosing?: true;
    }
  | {
      readonly type: 'child';
      readonly name: string;
      readonly fingerprint: string;
      /** The body of a `startWorkflow`. */
      readonly start: object;
      readonly concurrency: number | undefined;
      /** In the first slice of a fan-out: how many it has. */
      readonly slices?: number | undefined;
    }
  | {
      readonly type: 'cleanup';
      readonly name: string;
      readonly compensation: Pick<Compensation, 'url' | 'payload' | 'require_receipt'>;
      readonly require_receipt?: true;
    };

export interface ResultEvent {
  readonly type: 'result';
  readonly name: string;
  readonly status: 'succeed' | 'failed';
  readonly data?: string | undefined;
  readonly receipt?: string;
  /** Set by `flow.now()`. The event is then sent with the type `timed_result`. */
  now_ms?: number;
}

export interface AttemptEvent extends TraceFields {
  readonly type: 'attempt';
  readonly name: string;
  readonly op: 'action' | 'rollback';
  readonly outcome: 'unknown' | 'ongoing';
  /** The whole body, which names a pending payment. */
  readonly response?: string;
  readonly detail: string;
  readonly duration_ms: number;
  readonly retry_in_ms: number;
  readonly not_sent?: true;
  readonly receipt?: string;
  readonly error_kind?: string;
  /** `indirect`: the error is that of a later request, such as one after a redirect. */
  readonly delivery?: 'unsent' | 'sent' | 'indirect';
}

export type WorkflowEvent =
  | BeginEvent
  | ResultEvent
  | AttemptEvent
  | {
      readonly type: 'compensation';
      readonly name: string;
      readonly compensation: Compensation;
      readonly require_receipt?: true | undefined;
      readonly timeout_ms?: number | undefined;
    }
  | { readonly type: 'compensated'; readonly name: string; readonly receipt?: string }
  | { readonly type: 'reject'; readonly name: string; readonly detail: string }
  | { readonly type: 'commit'; readonly steps: readonly string[] }
  | { readonly type: 'progress'; readonly data: string }
  | { readonly type: 'started'; readonly now_ms: number }
  | { readonly type: 'exhausted'; readonly name: string; readonly data: string }
  | { readonly type: 'complete'; readonly result: string }
  | { readonly type: 'continue'; readonly input: string; readonly all_or_nothing: boolean }
  | { readonly type: 'fail'; readonly reason: string }
  | ({
      readonly type: 'error';
      readonly detail: string;
      readonly error_kind?: string;
    } & TraceFields)
  | {
      readonly type: 'suspend';
      readonly retries: readonly string[];
      readonly force?: true;
      /** The run has not checked whether recorded steps have gained a compensation since. */
      readonly unchecked?: true;
    };

/** One entry of a workflow's journal, the event history that the cluster stores. */
export interface JournalRow {
  readonly op: 'action' | 'child' | 'sleep' | 'wait' | 'signal' | 'result';
  readonly name: string;
  readonly status: 'prepared' | 'succeed' | 'failed';
  readonly data?: string | undefined;
  /** Whether an action has a compensation. */
  readonly has_compensation?: boolean;
  /** Set for an action that a `commit` event has made final. It then lacks `has_compensation`. */
  readonly committed?: true;
  /** A pivot has committed it. The next `commit` must list it, to show that it follows that pivot. */
  readonly awaits_commit?: true;
  /** The time of a result. */
  readonly now_ms?: number;
  /** When the cluster accepted a signal. */
  readonly accepted_ms?: number;
}

/** A recorded step or compensation that has no result yet, with its retry state. */
export interface OpenStep {
  readonly name: string;
  readonly attempts: number;
  /** The attempts that were lost with a worker, through no fault of the step. */
  readonly excused?: number | undefined;
  readonly retry_in_ms: number;
  readonly barrier_hints?: Readonly<Record<string, string>>;
  readonly pivot?: true;
  /** Present if the step has an idempotency key, and may be sent now. */
  readonly idempotency?: IssuedIdempotencyKey;
  /** The compensation must wait until the outcome of its action is known. */
  readonly resolve?: true;
  /** The step waits for a rate or concurrency limit of its target service. */
  readonly queued?: true;
  /**
   * An optional step has used up its attempts, but must be repeated, because a request with its
   * idempotency key may have been sent. Or the step's payment is pending, which uses up no attempts.
   */
  readonly exhausted?: true;
}

export interface IssuedIdempotencyKey {
  readonly key: string;
  /** The key's remaining lifetime, counted from the request that this response belongs to. */
  readonly expires_in_ms: number;
  /**
   * This field and the following are only for a step that calls a URL. The request is the recorded
   * one, so that every attempt is the same.
   */
  readonly header?: string;
  readonly refused_by?: readonly ProviderRefusal[];
  readonly unlisted_errors?: UnlistedErrors;
  readonly outcome?: { readonly field?: FieldRule };
  /** The cluster follows the call's payment, so it needs the response. */
  readonly follows?: true;
  readonly request?: {
    readonly url: string;
    readonly method: string;
    readonly headers: Headers;
    readonly body: string;
  };
}

/** What the cluster sends to the holder of the lease. */
/** Lets a worker keep the function of a workflow that it has suspended. */
export interface Resumption {
  readonly token: string;
  /** An estimate of what the journal takes in memory. */
  readonly bytes: number;
}

export interface RunView {
  readonly lease_ms: number;
  /** The function whose token came with the request goes on. The journal has only its new rows. */
  readonly resumed?: true;
  readonly input?: string;
  /** The version of the defaults with which the workflow began, if any. It comes with `input`. */
  readonly defaults?: '1.0';
  /** It comes with `input`, from nodes that know version 20. */
  readonly cluster_version?: number;
  readonly start_ms?: number;
  /** When the cluster accepted the input, if that was before `start_ms`. */
  readonly accepted_ms?: number;
  readonly scheduled_ms?: number;
  /** The node's time, only after a test has advanced its clock. */
  readonly now_ms?: number;
  /** The names of the recorded cleanups. */
  readonly cleanups?: readonly string[];
  /** The number of rows so far, to be sent as `known` in the next checkpoint. */
  readonly rows: number;
  readonly journal: readonly JournalRow[];
  /** The steps that have no result yet. */
  readonly open: readonly OpenStep[];
  readonly timer_in_ms?: number;
  /** Signals that arrived after the end of a timer whose result is not in the journal yet. */
  readonly late_signals?: readonly string[];
  readonly stalled?: readonly { readonly name: string; readonly running: number }[];
  /** The W3C trace headers. They come with `start_ms`. */
  readonly trace?: Headers;
  /** The compensation that the worker must run next, in a rollback or for an optional step. */
  readonly compensation?: OpenStep;
}

/** A workflow's state, as the cluster reports it in a response. */
export interface WorkflowView extends FailedView {
  /** The workflow's name. It is left out of responses to a run, which knows it. */
  readonly workflow?: string;
  readonly status: 'prepared' | 'submitted' | 'aborting' | 'succeed' | 'failed';
  readonly result?: string;
  readonly waiting_for?: string;
  readonly cancellation?: 'pending' | 'too_late';
  readonly untaken_signals?: readonly {
    readonly name: string;
    readonly count: number;
    readonly rejected: number;
  }[];
  readonly error?: string;
  /** These four come with a query. */
  readonly progress?: { readonly data: string; readonly version: number };
  readonly cancelled?: true;
  readonly activity?: 'queued' | 'running' | 'sleeping' | 'waiting' | 'rolling_back';
  readonly pending?: readonly PendingOnWire[];
  readonly run?: RunView;
  readonly resumption?: Resumption;
  /** Sent only on request, and while the workflow is `prepared`. */
  readonly history?: History;
}

export interface PendingOnWire {
  readonly kind:
    | 'step'
    | 'compensation'
    | 'signal'
    | 'sleep'
    | 'child'
    | 'parent'
    | 'concurrency_key'
    | 'provider'
    | 'worker';
  readonly name: string;
  readonly gid?: string;
  readonly until_ms?: number;
  readonly attempts?: number;
  readonly error?: string;
}

/** The name of a repeatable signal ends in `#`, and only that has an id. */
export interface SignalOnWire {
  readonly name: string;
  readonly data: string;
  readonly id?: string;
}

export interface History {
  readonly defaults?: '1.0';
  readonly input: string;
  readonly start_ms?: number;
  readonly accepted_ms?: number;
  readonly scheduled_ms?: number;
  readonly journal: readonly JournalRow[];
}
