// The part of Stripe's API that the marketplace uses, with idempotency keys, declines and lost messages.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import type { Prng } from '../../../simulation/prng.ts';
import { type Operation, PaymentProvider } from '../../../support/payment-provider.ts';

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

interface Reply {
  readonly status: number;
  readonly body: object;
}

const failure = (status: number, code: string): Reply => ({ status, body: { error: { code } } });

export class MockStripe extends PaymentProvider<Reply> {
  readonly counts = { declines: 0, lostRequests: 0, lostResponses: 0 };
  /** By gid. A request is held until this has settled. */
  readonly onRequest = new Map<string, () => Promise<unknown>>();
  readonly #random: Prng;

  constructor(random: Prng) {
    super(failure);
    this.#random = random;
  }

  all(kind: Operation['kind']): readonly Operation[] {
    return this.operations.filter((one) => one.kind === kind);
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
    if (headers.authorization !== `Bearer ${STRIPE_KEY}`) return this.misuse('no API key');
    form.sort();
    const key = headers['idempotency-key'];
    const claim = this.claim(key, `${url} ${form.toString()}`);
    if ('reply' in claim) return claim.reply;
    await this.onRequest.get(form.get('metadata[gid]') ?? '')?.();
    await pause(this.#random.exponential(LATENCY_MS));
    return claim.finish(this.#execute(url, form, String(key)));
  }

  #execute(path: string, form: URLSearchParams, id: string): Reply {
    const known = PARAMETERS[path];
    if (known === undefined) return this.misuse(`no route ${path}`);
    const unknown = [...form.keys()].find((name) => !known.test(name));
    if (unknown !== undefined) return this.misuse(`${path} has no parameter ${unknown}`);
    if (path === '/v1/refunds') return this.#refund(form.get('payment_intent'));
    const isCharge = path === '/v1/payment_intents';
    if (this.#random.chance(DECLINES)) {
      this.counts.declines++;
      return isCharge ? failure(402, 'card_declined') : failure(400, 'transfers_not_allowed');
    }
    this.add(isCharge ? 'charge' : 'transfer', form.get('metadata[gid]') ?? '', {
      id,
      cents: Number(form.get('amount')),
      receiver: form.get('destination') ?? '',
    });
    return {
      status: 200,
      body: { id, ...(isCharge ? { status: 'succeeded' } : { object: 'transfer' }) },
    };
  }

  #refund(intent: string | null): Reply {
    const [charge, id] = [this.find(intent), `re_${intent}`];
    if (charge?.kind !== 'charge' || this.find(id) !== undefined)
      return this.misuse(`${intent} cannot be refunded`);
    this.add('refund', charge.order, { id, cents: charge.cents });
    return { status: 200, body: { id, status: 'succeeded' } };
  }
}
