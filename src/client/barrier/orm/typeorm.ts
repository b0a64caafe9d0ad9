// The branch barrier in a transaction of TypeORM.

import { UsageError } from '../../core/errors.ts';
import type { Barrier } from '../barrier.ts';
import type { OrmAdapter, OrmBarrierOptions } from './adapter.ts';
import { OrmBarrier } from './barrier.ts';
import { dialectOf, member, textOf, wrap } from './hooks.ts';

export interface TypeOrmDataSource<Manager> {
  readonly manager: Manager;
  readonly driver: object;
  readonly options: { readonly type: string };
  transaction(level: never, work: (manager: NoInfer<Manager>) => Promise<void>): Promise<unknown>;
}

interface QueryRunner {
  query(
    sql: string,
    values: undefined,
    isStructured: true,
  ): Promise<{ affected?: number; records: unknown[] }>;
}

export function typeormBarrier<Manager>(
  dataSource: TypeOrmDataSource<Manager>,
  options: OrmBarrierOptions = {},
): Barrier<Manager> {
  if (member(dataSource, 'driver') === undefined) {
    throw new UsageError('typeormBarrier takes the DataSource, and no EntityManager or repository');
  }
  const dialect = dialectOf('typeormBarrier', dataSource.options.type);
  const level = options.isolationLevel?.toUpperCase() as never;
  const adapter: OrmAdapter<Manager> = {
    dialect,
    survivesDisconnect: true,
    transaction: (work, gate) =>
      dataSource.transaction(level, async (handle) => {
        const runner = member(handle, 'queryRunner') as QueryRunner;
        wrap(runner, 'query', ([sql], proceed) => gate(textOf(sql), proceed));
        // A handler must not return the connection to the pool with its transaction open.
        wrap(runner, 'release', (_, proceed) => gate('ROLLBACK', proceed));
        await work({
          handle,
          execute: async (sql) => Number((await runner.query(sql, undefined, true)).affected),
          query: async (sql) => (await runner.query(sql, undefined, true)).records,
        });
      }),
  };
  // The driver has its pool only once it is initialized.
  const pool = () => member(dataSource.driver, 'master') ?? member(dataSource.driver, 'pool');
  return new OrmBarrier(adapter, options, pool);
}
