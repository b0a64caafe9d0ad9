// grpc.health.v1: the server and `dtmgimp.Dtm` mirror /readyz, `liveness` mirrors /livez. Watchers
// are served by polling. Their number is bounded, and one client cannot take all slots.
//
// grpc-health-check has no bound on watchers, and looks for its proto file outside a bundle.

import {
  type ServerUnaryCall,
  type ServerWritableStream,
  status as Status,
  type sendUnaryData,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import type { Health } from '../metrics/health.ts';
import { loadService } from './protos.ts';

interface HealthCheckRequest {
  readonly service: string;
}
interface HealthCheckResponse {
  readonly status: ServingStatus;
}
type ServingStatus = 'SERVING' | 'NOT_SERVING' | 'SERVICE_UNKNOWN';
type Watch = ServerWritableStream<HealthCheckRequest, HealthCheckResponse>;
interface Watcher {
  /** The peer's `address:port`, which a call no longer provides once its connection has ended. */
  readonly client: string;
  lastStatus: ServingStatus;
}

const CHECK_MS = 500;
const WATCHERS_MAX = 1_000;

const addressOf = (client: string): string => client.slice(0, client.lastIndexOf(':'));

export const healthProto = loadService('health.proto', 'grpc.health.v1.Health');

export class HealthService {
  readonly #health: Health;
  readonly #dtmService: string;
  readonly #watchers = new Map<Watch, Watcher>();
  /** The watchers of each connection, the oldest first. */
  readonly #byClient = new Map<string, Set<Watch>>();
  #timer: NodeJS.Timeout | undefined;

  constructor(health: Health, dtmService: string) {
    this.#health = health;
    this.#dtmService = dtmService;
  }

  get implementation(): UntypedServiceImplementation {
    return {
      Check: (
        call: ServerUnaryCall<HealthCheckRequest, HealthCheckResponse>,
        respond: sendUnaryData<HealthCheckResponse>,
      ) => {
        const status = this.#statusOf(call.request.service);
        if (status === 'SERVICE_UNKNOWN') {
          respond({ code: Status.NOT_FOUND, details: 'unknown service' });
        } else {
          respond(null, { status });
        }
      },
      Watch: (call: Watch) => this.#watch(call),
    };
  }

  /** Ends all watch streams. */
  close(): void {
    for (const call of this.#watchers.keys()) {
      this.#forget(call);
      call.end();
    }
  }

  #statusOf(service: string): ServingStatus {
    if (service === 'liveness') return 'SERVING';
    if (service !== '' && service !== this.#dtmService) return 'SERVICE_UNKNOWN';
    return this.#health.readiness().every(({ ok }) => ok) ? 'SERVING' : 'NOT_SERVING';
  }

  #watch(call: Watch): void {
    if (this.#watchers.size >= WATCHERS_MAX) this.#evictOne();
    const status = this.#statusOf(call.request.service);
    const client = call.getPeer();
    this.#watchers.set(call, { client, lastStatus: status });
    const clientWatches = this.#byClient.get(client);
    if (clientWatches === undefined) this.#byClient.set(client, new Set([call]));
    else clientWatches.add(call);
    call.write({ status });
    call.on('cancelled', () => {
      this.#forget(call);
      call.end();
    });
    this.#timer ??= setInterval(() => this.#poll(), CHECK_MS);
  }

  /** Evicts the oldest watcher of the busiest connection of the address that has the most. */
  #evictOne(): void {
    const counts = new Map<string, number>();
    for (const [client, { size }] of this.#byClient)
      counts.set(addressOf(client), (counts.get(addressOf(client)) ?? 0) + size);
    const countMax = Math.max(...counts.values());
    let most: ReadonlySet<Watch> = new Set();
    for (const [client, watchers] of this.#byClient) {
      if (counts.get(addressOf(client)) === countMax && watchers.size > most.size) most = watchers;
    }
    const [oldest] = most;
    if (oldest === undefined) return;
    this.#forget(oldest);
    oldest.emit('error', { code: Status.RESOURCE_EXHAUSTED, details: 'too many watchers' });
  }

  #forget(call: Watch): void {
    const client = this.#watchers.get(call)?.client;
    if (client === undefined) return;
    this.#watchers.delete(call);
    const clientWatches = this.#byClient.get(client);
    clientWatches?.delete(call);
    if (clientWatches?.size === 0) this.#byClient.delete(client);
    if (this.#watchers.size === 0) this.#stopPolling();
  }

  #poll(): void {
    for (const [call, watcher] of this.#watchers) {
      const status = this.#statusOf(call.request.service);
      if (status === watcher.lastStatus) continue;
      watcher.lastStatus = status;
      call.write({ status });
    }
  }

  #stopPolling(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
