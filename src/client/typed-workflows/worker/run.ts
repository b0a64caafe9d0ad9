// One run of a typed workflow: from taking the lease until the workflow ends or only waits.
// It executes the steps, and reports to the cluster in checkpoints, which extend the workflow's
// journal and renew the lease. A step is open from when it is recorded until it has a result.
// run-end.ts decides when and how the run ends.
//
// Invariants
//   RU1. A step starts only when the cluster's last response shows it as open, and half of the
//        lease is left. So it is on record with its compensation, and no rollback had begun.
//   RU2. The function gets no result while a checkpoint is in flight, so the cluster's timers and
//        this run's results reach the journal in the order in which the function saw them.
//   RU3. The run ends, suspends or fails the workflow only when none of its attempts is running.
//   RU4. An attempt's outcome survives a rejected checkpoint, or the step would be repeated. The
//        function is replayed into smaller checkpoints, until the offending event is isolated.
//   RU5. The run ends at continue-as-new, which starts the workflow's next generation, even if a
//        late duplicate of its first request has got it that generation's lease. Its function has
//        the old input, and would continue as new a second time.
//   RU6. A pivot that a response shows as due starts even if the run is closing. The cluster takes
//        it for sent from then on, and may never allow a repeat.
//   RU7. The replay before a cancellation starts nothing, and says so in each checkpoint. Otherwise
//        its lease would put a due pivot or keyed step in doubt, and a rollback would send that step.
//        It keeps the lease until the cancellation is sent, because a suspension wakes a worker.
//   RU8. A workflow that began without the mark `defaults` runs only from cluster version 20 on. An
//        earlier leader would not park its calls that lack a receipt, and would repeat them for ever.

import { InvalidRequestError, UsageError } from '../../core/errors.ts';
import type { TransactionRequest } from '../../transactions/transaction.ts';
import { WorkflowNotFoundError } from '../errors.ts';
import { Batch, EVENTS_MAX } from '../replay/batch.ts';
import { Execution } from '../replay/execution.ts';
import type { ExecutionHost } from '../replay/host.ts';
import type { WorkflowWire } from '../wire.ts';
import type { OpenStep, RunView, WorkflowEvent, WorkflowView } from '../wire-types.ts';
import { type AttemptEnd, attempt, needsResult, type Task } from './attempt.ts';
import { OpenSteps } from './open-steps.ts';
import { substituteFor } from './rejected-ends.ts';
import { RunEnd, type RunEndDeps, type RunState } from './run-end.ts';
import type { SuspendedFunctions } from './suspended.ts';
import { actionTask, rollbackTask, type StepTask, withCallTimeout } from './tasks.ts';

export interface RunDeps extends RunEndDeps {
  readonly wire: WorkflowWire;
  readonly suspended: Pick<SuspendedFunctions, 'keep'>;
  readonly id: string;
}

/** The lease duration until the cluster has sent its own. */
const LEASE_MS = 5_000;
const HEARTBEATS_PER_LEASE = 6;
/** A request times out after this fraction of the lease, in time to renew it at another node. */
const ATTEMPTS_PER_LEASE = 4;

const PARKS_ALL_CALLS_VERSION = 20;
const NOT_FINALIZED =
  'this workflow began under earlier rules, and its calls are safe only from cluster version 20 on. Upgrade all nodes, and run "assent upgrade finalize"';

/** See RU8. Only a response with the input has these fields. */
function needsUpgrade({ input, defaults, cluster_version: version = 0 }: RunView): boolean {
  return input !== undefined && defaults === undefined && version < PARKS_ALL_CALLS_VERSION;
}

/** Drives a workflow under one lease: executes its steps, and checkpoints them to the cluster. */
export class Run {
  readonly #deps: RunDeps;
  readonly #end: RunEnd;
  #execution: Execution;
  readonly #halted = new AbortController();
  /** The attempts that have started, until their end is added to a checkpoint. */
  readonly #running = new Map<
    string,
    {
      readonly abort: AbortController;
      readonly isCode: boolean;
      readonly needsResult: boolean;
    }
  >();
  readonly #ended: AttemptEnd[] = [];
  #eventsMax = EVENTS_MAX;
  #open: OpenSteps;
  #view: WorkflowView | undefined;
  #trace: Task['trace'];
  #seq = 0;
  #sentMs = Number.NEGATIVE_INFINITY;
  /** `#sentMs` on the wall clock, which also advances while the machine is suspended. */
  #sentWallMs = 0;
  #respondedMs = 0;
  #sliceEndMs: number | undefined;
  #isClosing = false;
  #isOnlyReplay = false;
  #afterReplay: (() => Promise<unknown>) | undefined;
  #isNotified = false;
  #mustCheckpoint = false;
  #wake: (() => void) | undefined;

  constructor(deps: RunDeps) {
    this.#deps = deps;
    this.#end = new RunEnd(deps);
    this.#execution = this.#newExecution();
    this.#open = new OpenSteps(this.#execution, []);
  }

  /** Creates the workflow with its first steps. Rejects if it is not known to exist. */
  async create(
    request: TransactionRequest,
    input: string,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    try {
      await this.#execution.start(input);
      const { events } = await this.#nextBatch();
      const { ending } = this.#execution;
      if (ending?.kind === 'broken') throw ending.error;
      const first = { run: this.#deps.id, seq: 1, known: 0, events };
      this.#seq = 1;
      this.#noteSent();
      this.#applyResponse(await this.#deps.wire.start(request, first, { signal }));
    } catch (error) {
      this.#execution.close();
      throw error;
    }
  }

  /** Goes on with the function of an earlier run. Only if the lease says `resumed`, and before `resume`. */
  adopt(execution: Execution): void {
    this.#execution = execution;
    execution.moveTo(this.#newHost());
  }

  /** `view`: the response that granted the lease, to a request made at `requestedMs`. */
  async resume(view: WorkflowView, requestedMs: number): Promise<void> {
    this.#noteSent(requestedMs);
    this.#applyResponse(view);
    if (view.run?.resumed !== true) await this.#replay();
  }

  /** Never rejects. Resolves with the cluster's last response. */
  async drive(): Promise<WorkflowView | undefined> {
    try {
      while (this.#view?.run !== undefined && !this.#halted.signal.aborted)
        await this.#runIteration();
    } catch (error) {
      // The lease will expire, and the cluster then calls a worker back to resume the workflow.
      if (!this.#halted.signal.aborted) this.#deps.onError(error);
    } finally {
      this.#abortAttempts();
      const [execution, resumption] = [this.#execution, this.#view?.resumption];
      if (resumption === undefined || execution.ending !== undefined) execution.close();
      else this.#deps.suspended.keep(this.#deps.gid, { execution, ...resumption });
    }
    return this.#view;
  }

  /** Requests a checkpoint, because the cluster has changes for this run. */
  refresh(): void {
    this.#mustCheckpoint = true;
    this.#notify();
  }

  /** Delivers a signal that the cluster has accepted, so that the run need not fetch it. */
  signalled(name: string, data: string): void {
    if (this.#execution.acceptSignal(name, data)) this.#notify();
    else this.refresh();
  }

  /** Starts no further attempt, and suspends when the running ones have ended. */
  close(): void {
    this.#isClosing = true;
    this.#notify();
  }

  /** Records what the code has added, awaits `afterReplay`, and suspends (RU7). */
  onlyReplay(afterReplay: () => Promise<unknown>): void {
    this.#isOnlyReplay = true;
    this.#afterReplay = afterReplay;
    this.close();
  }

  /** Sends nothing more, as after a crash. */
  halt(): void {
    this.#halted.abort();
    this.#execution.close();
    this.#abortAttempts();
    this.#notify();
  }

  #newExecution(): Execution {
    return new Execution(this.#deps.workflow, this.#deps.gid, this.#newHost());
  }

  #newHost(): ExecutionHost {
    const { context, gid } = this.#deps;
    return {
      onLateError: (error) => context.onHiddenError(error, `work that workflow ${gid} left behind`),
      changed: () => this.#notify(),
      isCodeRunning: () => [...this.#running.values()].some(({ isCode }) => isCode),
      wallMs: () => context.clock.wallMs(),
    };
  }

  /** Restarts the function. Call it after a response with the input and the whole journal. */
  async #replay(): Promise<void> {
    if (this.#view?.run !== undefined && needsUpgrade(this.#view.run)) return;
    await this.#execution.start(this.#view?.run?.input ?? '').catch((error: unknown) => {
      this.#execution.end({ kind: 'broken', error });
    });
  }

  async #runIteration(): Promise<void> {
    if (this.#sliceEndMs !== undefined && this.#now() >= this.#sliceEndMs) this.#isClosing = true;
    const { events, defersTimers } = await this.#nextBatch();
    if (this.#halted.signal.aborted) return;
    const isStale = this.#now() - this.#sentMs > this.#leaseMs / 2;
    const timerMs = defersTimers ? undefined : this.#view?.run?.timer_in_ms;
    // An overdue timer must fire first, so checkpoint before starting any step.
    if (events.length > 0 || this.#mustCheckpoint || isStale || timerMs === 0)
      return this.#checkpoint(events, defersTimers);
    if (this.#afterReplay !== undefined) {
      await Promise.allSettled([this.#afterReplay()]);
      this.#afterReplay = undefined;
      return;
    }
    await this.#startAttempts();
    const heartbeatMs = this.#leaseMs / HEARTBEATS_PER_LEASE;
    const waits = [...this.#open.byName.values(), this.#view?.run?.compensation];
    const retryMs = waits.map((open) => open?.retry_in_ms ?? 0).filter((ms) => ms > 0);
    const dueMs = Math.min(
      this.#end.childPollMs(this.#view) ?? heartbeatMs,
      timerMs ?? heartbeatMs,
      heartbeatMs,
      ...retryMs,
    );
    await this.#sleep(this.#respondedMs + dueMs - this.#now());
  }

  /**
   * Collects the next checkpoint's events. `defersTimers` is true if the function may still consume
   * a pending signal, so the cluster must not fire a later timer yet.
   */
  async #nextBatch(): Promise<{
    readonly events: readonly WorkflowEvent[];
    readonly defersTimers: boolean;
  }> {
    const batch = new Batch(this.#eventsMax);
    const hasNewEvents = this.#ended.length > 0;
    while (!batch.isFull) {
      const end = this.#ended.shift();
      if (end === undefined) break;
      this.#running.delete(end.name);
      if (end.type === 'result') this.#execution.accept(end);
      else batch.add(end);
      if (end.type === 'attempt') this.#open.noteFailure(end);
    }
    await this.#execution.advance(batch);
    if (this.#view?.status === 'prepared') this.#open.giveUpOptionalSteps(batch, this.#running);
    if (batch.events.some(({ type }) => type === 'child')) this.#end.noteChildStarted();
    this.#isNotified = this.#ended.length > 0;
    const hasStoppedEarly = batch.isFull || this.#execution.ending?.kind === 'broken';
    const isIdle = this.#running.size === 0 && !batch.isFull;
    const last = isIdle
      ? await this.#end.events(this.#state(), hasNewEvents || batch.events.length > 0)
      : [];
    const defersTimers = hasStoppedEarly && this.#execution.hasPendingSignal();
    const { timeoutMs } = this.#deps.context.caller;
    return {
      events: [...batch.events.map((one) => withCallTimeout(one, timeoutMs)), ...last],
      defersTimers,
    };
  }

  #state(): RunState {
    return {
      execution: this.#execution,
      open: this.#open,
      view: this.#view,
      leaseMs: this.#leaseMs,
      isClosing: this.#isClosing,
      mustKeepLease: this.#afterReplay !== undefined,
      mustStart: (name) => this.#mustStart(name),
    };
  }

  /** See RU6. */
  #mustStart(name: string): boolean {
    return !this.#isOnlyReplay && this.#open.isPivotDue(name);
  }

  /** Starts the steps that the last response shows as open (RU1). */
  async #startAttempts(): Promise<void> {
    const compensation = this.#isClosing ? undefined : this.#view?.run?.compensation;
    if (this.#view?.status !== 'prepared') {
      if (compensation !== undefined && this.#running.size === 0)
        await this.#compensate(compensation);
      return;
    }
    const kind = this.#execution.ending?.kind;
    if (kind === 'failed' || kind === 'broken') return;
    if (compensation !== undefined && !this.#running.has(compensation.name))
      await this.#compensate(compensation);
    this.#startSteps();
  }

  #startSteps(): void {
    for (const step of this.#execution.openSteps()) {
      const { name, work } = step;
      const open = this.#open.byName.get(name);
      if (work === undefined || open?.retry_in_ms !== 0 || this.#running.has(name)) continue;
      if (!this.#open.isExhausted(step) && (!this.#isClosing || this.#mustStart(name)))
        this.#start(actionTask(this.#deps.workflow, step, work, open));
    }
  }

  async #compensate(due: OpenStep): Promise<void> {
    if (due.retry_in_ms > 0) return;
    const reached = await this.#execution.reach(due.name);
    if (reached === undefined || this.#halted.signal.aborted) return;
    const task = rollbackTask(this.#deps.workflow, reached, due);
    if (task !== undefined) this.#start(task);
  }

  #start(task: StepTask): void {
    const { context, gid, sliceMs } = this.#deps;
    if (sliceMs !== undefined) this.#sliceEndMs ??= this.#now() + sliceMs;
    const abort = new AbortController();
    const isCode = task.op === 'action' && typeof task.action === 'function';
    this.#end.noteAttemptStarted();
    this.#running.set(task.name, { abort, isCode, needsResult: needsResult(task) });
    const waitedMs = Math.max(
      this.#now() - this.#sentMs,
      context.clock.wallMs() - this.#sentWallMs,
    );
    const generation = this.#view?.generation;
    const branchId = generation === undefined ? task.name : `${task.name}~${generation}`;
    const ids = { workflow: this.#deps.workflow.name, gid, branchId, trace: this.#trace };
    const record = this.#execution.recordOf(task.name);
    void attempt(context, { ...ids, waitedMs, ...record, ...task }, abort).then((end) => {
      this.#ended.push(end);
      this.#notify();
    });
  }

  #abortAttempts(): void {
    for (const { abort } of this.#running.values()) abort.abort(new Error('the run has ended'));
  }

  async #checkpoint(events: readonly WorkflowEvent[], defersTimers: boolean): Promise<void> {
    try {
      // Reporting zero known journal rows keeps the cluster from firing a timer ahead of a signal.
      this.#applyResponse(
        await this.#send(events, defersTimers ? 0 : (this.#view?.run?.rows ?? 0)),
      );
    } catch (error) {
      const isRejected =
        error instanceof InvalidRequestError && !(error instanceof WorkflowNotFoundError);
      if (!isRejected || events.length === 0) throw error;
      await this.#recover(events, error);
    }
  }

  /**
   * Recovers from a rejected checkpoint (RU4). The function has seen results that are not recorded,
   * so it starts over.
   */
  async #recover(events: readonly WorkflowEvent[], error: InvalidRequestError): Promise<void> {
    // The events that end a run do not count towards the limit.
    const count = Math.min(events.length, this.#eventsMax);
    const isSingleEvent = count === 1;
    const rejected = events.filter((event) => this.#isAttemptEnd(event));
    const kept = isSingleEvent ? rejected.flatMap((end) => substituteFor(end, error)) : rejected;
    this.#eventsMax = isSingleEvent ? EVENTS_MAX : Math.ceil(count / 2);
    this.#ended.unshift(...kept, ...this.#execution.close());
    // What the cluster rejects would be rejected again, so it becomes the workflow's error.
    const isStopped = isSingleEvent && !kept.some(({ type }) => type === 'result');
    if (isStopped && this.#running.size === 0 && this.#ended.length === 0) {
      const last = this.#end.eventsOf(this.#state(), { kind: 'broken', error });
      this.#applyResponse(await this.#send(last, 0));
      return;
    }
    const view = await this.#send([], 0);
    this.#execution = this.#newExecution();
    if (isStopped) this.#execution.end({ kind: 'broken', error });
    this.#applyResponse(view);
    if (view.run !== undefined) await this.#replay();
  }

  /** A wait's result is not an attempt's end, because a replay consumes its signal again. */
  #isAttemptEnd(event: WorkflowEvent): event is AttemptEnd {
    if (event.type === 'result') return this.#open.byName.has(event.name);
    return event.type === 'attempt' || event.type === 'compensated';
  }

  #send(events: readonly WorkflowEvent[], known: number): Promise<WorkflowView> {
    const { wire, gid, id } = this.#deps;
    this.#seq += 1;
    this.#mustCheckpoint = false;
    this.#noteSent();
    const options = {
      signal: this.#halted.signal,
      attemptTimeoutMs: this.#leaseMs / ATTEMPTS_PER_LEASE,
    };
    const generation = this.#view?.generation;
    // With every checkpoint, because a cancellation or a timeout can end the workflow at any time.
    const unread = this.#execution.unreadSignals()?.slice(-EVENTS_MAX);
    const checkpoint = { run: id, seq: this.#seq, known, generation, events, unread };
    const replayOnly = this.#isOnlyReplay || undefined;
    return wire.checkpoint(gid, { ...checkpoint, replay_only: replayOnly }, options);
  }

  #noteSent(atMs = this.#now()): void {
    this.#sentMs = atMs;
    this.#sentWallMs = this.#deps.context.clock.wallMs() - (this.#now() - atMs);
  }

  #applyResponse(view: WorkflowView): void {
    const { run, ...rest } = view;
    const { status, generation } = view;
    // A response about another generation ends this run (RU5).
    const isOutdated = this.#view !== undefined && generation !== this.#view.generation;
    this.#view = isOutdated ? rest : view;
    this.#respondedMs = this.#now();
    if (run === undefined || isOutdated) return;
    this.#open = new OpenSteps(this.#execution, run.open);
    this.#trace ??= run.trace;
    this.#execution.merge(view);
    if (needsUpgrade(run))
      this.#execution.end({ kind: 'broken', error: new UsageError(NOT_FINALIZED) });
    if (status !== 'aborting') return;
    // In a rollback, abort only code steps without an idempotency key. An HTTP call must finish, so
    // that it does not arrive after its compensation. The rollback needs the result of a code step
    // with a key, and of a pivot.
    for (const running of this.#running.values())
      if (running.isCode && !running.needsResult)
        running.abort.abort(new Error('the workflow is being rolled back'));
  }

  /** Waits for a notification. If the time is up first, a checkpoint is due. */
  async #sleep(delayMs: number): Promise<void> {
    if (this.#isNotified) return;
    await new Promise<void>((resolve) => {
      const cancel = this.#deps.context.clock.after(Math.max(1, delayMs), () => this.refresh());
      this.#wake = () => {
        cancel();
        resolve();
      };
    });
    this.#wake = undefined;
  }

  #notify(): void {
    this.#isNotified = true;
    this.#wake?.();
  }

  get #leaseMs(): number {
    return this.#view?.run?.lease_ms ?? LEASE_MS;
  }

  #now(): number {
    return this.#deps.context.clock.nowMs();
  }
}
