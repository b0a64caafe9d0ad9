// The same order workflow in Assent, Restate, Temporal and DBOS. docs/internals/benchmarks.md describes the method.
//
//   npm run bench -- workflows --install         only install the SDKs and build Temporal
//   npm run bench -- workflows                   about twenty minutes after that
//   npm run bench -- workflows --systems assent,restate --nodes 3 --clients 256 --rounds 5
//   npm run bench -- workflows --systems assent-python,dbos-python,temporal-python
//   npm run bench -- workflows --systems assent-remote,callback-remote
//   npm run bench -- workflows --systems assent --reference ../older-checkout
//
// The tables go to standard output, everything else to standard error.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, statSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { conditions, conditionsLine, measureFlush } from '../lib/conditions.ts';
import type { Load, SignalTime } from './driver.ts';
import { installPython, pythonVersion } from './python.ts';
import {
  buildGoApplication,
  RunningSystem,
  referenceSystem,
  SYSTEMS,
  workflowLines,
} from './system.ts';
import { codeTable, type Measurement, resultTable } from './table.ts';
import { buildTemporal } from './temporal.ts';

const { values } = parseArgs({
  options: {
    systems: {
      type: 'string',
      default:
        'assent,restate,temporal,dbos,assent-go,restate-go,assent-python,dbos-python,temporal-python',
    },
    nodes: { type: 'string', default: '1,3' },
    clients: { type: 'string', default: '16,64,256' },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '4' },
    warmup: { type: 'string', default: '14' },
    reference: { type: 'string' },
    install: { type: 'boolean', default: false },
    isolated: { type: 'boolean', default: false },
  },
});

const PEERS = join(import.meta.dirname, 'peers');
const SIGNAL_TIMES: readonly SignalTime[] = ['at once', 'asleep'];
const WARMUP_CLIENTS = 64;
const WARMUP_SHARES = { 'at once': 0.7, asleep: 0.3 };
/** Of `--seconds`: for a trial of a number of clients, the latency of one client, and the start of a turn. */
const TRIAL_SHARE = 0.5;
const ONE_CLIENT_SHARE = 0.4;
const RECONNECT_SHARE = 0.3;
/** At this median latency, more clients only make the queue longer. */
const SATURATED_MS = 700;
/** Servers are at rest when they use less than this share of a core. */
const REST = { share: 0.15, sampleMs: 200, samplesMax: 15 };

function numbersOf(option: 'nodes' | 'clients' | 'rounds' | 'seconds' | 'warmup'): number[] {
  return values[option].split(',').map((part) => {
    if (!(Number(part) > 0)) throw new Error(`--${option}: "${part}" is not a number above 0`);
    return Number(part);
  });
}

const systems = values.systems.split(',').map((name) => {
  const system = SYSTEMS.find((each) => each.name.toLowerCase() === name);
  if (system === undefined) throw new Error(`--systems: there is no "${name}"`);
  return system;
});
if (values.reference !== undefined) systems.push(referenceSystem(values.reference));
const [rounds = 1] = numbersOf('rounds');
const [seconds = 1] = numbersOf('seconds');
const [warmupSeconds = 1] = numbersOf('warmup');
const [nodeCounts, clientCounts] = [numbersOf('nodes'), numbersOf('clients')];
if (clientCounts.includes(1)) throw new Error('--clients: one client is always measured as well');
if (!('withResolvers' in Promise) && systems.some(({ name }) => name === 'Restate')) {
  throw new Error(`Restate's SDK needs Node 22 or later, and this is ${process.version}`);
}

const hasPython = systems.some(({ pythonModule }) => pythonModule !== undefined);

const startedAt = performance.now();
function say(text: string): void {
  console.error(`[${((performance.now() - startedAt) / 1000).toFixed(0)} s] ${text}`);
}

async function install(): Promise<void> {
  const installed = join(PEERS, 'node_modules/.package-lock.json');
  const isCurrent =
    existsSync(installed) &&
    statSync(installed).mtimeMs >= statSync(join(PEERS, 'package-lock.json')).mtimeMs;
  if (!isCurrent && systems.some(({ name }) => /^(?:Restate|Temporal$|DBOS$)/.test(name))) {
    say('installing the SDKs and Restate');
    execFileSync('npm', ['ci', '--ignore-scripts'], { cwd: PEERS, stdio: ['ignore', 2, 2] });
  }
  if (systems.some(({ goSdk }) => goSdk !== undefined)) buildGoApplication();
  if (hasPython) installPython();
  if (systems.some(({ name }) => name.startsWith('Temporal'))) {
    say('building Temporal, which takes several minutes the first time');
    await buildTemporal();
  }
}

/** Runs this program again in a network namespace that has only loopback, and with all telemetry off. */
async function runIsolated(): Promise<number> {
  const asUser = process.getuid?.() === 0 ? [] : ['--map-current-user', '--keep-caps'];
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1), '--isolated'];
  const script = 'PATH=$PATH:/usr/sbin:/sbin ip link set lo up && exec "$@"';
  const child = spawn('unshare', [...asUser, '--net', 'sh', '-c', script, 'sh', ...command], {
    stdio: 'inherit',
  });
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => child.kill(signal));
  const [code] = (await once(child, 'exit')) as [number | null];
  return code ?? 1;
}

const interruption = new AbortController();

/** A system may work off a backlog after a load, which must not slow the next system down. */
async function atRest(system: RunningSystem): Promise<void> {
  for (let sample = 0; sample < REST.samplesMax; sample += 1) {
    const before = system.serverMicros();
    await sleep(REST.sampleMs);
    if (system.serverMicros() - before < REST.share * REST.sampleMs * 1000) return;
  }
  say(`${system.name} does not come to rest`);
}

async function measure(
  system: RunningSystem,
  what: string,
  load: Omit<Load, 'startingMs'>,
  forSeconds: number,
) {
  interruption.signal.throwIfAborted();
  // Workflows that sleep are finished in a second phase, which takes about as long as the first.
  const startingMs = forSeconds * (load.signal === 'asleep' ? 500 : 1000);
  const measured = await system.measure({ ...load, startingMs });
  const { perSecond, p50Ms, serverMicros, applicationMicros } = measured;
  const cpu = `CPU ${serverMicros.toFixed(0)} + ${applicationMicros.toFixed(0)} µs`;
  const figures = `${perSecond.toFixed(0)}/s, p50 ${p50Ms.toFixed(1)} ms, ${cpu}`;
  say(`${what}, ${system.name}, ${load.signal}, ${load.clients} clients: ${figures}`);
  return measured;
}

/** Warms the system up, and finds the number of clients with which it is fastest. */
async function bestClients(system: RunningSystem): Promise<number> {
  for (const signal of SIGNAL_TIMES) {
    await measure(
      system,
      'warm-up',
      { signal, clients: WARMUP_CLIENTS },
      warmupSeconds * WARMUP_SHARES[signal],
    );
  }
  let best = { clients: clientCounts[0] ?? 0, perSecond: 0 };
  for (const clients of clientCounts.length > 1 ? clientCounts : []) {
    const load = { signal: 'at once', clients } as const;
    const trial = await measure(system, 'trial', load, seconds * TRIAL_SHARE);
    if (trial.perSecond > best.perSecond) best = trial;
    if (trial.p50Ms > SATURATED_MS) break;
  }
  await atRest(system);
  return best.clients;
}

async function compare(nodes: number, versions: Set<string>): Promise<Measurement[]> {
  const stops: (() => Promise<unknown>)[] = [];
  try {
    say(`starting ${nodes} of each`);
    const starts = systems.map((system) =>
      RunningSystem.start(system, nodes, (stop) => stops.push(stop)),
    );
    await Promise.allSettled(starts);
    const tuned = new Map<RunningSystem, number>();
    for (const system of await Promise.all(starts)) {
      const { version } = system.servers;
      if (version !== '') versions.add(`${system.name} ${version}`);
      tuned.set(system, await bestClients(system));
    }
    const measurements: Measurement[] = [];
    for (let round = 1; round <= rounds; round += 1) {
      for (const [system, clients] of tuned) {
        const measureAll = async (count: number, share: number): Promise<void> => {
          for (const signal of SIGNAL_TIMES) {
            const load = { signal, clients: count };
            const measured = await measure(system, `round ${round}`, load, seconds * share);
            measurements.push({ ...measured, nodes, round });
          }
        };
        await measureAll(1, ONE_CLIENT_SHARE);
        // Its idle connections have closed by now. The services accept only one in each iteration
        // of their busy event loop, so under a longer load, calls behind hundreds would time out.
        const load = { signal: 'at once', clients } as const;
        await measure(system, 'reconnecting', load, seconds * RECONNECT_SHARE);
        await measureAll(clients, 1);
        await atRest(system);
      }
    }
    return SIGNAL_TIMES.flatMap((time) => measurements.filter(({ signal }) => signal === time));
  } finally {
    for (const stop of stops.reverse()) await stop();
  }
}

async function report(): Promise<void> {
  if (Object.keys(networkInterfaces()).some((name) => name !== 'lo')) {
    throw new Error('--isolated: this network has more than loopback');
  }
  Object.assign(process.env, { DO_NOT_TRACK: '1', TEMPORAL_VERSION_CHECK_DISABLED: '1' });
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => interruption.abort(new Error(`stopped by ${signal}`)));
  }
  const flush = `writing and flushing 4 KiB took ${measureFlush().p50Ms.toFixed(3)} ms`;
  const versions = new Set<string>(hasPython ? [pythonVersion()] : []);
  const measurements: Measurement[] = [];
  for (const nodes of nodeCounts) measurements.push(...(await compare(nodes, versions)));
  const checked = measurements.reduce((sum, { workflows }) => sum + workflows, 0);
  console.log(
    [
      codeTable(new Map(systems.map((system) => [system.name, workflowLines(system)]))),
      `Medians of ${rounds} rounds of about ${seconds} s, with the range in brackets. All ${checked.toLocaleString('en')} measured workflows had the right result and calls.`,
      resultTable(measurements),
      `Conditions: ${[conditionsLine(conditions()), ...versions, flush].join(' · ')}.`,
    ].join('\n\n'),
  );
}

if (values.isolated) {
  await report();
} else {
  await install();
  if (!values.install) process.exitCode = await runIsolated();
}
