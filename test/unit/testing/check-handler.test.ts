import Database from 'libsql';
import { expect, it } from 'vitest';
import {
  type Branch,
  barrierSchema,
  branchHandler,
  createRouter,
  createWorkflow,
  FailureError,
  newGid,
  sqliteBarrier,
} from '../../../src/client/index.ts';
import { checkHandler, explore, type TestCluster } from '../../../src/testing/index.ts';

function bankIn(cluster: TestCluster) {
  const database = new Database(':memory:');
  database.exec(`${barrierSchema('sqlite').join(';')}; CREATE TABLE moves (cents)`);
  const barrier = sqliteBarrier(database);
  const outside = { writes: 0, isCovered: false };
  const write = () => ({ id: ++outside.writes });
  const card = cluster.provider('http://card', { routes: { 'POST /charges': write } });
  cluster.serve('http://mail', () => Response.json(write()));
  const insert = (cents: number): void => void database.exec(`INSERT INTO moves VALUES (${cents})`);
  const move = (branch: Branch, cents: number, more?: () => unknown) =>
    barrier.call(branch, () => {
      insert(cents);
      more?.();
    });
  return {
    insert,
    move,
    write,
    outside,
    state: () => [database.prepare('SELECT total(cents) FROM moves').raw().all(), outside.writes],
    mail: (gid: string) => cluster.client.msg({ gid }).add({ action: 'http://mail' }).submit(),
    async payOrCharge(branch: Branch, isDeclared: boolean) {
      try {
        move(branch, 5, () => {
          if (!outside.isCovered) throw new FailureError('no funds');
        });
      } catch (error) {
        if (!(error instanceof FailureError)) throw error;
        if (isDeclared) await branch.declareFallback();
        const headers = { 'Idempotency-Key': branch.deriveGid('card') };
        await card.fetch('http://card/charges', { method: 'POST', headers });
      }
    },
  };
}

type Code = (bank: ReturnType<typeof bankIn>, branch: Branch) => unknown;

const check = (action: Code, compensate?: Code) =>
  checkHandler({
    setup(cluster) {
      const bank = bankIn(cluster);
      return {
        action: branchHandler((branch) => action(bank, branch)),
        ...(compensate && { compensate: branchHandler((branch) => compensate(bank, branch)) }),
        state: bank.state,
        liftRefusal: () => Object.assign(bank.outside, { isCovered: true }),
      };
    },
  });

const debit: Code = (bank, branch) => bank.move(branch, 5);
const refund: Code = (bank, branch) => bank.move(branch, -5);
const setWrites =
  (writes: number): Code =>
  (bank) =>
    Object.assign(bank.outside, { writes });

it.each<[string, Code, Code | undefined]>([
  ['a barrier', debit, refund],
  ['a derived gid', (bank, branch) => bank.mail(branch.deriveGid('mail')), undefined],
  ['a declared fallback', (bank, branch) => bank.payOrCharge(branch, true), undefined],
  ['an undeclared fallback', (bank, branch) => bank.payOrCharge(branch, false), undefined],
])('passes a handler with %s', async (_, action, compensate) => {
  await expect(check(action, compensate)).resolves.toBeUndefined();
});

it.each<[string, string, Code]>([
  ['no barrier', 'delivered twice', (bank) => bank.insert(5)],
  [
    'a write outside the transaction',
    'before a commit',
    (bank, branch) => bank.move(branch, 5, bank.write),
  ],
  [
    'a write in the background',
    'before a commit',
    (bank, branch) => bank.move(branch, 5, () => queueMicrotask(bank.write)),
  ],
  [
    'a write that a repeat skips',
    'after a commit',
    (bank, branch) => bank.move(branch, 5).kind === 'done' && bank.write(),
  ],
  ['a random gid', 'delivered twice', (bank) => bank.mail(newGid())],
  [
    'a fallback whose error becomes a refusal',
    "the provider's responses are lost",
    (bank, branch) =>
      bank.payOrCharge(branch, false).catch(() => Promise.reject(new FailureError('declined'))),
  ],
  ['no write', 'without changing the state', () => undefined],
])('finds %s', async (_, finding, action) => {
  await expect(check(action)).rejects.toThrow(finding);
});

it('finds an idempotent action that its compensation misses, or does not block', async () => {
  await expect(check(setWrites(1), refund)).rejects.toThrow('compensation changes nothing');
  await expect(check(setWrites(1), setWrites(0))).rejects.toThrow('arrives before the action');
});

it('explore replays after every step, and so finds one that sets an outer variable', async () => {
  const workflow = createWorkflow({
    name: 'quote',
    async run(flow) {
      let cents = 0;
      const price = (): void => {
        cents = 5;
      };
      await flow.step('price', price, { readOnly: true });
      return await flow.step('total', () => cents, { readOnly: true });
    },
  });
  const explored = explore({
    depth: 1,
    allow: ({ kind }) => kind === 'program-crash',
    setup(cluster) {
      const worker = cluster.client.worker({ callback: 'http://shop/run', workflows: [workflow] });
      cluster.serve('http://shop', createRouter({ '/run': worker }, { signature: false }));
      return worker;
    },
    transaction: async (_, worker) =>
      (await worker.start(workflow, undefined, { gid: 'g' })).result(),
    invariant: (_, { value }) => value !== 0,
  });
  await expect(explored).rejects.toThrow('After 1 failure, the invariant does not hold');
});
