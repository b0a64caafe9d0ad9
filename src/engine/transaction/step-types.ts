// What a step declares about its calls: the method, a provider's idempotency key, and how responses are read.

import type { UnlistedErrors } from '../../shared/responses/body-rules.ts';

export type HttpMethod = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';

export interface StepOptions {
  readonly name?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly outcome?: OutcomeRule;
  readonly compensateOutcome?: OutcomeRule;
  /** Maps a payload field to a step's name and a JSON Pointer, such as `charge/id`. */
  readonly inputs?: StepValues;
  readonly compensateInputs?: StepValues;
  /** The step has idempotency keys. */
  readonly provider?: ProviderCall;
  readonly compensateProvider?: ProviderCall;
  /** JSON. Absent: the compensation gets the payload of its action. */
  readonly compensatePayload?: string;
  /** The step cannot be undone (patterns/pivots.ts). */
  readonly isPivot?: true;
  /** The service of this pivot has a barrier, so it may be repeated without a key. */
  readonly hasBarrier?: true;
  /** The step has no effect, so it needs no compensation. */
  readonly isReadOnly?: true;
  /** Overrides the transaction's option. */
  readonly requiresReceipt?: boolean;
}

/**
 * How a row is sent to a provider: a service that deduplicates by idempotency key, and has no
 * barrier (provider-calls.ts). Stored as JSON.
 */
export interface ProviderCall {
  readonly header?: string | undefined;
  readonly lifetimeMs?: number | undefined;
  readonly method?: HttpMethod | undefined;
  readonly encoding?: 'form' | undefined;
  readonly refusedBy?: readonly ProviderRefusal[] | undefined;
  readonly lookup?: Lookup | undefined;
  /** The errors that count as a compensation's success. */
  readonly alreadyUndone?: readonly ProviderRefusal[] | undefined;
  /**
   * The key replaces its placeholder in the payload. Calls that were stored without this flag keep
   * the placeholder, so that their bytes never change.
   */
  readonly isKeyInBody?: true | undefined;
  /** A node that does not know these two ignores them, and leaves more calls to an operator. */
  readonly unlistedErrors?: UnlistedErrors | undefined;
  readonly undoneIf?: UndoneIf | undefined;
  readonly follow?: Follow | undefined;
  /** Fields that are added to a compensation if the action has a value at their JSON Pointer. */
  readonly implied?: Readonly<Record<string, StepValues>> | undefined;
  readonly fallback?: Fallback | undefined;
  /** These four are for workflows. `inputs`: JSON Pointers into the result of the action. */
  readonly inputs?: StepValues | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly field?: OutcomeRule['field'] | undefined;
  /** The step is code that the worker runs, instead of an HTTP call. */
  readonly isCode?: true | undefined;
  /** The step cannot be undone (patterns/pivots.ts). */
  readonly isPivot?: true | undefined;
  /**
   * Set for a pivot that is called without a key, and says what makes a repeat safe. Its key only
   * records whether it may have been sent.
   */
  readonly deduplication?: 'barrier' | 'none' | undefined;
  /** The inputs that appeared in the URL of a workflow's step before an operator replaced it. */
  readonly urlInputs?: readonly string[] | undefined;
}

/** How a call follows a payment that its provider decides later (patterns/payments.ts). */
export interface Follow {
  /** A JSON Pointer to the provider's id of the payment in the response. */
  readonly id: string;
  /** A GET whose response is read like the call's. `{payment}` stands for the id. */
  readonly url?: string | undefined;
  /** A POST with which a rollback cancels the pending payment. */
  readonly cancelUrl?: string | undefined;
  /** The name under which applications forward the provider's webhooks. */
  readonly webhooks?: string | undefined;
  readonly overdueMs?: number | undefined;
}

/** The request that replaces a compensation after one of the responses `when`. */
export interface Fallback
  extends Pick<ProviderCall, 'inputs' | 'field' | 'follow' | 'implied' | 'alreadyUndone'> {
  readonly when: readonly BodyRefusal[];
  readonly url: string;
}

/** The payment that a provider has named in its response to a call with `follow`. */
export interface Payment {
  /** There are several if `Follow.id` has a `*`. */
  readonly ids: readonly string[];
  readonly sinceMs: number;
  /**
   * What the call records if a webhook reports its success: the payload of a workflow's result, and
   * the values that other calls need. Absent: the pending response lacks them, so a lookup decides.
   */
  readonly success?:
    | { readonly result?: number | undefined; readonly values?: StepValues | undefined }
    | undefined;
  readonly isCancelSent?: true | undefined;
  readonly isOverdue?: true | undefined;
  /** What has said that this compensation, or this action after a pivot, has failed. */
  readonly rejection?: string | undefined;
}

/**
 * What a webhook says of a payment. `reversal` is a dispute or the like, and `refund_failure` is the
 * failure of any refund of the payment. Those two decide no step.
 */
export interface PaymentEvent {
  readonly id: string;
  readonly result: 'success' | 'failure' | 'reversal' | 'refund_failure';
  /** The provider's name of the event, such as REFUND_FAILED. */
  readonly type: string;
}

/** What the leader adds to the result of a call that has `follow`, or is one of several requests. */
export interface ProviderResult {
  /** The key's `part` when the call began. */
  readonly part?: number | undefined;
  /** The whole response, if it names the payment or is the step's result. */
  readonly response?: string | undefined;
  readonly isCancellation?: true | undefined;
  /** The request has succeeded, and its compensation has a further one. */
  readonly isPartDone?: true | undefined;
}

/** A GET by which a rollback learns an action's outcome, instead of repeating the action. */
export interface Lookup {
  readonly url: string;
  /** "Not found" counts only after this long, because the action may still be in transit. */
  readonly settleMs?: number | undefined;
  readonly rule?: LookupRule | undefined;
}

/** How the response to a lookup is read (provider-evidence.ts). */
export interface LookupRule {
  readonly found?: readonly ProviderRefusal[] | undefined;
  readonly notFound?: readonly ProviderRefusal[] | undefined;
  /** A JSON Pointer to the part that stands for the action's response, such as `/data/0`. */
  readonly result?: string | undefined;
  /** Replaces the action's. */
  readonly field?: OutcomeRule['field'] | undefined;
}

/** A response that counts as the provider's business failure. */
export type ProviderRefusal = number | { readonly status: number } | BodyRefusal;

/**
 * A response with this status is a business failure only if its body has one of `values` at `path`,
 * or a value that is not in `except`.
 */
export interface BodyRefusal {
  readonly status: number;
  readonly path: string;
  readonly values?: readonly FieldValue[];
  readonly except?: readonly FieldValue[];
}

/** What is known of a row's idempotency key (patterns/keyed-steps.ts). Stored as JSON. */
export interface IdempotencyKey {
  readonly call: ProviderCall;
  /** How often an operator has replaced the key. */
  readonly generation: number;
  /**
   * The last operator repair that replaced the key. A call that began before it had another key.
   */
  readonly repairSeq?: number;
  /** No call with this key was sent earlier. Absent: none was sent. */
  readonly sinceMs?: number | undefined;
  /** The Raft term in which `sinceMs` was set. Absent: it was not set in this cluster. */
  readonly term?: number | undefined;
  /**
   * By how much cluster time may have understated the key's age when a worker got it for a retry.
   */
  readonly behindMs?: number | undefined;
  /** Who may have sent the key. Only key-state.ts reads and writes this. */
  readonly sender: number;
  /** Set by a rollback. From this time on, the action is called only to learn its outcome. */
  readonly closedMs?: number | undefined;
  /** The compensation was not needed. */
  readonly isSkipped?: true | undefined;
  /**
   * The `timeMs` of the restore point for which `sinceMs` has been corrected. The cluster that the
   * backup came from may have sent the key after that point (execution/keys.ts).
   */
  readonly originMs?: number;
  /**
   * The `timeMs` of a restore point, if an operator has verified that the old cluster did not make
   * this call after it.
   */
  readonly checkedForMs?: number | undefined;
  readonly payment?: Payment | undefined;
  /** Counts the earlier requests of a compensation that takes several (patterns/provider-inputs.ts). */
  readonly part?: number | undefined;
  /** The payments of those requests. */
  readonly earlierIds?: readonly string[] | undefined;
}

/** What the leader logs about calls with idempotency keys, as positions of branch rows. */
export interface KeyChanges {
  /** The calls that it is about to send. It logs that intent first, as in a write-ahead log. */
  readonly sendIntents: readonly number[];
  /** The calls that it did not send after all. */
  readonly unsent: readonly number[];
}

export type StepValues = Readonly<Record<string, string>>;

export type FieldValue = string | number | boolean | null;

/** Maps an HTTP response to an outcome. The lists have statuses, or a class such as `2xx`. */
export interface OutcomeRule {
  readonly success?: readonly (number | string)[];
  readonly failure?: readonly (number | string)[];
  readonly ongoing?: readonly (number | string)[];
  /** Ignores dtm's result keywords, FAILURE and ONGOING, in the body. Stored under this name. */
  readonly ignoresWords?: true;
  /** A field of the body that decides the outcome when the status means success. */
  readonly field?: {
    readonly path: string;
    readonly success?: readonly FieldValue[];
    readonly failure?: readonly FieldValue[];
    readonly ongoing?: readonly FieldValue[];
  };
  /** An internal rule, which is never stored: the body is read as by `flow.call`. */
  readonly readsStatedResult?: true;
  /** An internal rule: in a 2xx response, only an explicit result is a refusal. */
  readonly isOfPivot?: true;
  /** An internal rule: any 2xx is a success, and only `failure` and `bodyRefusals` are failures. */
  readonly isOfProvider?: true;
  readonly bodyRefusals?: readonly BodyRefusal[];
  /** An internal rule: the whole response is kept with any result, because it names a payment. */
  readonly isFollowed?: true;
  /** Set only for a first attempt. */
  readonly unlistedErrors?: UnlistedErrors | undefined;
  readonly alreadyUndone?: ProviderCall['alreadyUndone'];
  /** An internal rule: the call is a lookup, and nothing else decides its outcome. */
  readonly lookup?: LookupRule;
  /**
   * Statuses that are a failure only on a first attempt, because the retry of a successful call can
   * get them too. Used to explain why such a retry has an unknown outcome.
   */
  readonly firstOnly?: readonly number[];
}

/** A GET that shows whether a rejected compensation has nothing to undo, as after a bounced debit. */
interface UndoneIf {
  /** It may have the compensation's inputs as placeholders. */
  readonly url: string;
  readonly field: NonNullable<OutcomeRule['field']>;
}
