// Two-phase message: a local transaction and the calls that must follow if, and only if, it committed.
//
// Source: docs/internals/protocol.md §10.4, §5.8.

import type { BarrierResult } from '../barrier/rules.ts';
import { Branch } from '../branches/branch.ts';
import {
  abortAfter,
  type Context,
  newTransaction,
  prepareNew,
  type StartOptions,
  submitNew,
  type TransactionSpec,
} from '../context.ts';
import type { CallOptions } from '../coordinator/coordinator.ts';
import { checkFields, checkStep, checkString, checkUrl } from '../core/arguments.ts';
import { currentAttempt, type RequestId } from '../core/attempt.ts';
import {
  CommitUnknownError,
  DtmError,
  FailureError,
  failureIn,
  GidTakenError,
  markOutcomeUnknown,
  messageOf,
  onceWarner,
  RefusedError,
  UsageError,
} from '../core/errors.ts';
import { type Payload, payloadBytes } from '../core/payload.ts';
import { requiresReceipt } from '../defaults.ts';
import type { Prepared } from '../legacy/restarts.ts';
import { declareSchedule, type ScheduleOptions } from '../schedules/declare.ts';
import type { ScheduleHandle } from '../schedules/handle.ts';
import { doAndSubmitWithin } from './branch-message.ts';
import {
  type CheckBackTarget,
  checkBackOnCommit,
  checkBackTarget,
  type QueuedCheckBack,
} from './check-back-target.ts';
import { Draft } from './draft.ts';
import { LocalTransaction } from './local-transaction.ts';
import {
  checkOnCommit,
  ON_COMMIT_OPTIONS,
  type OnCommitOptions,
  onCommit,
  trackedBy,
} from './on-commit.ts';
import { STEP_OPTIONS, type StepOptions, stepOptionsOnWire } from './step-options.ts';
import type { NewTransaction, Step, TransactionRequest } from './transaction.ts';

const warnOnce = onceWarner();

const LOCAL_BRANCH = { branchId: '00', op: 'msg' } as const;
const NO_CHECK_BACK =
  'doAndSubmit without a check-back URL is deprecated. After a crash, an error before the barrier or an outage of the database, the message is delivered at its timeout without a commit';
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

export interface SendOnCommitOptions<Connection> extends OnCommitOptions<Connection> {
  /** The idempotency key of the local transaction. The gid of each attempt begins with it. */
  readonly id: string;
}

/** A two-phase message: calls that are made if, and only if, a local transaction commits. */
export class Msg {
  readonly #context: Context;
  readonly #id: RequestId;
  readonly #spec: Omit<TransactionSpec, 'gid'>;
  readonly #concurrent: boolean;
  readonly #customData: string | undefined;
  readonly #steps: Step[] = [];
  readonly #payloads: Uint8Array[] = [];
  #isPrepared = false;
  #isGidRead = false;
  #prepared: Prepared | undefined;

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
    this.#isGidRead = true;
    return this.#transaction.gid;
  }

  get #transaction(): TransactionSpec {
    return { ...this.#spec, gid: this.#prepared?.gid ?? this.#id.value };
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

  async prepare(queryPrepared: string, options: CallOptions = {}): Promise<void> {
    await this.#prepare(checkBackTarget(queryPrepared).address, options);
    // Only the application sees whether its local transaction fails.
    this.#prepared?.noteRollback(false);
  }

  async #prepare(queryPrepared: string, options: CallOptions): Promise<void> {
    const request = this.#request(queryPrepared);
    const wasPrepared = this.#isPrepared;
    this.#isPrepared = true;
    try {
      if (this.#prepared !== undefined) {
        await this.#context.coordinator.prepare({ ...request, gid: this.gid }, options);
        return;
      }
      // A gid that the application has read may be in its data, so it must not change.
      this.#prepared = await prepareNew(
        this.#context,
        this.#id,
        request,
        options,
        !this.#isGidRead,
      );
    } catch (error) {
      if (error instanceof DtmError && error.outcome === 'none') this.#isPrepared = wasPrepared;
      throw error;
    }
  }

  async submit(options: CallOptions = {}): Promise<void> {
    try {
      if (this.#prepared) await this.#context.coordinator.submit(this.#preparedRequest(), options);
      else await submitNew(this.#context, this.#id, this.#request(), options);
      this.#id.attempt?.rollbacks.delete(this.#id.value);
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
      const checkBack = checkBackOnCommit(options);
      const own: MsgOptions = this.#spec.options;
      if (own.gid !== undefined)
        throw new UsageError('sendOnCommit takes the option id, so its message must have no gid');
      checkString(id, 'id', 'a non-empty string');
      checkOnCommit(own);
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
        content: () => draft.take().#request(checkBack),
        prepare: (gid, content, more) => coordinator.prepare({ ...content, gid }, more),
        submission: (gid, content) => ({ ...content, gid }),
      });
      return result;
    });
  }

  /**
   * Prepares the message and runs `business`, which must commit its local transaction through the
   * branch barrier of the branch that it gets. The message is submitted if that transaction has
   * committed and aborted if not, whatever `business` returns or throws. If that is unclear, a
   * check-back decides: a call to `queryPrepared`, made now or later by the coordinator.
   * In place of that URL, `{ queue, barrier }` has a worker answer the check-back.
   *
   * Resolves if `business` returned and the message is submitted. Without `waitResult`, it also
   * resolves if `business` used no barrier of this client and the check-back gave no result. The
   * coordinator's check-back then decides.
   *
   * @deprecated Use `sendOnCommit`. Here, a failed attempt uses up the gid.
   */
  async doAndSubmit<T>(
    queryPrepared: string | QueuedCheckBack,
    business: (branch: Branch) => Promise<T>,
    options: CallOptions = {},
  ): Promise<T> {
    if (queryPrepared === '') warnOnce(NO_CHECK_BACK);
    const enclosing = currentAttempt();
    const checkBack = checkBackTarget(queryPrepared);
    await this.#prepare(checkBack.address, options);
    try {
      const value = await this.#runAndSubmit(checkBack, business, options);
      enclosing?.onMessageCommit?.();
      return value;
    } catch (error) {
      throw this.#prepared === undefined ? error : await this.#prepared.reportRollback(error);
    }
  }

  /**
   * `doAndSubmit` for a handler or a step. The message commits with the first barrier call that
   * `business` makes with `branch`, so the branch's compensation undoes that call, and a retry of the
   * branch goes on after a failed attempt. The message needs a gid such as `branch.deriveGid(name)`.
   *
   * @deprecated Use `sendOnCommit` with the option `branch`.
   */
  async doAndSubmitWithin<T>(
    branch: Branch,
    queryPrepared: string | QueuedCheckBack,
    business: () => Promise<T>,
    options: CallOptions = {},
  ): Promise<T> {
    const { address, barrier } = checkBackTarget(queryPrepared);
    const { gid } = this.#spec.options as StartOptions;
    if (typeof gid !== 'string' || queryPrepared === '')
      throw new UsageError('doAndSubmitWithin needs a gid and a check-back URL');
    const request = { ...this.#request(address), gid };
    return await branch.calls.start('doAndSubmitWithin', () =>
      doAndSubmitWithin(this.#context, [branch, request, barrier?.name], business, options),
    );
  }

  async #runAndSubmit<T>(
    checkBack: CheckBackTarget,
    business: (branch: Branch) => Promise<T>,
    options: CallOptions,
  ): Promise<T> {
    const { gid, transactionType } = this.#transaction;
    const branch = new Branch({ gid, transactionType, ...LOCAL_BRANCH });
    const local = new LocalTransaction(checkBack.barrier?.name);
    branch.local = local;
    let value: T;
    try {
      const run = () => branch.calls.within(async () => await business(branch));
      value = await this.#context.clock.working(run);
    } catch (error) {
      throw await this.#submitOrAbortAfterError(error, local, checkBack);
    }
    // `unseen`: `business` called no barrier of this client. If there is no check-back URL either,
    // its return is the only evidence of the commit.
    const isOnlyEvidence = local.state === 'unseen' && checkBack.address === '';
    const hasCommitted = isOnlyEvidence || (await this.#hasCommitted(local, checkBack));
    if (hasCommitted === undefined) {
      // Not an error for a sender with its own barrier implementation: only the coordinator has to
      // be able to reach the check-back URL.
      if (local.state === 'unseen' && this.#spec.options.waitResult !== true) return value;
      throw new CommitUnknownError(UNDECIDED);
    }
    if (!hasCommitted) throw await this.#abort(new UsageError(NOT_COMMITTED), local, checkBack);
    try {
      await this.#context.coordinator.submit(this.#preparedRequest(checkBack.address), options);
    } catch (error) {
      throw afterCommit(error);
    }
    return value;
  }

  /**
   * Submits or aborts the message after `business` has thrown, and returns the error to throw.
   * Ignores the caller's abort signal, because the message must follow the local transaction.
   */
  async #submitOrAbortAfterError(
    error: unknown,
    local: LocalTransaction,
    checkBack: CheckBackTarget,
  ): Promise<unknown> {
    // A FailureError thrown without a barrier does not justify an abort: another call with this gid
    // may have committed, and its debit may even be the cause of the error.
    const isFailureWithoutBarrier = local.state === 'unseen' && error instanceof FailureError;
    // Without a check-back URL, abort anyway: the coordinator would deliver the message on timeout.
    if (isFailureWithoutBarrier && checkBack.address === '')
      return await this.#abort(error, local, checkBack);
    const hasCommitted = await this.#hasCommitted(local, checkBack);
    if (hasCommitted === false) return await this.#abort(error, local, checkBack);
    // A barrier that was misused has not committed, and cannot keep the timeout from delivering.
    const isMisuse = local.state === 'unknown' && error instanceof UsageError;
    if (hasCommitted === undefined && isMisuse && checkBack.address === '')
      return markOutcomeUnknown(await this.#abort(error, local, checkBack));
    // The commit is unknown. Such a FailureError is still passed on, so that a sender that cannot
    // reach its check-back URL can report business failures.
    if (hasCommitted === undefined)
      return isFailureWithoutBarrier || failureIn(error) === undefined
        ? markOutcomeUnknown(error)
        : new CommitUnknownError(UNDECIDED, error);
    try {
      await this.#context.coordinator.submit(this.#preparedRequest(checkBack.address));
    } catch (submitError) {
      this.#context.onHiddenError(submitError, `submit of ${this.gid}`);
    }
    return afterCommit(error);
  }

  /** Returns the error to throw. */
  async #abort(
    error: unknown,
    local: LocalTransaction,
    checkBack: CheckBackTarget,
  ): Promise<unknown> {
    const { end, stated } = await abortAfter(this.#context, this.#transaction, messageOf(error));
    const mayBeDelivered =
      stated === 'unknown' ||
      end === 'submitted' ||
      (end === 'unknown' && checkBack.address === '');
    return local.hasOtherCalls || mayBeDelivered ? markOutcomeUnknown(error) : error;
  }

  /** Whether the local transaction has committed, or undefined if unknown. */
  async #hasCommitted(
    local: LocalTransaction,
    checkBack: CheckBackTarget,
  ): Promise<boolean | undefined> {
    if (local.state === 'committed') return true;
    // Without a URL only the barrier can tell, and the timeout would deliver the message.
    const asksBarrier =
      local.state === 'refused' || (local.state === 'unknown' && checkBack.address === '');
    if (!asksBarrier) return await this.#checkBack(checkBack);
    return await local.hasOtherCommitted().catch((error: unknown) => {
      this.#context.onHiddenError(error, `check-back of ${this.gid}`);
      return undefined;
    });
  }

  /** Whether the local transaction has committed, or undefined if unknown. */
  async #checkBack(checkBack: CheckBackTarget): Promise<boolean | undefined> {
    const { coordinator, caller, onHiddenError } = this.#context;
    const { gid, transactionType, options } = this.#transaction;
    try {
      if (checkBack.barrier !== undefined) {
        await checkBack.barrier.queryPrepared(
          new Branch({ gid, transactionType, ...LOCAL_BRANCH }),
        );
        return true;
      }
      await caller.call({
        url: checkBack.address,
        gid,
        transactionType,
        ...LOCAL_BRANCH,
        dtm: coordinator.address,
        method: 'GET',
        headers: options.branchHeaders,
        requireReceipt: requiresReceipt(
          this.#context.rules,
          checkBack.address,
          options.requireReceipt,
        ),
      });
      // Without a URL there was no check-back.
      return checkBack.address === '' ? undefined : true;
    } catch (error) {
      if (error instanceof FailureError) return false;
      onHiddenError(error, `check-back of ${gid}`);
      return undefined;
    }
  }

  #preparedRequest(queryPrepared?: string): TransactionRequest {
    return { ...this.#request(queryPrepared), ...this.#transaction };
  }

  #request(queryPrepared?: string): NewTransaction {
    if (this.#steps.length === 0) throw new UsageError('a message needs at least one step');
    const customData = this.#customData;
    return {
      ...this.#spec,
      steps: this.#steps,
      payloads: this.#payloads,
      concurrent: this.#concurrent,
      ...(queryPrepared === undefined ? {} : { queryPrepared }),
      ...(customData === undefined ? {} : { customData }),
    };
  }
}

/**
 * Converts an error that occurs after the local commit. Error classes that mean "nothing was done"
 * are replaced, because callers would wrongly rely on that.
 */
function afterCommit(error: unknown): unknown {
  const message = `the local transaction has committed, but then: ${messageOf(error)}`;
  if (error instanceof GidTakenError) return new RefusedError(message, 'unknown', { cause: error });
  return markOutcomeUnknown(
    failureIn(error) === undefined ? error : new UsageError(message, error),
  );
}

function deliveryText({ delaySeconds: delay, deliverAt }: MsgOptions): string | undefined {
  if (deliverAt !== undefined) return JSON.stringify({ deliver_at: deliverAt.getTime() });
  return delay === undefined ? undefined : JSON.stringify({ delay });
}
