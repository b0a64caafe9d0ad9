import { LOCK_WAIT_SECONDS } from '../../../../src/client/barrier/check-back.ts';
import { type Barrier, type Branch, OngoingError } from '../../../../src/client/index.ts';

const ATTEMPTS_MAX = 20;

/**
 * Repeats a check-back as the cluster does, because a slow host may commit after the lock timeout.
 * A check-back that gives up before that timeout still fails.
 */
export async function checkBackWithRetries(
  barrier: Pick<Barrier<unknown>, 'queryPrepared'>,
  branch: Branch,
): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    const startedMs = performance.now();
    try {
      await barrier.queryPrepared(branch);
      return;
    } catch (error) {
      const hasWaited = performance.now() - startedMs >= 1_000 * LOCK_WAIT_SECONDS;
      if (!(error instanceof OngoingError && hasWaited && attempt < ATTEMPTS_MAX)) throw error;
    }
  }
}
