// One run of a workflow: its steps, executed or replayed, and the commit or rollback that follows.
//
// Invariant: after a mismatch with the record, a failure to record, or a lost lease, a run takes no
// further step and does not finish the workflow, even if its function catches the error.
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
  readonly gid: string;
  /** Hash of the workflow function's source. */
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

  /** @internal */
  async recordStart(branchId: string, step: StepIdentity): Promise<void> {
    await this.#register(branchId, 'business', { kind: 'succeed', data: identityBytes(step) });
  }

  /** @internal */
  addPhase2(phase: Phase2, item: Phase2Item): void {
    this.#items[phase].push(item);
  }

  /**
   * Returns the step's recorded result, or runs `execute` and records it. Only a success or a
   * FailureError is recorded. Any other error ends the run, and the callback resumes it. @internal
   */
  async recorded(
    branchId: string,
    op: StepOp,
    execute: (branch: Branch) => Promise<Uint8Array>,
  ): Promise<Uint8Array> {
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
      // The function must not mistake this for the service's response, and diverge from the record.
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
