// Runs typed workflows in this process: it starts them, and resumes them when its queue or a
// callback says so. Any number of workers may serve one queue, or one callback URL.
//
// A run is one execution of a workflow's code, until it ends or suspends (run.ts). It needs the
// workflow's lease, which the cluster grants to one run at a time.

import { branchFromQuery, type QuerySource } from '../../branches/branch.ts';
import { type BranchHttpAnswer, httpAnswerOf } from '../../branches/branch-response.ts';
import { type Context, gidOf } from '../../context.ts';
import type { CallOptions } from '../../coordinator/coordinator.ts';
import { checkFields, checkObject, type FieldsOf, invalidOption } from '../../core/arguments.ts';
import { doubtIfRepeated } from '../../core/attempt.ts';
import { OngoingError, UnavailableError, UsageError } from '../../core/errors.ts';
import type { InputOf } from '../../core/schema.ts';
import { queueAddress } from '../../queues/address.ts';
import type { ScheduleHandle } from '../../schedules/handle.ts';
import { trackedBy } from '../../transactions/on-commit.ts';
import { type Signals, type Workflow, workflowsByName } from '../definition.ts';
import { type Host, type LocalRun, WorkflowHandle } from '../handle.ts';
import { underRules } from '../receipts.ts';
import { scheduleWorkflow, type WorkflowScheduleOptions } from '../schedule.ts';
import { signalWithStart, startSuspended } from '../start.ts';
import {
  checkStartOnCommit,
  type SaveInput,
  type StartOnCommitOptions,
  startWorkflowOnCommit,
} from '../start-on-commit.ts';
import {
  type ChosenGid,
  checkDestination,
  type Destination,
  rootStartRequest,
  type SignalWithStartOptions,
  START_OPTIONS,
  type WorkflowStartOptions,
} from '../start-request.ts';
import { sliceWorkflows } from '../steps/slices.ts';
import { type LeaseRequest, sentJson, WorkflowWire } from '../wire.ts';
import type { WorkflowView } from '../wire-types.ts';
import { Polling, type PollingOptions } from './polling.ts';
import { Run } from './run.ts';
import { isServerless, SLICE_MS, warnOfServerlessHost } from './serverless.ts';
import { type Suspended, SuspendedFunctions } from './suspended.ts';
import { PROBE_WORKFLOW, verifyCallback } from './verify.ts';

export interface WorkerOptions {
  /** The URL at which the cluster reaches `serveCallback`. */
  readonly callback: string;
  /**
   * Earlier callback URLs of this application. A worker resumes only workflows with one of its
   * URLs.
   */
  readonly formerCallbacks?: readonly string[];
  readonly workflows: readonly Workflow[];
  /**
   * For a host that freezes the process after a response: workflows run only inside callbacks.
   * Default: false, with a warning on AWS Lambda, Vercel, Cloud Run and Azure Functions.
   */
  readonly serverless?: boolean;
  /**
   * Whether the first `start` calls `verify`, and throws an `UnavailableError` if that fails.
   * Default: true, unless `serverless`. A start on a queue never calls it.
   */
  readonly verifyCallback?: boolean;
  /** With this many runs in progress, the worker takes no further workflow. Default: 1,000. */
  readonly runsMax?: number;
  /**
   * Receives the error that stopped a run. The workflow is resumed later. Default: the client's
   * `onHiddenError`.
   */
  readonly onError?: (error: unknown, gid: string) => void;
}

/** The options of a worker that polls a queue, and so needs no listening port. */
export interface QueueWorkerOptions
  extends PollingOptions,
    Omit<WorkerOptions, 'callback' | 'workflows'> {
  /** A worker that only answers check-backs has none. */
  readonly workflows?: readonly Workflow[];
  /** Lets the workflows finish that were started with this callback URL. New ones get the queue. */
  readonly callback?: string;
}

type AnyOptions = Partial<QueueWorkerOptions>;

const OPTIONS: FieldsOf<AnyOptions> = {
  queue: true,
  barriers: true,
  log: true,
  callback: true,
  formerCallbacks: true,
  workflows: true,
  serverless: true,
  verifyCallback: true,
  runsMax: true,
  onError: true,
};
const RUNS_MAX = 1_000;
const FORMER_CALLBACKS_MAX = 15;
const NO_CALLBACK = 'this worker has only a queue, and no option callback';

export class Worker {
  readonly #context: Context;
  readonly #options: AnyOptions;
  /** Of the workflows that this worker starts. */
  readonly #destination: Destination;
  readonly #polling: Polling | undefined;
  readonly #wire: WorkflowWire;
  readonly #workflows: ReadonlyMap<string, Workflow>;
  readonly #isServerless: boolean;
  readonly #runs = new Map<Run, Promise<unknown>>();
  /** Each may become a run, whose lease `close` must release. */
  readonly #leaseRequests = new Set<Promise<unknown>>();
  readonly #byGid = new Map<string, Run>();
  readonly #suspended: SuspendedFunctions;
  readonly #host: Host = {
    // A serverless worker sends a signal without taking the lease, because it runs workflows only
    // inside callbacks (serverless.ts).
    resumeBy: (gid, send) =>
      this.#isServerless ? send(undefined).then(() => undefined) : this.#resumeBy(gid, send),
    replay: (gid, cancel, options) => this.#replay(gid, cancel, options),
    liveRun: (gid) => this.#byGid.get(gid),
  };
  #verified: Promise<void> | undefined;
  #state: 'open' | 'closed' | 'halted' = 'open';

  /** @internal */
  constructor(context: Context, options: WorkerOptions | QueueWorkerOptions) {
    checkOptions(options);
    const { callback, queue, workflows = [] }: AnyOptions = options;
    this.#isServerless = isServerless(options.serverless);
    this.#destination =
      queue === undefined ? { callback, serverless: this.#isServerless } : { queue };
    if (options.serverless === undefined) warnOfServerlessHost();
    this.#context = context;
    this.#options = options;
    this.#suspended = new SuspendedFunctions(context.clock);
    if (!context.keepsFunctions) this.#suspended.close();
    this.#wire = new WorkflowWire(context.coordinator);
    this.#workflows = workflowsByName([PROBE_WORKFLOW, ...sliceWorkflows(workflows), ...workflows]);
    if (queue !== undefined)
      this.#polling = this.#poll({ ...options, queue }, workflows.length > 0);
  }

  /**
   * Starts a workflow, and runs it in the background. Resolves when the cluster has stored the
   * workflow, even if the workflow has to wait for its concurrency key. If this worker is
   * serverless or closed, the cluster calls a worker back.
   *
   * A retry with the same gid and input returns the same workflow. The same gid with another input
   * throws a `GidTakenError`.
   *
   * @example
   * ```ts
   * const greet = createWorkflow({ name: 'greet', input: z.string(), run: async (_, name) => `Hi ${name}` });
   * const handle = await worker.start(greet, 'Ada', { gid: 'greet-ada' });
   * console.log(await handle.result());
   * ```
   */
  async start<Input, Result, Declared extends Signals, Progress = unknown>(
    workflow: Workflow<Input, Result, Declared, Progress>,
    input: NoInfer<Input>,
    options: WorkflowStartOptions = {},
  ): Promise<WorkflowHandle<Result, Declared, Progress>> {
    checkFields(options, 'the options of start', START_OPTIONS);
    this.#checkRegistered(workflow);
    const id = gidOf(options.gid);
    const json = sentJson(input, 'the input');
    return await id.send(async (attempt) => {
      const gid = id.value;
      const positionalGid = attempt?.positionalGids.guardFor(gid);
      await this.#verifyOnce();
      return await this.#create(workflow, json, { ...options, gid, positionalGid });
    });
  }

  /**
   * Runs `save` in a database transaction, and starts the workflow if, and only if, that commits.
   * `save` returns the input. A retry with the same gid is always safe: after a commit, it skips
   * `save`. The handle's methods first wait for the start. The barrier must be among the worker's
   * `barriers`, unless there is a `checkBack`.
   *
   * @example
   * ```ts
   * const greet = createWorkflow({ name: 'greet', input: z.string(), run: async (_, name) => `Hi ${name}` });
   * const options = { gid: 'greet-ada', barrier };
   * const handle = await worker.startOnCommit(greet, options, async (db) => {
   *   await db.query("INSERT INTO guest (name) VALUES ('Ada')");
   *   return 'Ada';
   * });
   * ```
   */
  startOnCommit<Connection, Input, Result, Declared extends Signals, Progress = unknown>(
    workflow: Workflow<Input, Result, Declared, Progress>,
    options: StartOnCommitOptions<Connection, NoInfer<Input>>,
    save: SaveInput<NoInfer<Connection>, NoInfer<Input>>,
  ): Promise<WorkflowHandle<Result, Declared, Progress>> {
    return trackedBy(options, async () => {
      checkStartOnCommit(options);
      this.#checkRegistered(workflow);
      if (options.checkBack === undefined) this.#polling?.checkRegistered(options.barrier);
      const remote = { ...options, ...this.#destination };
      return await startWorkflowOnCommit(this.#handleDeps, workflow, remote, save);
    });
  }

  /**
   * Sends a signal to the workflow with this gid, and in the same commit starts that if it does not
   * exist. Otherwise the input is ignored. Throws as `handle.signal` does if the signal comes too late.
   */
  async signalWithStart<
    Input,
    Result,
    Declared extends Signals,
    Progress,
    Name extends keyof Declared & string,
  >(
    workflow: Workflow<Input, Result, Declared, Progress>,
    input: NoInfer<Input>,
    name: Name,
    data: InputOf<Declared[Name]>,
    options: SignalWithStartOptions,
  ): Promise<WorkflowHandle<Result, Declared, Progress>> {
    checkObject(options, 'options');
    this.#checkRegistered(workflow);
    if (this.#state === 'halted')
      doubtIfRepeated(new UnavailableError('this worker has halted', 'none'));
    await this.#verifyOnce().catch(doubtIfRepeated);
    const remote = { ...options, ...this.#destination };
    await signalWithStart(this.#context, workflow, { input, name, data }, remote);
    this.#byGid.get(options.gid)?.refresh();
    return this.handle(workflow, options.gid);
  }

  /**
   * Declares a schedule that starts the workflow at regular times. Every instance may call this at
   * its start, because the same declaration changes nothing, and does not end a pause.
   *
   * @example
   * ```ts
   * const billing = createWorkflow({ name: 'billing', run: async (flow) => flow.scheduledTime });
   * await worker.schedule(billing, undefined, { id: 'billing', cron: '0 3 1 * *', overlap: 'buffer_all' });
   * ```
   */
  async schedule<Input>(
    workflow: Workflow<Input>,
    input: NoInfer<Input>,
    options: WorkflowScheduleOptions,
  ): Promise<ScheduleHandle> {
    this.#checkRegistered(workflow);
    const remote = { ...options, ...this.#destination };
    return await scheduleWorkflow(this.#context, workflow, input, remote);
  }

  /**
   * The handle of an existing workflow. Unlike with the client's handle, a signal resumes it in
   * this process, unless the worker is serverless, full or closed.
   */
  handle<Result, Declared extends Signals, Progress = unknown>(
    workflow: Workflow<unknown, Result, Declared, Progress>,
    gid: string,
  ): WorkflowHandle<Result, Declared, Progress> {
    this.#checkRegistered(workflow);
    return new WorkflowHandle(gid, { ...this.#handleDeps, workflow });
  }

  /**
   * Has the cluster call the callback URL, and throws if the call does not reach a worker. Call
   * this once your server is listening. The check leaves a workflow named `assent.verify`.
   */
  verify(): Promise<void> {
    const { coordinator, clock } = this.#context;
    const { callback } = this.#options;
    if (callback === undefined) return Promise.reject(new UsageError(NO_CALLBACK));
    const probe = async (): Promise<WorkflowHandle> =>
      // The cluster generates the gid, because the credentials may require a gid prefix.
      this.#create(
        PROBE_WORKFLOW,
        '',
        { gid: await coordinator.newGid() },
        { callback, serverless: this.#isServerless },
      );
    const verified = verifyCallback(probe, clock, callback);
    this.#verified = verified;
    verified.catch(() => {
      if (this.#verified === verified) this.#verified = undefined;
    });
    return verified;
  }

  /**
   * Handles the cluster's request to resume a workflow. Responds once the run has begun, or if
   * `serverless` once it has ended. Nothing of the request but the gid is trusted. `query` may be
   * the `url` of a request of node:http, whose type includes undefined.
   */
  async serveCallback(query: QuerySource | undefined): Promise<BranchHttpAnswer> {
    const answer = await this.#answerCallback(query ?? '');
    // Otherwise a balancer of connections would send the cluster's next callbacks here too.
    return this.#state === 'open'
      ? answer
      : { ...answer, headers: { ...answer.headers, connection: 'close' } };
  }

  async #answerCallback(query: QuerySource): Promise<BranchHttpAnswer> {
    try {
      const { callback, formerCallbacks = [] } = this.#options;
      if (callback === undefined) throw new UsageError(NO_CALLBACK);
      const { op: name, gid } = branchFromQuery(query);
      await this.#resume(gid, name, [callback, ...formerCallbacks]);
      return httpAnswerOf();
    } catch (error) {
      return httpAnswerOf(error ?? new Error('rejected without a reason'));
    }
  }

  #poll(options: PollingOptions, hasWorkflows: boolean): Polling {
    const callbacks = [queueAddress(options.queue)];
    const names = [...this.#workflows.keys()].filter((name) => name !== PROBE_WORKFLOW.name);
    return new Polling(this.#context, options, {
      kind: 'workflows',
      names: hasWorkflows ? names : [],
      room: () => this.#room(),
      serve: ({ gid, workflow = '' }) => this.#resume(gid, workflow, callbacks),
    });
  }

  /** Takes the lease of a workflow that has one of `callbacks`. An OngoingError means "later". */
  async #resume(gid: string, name: string, callbacks: readonly string[]): Promise<undefined> {
    if (!this.#workflows.has(name))
      throw new UsageError(`this worker has no workflow named ${name}`);
    let view: WorkflowView | undefined;
    const resumed = await this.#resumeBy(gid, async (lease) => {
      if (lease === undefined) throw new OngoingError('this worker is full or is shutting down');
      const { restartable } = this.#workflows.get(name) ?? {};
      const request = { seq: 0, known: 0, events: [], workflow: name, callbacks, restartable };
      view = await this.#wire.checkpoint(gid, { ...lease, ...request }, {});
      return view;
    });
    if (this.#isServerless) await resumed?.ended;
    const isOver = view?.status === 'succeed' || view?.status === 'failed';
    if (resumed === undefined && !isOver) throw new OngoingError('another run is live');
  }

  #room(): number {
    return (this.#options.runsMax ?? RUNS_MAX) - this.#runs.size - this.#leaseRequests.size;
  }

  /**
   * For a shutdown: lets running attempts end, and hands the workflows to other workers. A later
   * `start` still records its workflow, for another worker to run.
   */
  async close(): Promise<void> {
    if (this.#state === 'open') this.#state = 'closed';
    this.#suspended.close();
    for (const run of this.#runs.keys()) run.close();
    if (this.#polling !== undefined) await this.#polling.close();
    while (this.#runs.size + this.#leaseRequests.size > 0)
      await Promise.allSettled([...this.#runs.values(), ...this.#leaseRequests]);
  }

  /** Stops at once and records nothing more, as a crash does. The leases expire. */
  halt(): void {
    this.#state = 'halted';
    this.#suspended.close();
    this.#polling?.halt();
    for (const run of this.#runs.keys()) run.halt();
  }

  get #handleDeps() {
    return { wire: this.#wire, context: this.#context, host: this.#host };
  }

  async #verifyOnce(): Promise<void> {
    if (this.#polling !== undefined) return;
    // On a serverless host, every new instance would pay for the check.
    if (this.#state === 'open' && (this.#options.verifyCallback ?? !this.#isServerless))
      await (this.#verified ?? this.verify()).catch((error: unknown) => this.#probeFailed(error));
  }

  /** The callback URL may only be down for a moment, so the request was not invalid. */
  #probeFailed(error: unknown): void {
    // In a shutdown, the probe may have reached only this worker.
    if (this.#state !== 'open') return;
    throw error instanceof UsageError ? new UnavailableError(error.message, 'none', error) : error;
  }

  #checkRegistered(workflow: Workflow): void {
    checkObject(workflow, 'a workflow');
    if (this.#workflows.get(workflow.name) !== workflow)
      throw new UsageError(
        `the workflow ${workflow.name} is not among the workflows of this worker. Add it to the option workflows of client.worker()`,
      );
  }

  async #create<Result, Declared extends Signals, Progress = unknown>(
    workflow: Workflow<unknown, Result, Declared, Progress>,
    input: string,
    options: WorkflowStartOptions & ChosenGid,
    destination = this.#destination,
  ): Promise<WorkflowHandle<Result, Declared, Progress>> {
    if (this.#state === 'halted') throw new UnavailableError('this worker has halted', 'none');
    const { gid, signal } = options;
    const remote = { ...options, ...destination };
    if (this.#isServerless || this.#state === 'closed') {
      await startSuspended(this.#wire, this.#context.newRunId(), workflow, input, remote);
      return this.handle(workflow, gid);
    }
    const request = rootStartRequest(workflow, input, remote);
    const run = this.#newRun(workflow, gid, this.#context.newRunId());
    const created = run.create(request, input, signal);
    const ended = this.#drive(gid, run, created);
    await created;
    return new WorkflowHandle(gid, { ...this.#handleDeps, workflow, run: ended });
  }

  /**
   * Replays a workflow before its cancellation, without running a step, to record the commits
   * and compensations that a deploy has added. Never rejects: the cancellation must not depend on it.
   */
  async #replay(
    gid: string,
    cancel: () => Promise<unknown>,
    { signal }: CallOptions,
  ): Promise<void> {
    if (this.#byGid.has(gid)) return;
    const first = { seq: 0, known: 0, events: [], replay_only: true };
    const request = async (lease: LeaseRequest | undefined): Promise<WorkflowView> =>
      lease === undefined
        ? { status: 'prepared' }
        : await this.#wire.checkpoint(gid, { run: lease.run, ...first }, { signal });
    try {
      await (await this.#resumeBy(gid, request, cancel))?.ended;
    } catch (error) {
      this.#context.onHiddenError(error, `replay of workflow ${gid} before its cancellation`);
    }
  }

  async #resumeBy(
    gid: string,
    send: Parameters<Host['resumeBy']>[1],
    afterReplay?: () => Promise<unknown>,
  ): ReturnType<Host['resumeBy']> {
    const hasCapacity = this.#state === 'open' && this.#room() > 0;
    const id = hasCapacity ? this.#context.newRunId() : undefined;
    const requestedMs = this.#context.clock.nowMs();
    // Take the suspended function out of the cache first. Otherwise it could expire during the
    // request, whose response then lacks the journal that a replay needs.
    const kept = this.#suspended.take(gid);
    const request = send(id === undefined ? undefined : { run: id, resumes: kept?.token });
    if (id !== undefined) this.#leaseRequests.add(request);
    let view: WorkflowView | undefined;
    try {
      view = await request;
    } finally {
      this.#leaseRequests.delete(request);
      if (kept !== undefined) this.#giveBackUnlessResumed(gid, kept, view);
    }
    const workflow = this.#workflows.get(view.workflow ?? '');
    if (id === undefined || view.run === undefined || workflow === undefined) return undefined;
    const run = this.#newRun(workflow, gid, id);
    if (view.run.resumed && kept) run.adopt(kept.execution);
    if (afterReplay !== undefined) run.onlyReplay(afterReplay);
    return { ended: this.#drive(gid, run, run.resume(view, requestedMs)) };
  }

  #giveBackUnlessResumed(gid: string, kept: Suspended, view: WorkflowView | undefined): void {
    // A signal need not wake the workflow.
    if (view?.status === 'prepared' && view.run === undefined) this.#suspended.keep(gid, kept);
    else if (view?.run?.resumed !== true) kept.execution.close();
  }

  #newRun(definition: Workflow, gid: string, id: string): Run {
    const { onError: report } = this.#options;
    const context = this.#context;
    const onError = (error: unknown): void =>
      report === undefined
        ? context.onHiddenError(error, `running workflow ${gid}`)
        : report(error, gid);
    const workflow = underRules(definition, context.rules);
    const sliceMs = this.#isServerless ? SLICE_MS : undefined;
    const [wire, suspended] = [this.#wire, this.#suspended];
    const run = new Run({ context, wire, suspended, workflow, gid, id, sliceMs, onError });
    if (this.#state === 'closed') run.close();
    if (this.#state === 'halted') run.halt();
    return run;
  }

  #drive(gid: string, run: Run, begun: Promise<void>): LocalRun {
    const ended = begun
      .then(() => {
        this.#byGid.set(gid, run);
        return run.drive();
      })
      // Ignored here, because `start` throws a creation error to its caller.
      .catch(() => undefined)
      .finally(() => {
        this.#runs.delete(run);
        if (this.#byGid.get(gid) === run) this.#byGid.delete(gid);
        this.#polling?.roomChanged();
      });
    this.#runs.set(run, ended);
    return ended;
  }
}

function checkOptions(options: AnyOptions): void {
  checkFields(options, 'the options of a worker', OPTIONS);
  const { callback, queue, formerCallbacks: former = [], runsMax = RUNS_MAX } = options;
  if (queue !== undefined) checkDestination({ queue, serverless: options.serverless === true });
  if (queue === undefined || callback !== undefined) checkDestination({ callback });
  const isList = Array.isArray(former) && former.every((url) => typeof url === 'string');
  if (!isList || former.length > FORMER_CALLBACKS_MAX)
    throw invalidOption(
      'formerCallbacks',
      `a list of at most ${FORMER_CALLBACKS_MAX} URLs`,
      former,
    );
  if (callback === undefined && former.length > 0)
    throw new UsageError('the option formerCallbacks needs the option callback');
  if (queue === undefined && options.barriers !== undefined)
    throw new UsageError('the option barriers needs the option queue');
  const { workflows = options.barriers && [] } = options;
  if (!Array.isArray(workflows)) throw invalidOption('workflows', 'a list of workflows', workflows);
  if (!(runsMax >= 1)) throw invalidOption('runsMax', 'a number from 1', runsMax);
}
