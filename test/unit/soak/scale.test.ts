import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { scaledDown } from '../../cluster/soak/cluster/scale.ts';

it.each(scaledDown(120_000))('the soak test finds its constant in $file: $replace', (edit) => {
  const source = readFileSync(new URL(`../../../src/${edit.file}`, import.meta.url), 'utf8');
  expect(source.split(edit.replace)).toHaveLength(2);
});
