import { eq, sql } from 'drizzle-orm';
import { int, mysqlTable } from 'drizzle-orm/mysql-core';
import { drizzle as onMysql } from 'drizzle-orm/mysql2';
import { drizzle as onPostgres } from 'drizzle-orm/node-postgres';
import { integer, pgTable } from 'drizzle-orm/pg-core';
import { createPool } from 'mysql2';
import { expectTypeOf } from 'vitest';
import { type Barrier, drizzleBarrier } from '../../../../src/client/index.ts';
import { type Open, type Subject, subject } from './subject.ts';

function postgres(url: string, max: number): Subject {
  const account = pgTable('account', { id: integer().primaryKey(), balance: integer().notNull() });
  const db = onPostgres({ connection: { connectionString: url, max }, schema: { account } });
  type Tx = Parameters<Parameters<typeof db.transaction>[0]>[0];
  expectTypeOf(drizzleBarrier(db)).toEqualTypeOf<Barrier<Tx>>();
  return subject<Tx>({
    barrier: (options) => drizzleBarrier(db, options),
    add: (tx, id, amount) =>
      tx
        .update(account)
        .set({ balance: sql`balance + ${amount}` })
        .where(eq(account.id, id)),
    raw: (tx, text) => tx.execute(text),
    nested: (tx, work) => tx.transaction(work),
    outer: db as unknown as Tx,
    outerTransaction: (work) => db.transaction(work),
    barrierOf: (tx) => drizzleBarrier(tx),
    endings: { rollback: async (tx) => tx.rollback() },
    idioms: {
      async 'a relational query'(tx) {
        const found = await tx.query.account.findFirst({ where: eq(account.id, 1) });
        await tx
          .update(account)
          .set({ balance: found!.balance - 30 })
          .where(eq(account.id, 1));
      },
    },
    close: () => db.$client.end(),
  });
}

function mysql(uri: string, connectionLimit: number): Subject {
  const account = mysqlTable('account', { id: int().primaryKey(), balance: int().notNull() });
  const pool = createPool({ uri, connectionLimit });
  const db = onMysql(pool, { schema: { account }, mode: 'planetscale' });
  type Tx = Parameters<Parameters<typeof db.transaction>[0]>[0];
  expectTypeOf(drizzleBarrier(db)).toEqualTypeOf<Barrier<Tx>>();
  return subject<Tx>({
    barrier: (options) => drizzleBarrier(db, options),
    add: (tx, id, amount) =>
      tx
        .update(account)
        .set({ balance: sql`balance + ${amount}` })
        .where(eq(account.id, id)),
    raw: (tx, text) => tx.execute(text),
    nested: (tx, work) => tx.transaction(work),
    outer: db as unknown as Tx,
    outerTransaction: (work) => db.transaction(work),
    barrierOf: (tx) => drizzleBarrier(tx),
    endings: { rollback: async (tx) => tx.rollback() },
    idioms: {
      async 'an iterator'(tx) {
        const ids: number[] = [];
        for await (const { id } of tx.select().from(account).iterator()) ids.push(id);
        await tx
          .update(account)
          .set({ balance: 70 })
          .where(eq(account.id, Math.min(...ids)));
      },
    },
    close: () => pool.promise().end(),
  });
}

export const openDrizzle: Open = async ({ kind, url }, connections) =>
  (kind === 'postgresql' ? postgres : mysql)(url, connections);
