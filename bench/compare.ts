// Assent beside the floor (bench/lib/floor.ts) and beside dtm: the same sagas, clients and participants, in
// turn for several rounds, so that whatever else the machine does hits all of them.
//
//   npm run bench -- compare                                 about eight minutes
//   npm run bench -- compare --systems assent,floor --clients 64 --rounds 5
//   npm run bench -- compare --rate 500,1000                 at a fixed rate, whatever the answers do
//   npm run bench -- compare --build 0.2=../old/dist/server/main.js     another version as well
//   npm run bench -- compare --systems assent --kinds tcc-wait,xa-wait   other transactions (bench/lib/kinds.ts)
//   npm run bench -- patterns                                every pattern over HTTP and gRPC, beside dtm on Redis
//   npm run bench -- compare --json results.json             for npm run bench -- page
//
// dtm is built from its Go module, and left out where that cannot be done. The table goes to standard
// output, everything else to standard error.

import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import {
  cpuMicros,
  mainThreadCpuMicros,
  startListener,
  stopProcess,
} from '../test/support/processes.ts';
import type { Comparison, Measurement } from './lib/comparison.ts';
import { conditionsText, floorWarnings, renderTable, USUAL_KIND } from './lib/comparison.ts';
import type { FlushTime } from './lib/conditions.ts';
import { conditions, measureFlush } from './lib/conditions.ts';
import { runLoad } from './lib/load.ts';
import type { Pace, Timing } from './lib/pace.ts';
import { paceText } from './lib/pace.ts';
import type { RunningSystem, System } from './lib/systems.ts';
import { SYSTEMS, startAssent } from './lib/systems.ts';

const { values } = parseArgs({
  options: {
    systems: { type: 'string', default: 'assent,floor,dtm-bolt,dtm-redis' },
    build: { type: 'string', multiple: true, default: [] },
    kinds: { type: 'string', default: USUAL_KIND },
    clients: { type: 'string' },
    rate: { type: 'string' },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '3' },
    warmup: { type: 'string', default: '30' },
    json: { type: 'string' },
  },
});

const WARMUP_MS = 1000;
/** A further kind of load shares most of its code with the first, so it gets only this part of `--warmup`. */
const NEXT_WARMUP_SHARE = 0.25;
const WARMUP_CLIENTS = 64;

const DEFAULT_CLIENTS = '1,16,64,256';

type NumberOption = 'rounds' | 'seconds' | 'clients' | 'rate' | 'warmup';

function numbersOf(option: NumberOption, text: string | undefined): readonly number[] {
  if (text === undefined) return [];
  return text.split(',').map((part) => {
    const number = Number(part);
    if (!(number > 0)) throw new Error(`--${option}: "${part}" is not a number above 0`);
    return number;
  });
}

function chosenPaces(): readonly Pace[] {
  const clients = values.clients ?? (values.rate === undefined ? DEFAULT_CLIENTS : undefined);
  return [
    ...numbersOf('clients', clients).map((number): Pace => ({ kind: 'closed', clients: number })),
    ...numbersOf('rate', values.rate).map((perSecond): Pace => ({ kind: 'open', perSecond })),
  ];
}

function chosenSystems(): ReadonlyMap<string, System> {
  const chosen = new Map<string, System>();
  for (const name of values.systems.split(',')) {
    const system = SYSTEMS.get(name);
    if (system === undefined)
      throw new Error(`--systems: ${name} is none of ${[...SYSTEMS.keys()].join()}`);
    chosen.set(name, system);
  }
  for (const build of values.build) {
    const [name = '', main] = build.split('=');
    if (main === undefined) throw new Error(`--build: ${build} is not NAME=PATH`);
    chosen.set(name, { start: () => startAssent({ main }), isOptional: false });
  }
  return chosen;
}

/** Checked between steps, so that a system is never left behind half started. */
const interruption = new AbortController();

/** What has been started, in the order of starting. */
const running: { readonly stop: () => Promise<unknown> }[] = [];

async function stopAll(): Promise<void> {
  for (const { stop } of running.splice(0).reverse()) await stop();
}

const startedAt = performance.now();
function say(text: string): void {
  console.error(`[${((performance.now() - startedAt) / 1000).toFixed(0)} s] ${text}`);
}

async function startAll(
  systems: ReadonlyMap<string, System>,
): Promise<ReadonlyMap<string, RunningSystem>> {
  const started = new Map<string, RunningSystem>();
  for (const [name, { start, isOptional }] of systems) {
    interruption.signal.throwIfAborted();
    say(`starting ${name}`);
    try {
      const system = await start();
      running.push(system);
      started.set(name, system);
    } catch (error) {
      if (!isOptional) throw error;
      say(`going on without ${name}: ${error instanceof Error ? error.message : String(error)}`);
    }
  }
  return started;
}

type Load = (
  system: RunningSystem,
  what: Pick<Measurement, 'kind' | 'pace'>,
  timing: Timing,
) => Promise<Omit<Measurement, 'round' | 'system' | 'kind' | 'pace'>>;

async function startParticipants(program: string): Promise<string> {
  const { child, port } = await startListener(`${import.meta.dirname}/lib/${program}`, []);
  running.push({ stop: () => stopProcess(child) });
  return `127.0.0.1:${port}`;
}

async function startLoad(): Promise<Load> {
  const participantUrl = `http://${await startParticipants('participants.ts')}`;
  const grpcParticipant = await startParticipants('grpc-participants.ts');
  return async (system, what, timing) => {
    interruption.signal.throwIfAborted();
    const { urls, grpcAddresses = [], workers } = await system.target();
    const cpuBefore = workers.map(({ pid }) => cpuMicros(pid));
    const leader = workers.find(({ role }) => role === 'leader');
    const mainThread = (): number => (leader === undefined ? 0 : mainThreadCpuMicros(leader.pid));
    const mainThreadBefore = mainThread();
    const measured = await runLoad({
      urls,
      grpcAddresses,
      participantUrl,
      grpcParticipant,
      ...what,
      ...timing,
    });
    const { answered, perSecond, p50Ms, p99Ms, errors } = measured;
    const cpu = workers.map(({ role, pid }, at) => ({
      role,
      micros: (cpuMicros(pid) - (cpuBefore[at] ?? 0)) / answered,
    }));
    const mainThreadMicros = leader && (mainThread() - mainThreadBefore) / answered;
    return { perSecond, p50Ms, p99Ms, errors, cpuMicros: cpu, mainThreadMicros };
  };
}

async function compare(): Promise<Comparison> {
  const [rounds = 1] = numbersOf('rounds', values.rounds);
  const [secondsEach = 1] = numbersOf('seconds', values.seconds);
  const [warmupSeconds = 1] = numbersOf('warmup', values.warmup);
  const kinds = values.kinds.split(',');
  const paces = chosenPaces();
  const loads = kinds.flatMap((kind) => paces.map((pace) => ({ kind, pace })));
  const where = conditions();
  const systems = await startAll(chosenSystems());
  const load = await startLoad();
  for (const [name, system] of systems) {
    say(`warming up ${name}`);
    const pace = { kind: 'closed', clients: WARMUP_CLIENTS } as const;
    for (const [position, kind] of kinds.entries()) {
      const warmupMs = 1000 * warmupSeconds * (position === 0 ? 1 : NEXT_WARMUP_SHARE);
      await load(system, { kind, pace }, { warmupMs, measureMs: 0 });
    }
  }
  const flushes: FlushTime[] = [];
  const measurements: Measurement[] = [];
  for (let round = 1; round <= rounds; round += 1) {
    flushes.push(measureFlush());
    for (const what of loads) {
      for (const [name, system] of systems) {
        const timing = { warmupMs: WARMUP_MS, measureMs: secondsEach * 1000 };
        const measured = await load(system, what, timing);
        measurements.push({ round, system: name, ...what, ...measured });
        const at = `round ${round} of ${rounds}, ${what.kind}, ${paceText(what.pace)}, ${name}`;
        say(`${at}: ${measured.perSecond}/s, p99 ${measured.p99Ms.toFixed(1)} ms`);
      }
    }
  }
  const names = [...systems].map(([name, { version }]) => ({ name, version }));
  return { conditions: where, flushes, secondsEach, systems: names, measurements };
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.once(signal, () => {
    say(`${signal}: stopping everything after this step`);
    interruption.abort(new Error(signal));
  });
}
try {
  const comparison = await compare();
  console.log(`${conditionsText(comparison)}\n`);
  console.log([renderTable(comparison), ...floorWarnings(comparison)].join('\n\n'));
  if (values.json !== undefined)
    writeFileSync(values.json, `${JSON.stringify(comparison, null, 2)}\n`);
} catch (error) {
  if (!interruption.signal.aborted) throw error;
  process.exitCode = 2;
} finally {
  await stopAll();
}
