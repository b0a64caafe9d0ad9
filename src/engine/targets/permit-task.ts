// The leader's task that wakes typed workflows which are queued for a target service's rate or
// concurrency limit (execution/typed-workflows/permits). All its state is replicated, so the next
// leader continues where it stopped. Without a queue it does nothing.

import type { Cancel, Clock } from '../../base/ports.ts';
import { wakeQueuedWorkflows } from '../admin/index.ts';
import { CLUSTER_ACTOR } from '../commands/index.ts';
import { LIMITER_STATES, PERMIT_QUEUES, StepLimiter, TARGETS } from '../execution/index.ts';
import type { Admin } from '../operations/index.ts';
import type { OwnCallsOf } from '../transaction/index.ts';
import type { TargetThrottle } from './throttle.ts';

interface PermitTaskDeps {
  readonly term: number;
  readonly clock: Pick<Clock, 'after'>;
  readonly nowMs: () => number;
  readonly admin: Pick<Admin, 'state' | 'propose'>;
  readonly watch: (collection: { readonly name: string }, listener: () => void) => void;
}

type Throttle = Pick<TargetThrottle, 'ownCalls' | 'onCapacityForSteps'>;

const TARGETS_PER_COMMAND_MAX = 16;
/** The minimum delay between polls, which bounds the rate of commands and reads. */
const POLL_GAP_MS = 2;
const POLL_GAP_MS_PER_TARGET = 0.5;
/**
 * The longest delay between polls, also used after a failed proposal. It is capped because cluster
 * time (docs/reference/glossary.md) can run faster than this node's clock.
 */
const POLL_MS_MAX = 1_000;

/** The leader's task that wakes workflows queued for a service's rate or concurrency limit. */
export class PermitTask {
  readonly #deps: PermitTaskDeps;
  readonly #throttle: Throttle;
  #cancel: Cancel | undefined;
  #state: 'idle' | 'soon' | 'proposing' | 'stopped' = 'idle';
  /** The targets in round-robin order. */
  #targets: readonly string[] = [];

  constructor(deps: PermitTaskDeps, throttle: Throttle) {
    this.#throttle = throttle;
    throttle.onCapacityForSteps = () => this.#pollSoon();
    this.#deps = deps;
    deps.watch(PERMIT_QUEUES, () => {
      const withQueues = new Set(PERMIT_QUEUES.names(deps.admin.state));
      this.#targets = [
        ...new Set([...this.#targets.filter((one) => withQueues.has(one)), ...withQueues]),
      ];
      this.#pollSoon();
    });
    for (const collection of [LIMITER_STATES, TARGETS])
      deps.watch(collection, () => this.#pollSoon());
  }

  stop(): void {
    this.#state = 'stopped';
    this.#throttle.onCapacityForSteps = undefined;
    this.#cancel?.();
  }

  #pollSoon(): void {
    if (this.#state !== 'idle' || this.#targets.length === 0) return;
    this.#state = 'soon';
    this.#pollIn(POLL_GAP_MS + POLL_GAP_MS_PER_TARGET * (this.#targets.length - 1));
  }

  #pollIn(delayMs: number): void {
    this.#cancel?.();
    this.#cancel = this.#deps.clock.after(Math.ceil(delayMs), () => this.#poll());
  }

  #poll(): void {
    const { admin, nowMs, term } = this.#deps;
    const timeMs = Math.floor(nowMs());
    const ownCallsOf: OwnCallsOf = (target) => this.#throttle.ownCalls(target);
    const ready: string[] = [];
    let nextMs = timeMs + POLL_MS_MAX;
    for (const target of this.#targets) {
      const limiter = new StepLimiter(admin.state, target, { timeMs, term, ownCallsOf });
      if (limiter.isOfEarlierTerm || limiter.nextQueue() !== undefined) ready.push(target);
      else nextMs = Math.min(nextMs, limiter.nextChangeMs());
      if (ready.length === TARGETS_PER_COMMAND_MAX) break;
    }
    this.#state = ready.length > 0 ? 'proposing' : 'idle';
    if (ready.length > 0) void this.#wake(ready);
    else if (this.#targets.length > 0) this.#pollIn(Math.max(POLL_GAP_MS, nextMs - timeMs));
  }

  async #wake(targets: readonly string[]): Promise<void> {
    const { admin } = this.#deps;
    // Rotate, because the first target may use up the read budget of the command.
    this.#targets = [...this.#targets.filter((one) => one !== targets[0]), ...targets.slice(0, 1)];
    const { kind } = await admin.propose(
      wakeQueuedWorkflows,
      { targets },
      { actor: CLUSTER_ACTOR },
    );
    if (this.#state === 'stopped') return;
    this.#state = kind === 'done' ? 'idle' : 'soon';
    if (kind === 'done') this.#pollSoon();
    else this.#pollIn(POLL_MS_MAX);
  }
}
