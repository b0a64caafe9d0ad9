// The branch barrier in a transaction of Knex.

import { UsageError } from '../../core/errors.ts';
import type { Barrier } from '../barrier.ts';
import type { IsolationLevel, OrmAdapter, OrmBarrierOptions, StatementGate } from './adapter.ts';
import { OrmBarrier } from './barrier.ts';
import { affectedRows, dialectOf, member, rowsOf, textOf, wrap } from './hooks.ts';

export interface KnexInstance<Transaction> {
  readonly client: unknown;
  transaction(
    work: (trx: Transaction) => Promise<void>,
    config?: { isolationLevel?: IsolationLevel },
  ): Promise<unknown>;
}

interface Client {
  acquireConnection(): Promise<unknown>;
  query(connection: unknown, sql: string): Promise<unknown>;
}

/** Each transaction has its own client, also a nested one. */
function confine(trx: unknown, gate: StatementGate): Client {
  const client = member(trx, 'client') as Client;
  // Below `query`, which checks at once whether the transaction is complete.
  wrap(client, '_query', ([, query], proceed) => gate(textOf(query), proceed));
  wrap(client, 'transaction', ([container, ...rest], proceed) => {
    const confined = (nested: unknown): unknown => {
      confine(nested, gate);
      return (container as (trx: unknown) => unknown)(nested);
    };
    return proceed([confined, ...rest]);
  });
  return client;
}

export function knexBarrier<Transaction>(
  knex: KnexInstance<Transaction>,
  options: OrmBarrierOptions = {},
): Barrier<Transaction> {
  if (member(knex, 'isTransaction') === true) {
    throw new UsageError('knexBarrier takes the Knex instance, and no transaction');
  }
  const dialect = dialectOf('knexBarrier', member(knex.client, 'dialect'));
  const { isolationLevel } = options;
  const adapter: OrmAdapter<Transaction> = {
    dialect,
    survivesDisconnect: true,
    transaction: (work, gate) =>
      knex.transaction(async (handle) => {
        const client = confine(handle, gate);
        // Gate the methods, because Knex releases the connection even if their statement is
        // rejected.
        wrap(handle, 'commit', (_, proceed) => gate('COMMIT', proceed));
        wrap(handle, 'rollback', (_, proceed) => gate('ROLLBACK', proceed));
        const connection = await client.acquireConnection();
        // Not by `raw`, whose result `postProcessResponse` may change.
        const send = async (sql: string): Promise<unknown> =>
          member(await client.query(connection, sql), 'response');
        await work({
          handle,
          execute: async (sql) => affectedRows(await send(sql)),
          query: async (sql) => rowsOf(await send(sql)),
        });
      }, isolationLevel && { isolationLevel }),
  };
  return new OrmBarrier(adapter, options);
}
