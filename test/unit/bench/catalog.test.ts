// `npm run bench` knows every benchmark, and each is one file or one folder.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { BENCHMARKS, choose } from '../../../bench/catalog.ts';

const ROOT = join(import.meta.dirname, '../../..');
const NAMES = BENCHMARKS.map(({ name }) => name);
/** The runner. */
const NO_BENCHMARKS = ['catalog.ts', 'run.ts'];

const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

it('lists every program of the folder, and nothing else', () => {
  const files = readdirSync(join(ROOT, 'bench'), { withFileTypes: true }).flatMap((entry) => {
    const { name } = entry;
    if (!entry.isDirectory()) return name.endsWith('.ts') ? [name] : [];
    return readdirSync(join(ROOT, 'bench', name)).includes('run.ts') ? [`${name}/run.ts`] : [];
  });
  const listed = BENCHMARKS.map(({ file }) => file);
  expect(new Set([...listed, ...NO_BENCHMARKS])).toEqual(new Set(files));
  expect(new Set(NAMES).size).toBe(NAMES.length);
});

it('no benchmark is both a file and a folder', () => {
  const entries = readdirSync(join(ROOT, 'bench'));
  expect(entries.filter((name) => entries.includes(`${name}.ts`))).toEqual([]);
});

it('the manual has a command for each benchmark, and for no other', () => {
  const named = read('docs/internals/benchmarks.md').match(/(?<= bench -- )[a-z][a-z-]*/g);
  expect(new Set(named)).toEqual(new Set(NAMES));
});

it.each([
  [[], 'micro/run.ts', []],
  [['--filter', 'search'], 'micro/run.ts', ['--filter', 'search']],
  [['cpu', '--rounds', '2'], 'cpu.ts', ['--rounds', '2']],
])('%j runs %s', (words, file, args) => {
  expect(choose(words)).toMatchObject({ kind: 'run', benchmark: { file }, args });
});

it('the options of the user come last, and so override the preset ones', () => {
  const choice = choose(['patterns', '--clients', '1']);
  expect(choice.kind === 'run' && choice.args.join(' ')).toMatch(/--clients 64 .* --clients 1$/);
});

it('runs nothing for --list or an unknown name', () => {
  expect(choose(['--list'])).toEqual({ kind: 'list' });
  expect(choose(['floor'])).toEqual({ kind: 'unknown', name: 'floor' });
});
