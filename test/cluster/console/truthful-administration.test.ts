// Times, schedules, tokens and settings: the console hides nothing that an operator acts on.

import { expect, it, onTestFinished } from 'vitest';
import { assent } from '../../support/command.ts';
import { v1At } from '../../support/v1.ts';
import { button, confirmAndClose, shows } from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';

const NEVER = '0 0 29 2 *';

function messageTo(url: string) {
  return { trans_type: 'msg', steps: [{ action: url }], payloads: ['{}'] };
}

function deleteAtEnd(id: string): void {
  onTestFinished(async () => {
    await stage.v1('POST /v1/schedules/{id}/delete', { id });
  });
}

it("a schedule's times are in its own zone and in the browser's, and lose their buttons with it", async () => {
  const [id, { url }] = ['tokyo', await stage.service()];
  const transaction = messageTo(url);
  await stage.v1('POST /v1/schedules/{id}', {
    id,
    cron: '30 2 5 1 *',
    timeZone: 'Asia/Tokyo',
    transaction,
  });
  const page = await open(`/schedule?id=${id}`, { timeZone: 'America/New_York' });
  const state = page.getByRole('region', { name: 'State' });
  await shows(state, /-01-05 02:30:00 UTC\+9 \(\d+-01-04 12:30:00 UTC-5\)/);
  await button(page, 'Language and theme').click();
  await page.getByRole('menuitemradio', { name: 'UTC' }).click();
  await shows(state, /-01-05 02:30:00 UTC\+9 \(\d+-01-04 17:30:00 UTC\)/);

  await button(page, 'Trigger').waitFor();
  await stage.v1('POST /v1/schedules/{id}/delete', { id });
  await shows(page.locator('main'), 'This was not found.');
  expect(await page.locator('main').getByRole('button').allInnerTexts()).toEqual(['Try again']);
});

it('a time is entered in the zone in which times are shown', async () => {
  const page = await open('/transactions', { timeZone: 'America/New_York' });
  await button(page, 'Language and theme').click();
  await page.getByRole('menuitemradio', { name: 'UTC' }).click();
  await page.keyboard.press('Escape');
  await button(page, 'More filters').click();
  const dialog = page.getByRole('dialog');
  await shows(dialog, 'In UTC.');
  const field = dialog.locator('[type=datetime-local]').first();
  await field.fill('2024-01-04T12:30');
  expect(await field.inputValue()).toBe('2024-01-04T12:30');
  await button(dialog, 'Apply').click();
  await shows(page.locator('.txn-chips'), '2024-01-04 12:30:00 UTC');
});

it("an alert's stored text says when it was written, and that age keeps ticking", async () => {
  const page = await open('/jobs');
  const updatedMs = Date.now() - 13 * 60_000;
  const alert = {
    id: 'old',
    state: 'open',
    target: '',
    area: 'workflows',
    errorKind: 'workflow_interrupted',
    summary: 'It ended 4 s ago.',
    count: 1,
    countMax: 1,
    gids: [],
    oldestMs: updatedMs,
    openedMs: Date.now() - 5_000,
    updatedMs,
    endedMs: null,
    delivery: 'noWebHook',
  };
  await page.route('**/v1/alerts?*', (route) => route.fulfill({ json: { alerts: [alert] } }));
  await page.getByRole('link', { name: 'Alerts' }).click();
  await shows(page.locator('tbody'), /As of [\d-]+ [\d:]+ UTC · 1\d min ago\s+It ended 4 s ago/);
  const opened = page.locator('[data-label="Opened"]');
  const before = await opened.textContent();
  await expect.poll(() => opened.textContent()).not.toBe(before);
});

it("a schedule's dropped runs are shown, and leave the problems when they are acknowledged", async () => {
  const [id, bank] = ['dropping', await stage.service()];
  bank.fail({ status: 425 });
  await stage.v1('POST /v1/schedules/{id}', { id, cron: NEVER, transaction: messageTo(bank.url) });
  deleteAtEnd(id);
  const first = await stage.v1('POST /v1/schedules/{id}/trigger', { id });
  await expect.poll(() => bank.calls.length).toBeGreaterThan(0);
  onTestFinished(() => stage.seed.dtm('forceStop', { gid: first.gid }));
  const { gid } = await stage.v1('POST /v1/schedules/{id}/trigger', { id });
  await stage.v1('POST /v1/schedules/{id}/pause', { id });
  const kinds = async () =>
    (await stage.v1('GET /v1/problems', {})).problems.flatMap(({ kind, subject }) =>
      subject === id ? kind : [],
    );
  expect(await kinds()).toEqual(['schedule_dropped']);

  const page = await open(`/schedule?id=${id}`, { as: 'operator' });
  const card = page.getByRole('region', { name: 'Needs attention' });
  await shows(card, '1 queued run was dropped.');
  await shows(card, gid);
  await button(card, 'Acknowledge').click();
  expect(await confirmAndClose(page, 'Acknowledge')).toEqual(['schedule', 'acknowledge', id]);
  await card.waitFor({ state: 'detached' });
  expect(await kinds()).toEqual([]);
});

it('the revocation of a token names the schedules that it stops, and its user learns why the login ended', async () => {
  const [name, { url }] = ['planner', await stage.service()];
  const { secret } = await stage.v1('POST /v1/tokens', { name, role: 'admin' });
  const asPlanner = { authorization: `Bearer ${secret!}` };
  const schedule = { cron: NEVER, transaction: messageTo(url) };
  await v1At(stage.url)('POST /v1/schedules/{id}', { id: 'owned', ...schedule }, asPlanner);
  await stage.v1('POST /v1/schedules/{id}', { id: 'unowned', ...schedule });
  for (const id of ['owned', 'unowned']) deleteAtEnd(id);
  const planner = await open('/jobs', { as: 'stranger' });
  await planner.getByLabel('Token').fill(secret!);
  expect(await planner.getByRole('alert').count()).toBe(0);
  await planner.getByLabel('Token').press('Enter');
  await button(planner, `Account: ${name}`).waitFor();

  const warning = 'This stops 1 schedule that the token owns: owned.';
  const dryRun = await assent(`token revoke ${name} --dry-run`, { ASSENT_ENDPOINTS: stage.url });
  expect(dryRun.stdout).toContain(warning);
  const page = await open('/access');
  await page
    .locator('tbody tr', { hasText: name })
    .getByRole('button', { name: 'Revoke' })
    .first()
    .click();
  await shows(page.locator('.preview'), warning);
  await page.getByLabel(`Type ${name} to confirm`).fill(name);
  await confirmAndClose(page, 'Revoke');
  expect((await stage.v1('GET /v1/schedules/{id}', { id: 'owned' })).state).toBe('revoked');
  await shows(planner.getByRole('alert'), /Your login has ended.*revoked/s);
});

it('a logout needs no explanation', async () => {
  const page = await open('/jobs', { as: 'viewer' });
  await page.getByRole('button', { name: 'Account' }).click();
  await page.getByRole('menuitem', { name: 'Log out' }).click();
  await page.getByLabel('Token').waitFor();
  expect(await page.getByRole('alert').count()).toBe(0);
});

it("a setting's first override shows the old value, and a concurrent edit is refused in plain words", async () => {
  const [name, other] = ['targets.releasePerSecond', 'alerts.quietMs'];
  const { settings } = await stage.v1('GET /v1/settings', {});
  const { value } = settings.find((one) => one.name === name)!;
  const page = await open(`/settings?q=${name}`);
  await button(page, `Edit ${name}`).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('New value').fill('7');
  await shows(dialog.locator('.preview'), `per node (${String(value)} on this one)`);
  await stage.v1('POST /v1/settings', { values: { [other]: '61s' } });
  onTestFinished(async () => {
    await stage.v1('POST /v1/settings', { values: { [other]: null } });
  });
  await button(dialog, 'Apply').click();
  await shows(dialog.getByRole('alert'), 'the settings have changed since the preview');
  expect(await dialog.textContent()).not.toContain('basedOn');
});

it('settings are described, and found, in Chinese', async () => {
  const page = await open('/settings?q=日志级别', { locale: 'zh-CN' });
  await shows(page.locator('.setting'), /^logging\.level\s+日志级别。/);
});
