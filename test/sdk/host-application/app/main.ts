// A ticket shop that uses the SDK correctly, among the libraries of an ordinary application.

import './telemetry.ts';
import { sql } from 'drizzle-orm';
import express from 'express';
import {
  type Branch,
  branchHandler,
  createClient,
  createRouter,
  createWorkflow,
  drizzleBarrier,
  FailureError,
  typed,
} from '../../../../src/client/index.ts';
import { audit, db, jobs, prices, tenants, track } from './platform.ts';
import { log, report, traced } from './telemetry.ts';

interface Order {
  readonly tenant: string;
  readonly buyer: string;
  readonly seats: number;
}

class SoldOut extends FailureError {}

const { GATEWAY, ASSENT_URL = '', PORT } = process.env;
const client = createClient({ endpoints: [ASSENT_URL] });
const barrier = drizzleBarrier(db);
const tenant = (): string => tenants.getStore() ?? 'none';
const priceOf = async ({ seats }: Order): Promise<number> =>
  seats * (await prices.forceFetch(tenant()));
const handler = (execute: (branch: Branch, order: Order) => Promise<unknown>) =>
  branchHandler(typed<Order>(), async (branch, order) => {
    await traced(branch.op, () => execute(branch, order));
  });

const pay = handler(async (branch, order) => {
  try {
    await barrier.call(branch, async (tx) => {
      const cents = await priceOf(order);
      void track('payment');
      void jobs.push(() => db.execute(sql`INSERT INTO mails VALUES (${branch.gid})`));
      const { rowCount } = await tx.execute(
        sql`UPDATE wallets SET cents = cents - ${cents} WHERE buyer = ${order.buyer} AND cents >= ${cents}`,
      );
      if (rowCount === 0) throw new FailureError('no funds');
    });
  } catch (error) {
    if (!(error instanceof FailureError)) throw error;
    await branch.declareFallback();
    await fetch(`${GATEWAY}/card?key=${branch.deriveGid('card')}&cents=${await priceOf(order)}`);
  }
});

const refund = handler((branch, order) =>
  barrier.call(branch, async (tx) =>
    tx.execute(
      sql`UPDATE wallets SET cents = cents + ${await priceOf(order)} WHERE buyer = ${order.buyer}`,
    ),
  ),
);

const hold = handler(async (branch, order) => {
  try {
    await barrier.call(branch, async (tx) => {
      const { rowCount } = await tx.execute(
        sql`UPDATE tenants SET seats = seats - ${order.seats} WHERE name = ${tenant()} AND seats >= ${order.seats} AND ${order.seats} < 5`,
      );
      if (rowCount === 0) throw new SoldOut('no row has that many seats');
    });
  } catch (error) {
    report(error);
    if (error instanceof FailureError) await audit(branch.gid);
    throw error;
  }
  await client
    .msg({ gid: branch.deriveGid('points'), retryIntervalSeconds: 1 })
    .add({ action: `${GATEWAY}/${tenant()}/reward`, payload: order })
    .submit();
});

const reward = handler((branch) =>
  barrier.call(branch, (tx) =>
    tx.execute(sql`UPDATE tenants SET points = points + 1 WHERE name = ${tenant()}`),
  ),
);

let formatter: Intl.NumberFormat | undefined;

const purchase = createWorkflow({
  name: 'purchase',
  input: typed<Order>(),
  retryInterval: '1s',
  async run(flow, order) {
    const timings: number[] = [];
    const label = await flow.step(
      'label',
      () => {
        timings.push(performance.now());
        formatter ??= new Intl.NumberFormat('en');
        return formatter.format(order.seats);
      },
      { readOnly: true },
    );
    flow.logger(log).info({ label, timings });
    const base = `${GATEWAY}/${order.tenant}`;
    const call = { payload: order, retry: { initialInterval: 200, backoffCoefficient: 1 } };
    await flow.call('pay', { ...call, url: `${base}/pay`, compensate: { url: `${base}/refund` } });
    await flow.call('hold', { ...call, url: `${base}/hold`, pivot: true, barrier: true });
  },
});

const worker = client.worker({
  callback: `${GATEWAY}/all/callback`,
  workflows: [purchase],
  verifyCallback: false,
  onError: report,
});
const routes = {
  '/pay': pay,
  '/refund': refund,
  '/hold': hold,
  '/reward': reward,
  '/callback': worker,
};
const app = express();
app.use('/:tenant', (request, _response, next) => tenants.run(request.params.tenant, next));
app.use('/:tenant', createRouter(routes, { signature: false, onError: report }).express);
app.post('/:tenant/orders/:gid', express.json(), async (request, response) => {
  await worker.start(purchase, request.body as Order, { gid: request.params.gid });
  response.end();
});
// It has nothing to do with a transaction, but shares the queue and the pool with the handlers.
app.post('/:tenant/visits/:id', async (request, response) => {
  await jobs.push(() =>
    db.execute(sql`INSERT INTO visits VALUES (${request.params.id}) ON CONFLICT DO NOTHING`),
  );
  response.end();
});
app.listen(Number(PORT), '127.0.0.1', () => process.send?.('ready'));
