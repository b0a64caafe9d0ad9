// Runs the production profile, as started by run.ts. Progress goes to standard error, the table to standard output.

import { short } from '../lib/comparison.ts';
import { conditions, conditionsLine, measureFlush } from '../lib/conditions.ts';
import { deployAssent } from './assent.ts';
import { deployDtmOnMariaDb, deployDtmOnRedis } from './dtm.ts';
import { type Clients, clientsOf, offer, warmUp } from './load.ts';
import { readOptions, type SystemName } from './options.ts';
import { meetsBound, type Round, ramp, type Sample, tableOf } from './ramp.ts';
import { type Deployment, Stage } from './stage.ts';

const DEPLOY: Readonly<Record<SystemName, (stage: Stage) => Promise<Deployment>>> = {
  assent: deployAssent,
  reference: (stage) => deployAssent(stage, stage.options.reference),
  'dtm-redis-always': deployDtmOnRedis,
  'dtm-mariadb': deployDtmOnMariaDb,
};
/** Until as many slow sagas end as begin, and their connections are open. */
const WARMUP_MS = 3_000;
/** For the JIT compiler and the stores' caches. */
const FIRST_WARMUP_MS = 60_000;

const options = readOptions();
const stage = new Stage(options, process.env['ASSENT_BENCH_CERTIFICATES'] ?? '');
const deployments = new Map<SystemName, Clients>();

function say(text: string): void {
  console.error(`[${process.uptime().toFixed(0)} s] ${text}`);
}

async function measure(name: SystemName, perSecond: number): Promise<Sample> {
  const deployment = deployments.get(name);
  if (deployment === undefined) throw new Error(`${name} is not deployed`);
  const timing = { warmupMs: WARMUP_MS, measureMs: 1000 * options.seconds };
  const sample = await offer(stage, deployment, perSecond, timing);
  const { addedP50Ms, addedP99Ms, errorShare, cpuMicros } = sample;
  const added = `adds ${short(addedP50Ms)} ms, p99 ${short(addedP99Ms)} ms`;
  const verdict = meetsBound(sample, options.boundMs) ? '' : ': misses the bound';
  say(
    `${name} at ${perSecond}/s: ${added}, ${short(100 * errorShare)} % errors, ${short(cpuMicros)} µs of CPU${verdict}`,
  );
  return sample;
}

try {
  const [flush, roundTripMs] = [measureFlush(), await stage.measureRoundTripMs()];
  await stage.startServices();
  for (const name of options.systems) {
    say(`${name}: storing ${options.stored} sagas`);
    deployments.set(name, clientsOf(stage, await DEPLOY[name](stage)));
  }
  for (const [name, deployment] of deployments) {
    say(`${name}: warming up`);
    say(`${name}: ${await warmUp(stage, deployment, FIRST_WARMUP_MS)} sagas with instant services`);
    await offer(stage, deployment, options.from, { warmupMs: 0, measureMs: 3 * WARMUP_MS });
  }
  const rounds: Round[] = [];
  while (rounds.length < options.rounds) rounds.push(await ramp(options.systems, options, measure));
  const measured = `an fsync took ${short(flush.p50Ms)} ms, and a round trip ${short(roundTripMs)} ms`;
  console.log(`${conditionsLine(conditions())} · ${measured}\n\n${tableOf(rounds)}`);
} finally {
  await stage.end();
}
