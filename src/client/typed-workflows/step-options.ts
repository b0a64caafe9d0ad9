// The options of `flow.call` and `flow.step`, and the context that a step's code gets.

import type { Branch } from '../branches/branch.ts';
import type { Duration } from '../core/duration.ts';
import type { Payload } from '../core/payload.ts';
import type { CompensationRules, Follow } from '../transactions/follow.ts';
import type {
  CallKeyOptions,
  KeyOptions,
  ProviderOutcome,
  ProviderRefusal,
  ProviderRequestOptions,
  UndoneIf,
  UnlistedErrors,
} from '../transactions/idempotency.ts';
import type { JsonPointer } from '../transactions/outcome-rule.ts';

/**
 * How Assent retries the attempts that end without a result. A refusal is never retried. The
 * backoff survives a crash, and a crash uses up an attempt only if the workflow keeps causing it.
 */
export interface RetryPolicy {
  /**
   * After this many attempts the workflow is rolled back, because the step may have taken effect.
   * An `optional` step throws instead, and `onTimeout: 'tryCancel'` lets a workflow that has paid go
   * on. With 1, the step is never repeated, not even after a crash. Default: unlimited.
   */
  readonly maxAttempts?: number;
  /** Default: 1 s. */
  readonly initialInterval?: Duration;
  /** Default: 2. */
  readonly backoffCoefficient?: number;
  /** Default: 5 min, or `initialInterval` if that is longer. */
  readonly maxInterval?: Duration;
}

/**
 * Fields other than `url` and `payload` need a step with `idempotency`. The encoding defaults to
 * the step's.
 */
export interface CompensationCall extends ProviderRequestOptions, CompensationRules {
  /** `{name}` is replaced by that entry of `inputs`, which is then not added to the payload. */
  readonly url: string;
  /** Default: the step's. */
  readonly payload?: Payload;
  /** Replaces the step's `requireReceipt`. */
  readonly requireReceipt?: boolean;
  /** Fields that are added to the payload, from the action's response: `{ charge: '/id' }`. */
  readonly inputs?: Readonly<Record<string, JsonPointer>>;
  /** The errors that count as its success, in the form of `refusedBy`. */
  readonly alreadyUndone?: readonly ProviderRefusal[];
  /** With `idempotency`: asks whether a rejected compensation has anything to undo. */
  readonly undoneIf?: UndoneIf;
  /** What proves the compensation's success. A step with `idempotency` needs it. */
  readonly outcome?: ProviderOutcome;
}

/** What a rollback does with a step that has no compensation. */
interface EffectOptions {
  /**
   * The step cannot be undone, like a payout. Once it may have been sent, a rollback first learns
   * its outcome. Its success commits it and all steps before it, also in parent workflows.
   */
  readonly pivot?: boolean;
  /**
   * For a pivot: its service uses a barrier, so it may be repeated. With neither this nor
   * `idempotency`, it runs at most once, and an attempt without a result waits for an operator.
   */
  readonly barrier?: boolean;
  /** The step has no effect, so it never makes the outcome of a failed workflow `unknown`. */
  readonly readOnly?: boolean;
}

export interface CallStep extends ProviderRequestOptions, EffectOptions {
  readonly url: string;
  /** Sent as JSON, unless `encoding` says otherwise. That needs `idempotency`. */
  readonly payload?: Payload;
  /**
   * For a service that has idempotency keys and no barrier. The action and its compensation each
   * get an idempotency key, and a rollback finds out the action's outcome before it compensates. A
   * deploy can add this option to a call, unless that call is in progress.
   */
  readonly idempotency?: 'key' | CallKeyOptions;
  /** With `idempotency`, the headers are stored, and also sent with the compensation. */
  readonly headers?: Readonly<Record<string, string>>;
  /**
   * HTTP statuses that refuse the step, besides 409. With `idempotency`, only these do, and an
   * entry can also name the provider's errors.
   */
  readonly refusedBy?: readonly ProviderRefusal[];
  /** With `idempotency`: lets the provider's other errors refuse a first attempt. */
  readonly unlistedErrors?: UnlistedErrors;
  /** What proves the call's success. A step with `idempotency` needs it. */
  readonly outcome?: ProviderOutcome;
  /** With `idempotency`: follows a payment that the provider decides later. */
  readonly follow?: Follow;
  /**
   * Accepts an HTML page, or any response after a redirect, as the step's outcome. Off by default,
   * because such a response may be a login page.
   */
  readonly trustAnyPage?: boolean;
  /**
   * A success or a refusal of the step and of its compensation counts only with the receipt that
   * Assent's handlers send, and an error envelope does not. Default: true,
   * unless the step is read-only or has an idempotency key, or `withoutReceipts` lists its URL.
   */
  readonly requireReceipt?: boolean;
  /**
   * In a rollback, the cluster posts this call with `op=compensate` until it succeeds. The call is
   * recorded before the step runs, so its payload cannot use the step's result. The service can get
   * that result from `barrier.undo`.
   */
  readonly compensate?: CompensationCall;
  readonly retry?: RetryPolicy;
  /**
   * When `retry.maxAttempts` are used up, the step throws a `StepExhaustedError` that you can
   * catch, and only this step is compensated.
   */
  readonly optional?: boolean;
  /**
   * The timeout of one attempt, also of the compensation. Default: the client's `branchTimeoutMs`,
   * which is 10 s.
   */
  readonly timeout?: Duration;
}

export interface StepContext {
  /** The attempt's number, from 1. Attempts that a crash interrupted or prevented count too. */
  readonly attempt: number;
  /**
   * Fires at the timeout, and when this worker halts or loses the workflow's lease. For an action
   * without `idempotency`, it also fires when a rollback begins, as after a cancellation.
   */
  readonly signal: AbortSignal;
  /**
   * The same in every attempt. The step's compensation gets another idempotency key.
   *
   * In a step with `provider` or `idempotency`, this is a UUID. Otherwise it has 32 hex digits, and
   * follows from the workflow's name, the gid and the step, so two environments that share an
   * account at a provider need different gids. A step whose compensation is a function must name
   * its `provider` to read the key.
   */
  readonly idempotencyKey?: string;
  /** `traceparent` and `tracestate`, if the workflow is traced. Send them with your own calls. */
  readonly traceHeaders?: Readonly<Record<string, string>>;
}

/** A service that deduplicates by idempotency key, and has no barrier. The presets are providers. */
export interface Provider {
  readonly url: string;
  /** Default: `'key'`. */
  readonly idempotency?: 'key' | KeyOptions;
}

export interface StepOptions<Result> extends EffectOptions {
  /**
   * A call that the cluster makes, which needs its own `payload`, or a function. The function runs
   * with `op=rollback`. It needs a worker, and holds up the compensations of earlier steps while it
   * waits. Its `result` is undefined if none was recorded, although the step may have taken effect.
   */
  readonly compensate?:
    | { readonly url: string; readonly payload?: Payload; readonly requireReceipt?: boolean }
    | ((branch: Branch, result: Result | undefined, context: StepContext) => unknown);
  /**
   * For code that passes `context.idempotencyKey` to a provider, such as a payment API. A rollback
   * reruns the step until it has a result, and compensates only a success. The compensation must be
   * a function too.
   */
  readonly idempotency?: 'key' | KeyOptions;
  /**
   * The URL that the code calls, such as `https://api.stripe.com`. The errors of the step, and of a
   * compensation that is a function, are attributed to that service instead of your program. The
   * service's pauses and limits delay both.
   */
  readonly service?: string;
  /**
   * The provider to which the code passes `idempotencyKey`: a preset, or `{ url }`. This sets
   * `service` and `idempotency`, so the compensation always gets the step's result. Name the
   * provider of every step that pays.
   */
  readonly provider?: Provider;
  readonly retry?: RetryPolicy;
  /**
   * When `retry.maxAttempts` are used up, the step throws a `StepExhaustedError` that you can
   * catch, and only this step is compensated.
   */
  readonly optional?: boolean;
  /** The timeout of one attempt. Default: 5 min. */
  readonly timeout?: Duration;
}
