// The CPU time that each hand-written replacement of a library saves.
//
//   npm run bench -- libraries                    a few minutes
//   npm run bench -- libraries --filter undici    only the rows that contain a word
//
// Both sides run in one process in alternating order, so changes in the machine's speed hit both.
// The other end of the connection is a separate process on loopback, and is not counted.

import { parseArgs } from 'node:util';
import { conditions, conditionsLine } from '../lib/conditions.ts';
import { grpcClients, httpClients } from './clients.ts';
import type { Pair, Request } from './pair.ts';

const { values } = parseArgs({
  options: {
    filter: { type: 'string', default: '' },
    rounds: { type: 'string', default: '21' },
    requests: { type: 'string', default: '3000' },
  },
});

const PAIRS = {
  'HTTP/1.1 client, undici': httpClients,
  'gRPC client, grpc-js': grpcClients,
};
const CLIENTS = 64;
const WARMUP_ROUNDS = 5;

function countOf(option: 'rounds' | 'requests'): number {
  const count = Number(values[option]);
  if (Number.isInteger(count) && count > 0) return count;
  throw new Error(`--${option}: "${values[option]}" is not a positive integer`);
}

/** CPU microseconds per request. */
async function measure(pair: Pair, request: Request): Promise<number> {
  const count = countOf('requests');
  let started = 0;
  const client = async (): Promise<void> => {
    while (started < count) {
      started += 1;
      if (!(await request(`gid-${started}`))) throw new Error('a request has failed');
    }
  };
  const before = await pair.cpuUsage();
  await Promise.all(Array.from({ length: CLIENTS }, client));
  const after = await pair.cpuUsage();
  return (after.user + after.system - before.user - before.system) / count;
}

/** The median, with the quartiles in brackets. */
function summary(samples: readonly number[], digits: number): string {
  const sorted = samples.toSorted((a, b) => a - b);
  const at = (share: number) => sorted[Math.round(share * (sorted.length - 1))]!.toFixed(digits);
  return `${at(0.5)} (${at(0.25)}–${at(0.75)})`;
}

async function compare(pair: Pair): Promise<string[]> {
  const rounds: { own: number; library: number }[] = [];
  for (let number = -WARMUP_ROUNDS; number < countOf('rounds'); number += 1) {
    const round = { own: 0, library: 0 };
    const sides = ['own', 'library'] as const;
    for (const side of number % 2 === 0 ? sides : sides.toReversed())
      round[side] = await measure(pair, pair[side]);
    if (number >= 0) rounds.push(round);
  }
  const column = (of: (round: (typeof rounds)[number]) => number, digits: number) =>
    summary(rounds.map(of), digits);
  return [
    column(({ own }) => own, 0),
    column(({ library }) => library, 0),
    column(({ own, library }) => library - own, 1),
    column(({ own, library }) => own / library, 2),
  ];
}

console.log(`${conditionsLine(conditions())}\n`);
console.log(
  '| Own code, library | Own µs | Library µs | Saved µs | Ratio |\n|---|--:|--:|--:|--:|',
);
for (const [name, start] of Object.entries(PAIRS)) {
  if (!name.includes(values.filter)) continue;
  const pair = await start();
  try {
    console.log(`| ${[name, ...(await compare(pair))].join(' | ')} |`);
  } finally {
    await pair.close();
  }
}
