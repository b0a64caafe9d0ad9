// During a migration from dtm, decides where the router (a proxy at dtm's address) sends a request:
// to dtm, to Assent, or nowhere yet. contract/migration.ts describes the phases.
//
// In dtm's database, a transaction is `moving` from just before its import, and `moved` once the
// whole import is verified (store.ts).
//
// Invariants
//   RT1. All requests of a gid reach one coordinator. A gid that neither has stored yet is pinned
//        to the one that got its first request, while that request may still take effect.
//   RT2. In the phases `hold`, `import` and `assent`, nothing new is sent to dtm.
//   RT3. A gid from dtm's store reaches Assent only when it is imported.

import type { Phase } from './phases.ts';
import { stageOf } from './store.ts';

export type Backend = 'dtm' | 'assent';

/** What a request is about: one transaction, the message topics, or neither. */
export type Subject = { readonly gid: string } | 'topics' | 'nothing';

export interface RoutingDeps {
  readonly statusInDtm: (gid: string) => Promise<string | undefined>;
  readonly isInAssent: (gid: string) => Promise<boolean>;
  readonly importOne: (gid: string) => Promise<void>;
  readonly nowMs: () => number;
}

/** Keeps a gid's requests on one coordinator while an earlier one may still take effect (RT1). */
interface Pin {
  readonly backend: Backend;
  inFlight: number;
  /** After a request without a response, the time until which it may still take effect. */
  untilMs: number;
}

const HOLD_MS_MAX = 60_000;
const HELD_MAX = 10_000;
const PIN_MS = 60_000;
const PINS_MAX = 100_000;

export function backendOfNewGids(phase: Phase): Backend {
  return phase === 'dtm' || phase === 'back' ? 'dtm' : 'assent';
}

/** Decides for each request whether it goes to dtm, goes to Assent, or waits for the next phase. */
export class Routing {
  readonly stats = { toDtm: 0, toAssent: 0, failed: 0, held: 0, longestHoldMs: 0 };
  readonly #deps: RoutingDeps;
  readonly #pins = new Map<string, Pin>();
  readonly #waiting = new Set<() => void>();
  readonly #inFlight = { dtm: 0, topics: 0 };
  #phase: Phase;
  #areTopicsHeld = false;

  constructor(deps: RoutingDeps, phase: Phase) {
    this.#deps = deps;
    this.#phase = phase;
  }

  get phase(): Phase {
    return this.#phase;
  }

  get inFlight(): { readonly dtm: number; readonly topics: number } {
    return this.#inFlight;
  }

  enter(phase: Phase): void {
    this.#phase = phase;
    this.holdTopics(false);
  }

  /** Makes topic requests wait while the topics are copied from or to dtm. */
  holdTopics(isHeld: boolean): void {
    this.#areTopicsHeld = isHeld;
    for (const wake of [...this.#waiting]) wake();
  }

  /** @throws if the request could not be routed, or got no response. */
  async route<T>(subject: Subject, send: (backend: Backend) => Promise<T>): Promise<T> {
    try {
      let heldSinceMs: number | undefined;
      for (;;) {
        const phase = this.#phase;
        const backend = await this.#decide(subject, phase);
        if (phase !== this.#phase) continue;
        const isHeld = backend === undefined || (subject === 'topics' && this.#areTopicsHeld);
        if (!isHeld) return await this.#send(subject, backend, send);
        heldSinceMs ??= this.#deps.nowMs();
        await this.#hold(heldSinceMs);
      }
    } catch (error) {
      this.stats.failed += 1;
      throw error;
    }
  }

  /** Returns undefined if the request must wait for the next phase. */
  async #decide(subject: Subject, phase: Phase): Promise<Backend | undefined> {
    if (typeof subject === 'string') return backendOfNewGids(phase);
    const { gid } = subject;
    if (phase === 'dtm' || phase === 'assent') return phase;
    const pin = this.#pins.get(gid);
    const pinned =
      pin && (pin.inFlight > 0 || this.#deps.nowMs() < pin.untilMs) ? pin.backend : undefined;
    if (pinned === 'assent') return pinned;
    if (phase === 'back') return pinned ?? ((await this.#deps.isInAssent(gid)) ? 'assent' : 'dtm');
    const status = await this.#deps.statusInDtm(gid);
    const stage = status === undefined ? undefined : stageOf(status);
    if (stage === 'moved') return this.#backendOfMoved(gid);
    if (stage === 'moving' || (stage !== undefined && phase === 'import')) {
      await this.#deps.importOne(gid);
      return 'assent';
    }
    if (phase === 'import' || (stage === undefined && pinned === undefined)) return 'assent';
    return phase === 'split' ? 'dtm' : undefined;
  }

  async #backendOfMoved(gid: string): Promise<Backend> {
    if (await this.#deps.isInAssent(gid)) return 'assent';
    throw new Error("dtm's store has it as moved, but Assent does not have it");
  }

  async #hold(sinceMs: number): Promise<void> {
    const { stats } = this;
    const remainingMs = sinceMs + HOLD_MS_MAX - this.#deps.nowMs();
    if (remainingMs <= 0)
      throw new Error(`dtm's transactions were not imported within ${HOLD_MS_MAX / 1_000} s`);
    if (stats.held >= HELD_MAX) throw new Error('too many requests wait for the import');
    stats.held += 1;
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, remainingMs).unref();
      this.#waiting.add(wake);
    });
    stats.held -= 1;
    stats.longestHoldMs = Math.max(stats.longestHoldMs, Math.round(this.#deps.nowMs() - sinceMs));
  }

  async #send<T>(
    subject: Subject,
    backend: Backend,
    send: (backend: Backend) => Promise<T>,
  ): Promise<T> {
    const gid = typeof subject === 'string' ? undefined : subject.gid;
    const old = gid === undefined ? undefined : this.#pins.get(gid);
    const pin = old?.backend === backend ? old : { backend, inFlight: 0, untilMs: 0 };
    const count = (change: number): void => {
      pin.inFlight += change;
      if (backend === 'dtm') this.#inFlight.dtm += change;
      if (subject === 'topics') this.#inFlight.topics += change;
    };
    if (gid !== undefined) this.#pin(gid, pin);
    this.stats[backend === 'dtm' ? 'toDtm' : 'toAssent'] += 1;
    count(1);
    try {
      return await send(backend);
    } catch (error) {
      pin.untilMs = this.#deps.nowMs() + PIN_MS;
      throw error;
    } finally {
      count(-1);
      if (gid !== undefined && this.#pins.get(gid) === pin && this.#isExpired(pin))
        this.#pins.delete(gid);
    }
  }

  #isExpired({ inFlight, untilMs }: Pin): boolean {
    return inFlight === 0 && this.#deps.nowMs() >= untilMs;
  }

  #pin(gid: string, pin: Pin): void {
    if (this.#pins.size >= PINS_MAX) {
      for (const [other, one] of this.#pins) {
        if (this.#isExpired(one)) this.#pins.delete(other);
        else if (one.inFlight === 0) break;
      }
    }
    if (this.#pins.size >= PINS_MAX) throw new Error('too many requests have got no response');
    this.#pins.set(gid, pin);
  }
}
