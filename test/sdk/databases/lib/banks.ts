// One account behind a barrier, on each database that has transactions.

import Database from 'libsql';
import { type ClientSession, MongoClient } from 'mongodb';
import {
  type Barrier,
  type Branch,
  barrierSchema,
  mongoBarrier,
  sqliteBarrier,
} from '../../../../src/client/index.ts';
import {
  type Skipped,
  type SqlServer,
  startMariaDb,
  startMongoDb,
  startMySql,
  startPostgreSql,
} from '../index.ts';
import { add, balanceOf, type Ledger, openLedger } from './ledger.ts';

/** A barrier around one account. The business adds `amount`, and returns `result`. */
export interface Bank {
  readonly kind: 'open';
  call(branch: Branch, amount: number): Promise<unknown>;
  /** A call whose business throws. */
  fail(branch: Branch, error: Error): Promise<unknown>;
  remember(branch: Branch, amount: number, result: unknown): Promise<unknown>;
  /** Takes back the `amount` of the action's result. */
  undo(branch: Branch): Promise<unknown>;
  balance(): Promise<number>;
  /** Deletes all records of the barrier. */
  prune(): Promise<unknown>;
  sql?(statement: string): Promise<unknown>;
  readonly ledger?: Ledger;
  readonly table?: string;
  close(): Promise<void>;
}

function around<C>(
  barrier: Barrier<C>,
  change: (connection: C, amount: number) => Promise<unknown>,
) {
  return {
    kind: 'open' as const,
    call: (branch: Branch, amount: number) => barrier.call(branch, (c) => change(c, amount)),
    fail: (branch: Branch, error: Error) => barrier.call(branch, () => Promise.reject(error)),
    remember: (branch: Branch, amount: number, result: unknown) =>
      barrier.remember(branch, (c) => change(c, amount).then(() => result)),
    undo: (branch: Branch) =>
      barrier.undo<{ amount: number }>(branch, async (c, { amount }) => {
        await change(c, -amount);
      }),
  };
}

const onServer =
  (start: () => Promise<SqlServer | Skipped>) => async (): Promise<Bank | Skipped> => {
    const server = await start();
    if (server.kind === 'skipped') return server;
    const ledger = await openLedger(server, 1);
    return {
      ...around(ledger.barrier, (teller, amount) => add(teller, 1, amount)),
      balance: () => balanceOf(ledger, 1),
      sql: (statement) => ledger.query(statement),
      prune: () => ledger.query('DELETE FROM dtm_barrier.barrier'),
      table: 'dtm_barrier.barrier',
      ledger,
      close: () => ledger.close().then(() => server.stop()),
    };
  };

async function onSqlite(): Promise<Bank> {
  const database = new Database(':memory:');
  for (const statement of barrierSchema('sqlite')) database.exec(statement);
  database.exec('CREATE TABLE account (balance INTEGER); INSERT INTO account VALUES (100)');
  const barrier = sqliteBarrier(database);
  const change = (amount: number) =>
    void database.prepare('UPDATE account SET balance = balance + ?').run(amount);
  return {
    kind: 'open',
    call: async (branch, amount) => barrier.call(branch, () => change(amount)),
    fail: async (branch, error) =>
      barrier.call(branch, () => {
        throw error;
      }),
    remember: async (branch, amount, result) =>
      barrier.remember(branch, () => {
        change(amount);
        return result;
      }),
    undo: async (branch) =>
      barrier.undo<{ amount: number }>(branch, (_, { amount }) => change(-amount)),
    balance: async () =>
      (database.prepare('SELECT balance FROM account').get() as { balance: number }).balance,
    sql: async (statement) => database.exec(statement),
    prune: async () => database.exec('DELETE FROM barrier'),
    table: 'barrier',
    close: async () => void database.close(),
  };
}

async function onMongo(): Promise<Bank | Skipped> {
  const server = await startMongoDb();
  if (server.kind === 'skipped') return server;
  const client = await MongoClient.connect(server.url);
  const accounts = client.db('bank').collection<{ balance: number }>('account');
  await accounts.insertOne({ balance: 100 });
  return {
    ...around(mongoBarrier<ClientSession>(client), (session, balance) =>
      accounts.updateOne({}, { $inc: { balance } }, { session }),
    ),
    balance: async () => (await accounts.findOne())!.balance,
    prune: () => client.db('dtm_barrier').collection('barrier').deleteMany(),
    close: () => client.close().then(() => server.stop()),
  };
}

export const BANKS = [
  ['SQLite', onSqlite],
  ['PostgreSQL', onServer(startPostgreSql)],
  ['MariaDB', onServer(startMariaDb)],
  ['MySQL', onServer(startMySql)],
  ['MongoDB', onMongo],
] as const;
