// The command line of the simulator; `--help` prints its usage.
//
// Owns: arguments and the progress of many runs. Exit code 1: a run failed, or no seed found the
// mutant; 2: the arguments are wrong.

import { parseArgs } from 'node:util';
import { definitionOf, LEVELS } from './levels.ts';
import { withMutant } from './mutate.ts';
import { describeFailure } from './report.ts';
import { findMutant, requestOf, runLevel, SEARCH_SEEDS, seedRange } from './run-level.ts';
import type { Level, RunResult } from './run-result.ts';

const USAGE = `Runs a cluster in a simulated world, from a seed.

  npm run sim -- [options]

  --seed N          the seed; the same seed gives the same trace hash        (1)
  --seeds K         seeds N … N+K−1                                          (1; with --mutant ${SEARCH_SEEDS})
  --seconds S       begins no new seed after this time                       (no limit)
  --level LEVEL     one of these                                             (replica)
${LEVELS.map((level) => `${' '.repeat(20)}${level}: ${definitionOf(level).summary}`).join('\n')}
  --nodes N         instead of the number that the seed would draw
  --mutant NAME     runs a mutated copy of the source: reports the first seed that
                    finds it; with --seed, that one run in full
  --keep-going      do not stop at the first failure; ends with the list of failed seeds
  --trace           print every event
  --hash            print seed and hash only
  --help            this text

A failure prints its last events, the options, the nodes, the invariant, and the line that repeats
it. Exit code 0: all runs passed, or the mutant was found.
`;

interface Arguments {
  readonly seeds: readonly number[];
  readonly secondsMax: number;
  readonly nodes: number | undefined;
  readonly mutant: string | undefined;
  /** This is a copy of the program with this mutant in it. */
  readonly mutated: string | undefined;
  readonly isSearch: boolean;
  readonly keepGoing: boolean;
  readonly trace: boolean;
  readonly hashOnly: boolean;
  readonly level: Level;
}

/** Undefined: only the usage was asked for. */
function readArguments(): Arguments | undefined {
  const { values } = parseArgs({
    options: {
      seed: { type: 'string', default: '1' },
      seeds: { type: 'string' },
      seconds: { type: 'string' },
      nodes: { type: 'string' },
      mutant: { type: 'string' },
      mutated: { type: 'string' },
      level: { type: 'string', default: 'replica' },
      'keep-going': { type: 'boolean', default: false },
      trace: { type: 'boolean', default: false },
      hash: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) {
    return undefined;
  }
  const level = LEVELS.find((known) => known === values.level);
  if (level === undefined) {
    throw new Error(`--level is one of ${LEVELS.join(', ')}, not ${values.level}`);
  }
  const count = values.seeds === undefined ? undefined : readCount('seeds', values.seeds);
  const { mutant } = values;
  const isSearch = mutant !== undefined && (count !== undefined || !wasGiven('--seed'));
  return {
    seeds: seedRange(readCount('seed', values.seed), count ?? (isSearch ? SEARCH_SEEDS : 1)),
    secondsMax:
      values.seconds === undefined
        ? Number.POSITIVE_INFINITY
        : readCount('seconds', values.seconds),
    nodes: values.nodes === undefined ? undefined : readCount('nodes', values.nodes),
    mutant,
    mutated: values.mutated,
    isSearch,
    keepGoing: values['keep-going'],
    trace: values.trace,
    hashOnly: values.hash,
    level,
  };
}

function wasGiven(option: string): boolean {
  return process.argv.some((word) => word === option || word.startsWith(`${option}=`));
}

function readCount(name: string, text: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 1) {
    throw new Error(`--${name} is a whole number from 1 on, not ${text}`);
  }
  return value;
}

function write(line: string): void {
  process.stdout.write(`${line}\n`);
}

function reportRun(args: Arguments, result: RunResult, elapsedMs: number): void {
  if (args.hashOnly) {
    write(`${result.seed} ${result.hash}`);
    return;
  }
  if (args.seeds.length === 1) {
    for (const line of result.options) {
      write(`  ${line}`);
    }
  }
  const stats = Object.entries(result.stats).map(([key, value]) => `${key}=${value}`);
  write(
    `seed ${result.seed}  ok  hash ${result.hash}  ${(result.virtualMs / 1000).toFixed(0)} virtual s in ${elapsedMs.toFixed(0)} ms  ${result.events} events  ${stats.join(' ')}`,
  );
}

async function search(args: Arguments, name: string): Promise<number> {
  const first = args.seeds[0] ?? 1;
  const found = await findMutant(args.level, name, { first, count: args.seeds.length });
  if (found === undefined) {
    write(`${name}: NOT found in ${args.seeds.length} seeds`);
    return 1;
  }
  write(`${name}: found by seed ${found.seed} (${found.invariant})`);
  const clean = await runLevel(args.level, requestOf(found.seed));
  if (clean.failure === undefined) return 0;
  write('but the seed fails without it too:');
  describeFailure(clean, args).forEach(write);
  return 1;
}

/** One run in full, in the copy with the mutant. */
async function runMutant(name: string): Promise<number> {
  const words = process.argv.slice(2).filter((word, at, all) => {
    return !/^--mutant(=|$)/.test(word) && !/^--mutant$/.test(all[at - 1] ?? '');
  });
  const { output, exitCode } = await withMutant(name, (mutated) => mutated.run(words));
  process.stdout.write(output);
  return exitCode === 0 ? 1 : 0;
}

async function runAll(args: Arguments): Promise<number> {
  const beganMs = performance.now();
  const failed: string[] = [];
  const totals = new Map<string, number>();
  let count = 0;
  for (const seed of args.seeds) {
    const seedBeganMs = performance.now();
    if (seedBeganMs - beganMs >= args.secondsMax * 1000) {
      break;
    }
    count++;
    const result = await runLevel(args.level, {
      seed: String(seed),
      nodes: args.nodes,
      print: args.trace ? write : undefined,
    });
    for (const [key, value] of Object.entries(result.stats))
      totals.set(key, (totals.get(key) ?? 0) + value);
    if (result.failure === undefined) {
      reportRun(args, result, performance.now() - seedBeganMs);
      continue;
    }
    describeFailure(result, args).forEach(write);
    failed.push(result.seed);
    if (!args.keepGoing) {
      break;
    }
  }
  const seconds = ((performance.now() - beganMs) / 1000).toFixed(1);
  if (failed.length > 0 && args.seeds.length === 1) {
    return 1;
  }
  if (failed.length > 0) {
    write(`failed: ${failed.join(' ')} (of ${count} seeds, ${seconds} s)`);
    return 1;
  }
  if (!args.hashOnly && args.seeds.length > 1) {
    write(
      `in all: ${[...totals]
        .map(([key, sum]) => `${key}=${sum}`)
        .sort()
        .join(' ')}`,
    );
    write(`${count} seeds ok in ${seconds} s`);
  }
  return 0;
}

async function main(): Promise<number> {
  let args: Arguments | undefined;
  try {
    args = readArguments();
  } catch (error) {
    process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n\n${USAGE}`);
    return 2;
  }
  if (args === undefined) {
    process.stdout.write(USAGE);
    return 0;
  }
  if (args.mutant === undefined) return runAll(args);
  return args.isSearch ? search(args, args.mutant) : runMutant(args.mutant);
}

process.exitCode = await main();
