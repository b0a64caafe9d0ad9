// Runs the simulator on a copy of the program with a mutant applied.
//
// A copy is one bundled file. That starts and runs much faster than modules which tsx or Vitest load, so the
// seeds of CI run in such a copy too, without a mutant.
//
// Owns: the copies, below .mutants/ where git does not look, and their processes. Does not own: what the
// mutants are (mutants/).

import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { variationOf } from './mutants/index.ts';
import type { Edit } from './mutants/types.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const VITEST = join(ROOT, 'node_modules/vitest/vitest.mjs');
const OUTPUT_BYTES_MAX = 64 * 1024 * 1024;

export interface MutatedRun {
  /** What run.ts printed. */
  readonly output: string;
  readonly exitCode: number;
}

/** A copy of the program, with its tests. */
export interface MutatedBuild {
  /** `file` is below test/. */
  load<T>(file: string): Promise<T>;
  /** Runs its simulator. */
  run(words: readonly string[]): Promise<MutatedRun>;
  /** Runs the tests of `file`, below test/, whose names match. Resolves to the errors of each. */
  test(file: string, namePattern: string): Promise<readonly (readonly string[])[]>;
}

export async function withMutant<T>(
  name: string | undefined,
  use: (mutated: MutatedBuild) => Promise<T>,
): Promise<T> {
  const plugin = await mutator(name === undefined ? [] : variationOf(name).edits);
  const parent = join(ROOT, '.mutants');
  await mkdir(parent, { recursive: true });
  const directory = await mkdtemp(join(parent, `${name ?? 'nothing'}-`));
  const bundle = async (file: string): Promise<string> => {
    const outfile = join(directory, `${basename(file, '.ts')}.mjs`);
    await build({
      entryPoints: [join(ROOT, 'test', file)],
      outfile,
      bundle: true,
      packages: 'external',
      format: 'esm',
      platform: 'node',
      plugins: [plugin],
      // A mutant may well look suspicious.
      logLevel: 'error',
    });
    return outfile;
  };
  const named = name === undefined ? [] : ['--mutated', name];
  let simulator: Promise<string> | undefined;
  try {
    return await use({
      load: async <T>(file: string) => (await import(pathToFileURL(await bundle(file)).href)) as T,
      run: async (words) => {
        simulator ??= bundle('simulation/run.ts');
        return runScript(await simulator, [...named, ...words]);
      },
      test: async (file, namePattern) => runTests(await bundle(file), namePattern),
    });
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

async function mutator(edits: readonly Edit[]): Promise<Plugin> {
  const texts = new Map<string, string>();
  for (const edit of edits) {
    const path = join(ROOT, 'src', edit.file);
    texts.set(path, applyEdit(texts.get(path) ?? (await readFile(path, 'utf8')), edit));
  }
  return {
    name: 'mutator',
    setup(bundler) {
      // Exact filters, because each file that matches costs a round trip from esbuild's process.
      for (const [path, contents] of texts) {
        const filter = new RegExp(`^${path.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&')}$`);
        bundler.onLoad({ filter }, () => ({ contents, loader: 'ts' }));
      }
    },
  };
}

/** `text` with the edit. @throws unless what it replaces occurs exactly once, as whole words. */
export function applyEdit(text: string, { file, replace, by }: Edit): string {
  const [before = '', after, ...others] = text.split(replace);
  if (after === undefined || others.length > 0) {
    throw new Error(`src/${file} has ${text.split(replace).length - 1} times:\n${replace}`);
  }
  // After a rename, such a mutant would fail with a ReferenceError, and not test its guard.
  if (splitsWord(before, replace) || splitsWord(replace, after))
    throw new Error(`in src/${file}, this is part of a longer name:\n${replace}`);
  return `${before}${by}${after}`;
}

function splitsWord(left: string, right: string): boolean {
  return /\w/.test(left.slice(-1)) && /^\w/.test(right);
}

interface VitestReport {
  readonly testResults: readonly {
    readonly message: string;
    readonly assertionResults: readonly { status: string; failureMessages: string[] }[];
  }[];
}

async function runTests(bundled: string, namePattern: string): Promise<string[][]> {
  const root = dirname(bundled);
  const report = join(root, 'report.json');
  // Or Vitest would take the configuration of the repository.
  const config = { test: { testTimeout: 60_000, reporters: ['json'], outputFile: report } };
  await writeFile(join(root, 'vitest.config.mjs'), `export default ${JSON.stringify(config)};`);
  await runScript(VITEST, ['run', '--root', root, '--testNamePattern', namePattern]);
  const [file] = (JSON.parse(await readFile(report, 'utf8')) as VitestReport).testResults;
  const ran = file?.assertionResults.filter(({ status }) => /passed|failed/.test(status)) ?? [];
  if (ran.length === 0) throw new Error(`no test "${namePattern}" has run: ${file?.message}`);
  return ran.map(({ failureMessages }) => failureMessages);
}

function runScript(run: string, words: readonly string[]): Promise<MutatedRun> {
  return new Promise((resolve) => {
    const child = execFile(
      process.execPath,
      [run, ...words],
      { cwd: ROOT, maxBuffer: OUTPUT_BYTES_MAX },
      (_error, stdout, stderr) => {
        resolve({ output: stdout + stderr, exitCode: child.exitCode ?? 1 });
      },
    );
  });
}
