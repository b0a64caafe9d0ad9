// Exceptions in typed workflows: their stack traces, their groups, and the result that an operator records.

import { expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { createClient, createWorkflow } from '../../../src/client/index.ts';
import { button, confirmAndClose, MARKUP, shows } from './lib/changes.ts';
import { open, stage } from './lib/harness.ts';
import { barriers, overflows } from './lib/inspection.ts';
import { startWorker } from './lib/program.ts';

function computeTax(): number {
  throw new Error(`no rate for ${MARKUP}`);
}

function computeFee(): number {
  throw new Error('no tariff');
}

const workflowOf = (name: string, compute: () => number) =>
  createWorkflow({
    name,
    run: (flow) =>
      flow.step('compute', compute, {
        compensate: false,
        retry: { initialInterval: '30m', maxInterval: '30m' },
      }),
  });

it('two bugs are two groups, also for a viewer, who does not see their places', async () => {
  const workflows = [workflowOf('tax', computeTax), workflowOf('fee', computeFee)];
  const { url, worker, close } = await startWorker(stage, workflows);
  onTestFinished(close);
  for (const workflow of workflows) {
    const handle = await worker.start(workflow, undefined, { gid: `${workflow.name}-1` });
    onTestFinished(async () => {
      await handle.cancel();
    });
  }
  for (const as of ['admin', 'viewer'] as const) {
    const groups = (await open('/stuck', { as })).getByRole('article').filter({ hasText: url });
    await expect.poll(() => groups.count()).toBe(2);
    const text = String(await groups.allTextContents());
    for (const place of [/Thrown at:computeTax/, /Thrown at:computeFee/])
      expect(place.test(text), as).toBe(as === 'admin');
    expect(await groups.first().getByRole('button', { name: 'Abort all' }).isDisabled()).toBe(true);
  }
});

it('an operator reads the stack trace of a step, and records its result', async () => {
  const tax = workflowOf('tax', computeTax);
  const { worker, close } = await startWorker(stage, [tax]);
  onTestFinished(close);
  const taxed = await worker.start(tax, undefined, { gid: 'tax-2' });
  const page = await open('/transaction?gid=tax-2');
  await shows(
    page.getByRole('figure', { name: 'Stack trace of attempt 1' }),
    /at computeTax .*exceptions\.test\.ts/,
  );
  for (const width of [360, 1_440]) {
    await page.setViewportSize({ width, height: 900 });
    await expect.poll(() => overflows(page)).toEqual([]);
  }
  await expect.poll(() => barriers(page)).toEqual([]);
  const dialog = page.getByRole('dialog');
  await button(page, 'Record result').click();
  await dialog.getByLabel('Reason').fill('computed by hand');
  expect(await button(dialog, 'Record result').isDisabled()).toBe(true);
  await dialog.getByRole('button', { name: /Outcome/ }).click();
  expect(await page.getByRole('option', { name: 'It had no effect' }).count()).toBe(0);
  await page.getByRole('option', { name: 'It succeeded' }).click();
  await dialog.getByLabel('Response (JSON)').fill('190');
  await shows(dialog, 'counts as a success');
  await button(dialog, 'Record result').click();
  expect(await taxed.result()).toBe(190);
  await page.getByRole('option', { name: /^compute .*Succeeded/ }).waitFor();
  expect(await button(page, 'Record result').count()).toBe(0);
});

it('an operator rejects a signal that the worker cannot read, and the workflow takes the next', async () => {
  const paying = (paid: z.ZodType<string, string>) =>
    createWorkflow({ name: 'paying', signals: { paid }, run: (flow) => flow.waitFor('paid') });
  const [older, newer] = [paying(z.enum(['card'])), paying(z.enum(['card', 'wallet']))];
  const { worker, close } = await startWorker(stage, [older]);
  const client = createClient({ endpoints: [stage.url] });
  onTestFinished(close);
  onTestFinished(() => client.close());
  const handle = await worker.start(older, undefined, { gid: 'paying-1' });
  await client.workflow(newer, 'paying-1').signal('paid', 'wallet');
  const page = await open('/transaction?gid=paying-1', { as: 'operator', width: 360 });
  await button(page, 'Reject the signal').click();
  await shows(page.locator('.preview'), /signal/);
  await page.getByRole('dialog').getByLabel('Reason').fill('unknown');
  expect((await confirmAndClose(page, 'Reject the signal')).join(' ')).toBe(
    'txn resolve paying-1 paid signal --outcome refused --reason unknown',
  );
  await shows(page.getByRole('list', { name: 'Signals' }), /paid\s+Rejected/);
  await handle.signal('paid', 'card');
  expect(await handle.result()).toBe('card');
});
