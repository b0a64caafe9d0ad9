// What an application sees of a preset.

import type { Duration } from '../core/duration.ts';
import type { Schema } from '../core/schema.ts';
import type { KeyOptions, ProviderOutcome, ProviderRefusal } from '../transactions/idempotency.ts';
import type { SagaStep } from '../transactions/saga.ts';
import type { StepResult } from '../transactions/step-options.ts';
import type { CallStep, CompensationCall, RetryPolicy } from '../typed-workflows/step-options.ts';
import type { WebhookRules } from './webhook-rules.ts';

export interface PresetOptions {
  /** The fields of the provider's request, by the provider's names. */
  readonly payload?: object;
  /** They are stored, and also sent with the compensation. */
  readonly headers?: Readonly<Record<string, string>>;
  /**
   * Counts a pending payment, such as a bank debit, as a success, instead of waiting for its result.
   * If it then fails, its forwarded webhook puts it on the list of problems.
   */
  readonly acceptPending?: boolean;
  /** Further responses that refuse the step, besides the preset's. */
  readonly refusedBy?: readonly ProviderRefusal[];
}

export interface UndoOptions {
  /** Makes the step a pivot, without its compensation. */
  readonly pivot?: true;
  /** Further fields of the compensation's request. */
  readonly compensatePayload?: object;
}

export interface PresetCallOptions extends PresetOptions {
  readonly retry?: RetryPolicy;
  readonly optional?: boolean;
  readonly timeout?: Duration;
}

export interface PresetSagaOptions extends PresetOptions {
  readonly name?: string;
  /** Fields that are added to the payload, from the responses of earlier steps. */
  readonly inputs?: Readonly<Record<string, StepResult>>;
}

type Call<Result> = Omit<CallStep, 'compensate' | 'pivot' | 'readOnly' | 'barrier'> & {
  readonly result: Schema<Result>;
  readonly outcome: ProviderOutcome;
};
export type CompensatedCall<Result> = Call<Result> & {
  readonly compensate: CompensationCall & { readonly outcome: ProviderOutcome };
};
export type PivotCall<Result> = Call<Result> & { readonly pivot: true };

/** Describes an operation to the compiler. */
export interface Operation<
  Result,
  Needs extends 'payload' | 'id',
  Effect extends 'undoable' | 'pivot',
> {
  readonly result: Result;
  readonly needs: Needs;
  readonly effect: Effect;
}

type AnyOperation = Operation<unknown, 'payload' | 'id', 'undoable' | 'pivot'>;
type Needed<One extends AnyOperation, Id> = Pick<
  { readonly payload: object; readonly id: Id },
  One['needs']
>;
type CallOptions<One extends AnyOperation> = PresetCallOptions & Needed<One, string>;

type CallOf<One extends AnyOperation> = One['effect'] extends 'pivot'
  ? (options: CallOptions<One>) => PivotCall<One['result']>
  : {
      (options: CallOptions<One> & { readonly pivot: true }): PivotCall<One['result']>;
      (
        options: CallOptions<One> & Omit<UndoOptions, 'pivot'> & { readonly pivot?: never },
      ): CompensatedCall<One['result']>;
    };

type SagaStepOf<One extends AnyOperation> = (
  options: PresetSagaOptions &
    Needed<One, string | StepResult> &
    (One['effect'] extends 'pivot' ? unknown : UndoOptions),
) => SagaStep;

/** A provider's operations as steps of `flow.call`. It is also the `provider` of a `flow.step`. */
export type Preset<Operations extends Readonly<Record<keyof Operations, AnyOperation>>> = {
  readonly [Name in keyof Operations]: CallOf<Operations[Name]>;
} & {
  readonly url: string;
  readonly idempotency: KeyOptions;
  /** For `client.forwardWebhook`. */
  readonly webhooks: WebhookRules;
  /** The same operations as steps of a saga. */
  readonly saga: { readonly [Name in keyof Operations]: SagaStepOf<Operations[Name]> };
  /** The same preset with another base URL, such as a sandbox's, and with headers for every step. */
  at(url: string, headers?: Readonly<Record<string, string>>): Preset<Operations>;
};
