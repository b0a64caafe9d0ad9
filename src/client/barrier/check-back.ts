// Bounds the time for which a check-back holds a connection. Its insert waits for the sender's open
// transaction, and the check-backs of one long transaction could take the whole pool.

import { OngoingError } from '../core/errors.ts';
import { hasCode } from './driver-errors.ts';
import type { PlainStatements } from './literals.ts';

export const LOCK_WAIT_SECONDS = 1;
/** Of MySQL and of PostgreSQL. */
const LOCK_TIMEOUT_CODES = ['1205', '55P03'];

export function stillOpenError(cause: unknown): OngoingError {
  return new OngoingError('the local transaction is still open', cause);
}

/** Call it in a transaction. Throws an OngoingError if `insert` waits too long for a lock. */
export async function withShortLockWait<T>(
  table: PlainStatements,
  insert: () => Promise<T>,
): Promise<T> {
  const setWait = (seconds: number) => table.execute(`SET innodb_lock_wait_timeout = ${seconds}`);
  let own: string | undefined;
  if (table.dialect === 'postgres')
    await table.execute(`SET LOCAL lock_timeout = '${LOCK_WAIT_SECONDS}s'`);
  else {
    [own] = await table.select('SELECT @@innodb_lock_wait_timeout');
    await setWait(LOCK_WAIT_SECONDS);
  }
  try {
    return await insert();
  } catch (error) {
    throw hasCode(error, LOCK_TIMEOUT_CODES) ? stillOpenError(error) : error;
  } finally {
    // On MySQL the setting outlasts the transaction.
    if (own !== undefined) await setWait(Number(own));
  }
}
