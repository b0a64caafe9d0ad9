// A two-phase message: it is delivered if and only if bank A's local transaction commits. This
// program is bank A. Bank B and an auditor receive the message.
//
//   1. A pays, and retries               → the message is delivered once
//   2. A has insufficient funds          → nothing is delivered
//   3. A crashes after its commit        → the coordinator checks back, and delivers
//   4. A crashes before its commit       → the coordinator checks back, and drops it
//   5. A pays, and publishes to a topic  → every subscriber gets it
//
// Run: npx tsx examples/patterns/msg.ts [--url http://127.0.0.1:36789 …]

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import {
  Branch,
  type BranchHttpAnswer,
  barrierSchema,
  createClient,
  DuplicateError,
  FailureError,
  newGid,
  serveBranch,
  sqliteBarrier,
} from 'assent/client';
import Database from 'libsql';
import { expectCluster, httpUrls } from './lib/cluster.ts';
import { given } from './lib/given.ts';

const { values } = given(() =>
  parseArgs({
    options: { url: { type: 'string', multiple: true, default: httpUrls() } },
  }),
);
const client = given(() => createClient({ endpoints: values.url }));
await expectCluster(client, values.url);

function openAccount(balance: number) {
  const database = new Database(':memory:');
  for (const statement of barrierSchema('sqlite')) database.exec(statement);
  database.exec('CREATE TABLE account (balance INTEGER)');
  database.prepare('INSERT INTO account VALUES (?)').run(balance);
  return { database, barrier: sqliteBarrier(database) };
}

function balanceOf(database: Database.Database): number {
  const row = database.prepare('SELECT balance FROM account').get();
  return (row as { readonly balance: number }).balance;
}

const a = openAccount(100);
const b = openAccount(0);
const audited: number[] = [];

const ROUTES: Readonly<Record<string, (branch: Branch, amount: number) => void>> = {
  // Bank A's check-back. "No" is final: the barrier blocks a later commit.
  '/a/committed': (branch) => {
    try {
      a.barrier.queryPrepared(branch);
      console.log('   A is asked: it committed');
    } catch (error) {
      if (error instanceof FailureError) console.log('   A is asked: it did not commit');
      throw error;
    }
  },
  // Bank B. A receiver cannot reject a message: it is retried until it succeeds.
  '/b/in': (branch, amount) => {
    const result = b.barrier.call(branch, (database) => {
      database.prepare('UPDATE account SET balance = balance + ?').run(amount);
    });
    console.log(`   B: ${amount} arrives: ${result.kind}`);
  },
  // The auditor has no barrier, so it may see a duplicate.
  '/auditor/note': (_branch, amount) => {
    audited.push(amount);
    console.log(`   auditor: notes ${amount}`);
  },
};

const server = createServer((request, response) => {
  const url = new URL(request.url ?? '/', 'http://services');
  const serve = async (): Promise<BranchHttpAnswer> =>
    await serveBranch(url, async (branch) => {
      const route = ROUTES[url.pathname];
      if (route === undefined) throw new Error(`no such path: ${url.pathname}`);
      const body = request.method === 'GET' ? { amount: 0 } : await json(request);
      route(branch, (body as { readonly amount: number }).amount);
    });
  void serve().then(({ status, headers, body }) => response.writeHead(status, headers).end(body));
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const services = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

function pay(database: Database.Database, amount: number): void {
  const { changes } = database
    .prepare('UPDATE account SET balance = balance - :amount WHERE balance >= :amount')
    .run({ amount });
  if (changes === 0) throw new FailureError(`A has less than ${amount}`);
  console.log(`   A: pays ${amount}`);
}

function message(options: { readonly gid?: string } = {}) {
  // Check back after 2 s without a submit. The default is 35 s.
  return client.msg({ ...options, timeoutToFailSeconds: 2, retryIntervalSeconds: 1 });
}

async function transfer(id: string, amount: number): Promise<string> {
  // On SQLite, the steps come before the call.
  const msg = message().add({ action: `${services}/b/in`, payload: { amount } });
  const options = { id, barrier: a.barrier, checkBack: `${services}/a/committed` };
  try {
    return (await msg.sendOnCommit(options, (database) => pay(database, amount))).kind;
  } catch (error) {
    if (!(error instanceof FailureError)) throw error;
    return error.message;
  }
}

/** One attempt by hand, up to a crash. The check-back reads the row that commits with `pay`. */
async function transferAndDie(amount: number, when: 'before' | 'after'): Promise<string> {
  const gid = newGid();
  const msg = message({ gid }).add({ action: `${services}/b/in`, payload: { amount } });
  await msg.prepare(`${services}/a/committed`);
  const branch = new Branch({ gid, transactionType: 'msg', branchId: '00', op: 'msg' });
  if (when === 'after') a.barrier.call(branch, (database) => pay(database, amount));
  console.log(`   A: dies ${when} its commit`);
  const status = await ended(gid);
  // The sender may only have been paused, and resume now.
  if (when === 'before') commitLate(branch, amount);
  return status;
}

function commitLate(branch: Branch, amount: number): void {
  try {
    a.barrier.call(branch, (database) => pay(database, amount));
  } catch (error) {
    if (!(error instanceof DuplicateError)) throw error;
    console.log('   A: wakes up, and may not commit any more');
  }
}

async function publish(amount: number): Promise<string> {
  const topic = `paid-${newGid()}`;
  await client.subscribe({ topic, url: `${services}/b/in` });
  await client.subscribe({ topic, url: `${services}/auditor/note` });
  const options = { id: newGid(), barrier: a.barrier, checkBack: `${services}/a/committed` };
  const msg = message().addTopic(topic, { amount });
  const { kind } = await msg.sendOnCommit(options, (database) => pay(database, amount));
  await until(() => audited.includes(amount));
  await client.deleteTopic(topic);
  return kind;
}

async function until(holds: () => boolean): Promise<void> {
  const signal = AbortSignal.timeout(30_000);
  while (!holds()) await pause(50, undefined, { signal });
}

/** The final status, which every accepted transaction reaches. */
async function ended(gid: string): Promise<string> {
  const signal = AbortSignal.timeout(30_000);
  for (;;) {
    const status = await client.queryStatus(gid, { signal });
    if (status === 'succeed' || status === 'failed') return status;
    await pause(50, undefined, { signal });
  }
}

let mistakes = 0;
async function expectBalances(status: string, wantedA: number, wantedB: number): Promise<void> {
  await until(() => balanceOf(b.database) >= wantedB);
  const [balanceA, balanceB] = [balanceOf(a.database), balanceOf(b.database)];
  const good = balanceA === wantedA && balanceB === wantedB;
  if (!good) mistakes += 1;
  console.log(`   ${status}: A ${balanceA}, B ${balanceB}${good ? '' : ', WRONG'}\n`);
}

try {
  console.log('1. A pays 30 to B, and retries');
  const id = newGid();
  await expectBalances(await transfer(id, 30), 70, 30);
  await expectBalances(await transfer(id, 30), 70, 30);

  console.log('2. A pays 200 to B');
  await expectBalances(await transfer(newGid(), 200), 70, 30);

  console.log('3. A pays 20 to B, and dies');
  await expectBalances(await transferAndDie(20, 'after'), 50, 50);

  console.log('4. A pays 20 to B, and dies earlier');
  await expectBalances(await transferAndDie(20, 'before'), 50, 50);

  console.log('5. A pays 10, for all who subscribed');
  await expectBalances(await publish(10), 40, 60);

  console.log(mistakes === 0 ? 'the balances are correct' : 'the balances are WRONG');
  process.exitCode = mistakes === 0 ? 0 : 1;
} finally {
  client.close();
  server.close();
  server.closeAllConnections();
}
