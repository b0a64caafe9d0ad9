// Decides whether an idle run (run.ts) goes on, or how it ends: it completes, fails or suspends the
// workflow, or reports an error. The decision is the last events of a checkpoint, which the run sends.

import type { Context } from '../../context.ts';
import { NondeterminismError, UsageError } from '../../core/errors.ts';
import { isAllOrNothing, type Workflow } from '../definition.ts';
import { whyNotCompensable } from '../replay/changes.ts';
import type { Ending } from '../replay/ending.ts';
import type { Execution } from '../replay/execution.ts';
import { hasEffect, type Step } from '../steps/steps.ts';
import type { OpenStep, WorkflowEvent, WorkflowView } from '../wire-types.ts';
import { thrownText } from './attempt.ts';
import { isDueSoon, type OpenSteps } from './open-steps.ts';
import { traceOf } from './stack-trace.ts';

export interface RunEndDeps {
  readonly context: Context;
  readonly workflow: Workflow;
  readonly gid: string;
  /** A serverless run starts no new attempt this long after its first one (serverless.ts). */
  readonly sliceMs: number | undefined;
  readonly onError: (error: unknown) => void;
}

/** A run between two checkpoints. */
export interface RunState {
  readonly execution: Execution;
  readonly open: OpenSteps;
  /** The cluster's last response. Undefined until the workflow is created. */
  readonly view: WorkflowView | undefined;
  readonly leaseMs: number;
  readonly isClosing: boolean;
  /** A cancellation has yet to be sent. */
  readonly mustKeepLease: boolean;
  /** Whether the step starts even if the run is closing. */
  readonly mustStart: (name: string) => boolean;
}

/** How long a function may wait for something other than a step. */
const BLOCKED_MS_MAX = 60_000;
/**
 * After starting a child workflow, a run with a long journal polls for the child's end instead of
 * suspending, because a replay would be expensive.
 */
const CHILD_POLL = { rowsMin: 100, msMin: 20, forMsPerRow: 10 };

export class RunEnd {
  readonly #deps: RunEndDeps;
  #blockedSinceMs: number | undefined;
  #childStartedMs = Number.NEGATIVE_INFINITY;

  constructor(deps: RunEndDeps) {
    this.#deps = deps;
  }

  noteAttemptStarted(): void {
    this.#blockedSinceMs = undefined;
  }

  noteChildStarted(): void {
    this.#childStartedMs = this.#now();
  }

  /** Returns no events if the run goes on. Call it only while no attempt is running. */
  async events(run: RunState, hasNewEvents: boolean): Promise<readonly WorkflowEvent[]> {
    if ((run.view?.status ?? 'prepared') !== 'prepared')
      return this.#eventsOfCompensation(run, hasNewEvents);
    return await this.#eventsOfSteps(run);
  }

  async #eventsOfSteps(run: RunState): Promise<readonly WorkflowEvent[]> {
    const open = run.execution.openSteps();
    const steps = open.filter(({ work }) => work !== undefined);
    for (const step of steps) run.open.failIfExhausted(step);
    const { ending } = run.execution;
    if (ending !== undefined && ending.kind !== 'returned')
      return this.eventsOf(run, run.execution.finalEnding(ending));
    const compensation = run.view?.run?.compensation;
    if (run.mustKeepLease || steps.some(({ name }) => run.mustStart(name))) return [];
    if (!run.isClosing) {
      if (steps.some(({ name }) => run.open.isDue(name)) || this.#pollsFor(run, open)) return [];
      if (compensation !== undefined && isDueSoon(compensation))
        return await this.#stopUnlessCompensable(run, compensation);
    }
    // Do not end the workflow while steps or compensations are open. After continue-as-new the
    // function would lack a compensation's code, and a child workflow that has returned gets no
    // callback.
    const mustWait = open.some(hasEffect) || compensation !== undefined;
    if (ending !== undefined && !mustWait)
      return this.eventsOf(run, run.execution.finalEnding(ending));
    return open.length > 0 || mustWait || run.isClosing
      ? [suspension(run, run.open.earliestRetries(steps))]
      : this.#stopIfBlocked(run);
  }

  #pollsFor(run: RunState, open: readonly Step[]): boolean {
    return (
      this.childPollMs(run.view) !== undefined && open.some(({ begin }) => begin.type === 'child')
    );
  }

  #stopIfBlocked(run: RunState): readonly WorkflowEvent[] {
    this.#blockedSinceMs ??= this.#now();
    if (this.#now() - this.#blockedSinceMs < BLOCKED_MS_MAX) return [];
    const error = new UsageError(
      'the function awaits something that is not a step. Move that work into flow.step()',
    );
    return this.eventsOf(run, { kind: 'broken', error });
  }

  /** The polling interval, or undefined if the run does not poll. */
  childPollMs(view: WorkflowView | undefined): number | undefined {
    const ageMs = this.#now() - this.#childStartedMs;
    const rows = view?.run?.rows ?? 0;
    const polls = rows >= CHILD_POLL.rowsMin && ageMs < rows * CHILD_POLL.forMsPerRow;
    return polls && this.#deps.sliceMs === undefined
      ? Math.max(CHILD_POLL.msMin, ageMs / 8)
      : undefined;
  }

  /**
   * The events that end this run while the workflow compensates. The cluster declines an unforced
   * suspension while a compensation that the worker must run is due.
   */
  async #eventsOfCompensation(
    run: RunState,
    hasNewEvents: boolean,
  ): Promise<readonly WorkflowEvent[]> {
    const due = run.view?.run?.compensation;
    if (run.isClosing) return [{ ...suspension(run), force: true }];
    if (due === undefined && this.#mayStillReachSteps(run)) return [];
    if (hasNewEvents || due === undefined || !isDueSoon(due)) {
      // `checkCompensations` may advance the function, and compensation code must not see that
      // state. So force the suspension, which leaves any compensation to a new run.
      const force = run.execution.mayLackCompensation() ? { force: true as const } : {};
      const error = await run.execution.checkCompensations();
      return error === undefined
        ? [{ type: 'suspend', retries: [], ...force }]
        : this.eventsOf(run, { kind: 'broken', error });
    }
    return await this.#stopUnlessCompensable(run, due);
  }

  async #stopUnlessCompensable(run: RunState, due: OpenStep): Promise<readonly WorkflowEvent[]> {
    const what = whyNotCompensable(due, (await run.execution.reach(due.name))?.step);
    if (what === undefined) return [];
    const { ending } = run.execution;
    const difference = `${what}. Deploy the earlier code, or do it by hand and mark it as done`;
    const error =
      ending?.kind === 'broken'
        ? ending.error
        : new NondeterminismError(this.#deps.gid, difference);
    return this.eventsOf(run, { kind: 'broken', error });
  }

  /**
   * Whether the function awaits a promise that is not a step, and may yet reach a step with an
   * added compensation. Such a replay waits at most half a lease, because its lease is not renewed.
   */
  #mayStillReachSteps(run: RunState): boolean {
    if (!run.execution.awaitsNoStep() || !run.execution.mayLackCompensation()) return false;
    this.#blockedSinceMs ??= this.#now();
    return this.#now() - this.#blockedSinceMs < run.leaseMs / 2;
  }

  eventsOf(run: RunState, ending: Ending): readonly WorkflowEvent[] {
    if (ending.kind === 'returned') {
      const { result, nextInput: input } = ending;
      if (input === undefined) return [{ type: 'complete', result }];
      return [{ type: 'continue', input, all_or_nothing: isAllOrNothing(this.#deps.workflow) }];
    }
    if (ending.kind === 'failed') return [{ type: 'fail', reason: ending.reason }, suspension(run)];
    const { error } = ending;
    // If the workflow is not created yet, the caller of `start` gets the error.
    if (run.view !== undefined) this.#deps.onError(error);
    return [
      {
        type: 'error',
        error_kind: error instanceof NondeterminismError ? 'nondeterminism' : 'exception',
        detail: error instanceof NondeterminismError ? error.message : thrownText(error),
        ...(error instanceof NondeterminismError ? {} : traceOf(error)),
      },
    ];
  }

  #now(): number {
    return this.#deps.context.clock.nowMs();
  }
}

/**
 * Builds a suspend event. A rollback may have begun meanwhile, so `unchecked` tells the cluster
 * that this run has not checked for compensations that a deploy has added.
 */
function suspension(
  run: RunState,
  retries: readonly string[] = [],
): WorkflowEvent & { readonly type: 'suspend' } {
  const unchecked = run.execution.mayLackCompensation() ? { unchecked: true as const } : {};
  return { type: 'suspend', retries, ...unchecked };
}
