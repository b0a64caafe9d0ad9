import { DataSource, type EntityManager, EntitySchema } from 'typeorm';
import { expectTypeOf } from 'vitest';
import { type Barrier, typeormBarrier } from '../../../../src/client/index.ts';
import { type Open, subject } from './subject.ts';

const Account = new EntitySchema<{ id: number; balance: number }>({
  name: 'account',
  columns: { id: { type: 'int', primary: true }, balance: { type: 'int' } },
});

export const openTypeOrm: Open = async ({ kind, url }, poolSize) => {
  const settings = { url, poolSize, entities: [Account] };
  const source = new DataSource(
    kind === 'postgresql' ? { type: 'postgres', ...settings } : { type: kind, ...settings },
  );
  // As in a module's top level, the first barrier is made before the connection.
  expectTypeOf(typeormBarrier(source)).toEqualTypeOf<Barrier<EntityManager>>();
  await source.initialize();
  return subject<EntityManager>({
    barrier: (options) => typeormBarrier(source, options),
    add: (manager, id, amount) => manager.increment(Account, { id }, 'balance', amount),
    raw: (manager, sql) => manager.query(sql),
    nested: (manager, work) => manager.transaction(work),
    outer: source.manager,
    outerTransaction: (work) => source.transaction(work),
    unexecuted: (manager) => manager.createQueryBuilder().delete().from('account'),
    barrierOf: (manager) => typeormBarrier(manager as never),
    endings: {
      commitTransaction: (manager) => manager.queryRunner!.commitTransaction(),
      rollbackTransaction: (manager) => manager.queryRunner!.rollbackTransaction(),
      release: (manager) => manager.queryRunner!.release(),
    },
    idioms: {
      async save(manager) {
        const accounts = manager.getRepository(Account);
        const account = await accounts.findOneByOrFail({ id: 1 });
        await accounts.save({ ...account, balance: account.balance - 30 });
      },
    },
    close: () => source.destroy(),
  });
};
