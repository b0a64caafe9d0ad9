// The branch barrier in a transaction of Drizzle.

import { UsageError } from '../../core/errors.ts';
import type { Barrier } from '../barrier.ts';
import { ignoreErrorEvents } from '../postgres.ts';
import type { IsolationLevel, OrmAdapter, OrmBarrierOptions, StatementGate } from './adapter.ts';
import { OrmBarrier } from './barrier.ts';
import { affectedRows, member, rowsOf, textOf } from './hooks.ts';

export interface DrizzleDatabase<Transaction> {
  transaction(
    work: (tx: Transaction) => Promise<void>,
    config?: { isolationLevel: IsolationLevel },
  ): Promise<unknown>;
}

interface Connection {
  query(...args: unknown[]): Promise<unknown>;
  execute(...args: unknown[]): Promise<unknown>;
  release(): void;
}

/** Drizzle's session exists for one transaction, but would use its connection for ever. */
function confine(tx: unknown, gate: StatementGate): Connection {
  const session = member(tx, 'session') as { client: Connection };
  const { client } = session;
  session.client = new Proxy(client, {
    get(_, key) {
      if (key === 'release') return () => client.release();
      if (key !== 'query' && key !== 'execute') return Reflect.get(client, key) as unknown;
      return (...args: unknown[]) => gate(textOf(args[0]), () => client[key](...args));
    },
  });
  return client;
}

/** `db` is from `drizzle-orm/node-postgres` or `drizzle-orm/mysql2`, on a pool. */
export function drizzleBarrier<Transaction>(
  db: DrizzleDatabase<Transaction>,
  options: OrmBarrierOptions = {},
): Barrier<Transaction> {
  const pool = member(db, 'session', 'client') as object;
  const isMysql = member(pool, 'getConnection') !== undefined;
  if (!isMysql && member(pool, 'totalCount') === undefined) {
    throw new UsageError(
      'drizzleBarrier takes a database on a pool of pg or mysql2, and no transaction or single connection. For other drivers, use ormBarrier',
    );
  }
  if (!isMysql) ignoreErrorEvents(pool);
  const { isolationLevel } = options;
  const adapter: OrmAdapter<Transaction> = {
    dialect: isMysql ? 'mysql' : 'postgres',
    survivesDisconnect: true,
    transaction: (work, gate) =>
      db.transaction(async (handle) => {
        const connection = confine(handle, gate);
        if (!isMysql) ignoreErrorEvents(connection as object);
        await work({
          handle,
          execute: async (sql) => affectedRows(await connection.query(sql)),
          query: async (sql) => rowsOf(await connection.query(sql)),
        });
      }, isolationLevel && { isolationLevel }),
  };
  return new OrmBarrier(adapter, options, () => pool);
}
