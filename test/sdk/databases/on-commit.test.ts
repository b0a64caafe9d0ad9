// Messages and starts on commit on the drivers' barriers. The conformance suite has their faults.

import { createPool } from 'mysql2/promise';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { Branch, mysqlBarrier, OngoingError } from '../../../src/client/index.ts';
import { startCluster } from '../../../src/testing/index.ts';
import { thrownBy } from '../../support/wording.ts';
import { type SqlServer, startMariaDb, startMySql, startPostgreSql } from './index.ts';
import { fakeCluster } from './lib/fake-cluster.ts';
import { add, balanceOf, type Ledger, openLedger } from './lib/ledger.ts';
import { testOnCommit } from './lib/on-commit-suite.ts';

const SERVERS = Object.entries({
  PostgreSQL: () => startPostgreSql(),
  MariaDB: startMariaDb,
  MySQL: startMySql,
});

describe.each(SERVERS)('on %s', (database, start) => {
  let server: SqlServer;
  let ledger: Ledger;

  beforeAll(async () => {
    const started = await start();
    if (started.kind === 'skipped') throw new Error(started.reason);
    server = started;
    ledger = await openLedger(server, 1);
  });
  afterAll(() => ledger.close().then(() => server.stop()));
  beforeEach(() => ledger.query('UPDATE account SET balance = 100').then(() => undefined));

  testOnCommit(() => ({
    barrier: ledger.barrier,
    debit: (teller) => add(teller, 1, -30),
    balance: () => balanceOf(ledger, 1),
  }));

  it('BN3: keeps an id while the cluster needs its attempt', async () => {
    const [cluster, fake] = [await startCluster(), await fakeCluster()];
    onTestFinished(() => cluster.close());
    const options = { id: 'kept', barrier: ledger.barrier, checkBack: 'http://shop/check-back' };
    const message = cluster.client.msg().add({ action: 'http://shop/receive' });
    const sendAfterPruning = async (): Promise<string> => {
      await ledger.query("UPDATE dtm_barrier.barrier SET create_time = '2020-01-01'");
      await fake.client.pruneBarrier(ledger.barrier, { clusterId: 'c' });
      return (await cluster.run(() => message.sendOnCommit(options, async () => 0))).kind;
    };
    fake.query = (gid) => (gid.startsWith('kept.') ? { status: 'submitted' } : null);
    expect([await sendAfterPruning(), await sendAfterPruning()]).toEqual(['done', 'skipped']);
    fake.query = () => null;
    expect(await sendAfterPruning()).toBe('done');
    await ledger.query("UPDATE dtm_barrier.barrier SET reason = 'incomplete:a' WHERE gid = 'kept'");
    expect(await thrownBy(sendAfterPruning(), { code: 'USAGE' })).toMatchSnapshot();
  });

  if (database !== 'PostgreSQL')
    it("restores the connection's lock timeout after a check-back", async () => {
      const pool = createPool(server.url);
      onTestFinished(() => pool.end());
      const held = await pool.getConnection();
      await held.query('SET innodb_lock_wait_timeout = 77');
      const barrier = mysqlBarrier(held);
      const ids = { gid: 'open', transactionType: 'msg', branchId: '00', op: 'msg' };
      const timeout = async () => (await held.query('SELECT @@innodb_lock_wait_timeout AS s'))[0];
      await ledger.barrier.call(new Branch(ids), async () => {
        await expect(barrier.queryPrepared(new Branch(ids))).rejects.toThrow(OngoingError);
      });
      expect(await timeout()).toEqual([{ s: 77 }]);
      await barrier.queryPrepared(new Branch(ids));
      expect(await timeout()).toEqual([{ s: 77 }]);
    });
});
