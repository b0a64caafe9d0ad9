// CI's cache, its record of passed suites and its isolation, with real files and processes.

import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { PassedSuites } from '../../../.ci/record.ts';
import { hasNamespaces, Shell } from '../../../.ci/shell.ts';
import type { Step } from '../../../.ci/step.ts';
import { served } from '../../support/guarded-callers.ts';

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'assent-runner-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

function run(step: Partial<Step>, { signal } = new AbortController()): Promise<string | undefined> {
  return new Shell(newFolder(), [], () => undefined).run({ name: 'step', ...step }, signal);
}

it.each(['committed', 'untracked'])(
  'a passed suite does not count after a change of %s files',
  (file) => {
    const [cache, checkout] = [newFolder(), newFolder()];
    const sh = (command: string) =>
      execFileSync('sh', ['-c', command], { cwd: checkout, stdio: 'pipe' });
    const record = () => new PassedSuites(cache, checkout);
    sh('echo old > committed && git init && git add committed');
    sh('git -c user.name=test -c user.email=test@example.com commit -m all --no-gpg-sign');
    const begunClean = record();
    begunClean.add('clean');

    writeFileSync(join(checkout, file), 'new');
    begunClean.add('mixed');
    record().add('dirty');
    const passed = () => ['clean', 'mixed', 'dirty'].filter((name) => record().has(name));
    expect(passed()).toEqual(['dirty']);

    sh('git checkout . && git clean --force');
    begunClean.add('mixed');
    expect(passed()).toEqual(['clean']);
  },
);

const CACHED = '.ci/cached.sh';

describe.runIf(process.platform === 'linux')('on Linux', () => {
  it('an install counts as cached only when it has succeeded', () => {
    const folder = join(newFolder(), 'tool');
    const install = (script: string) =>
      spawnSync(CACHED, [folder, 'sh', '-c', `mkdir -p "$0" && cd "$0" && ${script}`]).status;
    expect(install('touch failed; exit 3')).toBe(3);
    expect(install('touch killed; kill -KILL $PPID')).toBe(null);
    expect(install('touch whole')).toBe(0);
    expect(install('touch again')).toBe(0);
    expect(readdirSync(folder).toSorted()).toEqual(['.complete', 'whole']);
  });

  it('a command fails by its exit code, or by what it does not print', async () => {
    const step = { network: 'noPorts', prints: /passed/ } as const;
    expect(await run({ ...step, command: 'echo passed' })).toBeUndefined();
    expect(await run({ ...step, command: 'echo passed; exit 3' })).toBe('it has exited with 3');
    expect(await run({ ...step, command: 'echo skipped' })).toContain('has not printed');
  });
});

describe.runIf(hasNamespaces())('with namespaces', () => {
  it('a step can take a port that is taken outside', async () => {
    const { port } = new URL((await served(createServer())).url);
    const command = `node -e "net.createServer().listen(${port}, '127.0.0.1', process.exit)"`;
    expect(await run({ command })).toBeUndefined();
    expect(await run({ command, network: 'host' })).toBe('it has exited with 1');
    expect(await run({ command: 'exit 3' })).toBe('it has exited with 3');
  });

  it.each([
    ['its daemons', 'setsid', {}],
    ["its children, in the machine's network", '', { network: 'host' }],
  ] as const)('a stopped step ends with %s', async (_what, prefix, more) => {
    const lock = join(newFolder(), 'lock');
    const isFree = () => spawnSync('flock', ['--nonblock', lock, 'true']).status === 0;
    const command = `trap '' TERM; ${prefix} flock "$LOCK" -c 'touch "$LOCK.held"; sleep 120' & wait`;
    const stop = new AbortController();
    const ended = run({ command, env: { LOCK: lock }, ...more }, stop);
    await expect.poll(() => existsSync(`${lock}.held`)).toBe(true);
    expect(isFree()).toBe(false);
    stop.abort();
    expect(await ended).toBe('it has exited with 143');
    await expect.poll(isFree).toBe(true);
  });
});
