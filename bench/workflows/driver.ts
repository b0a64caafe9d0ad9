// The load, which is the same for all systems: start an order, signal it, await its result. It checks
// every outcome, and how often each service was called for each order.

import { randomUUID } from 'node:crypto';
import { createHistogram } from 'node:perf_hooks';
import type { Order, StartedOrder, StartOrder } from './orders.ts';
import type { Effect } from './services.ts';

/** `at once`: as soon as the start is acknowledged. `asleep`: when the workflow waits for it. */
export type SignalTime = 'at once' | 'asleep';

export interface Load {
  readonly signal: SignalTime;
  readonly clients: number;
  /** For how long orders are started. All of them are finished, and that time counts too. */
  readonly startingMs: number;
}

export interface Driven {
  readonly workflows: number;
  readonly perSecond: number;
  /** From the start to the result, or from the signal if the workflow was asleep. */
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** From sending the signal to the next step's call. The Go application does not measure it. */
  readonly stepP50Ms?: number;
  /** One line for each wrong outcome or count of calls. */
  readonly mistakes: readonly string[];
}

/** Of every so many orders, one is not approved, and the card of another is declined. */
const REFUSED_ONE_IN = 20;
/**
 * With so many orders for each client, a whole order passes between a reservation and its signal. A
 * pause instead would let a system do work that is not timed.
 */
const ASLEEP_ORDERS_MIN = 2;

interface Placed {
  readonly order: Order;
  readonly approved: boolean;
  readonly calls: Record<Effect, number>;
  onReserved?: () => void;
  signalledAtMs?: number;
}

async function inParallel(clients: number, client: () => Promise<void>): Promise<number> {
  const startedAt = performance.now();
  await Promise.all(Array.from({ length: clients }, client));
  return performance.now() - startedAt;
}

function microsSince(atMs: number): number {
  return Math.max(1, Math.round((performance.now() - atMs) * 1000));
}

function expectedCalls({ order, approved }: Placed): Record<Effect, number> {
  const isPaid = approved && order.card === 'valid';
  return { reserve: 1, charge: Number(approved), release: Number(!isPaid) };
}

export class Driver {
  readonly #placed = new Map<string, Placed>();
  readonly #latency = createHistogram();
  readonly #stepLatency = createHistogram();
  #mistakes: string[] = [];
  #count = 0;

  called(effect: Effect, id: string): void {
    const placed = this.#placed.get(id);
    if (placed === undefined) {
      this.#mistakes.push(`${id}: ${effect} after its result`);
      return;
    }
    placed.calls[effect] += 1;
    if (effect === 'reserve') placed.onReserved?.();
    if (effect === 'charge') this.#stepLatency.record(microsSince(placed.signalledAtMs ?? 0));
  }

  async run(start: StartOrder, load: Load): Promise<Driven> {
    this.#latency.reset();
    this.#stepLatency.reset();
    const elapsedMs = await (load.signal === 'asleep'
      ? this.#signalAsleep(start, load)
      : this.#signalAtOnce(start, load));
    const workflows = this.#latency.count;
    return {
      workflows,
      perSecond: (workflows * 1000) / elapsedMs,
      p50Ms: this.#latency.percentile(50) / 1000,
      p99Ms: this.#latency.percentile(99) / 1000,
      stepP50Ms: this.#stepLatency.percentile(50) / 1000,
      mistakes: this.#mistakes.splice(0),
    };
  }

  #signalAtOnce(start: StartOrder, { clients, startingMs }: Load): Promise<number> {
    const endAt = performance.now() + startingMs;
    return inParallel(clients, async () => {
      for (let now = performance.now(); now < endAt; now = performance.now()) {
        const placed = this.#place();
        await this.#finish(placed, await start(placed.order), now);
      }
    });
  }

  async #signalAsleep(start: StartOrder, { clients, startingMs }: Load): Promise<number> {
    const endAt = performance.now() + startingMs;
    const waiting: (readonly [Placed, StartedOrder])[] = [];
    const startMs = await inParallel(clients, async () => {
      for (let count = 0; count < ASLEEP_ORDERS_MIN || performance.now() < endAt; count += 1) {
        const placed = this.#place();
        const reserved = new Promise<void>((resolve) => {
          placed.onReserved = resolve;
        });
        waiting.push([placed, await start(placed.order)]);
        await reserved;
      }
    });
    const oldestFirst = waiting.values();
    const finishMs = await inParallel(clients, async () => {
      for (const [placed, started] of oldestFirst) {
        await this.#finish(placed, started, performance.now());
      }
    });
    return startMs + finishMs;
  }

  #place(): Placed {
    this.#count += 1;
    const turn = this.#count % REFUSED_ONE_IN;
    const card = turn === REFUSED_ONE_IN / 2 ? 'declined' : 'valid';
    const placed: Placed = {
      order: { id: randomUUID(), item: 'book', card },
      approved: turn !== 0,
      calls: { reserve: 0, charge: 0, release: 0 },
    };
    this.#placed.set(placed.order.id, placed);
    return placed;
  }

  async #finish(placed: Placed, started: StartedOrder, sinceMs: number): Promise<void> {
    placed.signalledAtMs = performance.now();
    await started.signal({ approved: placed.approved });
    const payment = await started.result();
    this.#latency.record(microsSince(sinceMs));
    const { id } = placed.order;
    this.#placed.delete(id);
    const calls = expectedCalls(placed);
    const expected = JSON.stringify([calls.release === 0 ? `pay-${id}` : undefined, calls]);
    const seen = JSON.stringify([payment?.paymentId, placed.calls]);
    if (seen !== expected) this.#mistakes.push(`${id}: ${seen} instead of ${expected}`);
  }
}
