// `createWorkflow`, and the types that make each step declare its effect.

import type { Branch } from '../branches/branch.ts';
import type { Payload } from '../core/payload.ts';
import type { HasBigint, InputOf, OutputOf, Schema, Serialized } from '../core/schema.ts';
import type { ProviderOutcome } from '../transactions/idempotency.ts';
import { checkedDefinition } from './check-definition.ts';
import type { Flow, NoSignals, Signals, Workflow, WorkflowSettings } from './definition.ts';
import type {
  CallStep,
  CompensationCall,
  Provider,
  StepContext,
  StepOptions,
} from './step-options.ts';

/** What a rollback does with a step. Every step has exactly one of these. */
export type StepEffect<Compensation> =
  /** This undoes the step. */
  | { readonly compensate: Compensation; readonly pivot?: false; readonly readOnly?: false }
  /** The step cannot be undone, like a payout, so a rollback first learns its outcome. */
  | { readonly pivot: true; readonly compensate?: undefined; readonly readOnly?: false }
  /** The step changes nothing. A step that pays needs `compensate` or `pivot`. */
  | { readonly readOnly: true; readonly compensate?: undefined; readonly pivot?: false }
  /** The step's effect may stay, like a log entry. A failed workflow lists it in `effects`. */
  | { readonly compensate: false; readonly pivot?: false; readonly readOnly?: false };

type WithoutEffect<Options> = Omit<Options, 'compensate' | 'pivot' | 'readOnly'>;

/** A call with `idempotency`, and its compensation, must say what their success looks like. */
export type StrictCall = WithoutEffect<CallStep> &
  (
    | ({ readonly idempotency?: undefined } & StepEffect<CompensationCall>)
    | (Proven & StepEffect<CompensationCall & Proven>)
  );

interface Proven {
  readonly outcome: ProviderOutcome;
}

export interface StrictStepContext extends StepContext {
  readonly idempotencyKey: string;
  readonly traceHeaders: Readonly<Record<string, string>>;
}

type Code<Result> = (branch: Branch, context: StrictStepContext) => Result | Promise<Result>;
type Compensate<Result> = (branch: Branch, result: Result, context: StrictStepContext) => unknown;
type CodeOptions = Omit<WithoutEffect<StepOptions<unknown>>, 'provider'>;

/** No function has this type. */
interface NoBigint {
  readonly hasNoBigint: true;
}

/**
 * Fits only code whose result has a `bigint`. TypeScript first tries an overload without the
 * function's body, and so with an unknown result, which must not rule the overload out.
 */
type WithBigint<Result> = 0 extends 1 & Result
  ? NoBigint
  : unknown extends Result
    ? (...given: never) => NoBigint
    : true extends HasBigint<Result>
      ? unknown
      : NoBigint;

/** Without a provider, the compensation also runs after an attempt that gave no result. */
export type StrictStepOptions<Result> = CodeOptions & {
  readonly provider?: undefined;
} & StepEffect<
    Compensate<Result | undefined> | { readonly url: string; readonly payload: Payload }
  >;

/** A rollback repeats the step until it has a result, and compensates only a success. */
export type ProviderStepOptions<Result> = CodeOptions & {
  readonly provider: Provider;
} & StepEffect<Compensate<Result>>;

/** A `Flow` whose steps say what a rollback does with them. */
export interface StrictFlow<Declared extends Signals = Signals, Input = unknown, Progress = unknown>
  extends Omit<Flow<Declared, Input, Progress>, 'call' | 'step'> {
  /**
   * A step that sends JSON to a service, with `gid`, `trans_type`, `branch_id` and `op=action` in
   * the query. With a `result` schema, it records and returns the response. A refusal throws a
   * `StepRefusedError`, and any other failure is retried.
   *
   * @example
   * ```ts
   * const payment = await flow.call('charge', {
   *   url: 'http://payments/charge',
   *   payload: { cents },
   *   result: z.object({ id: z.string() }),
   *   compensate: { url: 'http://payments/refund' },
   * });
   * ```
   */
  call<Result extends Schema>(
    name: string,
    step: StrictCall & { readonly result: Result },
  ): Promise<OutputOf<Result>>;
  /**
   * A step that sends JSON to a service, and ignores the body of the response. A refusal throws a
   * `StepRefusedError`, and any other failure is retried.
   */
  call(name: string, step: StrictCall): Promise<void>;
  /* eslint-disable @typescript-eslint/unified-signatures -- A union leaves `compensate` untyped. */
  /** Runs code that calls a provider. The compensation always gets the step's result. */
  step<Result>(
    name: string,
    execute: Code<Result>,
    options: ProviderStepOptions<Serialized<Result>>,
  ): Promise<Serialized<Result>>;
  /**
   * @deprecated The result has a `bigint`, which JSON rejects, so the workflow would get stuck after
   * the step's effect. Convert it, or return nothing.
   */
  step<Result>(
    name: string,
    execute: Code<Result> & WithBigint<Result>,
    options: StrictStepOptions<Serialized<Result>>,
  ): Promise<Serialized<Result>>;
  /**
   * A step that runs your code, and records the result as JSON. A `FailureError` refuses the step,
   * and any other error is retried. A replay skips the code, so return what later steps need.
   * Protect the code's effects with a barrier, or with the `idempotencyKey`.
   *
   * @example
   * ```ts
   * const id = await flow.step('new-id', () => crypto.randomUUID(), { readOnly: true });
   * ```
   */
  step<Result>(
    name: string,
    execute: Code<Result>,
    options: StrictStepOptions<Serialized<Result>>,
  ): Promise<Serialized<Result>>;
  /** Takes options of either kind. TypeScript infers no parameters of `compensate` from this union. */
  step<Result>(
    name: string,
    execute: Code<Result>,
    options: StrictStepOptions<Serialized<Result>> | ProviderStepOptions<Serialized<Result>>,
  ): Promise<Serialized<Result>>;
  /* eslint-enable @typescript-eslint/unified-signatures */
}

export interface StrictWorkflowDefinition<
  Input extends Schema,
  Declared extends Signals,
  Result,
  Progress extends Schema = Schema,
> extends WorkflowSettings {
  readonly input?: Input;
  readonly signals?: Declared;
  /** The schema of what `flow.setProgress` publishes. */
  readonly progress?: Progress;
  /** The function is replayed, so it must be deterministic, and await nothing but its steps. */
  readonly run: (
    flow: StrictFlow<Declared, InputOf<Input>, InputOf<Progress>>,
    input: OutputOf<Input>,
  ) => Promise<Result>;
}

/**
 * Defines a workflow: an async function whose steps the cluster records. After a crash or a wait,
 * the function runs again from the top, and finished steps return their recorded results. If the
 * function throws a `FailureError`, the cluster compensates the steps in reverse order.
 *
 * @example
 * ```ts
 * const order = createWorkflow({
 *   name: 'order',
 *   input: z.object({ item: z.string() }),
 *   signals: { approval: z.boolean() },
 *   async run(flow, payload) {
 *     const compensate = { url: 'http://stock/release' };
 *     await flow.call('reserve', { url: 'http://stock/reserve', payload, compensate });
 *     const isApproved = await flow.waitFor('approval', { timeout: '3d' });
 *     if (!isApproved) throw new FailureError('not approved');
 *   },
 * });
 * ```
 */
export function createWorkflow<
  Result,
  Input extends Schema = Schema<undefined>,
  Declared extends Signals = NoSignals,
  Progress extends Schema = Schema<never>,
>(
  definition: StrictWorkflowDefinition<Input, Declared, Result, Progress>,
): Workflow<InputOf<Input>, Serialized<Result>, Declared, OutputOf<Progress>> {
  return checkedDefinition(definition);
}
