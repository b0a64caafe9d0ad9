// Running rolled-back workflows again, and pausing one transaction, from the pages of transactions.

import { expect, it, onTestFinished } from 'vitest';
import { createWorkflow, FailureError } from '../../../src/client/index.ts';
import { button, confirm, confirmAndClose, shows } from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';
import { startWorker } from './lib/program.ts';

const statusOf = async (gid: string) =>
  (await stage.v1('GET /v1/transactions/{gid}', { gid }).catch(() => undefined))?.status;

/** Rolls the workflows back with a bug, which is fixed afterwards. */
async function rolledBack(
  name: string,
  gids: readonly string[],
  cleanupUrl?: string,
): Promise<void> {
  let hasBug = true;
  const booking = createWorkflow({
    name,
    restartable: true,
    run(flow) {
      if (cleanupUrl !== undefined) flow.onRollback('seat', { url: cleanupUrl });
      return flow.step(
        'check',
        () => {
          if (hasBug) throw new FailureError('wrong fee');
        },
        { compensate: () => undefined },
      );
    },
  });
  const { worker, close } = await startWorker(stage, [booking]);
  onTestFinished(close);
  for (const gid of gids) await worker.start(booking, undefined, { gid });
  await expect.poll(() => Promise.all(gids.map(statusOf))).toEqual(gids.map(() => 'failed'));
  hasBug = false;
}

it('restarts a workflow, whose page then leads to the successor and back', async () => {
  await rolledBack('trip', ['trip-1']);
  const page = await open('/transaction?gid=trip-1', { as: 'operator' });
  await button(page, 'Restart').click();
  await shows(page.locator('.preview'), 'It runs again from the top as trip-1~restart-1');
  await page.getByRole('dialog').getByLabel('Reason').fill('fixed');
  expect((await confirmAndClose(page, 'Restart')).join(' ')).toBe(
    'txn restart trip-1 --reason fixed',
  );
  await expect.poll(() => statusOf('trip-1~restart-1')).toBe('succeed');
  await page.locator('.one-explanation').getByRole('link', { name: 'trip-1~restart-1' }).click();
  await shows(page.locator('.one-explanation'), /A restart of:\s+trip-1/);
});

it('restarts after a cleanup only with its own consent, bound to the preview, and says so in Chinese', async () => {
  await rolledBack('seat', ['seat-1'], `${(await stage.service()).url}/free`);
  const page = await open('/transaction?gid=seat-1', { as: 'operator' });
  const dialog = page.getByRole('dialog');
  await button(page, 'Restart').click();
  await shows(page.locator('.preview'), 'its cleanup has run');
  await dialog.getByLabel('Reason').fill('fixed');
  await button(dialog, 'Restart').click();
  await shows(dialog.getByRole('alert'), 'Redo that first');
  expect(await statusOf('seat-1~restart-1')).toBeUndefined();
  await dialog.getByText('Restart it even if its cleanup has run').click();
  const sent = page.waitForRequest((request) => request.postData()?.includes('"fixed"') === true);
  expect(await confirmAndClose(page, 'Restart')).toContain('--despite-cleanup');
  expect((await sent).postData()).toContain('"planHash"');
  await shows(page.locator('.one-explanation'), /^Restarted\s/);
  const chinese = await open('/transaction?gid=seat-1', { locale: 'zh-CN' });
  await shows(chinese.locator('.one-recap'), /随后已重新运行为 seat-1~restart-1。$/);
});

it('restarts the failures of a filter as a job', async () => {
  await rolledBack('stay', ['stay-1', 'stay-2']);
  const page = await open('/transactions?name=stay&statuses=failed', { as: 'operator' });
  await button(page, 'Restart all').click();
  const dialog = page.getByRole('dialog');
  await shows(dialog.locator('.preview'), /stay-1/);
  await dialog.getByLabel('Reason').fill('fixed');
  await dialog.getByRole('textbox', { name: /^Type/ }).fill('restart');
  await button(dialog, 'Start the job').click();
  await expect
    .poll(() => Promise.all(['stay-1~restart-1', 'stay-2~restart-1'].map(statusOf)))
    .toEqual(['succeed', 'succeed']);
});

it('pauses a saga from its page, and the overview leads to the rule', async () => {
  const bank = await stage.service();
  bank.fail({ status: 503 }, '/pay');
  await stage.seed.saga('fraud-saga', [`${bank.url}/pay`]);
  onTestFinished(async () => {
    bank.heal();
    await stage.v1('POST /v1/pauses/resume', { gid: 'fraud-saga' });
  });
  const page = await open('/transaction?gid=fraud-saga', { as: 'operator' });
  await button(page, 'Pause').click();
  await page.getByRole('dialog').getByLabel('Reason').fill('fraud');
  expect((await confirm(page, 'Pause')).join(' ')).toBe('txn pause fraud-saga --reason fraud');
  const overview = await open('/', { as: 'operator' });
  const notice = overview.locator('.notice', { hasText: 'Transactions are paused.' });
  expect(await notice.getByRole('link', { name: 'See all' }).getAttribute('href')).toMatch(
    /pauses$/,
  );
  await shows(overview.getByRole('main'), 'Finished transactions reach back to');
});
