// The mutants that the simulator must find are patches of the program's text (test/simulation/mutants).
// Whoever changes that text learns here that a mutant no longer fits, and not only from the simulator.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ALL_PATCHES } from '../simulation/mutants/index.ts';
import { applyEdit } from '../simulation/mutate.ts';

test.each(ALL_PATCHES)('$name fits the program as it is now', ({ edits }) => {
  for (const edit of edits) {
    const text = readFileSync(join(import.meta.dirname, '../../src', edit.file), 'utf8');
    expect(applyEdit(text, edit)).toContain(edit.by);
  }
});

test.each(['passed.has(row)', 'bypassed.has(r'])('rejects %s, which splits a name', (replace) => {
  expect(() => applyEdit('bypassed.has(row)', { file: 'a.ts', replace, by: 'true' })).toThrow(
    'part of a longer name',
  );
});
