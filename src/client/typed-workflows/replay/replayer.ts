// The replayer: runs a workflow's function against its journal (the recorded steps and
// results), and matches the steps that it requests by name. It does no I/O, and guesses nothing.
// execution.ts adds what is new in a run.
//
// A step that the function has requested is *begun* once its start is in a checkpoint, and
// *delivered* when the function receives its result. An *inserted* step is one that a deploy has
// added before recorded steps.
//
// Invariants
//   EX1. The function gets one result at a time, and runs until it blocks before it gets the next.
//        Recorded results come first, in the order of the journal. So a replay settles
//        Promise.race and Promise.all as the first run did.
//   EX3. An invalid or nondeterministic step stops the execution. The function cannot catch that.

import { invalidOption } from '../../core/arguments.ts';
import { Attempt, currentAttempt } from '../../core/attempt.ts';
import { originsOf } from '../../core/changed-values.ts';
import { NondeterminismError, UsageError } from '../../core/errors.ts';
import { checkUnmasked } from '../../core/masked-secrets.ts';
import { drainMicrotasks, PromiseScope } from '../../core/promise-scope.ts';
import { isPromise } from '../../core/realms.ts';
import { type CommitOptions, checkName, type Flow, type Workflow } from '../definition.ts';
import { PATCH } from '../steps/fingerprint.ts';
import { resultJson } from '../steps/results.ts';
import { hasEffect, patchStep, type Step } from '../steps/steps.ts';
import { validateTwice } from '../validation.ts';
import { readValue } from '../values.ts';
import { fromJson } from '../wire.ts';
import type { JournalRow, ResultEvent, WorkflowEvent } from '../wire-types.ts';
import { abandonedBranchError, addedCommitProblem, CommitPoints } from './commit-points.ts';
import { type Ending, endingOfError, unhandledIn } from './ending.ts';
import { flowOf } from './flow.ts';
import { type ExecutionHost, NO_HOST } from './host.ts';
import type { Journal, Result } from './journal.ts';
import { isAtEnd, isMarker, missedMarkers, missedPatchMessage, PATCH_ID } from './patches.ts';
import { ProgressOutbox } from './progress.ts';
import { ReplayClock } from './replay-clock.ts';
import { deferred, type RequestedStep, withStepName } from './requested-step.ts';
import { settlementOf } from './settlement.ts';
import { StepComparison } from './step-comparison.ts';
import { UnreadSignals } from './unread-signals.ts';

/**
 * Bounds how many steps an execution skips (resolves with a placeholder, without running them),
 * because skipping never yields to the event loop.
 */
export const SKIPPED_MAX = 1_000;

export class Replayer {
  readonly workflow: Workflow;
  readonly gid: string;
  readonly journal: Journal;
  readonly clock: ReplayClock;
  readonly comparison: StepComparison;
  readonly commits = new CommitPoints();
  readonly unreadSignals = new UnreadSignals();
  readonly progress: ProgressOutbox = new ProgressOutbox(this);
  /** The cleanups that are in no checkpoint yet. */
  readonly newCleanups: WorkflowEvent[] = [];
  inputJson = '';
  /** How many steps were skipped. After one, the function computes with made-up values. */
  skippedCount = 0;
  /** Whether the function is being given results. At any other time, only steps' code runs. */
  isAdvancing = false;
  host: ExecutionHost;
  /** The requested steps by lowercase name, as a barrier's table may be case-insensitive. */
  readonly #requested = new Map<string, RequestedStep>();
  /** Includes all that `unfinished` returns. */
  readonly #unfinished = new Set<RequestedStep>();
  readonly #scope: PromiseScope;
  readonly #patches = new Map<string, boolean>();
  readonly #stallListeners = new Set<() => void>();
  #ending: Ending | undefined;
  #attempt: Attempt | undefined;

  constructor(workflow: Workflow, gid: string, host: ExecutionHost, journal: Journal) {
    this.workflow = workflow;
    this.gid = gid;
    this.journal = journal;
    this.host = host;
    this.comparison = new StepComparison(workflow, gid, journal);
    this.clock = new ReplayClock(journal, () => this.host.wallMs());
    const races = workflow.signals && this.unreadSignals.races;
    this.#scope = new PromiseScope((error) => this.host.onLateError(error), races);
  }

  get ending(): Ending | undefined {
    return this.#ending;
  }

  /** The steps that the function has requested, in that order. */
  steps(): readonly RequestedStep[] {
    return [...this.#requested.values()];
  }

  /**
   * The requested steps that are not begun or have no result, in the order of their requests.
   * Cleanups are left out.
   */
  unfinished(): readonly RequestedStep[] {
    for (const one of this.#unfinished)
      if (one.isBegun && this.journal.results.has(one.step.name)) this.#unfinished.delete(one);
    return [...this.#unfinished];
  }

  /** The errors that nothing has awaited. The first decides how the workflow ends. */
  unhandled(): readonly unknown[] {
    return unhandledIn(this.#requested.values(), this.#scope);
  }

  /** @throws UsageError if the input does not fit its schema. */
  async start(inputJson: string): Promise<void> {
    const { input: schema, name, run } = this.workflow;
    this.inputJson = inputJson;
    const read = (): unknown => readValue(this.workflow, 'the input', inputJson);
    const validAtMs = [this.journal.acceptedMs, this.journal.startMs];
    const input =
      schema === undefined ? { value: read() } : await validateTwice(schema, read, validAtMs);
    if ('problem' in input)
      throw new UsageError(`the input of workflow ${name} is invalid: ${input.problem}`);
    const execute = async (): Promise<string> => {
      const result: unknown = await run(this.#flow(input.value) as never, input.value as never);
      const json = resultJson(result);
      return this.#isLive ? checkUnmasked(result, json, 'the result') : json;
    };
    // The flag stays set until the first `advance` is over.
    this.isAdvancing = true;
    this.#attempt = new Attempt(
      [this.gid, `run ${this.journal.generation} of ${name}`],
      'workflow',
    );
    this.#attempt
      .run(() => this.#scope.run(execute))
      .then(
        (result) => this.end({ kind: 'returned', result }),
        (error: unknown) => this.end(endingOfError(error)),
      );
  }

  close(): void {
    this.#scope.close();
    this.#attempt?.end(this.#ending?.kind !== 'returned');
  }

  /**
   * Sets how the function has ended. The first ending wins, except that a return can still turn
   * into a failure.
   */
  end(ending: Ending): void {
    if (
      this.#ending === undefined ||
      (this.#ending.kind === 'returned' && ending.kind !== 'returned')
    )
      this.#ending = ending;
    this.unreadSignals.noteProgress();
    this.host.changed();
  }

  /** Lets the fan-outs begin further slices, if some have stalled. */
  slideWindows(): void {
    if (this.journal.stalled.length === 0 || this.#stallListeners.size === 0) return;
    const listeners = [...this.#stallListeners];
    this.#stallListeners.clear();
    // The next slice does not follow from the last signal.
    this.unreadSignals.noteResult();
    for (const listener of listeners) this.#scope.run(listener);
  }

  /** Resolves steps without a result with undefined, until the function requests this one. */
  async skipTo(name: string, maySkip: (requested: RequestedStep) => boolean): Promise<void> {
    while (this.skippedCount < SKIPPED_MAX && this.find(name) === undefined) {
      const inserted = [...this.#requested.values()].find(
        (one) => !one.isDelivered && maySkip(one),
      );
      if (inserted !== undefined) await this.skip(inserted, undefined);
      else if (!this.commits.isWaiting) break;
      else {
        // A deploy has added this commit, which waits for a step that no longer runs.
        this.skippedCount += 1;
        this.commits.settle([]);
        await this.replayAll();
      }
    }
  }

  /** Resolves a step with a made-up value, without running it. */
  async skip(requested: RequestedStep, value: unknown): Promise<void> {
    this.skippedCount += 1;
    requested.isDelivered = true;
    requested.resolve(value);
    await this.replayAll();
  }

  async replayAll(): Promise<void> {
    do await drainMicrotasks();
    while (await this.replayNext());
  }

  #flow(input: unknown): Flow {
    return flowOf({
      workflow: this.workflow,
      gid: this.gid,
      generation: this.journal.generation,
      clock: this.clock,
      scheduledMs: this.journal.scheduledMs,
      input,
      origins: this.workflow.input && originsOf(input, fromJson(this.inputJson)),
      isLive: () => this.#isLive,
      isReplaying: () => this.#isReplaying,
      requestStep: (name, make, isContinuation) => this.#requestStep(name, make, isContinuation),
      guarded: (name, compute) => {
        this.#checkNotInsideStep(name);
        try {
          return compute();
        } catch (error) {
          return this.#stop(withStepName(name, error));
        }
      },
      commit: (options) => this.#commit(options),
      patched: (id) => this.#patched(id),
      setProgress: (value) => this.#setProgress(value),
      end: (ending) => this.end(ending),
      abandonedBranch: () =>
        this.#isLive ? this.commits.abandonedBranch(this.#requested.values()) : undefined,
      recorded: (name) => this.journal.recorded.get(name),
      hasSucceeded: (name) => this.journal.results.get(name)?.status === 'succeed',
      isPending: (name) => this.find(name)?.isDelivered === false,
      stragglersOf: (slice) => this.journal.stalled.find(({ name }) => name === slice)?.running,
      onStall: (listener) => this.#stallListeners.add(listener),
      noteWrapped: (inner, outer) => this.unreadSignals.noteWrapped(inner, outer),
      noteSequence: (first, steps) => this.commits.noteSequence(first, steps),
    });
  }

  /**
   * False in a replay that only looks for steps: during a rollback, or after a step was skipped.
   */
  get #isLive(): boolean {
    return !this.journal.isRollingBack && this.skippedCount === 0;
  }

  /** The code of a step or a compensation is never replayed. */
  get #isReplaying(): boolean {
    if (this.host === NO_HOST) return true;
    if (currentAttempt() !== this.#attempt) return false;
    return !this.#isLive || this.#unreached().next().done !== true;
  }

  /**
   * After the function has ended, a parallel branch that lost a race, or was not awaited, takes no
   * further step and commits nothing. `isContinuation` exempts the rest of a step already under
   * way, such as the next slice of a fan-out.
   */
  #mayContinue(next: string, isContinuation = false): boolean {
    const ending = this.#ending;
    if (ending === undefined || this.journal.isRollingBack) return true;
    if (ending.kind !== 'returned') return false;
    if (isContinuation || ending.allBranches === true) return true;
    if (ending.nextInput !== undefined && this.#isLive)
      this.#stopAtCommit(abandonedBranchError(next));
    return false;
  }

  #commit(options: CommitOptions | undefined): Promise<void> {
    this.#checkNotInsideStep('commit');
    if (!this.#mayContinue('its commit')) return new Promise(ignore);
    this.host.changed();
    this.unreadSignals.noteProgress();
    return this.commits.request(options);
  }

  /**
   * Completes the waiting `flow.commit()` calls, once no step with an effect is pending
   * (commit-points.ts). Returns false if none can complete now.
   */
  #completeCommits(): boolean {
    if (!this.commits.isWaiting || !this.#mayContinue('its commit')) return false;
    const unawaited = this.commits.missingAwait();
    if (unawaited !== undefined) return this.#stopAtCommit(unawaited);
    for (const { step, isDelivered } of this.#requested.values())
      if (hasEffect(step) && !isDelivered) return this.#waitAtCommit(step);
    const unhandled = this.unhandled();
    const checksParallelSteps = unhandled.length === 0 && this.#isLive;
    const parallel = checksParallelSteps ? this.commits.parallelStep() : undefined;
    if (parallel !== undefined) return this.#stopAtCommit(parallel);
    this.commits.settle(unhandled);
    return true;
  }

  #stopAtCommit(error: Error): false {
    this.end({ kind: 'broken', error });
    return false;
  }

  /**
   * Keeps the function waiting at a commit. If that would reorder recorded results, stops the
   * execution instead (commit-points.ts).
   */
  #waitAtCommit(running: Step): false {
    if (this.journal.isRollingBack) return false;
    const replay = {
      recorded: this.journal.recorded,
      undelivered: this.journal.undelivered,
      requested: this.#requested,
    };
    const change = addedCommitProblem(this.workflow, running.name, replay, (name) =>
      this.find(name),
    );
    return change !== undefined && this.#stopAtCommit(new NondeterminismError(this.gid, change));
  }

  #setProgress(value: unknown): void {
    // A replay skips a step's code, and would miss the value. Throwing here would repeat the step.
    if (!this.isAdvancing && this.host.isCodeRunning()) {
      const error = new UsageError(
        'the code of a step cannot set the progress. Set it after the step',
      );
      this.end({ kind: 'broken', error });
    }
    const ending = this.#ending;
    const hasEnded = ending !== undefined && !(ending.kind === 'returned' && ending.allBranches);
    if (hasEnded || !this.#isLive) return;
    try {
      this.progress.set(value);
    } catch (error) {
      this.#stop(error);
    }
    this.host.changed();
  }

  #patched(id: string): boolean {
    if (typeof id !== 'string' || !PATCH_ID.test(id))
      this.#stop(invalidOption('the id of a patch', 'at most 94 letters, digits and _ . : -', id));
    const known = this.#patches.get(id);
    if (known !== undefined) return known;
    const step = patchStep(id);
    this.#checkNotInsideStep(step.name);
    const isPatched =
      this.journal.recorded.get(step.name)?.data === PATCH ||
      (!this.journal.isRollingBack &&
        isAtEnd(this.workflow, [...this.journal.recorded.values()], (name) => this.find(name)));
    this.#patches.set(id, isPatched);
    if (!isPatched) return false;
    void this.#requestStep(step.name, () => step);
    const marker = this.find(step.name);
    // The function does not await the marker, the no-op step that records the patch.
    if (marker !== undefined) marker.isDelivered = true;
    return true;
  }

  missedMarkers(before?: JournalRow): readonly JournalRow[] {
    return missedMarkers(this.workflow, this.#unreached(), (name) => this.find(name), before);
  }

  /**
   * Throws if the function has skipped a patch that is recorded before this step. No fingerprint
   * shows what a step in code uses, so its retry or its compensation would silently get the values
   * of the patch's other path.
   */
  #checkPatchesBefore(step: JournalRow): void {
    const [missed] = this.missedMarkers(step);
    if (missed !== undefined) throw new NondeterminismError(this.gid, missedPatchMessage(missed));
  }

  /**
   * Rejects a step requested inside another step's code. A replay skips that code, and would miss
   * the step.
   */
  #checkNotInsideStep(name: string): void {
    if (!this.isAdvancing && this.host.isCodeRunning())
      this.#stop(new UsageError(`step ${name}: the code of a step cannot take steps`));
  }

  /** Stops the execution with an error that the function cannot catch (EX3). */
  #stop(error: unknown): never {
    this.end({ kind: 'broken', error });
    throw error;
  }

  #requestStep(name: string, make: () => Step, isContinuation?: boolean): Promise<unknown> {
    const { promise, ...settle } = deferred<unknown>();
    this.#checkNotInsideStep(name);
    // A loop whose bound is a placeholder result may request steps forever, so throw to end it.
    if (
      this.skippedCount > 0 &&
      this.#requested.size > this.journal.recorded.size + 2 * SKIPPED_MAX
    )
      this.#stop(new UsageError('the function takes too many new steps'));
    if (!this.#mayContinue(`step ${name}`, isContinuation)) return promise;
    try {
      checkName(name, 'its name');
      const step = make();
      const key = step.name.toLowerCase();
      if (this.#requested.has(key))
        throw new UsageError(
          'another step has this name. In a loop, add an index or an id to the name, as with stepName()',
        );
      const recorded = this.journal.recorded.get(step.name);
      if (recorded !== undefined) this.#checkPatchesBefore(recorded);
      if (recorded !== undefined) this.comparison.check(step, recorded, this.skippedCount > 0);
      const unproven = step.unproven?.action ?? step.unproven?.compensation;
      if (recorded === undefined && unproven && this.#isLive) throw new UsageError(unproven);
      this.commits.noteRequested(step.name);
      this.unreadSignals.noteProgress();
      // A cleanup (`flow.onRollback`) has no result, and no position among the steps.
      const isCleanup = step.begin.type === 'cleanup';
      if (isCleanup && !this.journal.cleanups.has(name)) this.newCleanups.push(step.begin);
      const isBegun = isCleanup || recorded !== undefined;
      const requested = { step, promise, isBegun, isDelivered: isCleanup, ...settle };
      this.#requested.set(key, requested);
      if (!isCleanup) this.#unfinished.add(requested);
      this.host.changed();
    } catch (error) {
      this.end({ kind: 'broken', error: withStepName(name, error) });
    }
    return promise;
  }

  find(name: string): RequestedStep | undefined {
    const requested = this.#requested.get(name.toLowerCase());
    return requested?.step.name === name ? requested : undefined;
  }

  /** The recorded steps and patch markers that were not requested. */
  unreached(): readonly JournalRow[] {
    return [...this.#unreached()];
  }

  /**
   * Yields the recorded steps that the function has not requested. It drops the requested ones from
   * `ahead`, so that later calls do not scan the whole journal.
   */
  *#unreached(): Generator<JournalRow, void> {
    const { ahead } = this.journal;
    for (const [name, row] of ahead) {
      if (this.find(name) === undefined) yield row;
      else ahead.delete(name);
    }
  }

  /** Completes a commit or delivers a recorded result (EX1). Returns false if there is neither. */
  async replayNext(): Promise<boolean> {
    if (this.#completeCommits()) return true;
    const at = this.journal.undelivered.findIndex(({ name }) => this.find(name) !== undefined);
    const [result] = at < 0 ? [] : this.journal.undelivered.splice(at, 1);
    if (result !== undefined) await this.deliver(result);
    return result !== undefined;
  }

  /** `freshEvent` is the result's event, if that is in the batch that is being filled. */
  async deliver(result: Result, freshEvent?: ResultEvent): Promise<void> {
    const { name } = result;
    const requested = this.find(name);
    if (requested === undefined) return;
    this.noteDelivered(requested, freshEvent);
    const row = this.journal.recorded.get(name);
    const isOpen = row !== undefined && row.committed !== true && !isMarker(row);
    if (result.status === 'succeed' && hasEffect(requested.step) && isOpen)
      this.commits.noteSuccess(requested.step);
    else if (result.status === 'succeed' && row?.awaits_commit) this.commits.notePassedPivot(name);
    const settling = settlementOf(
      this.workflow,
      requested.step,
      { ...result, validAtMs: [this.journal.signalTimes.get(name), this.journal.times.get(name)] },
      this.journal.signals.get(name),
    );
    const settlement = isPromise(settling) ? await settling : settling;
    const isSignal = requested.step.begin.type === 'wait' && result.status === 'succeed';
    if ('value' in settlement) this.resolve(requested, settlement.value, isSignal);
    else if ('ending' in settlement) this.end(settlement.ending);
    else {
      requested.refusal = settlement.failure;
      // Prevent an unhandled rejection without marking the promise as awaited. `promises` may not
      // cover this step's promise.
      void Promise.prototype.then.call(requested.promise, undefined, ignore);
      requested.reject(requested.refusal);
    }
  }

  noteDelivered(requested: RequestedStep, freshEvent: ResultEvent | undefined): void {
    requested.isDelivered = true;
    this.unreadSignals.noteResult();
    this.commits.noteDelivered(requested.step.name);
    this.clock.noteDelivered(requested.step.name, freshEvent);
  }

  resolve({ step, promise, resolve }: RequestedStep, value: unknown, isSignal: boolean): void {
    if (isSignal) this.unreadSignals.noteSignal(step.name, promise, value);
    resolve(value);
  }
}

function ignore(): void {
  // A promise that never settles, or whose rejection is handled elsewhere.
}
