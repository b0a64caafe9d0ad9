import { expect, it, onTestFinished } from 'vitest';
import { button, confirmAndClose, shows } from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';

it('an operator pauses and triggers a schedule, and finds the run in its history', async () => {
  const bank = await stage.service();
  const id = 'leap/day';
  const transaction = {
    trans_type: 'msg',
    steps: [{ action: `${bank.url}/pay` }],
    payloads: ['{}'],
  };
  await stage.v1('POST /v1/schedules/{id}', { id, cron: '0 0 29 2 *', transaction });
  onTestFinished(async () => {
    await stage.v1('POST /v1/schedules/{id}/delete', { id });
  });
  const page = await open('/schedules', { as: 'operator' });
  const row = page.locator('tbody tr', { hasText: id });
  await button(row, 'Pause').click();
  expect(await confirmAndClose(page, 'Pause')).toEqual(['schedule', 'pause', id]);
  await shows(row, 'Paused');
  await button(row, 'Trigger').click();
  await confirmAndClose(page, 'Trigger');
  await row.getByRole('link', { name: id }).click();
  await shows(page.locator('tbody'), /Succeeded\s+leap\/day@\S+/);
  await shows(page.getByRole('region', { name: 'Definition' }), `${bank.url}/pay`);
});

it('an operator finds the paused schedules, sees why, and resumes only those shown', async () => {
  const transaction = { trans_type: 'msg', steps: [{ action: 'topic://t' }], payloads: ['{}'] };
  for (const id of ['bill/a', 'bill/b', 'bill/running', 'other']) {
    await stage.v1('POST /v1/schedules/{id}', { id, cron: '0 0 29 2 *', transaction });
    if (id !== 'bill/running')
      await stage.v1('POST /v1/schedules/{id}/pause', { id, reason: 'wrong prices' });
    onTestFinished(async () => {
      await stage.v1('POST /v1/schedules/{id}/delete', { id });
    });
  }
  const page = await open('/schedules', { as: 'operator' });
  await page.getByLabel('Id prefix').fill('bill/');
  await page.getByRole('button', { name: 'All states' }).click();
  await page.getByRole('option', { name: 'Paused' }).click();
  await shows(page.locator('tbody a'), /^bill\/a,bill\/b$/);
  await button(page, 'Resume these 2').click();
  await shows(page.getByRole('dialog'), 'wrong prices');
  await button(page.getByRole('dialog'), 'Resume these 2').click();
  await shows(page.locator('main'), 'No schedule matches');
  expect(await stage.v1('GET /v1/schedules/{id}', { id: 'other' })).toMatchObject({
    state: 'paused',
  });
});
