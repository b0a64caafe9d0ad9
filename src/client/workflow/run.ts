// One execution of one workflow: the steps that its function takes, recorded or replayed, and the
// second phase that follows. A second execution of the same gid repeats nothing that was recorded.
//
// Invariant: a run that has met a step that differs from the record, could not record one, or has lost its
// lease takes no further step and does not end the workflow, whatever its function does with the error.
//
// Source: docs/protocol.md §10.5.

import { setMaxListeners } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { Branch } from '../branch.ts';
import type { BranchCaller } from '../branch-caller.ts';
import { Calls } from '../calls.ts';
import type { Coordinator } from '../coordinator/coordinator.ts';
import { AnsweredFailure, FailureError, NondeterminismError, UsageError } from '../errors.ts';
import { BranchIds } from '../gid.ts';
import { checkText } from '../given.ts';
import type { Lease } from './lease.ts';
import { type Progress, resultData, type StepOp, type StepResult } from './progress.ts';
import { Replay } from './replay.ts';
import { identityBytes, type StepIdentity } from './step-identity.ts';
import { WorkflowBranch } from './workflow-branch.ts';

export type Phase2 = 'commit' | 'rollback';

/** What OnCommit and OnRollback of a branch do; called until it succeeds once. */
export type Phase2Function = (branch: Branch) => Promise<void>;

interface Phase2Item {
  readonly branchId: string;
  readonly execute: Phase2Function;
  /** Of a local XA transaction: ended whatever became of its action. */
  readonly always: boolean;
}

export interface BranchOptions {
  /** What the step is known by when the workflow is replayed, in place of its URL or its code. */
  readonly name?: string;
}

export interface RunOptions {
  /**
   * Whether a branch whose action failed is rolled back too: for services that cannot tell a failure
   * from an effect whose answer was lost.
   */
  readonly compensateFailedBranch: boolean;
}

export interface RunContext {
  readonly coordinator: Coordinator;
  readonly caller: BranchCaller;
  readonly gid: string;
  /** Of the source of the workflow's function. */
  readonly workflowHash: string;
  readonly progress: Progress;
  readonly lease: Lease;
  readonly options: RunOptions;
  readonly signal: AbortSignal | undefined;
}

function failureBytes(error: FailureError): Uint8Array {
  return error instanceof AnsweredFailure ? error.recorded : Buffer.from(error.message);
}

export class WorkflowRun {
  readonly context: RunContext;
  /**
   * The steps that the function must wait for.
   * @internal
   */
  readonly calls = new Calls();
  readonly #ids = new BranchIds();
  readonly #items: Record<Phase2, Phase2Item[]> = { commit: [], rollback: [] };
  readonly #failedBranches = new Set<string>();
  #phase: 'action' | Phase2 = 'action';
  readonly #replay: Replay;
  #stopped: { readonly error: unknown } | undefined;

  constructor(context: RunContext) {
    this.context = context;
    // Each call that is under way listens to it.
    if (context.signal !== undefined) setMaxListeners(0, context.signal);
    this.#replay = new Replay(context.progress);
  }

  get gid(): string {
    return this.context.gid;
  }

  /** Fires when the caller gives up, or when the run learns that it has lost its lease. */
  get signal(): AbortSignal | undefined {
    return this.context.signal;
  }

  /** Branches must be made in the same order at every execution: their numbers are their names. */
  newBranch({ name }: BranchOptions = {}): WorkflowBranch {
    if (name !== undefined) checkText(name, 'name');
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
   * Compares the step with the record. A new one is recorded before it has any effect, so that the next run
   * knows what it was even if its result is lost. An XA step has no effect until it prepares, and records
   * itself just before that.
   * @internal
   */
  async begin(branchId: string, step: StepIdentity): Promise<void> {
    this.#stopOn(this.#replay.visit(branchId, step) ?? this.#replay.ambiguous(branchId, step));
    const { progress } = this.context;
    if (!progress.hasStarted(branchId)) {
      // Steps that run side by side get the time to reach what is on record.
      if (this.#replay.skipped(branchId, step) !== undefined) await setImmediate();
      this.#stopOn(this.#replay.skipped(branchId, step));
    }
    // The function gave up on this step, or did not get to it, before it asked for the rollback.
    if (progress.phases.has('rollback') && progress.get(branchId, 'action') === undefined) {
      await setImmediate();
      throw new FailureError('the workflow is being rolled back');
    }
    if (!progress.hasStarted(branchId) && step.kind !== 'xa')
      await this.recordStart(branchId, step);
  }

  /** @internal */
  async recordStart(branchId: string, step: StepIdentity): Promise<void> {
    await this.#register(branchId, 'business', { kind: 'succeed', data: identityBytes(step) });
  }

  /** @internal */
  addPhase2(phase: Phase2, item: Phase2Item): void {
    this.#items[phase].push(item);
  }

  /**
   * The recorded result of the step, or that of `execute`, recorded. Only a success and a FailureError
   * of `execute` are recorded; anything else ends the run, and the coordinator has it resumed.
   * @internal
   */
  async recorded(
    branchId: string,
    op: StepOp,
    execute: (branch: Branch) => Promise<Uint8Array>,
  ): Promise<Uint8Array> {
    const known = this.context.progress.get(branchId, op);
    // A failure ends a Promise.all: the steps beside it get the time to reach what is on record.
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
      result = { kind: 'succeed', data: await branch.calls.within(() => execute(branch)) };
    } catch (error) {
      if (!(error instanceof FailureError)) throw error;
      if (op !== 'action') throw new UsageError(`the ${op} of branch ${branchId} failed`, error);
      result = { kind: 'failed', error };
    }
    await this.#register(branchId, op, result);
    return result;
  }

  async #register(branchId: string, op: StepOp, result: StepResult): Promise<void> {
    const { coordinator, gid, lease, signal } = this.context;
    const { kind } = result;
    const payload = kind === 'failed' ? failureBytes(result.error) : result.data;
    const fields = { op, status: kind, ...lease.fields };
    const registration = { gid, transactionType: 'workflow', branchId, payload, fields } as const;
    await coordinator.registerBranch(registration, { signal }).catch((error: unknown) => {
      const explained = lease.explain(error);
      // The function must not take this for an answer of the service, and go another way than the record.
      if (!(error instanceof UsageError)) this.#stopped ??= { error: explained };
      throw explained;
    });
  }

  /** Commits or rolls back every branch, the last one first. */
  async finish(phase: Phase2): Promise<void> {
    this.#stopOn(this.#replay.leftOver(phase));
    this.#phase = phase;
    for (const { branchId, execute, always } of this.#items[phase].toReversed()) {
      const skipped = phase === 'rollback' && !always && this.#failedBranches.has(branchId);
      if (skipped && !this.context.options.compensateFailedBranch) continue;
      await this.recorded(branchId, phase, async (branch) => {
        await execute(branch);
        return new Uint8Array();
      });
    }
  }
}
