// A payment provider with idempotency keys and no barrier. It declines, is slow, and loses responses.
// A refund is not idempotent by itself. It forgets the key of a request whose body has `keptMs`.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import type { Prng } from '../../../simulation/prng.ts';

interface Reply {
  readonly status: number;
  readonly body?: object;
}

interface Known {
  readonly request: string;
  readonly untilMs: number;
  reply?: Reply;
}

export class FlakyProvider {
  readonly counts = { charged: 0, refunded: 0, declined: 0, inUse: 0, replayed: 0, lost: 0 };
  /** Requests that no correct caller sends. */
  readonly misuses: string[] = [];
  /** Whether it does the work for this body, and then responds with 502. */
  isMute: (body: string) => boolean = () => false;
  readonly #keys = new Map<string, Known>();
  /** By the id of the charge. */
  readonly #customers: string[] = [];
  readonly #balances = new Map<string, number>();
  readonly #random: Prng;
  readonly #slowMs: number;

  constructor(random: Prng, slowMs: number) {
    this.#random = random;
    this.#slowMs = slowMs;
  }

  get isIdle(): boolean {
    return [...this.#keys.values()].every(({ reply }) => reply !== undefined);
  }

  get hasForgottenShortKeys(): boolean {
    const nowMs = performance.now();
    return [...this.#keys.values()].every(
      ({ untilMs }) => untilMs <= nowMs || untilMs === Number.POSITIVE_INFINITY,
    );
  }

  /** Its records outlast its keys. */
  recordOf(key: string): Readonly<Known> | undefined {
    return this.#keys.get(key);
  }

  /** Charges less refunds. */
  balanceOf(customer: string): number {
    return this.#balances.get(customer) ?? 0;
  }

  /** `hold` delays a request that has arrived. */
  async serve(
    request: IncomingMessage,
    response: ServerResponse,
    hold?: () => Promise<unknown>,
  ): Promise<void> {
    // Its sender may be killed.
    const body = await text(request).catch(() => undefined);
    if (body === undefined) return;
    await hold?.();
    const reply = await this.#once(request.headers['idempotency-key'], request.url ?? '', body);
    if (this.isMute(body)) return void response.writeHead(502).end();
    if (!this.#random.chance(0.06))
      return void response.writeHead(reply.status).end(JSON.stringify(reply.body));
    this.counts.lost++;
    if (this.#random.chance(0.5)) response.destroy();
    else response.writeHead(502).end();
  }

  async #once(key: unknown, path: string, body: string): Promise<Reply> {
    const request = `${path} ${body}`;
    if (typeof key !== 'string') return this.#misuse(`no key: ${request}`);
    const known = this.#keys.get(key);
    if (known !== undefined && performance.now() < known.untilMs) {
      if (known.request !== request) return this.#misuse(`the key of ${known.request}: ${request}`);
      this.counts[known.reply === undefined ? 'inUse' : 'replayed']++;
      return known.reply ?? { status: 409 };
    }
    const { keptMs = Number.POSITIVE_INFINITY } = JSON.parse(body) as { keptMs?: number };
    const record: Known = { request, untilMs: performance.now() + keptMs };
    this.#keys.set(key, record);
    await pause(this.#random.chance(0.08) ? this.#slowMs : this.#random.exponential(20));
    record.reply = this.#execute(path, body);
    return record.reply;
  }

  #execute(path: string, body: string): Reply {
    const { customer, charge } = JSON.parse(body) as { customer: string; charge?: number };
    if (path.endsWith('/refunds')) {
      if (this.#customers[charge ?? -1] !== customer)
        return this.#misuse(`no such charge: ${body}`);
      this.counts.refunded++;
      this.#balances.set(customer, this.balanceOf(customer) - 1);
      return { status: 200 };
    }
    if (this.#random.chance(0.2)) {
      this.counts.declined++;
      return { status: 402 };
    }
    this.counts.charged++;
    this.#balances.set(customer, this.balanceOf(customer) + 1);
    return { status: 201, body: { id: this.#customers.push(customer) - 1 } };
  }

  #misuse(what: string): Reply {
    this.misuses.push(what);
    return { status: 422 };
  }
}
