// Projects outside the checkout, with the packed packages and with tools that only these tests need.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterAll } from 'vitest';
import { ROOT } from '../../support/pattern-pages.ts';
import { pack, packedTarball, run } from '../package/installation.ts';

export const SETUP_MS = 600_000;

const OTHER_NODES = process.env['ASSENT_TEST_NODES']?.split(delimiter) ?? [];
export const NODES = [...new Set([process.execPath, ...OTHER_NODES])].filter((node) => node !== '');

/** It is deleted after the tests of the file. */
export function newProject(name: string): string {
  const parent = mkdtempSync(join(tmpdir(), 'assent-frameworks-'));
  afterAll(() => rmSync(parent, { recursive: true, force: true }), SETUP_MS);
  const project = join(parent, name);
  mkdirSync(project);
  writeFileSync(join(project, 'package.json'), '{ "private": true }');
  return project;
}

export function packedAssent(project: string): Promise<string> {
  return packedTarball(join(project, '..'));
}

export function packedClient(project: string): Promise<string> {
  return pack(join(ROOT, 'src/client'), join(project, '..'), '--ignore-scripts');
}

export async function install(project: string, ...packages: readonly string[]): Promise<void> {
  const flags = ['--ignore-scripts', '--engine-strict=false', '--prefer-offline', '--no-audit'];
  await run('npm', ['install', ...flags, ...packages], project, process.env, SETUP_MS);
}

/** All that it printed, after its exit code. Tools explain a failure on either stream. */
export function outcomeOf(
  [program = '', ...args]: readonly string[],
  cwd: string,
  env: NodeJS.ProcessEnv = {},
): Promise<string> {
  const all = { PATH: process.env['PATH'], HOME: process.env['HOME'], NO_COLOR: '1', ...env };
  return run('sh', ['-c', '"$@" 2>&1', 'sh', program, ...args], cwd, all, SETUP_MS).then(
    (output) => `exit 0\n${output}`,
    (error: unknown) => {
      const { code, stdout } = error as Record<'code' | 'stdout', string>;
      return `exit ${code}\n${stdout}`;
    },
  );
}
