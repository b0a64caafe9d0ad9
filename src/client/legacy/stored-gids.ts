// `new DtmClient` gives random gids in a handler or a step, where 1.0.0-rc.2 gave them by position.
// A call that is retried across the upgrade keeps those, so that it starts nothing again.

import type { Coordinator } from '../coordinator/coordinator.ts';
import { HttpCoordinator } from '../coordinator/http-coordinator.ts';
import type { Attempt, RequestId } from '../core/attempt.ts';
import {
  CoordinatorError,
  InvalidRequestError,
  markOutcomeUnknown,
  RefusedError,
} from '../core/errors.ts';
import { newGid } from '../core/gid.ts';
import type { TransactionType } from '../transactions/transaction-record.ts';

const NO_SUCH_TYPE = 'lookup' as TransactionType;

const lookups = new WeakMap<Attempt, Promise<boolean>>();

/** No position stays empty (id-sequence.ts DI1), so the first one decides for the whole attempt. */
export function randomUnlessStored(
  attempt: Attempt,
  isFirstStored: () => Promise<boolean>,
  random: RequestId,
  byPosition: RequestId,
): RequestId {
  let chosen: RequestId | undefined;
  const settle = async (): Promise<void> => {
    const lookup = lookups.get(attempt) ?? isFirstStored();
    lookups.set(attempt, lookup);
    try {
      chosen = (await lookup) ? byPosition : random;
    } catch (error) {
      lookups.delete(attempt);
      throw markOutcomeUnknown(error);
    }
  };
  return {
    settle,
    get attempt() {
      return chosen?.attempt;
    },
    get value() {
      if (chosen !== undefined) return chosen.value;
      // Both are read, because a gid by position has another derivation if it is read this early.
      const [value] = [random.value, byPosition.value];
      return value;
    },
    async send(request) {
      if (chosen === undefined) await settle();
      return await (chosen ?? random).send(request);
    },
  };
}

export async function isStored(coordinator: Coordinator, gid: string): Promise<boolean> {
  if (coordinator instanceof HttpCoordinator) return (await coordinator.query(gid)) !== undefined;
  // gRPC has no query. But Assent rejects an abort of another type, and its error tells whether the
  // gid is taken. dtm would abort, so an unused gid first shows which of them this is.
  return (
    (await isReportedUnknown(coordinator, newGid())) && !(await isReportedUnknown(coordinator, gid))
  );
}

/** Always false with dtm, which sends no error code. */
async function isReportedUnknown(coordinator: Coordinator, gid: string): Promise<boolean> {
  try {
    await coordinator.abort({ gid, transactionType: NO_SUCH_TYPE, options: {} });
    return false;
  } catch (error) {
    if (error instanceof InvalidRequestError) return true;
    if (error instanceof RefusedError || error instanceof CoordinatorError) return false;
    throw error;
  }
}
