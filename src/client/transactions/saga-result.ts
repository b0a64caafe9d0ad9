// Polls a submitted saga until it ends, the caller's `waitMs` has passed, or a query fails.
//
// Invariant: once the saga is accepted, no error claims that the request had no effect.

import type { Context } from '../context.ts';
import type { CallOptions } from '../coordinator/coordinator.ts';
import { pause } from '../core/clock.ts';
import { CancelledError } from '../core/errors.ts';
import { refusalOf, type StepRefusal } from './step-refusal.ts';
import { outcomeOfRollback, type TransactionRecord } from './transaction-record.ts';

export interface RunOptions extends CallOptions {
  /**
   * How long to wait for the saga's end after the cluster has accepted the saga. In a handler, keep
   * this below the request timeout of the handler's own call, which is 3 s by default. Default:
   * 10,000.
   */
  readonly waitMs?: number;
}

export type SagaResult =
  | { readonly status: 'succeeded'; readonly transaction: TransactionRecord }
  /** The saga goes on, and may still succeed. Run it again with the same gid to wait longer. */
  | { readonly status: 'running'; readonly transaction: TransactionRecord | undefined }
  | {
      /**
       * The saga will never succeed.
       *
       * `rolling-back`: compensations are still due. If a fallback needs what they give back, call
       * `run` again until they are done.
       *
       * `rolled-back`: nothing remains, so it is safe to pay in another way.
       *
       * `stopped`: the steps in `transaction.effects` may remain, so do not pay in another way.
       */
      readonly status: 'rolling-back' | 'rolled-back' | 'stopped';
      readonly reason: string;
      /**
       * The response of the service that rejected its step. Undefined if none did, as after a
       * timeout.
       */
      readonly refusal: StepRefusal | undefined;
      readonly transaction: TransactionRecord;
    };

type Query = (options: CallOptions) => Promise<TransactionRecord | undefined>;

export const WAIT_MS = 10_000;
const POLL_MS_MIN = 10;
const POLL_MS_MAX = 1_000;

export async function awaitSaga(
  { clock, onHiddenError }: Context,
  query: Query,
  { waitMs = WAIT_MS, signal }: RunOptions,
  known: TransactionRecord | undefined,
): Promise<SagaResult> {
  const untilMs = clock.nowMs() + waitMs;
  let record = known;
  for (let pauseMs = POLL_MS_MIN; ; pauseMs = Math.min(2 * pauseMs, POLL_MS_MAX)) {
    if (record?.status === 'succeed' || record?.status === 'failed') break;
    await pause(clock, Math.min(pauseMs, Math.max(0, untilMs - clock.nowMs())), signal);
    try {
      record = (await query({ signal })) ?? record;
    } catch (error) {
      if (error instanceof CancelledError)
        throw new CancelledError(error.message, 'unknown', error.cause);
      onHiddenError(error, 'query of a running saga');
      break;
    }
    if (clock.nowMs() >= untilMs) break;
  }
  return resultOf(record);
}

function resultOf(transaction: TransactionRecord | undefined): SagaResult {
  if (transaction?.status === 'succeed') return { status: 'succeeded', transaction };
  if (transaction?.status !== 'aborting' && transaction?.status !== 'failed')
    return { status: 'running', transaction };
  const rollback = transaction.status === 'aborting' ? 'rolling-back' : 'rolled-back';
  return {
    status: outcomeOfRollback(transaction) === 'none' ? rollback : 'stopped',
    reason: transaction.rollbackReason.replace(/ FAILURE$/, ''),
    refusal: refusalOf(transaction),
    transaction,
  };
}
