// The cache of a bundle's compiled code.

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { HEAD, Program, TAIL } from '../../scripts/program.ts';

function cachedProgram() {
  const folder = mkdtempSync(join(tmpdir(), 'assent-cache-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'program.cjs');
  const write = (word: string): void =>
    writeFileSync(
      file,
      `${HEAD} require('node:fs').writeFileSync(__dirname + '/said', '${word}'); ${TAIL}`,
    );
  write('old');
  new Program(file).saveCache();
  const cache = join(folder, readdirSync(folder).find((name) => name.endsWith('.cache'))!);
  const run = () => {
    const program = new Program(file);
    program.run();
    return [program.isFromCache, readFileSync(join(folder, 'said'), 'utf8')];
  };
  return { cache, write, run };
}

it('is used for its own source, and not for another of the same length', () => {
  const { write, run } = cachedProgram();
  expect(run()).toEqual([true, 'old']);
  write('new');
  expect(run()).toEqual([false, 'new']);
});

it.each<[string, (bytes: Buffer) => Buffer]>([
  ['empty', () => Buffer.alloc(0)],
  ['cut short', (bytes) => bytes.subarray(0, -8)],
  ['damaged', (bytes) => Buffer.from(bytes.toString('latin1').replace('old', 'bad'), 'latin1')],
])('is ignored if it is %s', (_name, damage) => {
  const { cache, run } = cachedProgram();
  writeFileSync(cache, damage(readFileSync(cache)));
  expect(run()).toEqual([false, 'old']);
});
