// The leader's work on jobs: it searches for the next transactions, has them changed, and pauses to keep the rate.
//
// It remembers nothing but reads the cursor from the state for each step, so a new leader simply goes on. That no
// transaction is touched twice does not depend on it (features/jobs/commands.ts J2). A quarantine does not hold it back.

import { asError } from '../../base/errors.ts';
import type { Cancel, Clock, Fatal, Logger } from '../../base/ports.ts';
import { CLUSTER_ACTOR } from '../../engine/machine/index.ts';
import type { Directives } from '../../engine/operations/index.ts';
import { searchTransactions } from '../../engine/queries/index.ts';
import type { StateReader } from '../../engine/state/index.ts';
import { StoreError } from '../../engine/store/index.ts';
import { RUNNING_JOBS, scopeOf } from './commands.ts';

interface JobRunnerDeps {
  readonly directives: Pick<Directives, 'give' | 'watch' | 'state' | 'areKnown'>;
  readonly reader: () => StateReader;
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>;
  readonly nowMs: () => number;
  readonly fatal: Fatal;
  readonly logger: Logger;
}

const STEPS_PER_SECOND = 10;
const STEP_LENGTH_MAX = 100;
const AFTER_REFUSAL_MS = 500;
/** A search that has run for this long leaves as much time to others. */
const TURN_MS = 4;

interface Work {
  readonly id: string;
  cancel?: Cancel;
}

export class JobRunner {
  readonly #deps: JobRunnerDeps;
  readonly #works = new Map<string, Work>();
  #isLeading = false;
  #isClosed = false;

  constructor(deps: JobRunnerDeps) {
    this.#deps = deps;
    deps.directives.watch(RUNNING_JOBS, () => this.#takeUp());
  }

  /** The first entry of this node's own term has been applied. */
  lead(): void {
    this.#isLeading = !this.#isClosed;
    this.#takeUp();
  }

  stopLeading(): void {
    this.#isLeading = false;
    for (const { cancel } of this.#works.values()) cancel?.();
    this.#works.clear();
  }

  close(): void {
    this.#isClosed = true;
    this.stopLeading();
  }

  #takeUp(): void {
    const { directives } = this.#deps;
    if (!this.#isLeading || !directives.areKnown) return;
    for (const id of RUNNING_JOBS.names(directives.state)) {
      if (this.#works.has(id)) continue;
      const work = { id };
      this.#works.set(id, work);
      this.#plan(work, 0);
    }
  }

  #isCurrent(work: Work): boolean {
    return this.#works.get(work.id) === work;
  }

  #plan(work: Work, delayMs: number): void {
    if (!this.#isCurrent(work)) return;
    work.cancel = this.#deps.clock.after(delayMs, () => {
      this.#step(work).catch((error: unknown) => {
        if (!this.#isCurrent(work)) return;
        this.#deps.fatal(asError(error), {
          component: 'jobs',
        });
      });
    });
  }

  async #step(work: Work): Promise<void> {
    const { directives, reader, clock, nowMs } = this.#deps;
    const job = RUNNING_JOBS.get(directives.state, work.id);
    if (job === undefined) {
      this.#works.delete(work.id);
      return;
    }
    const { id, index, cursor, ratePerSecond } = job;
    const beganMs = clock.monotonicMs();
    const limit = Math.min(Math.ceil(ratePerSecond / STEPS_PER_SECOND), STEP_LENGTH_MAX);
    const search = { filter: scopeOf(job), cursor, limit, nowMs: nowMs(), breathe: this.#turns() };
    const page = await searchTransactions(reader, search).catch((error: unknown) => {
      // Any other error would also end each next leader.
      if (error instanceof StoreError) throw error;
      this.#deps.logger.error(
        { id, error },
        'the search of a job has failed, so the job is stopped',
      );
      return undefined;
    });
    if (!this.#isCurrent(work)) return;
    const actor = CLUSTER_ACTOR;
    const gids = page?.transactions.map(({ state }) => state.gid) ?? [];
    const given =
      page &&
      (await directives.give(
        'advanceJob',
        { id, index, from: cursor, gids, to: page.cursor ?? null },
        { actor },
      ));
    this.#deps.logger.debug(
      { id, count: gids.length, outcome: given?.kind },
      'a job has made a step',
    );
    if (given?.kind === 'done') {
      const nextMs = beganMs + (1000 * given.answer) / ratePerSecond;
      this.#plan(work, Math.max(0, nextMs - clock.monotonicMs()));
      return;
    }
    if (given === undefined || given.code === 'INTERNAL') {
      await directives.give(
        'stopJob',
        { id },
        { actor, reason: 'the program failed on one of the next transactions' },
      );
    }
    this.#plan(work, AFTER_REFUSAL_MS);
  }

  #turns(): () => Promise<void> {
    const { clock } = this.#deps;
    let sinceMs = clock.monotonicMs();
    return async () => {
      if (clock.monotonicMs() - sinceMs < TURN_MS) return;
      await new Promise<void>((goOn) => clock.after(TURN_MS, goOn));
      sinceMs = clock.monotonicMs();
    };
  }
}
