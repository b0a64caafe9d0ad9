// The registry of dtm-style (untyped) workflows. They are registered by name at startup, executed
// by the application, and resumed by the coordinator's callback. A run is one execution of a
// workflow's function.
//
// Source: docs/internals/protocol.md §10.5, §5.10, §3.5 (the callback over gRPC).

import { randomUUID } from 'node:crypto';
import {
  branchFromMetadata,
  branchFromQuery,
  type MetadataSource,
  type QuerySource,
} from '../branches/branch.ts';
import { type BranchHttpAnswer, grpcStatusOf, httpAnswerOf } from '../branches/branch-response.ts';
import { type Context, remainsOfRollback } from '../context.ts';
import type { CallOptions, WorkflowRecord } from '../coordinator/coordinator.ts';
import { parseWorkflowData } from '../coordinator/grpc-messages.ts';
import { HttpCoordinator } from '../coordinator/http-coordinator.ts';
import { jsonOf } from '../coordinator/http-response.ts';
import { gidTaken } from '../coordinator/refusal.ts';
import { checkString } from '../core/arguments.ts';
import { asAttempt, doubtIfRepeated } from '../core/attempt.ts';
import { pause } from '../core/clock.ts';
import {
  CancelledError,
  DtmError,
  FailureError,
  failureIn,
  failureText,
  GidTakenError,
  markOutcomeUnknown,
  messageOf,
  OngoingError,
  RefusedError,
  type Remains,
  UsageError,
  withOutcome,
} from '../core/errors.ts';
import { PromiseScope } from '../core/promise-scope.ts';
import { isUint8Array } from '../core/realms.ts';
import {
  checkGid,
  type TransactionOptions,
  type TransactionRequest,
} from '../transactions/transaction.ts';
import { hasStepWithoutRollback } from '../transactions/transaction-record.ts';
import { Lease } from './lease.ts';
import { Progress, type StepValue, stepBytes } from './progress.ts';
import { WorkflowRun } from './run.ts';
import { sourceHash } from './step-identity.ts';
import { callbackProblem, PROBE } from './verify.ts';

/** Must be deterministic: the same data and results lead to the same steps in the same order. */
export type WorkflowFunction = (run: WorkflowRun, data: Uint8Array) => Promise<StepValue>;

export interface WorkflowEngineOptions {
  /** The callback address: a URL, or `host:port` of the application's gRPC server. */
  readonly callback: string;
}

export interface WorkflowOptions {
  /**
   * Whether a rollback also compensates the step that failed. Default: false, as in dtm's Go
   * client.
   */
  readonly compensateFailedBranch?: boolean;
  readonly transaction?: TransactionOptions;
}

interface RegisteredWorkflow {
  readonly execute: WorkflowFunction;
  readonly options: WorkflowOptions;
}

const EXECUTE_METHOD = '/workflow.Workflow/Execute';
/** The reasons of the failures that the cluster decides, without running any rollback. */
const NOT_ROLLED_BACK = /^(force stopped by |Expired: no callback URL)/;
const NO_DATA = new Uint8Array();
/** How long `execute` waits for another run of its gid, and its polling interval. */
const WAIT_MS_MAX = 600_000;
const POLL_MS_MIN = 20;
const POLL_MS_MAX = 1_000;

export class WorkflowEngine {
  readonly #context: Context;
  readonly #queryPrepared: string;
  readonly #workflows = new Map<string, RegisteredWorkflow>();
  /**
   * The gids running in this engine: the only mutual exclusion if the coordinator has no leases.
   */
  readonly #running = new Set<string>();

  constructor(context: Context, { callback }: WorkflowEngineOptions) {
    checkString(callback, 'callback', 'the URL at which the coordinator resumes workflows');
    this.#context = context;
    const grpc = context.coordinator.protocol === 'grpc';
    this.#queryPrepared = grpc && !callback.includes('/') ? callback + EXECUTE_METHOD : callback;
    this.register(PROBE.name, async () => NO_DATA, PROBE.options);
  }

  register(name: string, execute: WorkflowFunction, options: WorkflowOptions = {}): this {
    if (this.#workflows.has(name)) throw new UsageError(`workflow "${name}" is registered already`);
    this.#workflows.set(name, { execute, options });
    return this;
  }

  /**
   * Starts or resumes the workflow, or returns its recorded result. Waits up to ten minutes while
   * another run of the gid is live, and then throws an OngoingError. Throws a FailureError after a
   * rollback or a forced stop. After any other error, the coordinator's callback resumes the
   * workflow, if it was created.
   */
  async execute(
    name: string,
    gid: string,
    data?: StepValue,
    options: CallOptions = {},
  ): Promise<Uint8Array> {
    const bytes = data === undefined ? undefined : stepBytes(data);
    const { clock } = this.#context;
    const deadlineMs = clock.nowMs() + WAIT_MS_MAX;
    const { signal } = options;
    let hasWaited = false;
    for (let pauseMs = POLL_MS_MIN; ; pauseMs = Math.min(2 * pauseMs, POLL_MS_MAX)) {
      const result = await this.#runIfFree(name, gid, bytes, options).catch((error: unknown) => {
        // The other run may have effects, so a failed poll reports its outcome as unknown.
        if (hasWaited && !(error instanceof FailureError)) throw markOutcomeUnknown(error);
        return doubtIfRepeated(error);
      });
      if (result !== undefined) return result;
      hasWaited = true;
      if (clock.nowMs() >= deadlineMs) throw busy(gid);
      await pause(clock, pauseMs, signal);
      if (signal?.aborted === true) {
        throw new CancelledError('cancelled by the caller', 'unknown', signal.reason);
      }
    }
  }

  /**
   * Has the coordinator call the callback, and throws a UsageError if that does not reach an
   * engine. Call it at startup, once the application listens.
   */
  async verify(): Promise<void> {
    const { coordinator, onHiddenError } = this.#context;
    // The gid comes from the coordinator, so that it has any prefix that the credentials require.
    const gid = await coordinator.newGid();
    const probe = this.#request(PROBE.name, gid, PROBE.data, PROBE.options);
    const problem = await callbackProblem(this.#context, probe).finally(() =>
      // Finishes the probe workflow. Otherwise a wrong URL would be called for ever.
      this.#runIfFree(PROBE.name, gid, PROBE.data, {}).catch((error: unknown) => {
        onHiddenError(error, `ending ${gid}, which checked the callback`);
      }),
    );
    if (problem === undefined) return;
    const callback = this.#queryPrepared.replace(/\?.*/s, '');
    throw new UsageError(`the coordinator cannot resume workflows at ${callback}: ${problem}`);
  }

  /**
   * Serves the coordinator's callback over HTTP. If `body` is anything but the request's bytes, as
   * behind a body parser, the workflow's input is fetched from the coordinator.
   */
  async serveCallback(query: QuerySource, body?: unknown): Promise<BranchHttpAnswer> {
    try {
      const { op, gid } = branchFromQuery(query);
      await this.#resume(op, gid, isUint8Array(body) ? body : await this.#inputOf(gid));
      return httpAnswerOf();
    } catch (error) {
      return httpAnswerOf(error ?? new Error('rejected without a reason'));
    }
  }

  /**
   * The service to add to the application's gRPC server: `server.addService(definition, handlers)`.
   */
  grpcService() {
    const bytes = (value: Buffer): Buffer => value;
    return {
      definition: {
        Execute: {
          path: EXECUTE_METHOD,
          requestStream: false,
          responseStream: false,
          requestSerialize: bytes,
          requestDeserialize: bytes,
          responseSerialize: bytes,
          responseDeserialize: bytes,
        },
      } as const,
      handlers: {
        Execute: (
          call: { readonly metadata: MetadataSource; readonly request: Buffer },
          callback: (error: { code: number; details: string } | null, reply?: Buffer) => void,
        ): void => {
          this.#resumeByGrpc(call.metadata, call.request).then(
            () => callback(null, Buffer.alloc(0)),
            (error: unknown) => callback(grpcStatusOf(error)),
          );
        },
      },
    };
  }

  async #resumeByGrpc(metadata: MetadataSource, message: Uint8Array): Promise<void> {
    const { op, gid } = branchFromMetadata(metadata);
    const data = await parseWorkflowData(message);
    await this.#resume(op, gid, data);
  }

  async #inputOf(gid: string): Promise<Uint8Array> {
    const { coordinator } = this.#context;
    if (!(coordinator instanceof HttpCoordinator)) {
      throw new UsageError('with a gRPC client, the callback needs the unparsed body');
    }
    // Queries first, because prepareWorkflow would create a missing workflow. The input still comes
    // from prepareWorkflow, because a query may redact it.
    if ((await coordinator.query(gid))?.transactionType !== 'workflow') {
      throw new UsageError(`the coordinator has no workflow ${gid}`);
    }
    const request = { gid, transactionType: 'workflow', options: {} } as const;
    const { customData, status } = await coordinator.prepareWorkflow(request, {});
    const data = nameAndData(customData)?.[1];
    if (data !== undefined) return Buffer.from(data, 'base64');
    throw new UsageError(`the coordinator has no input of workflow ${gid}, which is ${status}`);
  }

  /** A callback does not wait for another run, because the coordinator retries it. */
  async #resume(name: string, gid: string, data: Uint8Array): Promise<void> {
    const result = await this.#runIfFree(name, gid, data.length === 0 ? undefined : data, {}).catch(
      (error: unknown) => {
        // The coordinator asks only whether the workflow has ended, and not what remains of it.
        throw error instanceof FailureError ? new FailureError(error.message) : error;
      },
    );
    if (result === undefined) throw busy(gid);
  }

  /** Returns undefined if another run is live. */
  async #runIfFree(
    name: string,
    gid: string,
    data: Uint8Array | undefined,
    options: CallOptions,
  ): Promise<Uint8Array | undefined> {
    const workflow = this.#workflows.get(name);
    if (workflow === undefined) throw new UsageError(`workflow "${name}" is not registered`);
    const request = this.#request(name, checkGid(gid), data, workflow.options);
    if (this.#running.has(gid)) return undefined;
    this.#running.add(gid);
    try {
      const run = () => this.#runIfLeased(workflow, request, data ?? NO_DATA, options);
      return await this.#context.clock.working(run);
    } finally {
      this.#running.delete(gid);
    }
  }

  async #runIfLeased(
    workflow: RegisteredWorkflow,
    request: TransactionRequest,
    data: Uint8Array,
    options: CallOptions,
  ): Promise<Uint8Array | undefined> {
    const { coordinator, caller, clock } = this.#context;
    const runId = randomUUID();
    const requestedAtMs = clock.nowMs();
    const leaseRequest = { ...request, requestExtra: { run: runId } };
    const record = await coordinator
      .prepareWorkflow(leaseRequest, options)
      .catch((error: unknown) => {
        // This request is rejected only if the gid has other content.
        if (!(error instanceof RefusedError)) throw error;
        const message = `gid ${request.gid} belongs to another transaction, and nothing of this call was done (${error.message})`;
        throw new GidTakenError(message, { cause: error });
      });
    const granted = record.lease?.run === runId ? record.lease : undefined;
    const lease = new Lease(this.#context, request, granted, requestedAtMs);
    let isOwn = false;
    try {
      checkIsOwn(request, record);
      isOwn = true;
      if (record.status === 'succeed') return record.result;
      if (record.status === 'failed') {
        const remains = await this.#remains(
          request,
          record,
          hasStepWithoutRollback(record.progresses),
        );
        throw withOutcome(new FailureError(record.rollbackReason), remains);
      }
      if (record.lease !== undefined && granted === undefined) return undefined;
      const { signal } = options;
      const run = new WorkflowRun({
        coordinator,
        caller,
        clock,
        gid: request.gid,
        workflowHash: sourceHash(workflow.execute),
        progress: new Progress(record.progresses),
        lease,
        options: { compensateFailedBranch: workflow.options.compensateFailedBranch ?? false },
        signal: signal === undefined ? lease.lost : AbortSignal.any([signal, lease.lost]),
      });
      return await this.#runToEnd(run, workflow, request, data);
    } catch (error) {
      if (lease.lost.aborted) throw lease.lost.reason;
      // Unless it was rolled back or is another transaction, the workflow exists and is resumed.
      const isOutcomeKnown =
        error instanceof FailureError || (error instanceof GidTakenError && !isOwn);
      throw isOutcomeKnown ? error : markOutcomeUnknown(error);
    } finally {
      await lease.release();
    }
  }

  async #runToEnd(
    run: WorkflowRun,
    workflow: RegisteredWorkflow,
    request: TransactionRequest,
    data: Uint8Array,
  ): Promise<Uint8Array> {
    const promises = new PromiseScope((error) =>
      this.#context.onHiddenError(error, `work that workflow ${request.gid} left behind`),
    );
    let result: Uint8Array;
    try {
      const execute = (): Promise<StepValue> =>
        asAttempt(
          [request.gid, 'workflow'],
          () => promises.run(async () => await workflow.execute(run, data)),
          'workflow',
        );
      result = stepBytes(await run.calls.within(execute));
      this.#checkAwaited(promises, request.gid);
    } catch (thrown) {
      promises.close();
      run.throwIfStopped();
      const error = failureIn(thrown);
      if (error === undefined) throw thrown;
      await run.finish('rollback');
      const end = { reason: failureText(error), result: NO_DATA };
      const ended = await this.#submit(request, 'failed', end, run);
      throw withOutcome(error, await this.#remains(request, ended, run.hasUncompensatedStep()));
    }
    promises.close();
    await run.finish('commit');
    return (await this.#submit(request, 'succeed', { reason: '', result }, run)).result;
  }

  #remains(
    request: TransactionRequest,
    { outcome, rollbackReason }: Pick<WorkflowRecord, 'outcome' | 'rollbackReason'>,
    hasUncompensatedStep: boolean,
  ): Promise<Remains> {
    const left = hasUncompensatedStep ? 'uncompensated' : 'none';
    const own = NOT_ROLLED_BACK.test(rollbackReason) ? 'unknown' : left;
    return remainsOfRollback(this.#context, request, outcome, own);
  }

  /**
   * Throws if a step failed without being awaited. Other unhandled rejections are only reported,
   * because they may come from work that has nothing to do with the steps.
   */
  #checkAwaited(promises: PromiseScope, gid: string): void {
    for (const error of promises.unhandled()) {
      const message = `the function returned although a part of it had failed: ${messageOf(error)}`;
      if (error instanceof DtmError || failureIn(error) !== undefined)
        throw new UsageError(`an \`await\` is missing: ${message}`, error);
      this.#context.onHiddenError(error, `running workflow ${gid}`);
    }
  }

  /** Returns the recorded result, which is another run's if that finished first. */
  async #submit(
    request: TransactionRequest,
    status: 'succeed' | 'failed',
    end: { readonly reason: string; readonly result: Uint8Array },
    { context: { lease, signal } }: WorkflowRun,
  ): Promise<Pick<WorkflowRecord, 'result' | 'outcome' | 'rollbackReason'>> {
    const { coordinator } = this.#context;
    const result = Buffer.from(end.result).toString('base64');
    const requestExtra = { status, rollback_reason: end.reason, result, ...lease.fields };
    // A heartbeat that arrives after the end would be refused, and look like a lost lease.
    lease.stopHeartbeats();
    try {
      const outcome = await coordinator.submit({ ...request, requestExtra }, { signal });
      lease.ended();
      return { result: end.result, outcome, rollbackReason: end.reason };
    } catch (error) {
      if (!(error instanceof DtmError) || error.code === 'CANCELLED') throw error;
      // dtm rejects the retry after a lost response, so the stored record decides.
      const stored = await coordinator.prepareWorkflow(request, { signal }).catch(() => undefined);
      if (stored?.status !== status) throw lease.explain(error);
      lease.ended();
      return stored;
    }
  }

  #request(
    name: string,
    gid: string,
    data: Uint8Array | undefined,
    { transaction = {} }: WorkflowOptions,
  ): TransactionRequest {
    const encoded = data === undefined ? null : Buffer.from(data).toString('base64');
    return {
      gid,
      transactionType: 'workflow',
      options: transaction,
      queryPrepared: this.#queryPrepared,
      // Same key order as dtm's Go client, so that both produce the same string.
      customData: JSON.stringify({ data: encoded, name }),
    };
  }
}

function busy(gid: string): OngoingError {
  return new OngoingError(`another run of workflow ${gid} is live`);
}

/** The name and input in `customData`. Missing and empty input are equal. */
function nameAndData(customData: string): readonly [string, string] | undefined {
  const fields = jsonOf(customData);
  const name = fields?.['name'];
  const data = fields?.['data'] ?? '';
  return typeof name === 'string' && typeof data === 'string' ? [name, data] : undefined;
}

/** The coordinator may return another transaction with this gid, whose result must not be used. */
function checkIsOwn({ gid, customData = '' }: TransactionRequest, record: WorkflowRecord): void {
  const { transactionType } = record;
  if (transactionType !== '' && transactionType !== 'workflow') throw gidTaken(gid, record, 'type');
  const requested = nameAndData(customData);
  const recorded = nameAndData(record.customData);
  if (requested === undefined || recorded === undefined) return;
  if (recorded[0] !== requested[0]) throw gidTaken(gid, record, 'name');
  if (recorded[1] !== requested[1]) throw gidTaken(gid, record, 'data');
}
