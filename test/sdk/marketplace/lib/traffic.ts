// Buyers and sellers who use the marketplace's API, and repeat a request until it has a response.

import { setTimeout as pause } from 'node:timers/promises';
import type { Prng } from '../../../simulation/prng.ts';
import { until } from '../../../support/local-cluster.ts';
import type { MockStripe } from './stripe.ts';

export const SELLERS = Array.from({ length: 8 }, (_, at) => `acct_${at}`);
const KINDS = [
  'checkout',
  'checkout',
  'payout',
  'checkout',
  'batch',
  'checkout',
  'payout',
] as const;
const PATIENCE_MS = 200_000;
const POLL_MS = 250;
/** More than any seller earns. */
const OVERDRAFT_CENTS = 2_000_000_000;

export interface Amount {
  readonly seller: string;
  readonly cents: number;
}

interface Status {
  readonly status: string;
  readonly effects?: readonly { readonly step: string }[];
  readonly result?: unknown;
}

export interface Ended extends Status {
  readonly kind: (typeof KINDS)[number];
  readonly gid: string;
  readonly amounts: readonly Amount[];
  /** For each amount, the gid in the metadata of its request to Stripe. */
  readonly gidsAtStripe: readonly string[];
  /** `refused` stands for the 409 of a workflow that has succeeded. */
  readonly cancellation: string | undefined;
}

export class Traffic {
  readonly ends: Ended[] = [];
  /** Valid requests that got a 4xx. */
  readonly rejections: string[] = [];
  repeatedRequests = 0;
  readonly #url: string;
  readonly #stripe: MockStripe;
  readonly #random: Prng;
  #begun = 0;
  #isStopped = false;

  constructor(url: string, stripe: MockStripe, random: Prng) {
    this.#url = url;
    this.#stripe = stripe;
    this.#random = random;
  }

  /** Resolves when all workflows have ended, after `stop` or at `countMax`. */
  async run(clients: number, countMax: number): Promise<void> {
    const client = async (): Promise<void> => {
      while (!this.#isStopped && this.#begun < countMax)
        this.ends.push(await this.#live(this.#begun++));
    };
    await Promise.all(Array.from({ length: clients }, client));
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #live(number: number): Promise<Ended> {
    const kind = KINDS[number % KINDS.length]!;
    const [gid, path] = [`${kind}-${number}`, `/${kind}/${number}`];
    const random = this.#random.split(gid);
    const amounts = Array.from({ length: kind === 'batch' ? 4 : 1 }, () => ({
      seller: SELLERS[random.int(SELLERS.length)]!,
      cents:
        kind !== 'checkout' && random.chance(0.15)
          ? OVERDRAFT_CENTS
          : 1 + random.int(kind === 'checkout' ? 10_000 : 3_000),
    }));
    const body = {
      checkout: { ...amounts[0], card: 'pm_card_visa' },
      payout: amounts[0],
      batch: amounts,
    }[kind];
    const gidsAtStripe =
      kind === 'batch' ? amounts.map((_, at) => `${gid}~pay:0~item-${at}`) : [gid];
    let cancelling: Promise<string> | undefined;
    const cancel = () =>
      (cancelling ??= this.#request<{ state?: string }>('DELETE', path).then(
        ({ state = 'refused' }) => state,
      ));
    if (random.chance(0.15)) this.#stripe.onRequest.set(gidsAtStripe[1] ?? gid, cancel);
    await this.#request('PUT', path, body);
    if (random.chance(0.1)) await this.#request('PUT', path, body);
    if (random.chance(0.2)) await pause(random.exponential(150)).then(cancel);
    const status = await until(`the end of ${gid}`, PATIENCE_MS, async () => {
      await pause(POLL_MS);
      const now = await this.#request<Status>('GET', path);
      return now.status === 'succeed' || now.status === 'failed' ? now : undefined;
    });
    const cancellation = await cancelling;
    return { kind, gid, amounts, gidsAtStripe, cancellation, ...status };
  }

  #request<Body extends object>(method: string, path: string, body?: object): Promise<Body> {
    const content = body && {
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    };
    let attempts = 0;
    return until(`${method} ${path}`, PATIENCE_MS, async () => {
      if (++attempts === 2) this.repeatedRequests++;
      if (attempts > 1) await pause(POLL_MS);
      const response = await fetch(this.#url + path, { method, ...content });
      const [{ status }, text] = [response, await response.text()];
      if (status >= 500) return undefined;
      if (status >= 400) this.rejections.push(`${method} ${path}: ${status} ${text}`);
      return JSON.parse(text) as Body;
    });
  }
}
