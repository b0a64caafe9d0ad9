import { expect, it, onTestFinished } from 'vitest';
import { button, confirm, confirmAndClose, MARKUP, shows } from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';

it('an operator on a phone pauses a label with a reason, sees what waits, and resumes at a rate', async () => {
  const bank = await stage.service();
  const page = await open('/', { as: 'operator', width: 390 });
  await button(page, 'Menu').click();
  await page.getByRole('dialog').getByRole('link', { name: 'Pauses' }).click();
  await button(page, 'Pause transactions').click();
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('textbox', { name: 'Label' }).fill(' seller = 42 ');
  await shows(dialog.locator('.preview'), /later starts with .*seller=42/);
  expect(await button(dialog, 'Pause').isEnabled()).toBe(false);
  await dialog.getByLabel('Reason').fill('fraud');
  expect((await confirm(page, 'Pause')).join(' ')).toBe(
    'txn pause --label seller=42 --reason fraud',
  );
  await shows(dialog, '0 steps were granted');
  await button(dialog, 'Close').last().click();

  await stage.seed.sagas('seller-42', 3, [`${bank.url}/pay`], {
    fields: { labels: { seller: '42' } },
  });
  const row = page.locator('tbody tr', { hasText: 'seller=42' });
  await shows(row, /Paused\s+3\s+(now|.* ago)\s+operator-\w+\s+fraud/);
  expect(bank.calls).toEqual([]);
  const list = await open('/transactions?labels=seller%3D42', { width: 390 });
  await shows(list.locator('[data-gid="seller-42-1"]'), 'Paused');
  await list.getByRole('link', { name: 'seller-42-1' }).click();
  await list.getByRole('link', { name: 'See the pause rules' }).waitFor();

  await button(row, 'Resume').click();
  await dialog.getByLabel('Transactions per second').fill('20');
  await shows(dialog.locator('.preview'), '3 transactions continue, at 20 a second');
  expect((await confirmAndClose(page, 'Resume')).join(' ')).toBe(
    'txn resume --label seller=42 --rate 20',
  );
  await expect.poll(() => bank.calls.length).toBe(3);
  await row.waitFor({ state: 'detached' });
});

it('the preview of a pause by name counts the matches, and warns of those that go on', async () => {
  const bank = await stage.service();
  await stage.seed.tcc('pause-tcc', [`${bank.url}/pay`], {
    fields: { name: 'refund' },
    end: 'open',
  });
  onTestFinished(() => stage.seed.dtm('abort', { gid: 'pause-tcc', trans_type: 'tcc' }));
  const page = await open('/pauses', { as: 'operator' });
  await button(page, 'Pause transactions').click();
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('radio', { name: 'Name' }).click();
  await dialog.getByRole('textbox', { name: 'Name' }).fill('refund');
  await shows(dialog.locator('.preview .notice'), '1 match goes on.');
});

it('a viewer sees the rule of a gid as text, and cannot end it', async () => {
  const gid = `paused${MARKUP}`;
  await stage.v1('POST /v1/pauses', { gid, reason: MARKUP });
  onTestFinished(async () => {
    await stage.v1('POST /v1/pauses/resume', { gid });
  });
  const page = await open('/pauses', { as: 'viewer', locale: 'zh-CN' });
  const row = page.locator('tbody tr', { hasText: gid });
  await shows(row, '已暂停');
  expect(await button(row, '恢复').isEnabled()).toBe(false);
});
