// The part of Stripe's API that the marketplace uses, with idempotency keys, declines and lost messages.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import type { Prng } from '../../../simulation/prng.ts';

export const STRIPE_KEY = 'sk_test_marketplace';
const DECLINES = 0.15;
const LOST_REQUESTS = 0.03;
const LOST_RESPONSES = 0.08;
const LATENCY_MS = 40;
const PARAMETERS: Readonly<Record<string, RegExp>> = {
  '/v1/payment_intents':
    /^(?:amount|currency|metadata\[\w+\]|payment_method|confirm|off_session|capture_method|automatic_payment_methods\[(?:enabled|allow_redirects)\])$/,
  '/v1/transfers': /^(?:amount|currency|metadata\[\w+\]|destination)$/,
  '/v1/refunds': /^payment_intent$/,
};

export interface Movement {
  readonly id: string;
  readonly gid: string;
  readonly cents: number;
}

interface Reply {
  readonly status: number;
  readonly body: object;
}

const failure = (status: number, code: string): Reply => ({ status, body: { error: { code } } });

export class MockStripe {
  readonly charges: Movement[] = [];
  readonly refunds: Movement[] = [];
  readonly transfers: (Movement & { readonly seller: string })[] = [];
  /** Requests that a correct client never sends. */
  readonly misuses: string[] = [];
  readonly counts = { declines: 0, lostRequests: 0, lostResponses: 0, replays: 0 };
  /** By gid. A request is held until this has settled. */
  readonly onRequest = new Map<string, () => Promise<unknown>>();
  readonly #byKey = new Map<string, { readonly request: string; reply?: Reply }>();
  readonly #random: Prng;

  constructor(random: Prng) {
    this.#random = random;
  }

  async listen(): Promise<string> {
    const server = createServer((request, response) => void this.#serve(request, response));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => server.close().closeAllConnections());
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    // Its sender may be killed.
    const sent = await text(request).catch(() => undefined);
    if (sent === undefined) return;
    if (this.#random.chance(LOST_REQUESTS)) {
      this.counts.lostRequests++;
      return void response.writeHead(503).end();
    }
    const { status, body } = await this.#once(request, new URLSearchParams(sent));
    // The first is lost in any case, because a short run may never draw one.
    if (this.#random.chance(LOST_RESPONSES) || this.counts.lostResponses === 0) {
      this.counts.lostResponses++;
      response.destroy();
    } else {
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    }
  }

  async #once({ url = '', headers }: IncomingMessage, form: URLSearchParams): Promise<Reply> {
    if (headers.authorization !== `Bearer ${STRIPE_KEY}`) return this.#misuse(401, 'no API key');
    const key = headers['idempotency-key'];
    if (typeof key !== 'string') return this.#misuse(400, `${url} has no idempotency key`);
    form.sort();
    const request = `${url} ${form.toString()}`;
    const known = this.#byKey.get(key);
    if (known !== undefined) {
      if (known.request !== request) return this.#misuse(400, `${request} reuses a key`);
      this.counts.replays++;
      return known.reply ?? failure(409, 'idempotency_key_in_use');
    }
    this.#byKey.set(key, { request });
    await this.onRequest.get(form.get('metadata[gid]') ?? '')?.();
    await pause(this.#random.exponential(LATENCY_MS));
    const reply = this.#execute(url, form, key);
    this.#byKey.set(key, { request, reply });
    return reply;
  }

  #execute(path: string, form: URLSearchParams, id: string): Reply {
    const known = PARAMETERS[path];
    if (known === undefined) return this.#misuse(404, `no route ${path}`);
    const unknown = [...form.keys()].find((name) => !known.test(name));
    if (unknown !== undefined) return this.#misuse(400, `${path} has no parameter ${unknown}`);
    if (path === '/v1/refunds') return this.#refund(form.get('payment_intent'));
    const isCharge = path === '/v1/payment_intents';
    if (this.#random.chance(DECLINES)) {
      this.counts.declines++;
      return isCharge ? failure(402, 'card_declined') : failure(400, 'transfers_not_allowed');
    }
    const made = { id, gid: form.get('metadata[gid]') ?? '', cents: Number(form.get('amount')) };
    if (isCharge) this.charges.push(made);
    else this.transfers.push({ ...made, seller: form.get('destination') ?? '' });
    return {
      status: 200,
      body: { id, ...(isCharge ? { status: 'succeeded' } : { object: 'transfer' }) },
    };
  }

  #refund(intent: string | null): Reply {
    const charge = this.charges.find(({ id }) => id === intent);
    if (charge === undefined || this.refunds.includes(charge))
      return this.#misuse(400, `${intent} cannot be refunded`);
    this.refunds.push(charge);
    return { status: 200, body: { id: `re_${charge.id}`, status: 'succeeded' } };
  }

  #misuse(status: number, what: string): Reply {
    this.misuses.push(what);
    return failure(status, 'misuse');
  }
}
