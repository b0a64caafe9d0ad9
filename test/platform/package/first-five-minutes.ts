// Follows the first section of docs/tutorial.md in a project that has the package installed.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { freePort } from '../../helpers/free-ports.ts';
import { blocksOf } from '../../helpers/pattern-pages.ts';
import { freePortFlags, run, start } from './installation.ts';

const block = (wanted: string) =>
  blocksOf('../tutorial.md').find(({ comment }) => comment === wanted)!.text;

export async function followFirstFiveMinutes(cwd: string, env = process.env) {
  const [{ flags, url }, port] = [await freePortFlags(), await freePort()];
  const program = block('first')
    .replaceAll('3000', String(port))
    .replace('http://127.0.0.1:36789', url);
  writeFileSync(join(cwd, 'order.mjs'), program);
  expect(block('first commands')).toBe('npx assent-node --dev\nnode order.mjs\n');
  const node = start([join(cwd, 'node_modules/.bin/assent-node'), '--dev', ...flags], { cwd, env });
  await node.says('Ctrl+C');
  const view = async () => (await fetch(`${url}/api/dtmsvr/queryWorkflow?gid=first-order`)).json();

  const first = start([process.execPath, 'order.mjs'], { cwd, env });
  await expect.poll(view, { timeout: 60_000 }).toMatchObject({ activity: 'sleeping' });
  expect(await first.says('Reserved')).toBe('Reserved the book.\n');
  process.kill(first.pid, 'SIGKILL');
  await first.ended;

  expect(await run(process.execPath, ['order.mjs'], cwd, env)).toBe(block('first output'));
  expect(await view()).toMatchObject({ status: 'failed', failure: { outcome: 'none' } });
  expect(await (await fetch(`${url}/transaction?gid=first-order`)).text()).toContain('/assets/');
  return url;
}
