// Offers sagas with Poisson arrivals, whatever the responses do, and measures one window.

import { randomUUID } from 'node:crypto';
import { createHistogram, performance } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { cpuMicros } from '../../test/support/processes.ts';
import { SeededRandom } from '../../test/support/raft-memory.ts';
import { GrpcWire } from '../lib/grpc-wire.ts';
import { HttpWire } from '../lib/http-wire.ts';
import { runAtPace } from '../lib/pace.ts';
import type { Target } from '../lib/systems.ts';
import type { Send, Wire } from '../lib/wire.ts';
import { type Load, SERVICES_MS, sagaOf } from './steps.ts';

interface Window {
  readonly perSecond: number;
  readonly seconds: number;
  /** Seeds the arrivals, so that every system gets the same. */
  readonly round: number;
}

export interface Served {
  /** The sagas a second that succeeded within the client's timeout. */
  readonly goodput: number;
  readonly refusedShare: number;
  /** Neither in time nor clearly refused. */
  readonly failedShare: number;
  readonly addedP50Ms: number;
  readonly addedP99Ms: number;
  /** Of all successful sagas, however late, that started `SUSTAINED_MS` or more into the window. */
  readonly sustainedP99Ms: number;
}

export interface Sample extends Served {
  readonly system: string;
  readonly perSecond: number;
  /** For each successful saga, of all the system's processes. */
  readonly cpuMicros: number;
  readonly generatorCores: number;
  /** Assent only. The slowest of the operator's requests, one a second. */
  readonly statusMs: number;
  readonly elections: number;
  /** After an overload: the added p99 at light load, from 5 s after its end. */
  readonly recoveredP99Ms: number;
}

const CLIENT_TIMEOUT_MS = 5_000;
/** Admission control has told an overload from a burst by then. */
const SUSTAINED_MS = 15_000;
const HTTP_CONNECTIONS_MAX = 4_000;
const GRPC_CONNECTIONS = 16;
const WARMUP = { clients: 200, measureMs: 40_000 };
const RECOVERY = { afterMs: 5_000, perSecond: 150, seconds: 2, round: 0 };

function httpWireTo(url: string, { disconnects }: Load): HttpWire {
  return disconnects === true
    ? new HttpWire(url, Number.POSITIVE_INFINITY).disconnectAfter(CLIENT_TIMEOUT_MS)
    : new HttpWire(url, HTTP_CONNECTIONS_MAX);
}

export async function withClients<T>(
  target: Target,
  load: Load,
  use: (clients: Clients) => Promise<T>,
): Promise<T> {
  const wires: readonly Wire[] =
    load.protocol === 'http'
      ? target.urls.map((url) => httpWireTo(url, load))
      : (target.grpcAddresses ?? []).map((address) => new GrpcWire(address, GRPC_CONNECTIONS));
  const senders = wires.map((wire) => wire.toServer('submit', sagaOf(load)));
  try {
    return await use({
      send: (number) => (senders[number % senders.length] as Send)(randomUUID()),
      refusals: () => wires.reduce((sum, wire) => sum + wire.refusalCount, 0),
    });
  } finally {
    await Promise.all(wires.map((wire) => wire.close()));
  }
}

interface Clients {
  readonly send: (number: number) => Promise<boolean>;
  readonly refusals: () => number;
}

/** For the JIT compiler and the pools of connections. A closed loop cannot overload a system. */
export async function warmUp(target: Target, load: Load): Promise<void> {
  const { clients, measureMs } = WARMUP;
  await withClients(target, load, ({ send }) =>
    runAtPace({ kind: 'closed', clients }, { warmupMs: 0, measureMs }, send),
  );
}

/** A saga's time counts from its planned start. Resolves when all have ended or timed out. */
export async function offer(
  { send, refusals }: Clients,
  { perSecond, seconds, round }: Window,
): Promise<Served> {
  const random = new SeededRandom(perSecond + round);
  const [addedMicros, sustainedMicros] = [createHistogram(), createHistogram()];
  const sustainedFromMs = performance.now() + SUSTAINED_MS;
  const [refusalsBefore, endMs] = [refusals(), performance.now() + 1000 * seconds];
  let [sent, ended] = [0, 0];
  for (let dueMs = performance.now(); dueMs < endMs; sent += 1) {
    const startMs = dueMs;
    const waitMs = startMs - performance.now();
    if (waitMs > 0) await delay(waitMs);
    void send(sent).then((isOk) => {
      const tookMs = performance.now() - startMs;
      ended += 1;
      const micros = Math.max(1, Math.round(1000 * (tookMs - SERVICES_MS)));
      if (isOk && tookMs <= CLIENT_TIMEOUT_MS) addedMicros.record(micros);
      if (isOk && startMs >= sustainedFromMs) sustainedMicros.record(micros);
    });
    dueMs -= (1000 * Math.log(1 - random.next())) / perSecond;
  }
  while (ended < sent && performance.now() < endMs + CLIENT_TIMEOUT_MS) await delay(10);
  const refused = refusals() - refusalsBefore;
  return {
    goodput: addedMicros.count / seconds,
    refusedShare: refused / sent,
    failedShare: (sent - refused - addedMicros.count) / sent,
    addedP50Ms: addedMicros.percentile(50) / 1000,
    addedP99Ms: addedMicros.percentile(99) / 1000,
    sustainedP99Ms: sustainedMicros.percentile(99) / 1000,
  };
}

/** Asks the nodes in turn for the members on a new connection, as `assent member status` does. */
async function watch(
  urls: readonly string[],
  seconds: number,
): Promise<Pick<Sample, 'statusMs' | 'elections'>> {
  const ask = async (url: string): Promise<Response> =>
    await fetch(url, {
      headers: { connection: 'close' },
      signal: AbortSignal.timeout(CLIENT_TIMEOUT_MS),
    });
  const terms: number[] = [];
  let statusMs = 0;
  const probe = async (url: string): Promise<void> => {
    const startMs = performance.now();
    const isOk = await ask(`${url}/v1/members`).then(
      ({ ok }) => ok,
      () => false,
    );
    statusMs = Math.max(statusMs, isOk ? performance.now() - startMs : CLIENT_TIMEOUT_MS);
    const report = await ask(`${url}/v1/node`).then(
      (response) => response.json(),
      () => undefined,
    );
    if (report !== undefined) terms.push((report as { readonly term: number }).term);
  };
  const probes: Promise<void>[] = [];
  for (let second = 0; second < seconds; second += 1) {
    probes.push(probe(urls[second % urls.length] ?? ''));
    await delay(1000);
  }
  await Promise.all(probes);
  return { statusMs, elections: Math.max(...terms) - Math.min(...terms) };
}

export function measure(
  target: Target,
  load: Load,
  window: Window,
): Promise<Omit<Sample, 'system'>> {
  const spentMicros = (): number =>
    target.workers.reduce((sum, { pid }) => sum + cpuMicros(pid), 0);
  const isAssent = target.workers[0]?.role === 'leader';
  return withClients(target, load, async (clients) => {
    const [before, ownBefore] = [spentMicros(), cpuMicros(process.pid)];
    const watching = isAssent ? watch(target.urls, window.seconds) : { statusMs: 0, elections: 0 };
    const recovery = delay(1000 * window.seconds + RECOVERY.afterMs, undefined, { ref: false });
    const served = await offer(clients, window);
    const spent = {
      cpuMicros: (spentMicros() - before) / Math.max(1, served.goodput * window.seconds),
      generatorCores: (cpuMicros(process.pid) - ownBefore) / 1e6 / window.seconds,
    };
    const isOverloaded = served.refusedShare + served.failedShare > 0.01;
    const after = isOverloaded ? await recovery.then(() => offer(clients, RECOVERY)) : undefined;
    const recoveredP99Ms = after?.failedShare ? CLIENT_TIMEOUT_MS : (after?.addedP99Ms ?? 0);
    return {
      perSecond: window.perSecond,
      ...served,
      ...spent,
      ...(await watching),
      recoveredP99Ms,
    };
  });
}
