// Saga: steps with compensations, sent in one request.
//
// Source: docs/internals/protocol.md §10.4, §5.7; `orders` and `concurrent` travel in custom_data (§1.3).

import { checkFunctionFor } from '../barrier/sqlite.ts';
import {
  type Context,
  newTransaction,
  type StartOptions,
  sendNew,
  type TransactionSpec,
} from '../context.ts';
import type { CallOptions } from '../coordinator/coordinator.ts';
import { HttpCoordinator } from '../coordinator/http-coordinator.ts';
import {
  checkDuration,
  checkFields,
  checkStep,
  checkStepNumbers,
  checkUrl,
} from '../core/arguments.ts';
import { RefusedError, UsageError } from '../core/errors.ts';
import { type Payload, payloadBytes } from '../core/payload.ts';
import type { RequestId } from '../core/request-id.ts';
import { declareSchedule, type ScheduleOptions } from '../schedules/declare.ts';
import type { ScheduleHandle } from '../schedules/handle.ts';
import { Draft } from './draft.ts';
import { checkOnCommit, ON_COMMIT_OPTIONS, type OnCommitOptions, trackedBy } from './on-commit.ts';
import { startOnCommit } from './prepared-start.ts';
import { SagaHandle } from './saga-handle.ts';
import { awaitSaga, type RunOptions, type SagaResult } from './saga-result.ts';
import {
  type ProvenStep,
  type SagaStepOptions,
  STEP_OPTIONS,
  stepOptionsOnWire,
} from './step-options.ts';
import type { Step, TransactionRequest } from './transaction.ts';
import type { TransactionRecord } from './transaction-record.ts';

export type SagaStep = SagaStepOptions &
  ProvenStep & {
    readonly action: string;
    /** Undoes the action. `''`: there is nothing to undo. */
    readonly compensate: string;
    readonly payload?: Payload;
  };

export interface SagaOptions extends StartOptions {
  /** Starts each step as soon as its `runAfter` dependencies have succeeded. */
  readonly concurrent?: boolean;
}

export class Saga {
  readonly #context: Context;
  readonly #transaction: TransactionSpec;
  readonly #id: RequestId;
  readonly #concurrent: boolean;
  readonly #steps: Step[] = [];
  readonly #payloads: Uint8Array[] = [];
  readonly #orders = new Map<number, readonly number[]>();

  constructor(context: Context, options: SagaOptions) {
    this.#context = context;
    [this.#transaction, this.#id] = newTransaction(context, 'saga', options);
    this.#concurrent = options.concurrent ?? false;
  }

  get gid(): string {
    return this.#id.value;
  }

  add(step: SagaStep): this {
    checkStep(step, 'a step of a saga', {
      action: true,
      compensate: true,
      payload: true,
      ...STEP_OPTIONS,
      compensateOutcome: true,
      inputs: true,
      compensateInputs: true,
      pivot: true,
      barrier: true,
      readOnly: true,
      refusedBy: true,
      alreadyUndone: true,
      unlistedErrors: true,
      undoneIf: true,
      follow: true,
      compensateRules: true,
      compensatePayload: true,
      compensateMethod: true,
      compensateEncoding: true,
    });
    const { action, compensate } = step;
    checkUrl(action, 'action');
    checkUrl(compensate, 'compensate', "the URL that undoes the action, or '' for nothing to undo");
    const options = stepOptionsOnWire(step, this.#transaction.options);
    this.#payloads.push(payloadBytes(step));
    this.#steps.push({ action, compensate, ...options });
    return this;
  }

  /** Steps are numbered from 0, in the order in which they were added. */
  runAfter(step: number, predecessors: readonly number[]): this {
    checkStepNumbers(predecessors, 'the predecessors of a step');
    this.#orders.set(step, predecessors);
    return this;
  }

  async submit(options: CallOptions = {}): Promise<void> {
    await sendNew(this.#context, 'submit', [this.#request(), this.#id], options);
  }

  /**
   * Submits the saga, and waits for its end. A rollback, and a saga that is still running, are
   * results and not errors. HTTP only.
   */
  async run(options: RunOptions = {}): Promise<SagaResult> {
    checkStep(options, 'the options of run', { waitMs: true, signal: true });
    checkDuration(options.waitMs, 'waitMs', true);
    const { coordinator } = this.#context;
    if (!(coordinator instanceof HttpCoordinator))
      throw new UsageError('run needs a query, which gRPC lacks: use an HTTP client, or submit');
    const request = this.#request();
    let known: TransactionRecord | undefined;
    try {
      // Submits without waiting, and then polls: a waiting submit that times out cannot distinguish
      // a slow service from a cluster that is down.
      const withoutWait = { ...request, options: { ...request.options, waitResult: false } };
      await sendNew(this.#context, 'submit', [withoutWait, this.#id], { signal: options.signal });
    } catch (error) {
      known = error instanceof RefusedError ? error.transaction : undefined;
      // A refusal is this saga's result only if the stored transaction is rolling back or has
      // failed. With any other status, the gid may belong to another saga.
      if (known?.status !== 'aborting' && known?.status !== 'failed') throw error;
    }
    return await awaitSaga(
      this.#context,
      (queryOptions) => coordinator.query(this.gid, queryOptions),
      options,
      known,
    );
  }

  /**
   * Runs `business` in a database transaction, and starts the saga if, and only if, that commits.
   * Add the steps before this call, or to the saga that `business` gets. A retry with the same gid
   * is always safe: after a commit, it skips `business`. HTTP only.
   *
   * @example
   * ```ts
   * const options = { barrier, queue: 'shop' };
   * const handle = await client.saga({ gid: 'order-7' }).startOnCommit(options, async (db, saga) => {
   *   await db.query('INSERT INTO orders (id) VALUES (7)');
   *   saga.add({ action: 'http://pay/charge', compensate: 'http://pay/refund', payload: { order: 7 } });
   * });
   * const { status } = await handle.result();
   * ```
   */
  startOnCommit<Connection>(
    options: OnCommitOptions<Connection>,
    business: (connection: Connection, saga: Pick<Saga, 'add' | 'runAfter'>) => unknown,
  ): Promise<SagaHandle> {
    return trackedBy(options, async () => {
      checkFields(options, 'the options of startOnCommit', ON_COMMIT_OPTIONS);
      const own: SagaOptions = this.#transaction.options;
      const { gid } = own;
      if (typeof gid !== 'string') throw new UsageError('startOnCommit needs a saga with a gid');
      checkOnCommit(own);
      checkFunctionFor(options.barrier, business);
      const draft = new Draft<Saga>(this, {
        sizeOf: (saga) => saga.#steps.length + saga.#orders.size,
        copy: () => {
          const copy = new Saga(this.#context, own);
          copy.#steps.push(...this.#steps);
          copy.#payloads.push(...this.#payloads);
          for (const [step, after] of this.#orders) copy.#orders.set(step, after);
          return copy;
        },
      });
      const start = await startOnCommit(this.#context, options, {
        id: gid,
        run: (connection) => draft.fill((saga) => business(connection, saga)),
        content: () => draft.take().#request(),
      });
      return new SagaHandle(start);
    });
  }

  /** Declares a schedule that submits this saga at each occurrence, under a gid of its own. */
  async schedule(options: ScheduleOptions): Promise<ScheduleHandle> {
    return await declareSchedule(this.#context, this.#request(), options);
  }

  #request(): TransactionRequest {
    if (this.#steps.length === 0) throw new UsageError('a saga needs at least one step');
    const ordered = this.#concurrent || this.#orders.size > 0;
    const orders = Object.fromEntries(this.#orders);
    return {
      ...this.#transaction,
      steps: this.#steps,
      payloads: this.#payloads,
      concurrent: this.#concurrent,
      ...(ordered ? { customData: JSON.stringify({ concurrent: this.#concurrent, orders }) } : {}),
    };
  }
}
