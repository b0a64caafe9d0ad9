// What the layers of a replay need from each other: the `flow` object from its replayer, and that
// from the run that drives it (run.ts), which does the I/O.

import type { Origin } from '../../core/changed-values.ts';
import type { CommitOptions } from '../definition.ts';
import type { Parent } from '../steps/children.ts';
import type { Step } from '../steps/steps.ts';
import type { JournalRow } from '../wire-types.ts';
import type { Ending } from './ending.ts';
import type { ReplayClock } from './replay-clock.ts';

/** What the flow needs of its replayer. */
export interface FlowHost extends Parent {
  readonly clock: ReplayClock;
  readonly scheduledMs: number | undefined;
  /** What the function got as its input. */
  readonly input: unknown;
  /**
   * For the input and each object in it, the raw value from which the schema has made it. This is
   * noted before the function runs, because the function may rearrange those objects.
   */
  readonly origins: ReadonlyMap<unknown, Origin> | undefined;
  /** False in a replay that only looks for steps. */
  isLive(): boolean;
  isReplaying(): boolean;
  /**
   * Adds the step that `make` builds to the execution, and resolves to its result. If `make`
   * throws, the execution stops and the promise never settles. A continuation, such as the next
   * slice (batch of items) of a fan-out, is accepted even after the function has returned.
   */
  requestStep(name: string, make: () => Step, isContinuation?: boolean): Promise<unknown>;
  /**
   * Runs `compute` for a `flow` method that is not a step. If it throws, the execution stops, as
   * with `requestStep`, and the error is also thrown to the caller.
   */
  guarded<Value>(name: string, compute: () => Value): Value;
  commit(options: CommitOptions | undefined): Promise<void>;
  patched(id: string): boolean;
  setProgress(value: unknown): void;
  end(ending: Ending): void;
  /**
   * The error to report if continue-as-new would abandon a concurrent branch of the function that
   * is half done (commit-points.ts).
   */
  abandonedBranch(): Error | undefined;
  /** The step of this name in the journal, the workflow's recorded steps. */
  recorded(name: string): JournalRow | undefined;
  /** Whether the function has started the step, and has not received its result. */
  isPending(name: string): boolean;
  hasSucceeded(name: string): boolean;
  /** How many items this slice of a fan-out still runs, if it has stalled. */
  stragglersOf(slice: string): number | undefined;
  /** Calls the listener once, after the next response that shows a stalled slice. */
  onStall(listener: () => void): void;
  /** The function has got `outer` in place of a wait's own promise. */
  noteWrapped(inner: object, outer: object): void;
  /** Lets commit points take these steps for one branch, which began with `first`. */
  noteSequence(first: string, steps: readonly string[]): void;
}

export interface ExecutionHost {
  /** The workflow's function has requested a step, or has ended. */
  changed(): void;
  /** Whether a step that runs local code is in progress. */
  isCodeRunning(): boolean;
  wallMs(): number;
  /** Work that the function did not await has failed after the execution was closed. */
  onLateError(error: unknown): void;
}

/** The host for a replay that only reads the recorded steps, and runs none. */
export const NO_HOST: ExecutionHost = {
  changed: () => undefined,
  isCodeRunning: () => false,
  wallMs: () => 0,
  onLateError: () => undefined,
};
