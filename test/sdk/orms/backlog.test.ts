// A backlog of barrier calls leaves one connection of the ORM's pool free.

import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Branch } from '../../../src/client/index.ts';
import { type SqlServer, startMariaDb, startPostgreSql } from '../databases/index.ts';
import { balanceOf, type Ledger, openLedger } from '../databases/lib/ledger.ts';
import { ORMS } from './lib/orms.ts';

const CONNECTIONS = 4;
const CALLS = 3 * CONNECTIONS;
/** The pools of Prisma and Knex limit their waits, and Kysely hides its pool. */
const WITH_OPEN_POOLS = ORMS.filter(([name]) => ['Drizzle', 'TypeORM'].includes(name));

describe.each([
  ['PostgreSQL', startPostgreSql],
  ['MariaDB', startMariaDb],
])('on %s', (_, start) => {
  let server: SqlServer;
  let ledger: Ledger;

  beforeAll(async () => {
    const started = await start();
    if (started.kind === 'skipped') throw new Error(started.reason);
    server = started;
    ledger = await openLedger(server, 2);
  });
  afterAll(() => ledger.close().then(() => server.stop()));

  it.each(WITH_OPEN_POOLS)("%s: a barrier's function can still use the pool", async (_, open) => {
    const orm = await open(server, CONNECTIONS);
    onTestFinished(async () => void (await orm.close()));
    const before = await balanceOf(ledger, 1);
    const call = { transactionType: 'saga', branchId: '01', op: 'action' };
    await Promise.all(
      Array.from({ length: CALLS }, () =>
        orm.barrier().call(new Branch({ ...call, gid: randomUUID() }), async (tx) => {
          await orm.add(orm.outer, 2, 0);
          await orm.add(tx, 1, -1);
        }),
      ),
    );
    expect(await balanceOf(ledger, 1)).toBe(before - CALLS);
  });
});
