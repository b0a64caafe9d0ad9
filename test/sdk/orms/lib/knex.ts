import connect, { type Knex } from 'knex';
import { expectTypeOf } from 'vitest';
import { type Barrier, knexBarrier } from '../../../../src/client/index.ts';
import { type Open, subject } from './subject.ts';

export const openKnex: Open = async ({ kind, url }, max) => {
  const knex = connect({
    client: kind === 'postgresql' ? 'pg' : 'mysql2',
    connection: url,
    pool: { min: 0, max },
    // The barrier must not depend on the shape of results.
    postProcessResponse: (result: unknown) => ({ result }),
    log: { warn: () => undefined },
  });
  expectTypeOf(knexBarrier(knex)).toEqualTypeOf<Barrier<Knex.Transaction>>();
  return subject<Knex.Transaction>({
    barrier: (options) => knexBarrier(knex, options),
    add: (trx, id, amount) => trx('account').where({ id }).increment('balance', amount),
    raw: (trx, sql) => trx.raw(sql),
    nested: (trx, work) => trx.transaction(work),
    outer: knex as Knex.Transaction,
    outerTransaction: (work) => knex.transaction(work),
    barrierOf: (trx) => knexBarrier(trx),
    endings: { commit: (trx) => trx.commit(), rollback: (trx) => trx.rollback() },
    idioms: {
      transacting: (trx) =>
        knex('account').transacting(trx).where({ id: 1 }).decrement('balance', 30),
      async 'a nested transaction without a callback'(trx) {
        const nested = await trx.transaction();
        await nested('account').where({ id: 1 }).decrement('balance', 30);
        await nested.commit();
      },
    },
    close: () => knex.destroy(),
  });
};
