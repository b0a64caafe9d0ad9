// Paces the TLS handshakes of a port, because they use CPU on the thread that also sends
// heartbeats.
//
// Invariants: those that begin in one event loop iteration take a fraction of it, however long a
// busy node's iterations are. Client addresses are served round robin. The number in progress is
// bounded for each address and in total, because a client can hold its last handshake messages back
// and then send them all at once.

import type { Cancel, Clock } from '../../base/ports.ts';
import { FairShare } from '../listener/fair-share.ts';

/** A handshake takes a millisecond or more. One begins for each `everyMs` of the last iteration. */
const STARTS_PER_ITERATION = { min: 4, max: 32, everyMs: 4 };
const RUNNING_PER_ADDRESS_MAX = 64;
const RUNNING_MAX = 256;
/** A handshake that has run this long is evicted if another is waiting for capacity. */
const STALLED = { msMin: 1_000, iterations: 20, msMax: 4_000 };
const RETRY_MS = 100;

interface PacerDeps<T> {
  readonly clock: Clock;
  readonly begin: (handshake: T) => void;
  readonly evict: (handshake: T) => void;
}

export class HandshakePacer<T> {
  readonly #deps: PacerDeps<T>;
  readonly #waiting = new FairShare<T>();
  /** The addresses with waiting handshakes, the next one first. */
  readonly #clients = new Set<string>();
  readonly #running = new FairShare<T>();
  readonly #beganAtMs = new Map<T, number>();
  /** The handshakes begun in this event loop iteration. */
  #starts = 0;
  /** How long the last iteration with handshakes took. */
  #iterationMs = 0;
  #isScheduled = false;
  #cancelRetry: Cancel | undefined;

  constructor(deps: PacerDeps<T>) {
    this.#deps = deps;
  }

  add(client: string, handshake: T): void {
    this.#waiting.add(client, handshake);
    this.#clients.add(client);
    this.#startWaiting();
  }

  /** Removes a handshake that has succeeded or failed. */
  delete(handshake: T): void {
    this.#waiting.delete(handshake);
    this.#running.delete(handshake);
    this.#beganAtMs.delete(handshake);
    if (this.#clients.size > 0) this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#cancelRetry?.();
    const { clock } = this.#deps;
    const scheduledAtMs = clock.monotonicMs();
    clock.defer(() => {
      this.#iterationMs = clock.monotonicMs() - scheduledAtMs;
      this.#isScheduled = false;
      this.#starts = 0;
      this.#startWaiting();
    });
  }

  #startWaiting(): void {
    const { min, max, everyMs } = STARTS_PER_ITERATION;
    const startsMax = Math.min(max, Math.max(min, Math.floor(this.#iterationMs / everyMs)));
    // Round robin: an address that has had its turn is re-added, so this loop visits it again.
    for (const client of this.#clients) {
      if (this.#starts >= startsMax) break;
      const [next] = this.#waiting.of(client);
      if (next !== undefined && !this.#ensureCapacity(client)) {
        if (this.#running.of(client).size < RUNNING_PER_ADDRESS_MAX) break;
        continue;
      }
      this.#clients.delete(client);
      if (next === undefined) continue;
      this.#clients.add(client);
      this.#waiting.delete(next);
      this.#running.add(client, next);
      this.#beganAtMs.set(next, this.#deps.clock.monotonicMs());
      this.#starts += 1;
      this.#deps.begin(next);
    }
    if (this.#starts > 0) this.#schedule();
    else if (this.#clients.size > 0 && !this.#isScheduled) {
      this.#cancelRetry?.();
      this.#cancelRetry = this.#deps.clock.after(RETRY_MS, () => this.#schedule());
    }
  }

  #ensureCapacity(client: string): boolean {
    const own = this.#running.of(client);
    const hasOwnCapacity = own.size < RUNNING_PER_ADDRESS_MAX;
    if (hasOwnCapacity && this.#running.size < RUNNING_MAX) return true;
    const [oldest] = hasOwnCapacity ? this.#running.all() : own;
    if (oldest === undefined) return false;
    const ageMs = this.#deps.clock.monotonicMs() - (this.#beganAtMs.get(oldest) ?? 0);
    const { msMin, iterations, msMax } = STALLED;
    if (ageMs < Math.min(msMax, Math.max(msMin, iterations * this.#iterationMs))) return false;
    this.delete(oldest);
    this.#deps.evict(oldest);
    return true;
  }
}
