// The console behind nginx, which serves two clusters under path prefixes with the block of
// docs/reference/console.md, and with a login at a real OpenID provider.

import { randomUUID } from 'node:crypto';
import { afterAll, expect, it } from 'vitest';
import { CONSOLE_PAGES } from '../../../src/server/access/index.ts';
import { startPrefixProxy } from '../../deploy/proxies/prefix.ts';
import { freePorts } from '../../support/free-ports.ts';
import { startCluster } from '../../unit/server/real-nodes.ts';
import { button } from './lib/changes.ts';
import { open } from './lib/harness.ts';
import { startOidcProvider } from './lib/oidc-provider.ts';

const adminToken = randomUUID();
const [port = 0] = await freePorts(1);
const base = `http://localhost:${port}`;
const PREFIX = '/ops/assent';
const groups = [...Array.from({ length: 250 }, () => randomUUID()), 'owners'];
const provider = await startOidcProvider(`${base}${PREFIX}/login`, groups);
const STRICT = { 'security.profile': 'strict', 'security.adminToken': adminToken };
const clusters = {
  [PREFIX]: await startCluster([1], {
    ...STRICT,
    ...provider.flags,
    'security.jwtRoles': 'owners=admin',
    'egress.allow': '127.0.0.1',
  }),
  '/other': await startCluster([1], STRICT),
};
const proxy = await startPrefixProxy(
  port,
  Object.fromEntries(
    Object.entries(clusters).map(([prefix, { nodes }]) => [
      prefix,
      nodes[0]!.config.listen.httpPort,
    ]),
  ),
);

afterAll(async () => {
  await proxy.stop();
  provider.close();
  await Promise.all(Object.values(clusters).map((cluster) => cluster.close()));
});

it('logs in, shows every page, searches and downloads without leaving its prefix', async () => {
  const page = await open(`${PREFIX}/transactions?gidPrefix=a`, { base });
  const events = page.waitForResponse((response) => response.url().includes('/v1/events'));
  await page.getByRole('button', { name: 'single sign-on' }).click();
  await page.getByRole('button', { name: 'Account: ada@example.com' }).waitFor();
  expect(page.url()).toBe(`${base}${PREFIX}/transactions?gidPrefix=a`);
  expect(provider.asked).toContain('/me');
  expect((await events).status()).toBe(200);

  await page.getByRole('link', { name: 'Cluster', exact: true }).click();
  expect(page.url()).toBe(`${base}${PREFIX}/cluster`);
  await page.getByRole('button', { name: /backup/i }).click();
  const download = page.waitForEvent('download');
  await button(page, 'Download').click();
  expect(await (await download).failure()).toBeNull();

  for (const path of CONSOLE_PAGES.filter((one) => one !== '/login')) {
    await page.goto(PREFIX + path);
    await page.locator('#content h1').waitFor();
    expect(await page.locator(`a[href^="/"]:not([href^="${PREFIX}/"])`).count()).toBe(0);
    expect(new URL(page.url()).pathname).toMatch(PREFIX);
  }
  await page.getByRole('searchbox').first().fill('order-7');
  await page.keyboard.press('Enter');
  await page.waitForURL(`${base}${PREFIX}/transaction*`);

  await page.goto('/other/');
  await page.getByLabel('Token').fill(adminToken);
  await page.getByLabel('Token').press('Enter');
  await page.getByRole('heading', { name: 'Overview' }).waitFor();
  await page.goto(`${PREFIX}/`);
  await page.getByRole('button', { name: 'Account: ada@example.com' }).click();
  await page.getByRole('menuitem', { name: 'Log out' }).click();
  await page.getByRole('heading', { name: 'Log in' }).waitFor();
  expect([page.url(), proxy.strays()]).toEqual([`${base}${PREFIX}/login`, []]);
});
