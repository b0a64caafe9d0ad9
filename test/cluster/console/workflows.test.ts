// Typed workflows, and sagas with names, labels and inputs.

import type { Page } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import { assent } from '../../support/command.ts';
import { button, MARKUP, shows } from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';
import { barriers, overflows } from './lib/inspection.ts';
import { startPayouts } from './lib/payout.ts';
import { startProgram } from './lib/program.ts';
import { startSubscriptions } from './lib/subscription.ts';

const { seed, v1 } = stage;
const statusOf = async (gid: string) => (await v1('GET /v1/transactions/{gid}', { gid })).status;
const boxesOn = (page: Page) => page.locator('.one-step-name strong').allTextContents();
const stepsOn = (page: Page) => page.locator('.flow-name > bdi').allTextContents();
const line = (page: Page, name: RegExp) => page.getByRole('option', { name });
const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true });

async function program(idempotency?: 'key') {
  const started = await startProgram(stage, 'order', idempotency);
  onTestFinished(() => started.close());
  return started;
}

async function expectUsable(page: Page): Promise<void> {
  for (const width of [360, 1_440]) {
    await page.setViewportSize({ width, height: 900 });
    await expect.poll(() => overflows(page)).toEqual([]);
  }
  await expect.poll(() => barriers(page)).toEqual([]);
  expect(await page.locator('img[src=x]').count()).toBe(0);
}

it('a workflow is approved after a rejected signal, blames its service, sleeps, and is cancelled', async () => {
  const { stock, payments, start } = await program();
  payments.fail({ status: 503, body: `locked ${MARKUP}` });
  await start('flow-1', MARKUP, { customer: MARKUP });
  const page = await open('/transaction?gid=flow-1');
  const dialog = page.getByRole('dialog');
  await expect.poll(() => stepsOn(page)).toEqual(['reserve', 'quote', 'approval']);
  await shows(region(page, 'Explanation'), /^Waiting\s+for a signal/);
  expect(await region(page, 'Explanation').textContent()).not.toMatch(/Prepared|Request timeout/);
  await shows(page.locator('.page-head'), /order\s+customer=<img/);
  await line(page, /^approval times out in (2 d 23 h|3 d) Waiting/).click();
  await shows(region(page, 'Step approval: wait'), /times out at \d{4}-/);
  await line(page, /^quote Succeeded/).click();
  await button(page, 'Show the result').click();
  await shows(page.getByRole('figure', { name: 'Result' }), `{"cents":4900,"item":"${MARKUP}"}`);
  await button(page, 'Show input and result').click();
  await shows(page.getByRole('figure', { name: 'Input' }), `{"item":"${MARKUP}"}`);
  await shows(region(page, 'Progress'), 'Version 1, published');
  await button(page, 'Show the progress').click();
  await shows(
    page.getByRole('figure', { name: 'Version 1' }),
    `{"item":"${MARKUP}","stage":"quoted"}`,
  );

  const signal = async (data: string) => {
    await dialog.getByLabel('Data (JSON)').fill(data);
    await button(dialog, 'Send signal').click();
    await dialog.waitFor({ state: 'detached' });
    await shows(page.locator('.toast'), 'The signal was sent.');
  };
  await button(page, 'Send signal').click();
  expect(await dialog.getByLabel('Signal name').inputValue()).toBe('approval');
  await dialog.getByLabel('Signal name').fill('aproval');
  await dialog.getByLabel('Data (JSON)').fill('{approved: true}');
  await shows(dialog, /not waiting for this signal.*not valid JSON/s);
  expect(await button(dialog, 'Send signal').isDisabled()).toBe(true);
  await expectUsable(page);
  await dialog.getByLabel('Signal name').fill('approval');
  await signal('{"approved":"yes"}');
  await shows(region(page, 'Signals'), /Rejected.*expected boolean/s);
  await button(page, 'Send signal').click();
  await signal('{"approved":true}');

  await shows(
    region(page, 'Explanation'),
    new RegExp(`charge at ${payments.url}.*locked <img`, 's'),
  );
  expect(await stepsOn(page)).toEqual(['reserve', 'quote', 'approval', 'charge']);
  await expectUsable(page);
  const stuckList = await open('/transactions?gidPrefix=flow-1');
  const target = stuckList.getByRole('link', { name: payments.url }).locator('bdi');
  expect(await target.evaluate((text) => text.scrollWidth - text.clientWidth)).toBe(0);
  const stuck = await open('/stuck');
  await shows(
    stuck.getByRole('article').filter({ hasText: payments.url }),
    /order\s+at the step charge.*locked <img/s,
  );

  payments.heal();
  await v1('POST /v1/transactions/{gid}/retry', { gid: 'flow-1' });
  await line(page, /^cool-off ends in .* Sleeping/).click();
  const list = await open('/transactions?gidPrefix=flow-1');
  await shows(list.locator('[data-gid="flow-1"]'), /^\s*Select flow-1\s+Sleeping/);
  await shows(region(page, 'Step cool-off: sleep'), /until \d{4}-/);
  await button(page, 'Cancel the workflow').click();
  await dialog.getByText(/^End it at once/).click();
  await shows(dialog, /skips its later steps.*--now/s);
  await dialog.getByText(/^End it at once/).click();
  await dialog.getByLabel('Reason').fill('fraud');
  await button(dialog, 'Cancel the workflow').click();
  await expect.poll(() => statusOf('flow-1')).toBe('failed');
  expect([payments, stock].map(({ calls }) => calls.at(-1)?.path)).toEqual(['/refund', '/release']);
  await line(page, /^cool-off sleep Abandoned/).waitFor();
  await shows(region(page, 'Explanation'), /^Cancelled/);
  await shows(list.locator('[data-gid="flow-1"]'), /^\s*Cancelled\s+flow-1/);
  await line(page, /^reserve Compensated/).click();
  await shows(region(page, 'Step reserve: compensate'), 'Succeeded');
  expect(await button(page, 'Send signal').isDisabled()).toBe(true);
});

it('shows the program only while it fails, and lets a viewer send nothing, in Chinese too', async () => {
  const { bug, start } = await program();
  bug.message = 'a bug';
  const handle = await start('flow-2');
  const page = await open('/transaction?gid=flow-2', { as: 'viewer', locale: 'zh-CN' });
  await shows(page.getByRole('main'), /等待程序的回调.*程序抛出异常/);
  expect(await stepsOn(page)).toEqual(['程序', 'reserve']);
  delete bug.message;
  await v1('POST /v1/transactions/{gid}/retry', { gid: 'flow-2' });
  await shows(page.getByRole('main'), '它在等待信号 approval。');
  expect(await stepsOn(page)).toEqual(['reserve', 'quote', 'approval']);
  for (const name of ['发送信号', '取消工作流', '显示输入和结果', '显示进度'])
    expect(await button(page, name).isDisabled(), name).toBe(true);
  await handle.cancel();
  await expect.poll(() => statusOf('flow-2')).toBe('failed');
});

it('a saga shows its names, headers and inputs, folds equal errors, and asks for a response', async () => {
  const service = await stage.service();
  service.fail({ status: 503, body: 'down' }, '/charge');
  const gid = 'named-1';
  const steps = [
    { name: 'charge', action: `${service.url}/charge`, headers: { 'X-Note': MARKUP } },
    { name: MARKUP, action: `${service.url}/ship`, inputs: { paymentId: 'charge/id' } },
  ];
  await seed.saga(gid, [], { fields: { name: 'checkout', steps, payloads: ['{}', '{}'] } });
  const page = await open(`/transaction?gid=${gid}`);
  for (const attempts of ['#1', '#1–2', '#1–3']) {
    await shows(page.locator('.one-attempts strong'), new RegExp(`^${attempts}$`));
    if (attempts !== '#1–3') await v1('POST /v1/transactions/{gid}/retry', { gid });
  }
  await shows(page.locator('.one-attempts'), '3 attempts had this result');
  expect(await boxesOn(page)).toEqual(['charge', MARKUP]);
  await button(page, 'Show payload and curl').click();
  await shows(page.getByRole('figure', { name: 'Headers of this step' }), MARKUP);
  await shows(page.getByRole('figure', { name: 'curl' }), 'x-note');

  const dialog = page.getByRole('dialog');
  await button(page, 'Mark as done').click();
  await dialog.getByLabel('Reason').fill('paid by hand');
  expect(await button(dialog, 'Mark as done').isDisabled()).toBe(true);
  await dialog.getByLabel('Response (JSON)').fill('{}');
  await shows(dialog, '/id is missing');
  await dialog.getByLabel('Response (JSON)').fill('{"id":9007199254740993}');
  await button(dialog, 'Mark as done').click();
  await expect.poll(() => service.calls.at(-1)?.body).toBe('{"paymentId":9007199254740993}');
  await button(page, `${MARKUP} action Succeeded`).click();
  await shows(page.getByRole('figure', { name: 'Inputs' }), 'paymentId ← charge/id');
  await expectUsable(page);
});

it("an operator records that a workflow's keyed step was refused", async () => {
  const { payments, start } = await program('key');
  payments.fail({ status: 503 });
  const handle = await start('flow-keyed');
  await handle.signal('approval', { approved: true });
  const page = await open('/transaction?gid=flow-keyed', { as: 'operator' });
  const dialog = page.getByRole('dialog');
  await line(page, /^charge .*Stuck/).click();
  await button(page, 'Record the outcome').click();
  await dialog.getByLabel('Reason').fill('declined');
  const choose = async (name: string) => {
    await dialog.getByRole('button', { name: /Outcome/ }).click();
    await page.getByRole('option', { name }).click();
  };
  await choose('It succeeded');
  await dialog.getByLabel('Response (JSON)').fill('{}');
  await shows(dialog, 'comes with the role admin');
  await choose('It was refused');
  await shows(dialog, 'counts as refused');
  await button(dialog, 'Record the outcome').click();
  await expect.poll(() => statusOf('flow-keyed')).toBe('failed');
  expect(payments.calls.map(({ path }) => path)).toEqual(['/charge']);
});

it('a workflow with 1,000 steps opens at the running one, and is searched and walked by keyboard', async () => {
  const payouts = await startPayouts(stage);
  onTestFinished(payouts.close);
  const gid = 'payout-1';
  const handle = await payouts.start(gid, { sellers: 1_000, declined: 412, slow: 997 });
  await expect
    .poll(
      async () => (await v1('GET /v1/transactions', { gidPrefix: gid })).transactions[0]?.rowCounts,
    )
    .toEqual({ all: 1_000, succeeded: 998, failed: 1 });
  const page = await open(`/transaction?gid=${gid}`);
  const selected = page.getByRole('option', { selected: true });
  const expectInView = async (text: RegExp) => {
    await shows(selected, text);
    const [box, list] = [
      await selected.boundingBox(),
      await page.getByRole('listbox').boundingBox(),
    ];
    expect(box!.y).toBeGreaterThanOrEqual(list!.y);
    expect(box!.y + box!.height).toBeLessThanOrEqual(list!.y + list!.height);
  };
  await expectInView(/pay-s997\s+Running/);
  const widthOf = async (css: string) => (await selected.locator(css).boundingBox())!.width;
  expect(await widthOf('.flow-bar')).toBeGreaterThan(3);
  await shows(region(page, 'Explanation'), /^Running.*989 steps stand, up to pay-s990\./s);
  await line(page, /^pay-s990 commit point Committed/).waitFor();
  expect(await page.getByRole('option').count()).toBeLessThan(50);
  await expectUsable(page);

  for (const [key, step] of [
    ['Home', 1],
    ['PageDown', 17],
    ['ArrowUp', 16],
    ['End', 1_000],
  ] as const) {
    await page.getByRole('listbox').press(key);
    await expectInView(new RegExp(`pay-s${step}\\s`));
    await region(page, `Step pay-s${step}: action`).waitFor();
  }
  await page.getByRole('radio', { name: 'Problems 1' }).click();
  await expectInView(/pay-s412\s+Failed/);
  await page.getByRole('radio', { name: 'All 1,000' }).click();
  await expectInView(/pay-s412\s/);
  await page.getByLabel('Find a step').fill('S77');
  await expect.poll(async () => (await stepsOn(page)).length).toBe(11);
  await page.getByLabel('Find a step').fill('refund');
  await shows(region(page, 'Steps'), 'No step matches');

  const { stdout } = await assent(`txn show ${gid}`, { ASSENT_ENDPOINTS: stage.url });
  expect(stdout).toMatch(/status +running\ncommitted +989 steps up to pay-s990\n/);
  expect(stdout).toMatch(/pay-s997 +action +running/);
  await handle.cancel();
  await expect.poll(() => statusOf(gid)).toBe('failed');
});

it('leads from a workflow to its stuck grandchild, its children and its earlier runs', async () => {
  const subscriptions = await startSubscriptions(stage);
  onTestFinished(subscriptions.close);
  const gid = 'sub-1';
  const item = 'sub-1~3.seats:0~item-1';
  await subscriptions.start(gid);
  const page = await open(`/transaction?gid=${gid}`);
  const summary = region(page, 'Explanation');
  await shows(
    summary,
    /^Waiting\s+for a child.*A child is stuck: sub-1~3\.seats:0~item-1.*earlier runs stand/s,
  );
  for (const name of [
    /^close-account cleanup No attempt/,
    /^invoice child Succeeded/,
    /^receipt .*Exhausted/,
    /^seats.* child Stuck/,
  ])
    await line(page, name).waitFor();
  await expectUsable(page);
  const { stdout } = await assent(`txn show ${gid}`, { ASSENT_ENDPOINTS: stage.url });
  expect(stdout).toMatch(/status +waiting for a child\nrun +3\ncommitted +the earlier runs\n/);
  expect(stdout.replace(/\s+/g, ' ')).toContain(`it continues when ${item} is no longer stuck.`);
  expect(stdout).toContain(`txn show '${item}'`);

  await line(page, /^invoice child/).click();
  await shows(region(page, 'Child invoice'), /Waiting\s+for its parent/);
  await region(page, 'Child invoice').getByRole('link', { name: 'sub-1~3.invoice' }).click();
  await line(page, /^charge Succeeded/).waitFor();
  await summary.getByRole('link', { name: gid, exact: true }).click();
  await summary.getByRole('link', { name: 'Run 2' }).click();
  await shows(summary, /^Continued.*This is run 2 of sub-1, which has continued as new/s);
  await line(page, /^receipt .*Exhausted/).waitFor();
  await line(page, /^invoice .*Committed/).waitFor();
  await summary.getByRole('link', { name: 'Latest run' }).click();
  await summary.getByRole('link', { name: item }).click();
  await shows(summary, /^Stuck/);

  await page.goto(`/transaction?gid=${gid}~9`);
  await shows(page.getByRole('main'), /no record of run 9.*retention/s);
  await page.getByRole('link', { name: 'Latest run' }).click();
  await stage.v1('POST /v1/transactions/{gid}/abort', { gid, reason: 'test' });
  for (const name of [
    /^invoice child Compensated/,
    /^seats.* Cancelled/,
    /^close-account cleanup Succeeded/,
  ])
    await line(page, name).waitFor();
  await expect.poll(() => statusOf(gid)).toBe('failed');
});
