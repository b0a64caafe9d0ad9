// Offers the profile's sagas at a fixed rate, and measures what the coordinator adds to the services' time.

import { randomBytes, randomUUID } from 'node:crypto';
import { createHistogram } from 'node:perf_hooks';
import { systemClock } from '../../src/base/system.ts';
import { cpuMicros } from '../../test/support/processes.ts';
import { SeededRandom } from '../../test/support/raft-memory.ts';
import { GrpcWire } from '../lib/grpc-wire.ts';
import { HttpWire } from '../lib/http-wire.ts';
import { runAtPace, type Timing } from '../lib/pace.ts';
import type { Body, Wire } from '../lib/wire.ts';
import type { Sample } from './ramp.ts';
import { drawPlan, gidOf, isRolledBack, type SagaPlan, servicesMs } from './saga-plan.ts';
import type { Deployment, Stage } from './stage.ts';

const PAYLOAD_BYTES = 2_048;
/** To each node. So many that no saga waits for one. */
const HTTP_CONNECTIONS_MAX = 10_000;
const GRPC_CONNECTIONS = 8;
const WARMUP_PACE = { kind: 'closed', clients: 120 } as const;

/** Random, so that no store saves much by compression. */
function payload(): string {
  const text = randomBytes(PAYLOAD_BYTES).toString('base64url');
  return `{"order":"${text.slice('{"order":""}'.length, PAYLOAD_BYTES)}"}`;
}

function bodyOf(stage: Stage, { protocol, isSlow }: SagaPlan): Body {
  const steps = [
    stage.stepOf(protocol, 'first'),
    stage.stepOf(protocol, isSlow ? 'slow' : 'second'),
  ];
  return { trans_type: 'saga', wait_result: true, steps, payloads: steps.map(payload) };
}

export interface Clients {
  readonly http: readonly Wire[];
  readonly grpc: readonly Wire[];
  /** Of the system. */
  readonly pids: readonly number[];
}

/** They keep their connections from one rate to the next, as those of a service do. */
export function clientsOf(stage: Stage, { urls, grpcAddresses, token, pids }: Deployment): Clients {
  const http = urls.map((url) => new HttpWire(url, HTTP_CONNECTIONS_MAX, token));
  const grpc = grpcAddresses.map((address) => new GrpcWire(address, GRPC_CONNECTIONS, token));
  stage.atEnd(() => Promise.all([...http, ...grpc].map((wire) => wire.close())));
  return { http, grpc, pids };
}

async function submit(
  stage: Stage,
  { http, grpc }: Clients,
  plan: SagaPlan,
  number: number,
): Promise<boolean> {
  const wires = plan.protocol === 'grpc' ? grpc : http;
  const expected = isRolledBack(plan) ? 'failure' : 'success';
  const send = wires[number % wires.length]?.toServer('submit', bodyOf(stage, plan), expected);
  return (await send?.(gidOf(randomUUID(), plan))) === true;
}

/** With services that respond at once, because the JIT compiler needs tens of thousands of sagas. */
export async function warmUp(stage: Stage, clients: Clients, measureMs: number): Promise<number> {
  const random = new SeededRandom(0);
  const { answered } = await runAtPace(WARMUP_PACE, { warmupMs: 0, measureMs }, (client) => {
    const plan = drawPlan(random);
    return submit(stage, clients, { ...plan, latenciesMs: plan.latenciesMs.map(() => 0) }, client);
  });
  return answered;
}

/** Every system gets the same sagas at one rate. */
export async function offer(
  stage: Stage,
  clients: Clients,
  perSecond: number,
  timing: Timing,
): Promise<Sample> {
  const random = new SeededRandom(perSecond);
  const addedMicros = createHistogram();
  const spentMicros = (): number => clients.pids.reduce((sum, pid) => sum + cpuMicros(pid), 0);
  const microsBefore = spentMicros();
  const beginMs = systemClock.monotonicMs() + timing.warmupMs;
  const measured = await runAtPace(
    { kind: 'open', perSecond },
    timing,
    async (number, _, startMs) => {
      const plan = drawPlan(random);
      const isOk = await submit(stage, clients, plan, number);
      const addedMs = systemClock.monotonicMs() - startMs - servicesMs(plan);
      if (startMs >= beginMs) addedMicros.record(Math.max(1, Math.round(1000 * addedMs)));
      return isOk;
    },
  );
  return {
    perSecond,
    errorShare: measured.errors / measured.answered,
    p99Ms: measured.p99Ms,
    addedP50Ms: addedMicros.percentile(50) / 1000,
    addedP99Ms: addedMicros.percentile(99) / 1000,
    cpuMicros: (spentMicros() - microsBefore) / measured.answered,
  };
}
