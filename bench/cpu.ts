// The CPU time of a saga in this build, as a ratio to another build. Precise to a few percent on a noisy machine.
//
//   npm run bench -- cpu --reference ../old/dist/server/main.js                  about 13 minutes
//   npm run bench -- cpu --reference dist/server/main.js --trials 4              this build against itself
//   npm run bench -- cpu --signing EdDSA                                         signed calls against unsigned ones; also HS256
//
// Both clusters run at the same time, so changes in the machine's speed hit both. Two processes of one build differ by
// several percent for as long as they live, so every trial starts new clusters, in alternating order.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { generateKey } from '../src/shared/signature/keys.ts';
import { cpuMicros, startListener, stopProcess } from '../test/support/processes.ts';
import { USUAL_KIND } from './lib/comparison.ts';
import { runLoad } from './lib/load.ts';
import { type AssentOptions, type RunningSystem, startAssent } from './lib/systems.ts';

const { values } = parseArgs({
  options: {
    reference: { type: 'string' },
    signing: { type: 'string' },
    trials: { type: 'string', default: '12' },
    seconds: { type: 'string', default: '30' },
    warmup: { type: 'string', default: '30' },
  },
});

const CLIENTS = 64;

function numberOf(option: 'trials' | 'seconds' | 'warmup'): number {
  const number = Number(values[option]);
  if (!(number > 0)) throw new Error(`--${option}: "${values[option]}" is not a number above 0`);
  return number;
}

/** CPU microseconds for each saga, of all three nodes together. */
async function measure(
  system: RunningSystem,
  participantUrl: string,
  seconds: number,
): Promise<number> {
  const { urls, workers } = await system.target();
  const spent = (): number => workers.reduce((sum, { pid }) => sum + cpuMicros(pid), 0);
  const before = spent();
  const { answered, errors } = await runLoad({
    urls,
    participantUrl,
    kind: USUAL_KIND,
    pace: { kind: 'closed', clients: CLIENTS },
    warmupMs: 0,
    measureMs: 1000 * seconds,
  });
  if (errors > 0) throw new Error(`${errors} sagas have failed`);
  return (spent() - before) / answered;
}

async function trial(builds: readonly AssentOptions[], participantUrl: string): Promise<number[]> {
  const systems: RunningSystem[] = [];
  const measureAll = (seconds: number): Promise<number[]> =>
    Promise.all(systems.map((system) => measure(system, participantUrl, seconds)));
  try {
    for (const build of builds) systems.push(await startAssent(build));
    await measureAll(numberOf('warmup'));
    return await measureAll(numberOf('seconds'));
  } finally {
    for (const system of systems) await system.stop();
  }
}

function summary(ratios: readonly number[]): string {
  const mean = ratios.reduce((sum, ratio) => sum + ratio, 0) / ratios.length;
  if (ratios.length < 2) return `ratio ${mean.toFixed(3)} in one trial`;
  const squares = ratios.reduce((sum, ratio) => sum + (ratio - mean) ** 2, 0);
  const error = Math.sqrt(squares / (ratios.length - 1) / ratios.length);
  return `mean ratio ${mean.toFixed(3)}, standard error ${error.toFixed(3)}, ${ratios.length} trials`;
}

function signingWith(algorithm: string): AssentOptions {
  if (algorithm !== 'EdDSA' && algorithm !== 'HS256') throw new Error('--signing: EdDSA or HS256');
  const folder = mkdtempSync(join(tmpdir(), 'assent-bench-keys-'));
  process.once('exit', () => rmSync(folder, { recursive: true }));
  const file = join(folder, 'keys.json');
  writeFileSync(file, JSON.stringify({ keys: [generateKey(algorithm)] }), { mode: 0o600 });
  return { settings: { 'participants.signingKeysFile': file } };
}

const { reference, signing } = values;
if (reference === undefined && signing === undefined)
  throw new Error('give --reference, the main.js of the other build, or --signing');
const builds: readonly AssentOptions[] = [
  signing === undefined ? {} : signingWith(signing),
  reference === undefined ? {} : { main: resolve(reference) },
];
const { child, port } = await startListener(`${import.meta.dirname}/lib/participants.ts`, []);
try {
  const ratios: number[] = [];
  for (let number = 1; number <= numberOf('trials'); number += 1) {
    const ordered = <T>(pair: readonly T[]): readonly T[] =>
      number % 2 === 0 ? pair.toReversed() : pair;
    const [own = 0, other = 0] = ordered(await trial(ordered(builds), `http://127.0.0.1:${port}`));
    ratios.push(own / other);
    console.log(`trial ${number}: ${own.toFixed(0)} µs, reference ${other.toFixed(0)} µs`);
  }
  console.log(summary(ratios));
} finally {
  await stopProcess(child);
}
