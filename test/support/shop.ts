// An order service with a stock and a payment service, in which one typical mistake can be planted.

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import Database from 'libsql';
import {
  type Branch,
  barrierSchema,
  createWorkflow,
  FailureError,
  serveBranch,
  sqliteBarrier,
  typed,
} from '../../src/client/index.ts';
import type { FetchHandler, Scenario } from '../../src/testing/index.ts';

export type Mistake =
  | 'no barrier'
  | 'compensation is not idempotent'
  | 'compensation fails when there is nothing to undo'
  | 'late action'
  | 'unrecorded random value'
  | 'lost result';

const STOCK = 10;
const BALANCE = 100;
const PRICE = 30;

interface Order {
  readonly reference: string;
}

export function handlerOf(serve: (branch: Branch, payload: never) => unknown): FetchHandler {
  return async (request) => {
    const payload = JSON.parse((await request.text()) || 'null') as never;
    const answer = await serveBranch(request.url, async (branch) => await serve(branch, payload));
    return new Response(answer.body, answer);
  };
}

class Shop {
  readonly database = new Database(':memory:');
  readonly #barrier = sqliteBarrier(this.database);
  readonly #mistake: Mistake | undefined;

  constructor(mistake: Mistake | undefined) {
    this.#mistake = mistake;
    this.database.exec(`${barrierSchema('sqlite').join(';')};
      CREATE TABLE totals (stock, balance); INSERT INTO totals VALUES (${STOCK}, ${BALANCE});
      CREATE TABLE reservations (gid PRIMARY KEY, reference);
      CREATE TABLE payments (id, reference);
      CREATE TABLE receipts (payment)`);
  }

  rows(table: string): Record<string, unknown>[] {
    return this.database.prepare(`SELECT * FROM ${table}`).all() as Record<string, unknown>[];
  }

  #run(sql: string, ...values: unknown[]): number {
    return this.database.prepare(sql).run(values).changes;
  }

  reserve(branch: Branch, { reference }: Order): void {
    const reserve = () => {
      if (this.#run('INSERT OR IGNORE INTO reservations VALUES (?, ?)', branch.gid, reference) > 0)
        this.#run('UPDATE totals SET stock = stock - 1');
    };
    // Idempotent by its key, but nothing remembers that it was released.
    if (this.#mistake === 'late action') reserve();
    else this.#barrier.call(branch, reserve);
  }

  release(branch: Branch): void {
    const release = () => {
      if (this.#run('DELETE FROM reservations WHERE gid = ?', branch.gid) > 0)
        this.#run('UPDATE totals SET stock = stock + 1');
    };
    if (this.#mistake === 'late action') release();
    else this.#barrier.call(branch, release);
  }

  charge(branch: Branch, { reference }: Order): unknown {
    const charge = () => {
      const id = randomUUID();
      this.#run('UPDATE totals SET balance = balance - ?', PRICE);
      this.#run('INSERT INTO payments VALUES (?, ?)', id, reference);
      return { id };
    };
    if (this.#mistake === 'no barrier') return charge();
    if (this.#mistake !== 'lost result') return this.#barrier.remember(branch, charge);
    const result = this.#barrier.call(branch, charge);
    return result.kind === 'done' ? result.value : {};
  }

  refund(branch: Branch): void {
    const refund = () => this.#run('UPDATE totals SET balance = balance + ?', PRICE);
    const result = this.#barrier.call(branch, refund);
    if (result.kind === 'done') return;
    if (this.#mistake === 'compensation is not idempotent' && this.rows('payments').length > 0)
      refund();
    const isUnknown = this.rows('payments').length === 0;
    if (this.#mistake === 'compensation fails when there is nothing to undo' && isUnknown)
      throw new Error('no such payment');
  }

  confirm(branch: Branch, payment: string | undefined): void {
    this.#barrier.call(branch, () => this.#run('INSERT INTO receipts VALUES (?)', payment ?? null));
  }
}

function orderWorkflow(shop: Shop, mistake: Mistake | undefined) {
  return createWorkflow({
    name: 'order',
    signals: { approval: typed<boolean>() },
    async run(flow) {
      const reference =
        mistake === 'unrecorded random value'
          ? randomUUID()
          : await flow.step('reference', () => Promise.resolve(randomUUID()), { readOnly: true });
      const payload = { reference };
      await flow.call('reserve', {
        url: 'http://stock/reserve',
        payload,
        compensate: { url: 'http://stock/release' },
      });
      if (!(await flow.waitFor('approval', { timeout: '3d' }))) throw new FailureError('declined');
      const payment = await flow.call('charge', {
        url: 'http://payments/charge',
        payload,
        result: typed<{ id?: string }>(),
        compensate: { url: 'http://payments/refund' },
      });
      await flow.step(
        'confirm',
        (branch) => Promise.resolve().then(() => shop.confirm(branch, payment.id)),
        { compensate: false },
      );
    },
  });
}

function setUp(mistake: Mistake | undefined, cluster: Parameters<Scenario<never>['setup']>[0]) {
  const shop = new Shop(mistake);
  const order = orderWorkflow(shop, mistake);
  const worker = cluster.client.worker({ callback: 'http://orders/assent', workflows: [order] });
  cluster.serve('http://orders', async ({ url }) => {
    const answer = await worker.serveCallback(url);
    return new Response(answer.body, answer);
  });
  cluster.serve('http://stock/reserve', handlerOf(shop.reserve.bind(shop)));
  cluster.serve('http://stock/release', handlerOf(shop.release.bind(shop)));
  cluster.serve('http://payments/charge', handlerOf(shop.charge.bind(shop)));
  cluster.serve('http://payments/refund', handlerOf(shop.refund.bind(shop)));
  return { shop, order, worker };
}

export function orderScenario(mistake?: Mistake): Scenario<ReturnType<typeof setUp>> {
  return {
    setup: (cluster) => setUp(mistake, cluster),
    async transaction(_cluster, { order, worker }) {
      const handle = await worker.start(order, undefined, { gid: 'order-1' });
      await handle.signal('approval', true);
    },
    invariant({ shop }, { status }) {
      const sold = status === 'succeed' ? 1 : 0;
      const [{ stock, balance } = {}] = shop.rows('totals');
      assert.ok(stock === STOCK - sold, `${sold} sold, but ${String(stock)} of ${STOCK} in stock`);
      const paid = BALANCE - Number(balance);
      assert.ok(paid === sold * PRICE, `${sold} sold for ${PRICE}, but ${paid} paid`);
      if (sold === 0) return;
      const [{ id, reference } = {}] = shop.rows('payments');
      assert.ok(shop.rows('receipts')[0]?.['payment'] === id, 'the receipt lacks the payment');
      const reserved = shop.rows('reservations')[0]?.['reference'];
      assert.ok(reserved === reference, 'the payment has another reference than the reservation');
    },
    teardown: ({ shop }) => shop.database.close(),
  };
}
