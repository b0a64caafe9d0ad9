// A narrow screen loses no link, button or column, and needs no sideways scrolling for them.

import type { Page } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import { open, stage } from './lib/harness.ts';
import { goTo, settled } from './lib/inspection.ts';
import { seedShop } from './lib/shop.ts';

const NAME = 'phone';

/** What has content, and is hidden or reaches beyond the screen. */
function lost(page: Page): Promise<string[]> {
  return page.evaluate(() =>
    [...document.querySelectorAll('main :is(td:not(:empty), dd, a, button)')]
      .filter((one) => !one.checkVisibility() || one.getBoundingClientRect().right > innerWidth)
      .map((one) => one.outerHTML.slice(0, 160)),
  );
}

it('every cell, link and button of the pages about services and the cluster is on the screen', async () => {
  const shop = await seedShop(stage, NAME, 3);
  await shop.raiseAlert();
  await stage.seed.keptKey(NAME, shop.steps[1]!);
  await stage.seed.queued(NAME);
  await stage.token('viewer');
  const transaction = { trans_type: 'msg', steps: [{ action: shop.steps[0]! }], payloads: ['{}'] };
  const schedule = { id: NAME, cron: '0 0 29 2 *', timeZone: 'Asia/Kolkata', transaction };
  await stage.v1('POST /v1/schedules/{id}', schedule);
  await stage.v1('POST /v1/schedules/{id}/trigger', { id: NAME });
  const hook = { name: NAME, url: shop.payments.url, gidPrefix: `${NAME}told`, attemptsMax: 1 };
  await stage.v1('POST /v1/webhooks', hook);
  await stage.seed.saga(hook.gidPrefix, [shop.steps[0]!]);
  await stage.v1('POST /v1/pauses', { name: NAME, reason: 'The seller is under review.' });
  onTestFinished(async () => {
    await stage.v1('POST /v1/pauses/resume', { name: NAME });
    await stage.seed.dtm('forceStop', { gid: `queued-${NAME}` });
    await stage.v1('DELETE /v1/webhooks/{name}', { name: NAME });
    await stage.v1('POST /v1/schedules/{id}/delete', { id: NAME });
  });

  const page = await open('/jobs', { width: 390 });
  await settled(page);
  const tables = ['/queues', '/keys', '/alerts', '/pauses', '/targets', '/schedules', '/access'];
  tables.push('/webhooks', `/target?name=${shop.payments.url}`, `/schedule?id=${NAME}`);
  for (const address of [...tables, '/topics', '/cluster', '/settings?q=alerts']) {
    await goTo(page, address);
    if (tables.includes(address)) await page.locator('tbody tr').first().waitFor();
    for (const width of [1_280, 1_000, 390]) {
      await page.setViewportSize({ width, height: 800 });
      await expect.poll(() => lost(page), { message: `${address} at ${width}` }).toEqual([]);
    }
  }
});

it('the list shows the end of a long gid, in a row of the usual height', async () => {
  const gid = 'payout-2027-03-seller-4711';
  await stage.seed.saga(gid, [`${(await stage.service()).url}/pay`]);
  const row = (await open(`/transactions?gidPrefix=${gid}`, { width: 360 })).locator('[data-gid]');
  const link = row.getByRole('link', { name: gid });
  expect(
    await link.evaluate((one) => [
      one.scrollWidth - one.clientWidth,
      one.scrollHeight - one.clientHeight,
    ]),
  ).toEqual([0, 0]);
  expect((await row.boundingBox())?.height).toBe(40);
});
