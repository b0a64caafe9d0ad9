// Typed workflows, and sagas with names, labels and inputs.

import type { Page } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import { button, MARKUP, shows } from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';
import { barriers, overflows } from './lib/inspection.ts';
import { startProgram } from './lib/program.ts';

const { seed, v1 } = stage;
const statusOf = async (gid: string) => (await v1('GET /v1/transactions/{gid}', { gid })).status;
const boxesOn = (page: Page) => page.locator('.one-step-name strong').allTextContents();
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
  await expect.poll(() => boxesOn(page)).toEqual(['reserve', 'quote', 'approval']);
  await shows(page.locator('.page-head'), /order\s+customer=<img/);
  await button(page, 'approval wait Waiting').click();
  await shows(region(page, 'Step approval: wait'), /times out at \d{4}-/);
  await shows(page.locator('.one-graph'), /approval\s+in (2 d 23 h|3 d)/);
  await page.getByRole('button', { name: 'quote action Succeeded' }).click();
  await button(page, 'Show the result').click();
  await shows(page.getByRole('figure', { name: 'Result' }), `{"cents":4900,"item":"${MARKUP}"}`);
  await button(page, 'Show input and result').click();
  await shows(page.getByRole('figure', { name: 'Input' }), `{"item":"${MARKUP}"}`);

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
  expect(await boxesOn(page)).toEqual(['reserve', 'quote', 'approval', 'charge']);
  await expectUsable(page);
  const stuck = await open('/stuck');
  await shows(
    stuck.getByRole('article').filter({ hasText: payments.url }),
    /order\s+at the step charge.*locked <img/s,
  );

  payments.heal();
  await v1('POST /v1/transactions/{gid}/retry', { gid: 'flow-1' });
  await button(page, 'cool-off sleep Sleeping').click();
  await shows(region(page, 'Step cool-off: sleep'), /until \d{4}-/);
  await button(page, 'Cancel the workflow').click();
  await dialog.getByLabel('Reason').fill('fraud');
  await button(dialog, 'Cancel the workflow').click();
  await expect.poll(() => statusOf('flow-1')).toBe('failed');
  expect([payments, stock].map(({ calls }) => calls.at(-1)?.path)).toEqual(['/refund', '/release']);
  await button(page, 'cool-off sleep Abandoned').waitFor();
  expect(await button(page, 'Send signal').isDisabled()).toBe(true);
});

it('shows the program only while it fails, and lets a viewer send nothing, in Chinese too', async () => {
  const { bug, start } = await program();
  bug.message = 'a bug';
  const handle = await start('flow-2');
  const page = await open('/transaction?gid=flow-2', { as: 'viewer', locale: 'zh-CN' });
  await shows(page.getByRole('main'), /等待程序的回调.*程序抛出异常/);
  expect(await boxesOn(page)).toEqual(['程序', 'reserve']);
  delete bug.message;
  await v1('POST /v1/transactions/{gid}/retry', { gid: 'flow-2' });
  await shows(page.getByRole('main'), '它在等待信号 approval。');
  expect(await boxesOn(page)).toEqual(['reserve', 'quote', 'approval']);
  for (const name of ['发送信号', '取消工作流', '显示输入和结果'])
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
  await button(page, 'charge action Stuck').click();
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
