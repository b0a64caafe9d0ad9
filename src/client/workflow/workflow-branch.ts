// One branch of a workflow: at most one action, one commit and one rollback.
//
// Source: docs/protocol.md §10.5.

import type { Branch } from '../branch.ts';
import { type BranchCall, BranchReply } from '../branch-caller.ts';
import { isHttpUrl } from '../branch-url.ts';
import { FailureError, UsageError } from '../errors.ts';
import { type Payload, payloadBytes } from '../payload.ts';
import type { XaResource } from '../xa/resource.ts';
import type { Phase2Function, WorkflowRun } from './run.ts';
import { callIdentity, codeIdentity, type StepIdentity } from './step-identity.ts';

/** Bytes, a string, or nothing. Encode other values yourself. */
export type StepValue = Uint8Array | string | undefined;

export interface WorkflowCall {
  /** http(s)://… or host:port/package.Service/Method. */
  readonly url: string;
  readonly payload?: Payload;
  /** HTTP only. Default: POST. */
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export function stepBytes(value: StepValue): Uint8Array {
  if (value === undefined) return new Uint8Array();
  if (typeof value === 'string') return Buffer.from(value);
  if ((value as unknown) instanceof Uint8Array) return value;
  throw new UsageError(
    `data and results of a workflow are text or bytes, not ${typeof value}: use JSON.stringify`,
  );
}

type StepRequest = Pick<BranchCall, 'url' | 'method' | 'payload' | 'headers'>;

/**
 * Copies the request now, because the application may mutate it while the step is being recorded.
 */
function requestOf(call: WorkflowCall): StepRequest {
  const { url, method, headers } = call;
  const payload = 'payload' in call ? payloadBytes(call) : undefined;
  return { url, method, payload, headers: headers && { ...headers } };
}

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
      return await this.#do(execute);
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
    return new BranchReply(
      await this.#run.recorded(this.id, 'action', async (branch) =>
        stepBytes(await execute(branch)),
      ),
    );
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
