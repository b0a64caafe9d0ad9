// The adapter for Prisma 8, whose client shares no method with that of earlier versions.

import { UsageError } from '../../core/errors.ts';
import type { OrmAdapter, StatementGate } from './adapter.ts';
import { member, textOf, wrap } from './hooks.ts';

/** The client of `@prisma/orm-postgres`. */
export interface Prisma8Instance<Transaction> {
  readonly contract: object;
  transaction(work: (tx: Transaction) => Promise<void>): Promise<unknown>;
}

interface Plannable {
  build(): unknown;
}
interface Client {
  readonly raw: {
    sql(text: readonly string[]): {
      affectedCount(): Plannable;
      returnsRow(columns: object): Plannable;
    };
  };
  toSql(plan: unknown): { readonly sql: string };
  transaction(work: (tx: Scope) => Promise<void>, options: object): Promise<unknown>;
}
/** What runs statements: a transaction, a savepoint, or one operation of the ORM within them. */
interface Scope {
  execute(plan: unknown): Promise<{ readonly affectedRows: number }>;
  query(plan: unknown): Rows;
}
interface Rows {
  toArray(): Promise<unknown[]>;
}

const ONE_TEXT = { value: { codecId: 'pg/text@1', nullable: true } };

/** Only a raw statement can end the transaction. A prepared one has its text already. */
function sqlOf(client: Client, plan: unknown): string {
  const isRaw = member(plan, 'ast', 'kind') === 'raw-query' && textOf(plan) === '';
  return textOf(isRaw ? client.toSql(plan) : plan);
}

/** The statement keeps its turn until it has ended, so its rows are read at once. */
function gatedRows(rows: Rows, sql: string, gate: StatementGate): Rows {
  async function* buffered(): AsyncGenerator {
    yield* await gate(sql, () => rows.toArray());
  }
  return new (rows.constructor as new (generator: AsyncGenerator) => Rows)(buffered());
}

/** Passes the statements of the scope, and of the scopes that it opens, through the gate. */
function confine(client: Client, scope: object, gate: StatementGate): void {
  const inner = <T extends object>(opened: T): T => {
    confine(client, opened, gate);
    return opened;
  };
  for (const key of Reflect.ownKeys(scope)) {
    const name = typeof key === 'string' ? key : key.description;
    if (name === 'activitySource') inner(Reflect.get(scope, key) as object);
    else if (name === 'startActivity')
      wrap(scope, key, async (_, proceed) => inner((await proceed()) as object));
    else if (name === 'execute' || name === 'preparedStatementExecute')
      wrap(scope, key, async ([plan], proceed) => await gate(sqlOf(client, plan), proceed));
    else if (name === 'query' || name === 'preparedStatementQuery')
      wrap(scope, key, ([plan], proceed) =>
        gatedRows(proceed() as unknown as Rows, sqlOf(client, plan), gate),
      );
    else if (name === 'transaction')
      wrap(scope, key, ([work, ...options], proceed) =>
        proceed([(nested: object) => (work as (tx: object) => unknown)(inner(nested)), ...options]),
      );
  }
}

/** `isolationLevel` has Prisma's spelling. */
export function prisma8Adapter<Transaction>(
  db: Prisma8Instance<Transaction>,
  isolationLevel: string | undefined,
): OrmAdapter<Transaction> {
  const target = member(db, 'contract', 'target');
  if (target !== 'postgres')
    throw new UsageError(`with Prisma 8, prismaBarrier supports PostgreSQL, got ${String(target)}`);
  const client = db as unknown as Client;
  const raw = (sql: string): ReturnType<Client['raw']['sql']> =>
    client.raw.sql(Object.assign([sql], { raw: [sql] }));
  return {
    dialect: 'postgres',
    survivesDisconnect: true,
    transaction: (work, gate) =>
      client.transaction(
        (handle) => {
          // The handle inherits from the scope, which its models use too.
          const scope = Object.getPrototypeOf(handle) as Scope;
          if (!Object.hasOwn(scope, 'execute'))
            throw new UsageError('the barrier does not support this version of Prisma');
          const ungated = { ...scope };
          confine(client, scope, gate);
          return work({
            handle: handle as Transaction,
            execute: async (sql) =>
              (await ungated.execute(raw(sql).affectedCount().build())).affectedRows,
            // Prisma needs the name and the type of the column.
            query: (sql) => {
              const named = `SELECT value::text FROM (${sql}) AS selected (value)`;
              return ungated.query(raw(named).returnsRow(ONE_TEXT).build()).toArray();
            },
          });
        },
        // A timeout would count the wait for a duplicate's lock.
        { timeout: null, ...(isolationLevel !== undefined && { isolationLevel }) },
      ),
  };
}
