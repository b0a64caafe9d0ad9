// Requests on a typed workflow (docs/workflow-protocol.md). They travel to the leader as JSON.
//
// A run is one execution of the workflow's function by a worker, under a lease. It reports its
// progress in checkpoints. A generation is the part of a workflow between two continue-as-news.

import type { StackTrace } from '../lineage.ts';
import type { ProviderCall } from '../step-types.ts';
import type { AttemptError, TransactionInput } from '../types.ts';

/** A compensation without a URL is code that the worker runs. */
export interface Compensation {
  readonly url: string;
  readonly payload: string;
  /** The idempotency options. Present if its step has an idempotency key. */
  readonly provider?: ProviderCall | undefined;
  readonly requiresReceipt?: true | undefined;
  readonly timeoutMs?: number | undefined;
}

/** A child without a callback URL inherits its parent's. */
export type ChildStart = Pick<TransactionInput, 'gid' | 'queryPrepared' | 'customData' | 'options'>;

/** What a run reports in a checkpoint. `name` is a step's, and so its branch id. */
export type WorkflowEvent =
  /** Recorded before the step runs. A step or compensation without a URL is code in the worker. */
  | {
      readonly type: 'step';
      readonly name: string;
      readonly url: string;
      /** Opaque here. The client recognises a changed step by it. */
      readonly fingerprint: string;
      readonly compensation?: Compensation | undefined;
      /** The step has an idempotency key. With its `body`, the cluster can repeat the call. */
      readonly provider?: ProviderCall | undefined;
      readonly body?: string | undefined;
      /** For a step in code: the URL of the service that it and its compensation call. */
      readonly service?: string | undefined;
      readonly isReadOnly?: true | undefined;
      /** It matters to the cluster's repeats of a pivot. */
      readonly requiresReceipt?: true | undefined;
      readonly timeoutMs?: number | undefined;
    }
  /** A deploy has given a compensation to a step that was recorded without one. */
  | { readonly type: 'compensation'; readonly name: string; readonly compensation: Compensation }
  /** A cleanup has no step. A rollback runs it after all compensations. */
  | { readonly type: 'cleanup'; readonly name: string; readonly compensation: Compensation }
  /**
   * A `durationMs` of 0 gives a wait no timeout. `untilMs` is an absolute time, and replaces it.
   */
  | {
      readonly type: 'sleep' | 'wait';
      readonly name: string;
      readonly durationMs: number;
      readonly untilMs?: number;
      /** The wait closes its repeatable signal, and takes only one that has arrived. */
      readonly isClosing?: true;
    }
  /** Starts another workflow, whose end is the result. */
  | {
      readonly type: 'child';
      readonly name: string;
      readonly fingerprint: string;
      readonly start: ChildStart;
      readonly concurrency?: number | undefined;
      readonly knowsEffects?: true | undefined;
      /** In the first slice of a fan-out: how many it has. */
      readonly slices?: number | undefined;
    }
  /** Ends a step, or a wait whose signal the run has accepted. */
  | {
      readonly type: 'result';
      readonly name: string;
      readonly status: 'succeed' | 'failed';
      readonly data: string;
      /**
       * The time that `flow.now()` has returned after this result, so that a replay gets the same.
       */
      readonly nowMs?: number;
      readonly receipt?: string | undefined;
    }
  /** What `flow.now()` has returned before the workflow was created. */
  | { readonly type: 'started'; readonly nowMs: number }
  /**
   * An optional step has used up its attempts. `data` is its result, if the cluster gives it up.
   */
  | { readonly type: 'exhausted'; readonly name: string; readonly data: string }
  /** Continue-as-new: commits all steps, and starts the next generation with this input. */
  | {
      readonly type: 'continue';
      readonly input: string;
      readonly unread?: readonly string[];
      /** What the code declares for the next generation. Absent: it keeps this generation's rules. */
      readonly isAllOrNothing?: boolean;
    }
  /** An attempt of a step, or of its compensation in code, gave no result. */
  | {
      readonly type: 'attempt';
      readonly name: string;
      readonly op: 'action' | 'rollback';
      readonly outcome: 'unknown' | 'ongoing';
      /** The whole response of a call with `follow`, if its payment is pending. */
      readonly response?: string | undefined;
      readonly detail: string;
      readonly durationMs: number;
      readonly retryInMs: number;
      /** No connection was made. It matters to a step with an idempotency key. */
      readonly isUnsent?: true;
      readonly error?: AttemptError | undefined;
      readonly receipt?: string | undefined;
      readonly trace?: StackTrace | undefined;
    }
  | { readonly type: 'compensated'; readonly name: string; readonly receipt?: string | undefined }
  /** The signal's data is invalid. The wait goes on, and another signal may be sent. */
  | { readonly type: 'reject'; readonly name: string; readonly detail: string }
  /** Replaces the published value, which is JSON. It takes no row. */
  | { readonly type: 'progress'; readonly data: string }
  /** These steps have succeeded, and no rollback compensates them. */
  | { readonly type: 'commit'; readonly steps: readonly string[] }
  /**
   * `result` is base64, as dtm's clients store it. `unread`: the waits whose signals the function
   * has not read.
   */
  | { readonly type: 'complete'; readonly result: string; readonly unread?: readonly string[] }
  | { readonly type: 'fail'; readonly reason: string }
  /** The worker cannot go on. It is called back with exponential backoff. */
  | {
      readonly type: 'error';
      readonly detail: string;
      readonly error?: AttemptError | undefined;
      readonly trace?: StackTrace | undefined;
    }
  /** Gives up the lease until a timer, a signal, or the retry of one of these steps is due. */
  | {
      readonly type: 'suspend';
      readonly retries: readonly string[];
      /** Suspends even if a compensation in code is due, which another worker then runs. */
      readonly force?: boolean;
      /**
       * The run has not checked whether a deploy has added a compensation, so it does not count as
       * the replay that a rollback needs.
       */
      readonly unchecked?: boolean;
    };

/** A worker's request to record the progress of a run (one execution of a workflow's function). */
export interface Checkpoint {
  readonly run: string;
  /** Counts the checkpoints of a run. Checkpoint 0 requests the lease. */
  readonly seq: number;
  /** The number of rows of the workflow's journal that the run has seen. */
  readonly known: number;
  readonly events: readonly WorkflowEvent[];
  /**
   * The name of the workflow that the run is for. A workflow with another name does not grant the
   * lease.
   */
  readonly workflow?: string | undefined;
  /**
   * The worker's callback URLs, which must match too: another application may use the same name.
   */
  readonly callbacks?: readonly string[] | undefined;
  /**
   * The client gives each generation's steps their own branch ids. Only such a client may run them.
   */
  readonly knowsGenerations?: true | undefined;
  /** The client applies the defaults with which a workflow began. Only such a client may run it. */
  readonly knowsDefaults?: true | undefined;
  /** The worker's definition allows it to run after an operator's restart. */
  readonly isRestartable?: true | undefined;
  /** The run starts no step, as in the replay before a cancellation. */
  readonly isReplayOnly?: true | undefined;
  /** The generation in the response that granted the lease. Undefined: the first. */
  readonly generation?: number | undefined;
  /** All waits whose signals the function has not read so far. Undefined: no change. */
  readonly unread?: readonly string[] | undefined;
}

export interface Signal {
  readonly name: string;
  /** JSON. */
  readonly data: string;
  /** The workflow name that the sender expects. It must match. */
  readonly workflow?: string | undefined;
  /**
   * The id of a run that takes the lease if the signal wakes the workflow. This saves the cluster's
   * callback to a worker.
   */
  readonly run?: string | undefined;
  readonly knowsGenerations?: true | undefined;
  readonly knowsDefaults?: true | undefined;
  /** The id of a repeatable signal, whose name ends in `#`. A retried request has the same id. */
  readonly id?: string | undefined;
}

export function isPivotEvent(event: WorkflowEvent): boolean {
  return event.type === 'step' && event.provider?.isPivot === true;
}
