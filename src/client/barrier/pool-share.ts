// Keeps the barrier calls on a pool from taking its last connection. A cluster sends a backlog of
// calls at once. If they held all connections, the application's own requests would queue behind
// them, and a barrier's function that reads through the pool, as a cache does, would wait for ever.

import { currentAttempt } from '../core/attempt.ts';
import { Semaphore } from '../core/semaphore.ts';
import { member } from './orm/hooks.ts';

/** A smaller pool has no connection to spare. */
const POOL_SIZE_MIN = 4;

/** The barriers on one pool share it, as when each tenant or each request has its own barrier. */
const shares = new WeakMap<object, Semaphore>();

/** Runs `transaction` when it may take a connection of the pool, which is one of pg or mysql2. */
export function withinShareOf<T>(pool: unknown, transaction: () => Promise<T>): Promise<T> {
  const size = sizeOf(pool);
  const outer = currentAttempt();
  // A nested call must not wait for the call around it.
  if (size < POOL_SIZE_MIN || (outer?.kind === 'barrier' && !outer.isOver)) return transaction();
  const share = shares.get(pool as object) ?? new Semaphore(size - 1);
  shares.set(pool as object, share);
  return share.run(transaction);
}

/** 0 if it is unknown, or if the pool limits its waits, which a queue in front of it would defeat. */
function sizeOf(pool: unknown): number {
  const mysql = member(pool, 'pool', 'config') ?? member(pool, 'config');
  const options = member(pool, 'options');
  const isLimited =
    Boolean(member(options, 'connectionTimeoutMillis') ?? member(mysql, 'queueLimit')) ||
    member(mysql, 'waitForConnections') === false;
  const size = member(options, 'max') ?? member(mysql, 'connectionLimit');
  return typeof size === 'number' && !isLimited ? size : 0;
}
