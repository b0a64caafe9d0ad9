// The run's own build of every program that it starts, so that later builds and edits do not disturb it.

import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { applyEdit } from '../../../simulation/mutate.ts';
import { commitOf, previousRelease } from '../../../support/releases.ts';
import { scaledDown } from './scale.ts';

const ROOT = join(import.meta.dirname, '../../../..');
const SOURCES = ['src', 'scripts', 'proto', 'package.json', 'tsconfig.json', 'deploy/systemd'];
const run = promisify(execFile);

export interface Programs {
  /** The entry point of a node of the previous release. */
  readonly previous: string;
  readonly current: string;
  readonly cli: string;
  readonly preload: string;
  readonly links: string;
  readonly worker: string;
}

/** With the build script of these sources, so that the programs are made as the shipped ones are. */
async function buildScaledDown(folder: string, retentionMs: number): Promise<void> {
  for (const edit of scaledDown(retentionMs)) {
    const file = join(folder, 'src', edit.file);
    writeFileSync(file, applyEdit(readFileSync(file, 'utf8'), edit));
  }
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
  await run(process.execPath, ['--import', 'tsx', 'scripts/build.ts'], { cwd: folder });
}

export async function buildPrograms(directory: string, retentionMs: number): Promise<Programs> {
  const [previous, current] = [join(directory, 'previous'), join(directory, 'current')];
  const archive = join(directory, 'previous.tar');
  mkdirSync(previous, { recursive: true });
  await run('git', ['archive', '-o', archive, commitOf(previousRelease()), ...SOURCES], {
    cwd: ROOT,
  });
  await run('tar', ['-xf', archive, '-C', previous]);
  for (const name of SOURCES) cpSync(join(ROOT, name), join(current, name), { recursive: true });
  await Promise.all([previous, current].map((folder) => buildScaledDown(folder, retentionMs)));
  symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'));
  const bundle = async (source: string, name: string, format: 'cjs' | 'esm'): Promise<string> => {
    const [entryPoints, outfile] = [[join(import.meta.dirname, source)], join(directory, name)];
    await build({
      entryPoints,
      outfile,
      format,
      bundle: true,
      platform: 'node',
      packages: 'external',
    });
    return outfile;
  };
  return {
    previous: join(previous, 'dist/server/main.js'),
    current: join(current, 'dist/server/main.js'),
    cli: join(current, 'dist/cli/main.js'),
    preload: await bundle('preload.ts', 'preload.cjs', 'cjs'),
    links: await bundle('link-thread.ts', 'links.mjs', 'esm'),
    worker: await bundle('../load/worker.ts', 'worker.mjs', 'esm'),
  };
}
