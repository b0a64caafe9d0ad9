// Offers the profile's sagas at a fixed rate, and measures what the coordinator adds to the services' time.

import { randomBytes, randomUUID } from 'node:crypto';
import { createHistogram } from 'node:perf_hooks';
import { systemClock } from '../../src/base/system.ts';
import { cpuMicros } from '../../test/helpers/processes.ts';
import { SeededRandom } from '../../test/helpers/raft-memory.ts';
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

/** Every system gets the same sagas at one rate. */
export async function offer(
  stage: Stage,
  { http, grpc, pids }: Clients,
  perSecond: number,
  timing: Timing,
): Promise<Sample> {
  const random = new SeededRandom(perSecond);
  const addedMicros = createHistogram();
  const spentMicros = (): number => pids.reduce((sum, pid) => sum + cpuMicros(pid), 0);
  const microsBefore = spentMicros();
  const beginMs = systemClock.monotonicMs() + timing.warmupMs;
  const measured = await runAtPace(
    { kind: 'open', perSecond },
    timing,
    async (number, _, startMs) => {
      const plan = drawPlan(random);
      const wires = plan.protocol === 'grpc' ? grpc : http;
      const expected = isRolledBack(plan) ? 'failure' : 'success';
      const send = wires[number % wires.length]?.toServer('submit', bodyOf(stage, plan), expected);
      const isOk = await send?.(gidOf(randomUUID(), plan));
      const addedMs = systemClock.monotonicMs() - startMs - servicesMs(plan);
      if (startMs >= beginMs) addedMicros.record(Math.max(1, Math.round(1000 * addedMs)));
      return isOk === true;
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
