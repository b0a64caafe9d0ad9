import {
  CamelCasePlugin,
  Kysely,
  MysqlDialect,
  type MysqlPool,
  PostgresDialect,
  sql,
  type Transaction,
} from 'kysely';
import { createPool } from 'mysql2';
import pg from 'pg';
import { expectTypeOf } from 'vitest';
import { type Barrier, kyselyBarrier } from '../../../../src/client/index.ts';
import { type Open, subject } from './subject.ts';

interface Tables {
  account: { id: number; balance: number };
}

export const openKysely: Open = async ({ kind, url, database }, max) => {
  const isPostgres = kind === 'postgresql';
  const listening = (): pg.Pool =>
    new pg.Pool({ connectionString: url, max }).on('connect', (client) =>
      client.on('error', () => undefined),
    );
  const dialect = isPostgres
    ? new PostgresDialect({ pool: listening() })
    : new MysqlDialect({
        pool: createPool({ uri: url, connectionLimit: max }) as unknown as MysqlPool,
      });
  const db = new Kysely<Tables>({ dialect, plugins: [new CamelCasePlugin()] });
  expectTypeOf(kyselyBarrier(db)).toEqualTypeOf<Barrier<Transaction<Tables>>>();
  const add = (trx: Transaction<Tables>, id: number, amount: number): Promise<unknown> =>
    trx
      .updateTable('account')
      .set((eb) => ({ balance: eb('balance', '+', amount) }))
      .where('id', '=', id)
      .execute();
  return subject<Transaction<Tables>>({
    barrier: (options) => kyselyBarrier(db, options),
    add,
    raw: (trx, text) => sql.raw(text).execute(trx),
    outer: db as Transaction<Tables>,
    outerTransaction: (work) => db.transaction().execute(work),
    unexecuted: (trx) => trx.updateTable('account').set({ balance: 0 }),
    barrierOf: (trx) => kyselyBarrier(trx),
    endings: { transaction: async (trx) => await trx.transaction().execute(async () => undefined) },
    idioms: { withSchema: (trx) => add(trx.withSchema(isPostgres ? 'public' : database), 1, -30) },
    close: () => db.destroy(),
  });
};
