import { expect, it, onTestFinished } from 'vitest';
import { button, confirm, confirmAndClose, shows } from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';
import { barriers, overflows } from './lib/inspection.ts';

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

it('an operator on a phone backfills a period in the shown zone, and must allow what is in doubt', async () => {
  const [id, bank] = ['nightly', await stage.service()];
  const transaction = {
    trans_type: 'msg',
    steps: [{ action: `${bank.url}/pay` }],
    payloads: ['{}'],
  };
  const times = { cron: '30 2 * 1 *', timeZone: 'Asia/Tokyo' };
  await stage.v1('POST /v1/schedules/{id}', { id, ...times, transaction, paused: true });
  onTestFinished(async () => {
    await stage.v1('POST /v1/schedules/{id}/delete', { id });
  });
  const visit = { as: 'operator', width: 360, timeZone: 'America/New_York' } as const;
  const page = await open(`/schedule?id=${id}`, visit);
  const [dialog, preview] = [page.getByRole('dialog'), page.locator('.preview')];
  await button(page, 'Backfill').click();
  await shows(dialog, /From\s+In UTC-[45]\./);
  await dialog.getByLabel('From').fill('2024-01-04T12:30');
  await dialog.getByLabel('Up to').fill('2024-01-03T12:30');
  await shows(preview, 'is before its start');
  await dialog.getByLabel('Up to').fill('2024-01-05T12:30');
  await shows(dialog, '2024-01-05 12:30:00 UTC-5');
  await shows(
    preview,
    /^What will happen\s+Left out, because they may have run: 2\s+2024-01-05 02:30:00 UTC\+9/i,
  );
  expect(await button(dialog, 'Backfill').isDisabled()).toBe(true);
  await dialog.getByText('Also start the occurrences that may have run').click();
  await shows(preview, 'To be started: 2');
  await dialog.getByLabel('Reason').fill('checked');
  expect([...(await overflows(page)), ...(await barriers(page))]).toEqual([]);
  expect((await confirm(page, 'Backfill')).join(' ')).toBe(
    `schedule backfill ${id} --from 2024-01-04T17:30:00.000Z --to 2024-01-05T17:30:00.000Z --include-in-doubt --reason checked`,
  );
  await expect
    .poll(() => bank.calls.map(({ gid }) => gid))
    .toEqual([`${id}@2024-01-04T17:30:00Z`, `${id}@2024-01-05T17:30:00Z`]);
});
