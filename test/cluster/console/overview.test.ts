// The overview counts everything, so these tests have a node to themselves.

import { readdirSync } from 'node:fs';
import type { Route } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import { startCluster } from '../../unit/server/real-nodes.ts';
import { button, confirmAndClose, shows } from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';
import { seedsAt } from './lib/seed.ts';

const MARKUP = '<img src=x onerror=alert(1)>';

async function startAlone(flags: Readonly<Record<string, string>> = {}) {
  const cluster = await startCluster([1], { 'alerts.retryLimit': '1', ...flags });
  onTestFinished(cluster.close);
  const node = cluster.nodes[0]!;
  const base = `http://127.0.0.1:${node.config.listen.httpPort}`;
  const service = await stage.service();
  service.fail({ status: 503, body: MARKUP });
  const jam = (count: number) => seedsAt(base).sagas(MARKUP, count, [`${service.url}/pay`]);
  return { cluster, node, base, service, jam };
}

it('the cluster is not shown as healthy while backups fail or a webhook drops events', async () => {
  const { node, base, service, jam } = await startAlone({
    'backup.destination': '/dev/null/backups',
  });
  await node.v1('POST /v1/webhooks', { name: 'small', url: service.url, eventsMax: 1 });
  await jam(3);
  const page = await open('/', { base });
  await page.getByText('The backup has been failing').waitFor();
  await page.getByText('small has dropped 2 events').waitFor();
  await page.getByText('The cluster is available, but needs attention.').waitFor();
});

it('a kept key is shown on the overview and the Stuck page, until it is released', async () => {
  const { node, base, service } = await startAlone();
  const steps = [{ action: `${service.url}/pay`, compensate: '' }];
  for (const gid of ['holder', 'waiter'])
    await node.submit({
      gid,
      trans_type: 'saga',
      steps,
      payloads: ['{}'],
      concurrency_key: MARKUP,
    });
  await node.v1('POST /v1/transactions/{gid}/force-stop', { gid: 'holder', reason: 'test' });
  const page = await open('/', { base });
  const main = page.locator('main');
  for (const link of ['Overview', 'Stuck']) {
    await page.getByRole('navigation').getByRole('link', { name: link }).click();
    await page.getByRole('heading', { level: 1, name: link }).waitFor();
    await shows(main, `"${MARKUP}" is kept by holder`);
    expect(await main.textContent()).not.toMatch(/Nothing is stuck|cluster is healthy/);
  }
  await page.getByRole('link', { name: 'Concurrency keys' }).click();
  await button(page.locator('tbody'), 'Release the key').click();
  await shows(page.getByRole('dialog'), 'The key goes to waiter');
  expect(await confirmAndClose(page, 'Release the key')).toEqual([
    'concurrency-key',
    'release',
    MARKUP,
    'holder',
  ]);
  await shows(main, 'No key is kept');
});

it('an incident appears by itself with its cause, and is ended by keyboard', async () => {
  const { node, base, service, jam } = await startAlone();
  const page = await open('/', { base });
  await page.getByText('The cluster is healthy.').waitFor();

  const [gid] = await jam(3);
  await shows(page.locator('main .notice strong').first(), /^3 transactions are stuck.$/);
  const cause = page.getByRole('region', { name: 'What is stuck' });
  await cause.getByText('HTTP 503').waitFor();
  const list = new URL(
    (await cause.getByRole('link', { name: '3 stuck' }).getAttribute('href'))!,
    base,
  );
  expect(Object.fromEntries(list.searchParams)).toEqual({
    target: service.url,
    errorKind: 'http_503',
    stuck: 'true',
  });
  await page.getByRole('region', { name: 'Open alerts' }).getByText(service.url).waitFor();

  service.heal();
  await node.v1('POST /v1/transactions/{gid}/retry', { gid: gid!, reason: `${MARKUP}\u202e` });
  const actions = page.getByRole('region', { name: 'Recent operator actions' });
  await actions.getByText(`${MARKUP}‹U+202E›`).waitFor();
  await actions.getByRole('link', { name: gid! }).waitFor();

  await page.getByRole('radio', { name: '2 min' }).press('Enter');
  await page.getByRole('button', { name: 'Show as table' }).last().press('Enter');
  await page.getByRole('columnheader', { name: 'Succeeded' }).waitFor();
  await cause.getByRole('button', { name: 'Retry all' }).press('Enter');
  const start = (disabled: boolean) =>
    page.getByRole('button', { name: 'Start the job', disabled });
  await start(false).waitFor();
  // The preview of other fields does not count.
  await page.route('**/v1/jobs', (route) =>
    route.request().postData()?.includes('"ratePerSecond":77') ? undefined : route.continue(),
  );
  const rate = page.getByRole('dialog').getByLabel('per second');
  await rate.fill('77');
  expect(await start(true).count()).toBe(1);
  await rate.fill('88');
  await start(false).press('Enter');
  await page.getByText('Nothing is stuck.').waitFor();
  await page.locator('h1:focus').waitFor();
});

it('the charts have an incident that began while nobody looked, and nothing from before the node', async () => {
  const startedMs = Date.now();
  const { node, base, jam } = await startAlone();
  await jam(3);
  const history = () => node.v1('GET /v1/history', { spanMs: 86_400_000 });
  await expect.poll(async () => (await history()).points.map(({ stuck }) => stuck)).toContain(3);
  const { points, sinceMs, stepMs } = await history();
  expect(sinceMs).toBeGreaterThan(startedMs - 60_000);
  const earlier = points.filter(({ timeMs }) => timeMs + stepMs <= sinceMs);
  expect(new Set(earlier.flatMap(({ stuck, begun }) => [stuck, begun]))).toEqual(new Set([null]));

  const page = await open('/', { base });
  const asked = page.waitForResponse(/history\?spanMs=21600000$/);
  await page.getByRole('radio', { name: '6 h' }).click();
  await asked;
  expect(page.url()).toContain('range=6h');
  await shows(page.locator('.chart-legend').first(), /Stuck\s+UTC/);
  await page.getByRole('button', { name: 'Show as table' }).first().click();
  await shows(page.getByRole('table', { name: 'Stuck transactions' }), /\d\d:\d\d:00 UTC\S*\s+3/);
});

it('a viewer learns why a button is disabled, and a page outlives its node', async () => {
  const { cluster, node, base, jam } = await startAlone();
  await jam(1);
  const { secret } = await node.v1('POST /v1/tokens', { name: 'eve', role: 'viewer' });
  const page = await open('/login', { base });
  await page.getByLabel('Token').fill(secret!);
  await page.keyboard.press('Enter');
  await page.getByRole('button', { name: 'Pause', disabled: true }).press('Enter');
  await page
    .getByRole('tooltip')
    .getByText('Your role (viewer) lacks the permission txn:operate.')
    .waitFor();
  expect(await page.getByRole('dialog').count()).toBe(0);
  await page.locator('.connection[data-state=live]').waitFor();

  const scripts = readdirSync(new URL('../../../dist/console/assets', import.meta.url)).filter(
    (name) => name.endsWith('.js'),
  );
  const loaded = () =>
    page.evaluate(() =>
      performance.getEntriesByType('resource').map(({ name }) => name.split('/').at(-1)),
    );
  await expect.poll(loaded).toEqual(expect.arrayContaining(scripts));
  await node.node.stop();
  await page.getByText('This node is not responding.').waitFor();
  await page.locator('main[data-old]').getByText('This is the last known state.').waitFor();

  await page.getByRole('link', { name: 'Topics' }).click();
  await page.getByRole('heading', { name: 'Topics', level: 1 }).waitFor();
  await page.goBack();

  const resumed = page.waitForResponse(/\/v1\/events\?after=\d+$/);
  await cluster.startAnother({}, node);
  await resumed;
  await jam(2);
  await page.getByText('2 transactions are stuck.').waitFor();
  await page.locator('.connection[data-state=live]').waitFor();
});

const DOUBTS = {
  lost: (route: Route) => route.abort(),
  uncertain: (route: Route) =>
    route.fulfill({ status: 503, json: { code: 'OUTCOME_UNKNOWN', message: '' } }),
};

it.each(Object.entries(DOUBTS))(
  'a change whose answer is %s says so, and is not sent again',
  async (_, answer) => {
    const { base, jam } = await startAlone();
    await jam(1);
    const page = await open('/', { base });
    let sent = 0;
    await page.route('**/pause', async (route) => {
      if (route.request().postData()?.includes('dryRun')) return route.continue();
      sent += 1;
      await route.fetch();
      // The dialog has to stay, or nobody would learn of the doubt.
      await page.getByRole('dialog').press('Escape');
      return answer(route);
    });
    await page.getByRole('button', { name: 'Pause' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByRole('button', { name: 'Pause', exact: true }).click();
    await dialog.getByRole('alert').getByText('The outcome is unknown.').waitFor();
    await page.getByText('An operator has paused this target.').waitFor();
    await dialog.getByLabel('Reason').press('Enter');
    await dialog.getByRole('button', { name: 'Close' }).click();
    await page.getByRole('button', { name: 'Resume' }).waitFor();
    expect(sent).toBe(1);
  },
);
