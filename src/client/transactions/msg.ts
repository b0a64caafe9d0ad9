// Two-phase message: a local transaction and the calls that must follow if, and only if, it committed.
//
// Source: docs/internals/protocol.md §10.4, §5.8.

import type { BarrierResult } from '../barrier/rules.ts';
import { checkFunctionFor } from '../barrier/sqlite.ts';
import {
  type Context,
  newTransaction,
  type StartOptions,
  sendNew,
  type TransactionSpec,
} from '../context.ts';
import type { CallOptions } from '../coordinator/coordinator.ts';
import { checkFields, checkStep, checkString, checkUrl } from '../core/arguments.ts';
import { DtmError, markOutcomeUnknown, RefusedError, UsageError } from '../core/errors.ts';
import { type Payload, payloadBytes } from '../core/payload.ts';
import type { RequestId } from '../core/request-id.ts';
import { declareSchedule, type ScheduleOptions } from '../schedules/declare.ts';
import type { ScheduleHandle } from '../schedules/handle.ts';
import { checkBackAddressOf, type QueuedCheckBack } from './check-back-target.ts';
import { Draft } from './draft.ts';
import {
  checkOnCommit,
  ON_COMMIT_OPTIONS,
  type OnCommitOptions,
  onCommit,
  trackedBy,
} from './on-commit.ts';
import {
  type ProvenStep,
  STEP_OPTIONS,
  type StepOptions,
  stepOptionsOnWire,
} from './step-options.ts';
import {
  type NewTransaction,
  type Step,
  type TransactionRequest,
  withPositionalGid,
} from './transaction.ts';

export type MsgStep = StepOptions &
  ProvenStep & {
    readonly action: string;
    readonly payload?: Payload;
  };

export interface MsgOptions extends StartOptions {
  /** Calls all receivers at once. Not available over gRPC. */
  readonly concurrent?: boolean;
  readonly delaySeconds?: number;
  /** Assent only: not delivered before this time. dtm would deliver it at once. */
  readonly deliverAt?: Date;
}

export interface SendOnCommitOptions<Connection> extends OnCommitOptions<Connection> {
  /** The idempotency key of the local transaction. The gid of each attempt begins with it. */
  readonly id: string;
}

/** A two-phase message: calls that are made if, and only if, a local transaction commits. */
export class Msg {
  readonly #context: Context;
  readonly #id: RequestId;
  readonly #spec: TransactionSpec;
  readonly #concurrent: boolean;
  readonly #customData: string | undefined;
  readonly #steps: Step[] = [];
  readonly #payloads: Uint8Array[] = [];
  /** Whether a prepare may have reached the cluster. */
  #isPrepared = false;
  /** Whether the cluster has accepted a prepare. */
  #isStored = false;

  constructor(context: Context, options: MsgOptions) {
    this.#context = context;
    [this.#spec, this.#id] = newTransaction(context, 'msg', options);
    this.#concurrent = options.concurrent ?? false;
    this.#customData = deliveryText(options);
    if (this.#concurrent && context.coordinator.protocol === 'grpc') {
      throw new UsageError('a concurrent message cannot be expressed over gRPC: use HTTP');
    }
  }

  get gid(): string {
    return this.#id.value;
  }

  add(step: MsgStep): this {
    if (this.#isPrepared)
      throw new UsageError(
        'this message is prepared, so its steps are fixed: add all steps before you prepare it',
      );
    checkStep(step, 'a step of a message', { action: true, payload: true, ...STEP_OPTIONS });
    const { action } = step;
    checkUrl(action, 'action');
    const options = stepOptionsOnWire(step, this.#spec.options);
    this.#payloads.push(payloadBytes(step));
    this.#steps.push({ action, ...options });
    return this;
  }

  /** Sends to the topic's subscribers at the time the message is prepared or submitted. */
  addTopic(topic: string, ...args: readonly [payload?: Payload]): this {
    checkString(topic, 'topic');
    const action = `topic://${topic}`;
    return this.add(args.length === 0 ? { action } : { action, payload: args[0] });
  }

  /**
   * Stores the message without sending it, for a barrier that `sendOnCommit` cannot use, as on
   * Redis. Then commit through the barrier that answers the check-back, and call `submit`. Without
   * a submit, the check-back decides at the timeout. A failed attempt uses up the gid.
   *
   * @example
   * ```ts
   * declare const redis: RedisBarrier;
   * const message = client.msg({ gid: 'order-7' }).add({ action: 'http://shop/ship' });
   * await message.prepare('http://shop/check-back');
   * const local = new Branch({ gid: message.gid, transactionType: 'msg', branchId: '00', op: 'msg' });
   * await redis.adjust(local, 'stock:7', -1);
   * await message.submit();
   * ```
   */
  async prepare(queryPrepared: string | QueuedCheckBack, options: CallOptions = {}): Promise<void> {
    const [content, address] = [this.#request(), checkBackAddressOf(queryPrepared)];
    const wasPrepared = this.#isPrepared;
    this.#isPrepared = true;
    try {
      await this.#send('prepare', { ...content, queryPrepared: await address }, options);
      this.#isStored = true;
    } catch (error) {
      if (error instanceof DtmError && error.outcome === 'none') this.#isPrepared = wasPrepared;
      throw error;
    }
  }

  async submit(options: CallOptions = {}): Promise<void> {
    try {
      await this.#send('submit', this.#request(), options);
    } catch (error) {
      // A prepared message may still be delivered after the coordinator's check-back, so the
      // outcome is unknown. Only a RefusedError proves that it will not be.
      throw this.#isPrepared && !(error instanceof RefusedError)
        ? markOutcomeUnknown(error)
        : error;
    }
  }

  /** Declares a schedule that submits this message at each occurrence, under a gid of its own. */
  async schedule(options: ScheduleOptions): Promise<ScheduleHandle> {
    return await declareSchedule(this.#context, this.#request(), options);
  }

  /**
   * Runs `business` in a database transaction, and sends the message if, and only if, that commits.
   * Add the steps before this call, or to the message that `business` gets.
   *
   * A retry with the same id is always safe. After a failure it runs `business` again, and may send
   * another payload. After a commit it skips `business`, and returns `skipped`.
   */
  sendOnCommit<Connection, T>(
    options: SendOnCommitOptions<Connection>,
    business: (connection: Connection, message: Pick<Msg, 'add' | 'addTopic'>) => T | Promise<T>,
  ): Promise<BarrierResult<T>> {
    return trackedBy(options, async () => {
      checkFields(options, 'the options of sendOnCommit', { ...ON_COMMIT_OPTIONS, id: true });
      const { id } = options;
      const own: MsgOptions = this.#spec.options;
      if (own.gid !== undefined)
        throw new UsageError('sendOnCommit takes the option id, so its message must have no gid');
      checkString(id, 'id', 'a non-empty string');
      checkOnCommit(own);
      checkFunctionFor(options.barrier, business);
      const draft = new Draft<Msg>(this, {
        sizeOf: (message) => message.#steps.length,
        copy: () => {
          const copy = new Msg(this.#context, { ...own, gid: id });
          copy.#steps.push(...this.#steps);
          copy.#payloads.push(...this.#payloads);
          return copy;
        },
      });
      const { coordinator } = this.#context;
      const { result } = await onCommit<Connection, T, NewTransaction>(this.#context, options, {
        kind: 'message',
        id,
        run: (connection) => draft.fill((message) => business(connection, message)),
        content: () => draft.take().#request(),
        prepare: ({ positionalGid, ...message }, content, more) =>
          coordinator.prepare(withPositionalGid({ ...content, ...message }, positionalGid), more),
        submission: ({ gid, queryPrepared }, content) => ({ ...content, gid, queryPrepared }),
      });
      return result;
    });
  }

  async #send(
    change: 'prepare' | 'submit',
    request: TransactionRequest,
    options: CallOptions,
  ): Promise<void> {
    if (this.#isStored) await this.#context.coordinator[change](request, options);
    else await sendNew(this.#context, change, [request, this.#id], options);
  }

  #request(): TransactionRequest {
    if (this.#steps.length === 0) throw new UsageError('a message needs at least one step');
    const customData = this.#customData;
    return {
      ...this.#spec,
      steps: this.#steps,
      payloads: this.#payloads,
      concurrent: this.#concurrent,
      ...(customData === undefined ? {} : { customData }),
    };
  }
}

function deliveryText({ delaySeconds: delay, deliverAt }: MsgOptions): string | undefined {
  if (deliverAt !== undefined) return JSON.stringify({ deliver_at: deliverAt.getTime() });
  return delay === undefined ? undefined : JSON.stringify({ delay });
}
