// Makes the pictures of docs/reference/console.md from the incident and the payout that this page describes.

import { mkdirSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Page } from 'playwright-core';
import { settled } from './lib/inspection.ts';
import { STUCK_ORDERS } from './lib/operator.ts';
import { startPayouts } from './lib/payout.ts';
import { CAUSE } from './lib/shop.ts';
import { startStage, type Visit } from './lib/stage.ts';

const FOLDER = new URL('../../../docs/pictures/', import.meta.url);
/** With the outage, this fills the two minutes of the chart. */
const GOOD_SECONDS = 80;

const stage = await startStage();
const [stock, payments, shipping] = await Promise.all([
  stage.service(),
  stage.service(),
  stage.service(),
]);
const steps = [
  `${stock.url}/stock/reserve`,
  `${payments.url}/payments/charge`,
  `${shipping.url}/shipping/book`,
];
const namedSteps = steps.map((url) => ({
  name: url.split('/').at(-1),
  action: url,
  compensate: `${url}-undo`,
}));
const counts = { seconds: 0, orders: 0 };

async function tradeForASecond(ordersMax: number): Promise<void> {
  counts.seconds += 1;
  const orders = Math.min(ordersMax, Math.round(11 + 2 * Math.sin(counts.seconds / 9)));
  const begun = Array.from({ length: orders }, () => {
    counts.orders += 1;
    return stage.seed.saga(`order-${70_000 + counts.orders}`, steps, {
      fields: { retry_interval: 3, name: 'checkout', labels: { region: 'eu' }, steps: namedSteps },
    });
  });
  await Promise.all([
    ...begun,
    stage.seed.sagas(`restock-${counts.seconds}`, 4, [steps[0]!]),
    sleep(1_000 - (Date.now() % 1_000)),
  ]);
}

async function visit(address: string, options: Visit = {}): Promise<Page> {
  return (await stage.visit(address, { width: 1_280, height: 800, ...options })).page;
}

async function take(name: string, page: Page): Promise<void> {
  await settled(page);
  await page.locator('.connection[data-state="live"]').waitFor();
  // Chromium's own command can make WebP, which is much smaller than PNG.
  const session = await page.context().newCDPSession(page);
  const { data } = await session.send('Page.captureScreenshot', { format: 'webp', quality: 90 });
  writeFileSync(new URL(`${name}.webp`, FOLDER), data, 'base64');
  await page.context().close();
}

try {
  mkdirSync(FOLDER, { recursive: true });
  while (counts.seconds < GOOD_SECONDS) await tradeForASecond(Number.POSITIVE_INFINITY);
  const good = counts.orders;
  while (shipping.calls.length < good) await sleep(20);
  payments.fail({ status: 503, body: CAUSE });
  const opening = visit('/?range=2m');
  while (counts.orders < good + STUCK_ORDERS)
    await tradeForASecond(good + STUCK_ORDERS - counts.orders);
  const overview = await opening;
  await overview.getByText(String(STUCK_ORDERS), { exact: true }).first().waitFor();
  await take('overview', overview);
  await take(
    'transaction',
    await visit(`/transaction?gid=order-${70_001 + good}`, { colorScheme: 'dark', height: 1_000 }),
  );
  const stuck = await visit('/stuck');
  await stuck.getByRole('button', { name: 'Retry all' }).first().click();
  await stuck.getByRole('list', { name: 'Samples' }).first().waitFor();
  await take('retry', stuck);
  const payouts = await startPayouts(stage);
  const gid = 'payout-march';
  const payout = await payouts.start(gid, { sellers: 1_000, declined: 988, slow: 997 });
  while ((await stage.v1('GET /v1/transactions/{gid}', { gid })).rowCounts.succeeded < 998)
    await sleep(20);
  await take('workflow', await visit(`/transaction?gid=${gid}`, { width: 1_440, height: 1_400 }));
  await payout.cancel();
  await payouts.close();
} finally {
  await stage.close();
}
