// The step options that Assent has and dtm lacks, and their wire format. Pure.
//
// dtm ignores unknown fields of a transaction, but rejects a step that
// contains an object. So the transaction's `outcome` rule is copied into its steps, where it cannot
// be silently ignored.
//
// Source: docs/reference/extensions.md §13.

import { checkObject, checkStep, checkString, checkStringMap, flagOf } from '../core/arguments.ts';
import { UsageError } from '../core/errors.ts';
import { type Payload, payloadBytes, payloadText } from '../core/payload.ts';
import {
  type CallKeyOptions,
  idempotencyOnWire,
  type ProviderRefusal,
  type ProviderRequestOptions,
  refusalsOnWire,
  type UndoneIf,
  type UnlistedErrors,
} from './idempotency.ts';
import { type JsonPointer, type OutcomeRule, outcomeOnWire } from './outcome-rule.ts';
import type { TransactionOptions } from './transaction.ts';

export interface StepOptions extends ProviderRequestOptions {
  /** For a service with idempotency keys and no branch barrier. `method` and `encoding` need it. */
  readonly idempotency?: 'key' | CallKeyOptions;
  /** Shown to operators, and when the step is refused. Other steps' `inputs` refer to it. */
  readonly name?: string;
  /** Added to `branchHeaders` for the calls of this step. */
  readonly headers?: Readonly<Record<string, string>>;
  /** Which responses mean success, failure or ongoing. Replaces the transaction's `outcome`. */
  readonly outcome?: OutcomeRule;
  /** Replaces the transaction's `requireReceipt`, for the action and its compensation. */
  readonly requireReceipt?: boolean;
}

/** A value in the JSON response of a step's action. */
export interface StepResult {
  /** The name of a step that runs before this one. */
  readonly step: string;
  /** Default: the whole response. */
  readonly path?: JsonPointer;
}

export interface SagaStepOptions extends StepOptions {
  /**
   * The step cannot be undone. Once it may have been sent, a rollback first learns its outcome, and
   * after its success the saga only goes forward. Its `compensate` is `''`.
   */
  readonly pivot?: boolean;
  /**
   * For a pivot: its service uses a barrier, so it may be repeated. With neither this nor
   * `idempotency`, it runs at most once, and an attempt without a result waits for an operator.
   */
  readonly barrier?: boolean;
  /** The step has no effect, so a rollback is complete without a compensation. */
  readonly readOnly?: boolean;
  /** Replaces `outcome` for the compensation. */
  readonly compensateOutcome?: OutcomeRule;
  /** Fields that are added to the payload, for the action and its compensation. */
  readonly inputs?: Readonly<Record<string, StepResult>>;
  /**
   * Fields that are added for the compensation only. Without `step` they come from this step's own
   * action. A field is null if the action's result is not known, although it may have run.
   */
  readonly compensateInputs?: Readonly<Record<string, Partial<StepResult>>>;
  /**
   * With `idempotency`: the only error responses that count as a definite failure of the action.
   */
  readonly refusedBy?: readonly ProviderRefusal[];
  /** With `idempotency`: lets the provider's other errors refuse a first attempt. */
  readonly unlistedErrors?: UnlistedErrors;
  /** With `idempotency`: the errors that count as the compensation's success. */
  readonly alreadyUndone?: readonly ProviderRefusal[];
  /** With `idempotency`: asks whether a rejected compensation has anything to undo. */
  readonly undoneIf?: UndoneIf;
  /** With `idempotency`. Default: the action's payload and encoding, by POST. */
  readonly compensatePayload?: Payload;
  readonly compensateMethod?: ProviderRequestOptions['method'];
  readonly compensateEncoding?: ProviderRequestOptions['encoding'];
}

export const STEP_OPTIONS = {
  name: true,
  headers: true,
  outcome: true,
  requireReceipt: true,
  idempotency: true,
  method: true,
  encoding: true,
} as const;

export function stepOptionsOnWire(
  step: SagaStepOptions & { readonly action: string },
  transaction: TransactionOptions,
): Readonly<Record<string, unknown>> {
  const { idempotency, compensatePayload: payload } = step;
  // The cluster would ignore these options without `idempotency`.
  if (idempotency === undefined && (step.method ?? step.encoding) !== undefined)
    throw new UsageError("method and encoding need idempotency: 'key'");
  const inherits = idempotency === undefined && /^https?:/.test(step.action);
  const inherited = inherits ? transaction.outcome : undefined;
  const { name, headers, outcome = inherited, compensateOutcome } = step;
  if (name !== undefined) checkString(name, 'name');
  checkStringMap(headers, 'headers');
  if (outcome !== undefined) checkObject(outcome, 'outcome');
  if (compensateOutcome !== undefined) checkObject(compensateOutcome, 'compensateOutcome');
  const fields = {
    name,
    headers,
    outcome: outcomeOnWire(outcome),
    compensate_outcome: outcomeOnWire(compensateOutcome),
    inputs: references(step.inputs, 'inputs'),
    compensate_inputs: references(step.compensateInputs, 'compensateInputs'),
    pivot: flagOf(step.pivot, 'pivot'),
    barrier: flagOf(step.barrier, 'barrier'),
    read_only: flagOf(step.readOnly, 'readOnly'),
    require_receipt: step.requireReceipt !== false && flagOf(step.requireReceipt, 'requireReceipt'),
    idempotency: idempotencyOf(step),
    ...refusalsOnWire(step.refusedBy),
    // The protocol has this as text.
    unlisted_errors: step.unlistedErrors && JSON.stringify(step.unlistedErrors),
    compensate_undone_if: step.undoneIf && JSON.stringify(step.undoneIf),
    method: step.method,
    encoding: step.encoding,
    compensate_method: step.compensateMethod,
    compensate_encoding: step.compensateEncoding,
    compensate_payload:
      payload === undefined
        ? undefined
        : payloadText(payloadBytes({ payload }), 'compensatePayload'),
  };
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}

function idempotencyOf(step: SagaStepOptions): object | undefined {
  const { idempotency, alreadyUndone } = step;
  if (idempotency === undefined) {
    if (alreadyUndone === undefined) return undefined;
    throw new UsageError("alreadyUndone needs idempotency: 'key'");
  }
  return {
    ...idempotencyOnWire(idempotency, 'call'),
    already_undone: alreadyUndone,
  };
}

function references(
  inputs: SagaStepOptions['compensateInputs'],
  option: string,
): object | undefined {
  if (inputs === undefined) return undefined;
  checkObject(inputs, option);
  return Object.fromEntries(
    Object.entries(inputs).map(([field, result]) => {
      const what = `${option}.${field}`;
      checkStep(result, what, { step: true, path: true });
      const { step = '', path = '' } = result;
      checkString(step, `${what}.step`);
      checkString(path, `${what}.path`);
      if (step.includes('/') || !/^(?:$|\/)/.test(path)) {
        throw new UsageError(
          `${what} must be like { step: 'charge', path: '/id' }, with no / in the step`,
        );
      }
      return [field, step + path];
    }),
  );
}
