// One suite for every ORM's barrier, on real databases.

import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import {
  type Barrier,
  Branch,
  branchHandler,
  CommitUnknownError,
  createRouter,
  DuplicateError,
  FailureError,
  serveBranch,
  UsageError,
} from '../../../src/client/index.ts';
import { checkHandler, startCluster, type TestCluster } from '../../../src/testing/index.ts';
import type { SqlServer } from '../databases/index.ts';
import { checkBackWithRetries } from '../databases/lib/check-back.ts';
import { fakeCluster } from '../databases/lib/fake-cluster.ts';
import { type Ledger, openLedger } from '../databases/lib/ledger.ts';
import { testOnCommit } from '../databases/lib/on-commit-suite.ts';
import { ORMS, POSTGRES_ORMS } from './lib/orms.ts';
import { attempt, ignore, latch } from './lib/promises.ts';
import { SERVERS } from './lib/servers.ts';
import type { Subject } from './lib/subject.ts';

type Handler = (tx: unknown) => Promise<unknown>;

const CONNECTIONS = 4;
const UNTOUCHED = [100, 100, 100];
const DEBITED = [70, 100, 100];

describe.each(SERVERS)('on %s', (database, start) => {
  const isPostgres = database === 'PostgreSQL';
  let server: SqlServer;
  let ledger: Ledger;
  let gid: string;

  beforeAll(async () => {
    const started = await start();
    if (started.kind === 'skipped') throw new Error(started.reason);
    server = started;
    ledger = await openLedger(server, 3);
    if (isPostgres) await ledger.query("ALTER ROLE assent SET deadlock_timeout = '50ms'");
    else await ledger.query('CREATE PROCEDURE settle() COMMIT');
  });
  afterAll(() => ledger.close().then(() => server.stop()));
  beforeEach(async () => {
    gid = `o'\\?é-${randomUUID()}`;
    await ledger.query('UPDATE account SET balance = 100');
  });

  const balances = async (): Promise<number[]> =>
    (await ledger.query('SELECT balance FROM account ORDER BY id')).map(({ balance }) =>
      Number(balance),
    );
  const branch = (op = 'action', suffix = ''): Branch =>
    new Branch({
      gid: gid + suffix,
      op,
      transactionType: op === 'msg' ? 'msg' : 'saga',
      branchId: op === 'msg' ? '00' : '01',
    });
  const query = (op: string, hints: Record<string, string> = {}): URLSearchParams =>
    new URLSearchParams({ gid, op, trans_type: 'saga', branch_id: '01', ...hints });

  describe.each(isPostgres ? POSTGRES_ORMS : ORMS)('%s', (name, open) => {
    let orm: Subject;
    let barrier: Barrier<unknown>;
    const take: Handler = async (tx) => void (await orm.add(tx, 1, -30));
    const refuse: Handler = async (tx) => {
      await take(tx);
      throw new FailureError('no');
    };
    const run = (handler: Handler): Promise<unknown> => barrier.call(branch(), handler);

    /** The failed call has left neither an effect nor a row, and its connection is clean. */
    async function expectNothingHappened(): Promise<void> {
      expect(await balances()).toEqual(UNTOUCHED);
      expect(await run(take)).toMatchObject({ kind: 'done' });
      expect(await balances()).toEqual(DEBITED);
      await ledger.query('UPDATE account SET balance = 100');
      gid += '+';
    }

    beforeAll(async () => {
      orm = await open(server, CONNECTIONS);
      barrier = orm.barrier();
    });
    afterAll(() => orm.close());

    if (isPostgres)
      it('uses the index of a large table', async () => {
        await ledger.query('SELECT fill_barrier()');
        const deliver = async (op: string, handler: (own: Branch) => Promise<unknown>) =>
          (await serveBranch(query(op, { barrier_retried: '1' }), handler)).status;
        expect(await deliver('action', (own) => barrier.call(own, refuse))).toBe(409);
        expect(await deliver('compensate', (own) => barrier.call(own, take))).toBe(200);
        gid += '+';
        for (const result of [7, 8])
          expect(await barrier.remember(branch(), async () => result)).toBe(7);
        await barrier.undo(branch('compensate'), take);
        expect(await ledger.query('SELECT barrier_scans() AS scans')).toEqual([{ scans: '' }]);
      });

    it('refuses the repeat of a crashed refusal once, and then runs it (BM1, BM2)', async () => {
      const retried = query('action', { barrier_retried: '1' });
      const deliver = async (handler: Handler): Promise<number> =>
        (await serveBranch(retried, (own) => barrier.call(own, handler))).status;
      expect(await deliver(refuse)).toBe(409);
      await new Promise<void>((crashed) => {
        const crash = () => new Promise<never>(() => crashed());
        void serveBranch(retried, (own) => barrier.call(own, refuse).catch(crash));
      });
      for (const status of [409, 200, 200]) expect(await deliver(take)).toBe(status);
      expect(await balances()).toEqual(DEBITED);
    });

    it('runs one of more concurrent repeats than the pool has connections', async () => {
      const results = await Promise.all(
        Array.from({ length: 3 * CONNECTIONS }, () => barrier.call(branch(), take)),
      );
      expect(results.filter(({ kind }) => kind === 'done')).toHaveLength(1);
      expect(await balances()).toEqual(DEBITED);
      expect(await ledger.barrier.call(branch(), async () => 0)).toEqual({
        kind: 'skipped',
        why: 'repeated',
      });
    });

    it('does not make a neighbouring gid wait', async () => {
      await barrier.call(branch('action', 'b'), async () => {
        for (const suffix of ['a', 'c']) await barrier.call(branch('action', suffix), take);
      });
      expect(await balances()).toEqual([40, 100, 100]);
    });

    it('skips an empty compensation and the late action', async () => {
      expect(await barrier.call(branch('compensate'), take)).toEqual({
        kind: 'skipped',
        why: 'nothing-to-compensate',
      });
      expect(await run(take)).toMatchObject({ kind: 'skipped' });
      await expect(barrier.remember(branch(), take)).rejects.toThrow(FailureError);
      expect(await balances()).toEqual(UNTOUCHED);
    });

    it('gives the remembered result to a repeat, and once to the compensation', async () => {
      const result = { amount: 30, note: "'?\\ $1 :a €" };
      const pay = (): Promise<unknown> =>
        barrier.remember(branch(), (tx) => take(tx).then(() => result));
      expect([await pay(), await pay()]).toEqual([result, result]);
      expect(await balances()).toEqual(DEBITED);
      const undo = (): Promise<unknown> =>
        barrier.undo<typeof result>(
          branch('compensate'),
          async (tx, { amount }) => await orm.add(tx, 1, amount),
        );
      expect([await undo(), await undo()]).toMatchObject([{ kind: 'done' }, { kind: 'skipped' }]);
      expect(await balances()).toEqual(UNTOUCHED);
    });

    it('answers a check-back once the local transaction has ended', async () => {
      const [entered, released] = [latch(), latch()];
      const local = barrier.call(branch('msg'), async (tx) => {
        await take(tx);
        entered.open();
        await released.opened;
      });
      await entered.opened;
      const checkBack = checkBackWithRetries(barrier, branch('msg'));
      released.open();
      await Promise.all([local, checkBack]);
      await expect(barrier.call(branch('msg', '2'), refuse)).rejects.toThrow(FailureError);
      await expect(barrier.queryPrepared(branch('msg', '2'))).rejects.toThrow(FailureError);
      await expect(barrier.call(branch('msg', '2'), take)).rejects.toThrow(DuplicateError);
      expect(await balances()).toEqual(DEBITED);
    });

    testOnCommit(() => ({ barrier, debit: take, balance: async () => (await balances())[0] }));

    describe('a prepared message, which its check-back settles,', () => {
      let cluster: TestCluster;
      let received: unknown[];

      beforeEach(async () => {
        gid = randomUUID();
        received = [];
        const shop = createRouter(
          {
            '/receive': branchHandler((_, payload) => void received.push(payload)),
            '/check-back': branchHandler((own) => barrier.queryPrepared(own)),
          },
          { signature: false },
        ).fetch;
        cluster = await startCluster({ services: { 'http://shop': shop } });
        return () => cluster.close();
      });

      /** Resolves with the branch of its local transaction. It is never submitted. */
      async function prepare(): Promise<Branch> {
        const message = cluster.client
          .msg({ gid })
          .add({ action: 'http://shop/receive', payload: { amount: 30 } });
        await cluster.run(message.prepare('http://shop/check-back'));
        return new Branch({ gid, transactionType: 'msg', branchId: '00', op: 'msg' });
      }

      async function expectDelivery(isDue: boolean): Promise<void> {
        expect(await cluster.ended(gid)).toMatchObject({ status: isDue ? 'succeed' : 'failed' });
        expect(cluster.calls[0]).toMatchObject({ from: 'cluster', url: 'http://shop/check-back' });
        expect(received).toEqual(isDue ? [{ amount: 30 }] : []);
        expect(await balances()).toEqual(isDue ? DEBITED : UNTOUCHED);
      }

      it('is delivered after the commit', async () => {
        await barrier.call(await prepare(), take);
        await expectDelivery(true);
      });

      it('is not delivered after a refusal', async () => {
        await expect(barrier.call(await prepare(), refuse)).rejects.toThrow(FailureError);
        await expectDelivery(false);
      });

      it('is not delivered after an error', async () => {
        const broken: Handler = (tx) => take(tx).then(() => orm.raw(tx, 'nonsense'));
        await expect(barrier.call(await prepare(), broken)).rejects.toThrow(/syntax|nonsense/);
        await expectDelivery(false);
      });

      it('is not delivered if its sender stops before the local transaction', async () => {
        await prepare();
        await expectDelivery(false);
      });
    });

    it('keeps a refusal for the repeat, and lists its calls in the receipt', async () => {
      const serve = (first: Handler): ReturnType<typeof serveBranch> =>
        serveBranch(query('action'), async (own) => {
          await barrier.call(own, first).catch(() => barrier.call(own, take));
        });
      expect(await serve(refuse)).toMatchObject({
        status: 200,
        headers: { 'assent-barrier': '02' },
      });
      expect(await serve(take)).toMatchObject({ status: 200 });
      expect(await balances()).toEqual(DEBITED);
    });

    it('fails a compensation whose record is lost', async () => {
      const lost = query('compensate', { barrier_ids: '01' });
      const { status } = await serveBranch(
        lost,
        async (own) => void (await barrier.call(own, take)),
      );
      expect(status).toBe(500);
      await expectNothingHappened();
    });

    it("commits the ORM's idioms with the call, and not before", async () => {
      for (const idiom of Object.values(orm.idioms)) {
        await expect(
          run(async (tx) => {
            await idiom(tx);
            throw new Error('later');
          }),
        ).rejects.toThrow('later');
        expect(await balances()).toEqual(UNTOUCHED);
        await run(async (tx) => await idiom(tx));
        expect(await balances()).toEqual(DEBITED);
        await ledger.query('UPDATE account SET balance = 100');
        gid += '+';
      }
    });

    if (name !== 'Kysely')
      it('pays a fallback once after a nested rollback', async () => {
        const pay: Handler = async (tx) => {
          await attempt(() => orm.nested?.(tx, refuse)).catch(ignore);
          await attempt(() =>
            orm.nested?.(tx, async (nested) => await orm.raw(nested, 'nonsense')),
          ).catch(ignore);
          await orm.nested?.(tx, async (nested) => await orm.add(nested, 2, -30));
        };
        expect([await run(pay), await run(pay)]).toMatchObject([
          { kind: 'done' },
          { kind: 'skipped' },
        ]);
        expect(await balances()).toEqual([100, 70, 100]);
      });

    it('rolls back a handler that tries to end the transaction (OG2)', async () => {
      const statements = [
        'COMMIT',
        'ROLLBACK',
        'BEGIN',
        ...(isPostgres ? [] : ['TRUNCATE account']),
      ];
      for (const sql of statements) {
        const swallow: Handler = (tx) =>
          take(tx).then(() => attempt(() => orm.raw(tx, sql)).catch(ignore));
        await expect(run(swallow)).rejects.toThrow(UsageError);
        await expectNothingHappened();
      }
      for (const end of Object.values(orm.endings ?? {})) {
        await expect(run((tx) => take(tx).then(() => end(tx)))).rejects.toThrow(
          /transaction|rollback/i,
        );
        await expectNothingHappened();
      }
    });

    it('succeeds after a swallowed error only if the database commits', async () => {
      const call = run((tx) =>
        take(tx).then(() => attempt(() => orm.raw(tx, 'nonsense')).catch(ignore)),
      );
      if (isPostgres) await expect(call).rejects.toThrow(CommitUnknownError);
      else await call;
      expect(await balances()).toEqual(isPostgres ? UNTOUCHED : DEBITED);
    });

    it('books nothing twice when a deadlock is swallowed (OG1)', async () => {
      const locked = [latch(), latch()] as const;
      const transfer = (from: 0 | 1, to: 0 | 1): Promise<unknown> =>
        barrier.call(branch('action', String(from)), async (tx) => {
          await orm.add(tx, from + 1, -10);
          locked[from].open();
          await locked[to].opened;
          await Promise.allSettled([orm.add(tx, to + 1, 9), orm.add(tx, 3, 1)]);
        });
      const outcomes = await Promise.allSettled([transfer(0, 1), transfer(1, 0)]);
      expect(outcomes.filter(({ status }) => status === 'rejected')).toMatchObject([
        { reason: expect.any(CommitUnknownError) },
      ]);
      await transfer(0, 1);
      await transfer(1, 0);
      expect(await balances()).toEqual([99, 99, 102]);
    });

    it('runs nothing of Promise.all after one part has failed (OG1)', async () => {
      const ended = latch();
      let rest: Promise<unknown>[] = [];
      const call = run((tx) => {
        rest = [
          take(tx)
            .then(() => take(tx))
            .then(() => take(tx)),
          ended.opened.then(() => take(tx)),
        ];
        return Promise.all([refuse(tx), ...rest]);
      });
      await expect(call).rejects.toThrow(FailureError);
      ended.open();
      expect((await Promise.allSettled(rest))[1]).toMatchObject({ status: 'rejected' });
      expect(await balances()).toEqual(UNTOUCHED);
    });

    it('waits for statements that were not awaited', async () => {
      await run(async (tx) => void take(tx).then(() => orm.add(tx, 2, 30)));
      expect(await balances()).toEqual([70, 130, 100]);
    });

    it('rejects the handle after its call, also within the next (OG1)', async () => {
      let kept: unknown;
      await run(async (tx) => {
        kept = tx;
      });
      await expect(take(kept)).rejects.toThrow();
      await expect(barrier.call(branch('action', '2'), () => take(kept))).rejects.toThrow();
      expect(await balances()).toEqual(UNTOUCHED);
    });

    it('leaves the outer instance alone, whose work outlasts a rollback', async () => {
      const failing = run(async (tx) => {
        await orm.add(tx, 2, 30);
        await orm.outerTransaction(take);
        throw new Error('lost');
      });
      await expect(failing).rejects.toThrow('lost');
      expect(await balances()).toEqual(DEBITED);
    });

    if (name === 'Drizzle') {
      it('has checkHandler find a write on the outer instance', async () => {
        const check = (handler: Handler) =>
          checkHandler({
            async setup() {
              const [before = 0] = await balances();
              return {
                action: branchHandler(async (call) => void (await barrier.call(call, handler))),
                state: async () => before - ((await balances())[0] ?? 0),
              };
            },
          });
        await check(async (tx) => orm.add(tx, 1, -1));
        await expect(check(async () => orm.add(orm.outer, 1, -1))).rejects.toThrow(
          'before a commit',
        );
      });
    }

    it('does not take a query that never ran for work', async () => {
      const build = (tx: unknown) => orm.unexecuted?.(tx) ?? { execute() {}, compile() {} };
      await expect(run(async (tx) => build(tx))).rejects.toThrow('Call its execute()');
      await expect(run((tx) => Promise.all([take(tx), build(tx)]))).rejects.toThrow(UsageError);
      await expectNothingHappened();
    });

    it('prunes old rows', async () => {
      await run(take);
      await ledger.query("UPDATE dtm_barrier.barrier SET create_time = '2001-01-01'");
      const cluster = await fakeCluster();
      const { deletedRows } = await cluster.client.pruneBarrier(barrier, { clusterId: 'c' });
      expect(deletedRows).toBeGreaterThan(0);
      // The row without a gid holds the database's id.
      expect(await ledger.query("SELECT gid FROM dtm_barrier.barrier WHERE gid <> ''")).toEqual([]);
    });

    it('cannot be made of a transaction', async () => {
      await orm.outerTransaction(async (tx) => expect(() => orm.barrierOf(tx)).toThrow(UsageError));
    });

    it('uses the isolation level, and names a missing column', async () => {
      await ledger.query(
        `CREATE TABLE old_${name} ${isPostgres ? '(LIKE dtm_barrier.barrier INCLUDING ALL)' : 'LIKE dtm_barrier.barrier'}`,
      );
      await ledger.query(`ALTER TABLE old_${name} DROP COLUMN result`);
      const old = orm.barrier({
        table: `old_${name}`,
        isolationLevel: isPostgres ? 'repeatable read' : 'read committed',
      });
      await expect(old.remember(branch(), take)).rejects.toThrow('ADD COLUMN result');
      const call = old.call(branch(), async (tx) => {
        await orm.raw(tx, 'UPDATE account SET balance = 0 WHERE id = 9');
        // At the default level, MySQL would hold a lock on the gap, and PostgreSQL allow the update.
        if (!isPostgres) await ledger.query('INSERT INTO account VALUES (9, 0)');
        await ledger.query(
          isPostgres ? 'UPDATE account SET balance = 100' : 'DELETE FROM account WHERE id = 9',
        );
        await take(tx);
      });
      if (isPostgres) await expect(call).rejects.toThrow();
      else await call;
      expect(await balances()).toEqual(isPostgres ? UNTOUCHED : DEBITED);
    });

    if (!isPostgres)
      it('never skips the repeat of a call that a procedure has half committed', async () => {
        const half: Handler = async (tx) => {
          await take(tx);
          await orm.raw(tx, 'CALL settle()');
          throw new Error('later');
        };
        await expect(run(half)).rejects.toThrow('later');
        await expect(run(take)).rejects.toThrow('has committed a part');
        await expect(barrier.call(branch('compensate'), take)).rejects.toThrow(
          'has committed a part',
        );
        expect(await balances()).toEqual(DEBITED);
      });

    if (isPostgres)
      it('fails only the call whose session the database ends', async () => {
        const lost = run(async (tx) => {
          await take(tx);
          await ledger.query(
            "SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity WHERE state = 'idle in transaction'",
          );
          await take(tx);
        });
        await expect(lost).rejects.toThrow();
        await expectNothingHappened();
      });

    it('discards a read-only connection', async () => {
      const one = await open(server, 1);
      onTestFinished(async () => void (await one.close()));
      const call = (): Promise<unknown> =>
        one.barrier().call(branch(), async (tx) => await one.add(tx, 1, -30));
      await one.raw(
        one.outer,
        `SET SESSION ${isPostgres ? 'CHARACTERISTICS AS' : ''} TRANSACTION READ ONLY`,
      );
      await expect(call()).rejects.toThrow();
      expect(await call()).toMatchObject({ kind: 'done' });
      expect(await balances()).toEqual(DEBITED);
    });
  });
});
