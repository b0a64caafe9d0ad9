// What concurrency keys cost: the rate of sagas with distinct keys against that of sagas without, and
// their p99 beside 100,000 waiters on another key. docs/internals/benchmarks.md has the method.

import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { cpuMicros, startListener, stopProcess } from '../test/support/processes.ts';
import { cell, spreadOf } from './lib/comparison.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';
import { HttpWire } from './lib/http-wire.ts';
import { type Measured, type Pace, runAtPace } from './lib/pace.ts';
import { startAssent } from './lib/systems.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '5' },
    // A p99 depends on flushes and garbage collections, so each of its rounds must include several.
    'latency-seconds': { type: 'string', default: '24' },
    waiters: { type: 'string', default: '100000' },
  },
});
const CLOSED: Pace = { kind: 'closed', clients: 64 };
const OPEN: Pace = { kind: 'open', perSecond: 300 };

const service = await startListener(join(import.meta.dirname, 'lib/participants.ts'), []);
const systems = [await startAssent(), await startAssent()] as const;
const [quiet, crowded] = (await Promise.all(
  systems.map(async (system) => new HttpWire((await system.target()).urls[0] ?? '', 256)),
)) as [HttpWire, HttpWire];

function send(wire: HttpWire, key: string | undefined, more = {}): Promise<boolean> {
  const step = {
    action: `http://127.0.0.1:${service.port}/do`,
    compensate: `http://127.0.0.1:${service.port}/undo`,
  };
  const options = JSON.stringify({ concurrency_key: key });
  const body = {
    trans_type: 'saga',
    wait_result: true,
    steps: [step, step],
    payloads: ['{}', '{}'],
    ...(key !== undefined && { branch_headers: { 'Assent-Options': options } }),
    ...more,
  };
  return wire.toServer('submit', body)(randomUUID());
}

async function measure(wire: HttpWire, pace: Pace, hasKeys: boolean): Promise<Measured> {
  const seconds = Number(pace === OPEN ? values['latency-seconds'] : values.seconds);
  const before = await cpuMs();
  const measured = await runAtPace(pace, { warmupMs: 1_000, measureMs: 1_000 * seconds }, () =>
    send(wire, hasKeys ? randomUUID() : undefined),
  );
  if (measured.errors > 0) throw new Error(`${measured.errors} sagas have failed`);
  const spent = (await cpuMs()).map((ms, index) => Math.round(ms - (before[index] ?? 0)));
  const name = wire === quiet ? 'quiet' : 'crowded';
  console.error(`${name}: ${JSON.stringify(measured)}, CPU ms of both: ${spent.join(' ')}`);
  return measured;
}

/** Shows whether the cluster that has no load disturbs the other one. */
async function cpuMs(): Promise<number[]> {
  const targets = await Promise.all(systems.map((system) => system.target()));
  return targets.map(({ workers }) =>
    workers.reduce((ms, { pid }) => ms + cpuMicros(pid) / 1e3, 0),
  );
}

/** Sagas on the key `hot`, of which the first holds it for good if it is `isBlocked`. */
async function fill(wire: HttpWire, isBlocked: boolean): Promise<void> {
  const holder = { trans_type: 'saga', steps: [{ action: '' }], payloads: [''] };
  const headers = { 'Assent-Options': '{"concurrency_key":"hot"}' };
  if (isBlocked) await wire.toServer('prepare', { ...holder, branch_headers: headers })('holder');
  let left = Number(values.waiters);
  let failedCount = 0;
  const client = async (): Promise<void> => {
    while (left-- > 0) {
      const key = isBlocked ? 'hot' : randomUUID();
      if (await send(wire, key, { wait_result: !isBlocked })) continue;
      // A cold cluster may refuse some as overload.
      [left, failedCount] = [left + 1, failedCount + 1];
      if (failedCount > Math.min(wire.refusalCount, 1_000)) throw new Error('a saga has failed');
    }
  };
  await Promise.all(Array.from({ length: 64 }, client));
}

/** In each round the two take turns, and the first of them alternates. */
async function ratios(a: () => Promise<number>, b: () => Promise<number>): Promise<string> {
  const all: number[] = [];
  for (let round = 0; round < Number(values.rounds); round += 1) {
    const [first, second] = round % 2 === 0 ? [await a(), await b()] : [await b(), await a()];
    all.push(round % 2 === 0 ? first / second : second / first);
  }
  return cell(spreadOf(all));
}

try {
  // Both clusters get as many sagas, so that they are equally warm.
  await fill(quiet, false);
  await fill(crowded, true);
  await measure(quiet, OPEN, true);
  await measure(crowded, OPEN, true);
  // Before the rate, whose rounds leave more background work to one cluster than to the other.
  const p99 = await ratios(
    async () => (await measure(crowded, OPEN, true)).p99Ms,
    async () => (await measure(quiet, OPEN, true)).p99Ms,
  );
  const rate = await ratios(
    async () => (await measure(quiet, CLOSED, true)).perSecond,
    async () => (await measure(quiet, CLOSED, false)).perSecond,
  );
  console.log(`${conditionsLine(conditions())}\n\n| Measured | Ratio |\n|---|--:|`);
  console.log(`| The rate with distinct keys, against none | ${rate} |`);
  console.log(`| The p99 beside ${values.waiters} waiters, against none | ${p99} |`);
} finally {
  await Promise.all([quiet.close(), crowded.close(), ...systems.map((system) => system.stop())]);
  await stopProcess(service.child);
}
