// The branch barrier in a transaction of Kysely.

import { UsageError } from '../../core/errors.ts';
import type { Barrier } from '../barrier.ts';
import type { IsolationLevel, OrmAdapter, OrmBarrierOptions, StatementGate } from './adapter.ts';
import { OrmBarrier } from './barrier.ts';
import { dialectOf, textOf, wrap } from './hooks.ts';
import { isReadOnlyError } from './rows.ts';

interface TransactionBuilder<Transaction> {
  setIsolationLevel(level: IsolationLevel): TransactionBuilder<Transaction>;
  execute(work: (trx: Transaction) => Promise<void>): Promise<unknown>;
}

export interface KyselyInstance<Transaction> {
  readonly isTransaction: boolean;
  transaction(): TransactionBuilder<Transaction>;
}

interface Connection {
  executeQuery(query: unknown): Promise<{ rows: unknown[]; numAffectedRows?: bigint }>;
  streamQuery(...args: unknown[]): AsyncIterable<unknown>;
}
interface Provider {
  provideConnection<T>(consumer: (connection: Connection) => Promise<T>): Promise<T>;
}
interface Executor extends Provider {
  readonly adapter: { supportsReturning: boolean; supportsTransactionalDdl: boolean };
  withConnectionProvider(provider: Provider): Executor;
}
interface Internals {
  getExecutor(): Executor;
  withPlugin(plugin: object): unknown;
}

/** A copy of the transaction, whose statements pass through the gate, as do those of its copies. */
function confined(trx: Internals, gate: StatementGate): unknown {
  const executor = trx.getExecutor();
  const gated = executor.withConnectionProvider({
    provideConnection: (consumer) =>
      executor.provideConnection((connection) =>
        consumer({
          executeQuery: (query) => gate(textOf(query), () => connection.executeQuery(query)),
          async *streamQuery(...args) {
            yield* await gate(textOf(args[0]), () =>
              Promise.resolve(connection.streamQuery(...args)),
            );
          },
        }),
      ),
  });
  // The only way to give a transaction another executor.
  wrap(executor, 'withPlugin', () => gated);
  return trx.withPlugin({});
}

function compiled(sql: string): object {
  const query = { kind: 'RawNode', sqlFragments: [sql], parameters: [] };
  return { sql, parameters: [], query, queryId: { queryId: 'barrier' } };
}

/**
 * Kysely discards a connection of pg only if its rollback fails, so the next statement, which is that
 * rollback, runs and then reports a failure. A version without that rule gets a clean connection back.
 */
function discardAtRollback(connection: Connection, cause: unknown): void {
  const send = connection.executeQuery.bind(connection);
  connection.executeQuery = async (query) => {
    connection.executeQuery = send;
    await send(query);
    throw cause;
  };
}

export function kyselyBarrier<Transaction>(
  db: KyselyInstance<Transaction>,
  options: OrmBarrierOptions = {},
): Barrier<Transaction> {
  if (db.isTransaction)
    throw new UsageError('kyselyBarrier takes the Kysely instance, and no transaction');
  const executor = (db as unknown as Internals).getExecutor();
  // The names of its classes do not survive a minifier.
  const { supportsReturning, supportsTransactionalDdl } = executor.adapter;
  const name = supportsReturning ? 'postgres' : 'mysql';
  const dialect = dialectOf(
    'kyselyBarrier',
    supportsReturning === supportsTransactionalDdl ? name : 'another dialect',
  );
  const { isolationLevel } = options;
  const adapter: OrmAdapter<Transaction> = {
    dialect,
    // Kysely does not listen for the errors of pg's connections, so one would end the process.
    survivesDisconnect: dialect === 'mysql',
    transaction(work, gate) {
      const builder = db.transaction();
      return (isolationLevel ? builder.setIsolationLevel(isolationLevel) : builder).execute(
        async (trx) => {
          // Kept, because the gate asks about the transaction while a statement holds Kysely's lock.
          const connection = await (trx as Internals)
            .getExecutor()
            .provideConnection((own) => Promise.resolve(own));
          await work({
            handle: confined(trx as Internals, gate) as Transaction,
            execute: async (sql) =>
              Number((await connection.executeQuery(compiled(sql))).numAffectedRows),
            query: async (sql) => (await connection.executeQuery(compiled(sql))).rows,
          }).catch((error: unknown) => {
            if (dialect === 'postgres' && isReadOnlyError(error))
              discardAtRollback(connection, error);
            throw error;
          });
        },
      );
    },
  };
  return new OrmBarrier(adapter, options);
}
