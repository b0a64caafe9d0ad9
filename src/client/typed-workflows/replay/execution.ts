// One execution of a workflow's function: a replay (replayer.ts), and then what is new. It does no
// I/O: it collects the events of the next checkpoint, the request that records them in the cluster.
// run.ts sends that and runs the steps. A *fresh* result comes from this run instead of the journal.
//
// Invariants
//   EX2. A result may reach the function before the cluster has recorded it. The steps that follow
//        from it are in the same checkpoint, and start only after that is recorded.
//   EX4. A result is in the checkpoint that is being filled when the function gets it. When that is
//        full, the function gets no more.

import { NondeterminismError } from '../../core/errors.ts';
import { drainMicrotasks } from '../../core/promise-scope.ts';
import type { Workflow } from '../definition.ts';
import { isPivot } from '../steps/pivots.ts';
import { whyUnrecorded } from '../steps/results.ts';
import type { Step } from '../steps/steps.ts';
import { safeValidate } from '../validation.ts';
import { readResult, readValue } from '../values.ts';
import type { JournalRow, ResultEvent, WorkflowEvent } from '../wire-types.ts';
import type { Batch } from './batch.ts';
import {
  isListedAsChanged,
  missingStepProblem,
  newStepProblem,
  unknownCompensationProblem,
} from './changes.ts';
import { type Ending, endingOfError } from './ending.ts';
import { type ExecutionHost, NO_HOST } from './host.ts';
import { Journal, type JournalView } from './journal.ts';
import { Insertions } from './lookahead/insertions.ts';
import { isMarker, missedPatchMessage } from './patches.ts';
import { Replayer } from './replayer.ts';
import type { RequestedStep } from './requested-step.ts';
import { REJECTED, REJECTED_DATA } from './settlement.ts';

export class Execution {
  readonly #journal = new Journal();
  readonly #replayer: Replayer;
  readonly #insertions: Insertions;
  readonly #freshResults: ResultEvent[] = [];

  constructor(workflow: Workflow, gid: string, host: ExecutionHost = NO_HOST) {
    this.#replayer = new Replayer(workflow, gid, host, this.#journal);
    this.#insertions = new Insertions(this.#replayer);
  }

  get ending(): Ending | undefined {
    return this.#replayer.ending;
  }

  /** Adds what the cluster has recorded since the last call. */
  merge(view: JournalView): void {
    this.#journal.merge(view);
  }

  /** @throws UsageError if the input does not fit its schema. */
  start(inputJson: string): Promise<void> {
    return this.#replayer.start(inputJson);
  }

  /** Lets another run drive it. */
  moveTo(host: ExecutionHost): void {
    this.#replayer.host = host;
  }

  /** Abandons the execution, and returns the results that the function has not received. */
  close(): readonly ResultEvent[] {
    this.#replayer.close();
    return this.#freshResults.splice(0);
  }

  end(ending: Ending): void {
    this.#replayer.end(ending);
  }

  /** The waits whose signals the function has not read. Call it when the function has ended. */
  unreadSignals(): readonly string[] | undefined {
    return this.ending?.kind === 'broken' ? undefined : this.#replayer.unreadSignals.names();
  }

  /** The ids of the patches that the workflow has taken, and that the function has not reached. */
  unreachedPatches(): readonly string[] {
    return this.#replayer.missedMarkers().map(({ name }) => name.slice(name.indexOf(':') + 1));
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
    this.#replayer.isAdvancing = true;
    this.#replayer.slideWindows();
    do await drainMicrotasks();
    while (
      (await this.#replayer.replayNext()) ||
      (await this.#deliverFresh(batch)) ||
      (await this.#deliverSignal(batch))
    );
    this.#replayer.isAdvancing = false;
    const started = this.#replayer.clock.seal();
    if (started !== undefined) batch.add(started);
  }

  /** The names of the steps that the function has requested, in that order. */
  requestedNames(): readonly string[] {
    return this.#replayer.steps().map(({ step }) => step.name);
  }

  /** The recorded steps that have no result yet. */
  openSteps(): readonly Step[] {
    return this.#replayer.unfinished().flatMap(({ step, isBegun }) => (isBegun ? [step] : []));
  }

  /**
   * Returns the final ending, after checking for skipped steps and missing awaits. Call it when the
   * function has ended and no step is running.
   */
  finalEnding(ending: Ending): Ending {
    if (ending.kind === 'broken' || 'isEarly' in ending) return ending;
    const missing = missingStepProblem(this.#replayer.workflow, this.#replayer.unreached());
    if (missing !== undefined)
      return { kind: 'broken', error: new NondeterminismError(this.#replayer.gid, missing) };
    const misuse = this.#replayer.commits.missingAwait();
    if (misuse !== undefined) return { kind: 'broken', error: misuse };
    if (ending.kind === 'failed') return ending;
    // A missing `await` must not let the workflow succeed without one of its steps.
    const unhandled = this.#replayer.unhandled();
    return unhandled.length === 0 ? ending : endingOfError(unhandled[0]);
  }

  /**
   * The function's ending, or the nondeterminism error that it will meet because it skips a step.
   * Call it after `advance`.
   */
  async predictedEnding(): Promise<Ending | undefined> {
    if (this.ending !== undefined) return this.finalEnding(this.ending);
    const change = await this.#checkNewSteps([]);
    return change === undefined
      ? undefined
      : { kind: 'broken', error: new NondeterminismError(this.#replayer.gid, change) };
  }

  /**
   * Returns the step with its result, for its compensation. In a rollback, steps that a deploy has
   * inserted before it never ran, so they resolve with undefined to let the function get there.
   */
  async reach(
    name: string,
  ): Promise<{ readonly step: Step; readonly result: unknown } | undefined> {
    if (this.#journal.isRollingBack) await this.#replayer.skipTo(name, ({ isBegun }) => !isBegun);
    const step = this.#replayer.find(name)?.step;
    const result = this.#journal.results.get(name);
    const hasValue = result?.status === 'succeed' && whyUnrecorded(result.data) === undefined;
    return (
      step && {
        step,
        result: hasValue ? readResult(this.#replayer.workflow, name, result.data) : undefined,
      }
    );
  }

  /** What the journal says of a step: its fingerprint, and whether it has a result. */
  recordOf(name: string): {
    readonly fingerprint: string | undefined;
    readonly hasResult: boolean;
  } {
    return {
      fingerprint: this.#journal.recorded.get(name)?.data,
      hasResult: this.#journal.results.has(name),
    };
  }

  /** Whether a deploy may have added a compensation that is in no checkpoint yet. */
  mayLackCompensation(): boolean {
    return (
      this.#replayer.comparison.added.length > 0 || this.#unreachedWithoutCompensation().length > 0
    );
  }

  /** Whether the function has not ended, and waits for none of its steps. */
  awaitsNoStep(): boolean {
    return this.ending === undefined && this.#replayer.steps().every((one) => one.isDelivered);
  }

  /**
   * In a rollback, returns the error that keeps it from finishing with only the recorded
   * compensations, or undefined.
   */
  async checkCompensations(): Promise<unknown> {
    // Skip any pending step: an inserted one may have begun, but gets no result during a rollback.
    for (const { name } of this.#unreachedWithoutCompensation())
      await this.#replayer.skipTo(name, () => true);
    const { unrecordable, added } = this.#replayer.comparison;
    if (unrecordable !== undefined) return unrecordable;
    const broken = this.ending?.kind === 'broken' ? this.ending : undefined;
    if (broken !== undefined && added.length > 0) return broken.error;
    const unreached = this.#unreachedWithoutCompensation();
    const why = unknownCompensationProblem(this.#replayer.workflow, unreached, broken);
    return why && new NondeterminismError(this.#replayer.gid, why);
  }

  #unreachedWithoutCompensation(): readonly JournalRow[] {
    return this.#replayer.unreached().filter((row) => row.has_compensation === false);
  }

  /**
   * Records a commit before the steps that follow it (commit-points.ts). That is irreversible,
   * so code that does not match the journal records none.
   */
  #recordCommit(batch: Batch): void {
    if (!this.#replayer.commits.hasEvent || this.#journal.isRollingBack || batch.isFull) return;
    if (
      this.#replayer
        .unreached()
        .every(({ name }) => isListedAsChanged(this.#replayer.workflow, name))
    )
      batch.add(this.#replayer.commits.takeEvent());
  }

  /**
   * Comes before the new steps, so that progress is visible before they begin. Broken code may have
   * stopped short of a value that an earlier run has published.
   */
  #recordProgress(batch: Batch): void {
    if (batch.isFull || this.#journal.isRollingBack || this.ending?.kind === 'broken') return;
    const event = this.#replayer.progress.takeEvent();
    if (event !== undefined) batch.add(event);
  }

  /** Delivers a result of this run, and adds it to the batch (EX4). */
  async #deliverFresh(batch: Batch): Promise<boolean> {
    const result = batch.isFull ? undefined : this.#freshResults.shift();
    if (result === undefined) return false;
    this.#record(result, batch);
    await this.#replayer.deliver(result, result);
    return true;
  }

  #record(result: ResultEvent, batch: Batch): void {
    this.#journal.results.set(result.name, result);
    batch.add(result);
  }

  /** Records the new steps, then delivers a signal to one wait. Returns false if there is none. */
  async #deliverSignal(batch: Batch): Promise<boolean> {
    if (!(await this.#beginNewSteps(batch)) || this.ending !== undefined) return false;
    // In the order of their arrival, which decides a race.
    for (const [name, data] of this.#journal.signals) {
      if (batch.isFull || this.#journal.lateSignals.has(name)) return false;
      if (this.#journal.results.has(name)) continue;
      const requested = this.#replayer.find(name);
      const schema = requested?.step.begin.type === 'wait' ? requested.step.schema : undefined;
      if (requested === undefined || schema === undefined) continue;
      const read = (): unknown => readValue(this.#replayer.workflow, `the signal ${name}`, data);
      const checked = await safeValidate(schema, read, [this.#journal.signalTimes.get(name)]);
      const isValid = 'value' in checked;
      // An invalid repeatable signal also ends its wait, so that it does not block the next signal.
      if (isValid || name.includes('#')) {
        const end = isValid
          ? ({ status: 'succeed' } as const)
          : ({ status: 'failed', data: REJECTED_DATA } as const);
        const result: ResultEvent = { type: 'result', name, ...end };
        this.#record(result, batch);
        this.#replayer.noteDelivered(requested, result);
        this.#replayer.resolve(requested, isValid ? checked.value : REJECTED, isValid);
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
    this.#recordProgress(batch);
    while (!batch.isFull && this.ending?.kind !== 'broken') {
      const event = this.#replayer.comparison.added.shift() ?? this.#nextCleanup();
      if (event === undefined) break;
      batch.add(event);
    }
    if (
      this.#journal.isRollingBack ||
      (this.ending !== undefined && this.ending.kind !== 'returned')
    )
      return false;
    const added = this.#replayer.unfinished().filter(({ isBegun }) => !isBegun);
    if (added.length === 0) return true;
    const change = await this.#checkNewSteps(added.map(({ step }) => step));
    if (change !== undefined) {
      this.end({ kind: 'broken', error: new NondeterminismError(this.#replayer.gid, change) });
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
    const { commits } = this.#replayer;
    const error =
      commits.branchBesidePivot(pivot, this.#replayer.steps()) ?? this.#replayer.unhandled()[0];
    if (error !== undefined) this.end(endingOfError(error));
    return error === undefined;
  }

  #nextCleanup(): WorkflowEvent | undefined {
    // A workflow that ends before its first step still gets the cleanups before that step.
    const isTooLate = this.#journal.isRollingBack && this.#journal.recorded.size > 0;
    return isTooLate ? undefined : this.#replayer.newCleanups.shift();
  }

  async #checkNewSteps(added: readonly Step[]): Promise<string | undefined> {
    const { workflow } = this.#replayer;
    const unreached = this.#replayer
      .unreached()
      .filter(({ name }) => !isListedAsChanged(workflow, name));
    if (unreached.length === 0) return undefined;
    const marker = unreached.find(isMarker);
    if (marker !== undefined) return missedPatchMessage(marker);
    const names = added.map(({ name }) => name);
    return (
      newStepProblem(workflow, added, unreached) ??
      (await this.#insertions.problem(names, unreached))
    );
  }
}
