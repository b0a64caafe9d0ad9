// docs/tutorial.md as it is written: its files in a new project, and its commands against PostgreSQL and a real node.

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../support/free-ports.ts';
import { LocalCluster } from '../../support/local-cluster.ts';
import { blocksOf, ROOT, tutorialFiles } from '../../support/pattern-pages.ts';
import { startPostgreSql } from './index.ts';
import { temporaryFolder } from './server-process.ts';

const blocks = blocksOf('../tutorial.md');
const block = (wanted: string) => blocks.find(({ comment }) => comment === wanted)?.text ?? '';

const database = await startPostgreSql();
const project = await temporaryFolder('tutorial');
const port = await freePort();
const env: NodeJS.ProcessEnv = { ...process.env, PORT: String(port) };

/** Resolves to what it printed; fails with the same. */
async function shell(script: string): Promise<string> {
  const local = script.replaceAll('127.0.0.1:3000', `127.0.0.1:${port}`);
  const running = promisify(execFile)('bash', ['-ec', local], { cwd: project, env });
  const { stdout } = await running.catch((error: unknown) => {
    const { stdout, stderr } = error as Record<'stdout' | 'stderr', string>;
    throw new Error(stdout + stderr);
  });
  return stdout;
}

async function start(script: string): Promise<ChildProcess> {
  const stdio = ['ignore', 'pipe', 'inherit'] as const;
  const child = spawn('bash', ['-c', script], {
    cwd: project,
    env,
    stdio: [...stdio],
    detached: true,
  });
  onTestFinished(() => kill(child));
  const first = await Promise.race([once(child.stdout, 'data'), once(child, 'exit')]);
  expect(String(first[0])).toContain('ready');
  return child;
}

async function kill(child: ChildProcess | undefined): Promise<void> {
  if (child?.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  // Its output closes when the whole group has ended.
  const closed = once(child, 'close');
  process.kill(-child.pid, 'SIGKILL');
  await closed;
}

beforeAll(async () => {
  if (database.kind === 'skipped') return;
  // In place of the page's npm install, which would need a registry.
  mkdirSync(join(project, 'node_modules/.bin'), { recursive: true });
  symlinkSync(ROOT, join(project, 'node_modules/assent'));
  for (const name of ['fastify', 'pg', 'zod', 'tsx', '.bin/tsx']) {
    symlinkSync(join(ROOT, 'node_modules', name), join(project, 'node_modules', name));
  }
  symlinkSync(join(ROOT, 'dist/cli/main.js'), join(project, 'node_modules/.bin/assent'));
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
  await shell(`psql ${database.url} -c 'CREATE DATABASE orders' -c 'CREATE DATABASE orders_test'`);
  env['DATABASE_URL'] = new URL('/orders', database.url).href;
  env['TEST_DATABASE_URL'] = new URL('/orders_test', database.url).href;
});

beforeEach(({ skip }) => {
  if (database.kind === 'skipped') skip(database.reason);
  for (const [name, text] of tutorialFiles()) writeFileSync(join(project, name), text);
});

afterAll(async () => {
  if (database.kind !== 'skipped') await database.stop();
  rmSync(project, { recursive: true });
});

it('the commands print what the page shows, the orders survive a kill, and a forged refund is rejected', async () => {
  const cluster = await LocalCluster.create({ nodes: 1 });
  onTestFinished(() => cluster.destroy());
  await shell(block('keys'));
  cluster.node(1).settings['participants.signingKeysFile'] = join(project, 'cluster-keys.json');
  await cluster.startAll();
  env['ASSENT_URL'] = cluster.node(1).url;
  let service: ChildProcess | undefined;
  for (const [at, { comment, text }] of blocks.entries()) {
    if (comment === 'start') {
      await kill(service);
      service = await start(text);
    }
    if (comment === 'run') expect(await shell(text)).toBe(blocks[at + 1]?.text);
  }
  expect.assertions(6);
}, 120_000);

it('its tests pass', async () => {
  const output = await shell(block('test'));
  expect(output).toMatch(/pass 3\n. fail 0\n/);
});

it('its tests find the mistake that it suggests', async () => {
  const services = tutorialFiles().get('services.ts') ?? '';
  const changed = services.replace(/^ {4}'\/release'.*?^ {4}\}\),\n/ms, () => block('mistake'));
  writeFileSync(join(project, 'services.ts'), changed);
  const report = await shell(block('test')).catch(String);
  expect(report).toMatch(/invariant does not hold.*count: 11/s);
  expect(report).toMatch(/pass 2\n. fail 1\n/);
});
