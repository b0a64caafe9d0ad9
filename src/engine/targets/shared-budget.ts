// Makes an operator's limits on one target service one budget for the cluster's own calls and for
// the workflow steps that workers run. The leader counts the former in memory, and the latter hold
// replicated permits (execution/typed-workflows/permits). Each side decides with the other's usage
// as an input. Pure: the time is passed in.
//
// Invariants
//   SB1. Calls in flight and permits together stay within a concurrency limit, and both advance one
//        theoretical arrival time (GCRA). A permit counts as soon as the leader has executed it.
//   SB2. A side that waits can claim half of a limit. Under a concurrency of one they take turns.
//   SB3. A side claims nothing that it could not use, as during a pause or while a longer path
//        prefix is at its limit. So the two never wait for each other.
//   SB4. Callbacks to workers are not in the budget. A worker may share its target with the service
//        that its steps call, and a step would then wait for the callback that runs it.

import { BURST_MS, type OwnCalls, type OwnUsage, type StepUsage } from '../transaction/index.ts';
import type { Gate } from './gate.ts';
import type { RouteQueue } from './route-queue.ts';
import type { RouteTable } from './route-table.ts';

const NEVER = Number.POSITIVE_INFINITY;
/** While steps wait, their claim can lapse without an event (SB3), so it is checked this often. */
const RECHECK_MS = 250;

type Route = RouteQueue<unknown>;

export class SharedBudget {
  readonly #routes: RouteTable<unknown>;
  readonly #read: () => StepUsage | undefined;
  /** Undefined while no step uses or waits for a limit of the target. */
  #steps: StepUsage | undefined;

  constructor(routes: RouteTable<unknown>, read: () => StepUsage | undefined) {
    this.#routes = routes;
    this.#read = read;
  }

  get hasWaitingSteps(): boolean {
    return this.#steps !== undefined && this.#steps.queues.length > 0;
  }

  /** Call whenever the permits or the limits may have changed. */
  readSteps(): void {
    this.#steps = this.#read();
    for (const gate of this.#routes.gates) if (this.#stepsAt(gate) > 0) gate.isStepsTurn = false;
  }

  /** The time until the steps' usage may change by itself, as when a permit expires. */
  nextChangeInMs(nowMs: number): number {
    this.#expire(nowMs);
    const inMs = (this.#steps?.untilMs ?? NEVER) - nowMs;
    return this.hasWaitingSteps ? Math.min(inMs, RECHECK_MS) : inMs;
  }

  /** Whether the steps leave a slot for a call. A new call is one without a reservation. */
  hasSlot(route: Route, isNew: boolean, nowMs: number): boolean {
    this.#expire(nowMs);
    const steps = this.#steps;
    if (steps === undefined || route.isForCallbacks) return true;
    return route.gates.every((gate) => {
      const { concurrency } = gate.rules.limits;
      if (concurrency === null) return true;
      const { inflight, reserved } = this.#callsAt(gate);
      if (!isNew) return inflight + (steps.permits.get(gate.prefix) ?? 0) < concurrency;
      const share = shareOf(concurrency, isStepsTurn(route));
      const claimed = claimOf(this.#stepsAt(gate), this.#waitingStepsAt(gate, nowMs), share);
      return inflight + reserved + claimed < concurrency;
    });
  }

  /** The time until the steps leave a call its turn under the rate limits. */
  rateWaitMs(route: Route, isNew: boolean, nowMs: number): number {
    if (this.#steps === undefined || route.isForCallbacks) return 0;
    let waitMs = 0;
    for (const gate of route.gates) {
      const { intervalMs, prefix } = gate;
      if (intervalMs === 0) continue;
      if (isNew && this.#awaitsStep(gate)) return NEVER;
      const aheadMs = isNew ? this.#callsAt(gate).reserved * intervalMs : 0;
      waitMs = Math.max(waitMs, this.#debtMs(gate, nowMs) + aheadMs - BURST_MS);
      if (isNew && (this.#steps.reserved.has(prefix) || this.#waitingStepsAt(gate, nowMs) > 0))
        waitMs = Math.max(waitMs, halfRateDebtMs(gate, nowMs) + 2 * aheadMs - BURST_MS);
    }
    return waitMs;
  }

  /** Counts a call that starts now. */
  take(route: Route, nowMs: number): void {
    if (route.isForCallbacks) return;
    for (const gate of route.gates) {
      if (!gate.isLimited) continue;
      gate.isStepsTurn = true;
      gate.arrivalMs = nowMs + this.#debtMs(gate, nowMs) + gate.intervalMs;
      // Calls above half of the rate, made while no step waited, leave no debt.
      const debtMs = Math.min(halfRateDebtMs(gate, nowMs), BURST_MS);
      gate.halfRateArrivalMs = nowMs + debtMs + 2 * gate.intervalMs;
    }
  }

  /** What the steps must leave. `waiting` are the routes that only an operator's limits hold back. */
  ownCalls(waiting: readonly Route[], nowMs: number): OwnCalls {
    this.#expire(nowMs);
    const limited = this.#routes.gates.filter((gate) => gate.isLimited);
    return new Map(limited.map((gate) => [gate.prefix, this.#ownUsage(gate, waiting, nowMs)]));
  }

  #ownUsage(gate: Gate, waiting: readonly Route[], nowMs: number): OwnUsage {
    const { inflight, reserved } = this.#callsAt(gate);
    const routes = waiting.filter(
      (route) => !route.isForCallbacks && this.#waitsFor(gate, route.gates, nowMs),
    );
    const share = shareOf(gate.rules.limits.concurrency ?? 0, !routes.some(isStepsTurn));
    const ready = routes.filter(
      (route) =>
        this.hasSlot(route, true, nowMs) && !route.gates.some((one) => this.#awaitsStep(one)),
    );
    const due =
      gate.intervalMs === 0
        ? 0
        : Math.floor((BURST_MS - halfRateDebtMs(gate, nowMs)) / (2 * gate.intervalMs)) + 1;
    return {
      inflight,
      slots: claimOf(inflight + reserved, queuedAt(routes), share),
      arrivalMs: Math.min(gate.arrivalMs, nowMs + BURST_MS + gate.intervalMs),
      tokens: claimOf(reserved, queuedAt(ready), due),
    };
  }

  #expire(nowMs: number): void {
    if (this.#steps !== undefined && nowMs >= this.#steps.untilMs) this.readSteps();
  }

  #callsAt(gate: Gate): { readonly inflight: number; readonly reserved: number } {
    const calls = { inflight: gate.inflight, reserved: gate.reservedCount };
    for (const route of this.#routes.all) {
      if (!route.isForCallbacks || !route.gates.includes(gate)) continue;
      calls.inflight -= route.inflight;
      calls.reserved -= route.reservations.size;
    }
    return calls;
  }

  #stepsAt({ prefix }: Gate): number {
    return (this.#steps?.permits.get(prefix) ?? 0) + (this.#steps?.reserved.get(prefix) ?? 0);
  }

  #waitingStepsAt(gate: Gate, nowMs: number): number {
    let count = 0;
    for (const { prefixes, length } of this.#steps?.queues ?? []) {
      const gates = this.#routes.gates.filter(({ prefix }) => prefixes.includes(prefix));
      if (this.#waitsFor(gate, gates, nowMs)) count += length;
    }
    return count;
  }

  /** Whether `gate` is one of `gates`, and those of longer prefixes have capacity (SB3). */
  #waitsFor(gate: Gate, gates: readonly Gate[], nowMs: number): boolean {
    const at = gates.indexOf(gate);
    return at >= 0 && gates.slice(at + 1).every((inner) => this.#hasCapacity(inner, nowMs));
  }

  #hasCapacity(gate: Gate, nowMs: number): boolean {
    const { inflight, reserved } = this.#callsAt(gate);
    const used = inflight + reserved + this.#stepsAt(gate);
    return used < (gate.rules.limits.concurrency ?? NEVER) && this.#debtMs(gate, nowMs) <= BURST_MS;
  }

  /**
   * Whether the next token belongs to a workflow that has been woken. At a low rate no second token
   * accumulates, so a worker that is slow to respond would miss every turn.
   */
  #awaitsStep({ prefix, intervalMs, arrivalMs }: Gate): boolean {
    const steps = this.#steps;
    if (intervalMs <= BURST_MS || steps?.reserved.has(prefix) !== true) return false;
    return arrivalMs > (steps.arrivalTimes.get(prefix) ?? 0);
  }

  /** How far the arrival time lies ahead. Capped, because the rate may have been raised since. */
  #debtMs({ prefix, intervalMs, arrivalMs }: Gate, nowMs: number): number {
    const atMs = Math.max(nowMs, arrivalMs, this.#steps?.arrivalTimes.get(prefix) ?? 0);
    return Math.min(atMs - nowMs, BURST_MS + intervalMs);
  }
}

function halfRateDebtMs({ halfRateArrivalMs, intervalMs }: Gate, nowMs: number): number {
  return Math.min(Math.max(0, halfRateArrivalMs - nowMs), BURST_MS + 2 * intervalMs);
}

/**
 * If nested path prefixes each have a concurrency of one, the outermost decides whose turn it is.
 * Otherwise the steps and the cluster's calls could wait for each other.
 */
function isStepsTurn({ gates }: Route): boolean {
  return gates.find(({ rules }) => rules.limits.concurrency === 1)?.isStepsTurn === true;
}

function shareOf(concurrency: number, hasTurn: boolean): number {
  return concurrency === 1 && hasTurn ? 1 : Math.floor(concurrency / 2);
}

/** What a side uses, and what it waits for up to its share (SB2). */
function claimOf(used: number, waiting: number, share: number): number {
  return Math.max(used, Math.min(used + waiting, share));
}

function queuedAt(routes: readonly Route[]): number {
  return routes.reduce((sum, { backlog, limitQueue }) => sum + backlog.size + limitQueue.size, 0);
}
