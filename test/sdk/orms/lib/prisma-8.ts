import { defineContract, postgres15, postgresDriver } from '@prisma/orm-postgres/contract-builder';
import postgres from '@prisma/orm-postgres/runtime';
import { expectTypeOf } from 'vitest';
import { type Barrier, prismaBarrier } from '../../../../src/client/index.ts';
import { type Open, subject } from './subject.ts';

export const contract = defineContract(
  { requiredCapabilities: [...postgres15, ...postgresDriver] },
  ({ field, model, type }) => ({
    models: {
      Account: model('Account', {
        fields: { id: field.column(type.Int()).id(), balance: field.column(type.Int()) },
      }).sql({ table: 'account' }),
    },
  }),
);

export const openPrisma8: Open = async ({ url }, max) => {
  // Most calls take longer than this timeout, which the barrier must lift.
  const db = postgres({ contract, url, poolOptions: { max }, transactionOptions: { timeout: 1 } });
  type Tx = Parameters<Parameters<typeof db.transaction>[0]>[0];
  expectTypeOf(prismaBarrier(db)).toEqualTypeOf<Barrier<Tx>>();
  const add = (tx: Tx, id: number, amount: number): Promise<unknown> =>
    tx.orm.public.Account.where({ id }).updateAndCount((account, { fns }) => ({
      balance: fns.raw`${account.balance} + ${amount}`.returns('pg/int4@1'),
    }));
  const planOf = (sql: string) =>
    db.raw
      .sql(Object.assign([sql], { raw: [sql] }))
      .affectedCount()
      .build();
  const prepared = (sql: string) => db.prepare({}, () => planOf(sql));
  return subject<Tx>({
    barrier: (options) => prismaBarrier(db, options),
    add,
    raw: (tx, sql) => tx.execute(planOf(sql)),
    nested: (tx, work) => tx.transaction(work),
    outer: db as unknown as Tx,
    outerTransaction: (work) => db.transaction(work, { timeout: null }),
    barrierOf: (tx) => prismaBarrier(tx as unknown as typeof db),
    endings: {
      'a query': (tx) => tx.query(db.raw.sql`COMMIT`.returnsRow({ id: 'pg/int4@1' }).build()),
      'a prepared statement': async (tx) => (await prepared('COMMIT')).execute(tx, {}),
      'a savepoint': (tx) => tx.transaction((nested) => nested.execute(planOf('COMMIT'))),
    },
    idioms: {
      async 'a loop over rows'(tx) {
        for await (const { id, balance } of tx.orm.public.Account.where({ id: 1 }).all())
          await tx.orm.public.Account.where({ id }).updateFirst({ balance: balance - 30 });
      },
      'a prepared statement': async (tx) =>
        (await prepared('UPDATE account SET balance = 70 WHERE id = 1')).execute(tx, {}),
    },
    close: () => db.close(),
  });
};
