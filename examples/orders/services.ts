// The stock and payment services. In a real system they would be other programs, with their own databases.

// excerpt: services
import { branchHandler, FailureError, postgresBarrier } from 'assent/client';
import type pg from 'pg';
import { Order, Payment } from './model.ts';

export function services(pool: pg.Pool) {
  const barrier = postgresBarrier<pg.PoolClient>(pool);
  return {
    '/reserve': branchHandler(Order, async (branch, { item }) => {
      await barrier.call(branch, async (db) => {
        const sql = 'UPDATE stock SET count = count - 1 WHERE item = $1 AND count > 0';
        if ((await db.query(sql, [item])).rowCount === 0) throw new FailureError('sold out');
      });
    }),

    '/release': branchHandler(Order, async (branch, { item }) => {
      await barrier.call(branch, (db) =>
        db.query('UPDATE stock SET count = count + 1 WHERE item = $1', [item]),
      );
    }),

    '/charge': branchHandler(Order, (branch, { customer, cents }) =>
      barrier.remember(branch, async (db) => {
        const debit = 'UPDATE account SET cents = cents - $2 WHERE customer = $1 AND cents >= $2';
        const { rowCount } = await db.query(debit, [customer, cents]);
        if (rowCount === 0) throw new FailureError('insufficient funds');
        const record = 'INSERT INTO payment (customer, cents) VALUES ($1, $2) RETURNING id';
        return Payment.parse((await db.query(record, [customer, cents])).rows[0]);
      }),
    ),

    '/refund': branchHandler(Order, async (branch, { customer, cents }) => {
      await barrier.undo<{ id: number }>(branch, async (db, { id }) => {
        const credit = 'UPDATE account SET cents = cents + $2 WHERE customer = $1';
        await db.query(credit, [customer, cents]);
        await db.query('DELETE FROM payment WHERE id = $1', [id]);
      });
    }),
  };
}
// excerpt end
