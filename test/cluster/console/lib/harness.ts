// What a test of the console begins with. All files run in one worker, and so share this module and its stage.

import { rmSync } from 'node:fs';
import type { Page } from 'playwright-core';
import { expect, onTestFinished } from 'vitest';
import { startStage, type Visit } from './stage.ts';

export const stage = await startStage();

process.once('exit', () => {
  for (const { id } of stage.cluster.nodes) stage.cluster.signal(id, 'SIGKILL');
  rmSync(stage.cluster.directory, { recursive: true, force: true, maxRetries: 5 });
});
// Vitest ends its worker by a signal, which would skip the listener above and that of Playwright.
process.once('SIGTERM', () => {
  process.emit('exit', 0);
  process.kill(process.pid, 'SIGKILL');
});

/** Opens a page for this test, which fails if `watch` has noticed anything. Nodes that the test has killed are started again. */
export async function open(path: string, visit?: Visit): Promise<Page> {
  const { page, problems } = await stage.visit(path, visit);
  onTestFinished(async () => {
    await page.context().close();
    await stage.heal();
    expect(problems).toEqual([]);
  });
  return page;
}
