// The payment provider over HTTP. It declines, is slow, and loses responses.
// It forgets the key of a request whose body has `keptMs`.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import type { Prng } from '../../../simulation/prng.ts';
import { PaymentProvider } from '../../../support/payment-provider.ts';

interface Reply {
  readonly status: number;
  readonly body?: object;
}

export class FlakyProvider extends PaymentProvider<Reply> {
  /** Whether it does the work for this body, and then responds with 502. */
  isMute: (body: string) => boolean = () => false;
  readonly #counts = { charged: 0, refunded: 0, declined: 0, lost: 0 };
  readonly #random: Prng;
  readonly #slowMs: number;

  constructor(random: Prng, slowMs: number) {
    super((status) => ({ status }));
    this.#random = random;
    this.#slowMs = slowMs;
  }

  get counts() {
    return { ...this.#counts, ...this.repeats };
  }

  get hasForgottenShortKeys(): boolean {
    const nowMs = performance.now();
    return [...this.keys.values()].every(
      ({ untilMs }) => untilMs <= nowMs || untilMs === Number.POSITIVE_INFINITY,
    );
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
    this.#counts.lost++;
    if (this.#random.chance(0.5)) response.destroy();
    else response.writeHead(502).end();
  }

  async #once(key: unknown, path: string, body: string): Promise<Reply> {
    const { keptMs = Number.POSITIVE_INFINITY } = JSON.parse(body) as { keptMs?: number };
    const claim = this.claim(key, `${path} ${body}`, { nowMs: performance.now(), keptMs });
    if ('reply' in claim) return claim.reply;
    await pause(this.#random.chance(0.08) ? this.#slowMs : this.#random.exponential(20));
    return claim.finish(this.#execute(path, body));
  }

  #execute(path: string, body: string): Reply {
    const { customer, charge } = JSON.parse(body) as { customer: string; charge?: number };
    if (path.endsWith('/refunds')) {
      const { kind, order } = this.operations[charge ?? -1] ?? {};
      if (kind !== 'charge' || order !== customer) return this.misuse(`no such charge: ${body}`);
      this.#counts.refunded++;
      this.add('refund', customer);
      return { status: 200 };
    }
    if (this.#random.chance(0.2)) {
      this.#counts.declined++;
      return { status: 402 };
    }
    this.#counts.charged++;
    this.add('charge', customer);
    return { status: 201, body: { id: this.operations.length - 1 } };
  }
}
