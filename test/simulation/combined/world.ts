// What the parts of the level `combined` share: time, the trace, counters and the seed's options.

import { Prng } from '../prng.ts';
import type { RunRequest } from '../run-result.ts';
import { Trace } from '../trace.ts';
import { VirtualTime } from '../virtual-time.ts';

/**
 * The share of seeds that have each option. Leaving some out lets the others meet more often (swarm
 * testing). Each has its own random stream, so a new one does not change which others a seed has.
 */
const OPTIONS = {
  // Programs
  sagas: 0.6,
  children: 0.6,
  commits: 0.4,
  signals: 0.4,
  closedSignals: 0.5,
  unreadableSignals: 0.3,
  pivots: 0.6,
  missingCompensations: 0.5,
  timeouts: 0.5,
  cancellations: 0.5,
  allOrNothing: 0.5,
  endings: 0.5,
  concurrencyKeys: 0.25,
  schedules: 0.2,
  progress: 0.25,
  signalWithStart: 0.4,
  // Operators
  pauses: 0.4,
  pauseRules: 0.2,
  limits: 0.25,
  repairs: 0.7,
  repairsAtPivots: 0.5,
  restores: 0.4,
  erasure: 0.2,
  // Faults
  threeNodes: 0.1,
  leaderChanges: 0.5,
  programKills: 0.4,
  lostResponses: 0.3,
  gateways: 0.8,
  gatewayPages: 0.5,
  expiringBarriers: 0.4,
  retention: 0.15,
  gidReuse: 0.25,
} as const;

export type Option = keyof typeof OPTIONS;

export class World {
  readonly time = new VirtualTime();
  readonly trace: Trace;
  readonly random: Prng;
  readonly options: readonly Option[];
  readonly stats: Record<string, number> = {};
  /** Once false, services, programs and nodes are healthy, and every transaction must end. */
  isFaulty = true;
  deadlineMs = 900_000;
  failure: unknown;

  constructor({ seed, print }: RunRequest) {
    this.trace = new Trace(print);
    this.random = new Prng(`combined/${seed}`);
    this.options = (Object.keys(OPTIONS) as Option[]).filter((option) =>
      this.random.split(`option ${option}`).chance(OPTIONS[option]),
    );
  }

  get nowMs(): number {
    return this.time.nowMs;
  }

  has(option: Option): boolean {
    return this.options.includes(option);
  }

  /** Traces and counts the event. */
  note(event: string, detail = ''): void {
    this.count(event);
    this.trace.add(this.nowMs, 0, event, detail);
  }

  count(event: string): void {
    this.stats[event] = (this.stats[event] ?? 0) + 1;
  }

  sleep(delayMs: number): Promise<undefined> {
    return new Promise((resolve) => this.time.after(delayMs, () => resolve(undefined)));
  }

  /** Runs it in the background. If it throws, the seed fails. */
  spawn(work: () => Promise<unknown>): void {
    work().catch((error: unknown) => this.fail(error));
  }

  repeatWhileFaulty(name: string, meanMs: number, act: (random: Prng) => unknown): void {
    const random = this.random.split(name);
    this.spawn(async () => {
      for (;;) {
        await this.sleep(random.exponential(meanMs));
        if (!this.isFaulty) return;
        await act(random);
      }
    });
  }

  fail(error: unknown): void {
    this.failure ??= error;
  }
}
