// A proxy in front of a service, which duplicates calls, loses responses and delivers calls late.

import { once } from 'node:events';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import type { Prng } from '../../../simulation/prng.ts';

interface Call {
  readonly head: IncomingMessage;
  readonly body: Buffer;
}

const FAULTS = ['duplicated', 'responseLost', 'delayed', 'replayed'] as const;
const FAULT_CHANCE = 0.4;

export class FaultyProxy {
  readonly counts = { calls: 0, duplicated: 0, responseLost: 0, delayed: 0, replayed: 0, held: 0 };
  /** How often the service has sent each status, also to duplicates and late calls. */
  readonly statuses: Record<number, number> = {};
  /** The gid and the trace id of every call. */
  readonly traces = new Set<string>();
  readonly #port: number;
  readonly #random: Prng;
  readonly #holds = new Map<string, () => void>();
  readonly #late: Call[] = [];

  constructor(servicePort: number, random: Prng) {
    this.#port = servicePort;
    this.#random = random;
  }

  async listen(): Promise<string> {
    const server = createServer((head, response) => {
      this.#serve(head, response).catch(() => response.destroy());
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => server.close().closeAllConnections());
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  /** Delays every call of `gid` to `path`. Resolves at the first. */
  hold(gid: string, path: string): Promise<void> {
    return new Promise((resolve) => this.#holds.set(`${gid} ${path}`, resolve));
  }

  /** Call it when the service is up, and before the signatures expire. */
  async deliverLateCalls(): Promise<void> {
    for (const call of this.#late.splice(0)) await this.#forward(call);
  }

  async #serve(head: IncomingMessage, response: ServerResponse): Promise<void> {
    const call = { head, body: await buffer(head) };
    const url = new URL(head.url ?? '', 'http://proxy');
    const onHeld = this.#holds.get(`${url.searchParams.get('gid')} ${url.pathname}`);
    const fault = onHeld === undefined ? this.#nextFault() : 'held';
    const traceId = String(head.headers['traceparent']).split('-')[1];
    this.traces.add(`${url.searchParams.get('gid')} in trace ${traceId}`);
    this.counts.calls++;
    if (fault !== undefined) this.counts[fault]++;
    if (fault === 'held' || fault === 'delayed' || fault === 'replayed') this.#late.push(call);
    onHeld?.();
    if (fault === 'held' || fault === 'delayed') return void response.destroy();
    const [answer] = await Promise.all([
      this.#forward(call),
      fault === 'duplicated' && this.#forward(call),
    ]);
    if (fault === 'responseLost') response.destroy();
    else response.writeHead(answer.head.statusCode ?? 0, answer.head.headers).end(answer.body);
  }

  #nextFault(): (typeof FAULTS)[number] | undefined {
    return this.#random.chance(FAULT_CHANCE) ? FAULTS[this.#random.int(FAULTS.length)] : undefined;
  }

  async #forward({ head: { method, url, headers }, body }: Call): Promise<Call> {
    const options = { host: '127.0.0.1', port: this.#port, method, path: url, headers };
    const sent = request({ ...options, agent: false }).end(body);
    const [head] = (await once(sent, 'response')) as [IncomingMessage];
    // A reset after the head also fails `buffer`.
    sent.on('error', () => {});
    const status = head.statusCode ?? 0;
    this.statuses[status] = (this.statuses[status] ?? 0) + 1;
    return { head, body: await buffer(head) };
  }
}
