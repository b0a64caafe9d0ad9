import { describe, expect, it } from 'vitest';
import {
  button,
  confirm,
  confirmAndClose,
  HOSTILE,
  HOSTILE_SHOWN,
  MARKUP,
  shows,
} from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';

describe('the pages of targets and alerts', () => {
  it('lead from an alert to its target, which is paused by keyboard, limited and resumed', async () => {
    const service = await stage.service();
    const target = service.url;
    const gid = `alerted-${MARKUP}`;
    service.fail({ status: 503 });
    await stage.seed.saga(gid, [`${target}/pay`]);
    await expect
      .poll(async () => {
        await stage.v1('POST /v1/transactions/{gid}/retry', { gid });
        return (await stage.v1('GET /v1/alerts', {})).alerts.map((alert) => alert.target);
      })
      .toContain(target);

    const page = await open('/alerts?state=open', { as: 'operator' });
    const [main, dialog] = [page.getByRole('main'), page.getByRole('dialog')];
    const link = page.getByRole('link', { name: target, exact: true });
    await shows(page.getByRole('row').filter({ has: link }), MARKUP);
    await link.click();
    await shows(page.getByRole('region', { name: 'Open alerts' }), 'HTTP 503');
    await shows(page.getByRole('region', { name: 'Egress check' }), 'Allowed');
    await shows(page.getByRole('table', { name: 'Addresses' }), new URL(target).host);

    const tabTo = (place: typeof main) =>
      expect
        .poll(
          async () => {
            await page.keyboard.press('Tab');
            return place.evaluate((element) => element === document.activeElement);
          },
          { interval: 1 },
        )
        .toBe(true);
    await tabTo(button(main, 'Pause'));
    await page.keyboard.press('Enter');
    await shows(dialog, 'Timeouts keep running');
    await tabTo(dialog.getByLabel('Reason'));
    await page.keyboard.insertText(HOSTILE);
    await page.keyboard.press('Enter');
    await shows(page.locator('.toast'), 'Done.');
    await shows(main.locator('dl', { hasText: 'Paused by' }), HOSTILE_SHOWN);
    await shows(page.getByRole('table', { name: 'History' }), HOSTILE_SHOWN);

    await button(main, 'Limits').click();
    await dialog.getByLabel('Calls per second').fill('2oo');
    await shows(dialog, 'Enter a number');
    await dialog.getByLabel('Calls per second').fill('200');
    await shows(dialog, /Before No limit\s+After 200/);
    await stage.v1('POST /v1/targets/{target}/limits', { target, concurrency: 7 });
    await confirmAndClose(page, 'Set limits');
    await button(main, 'Resume').click();
    await confirmAndClose(page, 'Resume');
    expect(await stage.v1('GET /v1/targets/{target}', { target })).toMatchObject({
      pause: null,
      limits: { callsPerSecond: 200, concurrency: 7 },
    });
  });

  it('keep a target on which something is stuck when another node is made leader', async () => {
    const service = await stage.service();
    const target = service.url;
    service.fail({ status: 500 });
    await stage.seed.saga('forgotten-target', [`${target}/pay`]);
    await expect
      .poll(async () => (await stage.v1('GET /v1/stuck', {})).groups.map((group) => group.target))
      .toContain(target);
    const next = ((await stage.cluster.leader()).id % 3) + 1;
    const page = await open('/cluster');
    const member = page.getByRole('region', { name: `Node ${next}` });
    await shows(member, /\d+\.\d+\.\d+.*iB free/s);
    await button(member, 'Make leader').click();
    await confirm(page, 'Make leader');
    await shows(page.locator('.toast'), new RegExp(`Leader\\s+Node ${next}`));

    await page.goto(`/targets?show=trouble&q=${target}`);
    await page.getByRole('link', { name: target, exact: true }).click();
    await shows(page.getByRole('main'), /Stuck\s+1\s+wait for it/);
  });

  it('show a hostile name as text, and explain why a URL may not be called', async () => {
    const page = await open(`/target?name=${encodeURIComponent(HOSTILE)}`);
    await shows(page.getByRole('heading', { level: 1 }), HOSTILE_SHOWN);
    await shows(page.getByRole('main').getByRole('alert'), '<img');
    await page.getByRole('main').getByRole('link', { name: 'Targets' }).click();
    await button(page, 'Check a URL').click();
    // No step may lead to the cluster itself.
    await page
      .getByRole('dialog')
      .getByLabel('URL')
      .fill(`${(await stage.cluster.leader()).url}/v1/node`);
    await page.keyboard.press('Enter');
    await shows(page.getByRole('dialog'), 'Denied');
  });
});
