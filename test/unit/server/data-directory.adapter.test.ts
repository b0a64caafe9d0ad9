// Whose a data directory is: one process at a time.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { DataDirectoryLock } from '../../../src/server/cluster/data-directory-lock.ts';

let parent: string;
let directory: string;

beforeEach(() => {
  parent = mkdtempSync(join(tmpdir(), 'assent-home-'));
  directory = join(parent, 'data');
  mkdirSync(directory);
  writeFileSync(join(directory, 'identity'), '');
});
afterEach(() => rmSync(parent, { recursive: true, force: true }));

/** A process that holds only the lock of the file, as one in another container does. */
async function lockElsewhere(path: string) {
  const source = new URL('../../../src/engine/store/level-lock.ts', import.meta.url).href;
  const script = `const { lockFile } = await import('${source}');
    globalThis.lock = await lockFile(process.argv[1]);
    console.log(lock.kind);
    process.stdin.resume();`;
  const child = spawn(process.execPath, [
    '--import',
    'tsx',
    '--input-type=module',
    '--eval',
    script,
    path,
  ]);
  onTestFinished(() => void child.kill('SIGKILL'));
  const [said] = (await once(child.stdout, 'data')) as [Buffer];
  return { child, said: String(said).trim() };
}

it.each(['node.lock', 'state-0/LOCK'])(
  'is refused while a process in another container holds %s',
  async (name) => {
    mkdirSync(join(directory, 'state-0'));
    const { child, said } = await lockElsewhere(join(directory, name));
    expect(said).toBe('held');
    await expect(DataDirectoryLock.acquire(directory)).rejects.toMatchObject({
      code: 'DATA_IN_USE',
    });
    child.kill('SIGKILL');
    await once(child, 'exit');
    await (await DataDirectoryLock.acquire(directory)).release();
  },
);

it('a claim keeps a process in another container out', async () => {
  const claim = await DataDirectoryLock.acquire(directory);
  expect((await lockElsewhere(join(directory, 'node.lock'))).said).toBe('taken');
  await claim.release();
});

it('a visitor leaves no file', async () => {
  await (await DataDirectoryLock.acquire(directory, true)).release();
  expect(readdirSync(directory)).toEqual(['identity']);
});
