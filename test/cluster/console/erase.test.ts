import { expect, it } from 'vitest';
import { button, confirmAndClose, shows } from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';

it('an operator erases a finished transaction, and its page then has only the outcome', async () => {
  const gid = 'erased-order';
  const steps = [`${(await stage.service()).url}/pay`];
  await stage.seed.saga(gid, steps, { fields: { wait_result: true } });
  const page = await open(`/transaction?gid=${gid}`, { as: 'operator' });
  await button(page, 'Erase').click();
  const dialog = page.getByRole('dialog');
  await shows(dialog, 'Transactions to erase: 1');
  await dialog.getByLabel('Reason').fill('request 4711');
  await dialog.getByLabel(/to confirm/).fill(gid);
  const command = await confirmAndClose(page, 'Erase');
  expect(command).toEqual(['txn', 'erase', gid, '--reason', 'request 4711']);
  await shows(page.getByRole('main'), /has succeeded .* An operator has erased it/);
});
