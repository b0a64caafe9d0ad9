// Goodput and latency at multiples of the capacity. docs/internals/benchmarks.md has the method.
//
//   npm run bench -- overload --from 1600       the search for the capacity starts there
//   npm run bench -- overload --capacity 900    without that search

import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { startListener, stopProcess } from '../test/support/processes.ts';
import { cell, spreadOf } from './lib/comparison.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';
import { startAssent } from './lib/systems.ts';
import { findCapacity } from './open-loop/capacity.ts';
import { measure, type Sample, warmUp } from './open-loop/measure.ts';
import { rowOf } from './open-loop/report.ts';

const { values } = parseArgs({
  options: {
    from: { type: 'string', default: '1600' },
    capacity: { type: 'string' },
    rounds: { type: 'string', default: '3' },
    protocol: { type: 'string', default: 'http' },
  },
});
const [from, rounds] = [Number(values.capacity ?? values.from), Number(values.rounds)];
if (!(from > 0 && rounds > 0))
  throw new Error('--from, --capacity and --rounds are numbers above 0');
const { protocol } = values;
if (protocol !== 'http' && protocol !== 'grpc') throw new Error('--protocol is http or grpc');

const LOADS = [
  { name: '2 × capacity', factor: 2, disconnects: false },
  { name: '3 × capacity', factor: 3, disconnects: false },
  ...(protocol === 'http' ? [{ name: 'spike of 3 × capacity', factor: 3, disconnects: true }] : []),
];
const SECONDS = 60;

interface Overload extends Sample {
  readonly name: string;
  readonly capacity: number;
}

const COLUMNS: Readonly<Record<string, (overload: Overload) => number>> = {
  'capacity/s': ({ capacity }) => capacity,
  'goodput/s': ({ goodput }) => goodput,
  '× capacity': ({ goodput, capacity }) => goodput / capacity,
  'timed out, %': ({ failedShare }) => 100 * failedShare,
  'added p99, ms': ({ addedP99Ms }) => addedP99Ms,
  'added p99 from 15 s on, ms': ({ sustainedP99Ms }) => sustainedP99Ms,
  'slowest status, ms': ({ statusMs }) => statusMs,
  elections: ({ elections }) => elections,
  'added p99 5 s later, ms': ({ recoveredP99Ms }) => recoveredP99Ms,
};

const service = await startListener(join(import.meta.dirname, 'open-loop/service.ts'), [protocol]);
const load = { protocol, servicePort: service.port } as const;
const system = await startAssent({ isSpread: true });

const overloads: Overload[] = [];
try {
  await warmUp(await system.target(), load);
  for (let round = 0; round < rounds; round += 1) {
    const start = overloads.at(-1)?.capacity ?? from;
    const capacity =
      values.capacity === undefined
        ? await findCapacity(await system.target(), load, start, round)
        : from;
    for (const { name, factor, disconnects } of LOADS) {
      const window = { perSecond: factor * capacity, seconds: SECONDS, round };
      const measured = await measure(await system.target(), { ...load, disconnects }, window);
      const sample = { system: 'assent', ...measured };
      console.error(rowOf([sample]));
      overloads.push({ ...sample, name, capacity });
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
for (const { name } of LOADS) {
  const own = overloads.filter((overload) => overload.name === name);
  const cells = Object.values(COLUMNS).map((figureOf) => cell(spreadOf(own.map(figureOf))));
  console.log(`| ${name} | ${cells.join(' | ')} |`);
}
