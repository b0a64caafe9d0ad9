// Each ORM's extensions, subscribers and replicas work in a handler as in an ordinary route.

import { PrismaPg } from '@prisma/adapter-pg';
import postgres from '@prisma/orm-postgres/runtime';
import { eq } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { integer, pgTable, withReplicas } from 'drizzle-orm/pg-core';
import knexOf, { type Knex } from 'knex';
import { Kysely, PostgresDialect, type Transaction } from 'kysely';
import pg from 'pg';
import { DataSource, type EntityManager, EntitySchema, type QueryRunner } from 'typeorm';
import { afterAll, beforeAll, it } from 'vitest';
import {
  drizzleBarrier,
  knexBarrier,
  kyselyBarrier,
  prismaBarrier,
  typeormBarrier,
} from '../../../src/client/index.ts';
import { type SqlServer, startPostgreSql } from '../databases/index.ts';
import { note } from '../host-application/frameworks.ts';
import { checkWiring, type Databases, openDatabases } from '../host-application/wiring.ts';
import { PrismaClient } from './generated/postgresql/client.ts';
import { contract } from './lib/prisma-8.ts';

interface Account {
  id: number;
  balance: number;
}

let server: SqlServer;
let databases: Databases;

beforeAll(async () => {
  const started = await startPostgreSql();
  if (started.kind === 'skipped') throw new Error(started.reason);
  server = started;
  databases = await openDatabases(server);
});
afterAll(() => databases.ledger.close().then(() => server.stop()));

/** A hook for every statement also sees those of the barrier. */
function noteStatement(sql: string): void {
  if (sql.includes('"account"')) note(sql.slice(0, 'select'.length).toLowerCase());
}

it("Prisma's extensions", async () => {
  const adapter = new PrismaPg({ connectionString: databases.url });
  const around = (name: string) => ({
    query: {
      account: {
        async $allOperations(call: { args: unknown; query: (args: never) => Promise<unknown> }) {
          note(`before ${name}`);
          return await call.query(call.args as never).finally(() => note(`after ${name}`));
        },
      },
    },
  });
  const prisma = new PrismaClient({ adapter }).$extends(around('audit')).$extends(around('cache'));
  await checkWiring(
    databases,
    {
      barrier: prismaBarrier(prisma),
      transaction: (work) => prisma.$transaction(work, { timeout: 60_000, maxWait: 60_000 }),
      read: async (tx, id) => (await tx.account.findUniqueOrThrow({ where: { id } })).balance,
      write: (tx, id, balance) => tx.account.update({ where: { id }, data: { balance } }),
      close: () => prisma.$disconnect(),
    },
    ['before audit', 'after cache'],
  );
});

it("Prisma 8's middleware", async () => {
  const log = async ({ sql }: { readonly sql: string }): Promise<void> => noteStatement(sql);
  const middleware = [{ name: 'log', beforeEncode: log }];
  const db = postgres({ contract, url: databases.url, middleware });
  await checkWiring(
    databases,
    {
      barrier: prismaBarrier(db),
      transaction: (work) => db.transaction(work),
      read: async (tx, id) => Number((await tx.orm.public.Account.where({ id }).first())?.balance),
      write: (tx, id, balance) => tx.orm.public.Account.where({ id }).updateAndCount({ balance }),
      close: () => db.close(),
    },
    ['select', 'update'],
  );
});

it("Drizzle's logger and replicas", async () => {
  const account = pgTable('account', { id: integer(), balance: integer().notNull() });
  const logger = { logQuery: noteStatement };
  const primary = drizzle(databases.url, { logger });
  const replica = drizzle(databases.replicaUrl, { logger });
  const db = withReplicas(primary, [replica]);
  await checkWiring(
    databases,
    {
      barrier: drizzleBarrier(db),
      transaction: (work) => db.transaction(work),
      read: async (tx, id) =>
        Number((await tx.select().from(account).where(eq(account.id, id)))[0]?.balance),
      write: (tx, id, balance) => tx.update(account).set({ balance }).where(eq(account.id, id)),
      close: () => Promise.all([primary.$client.end(), replica.$client.end()]),
    },
    ['select', 'update'],
  );
});

it("Kysely's plugins and log", async () => {
  const db = new Kysely<{ account: Account }>({
    dialect: new PostgresDialect({ pool: new pg.Pool({ connectionString: databases.url }) }),
    log: ({ query }) => noteStatement(query.sql),
  }).withPlugin({
    transformQuery({ node }) {
      note('plugin');
      return node;
    },
    transformResult: async ({ result }) => result,
  });
  await checkWiring<Transaction<{ account: Account }>>(
    databases,
    {
      barrier: kyselyBarrier(db),
      transaction: (work) => db.transaction().execute(work),
      async read(trx, id) {
        const query = trx.selectFrom('account').select('balance').where('id', '=', id);
        return (await query.executeTakeFirstOrThrow()).balance;
      },
      write: (trx, id, balance) =>
        trx.updateTable('account').set({ balance }).where('id', '=', id).execute(),
      close: () => db.destroy(),
    },
    ['plugin', 'update'],
  );
});

it("Knex's events, and work after the commit", async () => {
  const knex = knexOf({ client: 'pg', connection: databases.url });
  knex.on('query', ({ sql }: { sql: string }) => noteStatement(sql));
  await checkWiring<Knex.Transaction>(
    databases,
    {
      barrier: knexBarrier(knex),
      transaction: (work) => knex.transaction(work),
      read: async (trx, id) =>
        Number((await trx<Account>('account').where({ id }).first())?.balance),
      write(trx, id, balance) {
        trx.executionPromise.then(
          () => note('publish'),
          () => note('discard'),
        );
        return trx('account').where({ id }).update({ balance });
      },
      close: () => knex.destroy(),
    },
    ['update', 'publish', 'discard'],
  );
});

it("TypeORM's subscribers and replicas", async () => {
  const entity = new EntitySchema<Account>({
    name: 'account',
    columns: { id: { type: 'int', primary: true }, balance: { type: 'int' } },
  });
  const source = await new DataSource({
    type: 'postgres',
    entities: [entity],
    replication: { master: { url: databases.url }, slaves: [{ url: databases.replicaUrl }] },
  }).initialize();
  // It publishes an update once its transaction has committed.
  const updated = new WeakSet<QueryRunner>();
  const settle = (hook: string) => (event: { queryRunner: QueryRunner }) => {
    if (updated.delete(event.queryRunner)) note(hook);
  };
  source.subscribers.push({
    afterLoad: () => note('loaded'),
    afterUpdate: ({ queryRunner }) => void updated.add(queryRunner),
    afterTransactionCommit: settle('publish'),
    afterTransactionRollback: settle('discard'),
  });
  await checkWiring<EntityManager>(
    databases,
    {
      barrier: typeormBarrier(source),
      transaction: (work) => source.transaction(work),
      read: async (manager, id) => (await manager.findOneByOrFail(entity, { id })).balance,
      write: (manager, id, balance) => manager.save(entity, { id, balance }),
      close: () => source.destroy(),
    },
    ['loaded', 'publish', 'discard'],
  );
});
