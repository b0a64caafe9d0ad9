// A saga that starts on commit.

import type { CallOptions } from '../coordinator/coordinator.ts';
import { checkDuration, checkStep } from '../core/arguments.ts';
import { CancelledError, markOutcomeUnknown, RefusedError } from '../core/errors.ts';
import type { PreparedStart } from './prepared-start.ts';
import { awaitSaga, type RunOptions, type SagaResult, WAIT_MS } from './saga-result.ts';
import type { TransactionRecord } from './transaction-record.ts';

export class SagaHandle {
  readonly gid: string;
  readonly #start: PreparedStart;

  /** @internal */
  constructor(start: PreparedStart) {
    this.gid = start.gid;
    this.#start = start;
  }

  /**
   * Waits for the saga's start and for its end, as `saga.run` does. A saga that has not started yet
   * is `running`. Throws a `RefusedError` if another transaction has taken the gid first, or if the
   * cluster has forgotten the saga.
   */
  async result(options: RunOptions = {}): Promise<SagaResult> {
    checkStep(options, 'the options of result', { waitMs: true, signal: true });
    checkDuration(options.waitMs, 'waitMs', true);
    const { context } = this.#start;
    const { clock, coordinator, onHiddenError } = context;
    const { signal, waitMs = WAIT_MS } = options;
    const untilMs = clock.nowMs() + waitMs;
    const known = await this.#started({ signal }, untilMs).catch((error: unknown) => {
      if (error instanceof RefusedError) throw error;
      if (error instanceof CancelledError) throw markOutcomeUnknown(error);
      onHiddenError(error, `query of the start of ${this.gid}`);
    });
    if (!known) return { status: 'running', transaction: undefined };
    const rest = { signal, waitMs: Math.max(0, untilMs - clock.nowMs()) };
    return await awaitSaga(context, (more) => coordinator.query(this.gid, more), rest, known);
  }

  /** Undefined if the saga has not started at `untilMs`. */
  async #started(options: CallOptions, untilMs: number): Promise<TransactionRecord | undefined> {
    if (!(await this.#start.wait(options, untilMs))) return undefined;
    const record = await this.#start.context.coordinator.query(this.gid, options);
    if (record !== undefined) return record;
    throw new RefusedError(
      `the local transaction has committed, but the cluster no longer has the saga ${this.gid}, so its result is not known`,
      'unknown',
    );
  }
}
