import { PrismaMariaDb } from '@prisma/adapter-mariadb';
import { PrismaPg } from '@prisma/adapter-pg';
import { expectTypeOf } from 'vitest';
import { type Barrier, prismaBarrier } from '../../../../src/client/index.ts';
import { PrismaClient as MysqlClient } from '../generated/mysql/client.ts';
import { type Prisma, PrismaClient } from '../generated/postgresql/client.ts';
import { type Open, subject } from './subject.ts';

type HandleOf<B> = B extends Barrier<infer Handle> ? Handle : never;

export const openPrisma: Open = async (
  { kind, url, host, port, user, password, database },
  max,
) => {
  // Most calls take longer than this timeout, which the barrier must lift.
  const transactionOptions = { timeout: 1, maxWait: 30_000 };
  const mysql = {
    host,
    port,
    user,
    password,
    database,
    connectionLimit: max,
    allowPublicKeyRetrieval: true,
  };
  const plain =
    kind === 'postgresql'
      ? new PrismaClient({
          adapter: new PrismaPg({ connectionString: url, max }),
          transactionOptions,
        })
      : (new MysqlClient({
          adapter: new PrismaMariaDb(mysql),
          transactionOptions,
        }) as unknown as PrismaClient);
  const prisma = plain.$extends({
    result: {
      account: { rest: { needs: { balance: true }, compute: ({ balance }) => balance - 30 } },
    },
  });
  expectTypeOf(prismaBarrier(plain)).toEqualTypeOf<Barrier<Prisma.TransactionClient>>();
  const barrier = prismaBarrier(prisma);
  type Tx = HandleOf<typeof barrier>;
  expectTypeOf<Tx['account']>().toEqualTypeOf<typeof prisma.account>();
  expectTypeOf<Tx>().not.toHaveProperty('$disconnect');
  const add = (tx: Tx, id: number, increment: number) =>
    tx.account.update({ where: { id }, data: { balance: { increment } } });
  return subject<Tx>({
    barrier: (options) => (options ? prismaBarrier(prisma, options) : barrier),
    add,
    raw: (tx, sql) => tx.$executeRawUnsafe(sql),
    nested: (tx, work) => tx.$transaction(work),
    outer: plain as unknown as Tx,
    outerTransaction: (work) => prisma.$transaction(work, { timeout: 30_000 }),
    barrierOf: (tx) => prismaBarrier(tx),
    endings: { 'a tagged template': (tx) => tx.$executeRaw`COMMIT` },
    idioms: {
      'a batch': (tx) => tx.$transaction([add(tx, 1, -10), add(tx, 1, -20)]),
      async 'an extension'(tx) {
        const { rest } = await tx.account.findUniqueOrThrow({ where: { id: 1 } });
        await tx.$executeRaw`UPDATE account SET balance = ${rest} WHERE id = 1`;
      },
    },
    close: () => plain.$disconnect(),
  });
};
