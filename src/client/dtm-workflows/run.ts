// One run (execution of the function) of a dtm-style workflow: its steps, executed or replayed from
// the coordinator's record of earlier runs, and the commit or rollback that follows (phase 2).
//
// Invariant: after a mismatch with the record, a failure to record, or the loss of its lease on the
// workflow, a run takes no further step and does not finish the workflow, even if its function
// catches the error.
//
// Source: docs/internals/protocol.md §10.5.

import { setMaxListeners } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { Branch } from '../branches/branch.ts';
import { type BranchCall, type BranchCaller, BranchReply } from '../branches/branch-caller.ts';
import { isHttpUrl } from '../branches/branch-url.ts';
import type { Coordinator } from '../coordinator/coordinator.ts';
import { checkString } from '../core/arguments.ts';
import { CallTracker } from '../core/calls.ts';
import type { Clock } from '../core/clock.ts';
import {
  FailureError,
  InvalidRequestError,
  NondeterminismError,
  refusalIn,
  UsageError,
} from '../core/errors.ts';
import { BranchIds } from '../core/gid.ts';
import { type Payload, replayedPayloadBytes } from '../core/payload.ts';
import { unscoped } from '../core/promise-scope.ts';
import type { XaResource } from '../xa/resource.ts';
import type { Lease } from './lease.ts';
import {
  failureBytes,
  IN_DOUBT_SUFFIX,
  type Progress,
  recordOf,
  resultData,
  type StepOp,
  type StepResult,
  type StepValue,
  stepBytes,
  substituteFor,
  whyUnrecorded,
} from './progress.ts';
import { Replay } from './replay.ts';
import { callIdentity, codeIdentity, identityBytes, type StepIdentity } from './step-identity.ts';

export type Phase2 = 'commit' | 'rollback';

/** A branch's commit or rollback handler. It is retried until it succeeds. */
export type Phase2Function = (branch: Branch) => Promise<void>;

interface Phase2Item {
  readonly branchId: string;
  readonly execute: Phase2Function;
  /** For a local XA transaction: runs whatever the outcome of its action. */
  readonly always: boolean;
}

export interface BranchOptions {
  /** Identifies the step on replay, instead of its URL or code. */
  readonly name?: string;
}

export interface RunOptions {
  /**
   * Also roll back a branch whose action failed, for services that can report a failure after an
   * effect.
   */
  readonly compensateFailedBranch: boolean;
}

export interface RunContext {
  readonly coordinator: Coordinator;
  readonly caller: BranchCaller;
  readonly clock: Clock;
  readonly gid: string;
  /** Hash of the workflow function's source. */
  readonly workflowHash: string;
  /** The steps that earlier runs have recorded. */
  readonly progress: Progress;
  readonly lease: Lease;
  readonly options: RunOptions;
  readonly signal: AbortSignal | undefined;
}

/** One execution of a dtm-style workflow's function, which replays the recorded steps. */
export class WorkflowRun {
  readonly context: RunContext;
  /**
   * The steps that the function must wait for.
   * @internal
   */
  readonly calls = new CallTracker();
  readonly #ids = new BranchIds();
  readonly #items: Record<Phase2, Phase2Item[]> = { commit: [], rollback: [] };
  readonly #failedBranches = new Set<string>();
  readonly #begunBranches = new Set<string>();
  #phase: 'action' | Phase2 = 'action';
  readonly #replay: Replay;
  #stopped: { readonly error: unknown } | undefined;

  constructor(context: RunContext) {
    this.context = context;
    // Every call in flight adds a listener.
    if (context.signal !== undefined) setMaxListeners(0, context.signal);
    this.#replay = new Replay(context.progress);
  }

  get gid(): string {
    return this.context.gid;
  }

  /** Fires when the caller cancels, or when the run learns that it has lost its lease. */
  get signal(): AbortSignal | undefined {
    return this.context.signal;
  }

  /** Create branches in the same order on every run, because their ids are sequential. */
  newBranch({ name }: BranchOptions = {}): WorkflowBranch {
    if (name !== undefined) checkString(name, 'name');
    if (this.#phase !== 'action') throw new UsageError('no new branch in the second phase');
    return new WorkflowBranch(this, this.#ids.next(), name);
  }

  /** @internal */
  throwIfStopped(): void {
    if (this.#stopped !== undefined) throw this.#stopped.error;
    this.context.lease.lost.throwIfAborted();
  }

  #stopOn(difference: string | undefined): void {
    if (difference !== undefined) {
      this.#stopped ??= { error: new NondeterminismError(this.gid, difference) };
    }
    this.throwIfStopped();
  }

  /**
   * Compares the step with the record. A new step is recorded before it has any effect, so that the
   * next run can identify it even if its result is lost. An XA step has no effect until it
   * prepares, and records itself just before that. @internal
   */
  async begin(branchId: string, step: StepIdentity): Promise<void> {
    this.#stopOn(this.#replay.visit(branchId, step) ?? this.#replay.ambiguous(branchId, step));
    const { progress } = this.context;
    if (!progress.hasStarted(branchId)) {
      // Give concurrent steps time to reach their recorded branches.
      if (this.#replay.skipped(branchId, step) !== undefined) await setImmediate();
      this.#stopOn(this.#replay.skipped(branchId, step));
    }
    // The function abandoned or never reached this step before the rollback started.
    if (progress.phases.has('rollback') && progress.get(branchId, 'action') === undefined) {
      await setImmediate();
      throw new FailureError('the workflow is being rolled back');
    }
    if (!progress.hasStarted(branchId) && step.kind !== 'xa')
      await this.recordStart(branchId, step);
  }

  /** Records that the step has started, under the op `business`, which is not a call. @internal */
  async recordStart(branchId: string, step: StepIdentity): Promise<void> {
    await this.#register(branchId, 'business', { kind: 'succeed', data: identityBytes(step) });
  }

  /** @internal */
  addPhase2(phase: Phase2, item: Phase2Item): void {
    this.#items[phase].push(item);
  }

  /**
   * Returns the step's recorded result, or runs `execute` and records it. Only a success or a
   * FailureError is recorded. Any other error ends the run, and the coordinator later calls the
   * application back to resume the workflow. @internal
   */
  async recorded(
    branchId: string,
    op: StepOp,
    execute: (branch: Branch) => Promise<Uint8Array>,
  ): Promise<Uint8Array> {
    if (op === 'action') this.#begunBranches.add(branchId);
    const known = this.context.progress.get(branchId, op);
    // A failure rejects a Promise.all, so let concurrent steps reach their recorded branches first.
    if (known?.kind === 'failed') await setImmediate();
    const result = known ?? (await this.#execute(branchId, op, execute));
    if (result.kind === 'failed' && op === 'action') this.#failedBranches.add(branchId);
    return resultData(result);
  }

  async #execute(
    branchId: string,
    op: StepOp,
    execute: (branch: Branch) => Promise<Uint8Array>,
  ): Promise<StepResult> {
    const { gid } = this.context;
    const branch = new Branch({ gid, transactionType: 'workflow', branchId, op });
    await this.context.lease.confirm(this.signal);
    this.throwIfStopped();
    let result: StepResult;
    try {
      // `unscoped`, because a pool or queue that this code starts outlives the workflow, so its
      // promises must not count as the workflow's.
      const attempt = () => branch.attempt('step', () => execute(branch));
      const run = () => unscoped(() => branch.calls.within(attempt));
      result = { kind: 'succeed', data: await this.context.clock.working(run) };
    } catch (thrown) {
      const error = refusalIn(thrown);
      if (error === undefined) throw thrown;
      if (op !== 'action') throw new UsageError(`the ${op} of branch ${branchId} failed`, error);
      result = { kind: 'failed', error };
    }
    const { progress } = this.context;
    if (result.kind === 'failed' && progress.hasStarted(branchId)) {
      progress.inDoubt.add(branchId);
      await this.#register(branchId + IN_DOUBT_SUFFIX, 'business', {
        kind: 'succeed',
        data: new Uint8Array(),
      });
    }
    return await this.#register(branchId, op, result);
  }

  /**
   * Records a result at the coordinator, and returns what was recorded. If the coordinator rejects
   * an action's result, for example as too large, a short substitute is recorded instead.
   */
  async #register(
    branchId: string,
    op: StepOp,
    result: StepResult,
    isSubstitute = false,
  ): Promise<StepResult> {
    const { coordinator, gid, lease, signal } = this.context;
    const { kind } = result;
    const payload = kind === 'failed' ? failureBytes(result.error) : result.data;
    const fields = { op, status: kind, ...lease.fields };
    const registration = { gid, transactionType: 'workflow', branchId, payload, fields } as const;
    try {
      await coordinator.registerBranch(registration, { signal });
      return result;
    } catch (error) {
      const explained = lease.explain(error);
      const isRejected =
        explained instanceof UsageError || explained instanceof InvalidRequestError;
      if (isRejected && op === 'action' && !isSubstitute)
        return await this.#register(branchId, op, substituteFor(result, explained), true);
      // Stops the run, so that the function cannot mistake this error for the service's response,
      // and diverge from the record.
      if (!(error instanceof UsageError)) this.#stopped ??= { error: explained };
      throw explained;
    }
  }

  /**
   * Runs the commit or rollback handlers, the last registered first. A rollback skips a branch
   * whose action failed, unless it is XA or in doubt, or `compensateFailedBranch` is set.
   */
  async finish(phase: Phase2): Promise<void> {
    this.#stopOn(this.#replay.mismatchAtEnd(phase));
    this.#phase = phase;
    const { progress, options } = this.context;
    const hasFailed = ({ branchId, always }: Phase2Item): boolean =>
      !always && this.#failedBranches.has(branchId);
    // Branches whose retry failed while an earlier attempt may still reach the service. They are
    // rolled back even on commit, because only that keeps the late attempt from taking effect.
    const inDoubt = this.#items.rollback.filter(
      (item) => hasFailed(item) && progress.inDoubt.has(item.branchId),
    );
    if (phase === 'rollback') {
      const isUndone = (item: Phase2Item): boolean =>
        options.compensateFailedBranch || !hasFailed(item) || inDoubt.includes(item);
      await this.#runPhase2('rollback', this.#items.rollback.filter(isUndone));
      return;
    }
    await this.#runPhase2('rollback', inDoubt);
    const shouldCommit = ({ branchId }: Phase2Item): boolean =>
      !inDoubt.some((item) => item.branchId === branchId);
    await this.#runPhase2('commit', this.#items.commit.filter(shouldCommit));
  }

  /** @internal */
  hasUncompensatedStep(): boolean {
    const isUndone = (id: string): boolean =>
      this.#failedBranches.has(id) || this.#items.rollback.some(({ branchId }) => branchId === id);
    const begun = [...this.#begunBranches, ...this.context.progress.started.keys()];
    return !begun.every(isUndone);
  }

  async #runPhase2(phase: Phase2, items: readonly Phase2Item[]): Promise<void> {
    for (const { branchId, execute } of items.toReversed()) {
      await this.recorded(branchId, phase, async (branch) => {
        await this.context.clock.working(async () => await execute(branch), branch);
        return new Uint8Array();
      });
    }
  }
}

export interface WorkflowCall {
  /** http(s)://… or host:port/package.Service/Method. */
  readonly url: string;
  readonly payload?: Payload;
  /** HTTP only. Default: POST. */
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

type StepRequest = Pick<BranchCall, 'url' | 'method' | 'payload' | 'headers'>;

/**
 * Copies the request now, because the application may mutate it while the step is being recorded.
 */
function requestOf(call: WorkflowCall): StepRequest {
  const { url, method, headers } = call;
  const payload = 'payload' in call ? replayedPayloadBytes(call.payload) : undefined;
  return { url, method, payload, headers: headers && { ...headers } };
}

/** One branch of a workflow: at most one action, one commit and one rollback. */
export class WorkflowBranch {
  readonly id: string;
  readonly #run: WorkflowRun;
  readonly #name: string | undefined;
  readonly #used = new Set<string>();

  constructor(run: WorkflowRun, id: string, name?: string) {
    this.#name = name;
    this.#run = run;
    this.id = id;
  }

  onCommit(execute: Phase2Function): this {
    this.#once('onCommit');
    this.#run.addPhase2('commit', { branchId: this.id, execute, always: false });
    return this;
  }

  onRollback(execute: Phase2Function): this {
    this.#once('onRollback');
    this.#run.addPhase2('rollback', { branchId: this.id, execute, always: false });
    return this;
  }

  /** Runs `execute` unless its result is recorded. A FailureError is recorded too. */
  do(execute: (branch: Branch) => Promise<StepValue>): Promise<BranchReply> {
    return this.#step(async () => {
      await this.#begin(codeIdentity('do', this.#name, execute, this.#run.context.workflowHash));
      const { clock } = this.#run.context;
      return await this.#do((branch) => clock.working(async () => await execute(branch), branch));
    });
  }

  /** Calls a service unless its response is recorded. 409 and ABORTED throw a FailureError. */
  call(call: WorkflowCall): Promise<BranchReply> {
    return this.#step(async () => {
      const request = requestOf(call);
      await this.#begin(callIdentity(this.#name, request));
      return await this.#do(async (branch) => (await this.#send(request, branch)).bytes);
    });
  }

  /** Calls a service from a commit or rollback handler, which is recorded as a whole. */
  callInPhase2(branch: Branch, call: WorkflowCall): Promise<BranchReply> {
    return branch.calls.start(
      `the call of ${call.url}`,
      async () => await this.#send(requestOf(call), branch),
    );
  }

  /**
   * A local transaction that is prepared now, and committed or rolled back with the workflow. If a
   * run crashes before the step's result is recorded, the branch fails on replay.
   */
  doXa<Connection>(
    resource: XaResource<Connection>,
    execute: (connection: Connection) => Promise<StepValue>,
  ): Promise<BranchReply> {
    return this.#step(() => this.#doXa(resource, execute));
  }

  #step(run: () => Promise<BranchReply>): Promise<BranchReply> {
    return this.#run.calls.start(`the step of branch ${this.id}`, run);
  }

  async #begin(step: StepIdentity): Promise<void> {
    this.#once('action');
    await this.#run.begin(this.id, step);
  }

  async #do(execute: (branch: Branch) => Promise<StepValue>): Promise<BranchReply> {
    const data = await this.#run.recorded(this.id, 'action', async (branch) =>
      recordOf(await execute(branch)),
    );
    const reason = whyUnrecorded(data);
    if (reason !== undefined) {
      throw new UsageError(
        `the step of branch ${this.id} has run, and is not repeated, but ${reason}`,
      );
    }
    return new BranchReply(data);
  }

  async #doXa<Connection>(
    resource: XaResource<Connection>,
    execute: (connection: Connection) => Promise<StepValue>,
  ): Promise<BranchReply> {
    this.#once('onCommit');
    this.#once('onRollback');
    let hasSucceeded = false;
    // The function may continue after this step has failed. Anything it prepared is then rolled
    // back.
    const end = (decision: 'commit' | 'rollback') => (branch: Branch) =>
      resource.finish(branch, hasSucceeded ? decision : 'rollback');
    this.#run.addPhase2('commit', { branchId: this.id, execute: end('commit'), always: true });
    this.#run.addPhase2('rollback', { branchId: this.id, execute: end('rollback'), always: true });
    const step = codeIdentity('xa', this.#name, execute, this.#run.context.workflowHash);
    await this.#begin(step);
    const { progress } = this.#run.context;
    const begun = progress.get(this.id, 'business') !== undefined;
    if (begun && progress.get(this.id, 'action') === undefined) {
      throw new FailureError('a run ended while it prepared: the branch is rolled back');
    }
    const reply = await this.#do((branch) =>
      resource.prepare(branch, async (connection) => {
        const data = stepBytes(await execute(connection));
        await this.#run.recordStart(this.id, step);
        return data;
      }),
    );
    hasSucceeded = true;
    return reply;
  }

  async #send(call: StepRequest, branch: Branch): Promise<BranchReply> {
    const { caller, coordinator, signal } = this.#run.context;
    const { url, method, payload, headers } = call;
    const request: BranchCall = {
      url,
      gid: branch.gid,
      transactionType: branch.transactionType,
      branchId: branch.branchId,
      op: branch.op,
      dtm: isHttpUrl(url) ? undefined : coordinator.address,
      method,
      payload,
      headers,
      signal,
      reading: 'status',
    };
    return await caller.call(request);
  }

  #once(what: string): void {
    if (this.#used.has(what)) throw new UsageError(`branch ${this.id} has its ${what} already`);
    this.#used.add(what);
  }
}
