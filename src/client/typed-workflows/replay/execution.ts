// One execution of a workflow's function against its journal (the recorded steps and results). It
// does no I/O: it collects the events of the next checkpoint, the request that records them in the
// cluster. run.ts sends that and runs the steps.
//
// A step that the function has requested is *begun* once its start is in a checkpoint, and
// *delivered* when the function receives its result. A *fresh* result comes from this run instead
// of the journal. An *inserted* step is one that a deploy has added before recorded steps.
//
// Invariants
//   EX1. The function gets one result at a time, and runs until it blocks before it gets the next.
//        Recorded results come first, in the order of the journal. So a replay settles
//        Promise.race and Promise.all as the first run did.
//   EX2. A result may reach the function before the cluster has recorded it. The steps that follow
//        from it are in the same checkpoint, and start only after that is recorded.
//   EX3. An invalid or nondeterministic step stops the execution. The function cannot catch that.
//   EX4. A result is in the checkpoint that is being filled when the function gets it. When that is
//        full, the function gets no more.

import { invalidOption } from '../../core/arguments.ts';
import { NondeterminismError, UsageError } from '../../core/errors.ts';
import { drainMicrotasks, PromiseScope } from '../../core/promise-scope.ts';
import { isPromise } from '../../core/realms.ts';
import { type CommitOptions, checkName, type Flow, type Workflow } from '../definition.ts';
import { isPivot } from '../steps/pivots.ts';
import { recordedValue, resultJson, whyUnrecorded } from '../steps/results.ts';
import { hasEffect, PATCH, patchStep, type Step } from '../steps/steps.ts';
import { safeValidate, validateTwice } from '../validation.ts';
import { fromJson, type JournalRow, type ResultEvent, type WorkflowEvent } from '../wire.ts';
import type { Batch } from './batch.ts';
import { isListedAsChanged, missingStepProblem, unknownCompensationProblem } from './changes.ts';
import { abandonedBranchError, addedCommitProblem, CommitPoints } from './commit-points.ts';
import { type Ending, endingOfError, unhandledIn } from './ending.ts';
import { flowOf } from './flow.ts';
import { type ExecutionHost, NO_HOST } from './host.ts';
import { Journal, type JournalView, type Result } from './journal.ts';
import { DeployCheck } from './lenient/deploy-check.ts';
import { type Lookahead, nextForPlaceholder } from './lenient/lookahead.ts';
import { isAtEnd, isMarker, PATCH_ID } from './patches.ts';
import { ReplayClock } from './replay-clock.ts';
import { deferred, type RequestedStep, withStepName } from './requested-step.ts';
import { REJECTED, REJECTED_DATA, settlementOf } from './settlement.ts';
import { StepComparison } from './step-comparison.ts';

/**
 * Bounds how many steps an execution skips (resolves with a placeholder, without running them),
 * because skipping never yields to the event loop.
 */
const SKIPPED_MAX = 1_000;

/** Runs a workflow's function against its recorded steps, and collects new events. Does no I/O. */
export class Execution {
  readonly #workflow: Workflow;
  readonly #gid: string;
  readonly #host: ExecutionHost;
  /**
   * The requested steps by lowercase name, as a branch barrier's table may be case-insensitive.
   */
  readonly #requested = new Map<string, RequestedStep>();
  readonly #journal: Journal;
  readonly #clock: ReplayClock;
  readonly #deployCheck: DeployCheck;
  readonly #freshResults: ResultEvent[] = [];
  readonly #comparison: StepComparison;
  readonly #newCleanups: WorkflowEvent[] = [];
  readonly #promises = new PromiseScope((error) => this.#host.onLateError(error));
  readonly #patches = new Map<string, boolean>();
  readonly #commits = new CommitPoints();
  #inputJson = '';
  /**
   * How many steps were skipped with a placeholder. After one, the function computes with made-up
   * values.
   */
  #skippedCount = 0;
  #ending: Ending | undefined;
  #isAdvancing = false;

  constructor(
    workflow: Workflow,
    gid: string,
    host: ExecutionHost = NO_HOST,
    journal = new Journal(),
  ) {
    this.#workflow = workflow;
    this.#gid = gid;
    this.#host = host;
    this.#journal = journal;
    this.#comparison = new StepComparison(workflow, gid, journal);
    this.#clock = new ReplayClock(journal, () => host.wallMs());
    this.#deployCheck = new DeployCheck(workflow, journal, (placeholder, endsAtInsertion) =>
      new Execution(workflow, gid, NO_HOST, journal.copy()).#lookAhead(
        this.#inputJson,
        placeholder,
        endsAtInsertion,
      ),
    );
  }

  get ending(): Ending | undefined {
    return this.#ending;
  }

  /** Adds what the cluster has recorded since the last call. */
  merge(view: JournalView): void {
    this.#journal.merge(view);
  }

  /** @throws UsageError if the input does not fit its schema. */
  async start(inputJson: string): Promise<void> {
    const { input: schema, name, run } = this.#workflow;
    this.#inputJson = inputJson;
    const input =
      schema === undefined
        ? { value: fromJson(inputJson) }
        : await validateTwice(schema, inputJson);
    if ('problem' in input)
      throw new UsageError(`the input of workflow ${name} is invalid: ${input.problem}`);
    const execute = async (): Promise<string> =>
      resultJson(await run(this.#flow() as never, input.value as never));
    // The flag stays set until the first `advance` is over.
    this.#isAdvancing = true;
    this.#promises.run(execute).then(
      (result) => this.end({ kind: 'returned', result }),
      (error: unknown) => this.end(endingOfError(error)),
    );
  }

  /**
   * Returns the results that the function has not received. Call it when the execution is
   * abandoned.
   */
  close(): readonly ResultEvent[] {
    this.#promises.close();
    return this.#freshResults.splice(0);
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
    this.#host.changed();
  }

  /** Queues the result of a step of this run for the function. */
  accept(result: ResultEvent): void {
    this.#freshResults.push(result);
  }

  /**
   * Accepts a signal if its wait is the only pending wait or sleep. Otherwise returns false,
   * because only the cluster can order it among other signals and timers.
   */
  acceptSignal(name: string, data: string): boolean {
    const [only, other] = this.openSteps().filter(({ work }) => work === undefined);
    if (only?.name !== name || other !== undefined) return false;
    this.#journal.signals.set(name, data);
    return true;
  }

  /** Whether a signal has arrived that no wait has consumed. */
  hasPendingSignal(): boolean {
    return [...this.#journal.signals.keys()].some((name) => !this.#journal.results.has(name));
  }

  /** Lets the function run as far as the known results take it, and adds the events to record. */
  async advance(batch: Batch): Promise<void> {
    this.#isAdvancing = true;
    do await drainMicrotasks();
    while (
      (await this.#replayNext()) ||
      (await this.#deliverFresh(batch)) ||
      (await this.#deliverSignal(batch))
    );
    this.#isAdvancing = false;
    const started = this.#clock.seal();
    if (started !== undefined) batch.add(started);
  }

  /** The recorded steps that have no result yet. */
  openSteps(): readonly Step[] {
    const open: Step[] = [];
    for (const { step, isBegun } of this.#requested.values())
      if (isBegun && !this.#journal.results.has(step.name) && step.begin.type !== 'cleanup')
        open.push(step);
    return open;
  }

  /**
   * Returns the final ending, after checking for skipped steps and missing awaits. Call it when the
   * function has ended and no step is running.
   */
  finalEnding(ending: Ending): Ending {
    if (ending.kind === 'broken' || 'isEarly' in ending) return ending;
    const missing = missingStepProblem(this.#workflow, this.#unreached());
    if (missing !== undefined)
      return { kind: 'broken', error: new NondeterminismError(this.#gid, missing) };
    const misuse = this.#commits.missingAwait();
    if (misuse !== undefined) return { kind: 'broken', error: misuse };
    if (ending.kind === 'failed') return ending;
    // A missing `await` must not let the workflow succeed without one of its steps.
    const unhandled = unhandledIn(this.#requested.values(), this.#promises);
    return unhandled.length === 0 ? ending : endingOfError(unhandled[0]);
  }

  /**
   * The function's ending, or the nondeterminism error that it will meet because it skips a step.
   * Call it after `advance`.
   */
  async predictedEnding(): Promise<Ending | undefined> {
    if (this.#ending !== undefined) return this.finalEnding(this.#ending);
    const change = await this.#checkNewSteps([]);
    return change === undefined
      ? undefined
      : { kind: 'broken', error: new NondeterminismError(this.#gid, change) };
  }

  /**
   * Returns the step with its result, for its compensation. In a rollback, steps that a deploy has
   * inserted before it never ran, so they resolve with undefined to let the function get there.
   */
  async reach(
    name: string,
  ): Promise<{ readonly step: Step; readonly result: unknown } | undefined> {
    if (this.#journal.isRollingBack) await this.#skipTo(name, ({ isBegun }) => !isBegun);
    const step = this.#find(name)?.step;
    const result = this.#journal.results.get(name);
    const hasValue = result?.status === 'succeed' && whyUnrecorded(result.data) === undefined;
    return step && { step, result: hasValue ? recordedValue(result.data) : undefined };
  }

  /** Whether a deploy may have added a compensation that is in no checkpoint yet. */
  mayLackCompensation(): boolean {
    return this.#comparison.added.length > 0 || this.#unreachedWithoutCompensation().length > 0;
  }

  /** Whether the function has not ended, and waits for none of its steps. */
  awaitsNoStep(): boolean {
    return (
      this.#ending === undefined && [...this.#requested.values()].every((one) => one.isDelivered)
    );
  }

  /**
   * In a rollback, returns the error that keeps it from finishing with only the recorded
   * compensations, or undefined.
   */
  async checkCompensations(): Promise<unknown> {
    // Skip any pending step: an inserted one may have begun, but gets no result during a rollback.
    for (const { name } of this.#unreachedWithoutCompensation())
      await this.#skipTo(name, () => true);
    const { unrecordable, added } = this.#comparison;
    if (unrecordable !== undefined) return unrecordable;
    const broken = this.#ending?.kind === 'broken' ? this.#ending : undefined;
    if (broken !== undefined && added.length > 0) return broken.error;
    const unreached = this.#unreachedWithoutCompensation();
    const why = unknownCompensationProblem(this.#workflow, unreached, broken);
    return why && new NondeterminismError(this.#gid, why);
  }

  #unreachedWithoutCompensation(): readonly JournalRow[] {
    return this.#unreached().filter((row) => row.has_compensation === false);
  }

  /** Resolves steps without a result with undefined, until the function requests this one. */
  async #skipTo(name: string, maySkip: (requested: RequestedStep) => boolean): Promise<void> {
    while (this.#skippedCount < SKIPPED_MAX && this.#find(name) === undefined) {
      const inserted = [...this.#requested.values()].find(
        (one) => !one.isDelivered && maySkip(one),
      );
      if (inserted !== undefined) await this.#skip(inserted, undefined);
      else if (!this.#commits.isWaiting) break;
      else {
        // A deploy has added this commit, which waits for a step that no longer runs.
        this.#skippedCount += 1;
        this.#commits.settle([]);
        await this.#replayAll();
      }
    }
  }

  async #skip(requested: RequestedStep, value: unknown): Promise<void> {
    this.#skippedCount += 1;
    requested.isDelivered = true;
    requested.resolve(value);
    await this.#replayAll();
  }

  async #replayAll(): Promise<void> {
    do await drainMicrotasks();
    while (await this.#replayNext());
  }

  #flow(): Flow {
    return flowOf({
      workflow: this.#workflow,
      gid: this.#gid,
      generation: this.#journal.generation,
      clock: this.#clock,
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
      end: (ending) => this.end(ending),
      abandonedBranch: () =>
        this.#isLive ? this.#commits.abandonedBranch(this.#requested.values()) : undefined,
      recorded: (name) => this.#journal.recorded.get(name),
      hasSucceeded: (name) => this.#journal.results.get(name)?.status === 'succeed',
      isPending: (name) => this.#find(name)?.isDelivered === false,
    });
  }

  /**
   * False in a replay that only looks for steps: during a rollback, or after a step was skipped.
   */
  get #isLive(): boolean {
    return !this.#journal.isRollingBack && this.#skippedCount === 0;
  }

  /**
   * After the function has ended, a parallel branch that lost a race, or was not awaited, takes no
   * further step and commits nothing. `isContinuation` exempts the rest of a step already under
   * way, such as the next slice of a fan-out.
   */
  #mayContinue(next: string, isContinuation = false): boolean {
    const ending = this.#ending;
    if (ending === undefined || this.#journal.isRollingBack) return true;
    if (ending.kind !== 'returned') return false;
    if (isContinuation || ending.allBranches === true) return true;
    if (ending.nextInput !== undefined && this.#isLive)
      this.#stopAtCommit(abandonedBranchError(next));
    return false;
  }

  #commit(options: CommitOptions | undefined): Promise<void> {
    this.#checkNotInsideStep('commit');
    if (!this.#mayContinue('its commit')) return new Promise(ignore);
    this.#host.changed();
    return this.#commits.request(options);
  }

  /**
   * Completes the waiting `flow.commit()` calls, once no step with an effect is pending
   * (commit-points.ts CM1). Returns false if none can complete now.
   */
  #completeCommits(): boolean {
    if (!this.#commits.isWaiting || !this.#mayContinue('its commit')) return false;
    const unawaited = this.#commits.missingAwait();
    if (unawaited !== undefined) return this.#stopAtCommit(unawaited);
    for (const { step, isDelivered } of this.#requested.values())
      if (hasEffect(step) && !isDelivered) return this.#waitAtCommit(step);
    const unhandled = unhandledIn(this.#requested.values(), this.#promises);
    const checksParallelSteps = unhandled.length === 0 && this.#isLive;
    const parallel = checksParallelSteps ? this.#commits.parallelStep() : undefined;
    if (parallel !== undefined) return this.#stopAtCommit(parallel);
    this.#commits.settle(unhandled);
    return true;
  }

  #stopAtCommit(error: Error): false {
    this.end({ kind: 'broken', error });
    return false;
  }

  /**
   * Keeps the function waiting at a commit. If that would reorder recorded results, stops the
   * execution instead (commit-points.ts CM3).
   */
  #waitAtCommit(running: Step): false {
    if (this.#journal.isRollingBack) return false;
    const replay = {
      recorded: this.#journal.recorded,
      undelivered: this.#journal.undelivered,
      requested: this.#requested,
    };
    const change = addedCommitProblem(this.#workflow, running.name, replay, (name) =>
      this.#find(name),
    );
    return change !== undefined && this.#stopAtCommit(new NondeterminismError(this.#gid, change));
  }

  /**
   * Records a commit before the steps that follow it (commit-points.ts CM2). That is irreversible,
   * so code that does not match the journal records none.
   */
  #recordCommit(batch: Batch): void {
    if (!this.#commits.hasEvent || this.#journal.isRollingBack || batch.isFull) return;
    if (this.#unreached().every(({ name }) => isListedAsChanged(this.#workflow, name)))
      batch.add(this.#commits.takeEvent());
  }

  #patched(id: string): boolean {
    if (typeof id !== 'string' || !PATCH_ID.test(id))
      this.#stop(invalidOption('the id of a patch', 'at most 94 letters, digits and _ . : -', id));
    const known = this.#patches.get(id);
    if (known !== undefined) return known;
    const step = patchStep(id);
    this.#checkNotInsideStep(step.name);
    const isPatched =
      this.#journal.recorded.get(step.name)?.data === PATCH ||
      (!this.#journal.isRollingBack &&
        isAtEnd(this.#workflow, [...this.#journal.recorded.values()], (name) => this.#find(name)));
    this.#patches.set(id, isPatched);
    if (!isPatched) return false;
    void this.#requestStep(step.name, () => step);
    const marker = this.#find(step.name);
    // The function does not await the marker, the no-op step that records the patch.
    if (marker !== undefined) marker.isDelivered = true;
    return true;
  }

  /**
   * Rejects a step requested inside another step's code. A replay skips that code, and would miss
   * the step.
   */
  #checkNotInsideStep(name: string): void {
    if (!this.#isAdvancing && this.#host.isCodeRunning())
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
      this.#skippedCount > 0 &&
      this.#requested.size > this.#journal.recorded.size + 2 * SKIPPED_MAX
    )
      this.#stop(new UsageError('the function takes too many new steps'));
    if (!this.#mayContinue(`step ${name}`, isContinuation)) return promise;
    try {
      checkName(name, 'its name');
      const step = make();
      const key = step.name.toLowerCase();
      if (this.#requested.has(key))
        throw new UsageError('another step has this name. In a loop, add an index or an id');
      const recorded = this.#journal.recorded.get(step.name);
      if (recorded !== undefined) this.#comparison.check(step, recorded, this.#skippedCount > 0);
      this.#commits.noteRequested(step.name);
      // A cleanup (`flow.onRollback`) has no result, and no position among the steps.
      const isCleanup = step.begin.type === 'cleanup';
      if (isCleanup && !this.#journal.cleanups.has(name)) this.#newCleanups.push(step.begin);
      const isBegun = isCleanup || recorded !== undefined;
      this.#requested.set(key, { step, promise, isBegun, isDelivered: isCleanup, ...settle });
      this.#host.changed();
    } catch (error) {
      this.end({ kind: 'broken', error: withStepName(name, error) });
    }
    return promise;
  }

  #find(name: string): RequestedStep | undefined {
    const requested = this.#requested.get(name.toLowerCase());
    return requested?.step.name === name ? requested : undefined;
  }

  /**
   * The recorded steps that were not requested. Patch markers are left out, so that a deploy can
   * remove `flow.patched`.
   */
  #unreached(): readonly JournalRow[] {
    return [...this.#journal.recorded.values()].filter(
      (row) => !isMarker(row) && this.#find(row.name) === undefined,
    );
  }

  /** Completes a commit or delivers a recorded result (EX1). Returns false if there is neither. */
  async #replayNext(): Promise<boolean> {
    if (this.#completeCommits()) return true;
    const at = this.#journal.undelivered.findIndex(({ name }) => this.#find(name) !== undefined);
    const [result] = at < 0 ? [] : this.#journal.undelivered.splice(at, 1);
    if (result !== undefined) await this.#deliver(result);
    return result !== undefined;
  }

  /** Delivers a result of this run, and adds it to the batch (EX4). */
  async #deliverFresh(batch: Batch): Promise<boolean> {
    const result = batch.isFull ? undefined : this.#freshResults.shift();
    if (result === undefined) return false;
    this.#record(result, batch);
    await this.#deliver(result, result);
    return true;
  }

  #record(result: ResultEvent, batch: Batch): void {
    this.#journal.results.set(result.name, result);
    batch.add(result);
  }

  /** `freshEvent` is the result's event, if that is in the batch that is being filled. */
  async #deliver(result: Result, freshEvent?: ResultEvent): Promise<void> {
    const { name } = result;
    const requested = this.#find(name);
    if (requested === undefined) return;
    this.#noteDelivered(requested, freshEvent);
    const row = this.#journal.recorded.get(name);
    const isOpen = row !== undefined && row.committed !== true && !isMarker(row);
    if (result.status === 'succeed' && hasEffect(requested.step) && isOpen)
      this.#commits.noteSuccess(requested.step);
    const settling = settlementOf(
      this.#workflow,
      requested.step,
      result,
      this.#journal.signals.get(name),
    );
    const settlement = isPromise(settling) ? await settling : settling;
    if ('value' in settlement) requested.resolve(settlement.value);
    else if ('ending' in settlement) this.end(settlement.ending);
    else {
      requested.refusal = settlement.failure;
      // Prevent an unhandled rejection without marking the promise as awaited. `#promises` may not
      // cover this step's promise.
      void Promise.prototype.then.call(requested.promise, undefined, ignore);
      requested.reject(requested.refusal);
    }
  }

  #noteDelivered(requested: RequestedStep, freshEvent: ResultEvent | undefined): void {
    requested.isDelivered = true;
    this.#commits.noteDelivered(requested.step.name);
    this.#clock.noteDelivered(requested.step.name, freshEvent);
  }

  /** Records the new steps, then delivers a signal to one wait. Returns false if there is none. */
  async #deliverSignal(batch: Batch): Promise<boolean> {
    if (!(await this.#beginNewSteps(batch)) || this.#ending !== undefined) return false;
    // In the order of their arrival, which decides a race.
    for (const [name, data] of this.#journal.signals) {
      if (batch.isFull || this.#journal.lateSignals.has(name)) return false;
      const requested = this.#find(name);
      const schema = requested?.step.begin.type === 'wait' ? requested.step.schema : undefined;
      if (requested === undefined || schema === undefined || this.#journal.results.has(name))
        continue;
      const checked = await safeValidate(schema, fromJson(data));
      const isValid = 'value' in checked;
      // An invalid repeatable signal also ends its wait, so that it does not block the next signal.
      if (isValid || name.includes('#')) {
        const end = isValid
          ? ({ status: 'succeed' } as const)
          : ({ status: 'failed', data: REJECTED_DATA } as const);
        const result: ResultEvent = { type: 'result', name, ...end };
        this.#record(result, batch);
        this.#noteDelivered(requested, result);
        requested.resolve(isValid ? checked.value : REJECTED);
      }
      if (isValid) return true;
      this.#journal.signals.delete(name);
      batch.add({ type: 'reject', name, detail: checked.problem });
      if (requested.isDelivered) return true;
    }
    return false;
  }

  /** Returns false if no further step may begin. */
  async #beginNewSteps(batch: Batch): Promise<boolean> {
    this.#recordCommit(batch);
    while (!batch.isFull && this.#ending?.kind !== 'broken') {
      const event = this.#comparison.added.shift() ?? this.#nextCleanup();
      if (event === undefined) break;
      batch.add(event);
    }
    if (
      this.#journal.isRollingBack ||
      (this.#ending !== undefined && this.#ending.kind !== 'returned')
    )
      return false;
    const added = [...this.#requested.values()].filter(({ isBegun }) => !isBegun);
    if (added.length === 0) return true;
    const change = await this.#checkNewSteps(added.map(({ step }) => step));
    if (change !== undefined) {
      this.end({ kind: 'broken', error: new NondeterminismError(this.#gid, change) });
      return false;
    }
    if (!added.every((one) => !isPivot(one.step.begin) || this.#mayBeginPivot(one))) return false;
    for (const requested of added) {
      if (batch.isFull) return false;
      requested.isBegun = true;
      batch.add(requested.step.begin);
    }
    return true;
  }

  /** Like a commit, a pivot must not follow a refusal that nothing has awaited. */
  #mayBeginPivot(pivot: RequestedStep): boolean {
    const requested = [...this.#requested.values()];
    const error =
      this.#commits.branchBesidePivot(pivot, requested) ??
      unhandledIn(requested, this.#promises)[0];
    if (error !== undefined) this.end(endingOfError(error));
    return error === undefined;
  }

  #nextCleanup(): WorkflowEvent | undefined {
    return this.#journal.isRollingBack ? undefined : this.#newCleanups.shift();
  }

  #checkNewSteps(added: readonly Step[]): Promise<string | undefined> {
    return this.#deployCheck.checkNewSteps(added, this.#unreached(), this.#patches.size > 0);
  }

  /**
   * Replays, with a placeholder for each missing result, until the function has requested every
   * recorded step. This tells an inserted step from a renamed one (lookahead.ts).
   */
  async #lookAhead(
    input: string,
    placeholder: unknown,
    endsAtInsertion: boolean,
  ): Promise<Lookahead> {
    let isGuessed = false;
    await this.start(input).catch((error: unknown) => this.end(endingOfError(error)));
    await this.#replayAll();
    // The last recorded step is the most likely to be still missing.
    const missingRows = this.#unreached().toReversed();
    while (this.#ending === undefined && this.#skippedCount < SKIPPED_MAX) {
      const next = nextForPlaceholder([...this.#requested.values()]);
      if (next === undefined || missingRows.every(({ name }) => this.#find(name) !== undefined))
        break;
      if (endsAtInsertion && !next.isBegun && !isListedAsChanged(this.#workflow, next.step.name))
        break;
      const { schema, work, begin } = next.step;
      const hasValue =
        schema !== undefined || typeof work?.action === 'function' || begin.type === 'child';
      isGuessed ||= hasValue;
      await this.#skip(next, hasValue ? placeholder : undefined);
    }
    this.close();
    const isEndless = this.#skippedCount === SKIPPED_MAX && !isGuessed;
    return {
      unreached: new Set(this.#unreached().map(({ name }) => name)),
      requested: Array.from(this.#requested.values(), ({ step }) => step.name),
      isComplete: isEndless || this.#ending?.kind === 'returned',
      isGuessed,
    };
  }
}

function ignore(): void {
  // A promise that never settles, or whose rejection is handled elsewhere.
}
