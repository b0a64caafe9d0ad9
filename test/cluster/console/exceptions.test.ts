// Exceptions in typed workflows: their stack traces, their groups, and the result that an operator records.

import { expect, it, onTestFinished } from 'vitest';
import { createWorkflow } from '../../../src/client/index.ts';
import { button, MARKUP, shows } from './lib/changes.ts';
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
