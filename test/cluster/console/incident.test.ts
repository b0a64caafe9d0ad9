// The incident of docs/reference/console.md. The clicks that the page states are those counted here. The seconds are only printed.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { open, stage } from './lib/harness.ts';
import { Operator, STUCK_ORDERS } from './lib/operator.ts';
import { CAUSE, seedShop } from './lib/shop.ts';

it('an operator finds why 412 orders are stuck, repairs them all, and sees the record of it', async () => {
  const { payments, shipping, gids } = await seedShop(stage, 'incident-', STUCK_ORDERS);
  const operator = new Operator();
  const page = await open('/');
  const target = page.getByText(payments.url, { exact: true });
  const group = page.locator('.overview-cause').filter({ has: target });
  const dialog = page.getByRole('dialog');
  const menu = (name: string) => page.getByRole('navigation').getByRole('link', { name });
  const act = (name: string, confirmation = name) =>
    operator.click(
      group.getByRole('button', { name }),
      dialog.getByRole('button', { name: confirmation, exact: true }),
    );
  const closed = () => dialog.waitFor({ state: 'detached' });

  await group.filter({ hasText: 'HTTP 503' }).getByText(`${STUCK_ORDERS} stuck`).waitFor();
  operator.has('how many are stuck, on which service, with which error');

  await operator.click(group.getByRole('link', { name: 'oldest' }));
  await page.getByText(CAUSE).first().waitFor();
  operator.has("the service's response");

  await operator.click(menu('Overview'));
  await act('Pause');
  await closed();
  expect(await stage.v1('GET /v1/targets/{target}', { target: payments.url })).toMatchObject({
    health: 'paused',
  });
  operator.has('the service is paused');

  payments.heal();
  await act('Resume');
  await closed();
  await act('Retry all', 'Start the job');
  await page.locator('.toast').getByText('The job has finished.').waitFor();
  await expect
    .poll(() =>
      [...new Set(shipping.calls.map(({ gid }) => gid))].filter((gid) => gids.includes(gid)),
    )
    .toHaveLength(STUCK_ORDERS);
  operator.has('all 412 are repaired');

  await page.mouse.move(0, 0);
  await group.waitFor({ state: 'detached' });
  await operator.click(menu('Audit'));
  await page.getByRole('row').filter({ has: target }).filter({ hasText: 'target.pause' }).waitFor();
  operator.has('who did what');

  console.table(operator.reached);
  const documented = readFileSync(
    new URL('../../../docs/reference/console.md', import.meta.url),
    'utf8',
  );
  for (const [goal, { clicks }] of Object.entries(operator.reached))
    expect(documented).toContain(`| ${goal} | ${clicks} click`);
});
