// What a hostile client, or the next user of a browser, could get out of the console.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, expect, it } from 'vitest';
import { curlOf } from '../../../console/src/pages/transaction/curl.ts';
import { startCluster } from '../../unit/server/real-nodes.ts';
import { button, shows } from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';
import { seedsAt } from './lib/seed.ts';

const cluster = await startCluster([1]);
afterAll(cluster.close);
const { v1, config } = cluster.nodes[0]!;
const base = `http://127.0.0.1:${config.listen.httpPort}`;

async function jam(gid: string): Promise<string> {
  const service = await stage.service();
  service.fail({ status: 503, body: 'account 4711' });
  await seedsAt(base).saga(gid, [`${service.url}/pay`]);
  return service.url;
}

it('a gid that cannot be in a path does not stop the list from following changes', async () => {
  await jam('..');
  const page = await open('/transactions', { base });
  const row = page.locator('[data-gid=".."]');
  await shows(row, 'Stuck');
  await seedsAt(base).dtm('forceStop', { gid: '..' });
  await shows(row, 'Force-stopped');
});

it('there is no curl for a URL that the nodes may not call', async () => {
  const { host } = new URL(await jam('denied'));
  await v1('POST /v1/settings', { values: { 'egress.deny': host } });
  const page = await open('/transaction?gid=denied', { base });
  await button(page, 'Show payload and curl').click();
  await shows(page.getByRole('main'), 'No curl command is shown');
  expect(await button(page, 'Copy curl').count()).toBe(0);
});

it('a curl that a client has aimed at a node does not have the rights of the local admin', async () => {
  await jam('aimed');
  const detail = await v1('GET /v1/transactions/{gid}', { gid: 'aimed', payloads: true });
  const line = curlOf(
    { ...detail, data: { ...detail.data!, headers: { note: 'a\r\n\r\nsmuggled' } } },
    {
      ...detail.rows[0]!,
      url: `${base}/v1/tokens`,
      payload: { encoding: 'utf8', data: '{"name":"thief","role":"admin"}' },
    },
  );
  expect(line).not.toContain('smuggled');
  const { stdout } = await promisify(execFile)('bash', ['-c', `${line} --noproxy '*'`]);
  expect(stdout).toMatch(/^HTTP\/1.1 40[13]/);
});

it('a viewer who logs in in another tab inherits nothing that the admin has read', async () => {
  await jam('inherited');
  const page = await open('/transaction?gid=inherited', { base });
  await shows(page.getByRole('main'), 'account 4711');
  await page.route('**/v1/transactions/inherited', (route) => route.abort());
  const { secret } = await v1('POST /v1/tokens', { name: 'eve', role: 'viewer' });
  const headers = { authorization: `Bearer ${secret!}` };
  await page.request.post('/v1/login', { headers, data: {}, failOnStatusCode: true });
  await expect
    .poll(async () => {
      await page.evaluate(() => dispatchEvent(new Event('visibilitychange')));
      return button(page, 'Account: eve').count();
    })
    .toBe(1);
  expect(await page.getByRole('main').textContent()).not.toContain('account 4711');
});

it('the overview starts no job for a group without a target, which would take in other groups', async () => {
  await jam('aimless');
  await expect.poll(async () => (await v1('GET /v1/overview')).stuck.groups).not.toEqual([]);
  const overview = await v1('GET /v1/overview');
  const groups = [{ ...overview.stuck.groups[0]!, target: null }];
  const page = await open('/api/ping', { base });
  await page.route('**/v1/overview', (route) =>
    route.fulfill({ json: { ...overview, stuck: { ...overview.stuck, groups } } }),
  );
  await page.goto('/');
  expect(await button(page, 'Retry all').isDisabled()).toBe(true);
});
