// Connection pools and raw loopback services, which end with each test.

import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { afterEach } from 'vitest';
import { NameLookups } from '../../../../../src/server/network/name-lookups.ts';
import {
  DEFAULT_PARTICIPANTS_CONFIG,
  type ParticipantsConfig,
} from '../../../../../src/server/participants/config.ts';
import { FairScheduler } from '../../../../../src/server/participants/fair-scheduler.ts';
import { Http1Pool } from '../../../../../src/server/participants/http/http1-pool.ts';
import type {
  DispatchedCall,
  HttpConnections,
  RequestController,
} from '../../../../../src/server/participants/http/ports.ts';
import { ReusePolicy } from '../../../../../src/server/participants/http/reuse-policy.ts';
import { ThreadConnections } from '../../../../../src/server/participants/http/thread-connections.ts';
import { PacedReading } from '../../../../../src/server/participants/paced-reading.ts';
import { realClock } from '../../../../support/scheduler-clock.ts';
import { until } from '../../../../support/scheduler-http.ts';

export const OK = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok';

const { lookup } = new NameLookups();

/** No connection is set aside to be watched. */
const trusting = () => new ReusePolicy(0, () => undefined);

export const servers: Server[] = [];
const pools: HttpConnections[] = [];

/** Each test file calls this, because a worker loads a module only once. */
export function closeAfterEach(): void {
  afterEach(async () => {
    await Promise.all(pools.splice(0).map((pool) => pool.close()));
    for (const server of servers.splice(0)) server.close();
  });
}

export interface Service {
  readonly origin: string;
  readonly sockets: Socket[];
  /** All that each connection received. */
  readonly received: string[];
}

/** `answer` runs for each piece that a connection receives. */
export async function service(answer: (socket: Socket, text: string) => void): Promise<Service> {
  const sockets: Socket[] = [];
  const received: string[] = [];
  const server = createServer((socket) => {
    const index = sockets.push(socket) - 1;
    received.push('');
    // Some callers leave while it still sends.
    socket.on('error', () => undefined);
    socket.on('data', (bytes) => {
      const text = bytes.toString('latin1');
      received[index] = (received[index] ?? '') + text;
      answer(socket, text);
    });
  });
  servers.push(server.listen(0, '127.0.0.1'));
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  return { origin: `http://127.0.0.1:${port}`, sockets, received };
}

export const answering = (text: string) => service((socket) => void socket.write(text, 'latin1'));

export function pool(
  origin: string,
  over: Partial<ParticipantsConfig> = {},
  ports: Partial<ConstructorParameters<typeof Http1Pool>[1]> = {},
) {
  const config = { ...DEFAULT_PARTICIPANTS_CONFIG, ...over };
  const usual = {
    clock: realClock,
    scheduler: new FairScheduler(realClock),
    reading: new PacedReading(realClock),
    threads: new ThreadConnections({ ...config, clock: realClock }),
    lookup,
    reuse: trusting(),
  };
  const made = new Http1Pool(origin, { ...usual, ...ports }, config);
  pools.push(made);
  return made;
}

/** Writes down what is reported to it. */
export class Call implements DispatchedCall {
  readonly gid = '1';
  readonly path: string = '/act?gid=1';
  readonly method: 'GET' | 'POST' = 'POST';
  readonly headers: string[] = ['X-Test', 'a'];
  readonly body: DispatchedCall['body'] = null;
  readonly events: string[] = [];
  error: (Error & { code?: string }) | undefined;
  controller: RequestController | undefined;
  text = '';
  whenStarted: (controller: RequestController) => void = () => undefined;
  whenEnded: () => void = () => undefined;

  constructor(over: Partial<Call> = {}) {
    Object.assign(this, over);
  }

  get isOver(): boolean {
    return this.events.includes('end') || this.error !== undefined;
  }

  onRequestStart(controller: RequestController): void {
    this.events.push('start');
    this.controller = controller;
    this.whenStarted(controller);
  }

  onResponseStart(
    _: unknown,
    status: number,
    headers: Readonly<Record<string, string | string[] | undefined>>,
  ): void {
    this.events.push(`${status}`);
    const location = [headers['location']].flat()[0];
    if (location !== undefined) this.events.push(`to ${location}`);
  }

  onResponseData(_: unknown, chunk: Buffer): void {
    this.text += chunk.toString('latin1');
  }

  onResponseEnd(): void {
    this.events.push('end');
    this.whenEnded();
  }

  onResponseError(_: unknown, error: Error): void {
    this.events.push('error');
    this.error = error;
  }
}

export async function called(connections: HttpConnections, call = new Call()): Promise<Call> {
  connections.dispatch(call);
  await until(() => call.isOver);
  return call;
}
