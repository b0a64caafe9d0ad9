// The mutants that the simulator must find are patches of the program's text (test/simulation/mutants).
// Whoever changes that text learns here that a mutant no longer fits, and not only from the simulator.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { mutantSources, seedLiterals, withKnownSeed } from '../simulation/known-seeds.ts';
import { GUARD_MUTANTS } from '../simulation/mutants/guards.ts';
import { ALL_PATCHES, MUTANTS } from '../simulation/mutants/index.ts';
import { applyEdit } from '../simulation/mutate.ts';

test.each(ALL_PATCHES)('$name fits the program as it is now', ({ edits }) => {
  for (const edit of edits) {
    const text = readFileSync(join(import.meta.dirname, '../../src', edit.file), 'utf8');
    expect(applyEdit(text, edit)).toContain(edit.by);
  }
});

test('the test files that must find a mutant exist', () => {
  const files = GUARD_MUTANTS.map(({ testFile }) => join(import.meta.dirname, '..', testFile));
  expect(files.filter((file) => !existsSync(file))).toEqual([]);
});

test.each(['passed.has(row)', 'bypassed.has(r'])('rejects %s, which splits a name', (replace) => {
  expect(() => applyEdit('bypassed.has(row)', { file: 'a.ts', replace, by: 'true' })).toThrow(
    'part of a longer name',
  );
});

test('sim:search finds the seed of every mutant in the source, once', () => {
  const literals = mutantSources().flatMap(({ text }) => seedLiterals(text));
  expect(literals.map(({ name, seed }) => `${name} ${seed}`).sort()).toEqual(
    MUTANTS.map(({ name, knownSeed }) => `${name} ${knownSeed}`).sort(),
  );
});

test.each([
  "[{ name: 'ab', knownSeed: 1 }, { name: 'a', what: '1 … 1', knownSeed: SEED }]",
  "[mutant('b', 1, 'a'), mutant('a', 'after 1 s', SEED, { by: '1' })]",
])('sim:search rewrites only the seed in %s', (text) => {
  expect(withKnownSeed(text.replace('SEED', '1'), 'a', 27)).toBe(text.replace('SEED', '27'));
});
