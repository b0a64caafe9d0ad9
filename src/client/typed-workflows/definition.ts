// What an application writes: a workflow's definition, and the steps that its function can take.

import type { Branch } from '../branches/branch.ts';
import { checkObject, invalidOption } from '../core/arguments.ts';
import type { Duration } from '../core/duration.ts';
import { type DtmError, UsageError } from '../core/errors.ts';
import type { InexactNumbers } from '../core/exact-json.ts';
import type { Payload } from '../core/payload.ts';
import {
  type InputOf,
  isSchema,
  type OutputOf,
  type Schema,
  type Serialized,
  withNullAsMissing,
} from '../core/schema.ts';
import type { CallStep, StepContext, StepOptions } from './step-options.ts';
import { stepName } from './steps/step-name.ts';

export type Signals = Readonly<Record<string, Schema>>;

/** Declares a signal that can arrive many times. Each `waitFor` consumes the next, in order. */
export function repeatable<Data extends Schema>(
  schema: Data,
): Schema<InputOf<Data>, OutputOf<Data>> {
  checkSchema(schema, 'the schema of a repeatable signal');
  const declared = { '~standard': schema['~standard'], isRepeatable: true };
  return declared;
}

/** This type has no string keys, so no signal name compiles. */
export type NoSignals = Readonly<Record<symbol, never>>;

export interface SignalKey {
  /** Tells several signals of one kind apart, such as the approvals of two people. */
  readonly key?: string;
}

export interface SignalOptions extends SignalKey {
  /** Deduplicates a repeatable signal, for example by the id of a webhook's event. */
  readonly id?: string;
}

export interface ChildOptions {
  /** Default: made of the parent's gid and the step's name. */
  readonly gid?: string;
  readonly labels?: Readonly<Record<string, string>>;
  /** The queue of the workers that run the child. Default: the parent's queue or callback. */
  readonly queue?: string;
  /** In place of `queue`, the callback URL of the workers that run the child. */
  readonly callback?: string;
  /**
   * Lets you catch a failure after which steps of the child remain in effect. Otherwise that rolls
   * the parent back.
   */
  readonly optional?: boolean;
}

export interface FanOutOptions<Item = never> {
  /** How many children run at once, from 1 to 200. Default: 10. */
  readonly concurrency?: number;
  /** The labels of an item's child, by which operators find it. */
  readonly labels?: (item: Item, index: number) => Readonly<Record<string, string>>;
  /** An item that fails is rolled back alone, and the result has each item's outcome. */
  readonly independent?: boolean;
}

/**
 * As in `Promise.allSettled`. `reason` is the item's `WorkflowFailedError`. Unless its `outcome` is
 * `none`, steps of the item remain, so a fallback could pay twice. `unknown`: the outcomes of the
 * item's slice were too large to record, so it may have succeeded.
 */
export type ItemOutcome<Result> =
  | { readonly status: 'fulfilled'; readonly value: Result }
  | { readonly status: 'rejected' | 'unknown'; readonly reason: DtmError };

export type Cleanup =
  | { readonly url: string; readonly payload?: Payload; readonly requireReceipt?: boolean }
  | ((branch: Branch, context: StepContext) => unknown);

export interface CommitOptions {
  /** Required if steps have run in parallel since the last commit. Await them all first. */
  readonly allBranches?: boolean;
}

/**
 * Every name must be unique in its workflow, ignoring case. A refused step throws a
 * `StepRefusedError`.
 */
export interface Flow<Declared extends Signals = Signals, Input = unknown, Progress = unknown> {
  readonly gid: string;
  /** The time of the occurrence or the trigger, if a schedule has started this workflow or its root. */
  readonly scheduledTime: Date | undefined;
  /** Whether an earlier run has got past this point. For logs and metrics: no step may depend on it. */
  readonly isReplaying: boolean;
  /**
   * Wraps a logger, such as the console, pino or winston, so that a replay does not repeat its
   * lines. A line that no recorded step follows can still appear again, as after a crash.
   */
  logger<Logger extends object>(logger: Logger): Logger;
  /**
   * Calls an HTTP service. A 2xx is a success, except for an HTML page, a doubtful redirect (see
   * `trustAnyPage`), or a body that reports another outcome by dtm's FAILURE or ONGOING or by
   * `outcome`. The body is recorded only with `result` or `compensate.inputs`.
   */
  call<Result extends Schema>(
    name: string,
    step: CallStep & { readonly result: Result },
  ): Promise<OutputOf<Result>>;
  call(name: string, step: CallStep): Promise<void>;
  /** Runs code, and records its result as JSON. A `FailureError` refuses the step. */
  step<Result>(
    name: string,
    execute: (branch: Branch, context: StepContext) => Result | Promise<Result>,
    options?: StepOptions<Serialized<Result>>,
  ): Promise<Serialized<Result>>;
  /**
   * Waits for a duration. The timer is kept in the cluster, so it survives crashes and deploys.
   *
   * @example
   * ```ts
   * await flow.sleep('trial', '14d');
   * ```
   */
  sleep(name: string, duration: Duration): Promise<void>;
  /**
   * Waits until a date that is at most ten years ahead. Ends immediately if the date has passed.
   */
  sleepUntil(name: string, date: Date): Promise<void>;
  /**
   * The time of the last result that the function has received, or of the run's start. It does not
   * advance between steps, takes no row, and is the same in a replay. After a timer or a child it
   * is the cluster's time, and after a step or a signal it is the worker's time.
   */
  now(): Date;
  /**
   * A number from 0 to below 1 that takes no row, and is the same in a replay. The number follows
   * from the gid, so make secrets in a `flow.step` instead.
   */
  random(): number;
  /**
   * Runs another workflow, and returns its result or throws its `WorkflowFailedError`. A rollback
   * of this workflow rolls the child back too, also if it has returned. If a failed child leaves
   * steps in effect, the error can be caught only with `optional`.
   */
  executeChild<ChildInput, Result>(
    name: string,
    workflow: Workflow<ChildInput, Result>,
    input: NoInfer<ChildInput>,
    options?: ChildOptions,
  ): Promise<Result>;
  /** Runs a child for each item, and returns how each has ended. */
  fanOut<Item, Result>(
    name: string,
    workflow: Workflow<Item, Result>,
    items: readonly NoInfer<Item>[],
    options: FanOutOptions<NoInfer<Item>> & { readonly independent: true },
  ): Promise<ItemOutcome<Result>[]>;
  /** Runs a child for each item, and returns their results. If one fails, this workflow is rolled back. */
  fanOut<Item, Result>(
    name: string,
    workflow: Workflow<Item, Result>,
    items: readonly NoInfer<Item>[],
    options?: FanOutOptions<NoInfer<Item>> & { readonly independent?: false },
  ): Promise<Result[]>;
  /**
   * Commits all steps, and restarts the function with an empty step history. The gid and the
   * signals are kept. With `allBranches`, parallel code paths, such as a listener for signals, run
   * until they sleep or wait, and end there.
   */
  continueAsNew(input: Input, options?: { readonly allBranches?: boolean }): Promise<never>;
  /**
   * Registers a cleanup step that runs at the end of a rollback. It outlasts `commit` and
   * `continueAsNew`, but one that is a function must be registered again after `continueAsNew`.
   */
  onRollback(name: string, cleanup: Cleanup): void;
  /**
   * Makes the steps that have succeeded final, so that a rollback compensates only later ones. It
   * first waits until no call, code or child workflow is running.
   */
  commit(options?: CommitOptions): Promise<void>;
  /**
   * Lets old and new workflows take different paths after a deploy, like Temporal's `patched`.
   * Returns false in a workflow that had passed this point before the deploy, and otherwise true.
   * An id has one value for the whole workflow, so in a loop add the iteration to the id.
   *
   * @example
   * ```ts
   * if (flow.patched('screening')) await flow.call('screen', { url: 'http://fraud/screen', readOnly: true });
   * ```
   */
  patched(id: string): boolean;
  /**
   * Publishes a value of at most 16 KiB, which any client can read or wait for. It is no step, so a
   * deploy may add or remove the call. Only the latest value is kept.
   */
  setProgress(value: Progress): void;
  /**
   * Closes a repeatable signal for the rest of this run, so that later senders are refused. Resolves
   * with those that were accepted, and that no wait has taken.
   */
  closeSignal<Name extends keyof Declared & string>(
    signal: Name,
    options?: SignalKey,
  ): Promise<OutputOf<Declared[Name]>[]>;
  /**
   * Waits for a signal, and resolves with its data, or with undefined after the timeout. The
   * timeout is a duration or a date. A timeout of zero or less has already passed.
   */
  waitFor<Name extends keyof Declared & string>(
    signal: Name,
    options: SignalKey & { readonly timeout: Duration | Date },
  ): Promise<OutputOf<Declared[Name]> | undefined>;
  waitFor<Name extends keyof Declared & string>(
    signal: Name,
    options?: SignalKey & { readonly timeout?: undefined },
  ): Promise<OutputOf<Declared[Name]>>;
}

export interface WorkflowSettings {
  readonly name: string;
  /**
   * The time from the start after which the workflow is rolled back, rounded up to seconds.
   * Default: none.
   */
  readonly timeout?: Duration;
  /**
   * With `'tryCancel'`, the default, the timeout and a parent's rollback wait for a stopping point
   * after a pivot, and exhausted steps are retried. With `'cancel'`, each of those skips the
   * remaining steps of a workflow that has paid.
   */
  readonly onTimeout?: 'cancel' | 'tryCancel';
  /**
   * The first backoff of the cluster's callbacks, and of the compensations that the cluster sends,
   * rounded up to seconds. A worker's lease lasts 1.5 times as long, but at least 5 s and at most
   * 15 s. Default: 10 s.
   */
  readonly retryInterval?: Duration;
  /**
   * How long after the workflow's end the cluster remembers its gid and outcome. Children inherit
   * this. Default: 90 days, or ten years if the workflow uses both
   * idempotency keys and barriers.
   */
  readonly gidRetention?: Duration;
  /**
   * What the function gets for a number in an input, a result or a signal that JavaScript would
   * round, such as a 64-bit id. Default: `'throw'`, so reading that field
   * throws, and the workflow is stuck until you deploy a fix.
   */
  readonly inexactNumbers?: InexactNumbers;
  /**
   * Sent with every call, compensation and callback. The cluster stores them, so add no secrets.
   */
  readonly headers?: Readonly<Record<string, string>>;
  /**
   * Steps that a deploy has changed, removed or inserted on purpose. An older workflow does not get
   * stuck at these steps. To remove a patch, list `patch:<id>`.
   */
  readonly changedSteps?: readonly string[];
  /**
   * Allows an operator's `assent txn restart`, which runs a rolled-back workflow again under a new
   * gid. The application may have done the work in another way since, so the function must first
   * check its own records. Default: false, and a restarted workflow waits for a deploy that sets this.
   */
  readonly restartable?: boolean;
}

export interface Workflow<
  Input = unknown,
  Result = unknown,
  Declared extends Signals = Signals,
  Progress = unknown,
> extends WorkflowSettings {
  readonly input?: Schema;
  readonly progress?: Schema;
  readonly signals?: Declared;
  readonly run: (flow: never, input: never) => Promise<unknown>;
  /** For the compiler only. */
  readonly types?: { readonly input: Input; readonly result: Result; readonly progress?: Progress };
}

export function workflowsByName(workflows: readonly Workflow[]): ReadonlyMap<string, Workflow> {
  const unchecked: unknown = workflows;
  if (!Array.isArray(unchecked)) throw invalidOption('workflows', 'a list of workflows', unchecked);
  const byName = new Map<string, Workflow>();
  for (const workflow of workflows) {
    checkWorkflow(workflow);
    if (byName.has(workflow.name)) throw new UsageError(`two workflows are named ${workflow.name}`);
    byName.set(workflow.name, workflow);
  }
  return byName;
}

/** Whether the workflow's timeout waits for a stopping point after a pivot. */
export function isAllOrNothing({ onTimeout }: WorkflowSettings): boolean {
  return onTimeout !== 'cancel';
}

export function checkWorkflow(workflow: Workflow): void {
  if (typeof checkObject(workflow, 'a workflow')['run'] !== 'function')
    throw invalidOption('a workflow', 'the result of createWorkflow', workflow);
}

const NAME = /^[A-Za-z][\w.:-]{0,99}$/;

export function checkName(name: unknown, what: string): string {
  if (typeof name === 'string' && NAME.test(name)) return name;
  throw invalidOption(what, 'a letter, then at most 99 letters, digits and _ . : -', name);
}

export function checkSchema(schema: unknown, option: string): void {
  if (!isSchema(schema)) throw invalidOption(option, 'a Standard Schema, or typed<T>()', schema);
}

/** The schema of a signal, and its name on the wire. @throws UsageError */
export function signalOf(
  { signals = {} }: Workflow,
  signal: string,
  key: string | undefined,
): { readonly name: string; readonly schema: Schema; readonly isRepeatable: boolean } {
  const schema = Object.hasOwn(signals, signal) ? signals[signal] : undefined;
  if (schema === undefined) {
    throw invalidOption(
      'a signal',
      `one that the workflow declares (${Object.keys(signals).join(', ')})`,
      signal,
    );
  }
  const plain = key === undefined ? signal : `${signal}:${key}`;
  const name = key === undefined || NAME.test(plain) ? plain : stepName(signal, key);
  return {
    name: checkName(name, 'a signal with its key'),
    schema: withNullAsMissing(schema),
    isRepeatable: 'isRepeatable' in schema,
  };
}
