// The command `npm run soak` (docs/internals/testing.md).

import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { LEAKS } from './cluster/node.ts';
import { buildPrograms } from './cluster/programs.ts';
import { Site } from './cluster/site.ts';
import { retentionMsOf, type SoakOptions, SoakRun, TREND_MINUTES_MIN } from './soak-run.ts';
import { readRecording } from './trends/samples.ts';
import { judgeTrends } from './trends/verdict.ts';

const MINUTES_MAX = 1380;
const RATE_MAX = 500;
const USAGE = `npm run soak -- [options]

  --minutes M        how long it runs, 1 to ${MINUTES_MAX} (90). Each fault and chore comes at least once,
                     and trends are judged from ${TREND_MINUTES_MIN} on
  --seed N           decides the faults and the transfers (1)
  --rate R           transfers per second, 2 to ${RATE_MAX} (8)
  --plant-leak KIND  makes the nodes leak ${LEAKS.join(' or ')}, so that the run must fail
  --judge DIRECTORY  runs nothing, and judges the samples of a finished run again`;

const OPTIONS = {
  minutes: { type: 'string', default: '90' },
  seed: { type: 'string', default: '1' },
  rate: { type: 'string', default: '8' },
  'plant-leak': { type: 'string' },
  judge: { type: 'string' },
  help: { type: 'boolean', default: false },
} as const;

type Values = ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>['values'];

function checked(values: Values): SoakOptions {
  const demand = (name: keyof Values, isRight: boolean, allowed: string): void => {
    if (!isRight)
      throw new Error(`--${name} is "${String(values[name])}", but must be ${allowed}.`);
  };
  const [minutes, seed, rate] = [Number(values.minutes), Number(values.seed), Number(values.rate)];
  const leak = LEAKS.find((kind) => kind === values['plant-leak']);
  demand('minutes', minutes >= 1 && minutes <= MINUTES_MAX, `a number from 1 to ${MINUTES_MAX}`);
  demand('seed', Number.isSafeInteger(seed), 'a whole number');
  demand('rate', rate >= 2 && rate <= RATE_MAX, `a number from 2 to ${RATE_MAX}`);
  demand('plant-leak', leak === values['plant-leak'], LEAKS.join(' or '));
  demand(
    'minutes',
    !leak || minutes >= TREND_MINUTES_MIN,
    `at least ${TREND_MINUTES_MIN} to find a leak`,
  );
  return { minutes, seed, rate, leak };
}

function judge(directory: string): boolean {
  const { table, problems } = judgeTrends(readRecording(directory));
  console.log(table);
  for (const problem of problems) console.log(`FAILED: ${problem}`);
  return problems.length === 0;
}

async function soak(options: SoakOptions): Promise<boolean> {
  const directory = mkdtempSync(join(tmpdir(), 'assent-soak-'));
  console.log(`soaking for ${options.minutes} minutes with seed ${options.seed} in ${directory}`);
  const programs = await buildPrograms(join(directory, 'programs'), retentionMsOf(options));
  const run = new SoakRun(options, new Site(directory, programs));
  for (const signal of ['SIGINT', 'SIGTERM'])
    process.on(signal, () => run.fail(`ended by ${signal}`));
  return run.run();
}

async function main(): Promise<number> {
  const { values } = parseArgs({ options: OPTIONS });
  if (values.help) {
    console.log(USAGE);
    return 0;
  }
  const hasPassed = values.judge === undefined ? await soak(checked(values)) : judge(values.judge);
  return hasPassed ? 0 : 1;
}

// After a failure, open transfers would go on retrying.
process.exit(
  await main().catch((error: unknown) => {
    console.error((error as Error).message);
    return 2;
  }),
);
