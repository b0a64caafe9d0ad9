// A majority of the clocks agrees on a wrong time for some seconds, also while all nodes restart. Retention and dates are
// checked against true time.
//
// It stays within what cluster-time.ts and time-jumps.ts promise: wrong clocks are corrected before the probation of an
// outage is over, and stay right until a leader has seen that.

import type { AppliedEntry } from '../../../src/engine/commands/index.ts';
import type { BranchCall } from '../../../src/engine/targets/index.ts';
import { DAY_MS } from '../client.ts';
import type { Prng } from '../prng.ts';
import type { ReplicaHost } from '../replica-host.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';
import { EPOCH_MS } from '../sim-clock.ts';
import { isFinal } from '../transitions.ts';
import { InvariantViolated } from '../violation.ts';

const WRONG_MS_MAX = 6_000;
/** A leader believes a peer's clock for so long. */
const SAMPLE_AGE_MS = 5_500;
export const PROBATION_MS = WRONG_MS_MAX + SAMPLE_AGE_MS + 2_000;
/** Cluster time follows so much without recording a jump. */
const STEP_MS = 60_000;
const OUTAGE_MS_MAX = 7 * DAY_MS;
/** What agreeing clocks may differ by, with the error of a sample and the skew during its life. */
const DATE_TOLERANCE_MS = 1_200;
const OFFSETS_MS = [30_000, 3_600_000, 2 * DAY_MS, 5 * DAY_MS, 365 * DAY_MS];

export class WrongClocks implements Scenario {
  readonly stats = { 'clocks.ahead': 0, 'clocks.behind': 0, 'clocks.dates': 0 };
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  /** In true time. */
  readonly #keptUntilMs = new Map<string, number>();
  readonly #delivered = new Set<string>();
  /** The largest offset that may have been taken for an outage. */
  #outageMs = 0;
  /** Until then a leader may believe clocks that are ahead. */
  #misledUntilMs = 0;
  /** In true time: when an entry was last applied. */
  #appliedAtMs = 0;

  constructor(world: ScenarioWorld, random: Prng) {
    this.#world = world;
    this.#random = random;
  }

  start(): void {
    repeatWhileFaulty(this.#world, this.#random, 2_500, () => this.#goWrong());
  }

  applied({ index, timeMs, changes }: AppliedEntry): void {
    const nowMs = EPOCH_MS + this.#world.time.nowMs;
    this.#appliedAtMs = this.#world.time.nowMs;
    if (timeMs - nowMs > this.#outageMs + STEP_MS)
      throw new InvariantViolated('CLOCK', `entry ${index} is ${timeMs - nowMs} ms ahead`);
    for (const { gid, before, after } of changes) {
      if (after === undefined) {
        const earlyMs = (this.#keptUntilMs.get(gid) ?? 0) - nowMs;
        if (earlyMs > STEP_MS)
          throw new InvariantViolated(
            'RETENTION',
            `entry ${index} forgets ${gid} ${earlyMs} ms too early in true time`,
          );
      } else if (isFinal(after.state.status) && !isFinal(before)) {
        this.#keptUntilMs.set(gid, nowMs + after.definition.retentionMs);
      }
    }
  }

  called({ nodeId }: ReplicaHost, { gid, type, op }: BranchCall): void {
    if (type !== 'msg' || op !== 'action' || this.#delivered.has(gid)) return;
    this.#delivered.add(gid);
    const { oracle, time } = this.#world;
    const customData = oracle.transaction(gid)?.definition.customData ?? '';
    const { deliver_at: dateMs } = JSON.parse(customData || '{}') as { deliver_at?: number };
    if (dateMs === undefined || time.nowMs < this.#misledUntilMs) return;
    this.stats['clocks.dates'] += 1;
    const earlyMs = dateMs - EPOCH_MS - time.nowMs;
    if (earlyMs > DATE_TOLERANCE_MS)
      throw new InvariantViolated(
        'MSG',
        `n${nodeId} delivers ${gid} ${earlyMs} ms before its date`,
      );
  }

  async #goWrong(): Promise<void> {
    const { client, faults, hosts, oracle, time } = this.#world;
    const random = this.#random;
    // A new cluster has nothing but its clocks to go by.
    if (oracle.acceptedGids.length === 0 || !faults.isActive) return;
    const isAhead = this.#isCorrectionSeen() && random.chance(0.8);
    const offsetMs = (isAhead ? 1 : -1) * random.pick(OFFSETS_MS);
    const count = random.pick([Math.floor(hosts.length / 2) + 1, hosts.length]);
    const wrong = random.shuffle([...hosts]).slice(0, count);
    const durationMs = random.between(500, WRONG_MS_MAX);
    if (isAhead) this.#misledUntilMs = time.nowMs + durationMs + SAMPLE_AGE_MS;
    if (isAhead && offsetMs <= OUTAGE_MS_MAX) this.#outageMs = Math.max(this.#outageMs, offsetMs);
    this.stats[isAhead ? 'clocks.ahead' : 'clocks.behind'] += 1;
    this.#set(wrong, offsetMs);
    await client.pause(durationMs);
    this.#set(wrong, 0);
  }

  #isCorrectionSeen(): boolean {
    return this.#outageMs === 0 || this.#appliedAtMs > this.#misledUntilMs;
  }

  #set(wrong: readonly ReplicaHost[], offsetMs: number): void {
    const { faults, hosts } = this.#world;
    for (const { process } of wrong) {
      process.wallOffsetMs = offsetMs;
      this.#world.note(process.nodeId, 'wall', `offset=${offsetMs}`);
    }
    if (!faults.isActive || !this.#random.chance(offsetMs > 0 ? 0.6 : 0.25)) return;
    for (const host of hosts) {
      host.kill(false);
      host.restartAfter(this.#random.between(0, 200));
    }
  }
}
