import { AsyncLocalStorage } from 'node:async_hooks';
import express from 'express';
import Database from 'libsql';
import { describe, expect, it } from 'vitest';
import {
  type Branch,
  barrierSchema,
  branchHandler,
  createRouter,
  createWorkflow,
  FailureError,
  newGid,
  serveBranch,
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
  cluster.serve('http://mail', () =>
    Response.json(write(), { headers: { 'assent-barrier': 'none' } }),
  );
  const insert = (cents: number): void => void database.exec(`INSERT INTO moves VALUES (${cents})`);
  const move = (branch: Branch, cents: number, more?: () => unknown) =>
    barrier.call(branch, () => {
      insert(cents);
      more?.();
    });
  return {
    barrier,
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

type Code = (
  bank: ReturnType<typeof bankIn> & { charges?: Set<string> },
  branch: Branch,
) => unknown;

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

describe('restores', () => {
  const restoring = (action: Code, compensate: Code, isCovered = true) =>
    checkHandler({
      restores: true,
      setup(cluster) {
        const bank = bankIn(cluster);
        bank.outside.isCovered = isCovered;
        const charges = new Set<string>();
        const withCard = { ...bank, charges };
        return {
          action: branchHandler((branch) => action(withCard, branch)),
          compensate: branchHandler((branch) => compensate(withCard, branch)),
          state: () => [bank.state(), charges.size],
          liftRefusal: () => Object.assign(bank.outside, { isCovered: true }),
        };
      },
    });
  const pay: Code = async ({ move, outside, charges }, branch) => {
    try {
      move(branch, 5, () => {
        if (!outside.isCovered) throw new FailureError('no funds');
      });
    } catch (error) {
      if (!(error instanceof FailureError)) throw error;
      await branch.declareFallback();
      charges?.add(branch.gid);
    }
  };
  const refundCard: Code = ({ charges }, { gid }) => charges?.delete(gid);

  it('passes a refund of the wallet and of the fallback', async () => {
    const both: Code = (bank, branch) => [refund(bank, branch), refundCard(bank, branch)];
    await expect(restoring(pay, both, false)).resolves.toBeUndefined();
  });

  it('finds a refund that debits again, or misses either way to pay', async () => {
    await expect(restoring(debit, debit)).rejects.toThrow('When the action is compensated');
    await expect(restoring(pay, refund, false)).rejects.toThrow('changes nothing');
    const cardOnly: Code = (bank, branch) => [bank.move(branch, 0), refundCard(bank, branch)];
    await expect(restoring(pay, cardOnly, false)).rejects.toThrow('without its fallback');
  });
});

describe('a confirm', () => {
  const tcc = (action: Code, confirm: Code, compensate: Code) =>
    checkHandler({
      pattern: 'tcc',
      restores: true,
      setup(cluster) {
        const bank = bankIn(cluster);
        const handler = (code: Code) => branchHandler((branch) => code(bank, branch));
        const [tried, cancel] = [handler(action), handler(compensate)];
        return { action: tried, compensate: cancel, confirm: handler(confirm), state: bank.state };
      },
    });
  const nothing: Code = () => undefined;

  it.each<[string, Code, Code, Code]>([
    ['both phases', debit, debit, refund],
    ['the try', debit, nothing, refund],
    ['the confirm', nothing, debit, nothing],
  ])('passes with work in %s', async (_, action, confirm, cancel) => {
    await expect(tcc(action, confirm, cancel)).resolves.toBeUndefined();
  });

  it('is found without a barrier', async () => {
    const checked = tcc(debit, (bank) => bank.insert(5), refund);
    await expect(checked).rejects.toThrow('the confirm is delivered twice');
  });
});

it('passes a message on commit', async () => {
  const checked = checkHandler({
    setup(cluster) {
      const { barrier, insert, state } = bankIn(cluster);
      const checkBack = branchHandler((branch) => barrier.queryPrepared(branch));
      cluster.serve('http://shop', createRouter({ '/check': checkBack }, { signature: false }));
      const options = { id: 'receipt', barrier, checkBack: 'http://shop/check' };
      const action = branchHandler(async (branch) => {
        const message = cluster.client.msg().add({ action: 'http://mail' });
        await message.sendOnCommit({ ...options, branch }, () => insert(5));
      });
      const compensate = branchHandler((branch) => barrier.call(branch, () => insert(-5)));
      return { action, compensate, state };
    },
  });
  await expect(checked).resolves.toBeUndefined();
});

it("passes a message in the handler's barrier call", async () => {
  const checked = checkHandler({
    setup(cluster) {
      const { barrier, insert, state } = bankIn(cluster);
      const checkBack = branchHandler((branch) => barrier.queryPrepared(branch));
      cluster.serve('http://shop', createRouter({ '/check': checkBack }, { signature: false }));
      const action = branchHandler((branch) =>
        cluster.client
          .msg()
          .add({ action: 'http://mail' })
          .sendOnCommit(
            { id: branch.deriveGid('receipt'), barrier, branch, checkBack: 'http://shop/check' },
            () => insert(5),
          ),
      );
      const compensate = branchHandler((branch) => barrier.call(branch, () => insert(-5)));
      return { action, compensate, state };
    },
  });
  await expect(checked).resolves.toBeUndefined();
});

describe('a URL', () => {
  const served = (hasEnvelope: boolean) =>
    checkHandler({
      restores: true,
      headers: { price: '5' },
      setup(cluster) {
        const bank = bankIn(cluster);
        const prices = new AsyncLocalStorage<number>();
        const move = (branch: Branch, sign: number): unknown =>
          bank.move(branch, sign * (prices.getStore() ?? 0));
        const routes = { '/refund': branchHandler((branch) => move(branch, -1)) };
        const app = express()
          .use((request, _, next) => prices.run(Number(request.headers['price']), next))
          .use(createRouter(routes, { signature: false, onError: () => undefined }).express)
          .post('/debit', async (request, response) => {
            const answer = await serveBranch(request.url, async (branch) => move(branch, 1));
            response.writeHead(hasEnvelope ? 200 : answer.status, answer.headers).end(answer.body);
          });
        cluster.serve('http://shop', app);
        return { action: 'http://shop/debit', compensate: 'http://shop/refund', state: bank.state };
      },
    });

  it("is called through the application's middleware", async () => {
    await expect(served(false)).resolves.toBeUndefined();
  });

  it('is found to respond to an error with 200', async () => {
    await expect(served(true)).rejects.toThrow('the action fails before a commit and is retried');
  });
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
