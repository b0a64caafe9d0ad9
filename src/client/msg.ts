// Two-phase message: a local transaction and the calls that must follow if, and only if, it committed.
//
// Source: docs/protocol.md §10.4, §5.8.

import { checkStep, checkText, checkUrl } from './arguments.ts';
import { Branch } from './branch.ts';
import {
  abortAfter,
  type Context,
  type StartOptions,
  type TransactionSpec,
  transactionSpecOf,
} from './context.ts';
import type { CallOptions } from './coordinator/coordinator.ts';
import {
  afterEffect,
  CommitUnknownError,
  DtmError,
  FailureError,
  failureIn,
  GidTakenError,
  messageOf,
  RefusedError,
  UsageError,
} from './errors.ts';
import { LocalTransaction } from './local-transaction.ts';
import { type Payload, payloadBytes } from './payload.ts';
import { STEP_OPTIONS, type StepOptions, stepOptionsOnWire } from './step-options.ts';
import type { Step, TransactionRequest } from './transaction.ts';

const LOCAL_BRANCH = { branchId: '00', op: 'msg' } as const;
const NOT_COMMITTED =
  'the function returned although its local transaction has not committed, so the message is aborted';
const UNDECIDED =
  'it is not known whether the local transaction has committed. The coordinator will check back';

export interface MsgStep extends StepOptions {
  readonly action: string;
  readonly payload?: Payload;
}

export interface MsgOptions extends StartOptions {
  /** Calls all receivers at once. Not available over gRPC. */
  readonly concurrent?: boolean;
  readonly delaySeconds?: number;
  /** Assent only: not delivered before this time. dtm would deliver it at once. */
  readonly deliverAt?: Date;
}

export class Msg {
  readonly #context: Context;
  readonly #transaction: TransactionSpec;
  readonly #concurrent: boolean;
  readonly #customData: string | undefined;
  readonly #steps: Step[] = [];
  readonly #payloads: Uint8Array[] = [];
  #isPrepared = false;

  constructor(context: Context, options: MsgOptions) {
    this.#context = context;
    this.#transaction = transactionSpecOf('msg', options);
    this.#concurrent = options.concurrent ?? false;
    this.#customData = deliveryText(options);
    if (this.#concurrent && context.coordinator.protocol === 'grpc') {
      throw new UsageError('a concurrent message cannot be expressed over gRPC: use HTTP');
    }
  }

  get gid(): string {
    return this.#transaction.gid;
  }

  add(step: MsgStep): this {
    if (this.#isPrepared)
      throw new UsageError('this message is prepared, so its steps are fixed: add them before');
    checkStep(step, 'a step of a message', { action: true, payload: true, ...STEP_OPTIONS });
    const { action } = step;
    checkUrl(action, 'action');
    const options = stepOptionsOnWire(step, this.#transaction.options);
    this.#payloads.push(payloadBytes(step));
    this.#steps.push({ action, ...options });
    return this;
  }

  /** Sends to the topic's subscribers at the time the message is prepared or submitted. */
  addTopic(topic: string, ...args: readonly [payload?: Payload]): this {
    checkText(topic, 'topic');
    const action = `topic://${topic}`;
    return this.add(args.length === 0 ? { action } : { action, payload: args[0] });
  }

  async prepare(queryPrepared: string, options: CallOptions = {}): Promise<void> {
    checkUrl(queryPrepared, 'queryPrepared');
    const request = this.#request(queryPrepared);
    const wasPrepared = this.#isPrepared;
    this.#isPrepared = true;
    try {
      await this.#context.coordinator.prepare(request, options);
    } catch (error) {
      if (error instanceof DtmError && error.outcome === 'none') this.#isPrepared = wasPrepared;
      throw error;
    }
  }

  async submit(options: CallOptions = {}): Promise<void> {
    try {
      await this.#context.coordinator.submit(this.#request(), options);
    } catch (error) {
      // The check-back may deliver a prepared message. Only a RefusedError proves that it will not.
      throw this.#isPrepared && !(error instanceof RefusedError) ? afterEffect(error) : error;
    }
  }

  /**
   * Prepares, and runs `business`, which must commit under the barrier of the branch that it gets.
   * The message is submitted if that transaction has committed and aborted if not, whatever
   * `business` returns or throws. In doubt `queryPrepared` decides, or the coordinator does later.
   * Resolves if `business` returned and the message is submitted. Without `waitResult`, also if it
   * used no barrier of this client, and the message is left to the coordinator's check-back.
   */
  async doAndSubmit<T>(
    queryPrepared: string,
    business: (branch: Branch) => Promise<T>,
    options: CallOptions = {},
  ): Promise<T> {
    const { gid, transactionType } = this.#transaction;
    const branch = new Branch({ gid, transactionType, ...LOCAL_BRANCH });
    const local = new LocalTransaction();
    branch.local = local;
    await this.prepare(queryPrepared, options);
    let value: T;
    try {
      const run = () => branch.calls.within(async () => await business(branch));
      value = await this.#context.clock.working(run);
    } catch (error) {
      throw await this.#endAfter(error, local, queryPrepared);
    }
    // Without a barrier and a check-back, the sender's return is the only evidence of its commit.
    const isOnlyEvidence = local.state === 'unseen' && queryPrepared === '';
    const hasCommitted = isOnlyEvidence || (await this.#hasCommitted(local, queryPrepared));
    if (hasCommitted === undefined) {
      // With its own barrier, a sender need not reach its check-back. The coordinator must.
      if (local.state === 'unseen' && this.#transaction.options.waitResult !== true) return value;
      throw new CommitUnknownError(UNDECIDED);
    }
    if (!hasCommitted) throw await this.#abort(new UsageError(NOT_COMMITTED), local);
    try {
      await this.#context.coordinator.submit(this.#request(queryPrepared), options);
    } catch (error) {
      throw afterCommit(error);
    }
    return value;
  }

  /**
   * Returns the error to throw. Ignores the caller's signal, because the message must follow the
   * local transaction.
   */
  async #endAfter(
    error: unknown,
    local: LocalTransaction,
    queryPrepared: string,
  ): Promise<unknown> {
    // A refusal without a barrier says nothing about another call with this gid, whose debit may
    // even be its cause.
    const isBareRefusal = local.state === 'unseen' && error instanceof FailureError;
    // But without a check-back URL, the timeout would deliver the message.
    if (isBareRefusal && queryPrepared === '') return await this.#abort(error, local);
    const hasCommitted = await this.#hasCommitted(local, queryPrepared);
    if (hasCommitted === false) return await this.#abort(error, local);
    // A sender that cannot reach its check-back must still be able to report its refusals.
    if (hasCommitted === undefined)
      return isBareRefusal || failureIn(error) === undefined
        ? afterEffect(error)
        : new CommitUnknownError(UNDECIDED, error);
    try {
      await this.#context.coordinator.submit(this.#request(queryPrepared));
    } catch (submitError) {
      this.#context.onHiddenError(submitError, `submit of ${this.gid}`);
    }
    return afterCommit(error);
  }

  /** Returns the error to throw. */
  async #abort(error: unknown, local: LocalTransaction): Promise<unknown> {
    await abortAfter(this.#context, this.#transaction, messageOf(error));
    return local.hasOtherCalls ? afterEffect(error) : error;
  }

  /** Whether the local transaction has committed, or undefined if unknown. */
  async #hasCommitted(
    local: LocalTransaction,
    queryPrepared: string,
  ): Promise<boolean | undefined> {
    if (local.state === 'committed') return true;
    if (local.state !== 'refused') return await this.#checkBack(queryPrepared);
    return await local.hasOtherCommitted().catch((error: unknown) => {
      this.#context.onHiddenError(error, `check-back of ${this.gid}`);
      return undefined;
    });
  }

  /** Whether the local transaction has committed, or undefined if unknown. */
  async #checkBack(queryPrepared: string): Promise<boolean | undefined> {
    const { coordinator, caller, onHiddenError } = this.#context;
    const { gid, transactionType, options } = this.#transaction;
    try {
      await caller.call({
        url: queryPrepared,
        gid,
        transactionType,
        ...LOCAL_BRANCH,
        dtm: coordinator.address,
        method: 'GET',
        headers: options.branchHeaders,
      });
      // Without a URL there was no check-back.
      return queryPrepared === '' ? undefined : true;
    } catch (error) {
      if (error instanceof FailureError) return false;
      onHiddenError(error, `check-back of ${gid}`);
      return undefined;
    }
  }

  #request(queryPrepared?: string): TransactionRequest {
    if (this.#steps.length === 0) throw new UsageError('a message needs at least one step');
    const customData = this.#customData;
    return {
      ...this.#transaction,
      steps: this.#steps,
      payloads: this.#payloads,
      concurrent: this.#concurrent,
      ...(queryPrepared === undefined ? {} : { queryPrepared }),
      ...(customData === undefined ? {} : { customData }),
    };
  }
}

/**
 * Converts an error that follows the local commit. Classes that mean "nothing was done" are
 * replaced, because callers act on them.
 */
function afterCommit(error: unknown): unknown {
  const message = `the local transaction has committed, but then: ${messageOf(error)}`;
  if (error instanceof GidTakenError) return new RefusedError(message, 'unknown', { cause: error });
  return afterEffect(failureIn(error) === undefined ? error : new UsageError(message, error));
}

function deliveryText({ delaySeconds: delay, deliverAt }: MsgOptions): string | undefined {
  if (deliverAt !== undefined) return JSON.stringify({ deliver_at: deliverAt.getTime() });
  return delay === undefined ? undefined : JSON.stringify({ delay });
}
