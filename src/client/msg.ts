// Two-phase message: a local transaction and the calls that must follow if, and only if, it committed.
//
// Source: docs/protocol.md §10.4, §5.8.

import { Branch } from './branch.ts';
import { abortAfter, type Context, type Started, type StartOptions, started } from './context.ts';
import type { CallOptions } from './coordinator/coordinator.ts';
import { FailureError, messageOf, UsageError } from './errors.ts';
import { checkStep, checkText, checkUrl } from './given.ts';
import { type Payload, payloadBytes } from './payload.ts';
import { STEP_OPTIONS, type StepOptions, stepOptionsOnWire } from './step-options.ts';
import type { Step, TransactionRequest } from './transaction.ts';

const LOCAL_BRANCH = { branchId: '00', op: 'msg' } as const;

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
  readonly #transaction: Started;
  readonly #concurrent: boolean;
  readonly #customData: string | undefined;
  readonly #steps: Step[] = [];
  readonly #payloads: Uint8Array[] = [];

  constructor(context: Context, options: MsgOptions) {
    this.#context = context;
    this.#transaction = started('msg', options);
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
    checkStep(step, 'a step of a message', { action: true, payload: true, ...STEP_OPTIONS });
    const { action } = step;
    checkUrl(action, 'action');
    const options = stepOptionsOnWire(step, this.#transaction.options);
    this.#payloads.push(payloadBytes(step));
    this.#steps.push({ action, ...options });
    return this;
  }

  /** Sends to the topic's subscribers at the time the message is prepared or submitted. */
  addTopic(topic: string, ...given: readonly [payload?: Payload]): this {
    checkText(topic, 'topic');
    const action = `topic://${topic}`;
    return this.add(given.length === 0 ? { action } : { action, payload: given[0] });
  }

  async prepare(queryPrepared: string, options: CallOptions = {}): Promise<void> {
    checkUrl(queryPrepared, 'queryPrepared');
    await this.#context.coordinator.prepare(this.#request(queryPrepared), options);
  }

  async submit(options: CallOptions = {}): Promise<void> {
    await this.#context.coordinator.submit(this.#request(), options);
  }

  /**
   * Prepares, runs `business`, and submits. `business` must commit under the barrier of the branch
   * that it gets. A FailureError aborts the message. After any other error, `queryPrepared`
   * decides, or the coordinator does if that fails too. The error is always rethrown. If only the
   * submit fails, the coordinator checks back and delivers.
   */
  async doAndSubmit<T>(
    queryPrepared: string,
    business: (branch: Branch) => Promise<T>,
    options: CallOptions = {},
  ): Promise<T> {
    const { gid, transactionType } = this.#transaction;
    const branch = new Branch({ gid, transactionType, ...LOCAL_BRANCH });
    await this.prepare(queryPrepared, options);
    let value: T;
    try {
      const local = () => branch.calls.within(async () => await business(branch));
      value = await this.#context.clock.working(local);
    } catch (error) {
      await this.#endAfter(error, queryPrepared);
      throw error;
    }
    await this.#context.coordinator.submit(this.#request(queryPrepared), options);
    return value;
  }

  /** Ignores the caller's signal, because the message must follow the local transaction. */
  async #endAfter(error: unknown, queryPrepared: string): Promise<void> {
    const failed = error instanceof FailureError || (await this.#checkBack(queryPrepared));
    if (failed === undefined) return;
    if (failed) return abortAfter(this.#context, this.#transaction, messageOf(error));
    try {
      await this.#context.coordinator.submit(this.#request(queryPrepared));
    } catch (submitError) {
      this.#context.onHiddenError(submitError, `submit of ${this.gid}`);
    }
  }

  /** Whether the local transaction was rolled back, or undefined if unknown. */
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
      return queryPrepared === '' ? undefined : false;
    } catch (error) {
      if (error instanceof FailureError) return true;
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

function deliveryText({ delaySeconds: delay, deliverAt }: MsgOptions): string | undefined {
  if (deliverAt !== undefined) return JSON.stringify({ deliver_at: deliverAt.getTime() });
  return delay === undefined ? undefined : JSON.stringify({ delay });
}
