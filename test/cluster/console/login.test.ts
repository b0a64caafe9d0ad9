import { randomUUID } from 'node:crypto';
import type { Page } from 'playwright-core';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../support/free-ports.ts';
import { IdentityProvider } from '../../support/identity-provider.ts';
import { startCluster } from '../../unit/server/real-nodes.ts';
import { open } from './lib/harness.ts';

const adminToken = randomUUID();
const asAdmin = { authorization: `Bearer ${adminToken}` };
const provider = await IdentityProvider.start();
const port = String((await freePorts(1))[0]);
// For a browser this is another site than the provider's 127.0.0.1, as it is in real life.
const base = `http://localhost:${port}`;
const cluster = await startCluster([1], {
  ...provider.flags,
  'listen.httpPort': port,
  'security.profile': 'strict',
  'security.adminToken': adminToken,
  'security.oidcRedirectUrl': `${base}/login`,
  'egress.allow': '127.0.0.1',
});
const { v1 } = cluster.nodes[0]!;

afterAll(() => Promise.all([cluster.close(), provider.close()]));

async function enterToken(page: Page, token: string): Promise<void> {
  await page.getByLabel('Token').fill(token);
  await page.getByLabel('Token').press('Enter');
}

it('a token leads to the page that was asked for, is kept nowhere, and lasts until it is revoked', async () => {
  const { secret } = await v1('POST /v1/tokens', { name: 'grace', role: 'viewer' }, asAdmin);
  const page = await open('/transactions?gidPrefix=100%2525', { base });
  await enterToken(page, 'wrong');
  await page.getByText('The login was rejected.').waitFor();
  expect(await page.getByRole('button', { name: 'local admin' }).count()).toBe(0);

  await enterToken(page, secret!);
  await page.getByRole('button', { name: 'Account: grace' }).waitFor();
  expect(page.url()).toBe(`${base}/transactions?gidPrefix=100%2525`);
  expect(
    await page.evaluate(() => JSON.stringify([localStorage, sessionStorage, document.cookie])),
  ).toBe('[{},{},""]');

  await v1('POST /v1/tokens/{name}/revoke', { name: 'grace' }, asAdmin);
  await page.getByRole('heading', { name: 'Log in' }).waitFor();
});

it('single sign-on refuses a forged return, comes back to the page, and ends with the logout', async () => {
  provider.person = { sub: '<b>ada</b>' };
  const page = await open('/login?code=forged&state=forged', { base });
  await page.getByText('The login was rejected.').waitFor();
  expect(page.url()).toBe(`${base}/login`);

  await page.goto('/jobs');
  await page.getByRole('button', { name: 'single sign-on' }).click();
  await page.getByText('<b>ada</b>').click();
  expect(page.url()).toBe(`${base}/jobs`);
  await page.getByText('<b>ada</b> · Role: operator').waitFor();

  await page.getByRole('menuitem', { name: 'Log out' }).click();
  await page.getByRole('heading', { name: 'Log in' }).waitFor();
  expect((await page.request.get('/v1/whoami')).status()).toBe(401);
});

it('without a majority, a token still opens the console, which says what is wrong', async () => {
  const pair = await startCluster([1, 2], {
    'security.adminToken': adminToken,
    'api.operationTimeoutMs': '1s',
  });
  onTestFinished(pair.close);
  await pair.nodes[1]!.node.stop();
  const page = await open('/', {
    as: 'stranger',
    base: `http://127.0.0.1:${pair.nodes[0]!.config.listen.httpPort}`,
  });
  await enterToken(page, adminToken);
  await page.getByText('This node cannot reach a quorum.').waitFor();
  await page.getByText('This is the last known state.').waitFor();
  await page.route('**/v1/logout', (route) => route.abort());
  await page.getByRole('button', { name: 'Account' }).click();
  await page.getByRole('menuitem', { name: 'Log out' }).click();
  await page.getByRole('heading', { name: 'Log in' }).waitFor();
});

it('the admin of the machine needs no token, and no link leads from the login to another site', async () => {
  const page = await open('/login?next=//evil.test/jobs');
  const { origin } = new URL(page.url());
  await page.getByRole('button', { name: 'local admin' }).click();
  await page.getByRole('heading', { name: 'Overview' }).waitFor();
  expect(page.url()).toBe(`${origin}/`);
});
