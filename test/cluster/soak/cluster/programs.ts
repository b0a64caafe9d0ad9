// The run's own copy of every program that it starts, so that later builds and edits do not disturb it.
//
// A node keeps transactions for at least a day, and its caches take hours to fill at this rate. No setting changes
// that, so a few constants are scaled down in the copies. A node then reaches its steady state within minutes.

import { execFile } from 'node:child_process';
import { cpSync, existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { previousRelease } from '../../../support/releases.ts';

const ROOT = join(import.meta.dirname, '../../../..');
const MIB = 1024 * 1024;

export interface Programs {
  /** The entry point of a node of the previous release. */
  readonly previous: string;
  readonly current: string;
  readonly cli: string;
  readonly preload: string;
  readonly links: string;
  readonly worker: string;
}

interface Constant {
  /** Under dist/, in a build that is not bundled. */
  readonly file: string;
  /** Its first group is what stands before the value. The bundler may break a line there. */
  readonly pattern: RegExp;
  readonly value: number;
}

function constantsFor(retentionMs: number): readonly Constant[] {
  const field = (file: string, name: string, value: number): Constant => ({
    file: `engine/${file}/config.js`,
    pattern: new RegExp(`\\b(${name}:\\s*)\\d[^,}]*`, 'g'),
    value,
  });
  return [
    {
      file: 'engine/patterns/new-transaction.js',
      pattern: /\b(RETENTION_MS_MIN\s*=\s*)DAY_MS\d*/g,
      value: retentionMs,
    },
    {
      file: 'server/config/sections/serving.js',
      // The bundler may inline the constant.
      pattern: /\b(finishedMs:\s*live\(\s*ms\(\s*\w+,\s*)(?:DAY_MS\d*|864e5)/g,
      value: retentionMs,
    },
    field('history', 'fileSpanMs', Math.round(retentionMs / 6)),
    field('history', 'cacheBytesMax', MIB / 2),
    field('store', 'readCacheBytesMax', MIB / 2),
    field('store', 'writeBufferBytes', MIB / 2),
  ];
}

function scale(file: string, { pattern, value }: Constant): void {
  const text = readFileSync(file, 'utf8');
  const count = text.match(pattern)?.length ?? 0;
  if (count !== 1) throw new Error(`${file} has ${count} matches of ${pattern.source}, not one`);
  writeFileSync(
    file,
    text.replace(pattern, (_all, before: string) => `${before}${value}`),
  );
}

export async function copyPrograms(directory: string, retentionMs: number): Promise<Programs> {
  if (!existsSync(join(ROOT, 'dist/server/main.js')))
    throw new Error('dist/ is missing: run npm run build first.');
  const version = previousRelease();
  const release = join(ROOT, '.releases', version);
  if (!existsSync(release)) await promisify(execFile)(join(ROOT, 'cluster/build.sh'), [version]);
  const [previous, current] = [join(directory, 'previous'), join(directory, 'current')];
  cpSync(release, previous, { recursive: true });
  for (const name of ['dist', 'proto', 'package.json', 'deploy/systemd'])
    cpSync(join(ROOT, name), join(current, name), { recursive: true });
  symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'));
  for (const constant of constantsFor(retentionMs)) {
    scale(join(previous, 'dist', constant.file), constant);
    scale(join(current, 'dist/server/program.cjs'), constant);
  }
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
