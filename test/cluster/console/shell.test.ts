import { expect, it } from 'vitest';
import { open, stage } from './lib/harness.ts';

it('language and theme follow the browser until others are chosen, which are remembered', async () => {
  const page = await open('/', { locale: 'zh-CN', colorScheme: 'dark', width: 360 });
  const scheme = () => page.evaluate(() => getComputedStyle(document.body).colorScheme);
  await page.locator('html[lang=zh-CN]').getByRole('heading', { name: '概览' }).waitFor();
  expect(await scheme()).toBe('dark');
  await page.emulateMedia({ colorScheme: 'light' });
  await expect.poll(scheme).toBe('light');

  for (const name of ['深色', 'English']) {
    await page.getByRole('button', { name: '语言和外观' }).click();
    await page.getByRole('menuitemradio', { name }).click();
  }
  await page.reload();
  await page.locator('html[lang=en]').getByRole('button', { name: 'Menu' }).click();
  expect(await scheme()).toBe('dark');
  await page.getByRole('dialog').getByRole('link', { name: 'Jobs' }).click();
  await page.locator('h1:focus', { hasText: 'Jobs' }).waitFor();
});

it('keys skip the navigation, change the page, find a gid, and can be turned off', async () => {
  const gid = 'shell/gj?%41&#';
  await stage.seed.saga(gid, [`${(await stage.service()).url}/pay`]);
  const page = await open('/');
  const { keyboard } = page;
  await page.locator('.connection[data-state=live]').waitFor();
  await page.getByRole('heading', { name: 'Overview' }).waitFor();
  await keyboard.press('Tab');
  await keyboard.press('Enter');
  await page.locator('main:focus').waitFor();

  await keyboard.type('gc');
  await page.locator('h1:focus', { hasText: 'Cluster' }).waitFor();
  expect(await page.title()).toBe('Cluster · Assent');
  await keyboard.type(`/${gid}\n`);
  await page.locator('h1:focus', { hasText: gid }).waitFor();
  await keyboard.type('/shell\n');
  await page.locator('h1:focus', { hasText: 'Transactions' }).waitFor();

  await keyboard.press('?');
  await page.getByRole('dialog').getByText('Go to Cluster').waitFor();
  await page.getByRole('checkbox', { name: 'Use these shortcuts' }).press('Space');
  await keyboard.press('Escape');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await keyboard.type('gc');
  expect(await page.evaluate(() => location.search)).toBe('?gidPrefix=shell');
});

it('a hidden tab gives up its stream, and a page that gets none polls', async () => {
  const page = await open('/jobs');
  const hide = (value: boolean) =>
    page.evaluate(
      (value) => void Object.defineProperty(document, 'hidden', { value, configurable: true }),
      value,
    );
  await page.locator('.connection[data-state=live]').waitFor();
  await Promise.all([
    page.waitForEvent('requestfailed', (request) => request.url().includes('/v1/events')),
    hide(true),
  ]);
  await page.route('**/v1/events*', (route) => route.abort());
  await hide(false);
  await page.locator('.connection[data-state=polling]').waitFor();
  await page.waitForResponse('**/v1/jobs');
});
