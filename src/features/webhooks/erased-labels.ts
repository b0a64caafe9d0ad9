// Deletes the labels of erased transactions from the events that are not delivered yet, and from
// dead letters. The events themselves stay, because they report the outcome.

import { asError } from '../../base/errors.ts';
import type { Cancel } from '../../base/ports.ts';
import { adminCommand } from '../../engine/admin/index.ts';
import { type AdminOutcome, CLUSTER_ACTOR } from '../../engine/commands/index.ts';
import type { AdminContext } from '../../engine/execution/index.ts';
import type { Leader, RunningTask } from '../../engine/replica/index.ts';
import { ERASURES, hasErasures, isErasedGid } from '../../engine/state/index.ts';
import { Outbox, WEBHOOKS } from './outbox.ts';

interface Events {
  readonly id: string;
  readonly queue: number;
  readonly numbers: readonly number[];
}

const PAGE_EVENTS = 200;
const PAGE_PAUSE_MS = 20;
const AFTER_ERASURE_MS = 1_000;
/** An event that moves between queues can escape a scan, so scans are repeated. */
const REPEAT_MS = 3_600_000;

export const dropEventLabels = adminCommand({
  name: 'dropEventLabels',
  needs: 'cluster:admin',
  run({ state }: AdminContext, { id, queue, numbers }: Events): AdminOutcome<null> {
    const outbox = new Outbox(state, id);
    for (const number of numbers) outbox.dropLabels(queue, number);
    return { kind: 'done', result: null };
  },
});

export class ErasedLabelsTask implements RunningTask {
  readonly #leader: Leader;
  #cancel: Cancel | undefined;
  #scan: Iterator<Events, void> | undefined;
  /** Something was erased since the running scan began. */
  #isStale = false;
  #isStopped = false;

  constructor(leader: Leader) {
    this.#leader = leader;
    leader.watch(ERASURES, () => {
      if (this.#isStale || !hasErasures(leader.admin.state)) return;
      this.#isStale = true;
      if (this.#scan === undefined) this.#schedule(AFTER_ERASURE_MS);
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  #schedule(delayMs: number): void {
    this.#cancel?.();
    if (this.#isStopped) return;
    this.#cancel = this.#leader.clock.after(delayMs, () => {
      this.#step().catch((error: unknown) => {
        if (!this.#isStopped) this.#leader.fatal(asError(error), { component: 'webhooks' });
      });
    });
  }

  async #step(): Promise<void> {
    if (this.#scan === undefined) this.#isStale = false;
    this.#scan ??= this.#pages();
    const { done, value } = this.#scan.next();
    if (done === true) {
      this.#scan = undefined;
      this.#schedule(this.#isStale ? AFTER_ERASURE_MS : REPEAT_MS);
      return;
    }
    if (value.numbers.length > 0) {
      const requester = { actor: CLUSTER_ACTOR };
      await this.#leader.admin.propose(dropEventLabels, value, requester);
      this.#isStale = true;
    }
    this.#schedule(PAGE_PAUSE_MS);
  }

  *#pages(): Generator<Events, void> {
    const { admin } = this.#leader;
    for (const { id } of WEBHOOKS.all(admin.state)) {
      const outbox = (): Outbox => new Outbox(admin.state, id);
      for (let queue = 0; queue < outbox().queueCount; queue += 1) {
        const { first, last } = outbox().bounds(queue);
        for (let from = first; from <= last; ) {
          const { entries, next } = outbox().page(queue, from, PAGE_EVENTS, PAGE_EVENTS);
          const erased = entries.filter(
            ({ event }) => event.labels !== undefined && isErasedGid(admin.state, event.gid),
          );
          yield { id, queue, numbers: erased.map(({ number }) => number) };
          from = Math.max(next, from + 1);
        }
      }
    }
  }
}
