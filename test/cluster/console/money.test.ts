// What the pages and the CLI say about money: what was done, what was undone, and what a repair does.

import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { assent } from '../../support/command.ts';
import { button, confirmAndClose, shows } from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';
import { barriers, overflows, settled } from './lib/inspection.ts';
import { startSettlements } from './lib/settlement.ts';

const { seed, v1 } = stage;
const PHONE = { width: 360 };

const detailOf = (gid: string) => v1('GET /v1/transactions/{gid}', { gid });
const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true });
const cli = async (line: string): Promise<string> =>
  (await assent(`${line} --wide`, { ASSENT_ENDPOINTS: stage.url })).stdout;

async function untilShown(gid: string, expected: object): Promise<void> {
  await expect.poll(() => detailOf(gid)).toMatchObject(expected);
}

/** With PICTURES set to a folder, it also keeps a picture, for whoever works on the pages. */
async function expectUsable(page: Page, name: string): Promise<void> {
  await settled(page);
  const folder = process.env['PICTURES'];
  if (folder !== undefined)
    await page.screenshot({ path: join(folder, `${name}.png`), fullPage: true });
  expect([...(await overflows(page)), ...(await barriers(page))]).toEqual([]);
}

async function settlements() {
  const started = await startSettlements(stage);
  onTestFinished(() => started.close());
  return started;
}

/** Its payout has got an error, so only an operator can say what became of it. */
async function inDoubt(gid: string) {
  const { bank, start } = await settlements();
  bank.fail({ status: 500 }, '/payout');
  const handle = await start(gid);
  await untilShown(gid, { obstacle: { errorKind: 'outcome_unknown' } });
  bank.heal();
  return { bank, handle };
}

async function chooseOutcome(page: Page, outcome: string): Promise<void> {
  await button(page, 'Record the outcome').click();
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('button', { name: /Outcome/ }).click();
  await page.getByRole('option', { name: outcome, exact: true }).click();
  await dialog.getByLabel('Reason').fill('asked the bank');
}

describe('a failed saga', () => {
  /** Reserves, charges, and is refused or stuck at its last step. */
  async function order(gid: string, status: number, charge: object = {}, labels: object = {}) {
    const service = await stage.service();
    service.fail({ status, body: 'out of stock' }, '/ship');
    const steps = ['reserve', 'charge', 'ship'].map((name) => ({
      name,
      action: `${service.url}/${name}`,
      compensate: `${service.url}/undo-${name}`,
      ...(name === 'charge' && charge),
    }));
    await seed.saga(gid, [], { fields: { steps, labels, payloads: ['{}', '{}', '{}'] } });
    return service;
  }

  it('shows a charge without a compensation as not undone, by its name', async () => {
    await order('kept-1', 409, { compensate: '' });
    await untilShown('kept-1', { status: 'failed' });
    const sentence =
      'Step reserve was undone; ship did not succeed; charge was done and is NOT undone.';
    for (const width of [360, 1_440]) {
      const page = await open('/transaction?gid=kept-1', { width });
      await shows(region(page, 'Explanation'), /^Not undone.*Not undone: charge/s);
      await button(page, 'charge compensate Not undone').waitFor();
      await button(page, 'reserve compensate Succeeded').waitFor();
      await shows(region(page, 'What happened'), sentence);
      await shows(
        region(page, 'What happened').getByRole('listitem').last(),
        /^ship\s+Failed\s+\d{4}-.*1 attempt\s+out of stock$/s,
      );
      await shows(region(page, 'What happened'), /reserve\s+Compensated[^{]*undone at \d{4}-/);
      expect(await region(page, 'Timeline').textContent()).not.toContain('charge compensate');
      await expectUsable(page, `saga-${width}`);
    }
    const shown = await cli('txn show kept-1');
    expect(shown).toContain(sentence);
    expect(shown).toMatch(/^charge +not undone +\d{4}-\S+ +[\d,]+ +1 /m);
    expect(shown).toMatch(/^02 +charge +compensate +not undone +0 /m);
  });

  it('shows no refund of a declined charge, and says that everything was undone', async () => {
    const service = await stage.service();
    service.fail({ status: 402 }, '/charge');
    const idempotency = {};
    const steps = [
      {
        name: 'charge',
        action: `${service.url}/charge`,
        compensate: `${service.url}/refund`,
        idempotency,
        refused_by: [402],
      },
    ];
    await seed.saga('declined-1', [], { fields: { steps, payloads: ['{}'] } });
    await untilShown('declined-1', { status: 'failed' });
    const page = await open('/transaction?gid=declined-1');
    await shows(region(page, 'Explanation'), /^Rolled back.*Everything that it did was undone/s);
    await button(page, 'charge compensate Not needed').waitFor();
    expect(await cli('txn show declined-1')).toMatch(/^01 +charge +compensate +not needed/m);
    expect(service.calls.map(({ path }) => path)).toEqual(['/charge']);
  });

  it('is announced as needing a check by a force stop, which leaves its last step in doubt', async () => {
    await order('halted-1', 503);
    await untilShown('halted-1', { obstacle: { errorKind: 'http_503' } });
    const page = await open('/transaction?gid=halted-1');
    await shows(page.locator('.one-attempts'), /next retry scheduled for \d\d:\d\d:\d\d UTC/);
    const list = await open('/transactions?gidPrefix=halted-');
    await button(list, 'Force-stop all').click();
    await shows(list.locator('.preview'), 'You will have to check 1 of them manually');
    await v1('POST /v1/transactions/{gid}/force-stop', { gid: 'halted-1', reason: 'by hand' });
    await shows(region(page, 'Explanation'), /Not undone: reserve, charge, ship \(in doubt\)/);
    const chinese = await open('/transaction?gid=halted-1', { locale: 'zh-CN' });
    await shows(
      chinese.locator('.one-recap'),
      /可能已生效且未撤销：ship；仍有或可能仍有影响未撤销。$/,
    );
  });

  it('differs in the list by what remains, and is found by its reason and its label', async () => {
    const labels = { area: 'europe-west-1', channel: 'mobile-app', customer: 'ada@example.com' };
    await order('listed-refunded', 409, {}, labels);
    await order('listed-charged', 409, { compensate: '' });
    await order('listed-stopped', 503);
    await untilShown('listed-stopped', { obstacle: { errorKind: 'http_503' } });
    await v1('POST /v1/transactions/{gid}/force-stop', {
      gid: 'listed-stopped',
      reason: 'by hand',
    });
    for (const gid of ['listed-refunded', 'listed-charged'])
      await untilShown(gid, { status: 'failed' });
    const page = await open('/transactions', { width: 1_280 });
    const row = (name: string) => page.locator(`[data-gid="listed-${name}"]`);
    await page.getByRole('searchbox', { name: 'Search by gid prefix' }).fill(' listed- ');
    await expect.poll(() => page.locator('[data-gid]').count()).toBe(3);
    await shows(row('refunded'), /Rolled back.*Refused · ship.*out of stock/s);
    await shows(row('charged'), /Not undone.*Refused · ship/s);
    await shows(row('stopped'), /Force-stopped.*by hand/s);
    await expectUsable(page, 'list-1280');
    await expectUsable(await open('/transactions?gidPrefix=listed-', PHONE), 'list-360');
    expect(
      await cli('txn list --gid-prefix listed- --failure refused --failure-text stock'),
    ).toMatch(
      /^GID.*\nlisted-charged .* not undone +refused: .*\nlisted-refunded .* undone +refused: .*\n\n/,
    );

    const dialog = page.getByRole('dialog');
    await button(page, 'More filters').click();
    await dialog.getByLabel('Labels').fill('the customer=ada');
    await button(dialog, 'Apply').click();
    await shows(dialog, '“the customer=ada” is not like key=value');
    await dialog.getByLabel('Labels').fill('customer = ada@example.com');
    await dialog.getByLabel('Reason contains').fill('out of stock');
    await button(dialog, 'Apply').click();
    await expect.poll(() => page.locator('[data-gid]').count()).toBe(1);
    const label = row('refunded').getByRole('link', { name: 'customer=ada@example.com' });
    expect(await label.locator('bdi').evaluate((text) => text.scrollWidth - text.clientWidth)).toBe(
      0,
    );
    await expectUsable(page, 'list-label');
    await page.getByRole('searchbox', { name: 'Search by gid prefix' }).fill('ada');
    await shows(page.getByRole('main'), /beginning of a gid.*key=value/s);
    await page.goto('/transaction?gid=listed-charged%20');
    await shows(region(page, 'Explanation'), /^Not undone/);
  });
});

describe('a payout in doubt', () => {
  it('shows its pending cancellation, and announces the rollback that "no effect" starts', async () => {
    const { bank, handle } = await inDoubt('doubt-1');
    await handle.tryCancel('the seller has left');
    const page = await open('/transaction?gid=doubt-1', PHONE);
    await shows(region(page, 'Explanation'), /Cancellation pending.*Outcome unknown/s);
    await expectUsable(page, 'doubt-360');
    await chooseOutcome(page, 'It had no effect');
    const preview = page.locator('.preview');
    await shows(preview, /pending cancellation takes effect, so the rollback starts.*debit/s);
    expect(await preview.textContent()).not.toContain('is sent');
    await expectUsable(page, 'doubt-dialog-360');
    await confirmAndClose(page, 'Record the outcome');
    await shows(region(page, 'Explanation'), /^Cancelled/);
    await shows(region(page, 'Repairs'), 'Recorded as having had no effect');
    expect(bank.calls.map(({ path }) => path)).toEqual(['/debit', '/payout', '/credit']);
    expect(await cli('txn show doubt-1')).toContain('resolve-branch payout action as not-done');
  });

  it('has its refusal in the history', async () => {
    await inDoubt('doubt-2');
    const page = await open('/transaction?gid=doubt-2');
    await chooseOutcome(page, 'It was refused');
    await confirmAndClose(page, 'Record the outcome');
    await shows(region(page, 'Repairs'), /^Repairs\s+Recorded as refused\s+payout action/);
  });

  it('can get another response if the first misses its schema, and ends with decoded results', async () => {
    const { handle } = await inDoubt('doubt-3');
    const page = await open('/transaction?gid=doubt-3');
    const dialog = page.getByRole('dialog');
    await chooseOutcome(page, 'It succeeded');
    await dialog.getByLabel('Response (JSON)').fill('{"id":7}');
    await button(dialog, 'Record the outcome').click();
    await shows(region(page, 'Explanation'), 'does not fit its schema');
    await button(page, 'Replace the result').click();
    await shows(dialog, /The program reports:.*id.*expected string/s);
    await dialog.getByLabel('Response (JSON)').fill('{"id":"tr_7"}');
    await dialog.getByLabel('Reason').fill('a typo');
    await expectUsable(page, 'replace');
    await button(dialog, 'Replace the result').click();

    await untilShown('doubt-3', { shownStatus: 'waiting' });
    expect(await cli('txn list --status waiting')).toMatch(/^doubt-3 .* waiting /m);
    await shows(
      (await open('/transactions?statuses=waiting')).locator('[data-gid="doubt-3"]'),
      'Waiting',
    );
    await v1('POST /v1/transactions/{gid}/signal', {
      gid: 'doubt-3',
      name: 'confirmed',
      data: '"yes"',
    });
    await shows(region(page, 'Explanation'), 'Signals rejected: confirmed (1)');
    await handle.signal('confirmed', true);
    await shows(region(page, 'Explanation'), /^Succeeded.*Signals rejected: confirmed \(1\)/s);
    expect(await region(page, 'Explanation').textContent()).not.toContain('not taken');

    await shows(region(page, 'What happened'), 'Steps debit, payout and book were done.');
    await button(page, 'Show all results').click();
    await shows(region(page, 'What happened'), /payout.*\{"id":"tr_7"\}.*confirmed.*true/s);
    await button(page, 'Show input and result').click();
    const result = '{"transfer":"tr_7","note":"für Zoë"}';
    await shows(page.getByRole('figure', { name: 'Result', exact: true }).last(), result);
    await expectUsable(page, 'workflow-results');
    const shown = await cli('txn show doubt-3 --payloads');
    expect(shown).toContain(result);
    expect(shown).toMatch(/^payout +committed +\S+ +[\d,]+ +1 .*\{"id":"tr_7"\}$/m);
  });
});

describe('a cancellation', () => {
  async function cancel(page: Page, isAtOnce = false): Promise<void> {
    await button(page, 'Cancel the workflow').click();
    const dialog = page.getByRole('dialog');
    if (isAtOnce) await dialog.getByText(/^End it at once/).click();
    await dialog.getByLabel('Reason').fill('fraud');
  }

  it('is said to have started a rollback, whose compensation can still get stuck', async () => {
    const { bank, start } = await settlements();
    bank.fail({ status: 503 }, '/debit');
    bank.fail({ status: 500 }, '/credit');
    await start('cancel-1');
    await untilShown('cancel-1', { obstacle: { errorKind: 'http_503' } });
    const page = await open('/transaction?gid=cancel-1');
    await cancel(page);
    await confirmAndClose(page, 'Cancel the workflow');
    await shows(page.locator('.toast'), 'The rollback of the workflow starts, and will undo');
    await shows(region(page, 'What happened'), /debit is yet to be undone.*Undo stuck/s);
    bank.heal();
    await v1('POST /v1/transactions/{gid}/retry', { gid: 'cancel-1' });
    await shows(region(page, 'Explanation'), /^Cancelled/);
  });

  it('after a payout promises no rollback, warns of what remains, and is acknowledged', async () => {
    const { start } = await settlements();
    for (const gid of ['paid-1', 'paid-2']) {
      await start(gid);
      await untilShown(gid, { shownStatus: 'waiting' });
    }
    const page = await open('/transaction?gid=paid-1');
    const dialog = page.getByRole('dialog');
    await cancel(page);
    await shows(page.locator('.preview'), 'The abort is pending');
    expect(await dialog.textContent()).not.toMatch(/It is rolled back|Try again/);
    await confirmAndClose(page, 'Cancel the workflow');
    await shows(region(page, 'Explanation'), 'Cancellation pending');
    await cancel(page, true);
    await confirmAndClose(page, 'Cancel the workflow');
    await shows(page.locator('.toast'), /debit, payout\) is NOT undone/);
    await shows(region(page, 'Explanation'), /^Not undone/);
    await button(page, 'Acknowledge').click();
    await button(dialog, 'Acknowledge').click();
    await button(page.locator('.page-head'), 'Acknowledge').waitFor({ state: 'detached' });

    await v1('POST /v1/transactions/{gid}/abort', { gid: 'paid-2', now: true, reason: 'fraud' });
    const list = await open('/transactions?gidPrefix=paid-2');
    await shows(list.locator('[data-gid="paid-2"]'), /Not undone.*Cancelled/s);
    const overview = await open('/', PHONE);
    const problem = overview
      .locator('.problem-list > li')
      .filter({ hasText: 'workflow paid-2 after a pivot' });
    await problem.waitFor();
    await expectUsable(overview, 'overview-360');
    await button(problem, 'Acknowledge').click();
    await button(overview.getByRole('dialog'), 'Acknowledge').click();
    await problem.waitFor({ state: 'detached' });
    expect(JSON.stringify(await v1('GET /v1/problems', {}))).not.toMatch(/paid-\d/);
  });
});

it('a job is followed through a leader change, changes each transaction once, and is in the audit log', async () => {
  const service = await stage.service();
  service.fail({ status: 503 });
  const gids = await seed.sagas('moved', 24, [`${service.url}/pay`]);
  const filter = { gidPrefix: 'moved-', errorKind: 'http_503' };
  await expect.poll(() => v1('GET /v1/count', filter)).toMatchObject({ count: gids.length });
  const page = await open('/transactions?gidPrefix=moved-', PHONE);
  const dialog = page.getByRole('dialog');
  await button(page, 'Retry all').click();
  await dialog.getByLabel('Transactions per second').fill('2');
  await dialog.getByLabel('Reason').fill('the bank is back');
  await shows(dialog, 'in about 12 s');
  service.heal();
  await button(dialog, 'Start the job').click();
  await shows(dialog, 'The job is running');
  await stage.killLeader();
  expect(await dialog.textContent()).not.toContain('Done.');
  const [job] = (await v1('GET /v1/jobs', {})).jobs;
  expect(job?.status).toBe('running');
  await expectUsable(page, 'job-360');
  await page.locator('.toast').getByText('The job has finished. It changed 24.').waitFor();
  for (const gid of gids) {
    const { repairs } = await v1('GET /v1/transactions/{gid}/repairs', { gid });
    expect(repairs.map(({ jobId }) => jobId)).toEqual([job?.id]);
  }

  await page.goto('/transaction?gid=moved-1');
  const records = region(page, 'Audit records');
  await records.getByRole('link', { name: `The job ${job?.id} has changed it` }).waitFor();
  expect(await records.textContent()).not.toContain('no record');
  await records.getByRole('link', { name: /^The job/ }).click();
  await shows(page.getByRole('table'), /job\.start\s+Bulk retry of 24 transactions/);
  await expectUsable(page, 'audit-360');
  expect(await cli(`audit list --subject ${job?.id}`)).toContain('job.start: retry 24');
});
