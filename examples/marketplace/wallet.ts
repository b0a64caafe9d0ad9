import { barrierSchema, branchHandler, drizzleBarrier, FailureError } from 'assent/client';
import { and, eq, gte, sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { bigint, pgTable, text } from 'drizzle-orm/pg-core';
import { Amount } from './model.ts';

const wallets = pgTable('wallets', {
  seller: text().primaryKey(),
  cents: bigint({ mode: 'number' }).notNull(),
});

export const db = drizzle(process.env['DATABASE_URL'] ?? 'postgres://localhost/marketplace');
for (const statement of barrierSchema('postgres')) await db.execute(statement);
const barrier = drizzleBarrier(db);
const add = (cents: number) => ({ cents: sql`${wallets.cents} + ${cents}` });

export const wallet = {
  '/credit': branchHandler(Amount, async (branch, amount) => {
    const merge = { target: wallets.seller, set: add(amount.cents) };
    await barrier.call(branch, (tx) => tx.insert(wallets).values(amount).onConflictDoUpdate(merge));
  }),
  '/debit': branchHandler(Amount, async (branch, { seller, cents }) => {
    await barrier.call(branch, async (tx) => {
      const isCovered = and(eq(wallets.seller, seller), gte(wallets.cents, cents));
      const { rowCount } = await tx.update(wallets).set(add(-cents)).where(isCovered);
      if (rowCount === 0) throw new FailureError('insufficient funds');
    });
  }),
};
