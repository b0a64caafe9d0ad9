// The first five minutes from a packed tarball, on Linux and with macOS and Windows imitated.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { followFirstFiveMinutes } from './first-five-minutes.ts';
import { packedTarball, run } from './installation.ts';

const directory = mkdtempSync(join(tmpdir(), 'assent-laptop-'));
const project = mkdtempSync(join(directory, 'project-'));

beforeAll(async () => {
  await run('npm', ['init', '-y'], project);
  const flags = ['--no-audit', '--no-fund', '--prefer-offline'];
  await run('npm', ['install', ...flags, await packedTarball(directory)], project);
});
afterAll(() => rmSync(directory, { recursive: true }));

for (const platform of ['linux', 'darwin', 'win32']) {
  const tags = platform === 'win32' ? ['smoke'] : [];
  it(`the node, the SDK, the CLI and the test kit work on ${platform}`, { tags }, async () => {
    const preload = `--require "${join(import.meta.dirname, 'other-system.cjs')}"`;
    const env = {
      ...process.env,
      IMITATED_PLATFORM: platform,
      // After a preload, the node cannot size its own thread pool.
      UV_THREADPOOL_SIZE: platform === 'linux' ? undefined : '16',
      NODE_OPTIONS: platform === 'linux' ? '' : preload,
    };
    const url = await followFirstFiveMinutes(project, env);
    const assent = (...words: string[]) =>
      run(join(project, 'node_modules/.bin/assent'), words, project, env);
    expect(await assent('txn', 'list', '--endpoints', url)).toContain('first-order');
    await assent('signing-key', 'create', `${platform}-keys.json`);
    await assent('backup', 'save', `${platform}.backup`, '--endpoints', url);
    const kit =
      "import('assent/testing').then((kit) => kit.startCluster()).then((one) => one.close())";
    await run(process.execPath, ['-e', kit], project, env);
  });
}
