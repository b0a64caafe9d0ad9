// Runs seeds that nobody has run before, for as long as CI can spare.
//
//   node --import tsx test/simulation/fresh.ts --seconds 600 --commit 4537cf9 --report failures.txt
//
// CI's own seeds are always the same, so what they cannot find stays hidden. These are drawn from
// the commit: each commit tries others, and the same commit tries the same ones again. A failure is
// printed with the command that reproduces it. It may be older than the commit, so it fails only
// `.ci/run release`. Once it is fixed, its seed joins regressions.ts.
//
// With `--forever` it goes on, round after round, until it is interrupted. It begins with the fixed seeds that
// follow CI's. Then the time draws its seeds, so that two searches do not try the same ones.
//
// Owns: which seeds, the time, what is said at the end. Each level runs in a process of its own
// (run.ts). The exit code is 1 if a seed fails, or none could be run.

import { execFileSync, spawn } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { definitionOf, LEVELS } from './levels.ts';
import { type Seeds, wordsFor } from './run-level.ts';
import type { Level } from './run-result.ts';

const RUN = fileURLToPath(new URL('run.ts', import.meta.url));
/** Above every seed that CI or a search runs. */
const FIRST_SEED = 1_000_000;
const SEEDS_MAX = 1_000_000;
/** `--forever` has this many fixed seeds for each one of CI. */
const FIXED_SEEDS_FACTOR = 3;
/** Further failures are told by their line alone. */
const REPORTS_MAX = 3;
/**
 * A run may begin just before the time is over, and hangs if it takes longer than this. That is two
 * minutes of one core, because all levels share the cores.
 */
const LAST_RUN_SECONDS = 120 * Math.max(1, LEVELS.length / availableParallelism());

interface Tried {
  readonly level: Level;
  readonly count: number;
  /** The lines that repeat the failures. */
  readonly failures: readonly string[];
}

/** Eight hexadecimal digits of a commit's hash make a seed that leaves room for those after it. */
function firstSeedOf(commit: string): number {
  const digits = /^[0-9a-f]{7,}$/.test(commit) ? commit.slice(0, 8) : undefined;
  if (digits === undefined) throw new Error(`--commit is the hash of a commit, not ${commit}`);
  return FIRST_SEED + Number.parseInt(digits, 16);
}

/** Outside of a clone there is no commit: then the time draws the seeds. */
function commitHere(): string {
  try {
    return execFileSync('git', ['rev-parse', 'HEAD'], { encoding: 'utf8' }).trim();
  } catch {
    return Math.floor(Date.now() / 1_000).toString(16);
  }
}

function tryLevel(level: Level, seeds: Seeds, seconds: number): Promise<Tried> {
  const words = wordsFor(level, seeds);
  const child = spawn(
    process.execPath,
    ['--import', 'tsx', RUN, ...words, '--seconds', String(seconds), '--keep-going'],
    { stdio: ['ignore', 'pipe', 'inherit'] },
  );
  const failures: string[] = [];
  let count = 0;
  let isFailing = false;
  createInterface({ input: child.stdout }).on('line', (line) => {
    const seed = /^seed \d+ +(ok|FAILED)/.exec(line);
    if (seed !== null) {
      count += 1;
      isFailing = seed[1] === 'FAILED' && failures.length < REPORTS_MAX;
    }
    if (isFailing) process.stdout.write(`${line}\n`);
    const again = /^again: (.*)$/.exec(line);
    if (again?.[1] !== undefined) {
      failures.push(again[1]);
      isFailing = false;
    }
  });
  const timer = setTimeout(
    () => {
      failures.push(`npm run sim -- --level ${level} --seed ${seeds.first + count} # does not end`);
      child.kill('SIGKILL');
    },
    (seconds + LAST_RUN_SECONDS) * 1_000,
  );
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('close', () => {
      clearTimeout(timer);
      if (count === 0 && failures.length === 0) reject(new Error(`no seed was run (${level})`));
      else resolve({ level, count, failures });
    });
  });
}

/** The next fixed seeds of a level, or fresh ones from `firstFreshSeed` on when it has none left. */
function nextSeeds(level: Level, triedCount: number, firstFreshSeed: number): Seeds {
  const { ciSeeds } = definitionOf(level);
  const count = FIXED_SEEDS_FACTOR * ciSeeds - triedCount;
  return count > 0
    ? { first: ciSeeds + triedCount + 1, count }
    : { first: firstFreshSeed, count: SEEDS_MAX };
}

function describe(tried: readonly Tried[]): string {
  const failures = tried.flatMap((level) => level.failures);
  const counts = tried.map(({ level, count }) => `${count} of level ${level}`).join(', ');
  if (failures.length === 0) return `fresh seeds: ${counts}; none failed\n`;
  const bar = '!'.repeat(100);
  return [
    bar,
    `${failures.length} FRESH SEEDS FAIL (${counts} were tried).`,
    'Repeat them, find the cause, and add each to test/simulation/regressions.ts:',
    ...failures.map((line) => `  ${line}`),
    bar,
    '',
  ].join('\n');
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      seconds: { type: 'string', default: '90' },
      commit: { type: 'string' },
      report: { type: 'string' },
      forever: { type: 'boolean', default: false },
    },
  });
  const seconds = Number(values.seconds);
  if (!(seconds > 0)) throw new Error(`--seconds is a number above 0, not ${values.seconds}`);
  let firstSeed = values.forever ? Date.now() : firstSeedOf(values.commit ?? commitHere());
  const triedCounts = new Map<Level, number>();
  const tryNext = async (level: Level): Promise<Tried> => {
    const before = triedCounts.get(level) ?? 0;
    const seeds = values.forever
      ? nextSeeds(level, before, firstSeed)
      : { first: firstSeed, count: SEEDS_MAX };
    const tried = await tryLevel(level, seeds, seconds);
    // At least one, to get past a seed that hangs.
    triedCounts.set(level, before + Math.max(1, tried.count));
    return tried;
  };
  do {
    const tried = await Promise.all(LEVELS.map(tryNext));
    const report = describe(tried);
    process.stdout.write(report);
    if (tried.some(({ failures }) => failures.length > 0)) {
      process.exitCode = 1;
      if (values.report !== undefined) appendFileSync(values.report, report);
    }
    firstSeed += SEEDS_MAX;
  } while (values.forever);
}

await main();
