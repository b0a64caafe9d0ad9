// A saga that starts on commit.

import { checkDuration, checkStep } from '../core/arguments.ts';
import { CancelledError, RefusedError } from '../core/errors.ts';
import type { PreparedStart } from './prepared-start.ts';
import { awaitSaga, type RunOptions, type SagaResult, WAIT_MS } from './saga-result.ts';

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
   * is `running`. Throws a `RefusedError` if another transaction has taken the gid first.
   */
  async result(options: RunOptions = {}): Promise<SagaResult> {
    checkStep(options, 'the options of result', { waitMs: true, signal: true });
    checkDuration(options.waitMs, 'waitMs', true);
    const { context } = this.#start;
    const { clock, coordinator, onHiddenError } = context;
    const { signal, waitMs = WAIT_MS } = options;
    const untilMs = clock.nowMs() + waitMs;
    const hasStarted = await this.#start.wait({ signal }, untilMs).catch((error: unknown) => {
      if (error instanceof RefusedError || error instanceof CancelledError) throw error;
      onHiddenError(error, `query of the start of ${this.gid}`);
      return false;
    });
    if (!hasStarted) return { status: 'running', transaction: undefined };
    const rest = { signal, waitMs: Math.max(0, untilMs - clock.nowMs()) };
    return await awaitSaga(context, (more) => coordinator.query(this.gid, more), rest, undefined);
  }
}
