// Goodput, latency and CPU against the offered rate, from light load to overload, beside dtm.
// docs/internals/benchmarks.md has the method.
//
//   npm run bench -- open-loop
//   npm run bench -- open-loop --systems assent --rates 6000,9000 --seconds 60 --protocol grpc

import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { startListener, stopProcess } from '../../test/support/processes.ts';
import { conditions, conditionsLine } from '../lib/conditions.ts';
import { startDtmOnReplicas } from '../lib/dtm-replicated.ts';
import { type RunningSystem, startAssent, startDtmOn } from '../lib/systems.ts';
import { measure, type Sample, warmUp } from './measure.ts';
import { hasCollapsed, picturesOf, rowOf, tableOf } from './report.ts';

const { values } = parseArgs({
  options: {
    systems: { type: 'string', default: 'assent,dtm-redis-always,dtm-mariadb-replicated' },
    rates: { type: 'string', default: '150,300,600,1200,2400,4800,9600' },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '25' },
    protocol: { type: 'string', default: 'http' },
    pin: { type: 'boolean', default: false },
    reference: { type: 'string' },
    pictures: { type: 'string' },
  },
});

const START: Readonly<Record<string, () => Promise<RunningSystem>>> = {
  assent: () => startAssent({ isSpread: true }),
  'dtm-redis-always': () => startDtmOn('redis-always'),
  'dtm-mariadb-replicated': startDtmOnReplicas,
  reference: () => startAssent({ isSpread: true, main: values.reference ?? '' }),
};

function countOf(option: string, text: string): number {
  const count = Number(text);
  if (Number.isSafeInteger(count) && count > 0) return count;
  throw new Error(`--${option}: "${text}" is not a whole number above 0`);
}

/** With --pin, the generator and the service get the last core, and the systems the others. */
function pin(pid: number | undefined, isSystem: boolean): void {
  const last = cpus().length - 1;
  const cores = isSystem ? `0-${last - 1}` : String(last);
  if (values.pin)
    execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', cores, String(pid)]);
}

const { protocol } = values;
if (protocol !== 'http' && protocol !== 'grpc') throw new Error('--protocol is http or grpc');
const rates = values.rates.split(',').map((rate) => countOf('rates', rate));
const [rounds, seconds] = [countOf('rounds', values.rounds), countOf('seconds', values.seconds)];
const names = [...values.systems.split(','), ...(values.reference ? ['reference'] : [])];

const service = await startListener(join(import.meta.dirname, 'service.ts'), [protocol]);
const load = { protocol, servicePort: service.port } as const;
const running = new Map<string, RunningSystem>();
const samples: Sample[] = [];
try {
  for (const name of names) {
    const start = START[name];
    if (start === undefined)
      throw new Error(`--systems: "${name}" is none of ${Object.keys(START).join(', ')}`);
    const system = await start();
    running.set(name, system);
    await warmUp(await system.target(), load);
  }
  for (const pid of [process.pid, service.child.pid]) pin(pid, false);
  for (const system of running.values())
    for (const { pid } of (await system.target()).workers) pin(pid, true);
  for (const perSecond of rates) {
    for (let round = 0; round < rounds; round += 1) {
      for (const [name, system] of running) {
        const measured = await measure(await system.target(), load, { perSecond, seconds, round });
        const sample = { system: name, ...measured };
        samples.push(sample);
        console.error(rowOf([sample]));
        // Its backlog would take the CPU of the others.
        if (hasCollapsed(sample) && running.delete(name)) await system.stop();
      }
    }
  }
} finally {
  for (const system of running.values()) await system.stop();
  await stopProcess(service.child);
}
console.log(`${conditionsLine(conditions())} · ${protocol}\n\n${tableOf(samples)}`);
if (values.pictures !== undefined) {
  mkdirSync(values.pictures, { recursive: true });
  for (const { file, svg } of picturesOf(samples)) writeFileSync(join(values.pictures, file), svg);
}
