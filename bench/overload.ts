// Goodput and latency at two and three times the capacity. docs/benchmarks.md has the method.
//
//   npm run bench -- overload --from 1600
//
// Each round finds the capacity anew, because a virtual machine's speed drifts within minutes.

import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { startListener, stopProcess } from '../test/helpers/processes.ts';
import { cell, spreadOf } from './lib/comparison.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';
import { startAssent } from './lib/systems.ts';
import { measure, type Sample, warmUp } from './open-loop/measure.ts';
import { rowOf } from './open-loop/report.ts';

const { values } = parseArgs({
  options: {
    from: { type: 'string', default: '1600' },
    rounds: { type: 'string', default: '3' },
    protocol: { type: 'string', default: 'http' },
  },
});
const [from, rounds] = [Number(values.from), Number(values.rounds)];
if (!(from > 0 && rounds > 0)) throw new Error('--from and --rounds are numbers above 0');
const { protocol } = values;
if (protocol !== 'http' && protocol !== 'grpc') throw new Error('--protocol is http or grpc');

const CAPACITY = { step: 100, seconds: 25, p99MsMax: 1_000 };
const OVERLOAD = { factors: [2, 3], seconds: 60 };

interface Overload extends Sample {
  readonly factor: number;
  readonly capacity: number;
}

const COLUMNS: Readonly<Record<string, (overload: Overload) => number>> = {
  'capacity/s': ({ capacity }) => capacity,
  'goodput/s': ({ goodput }) => goodput,
  '× capacity': ({ goodput, capacity }) => goodput / capacity,
  'added p99, ms': ({ addedP99Ms }) => addedP99Ms,
  'added p99 from 15 s on, ms': ({ sustainedP99Ms }) => sustainedP99Ms,
  'slowest status, ms': ({ statusMs }) => statusMs,
  elections: ({ elections }) => elections,
  'added p99 5 s later, ms': ({ recoveredP99Ms }) => recoveredP99Ms,
};

const service = await startListener(join(import.meta.dirname, 'open-loop/service.ts'), [protocol]);
const load = { protocol, servicePort: service.port } as const;
const system = await startAssent({ isSpread: true });

async function offer(perSecond: number, seconds: number, round: number): Promise<Sample> {
  const measured = await measure(await system.target(), load, { perSecond, seconds, round });
  const sample = { system: 'assent', ...measured };
  console.error(rowOf([sample]));
  return sample;
}

async function isServed(perSecond: number, round: number): Promise<boolean> {
  if (perSecond <= 0) throw new Error('the cluster serves no rate');
  const sample = await offer(perSecond, CAPACITY.seconds, round);
  return (
    sample.refusedShare + sample.failedShare === 0 && sample.sustainedP99Ms < CAPACITY.p99MsMax
  );
}

/** Goes up from `start` until a rate is not served, or down until one is. */
async function findCapacity(start: number, round: number): Promise<number> {
  const isRising = await isServed(start, round);
  const step = isRising ? CAPACITY.step : -CAPACITY.step;
  let next = start + step;
  while ((await isServed(next, round)) === isRising) next += step;
  return isRising ? next - step : next;
}

const overloads: Overload[] = [];
try {
  await warmUp(await system.target(), load);
  for (let round = 0; round < rounds; round += 1) {
    const capacity = await findCapacity(overloads.at(-1)?.capacity ?? from, round);
    for (const factor of OVERLOAD.factors) {
      const sample = await offer(factor * capacity, OVERLOAD.seconds, round);
      overloads.push({ ...sample, factor, capacity });
    }
  }
} finally {
  await system.stop();
  await stopProcess(service.child);
}

const titles = Object.keys(COLUMNS);
console.log(`${conditionsLine(conditions())} · ${protocol}

| offered | ${titles.join(' | ')} |
|---|${'--:|'.repeat(titles.length)}`);
for (const factor of OVERLOAD.factors) {
  const own = overloads.filter((overload) => overload.factor === factor);
  const cells = Object.values(COLUMNS).map((figureOf) => cell(spreadOf(own.map(figureOf))));
  console.log(`| ${factor} × capacity | ${cells.join(' | ')} |`);
}
