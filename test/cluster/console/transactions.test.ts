// The pages Transactions, One transaction, Stuck and Jobs.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Locator, Page } from 'playwright-core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { open, stage } from './lib/harness.ts';
import { barriers } from './lib/inspection.ts';

const { seed, v1 } = stage;
const MARKUP = '<img src=x onerror=alert(1)>';

const button = (within: Page | Locator, name: string) =>
  within.getByRole('button', { name, exact: true });
const sees = (within: Page | Locator, text: string | RegExp) =>
  within.getByText(text).first().waitFor();
const detailOf = (gid: string) => v1('GET /v1/transactions/{gid}', { gid });
const gidsOn = (page: Page) => page.locator('tbody td:nth-child(3) a').allTextContents();
/** The old list stays on screen while the new one loads, and what is selected in it is then dropped. */
const untilListed = (page: Page) => page.locator('.txn-results[aria-busy=false]').waitFor();
const hasNoMarkup = async (page: Page) => expect(await page.locator('img[src=x]').count()).toBe(0);

async function run(line: string): Promise<string> {
  const assent = `assent() { ASSENT_ENDPOINTS=${stage.url} "${process.execPath}" dist/cli/main.js "$@"; }`;
  return (await promisify(execFile)('bash', ['-c', `${assent}; ${line}`])).stdout;
}

/** A service whose path /pay fails. What still waits for it after the test is stopped. */
async function failing() {
  const service = await stage.service();
  const target = service.url;
  service.fail({ status: 503, body: `answer ${MARKUP}` }, '/pay');
  onTestFinished(async () => {
    await v1('POST /v1/jobs', { action: 'force-stop', target, reason: 'the test is over' });
  });
  const stuck = async () =>
    (await v1('GET /v1/transactions', { target, stuck: true })).transactions;
  return {
    service,
    target,
    urls: [`${target}/reserve`, `${target}/pay`],
    untilStuck: (count: number) => expect.poll(stuck).toHaveLength(count),
  };
}

async function agree(page: Page, label: string, typed?: string): Promise<void> {
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Reason').fill(`reason ${MARKUP}`);
  if (typed !== undefined) {
    const field = dialog.getByLabel(/to confirm/);
    await field.fill(typed);
    await expect.poll(() => button(dialog, label).isEnabled()).toBe(true);
    await field.fill(typed.slice(0, -1));
    expect(await button(dialog, label).isDisabled(), 'half a confirmation').toBe(true);
    await field.fill(typed);
  }
  await button(dialog, label).click();
}

async function carryOut(page: Page, label: string, typed?: string): Promise<void> {
  await agree(page, label, typed);
  await page.getByText('Done.', { exact: true }).waitFor();
  await hasNoMarkup(page);
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

describe('the list of transactions', () => {
  it('follows the search, holds new rows back, keeps old ones current, and leads to a retry by keyboard alone', async () => {
    const { service, urls, untilStuck } = await failing();
    for (const gid of ['keys-1', 'keys-2']) await seed.saga(gid, urls);
    await untilStuck(2);
    const page = await open('/transactions?stuck=true');
    await page.getByLabel('Search by gid prefix').pressSequentially('keys-');
    await untilListed(page);
    await expect.poll(() => gidsOn(page)).toEqual(['keys-2', 'keys-1']);
    expect(page.url()).toContain('?stuck=true&gidPrefix=keys-');

    await seed.saga('keys-3', urls);
    await v1('POST /v1/transactions/{gid}/force-stop', { gid: 'keys-1', reason: 'test' });
    await sees(page.locator('[data-gid=keys-1]'), 'Force-stopped');
    await button(page, 'Show 1 new').waitFor();
    expect(await gidsOn(page)).toEqual(['keys-2', 'keys-1']);
    await button(page, 'Show 1 new').press('Enter');
    await expect.poll(() => gidsOn(page)).toEqual(['keys-3', 'keys-2']);

    service.heal();
    for (const key of ['j', 'j', 'k', 'j', 'Enter']) await page.keyboard.press(key);
    await sees(page, 'which returned 503');
    for (const within of [page, page.getByRole('dialog')]) {
      const retry = button(within, 'Retry');
      await expect.poll(() => retry.isEnabled()).toBe(true);
      while (!(await retry.evaluate((one) => one.matches(':focus'))))
        await page.keyboard.press('Tab');
      await page.keyboard.press('Enter');
    }
    await sees(page, 'The saga succeeded');
    expect((await detailOf('keys-2')).status).toBe('succeed');
  });

  it('scrolls over several pages with few rows in the document, and keeps a saved view', async () => {
    await seed.sagas('scroll', 230, [], { fields: { steps: [{ action: '' }], payloads: [''] } });
    const page = await open('/transactions?gidPrefix=scroll-');
    await button(page, 'Views').click();
    await page.getByLabel('Name for the current filter').fill(MARKUP);
    await button(page, 'Save the view').click();
    await page.goto('/transactions?gidPrefix=scroll-none');
    await sees(page, 'No transaction matches');
    await button(page, 'Views').click();
    await button(page, MARKUP).click();
    await sees(page, /^230 in total/);
    await expect
      .poll(async () => {
        await page.locator('.txn-scroller').evaluate((box) => box.scrollBy(0, 9_000));
        return gidsOn(page);
      })
      .toContain('scroll-99');
    await sees(page, '230 in total');
    expect((await gidsOn(page)).length).toBeLessThan(50);
  });

  it('starts no job for a filter that it cannot read, and none for more than its preview has shown', async () => {
    const { urls, untilStuck } = await failing();
    await seed.msg('bound-late', urls, { end: 'open' });
    await seed.saga('bound-1', urls);
    await untilStuck(1);
    const page = await open(
      `/transactions?gidPrefix=bound-&statuses=submitted,failed&taget=${MARKUP}`,
    );
    await sees(page, `taget=${MARKUP}`);
    expect(await button(page, 'Force-stop all').isDisabled()).toBe(true);
    await page.getByRole('link', { name: 'Continue without it' }).click();
    await button(page, 'Force-stop all').click();
    await sees(page, '1 transaction matches');

    await seed.saga('bound-new', urls);
    const line = await page.getByText(/^assent txn/).textContent();
    expect(await run(`${line!} --dry-run`)).toContain('1 transaction matches');
    await seed.msg('bound-late', urls);
    const sent = page.waitForRequest(
      (request) => request.postData()?.includes('countMax') === true,
    );
    await agree(page, 'Start the job', 'force-stop');
    expect((await sent).postDataJSON()).toMatchObject({ countMax: 1, notUndoneMax: 1 });
    await sees(page, '2 transactions match, and');
    expect((await detailOf('bound-1')).status).toBe('submitted');
    await agree(page, 'Start the job', 'force-stop');
    await sees(page, 'The job has finished.');
    const ends = await Promise.all(['bound-1', 'bound-late', 'bound-new'].map(detailOf));
    expect(ends.map(({ status }) => status)).toEqual(['failed', 'failed', 'submitted']);
  });
});

describe('bulk repairs', () => {
  const statusesOf = async (gids: readonly string[]) =>
    (await Promise.all(gids.map(detailOf))).map(({ status }) => status);

  it('narrows by a click on a name or a label, and repairs only the selected rows', async () => {
    const { urls, untilStuck } = await failing();
    const gids = ['pick-1', 'pick-2', `pick-3'$(id)`, 'pick-4'];
    for (const [at, gid] of gids.entries()) {
      const labels = { region: at === 0 ? 'us' : MARKUP };
      await seed.saga(gid, urls, { fields: { name: `pick ${MARKUP}`, labels } });
    }
    await untilStuck(4);
    const page = await open('/transactions?statuses=prepared,submitted,aborting');
    const dialog = page.getByRole('dialog');
    const row = page.locator('[data-gid=pick-2]');
    await row.waitFor();
    const disabled = () =>
      Promise.all(
        ['Retry', 'Abort', 'Force-stop'].map((it) => button(page, `${it} all`).isDisabled()),
      );
    expect(await disabled()).toEqual([false, true, true]);
    await row.getByRole('link', { name: `pick ${MARKUP}` }).click();
    await expect.poll(disabled).toEqual([false, false, false]);
    await untilListed(page);
    await expect.poll(() => gidsOn(page)).toEqual(gids.toReversed());
    await page.getByLabel('Select pick-1').press('Space');
    await sees(page, '1 selected');
    await row.getByRole('link', { name: `region=${MARKUP}` }).click();
    await expect.poll(() => gidsOn(page)).toHaveLength(3);
    expect(await button(page, 'Abort selected').count(), 'a hidden row stays selected').toBe(0);

    await page.getByLabel('Select the unfinished ones').press('Space');
    await page.getByLabel('Select pick-4').press('Space');
    await sees(page, '2 selected');
    expect(await barriers(page)).toEqual([]);
    await button(page, 'Abort selected').click();
    await sees(dialog, '2 of 2 will be changed.');
    expect(await barriers(page)).toEqual([]);
    const line = (await dialog.locator('.command-line code').textContent())!;
    const dryRuns = await run(line.replace(' -- ', ' --dry-run -- '));
    expect(dryRuns.match(/The rollback of the saga starts/g)).toHaveLength(2);
    await v1('POST /v1/transactions/{gid}/force-stop', { gid: 'pick-2', reason: 'test' });
    await agree(page, 'Abort', 'abort');
    await sees(dialog, 'Not everything was done.');
    await sees(dialog, '1 of 2 changed.');
    await button(dialog, 'Close').click();
    await expect
      .poll(() => statusesOf(gids))
      .toEqual(['submitted', 'failed', 'failed', 'submitted']);

    await button(page, 'More filters').click();
    await dialog.getByLabel('Labels').fill(' region=us , region');
    await button(dialog, 'Apply').click();
    await expect.poll(() => gidsOn(page)).toEqual(['pick-1']);
    await page.getByLabel('Select pick-1').press('Space');
    await button(page, 'Force-stop selected').click();
    await carryOut(page, 'Force-stop', 'force-stop');
    expect(await statusesOf(gids)).toEqual(['failed', 'failed', 'failed', 'submitted']);
  });

  it('says that the others of a preview have finished without the job', async () => {
    const { service, urls, untilStuck } = await failing();
    const [first] = await seed.sagas('rest', 3, urls);
    await untilStuck(3);
    const page = await open('/transactions?gidPrefix=rest-');
    await button(page, 'Retry all').click();
    await sees(page, '3 transactions match');
    service.heal();
    await v1('POST /v1/transactions/{gid}/retry', { gid: first! });
    await expect.poll(() => statusesOf([first!])).toEqual(['succeed']);
    await button(page, 'Start the job').click();
    await sees(page.locator('.toast'), 'It changed 2.');
    await sees(page.locator('.toast'), 'The other 1 had finished');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
  });

  it('gives the total as a lower bound if the node could not count them all', async () => {
    await seed.sagas('bounded', 300, [], { fields: { steps: [{ action: '' }], payloads: [''] } });
    const page = await open('/api/ping');
    await page.route('**/v1/count*', (route) =>
      route.fulfill({ json: { count: 5_000, complete: false } }),
    );
    await page.goto('/transactions?gidPrefix=bounded-');
    await sees(page, 'At least 5,000 in total.');
  });
});

describe('one transaction', () => {
  it('shows foreign text as text, gives a curl that repeats the call, and is edited, aborted and resolved', async () => {
    const { service, target, urls, untilStuck } = await failing();
    const gid = `one'$(id)%41${MARKUP}`;
    const payload = `@'$(id)\n${MARKUP}\u202e`;
    const fields = { branch_headers: { note: MARKUP }, custom_data: JSON.stringify({ MARKUP }) };
    await seed.saga(gid, urls, { payload, fields });
    await untilStuck(1);
    const page = await open(`/transactions?gidPrefix=${encodeURIComponent(gid)}`);
    await sees(page.getByRole('list', { name: 'Filter' }), MARKUP);
    await page.getByRole('link', { name: MARKUP }).click();
    await sees(page.locator('h1'), gid);
    for (const name of ['Explanation', 'Attempts'])
      await sees(page.getByLabel(name), `answer ${MARKUP}`);
    await page.getByRole('img', { name: /Attempt 1: .*503/ }).waitFor();
    expect((await v1('GET /v1/audit', { subject: gid })).records).toEqual([]);

    await button(page, 'Show payload and curl').click();
    for (const name of ['Payload', 'Headers', 'Custom data', 'curl'])
      await sees(page.getByRole('figure', { name }), MARKUP);
    await sees(page, `${MARKUP}‹U+202E›`);
    await button(page, 'Copy curl').click();
    const copied = () => page.evaluate(() => navigator.clipboard.readText());
    await expect.poll(copied).toMatch(/^curl/);
    expect(await run(`${await copied()} --noproxy '*'`)).toContain('503');
    expect(service.calls.at(-1)).toMatchObject({ path: '/pay', gid, body: payload });

    await button(page, 'Edit the call').click();
    await page.getByLabel('URL', { exact: true }).fill(` ${target}/pay?<b> `);
    await page.getByText('Replace the payload').click();
    await page.getByLabel('New payload').fill('三十');
    await sees(page.getByRole('dialog').getByRole('alert'), 'may have taken effect');
    await page.getByText('Force it').click();
    await carryOut(page, 'Edit the call');
    await sees(page, '/pay?<b>');
    await expect.poll(() => service.calls.at(-1)?.body).toBe('三十');

    service.fail({ status: 500 }, '/pay-undo');
    await button(page, 'Abort').click();
    await carryOut(page, 'Abort');
    await page.getByRole('button', { name: '02 compensate Stuck' }).click();
    await button(page, 'Mark as done').click();
    await carryOut(page, 'Mark as done');
    await sees(page, 'The saga failed');
    for (const name of ['Explanation', 'Repairs', 'Audit records'])
      await sees(page.getByLabel(name), `reason ${MARKUP}`);
  });

  it('corrects a header of a keyed step, and records its outcome with the id for its refund', async () => {
    const { service, target, untilStuck } = await failing();
    const gid = 'keyed-1';
    const steps = [
      {
        action: `${target}/pay`,
        compensate: `${target}/refund/{id}`,
        compensate_inputs: { id: '/id' },
        idempotency: {},
      },
    ];
    await seed.saga(gid, [], { fields: { steps, payloads: ['{}'] } });
    await untilStuck(1);
    const page = await open(`/transaction?gid=${gid}`);
    const dialog = page.getByRole('dialog');
    await button(page, 'Edit the headers').click();
    await dialog.getByLabel('Header name').fill('X-Key');
    await dialog.getByLabel('New value').fill('rotated');
    await sees(dialog, 'may have taken effect');
    await dialog.getByText('Force it').click();
    await carryOut(page, 'Edit the headers');
    await button(page, 'Show payload and curl').click();
    await sees(page.getByRole('figure', { name: 'Headers' }), 'X-Key: rotated');
    await sees(page, 'without inputs or idempotency keys');

    await v1('POST /v1/transactions/{gid}/abort', { gid });
    const { idempotencyKey = '?' } = (await detailOf(gid)).rows.find(({ op }) => op === 'action')!;
    await button(page, 'Record the outcome').click();
    await sees(dialog, idempotencyKey);
    await dialog.getByLabel('Reason').fill('asked');
    expect(await button(dialog, 'Record the outcome').isDisabled(), 'no outcome').toBe(true);
    await dialog.getByRole('button', { name: /Outcome/ }).click();
    await page.getByRole('option', { name: 'It succeeded' }).click();
    await dialog.getByLabel('Response (JSON)').fill('{"id":"ch_1"}');
    await sees(dialog, `with the key ${idempotencyKey}, counts as a success`);
    await expect.poll(() => barriers(page)).toEqual([]);
    await agree(page, 'Record the outcome');
    await sees(page, 'The saga failed');
    expect(service.calls.at(-1)).toMatchObject({ path: '/refund/ch_1' });
  });

  it('opens 2,000 rows at the call that is stuck, and explains it in Chinese', async () => {
    const { urls, untilStuck } = await failing();
    const steps = Array.from({ length: 1_000 }, (_, at) => ({ action: at < 30 ? '' : urls[1] }));
    await seed.saga('long-1', [], { fields: { steps, payloads: steps.map(() => '{}') } });
    await untilStuck(1);
    const page = await open('/transaction?gid=long-1', { locale: 'zh-CN' });
    await sees(page, /等待分支 31 的 action 调用.*503/);
    await sees(page, '第 25 至 36 步，共 1,000 步');
    await page.getByLabel('跳转到步骤').fill('1000');
    await sees(page, '分支 1000：action');
    expect(await page.locator('.one-node').count()).toBe(8);
  });
});

describe('a group that is stuck', () => {
  it('is paused and resumed in two clicks each, and its job lists what it could not abort', async () => {
    const { target, urls, untilStuck } = await failing();
    const gid = `group-${MARKUP}`;
    const named = { gid, trans_type: 'tcc' };
    await seed.saga('group-1', urls);
    await seed.tcc(gid, [], { end: 'open' });
    await seed.dtm('registerBranch', {
      ...named,
      branch_id: MARKUP,
      confirm: urls[1],
      cancel: urls[0],
    });
    await seed.dtm('submit', named);
    await untilStuck(2);
    const page = await open('/stuck');
    const group = page.getByRole('article').filter({ hasText: target });
    await sees(group, gid);
    await sees(group, `answer ${MARKUP}`);
    for (const name of ['Pause', 'Resume']) {
      await button(group, name).click();
      await button(page.getByRole('dialog'), name).click();
      await page.getByRole('dialog').waitFor({ state: 'detached' });
    }
    await button(group, 'Abort all').click();
    await sees(page.getByRole('dialog'), gid);
    expect(await page.getByText(/^assent txn/).textContent()).toContain('--error http_503');
    await agree(page, 'Start the job', 'abort');
    await sees(page, 'The job has finished.');
    await sees(page.getByRole('table'), gid);
    await page.getByRole('link', { name: 'Open the job' }).click();
    await sees(page, `reason ${MARKUP}`);
    expect(await page.locator('.job-counts dd').allTextContents()).toEqual(['2', '1', '0', '1']);

    await page.getByRole('link', { name: gid }).click();
    for (const name of ['Explanation', 'Steps', 'Timeline'])
      await sees(page.getByLabel(name), MARKUP);
    await button(page, 'Force-stop').click();
    await carryOut(page, 'Force-stop', gid);
    await sees(page, 'so nothing more is called or undone');
    await hasNoMarkup(page);
  });

  it('can only be looked at by a viewer, while an operator can stop its job', async () => {
    const { target, urls, untilStuck } = await failing();
    const gidPrefix = `viewed-${MARKUP}`;
    await seed.sagas(gidPrefix, 100, urls.slice(1));
    await untilStuck(100);
    const page = await open('/stuck', { as: 'viewer' });
    const isDenied = async (within: Page | Locator, ...names: string[]) => {
      for (const name of names) expect(await button(within, name).isDisabled(), name).toBe(true);
    };
    const group = page
      .getByRole('article')
      .filter({ hasText: target })
      .filter({ hasText: 'HTTP 503' });
    await isDenied(group, 'Pause', 'Retry all', 'Abort all');
    await group.getByRole('link', { name: /\d transaction/ }).click();
    await sees(page, 'Newest first');
    await isDenied(page, 'Retry all', 'Abort all', 'Force-stop all');
    await page.getByRole('link', { name: gidPrefix }).first().click();
    await isDenied(
      page,
      'Retry',
      'Abort',
      'Force-stop',
      'Edit the headers',
      'Edit the call',
      'Mark as done',
      'Show payload and curl',
    );
    expect(await page.locator('main').textContent()).not.toContain(`answer ${MARKUP}`);

    await v1('POST /v1/jobs', { id: 'viewed', action: 'retry', gidPrefix, ratePerSecond: 1 });
    await page.getByRole('link', { name: 'Jobs' }).click();
    await sees(page.getByRole('table', { name: 'Jobs' }), gidPrefix);
    await page.getByRole('link', { name: 'viewed', exact: true }).click();
    await sees(page, 'The job is running.');
    await isDenied(page, 'Stop the job');
    const operator = await open('/job?id=viewed', { as: 'operator' });
    await button(operator, 'Stop the job').click();
    await carryOut(operator, 'Stop the job');
    await sees(page, 'The job was stopped.');
    await sees(page, `reason ${MARKUP}`);
  });
});
