// The leader's task that sleeps until the first schedule is due, computes the times of the due
// schedules, and proposes their steps in batches. All progress is in the replicated state, so the
// next leader simply continues.

import { asError, messageOf } from '../../base/errors.ts';
import type { Cancel } from '../../base/ports.ts';
import { CLUSTER_ACTOR } from '../../engine/commands/index.ts';
import type { Leader, RunningTask } from '../../engine/replica/index.ts';
import {
  type ReadableState,
  SCHEDULES_BY_DUE,
  scheduleIdOfDueKey,
} from '../../engine/state/index.ts';
import type { TransactionDefaults } from '../../engine/transaction/index.ts';
import { advanceSchedules, omissionOf, type Present, type Step } from './advance.ts';
import { countOccurrences } from './calendar.ts';
import {
  restoreIndexOf,
  SCHEDULE_TOTALS,
  type Schedule,
  scheduleOf,
  totalsOf,
  unnoticedRestoreOf,
} from './schedule.ts';
import { tombstoneOf } from './tombstone.ts';
import { transitionOf } from './transition.ts';
import { nextAfter, shiftOf } from './zone-rules.ts';

/** Bounds the steps in a batch, and roughly also the cron occurrences that a batch computes. */
const BATCH_SIZE_MAX = 100;
const RETRY_MS = 500;
/**
 * The task compares the due time with the clocks this often, because clocks can jump. The
 * comparison reads nothing from the store.
 */
const SLEEP_MS_MAX = 10_000;

/** No schedule has this revision, so the step only removes an expired tombstone. */
const TOMBSTONE_STEP = { revision: -1, fromMs: 0, throughMs: 0, count: 0, nextMs: 0 };

export class ScheduleTask implements RunningTask {
  readonly #leader: Leader;
  readonly #defaults: () => TransactionDefaults;
  /** When the first schedule is due, by the wall clocks. 0: the due keys must be read. */
  #dueMs = Number.POSITIVE_INFINITY;
  #cancel: Cancel | undefined;
  #isWorking = false;
  #hasChanged = false;
  #isStopped = false;
  /** After a batch has thrown, this many steps are proposed one by one, to find the cause. */
  #singleCount = 0;

  constructor(leader: Leader, defaults: () => TransactionDefaults) {
    this.#leader = leader;
    this.#defaults = defaults;
    leader.watch(SCHEDULE_TOTALS, () => {
      if (SCHEDULE_TOTALS.get(leader.admin.state, 'totals') === undefined) return;
      this.#hasChanged = true;
      if (!this.#isWorking) this.#sleepUntil(0);
    });
  }

  get nextWakeMs(): number {
    return this.#dueMs + this.#aheadOfWallMs;
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  get #aheadOfWallMs(): number {
    return this.#leader.aheadOfWallMs?.() ?? 0;
  }

  get #nowMs(): number {
    return Math.floor(this.#leader.nowMs() - this.#aheadOfWallMs);
  }

  #sleepUntil(dueMs: number): void {
    this.#cancel?.();
    this.#dueMs = dueMs;
    if (this.#isStopped || dueMs === Number.POSITIVE_INFINITY) return;
    const delayMs = Math.min(Math.max(0, dueMs - this.#nowMs), SLEEP_MS_MAX);
    this.#cancel = this.#leader.clock.after(delayMs, () => {
      if (this.#nowMs < dueMs) this.#sleepUntil(dueMs);
      else void this.#work();
    });
  }

  async #work(): Promise<void> {
    this.#isWorking = true;
    this.#hasChanged = false;
    try {
      const dueMs = await this.#advanceBatch();
      this.#isWorking = false;
      this.#sleepUntil(this.#takeChange() ? 0 : dueMs);
    } catch (error) {
      if (!this.#isStopped) this.#leader.fatal(asError(error), { component: 'schedules' });
    }
  }

  #takeChange(): boolean {
    const hasChanged = this.#hasChanged;
    this.#hasChanged = false;
    return hasChanged;
  }

  /** Resolves to the time of the next batch. */
  async #advanceBatch(): Promise<number> {
    const { admin, reader } = this.#leader;
    // An empty batch records the end of a restore at once. Otherwise later occurrences would be in
    // doubt too.
    if (unnoticedRestoreOf(admin.state) !== undefined) return this.#propose([]);
    const limit = this.#singleCount > 0 ? 1 : BATCH_SIZE_MAX;
    const keys = await reader().range({ ...SCHEDULES_BY_DUE, limit });
    if (this.#isStopped) return 0;
    const nowMs = this.#nowMs;
    const present = presentOf(admin.state, nowMs);
    const steps: Step[] = [];
    let cost = 0;
    for (const [key] of keys) {
      const id = scheduleIdOfDueKey(key);
      const schedule = scheduleOf(admin.state, id);
      const dueMs = schedule?.dueMs ?? tombstoneOf(admin.state, id)?.untilMs;
      if (dueMs === undefined) continue;
      if (dueMs > nowMs && steps.length === 0) return dueMs;
      if (dueMs > nowMs || cost >= BATCH_SIZE_MAX) break;
      const step = schedule === undefined ? { id, ...TOMBSTONE_STEP } : stepOf(schedule, present);
      steps.push(step);
      cost += costOf(schedule, step);
    }
    return steps.length === 0 ? Number.POSITIVE_INFINITY : this.#propose(steps);
  }

  async #propose(steps: readonly Step[]): Promise<number> {
    const input = { steps, defaults: this.#defaults() };
    const outcome = await this.#leader.admin.propose(advanceSchedules, input, {
      actor: CLUSTER_ACTOR,
    });
    if (this.#isStopped) return 0;
    this.#singleCount = Math.max(0, this.#singleCount - 1);
    if (outcome.kind === 'done') return 0;
    const [only, second] = steps;
    if (outcome.code !== 'INTERNAL' || only === undefined || only.fault !== undefined)
      return this.#nowMs + RETRY_MS;
    if (second === undefined) return this.#propose([{ ...only, fault: outcome.message }]);
    this.#singleCount = steps.length;
    return 0;
  }
}

function costOf(schedule: Schedule | undefined, { count }: Step): number {
  return schedule !== undefined && 'cron' in schedule.spec ? Math.max(1, count) : 1;
}

export function presentOf(state: ReadableState, nowMs: number): Present {
  const restoredMs = totalsOf(state).restore?.releasedMs ?? 0;
  return { nowMs, restoredMs, restoreIndex: restoreIndexOf(state) };
}

/**
 * Computes the step that covers the next occurrence, if that is due. If the occurrence gets no run,
 * the step covers all occurrences that get no run for the same reason.
 */
export function stepOf(schedule: Schedule, present: Present): Step {
  const { nowMs, restoredMs } = present;
  const { id, revision, spec, cursorMs: fromMs, nextMs: headMs } = schedule;
  const empty = { id, revision, fromMs, throughMs: fromMs, count: 0, nextMs: headMs ?? 0 };
  try {
    if (headMs === null) return { ...empty, transition: transitionOf(schedule, restoredMs) };
    if (headMs > nowMs) return empty;
    const { throughMs = headMs, outcome } = omissionOf(schedule, headMs, present) ?? {};
    const shiftMs = shiftOf(schedule);
    const ownMs = headMs + shiftMs;
    // The cluster that a backup came from also timed its last occurrence by the stored zone rules,
    // so the span in doubt is extended by the shift between those rules and this node's.
    const marginMs = outcome === 'in_doubt' ? Math.max(0, shiftMs) : 0;
    const lastMs = throughMs === headMs ? ownMs : Math.max(ownMs, throughMs + marginMs);
    const count = countOccurrences(spec, ownMs, lastMs);
    const next = nextAfter(spec, lastMs, throughMs);
    return { id, revision, fromMs, throughMs, count, ...next, hasOtherRules: shiftMs !== 0 };
  } catch (error) {
    // For example, this node may not know the schedule's time zone.
    return { ...empty, fault: `the leader cannot compute its times: ${messageOf(error)}` };
  }
}
