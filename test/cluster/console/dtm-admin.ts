// Plays the incident of docs/reference/console.md on dtm's own admin page in front of Assent, and then uses the rest of that page:
//
//   node --import tsx test/cluster/console/dtm-admin.ts FOLDER [ORDERS]
//
// FOLDER is what `vite build` makes in dtm's folder `admin`, with the versions of its yarn.lock.
// The script repairs only so many ORDERS, because each takes the same clicks.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createServer, request as forward } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { until } from '../../support/local-cluster.ts';
import { Operator, STUCK_ORDERS } from './lib/operator.ts';
import { CAUSE, seedShop } from './lib/shop.ts';
import { startStage } from './lib/stage.ts';

const PAGE_ROWS = 10;

const [folder = '', orders = '20'] = process.argv.slice(2);
// dtm's server completes the page in the same way.
const index = readFileSync(join(folder, 'index.html'), 'utf8')
  .replaceAll('PUBLIC-PATH-VARIABLE', '')
  .replaceAll('"assets/', '"/assets/');
const assets = readdirSync(join(folder, 'assets')).map((name) => `/assets/${name}`);
const answered = new Set<string>();

const stage = await startStage();
const server = createServer((request, response) => {
  const { url = '', method = '', headers } = request;
  if (url.startsWith('/api/')) {
    const passed = forward(stage.url + url, { method, headers }, (answer) => {
      answered.add(
        `${answer.statusCode!} ${method} ${url.replace(/(gid|position)=[^&]+/, '$1=…')}`,
      );
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers));
    });
    request.pipe(passed).on('error', () => response.destroy());
  } else if (assets.includes(url)) {
    response
      .setHeader('content-type', url.endsWith('.css') ? 'text/css' : 'text/javascript')
      .end(readFileSync(join(folder, url)));
  } else response.setHeader('content-type', 'text/html').end(index);
}).listen(0, '127.0.0.1');
await once(server, 'listening');

try {
  const { payments, steps } = await seedShop(stage, '', STUCK_ORDERS);
  const operator = new Operator();
  const { page, problems } = await stage.visit('/', {
    base: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
  });
  const button = (name: string) => page.getByRole('button', { name, exact: true }).last();
  const text = (words: string) => page.getByText(words, { exact: true }).filter({ visible: true });
  const listed = (name: string) =>
    Promise.all([page.waitForResponse(/\/all\?/), operator.click(button(name))]);

  // The stuck orders are the newest transactions here, so the page is spared the three clicks of its filter.
  for (let at = 0; at < Number(orders); at += 1) {
    if (at > 0 && at % PAGE_ROWS === 0) await listed('Next');
    await operator.click(text('Dialog').nth(at % PAGE_ROWS));
    if (at === 0) {
      await text(steps[1]!).waitFor();
      operator.has('the step of one order');
      console.log('It shows the cause:', (await page.locator('#qs').inputValue()).includes(CAUSE));
      payments.heal();
    }
    await operator.click(button('Reset next cron time'));
    // The answer opens the dialog again.
    await Promise.all([page.waitForResponse(/\/query\?/), operator.click(button('Yes, reset'))]);
    await operator.click(button('Close'));
  }
  await until('the orders have ended', 60_000, async () =>
    (await stage.v1('GET /v1/overview')).unfinished.count === STUCK_ORDERS - Number(orders)
      ? true
      : undefined,
  );
  operator.has(`${orders} orders repaired`);
  console.table(operator.reached);

  await stage.seed.tcc('forgotten', steps, { end: 'open' });
  await page.getByPlaceholder('gid').fill('forgotten');
  await operator.click(
    text('-- Status --'),
    page.locator('.ant-select-item', { hasText: 'prepared' }),
  );
  await listed('Search');
  await text('forgotten').waitFor();
  await page.goto('/admin/global-transactions/detail/forgotten');
  await operator.click(button('ForceStop'), button('Yes, stop it'));
  await text('failed').waitFor();

  // The confirmations of the topics need code that dtm's build loads only with the list of transactions.
  const openTopics = async (): Promise<void> => {
    await page.goto('/');
    await text('forgotten').waitFor();
    if (!(await text('Topics').isVisible())) await text('Key-Value Pairs').click();
    await text('Topics').click();
  };
  await openTopics();
  await operator.click(button('Subscribe'));
  await page.getByPlaceholder('your topic').fill('order-paid');
  await page.getByPlaceholder('your url').fill(steps[0]!);
  await operator.click(button('OK'));
  await text('2').first().waitFor();
  await Promise.all([
    page.waitForEvent('load'),
    operator.click(text('Detail'), text('Unsubscribe').first(), button('Yes')),
  ]);
  await openTopics();
  await operator.click(text('Delete'), button('Yes'));
  await text('Delete topic succeed').waitFor();
  assert.deepEqual((await stage.v1('GET /v1/topics')).topics, []);

  console.log([...answered, ...problems].join('\n'));
  assert.ok([...answered].every((line) => line.startsWith('200 ')));
} finally {
  server.close().closeAllConnections();
  await stage.close();
}
