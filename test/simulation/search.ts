// `npm run sim:search`: renews the cached seeds of mutants in their source files, and prints a table.
// That only shortens the mutants' test, which searches in the same way.
//
//   npm run sim:search                            all mutants
//   npm run sim:search -- skipSlots forgetVote    only these
//   npm run sim:search -- --jobs 4                processes at a time (2)
//
// A seed that still finds its mutant stays. Exit code 1: a mutant is left without a seed; 2: the
// arguments are wrong.

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { catchMutant } from './catching-seed.ts';
import { mutantSources, withKnownSeed } from './known-seeds.ts';
import { MUTANTS, type Mutant } from './mutants/index.ts';

function saveSeed(name: string, seed: number): void {
  for (const { path, text } of mutantSources()) {
    const renewed = withKnownSeed(text, name, seed);
    if (renewed === undefined) continue;
    writeFileSync(path, renewed);
    // A seed of another length can change where its line breaks.
    if (renewed.length !== text.length) execFileSync('npx', ['biome', 'format', '--write', path]);
    return;
  }
  throw new Error(`seed ${seed} finds it, but its definition was not found`);
}

/** Prints the mutant's row, or why it has no seed. */
async function search(mutant: Mutant): Promise<'kept' | 'renewed' | 'failed'> {
  const { name, what, level, knownSeed } = mutant;
  const beganMs = performance.now();
  try {
    const { seed, invariant } = await catchMutant(mutant);
    if (seed !== knownSeed) saveSeed(name, seed);
    const shown = seed === knownSeed ? seed : `${seed} (was ${knownSeed})`;
    const seconds = ((performance.now() - beganMs) / 1_000).toFixed(0);
    console.log(`| \`${name}\` | ${what} | ${level} | ${shown} | ${invariant} | ${seconds} |`);
    return seed === knownSeed ? 'kept' : 'renewed';
  } catch (error) {
    console.error(`${name} has no seed: ${error instanceof Error ? error.message : String(error)}`);
    return 'failed';
  }
}

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    options: { jobs: { type: 'string', default: '2' }, only: { type: 'string', multiple: true } },
    allowPositionals: true,
  });
  const names = [...positionals, ...(values.only ?? [])];
  const unknown = names.filter((name) => !MUTANTS.some((mutant) => mutant.name === name));
  if (unknown.length > 0) {
    console.error(`no mutant with a seed is called ${unknown.join(' or ')}`);
    return 2;
  }
  if (!/^[1-9]\d*$/.test(values.jobs)) {
    console.error(`--jobs is a whole number from 1 on, not ${values.jobs}`);
    return 2;
  }
  const queue = MUTANTS.filter(({ name }) => names.length === 0 || names.includes(name));
  const counts = { kept: 0, renewed: 0, failed: 0 };
  const worker = async (): Promise<void> => {
    for (let mutant = queue.shift(); mutant !== undefined; mutant = queue.shift()) {
      const outcome = await search(mutant);
      counts[outcome] += 1;
    }
  };
  console.log('| mutant | what is wrong | level | seed | violates | seconds |');
  console.log('|---|---|---|---|---|---|');
  await Promise.all(Array.from({ length: Number(values.jobs) }, worker));
  console.log(`\n${counts.kept} kept, ${counts.renewed} renewed, ${counts.failed} without a seed`);
  return counts.failed === 0 ? 0 : 1;
}

process.exitCode = await main().catch((error: unknown) => {
  const { code, message } = error as NodeJS.ErrnoException;
  if (code?.startsWith('ERR_PARSE_ARGS') !== true) throw error;
  console.error(`${message}\nusage: npm run sim:search -- [--jobs N] [MUTANT…]`);
  return 2;
});
