// examples/nestjs with the real NestJS, which is installed for this test only, against a real node.

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryFolder } from '../../sdk/databases/server-process.ts';
import { freePort } from '../../support/free-ports.ts';
import { LocalCluster } from '../../support/local-cluster.ts';
import { ROOT } from '../../support/pattern-pages.ts';
import { stopProcess } from '../../support/processes.ts';

it('the NestJS example compiles, serves its branch, and resumes its workflow', async () => {
  const cwd = await temporaryFolder('nestjs');
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  cpSync(join(ROOT, 'examples/nestjs'), cwd, { recursive: true });
  const run = promisify(execFile);
  await run('npm', ['ci', '--ignore-scripts', '--no-audit', '--engine-strict=false'], { cwd });
  symlinkSync(ROOT, join(cwd, 'node_modules/assent'));
  const compiled = await run('npx', ['tsc'], { cwd }).catch((error: unknown) => error);
  expect(compiled).toEqual({ stdout: '', stderr: '' });

  const cluster = await LocalCluster.create({ nodes: 1 });
  onTestFinished(() => cluster.destroy());
  await cluster.startAll();
  const port = await freePort();
  const env = { ...process.env, PORT: String(port), ASSENT_URL: cluster.node(1).url };
  const app = spawn(process.execPath, ['dist/main.js'], {
    cwd,
    env,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  onTestFinished(() => stopProcess(app));
  const first = await Promise.race([once(app.stdout, 'data'), once(app, 'exit')]);
  expect(String(first[0])).toContain('ready');

  const send = async (method: string, path: string, body: string) => {
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { method, headers, body });
    return `${response.status} ${await response.text()}`;
  };
  expect(await send('PUT', '/bookings/1', '{"seat":"FAILURE"}')).toBe('200 {"seat":"FAILURE"}');
  expect(await send('PUT', '/bookings/2', '{"seat":"FAILURE"}')).toMatch(/^409 .*is taken/);
  // Nest's parser would reject or change each of them.
  const take = '/internal/take?gid=g&trans_type=saga&branch_id=01&op=action';
  expect(await send('POST', take, 'null')).toMatch(/^400 .*invalid payload.*null/);
  expect(await send('POST', take, '')).toMatch(/^400 .*invalid payload.*undefined/);
  expect(await send('POST', take, 'text')).toMatch(/^400 .*is not JSON/);
  const large = JSON.stringify({ seat: '1A', note: 'x'.repeat(200_000) });
  expect(await send('POST', take, large)).toBe('200 {"seat":"1A"}');
});
