// Checks jobs by the changes of transactions, and not by their own cursors: each transaction is touched once, none
// that came later, and none is forgotten.

import type { AppliedEntry } from '../../../../src/engine/commands/index.ts';
import type { TransactionState } from '../../../../src/engine/transaction/index.ts';
import type { Job } from '../../../../src/features/jobs/commands.ts';
import { InvariantViolated } from '../../violation.ts';

export class JobWatch {
  readonly stats: Record<string, number> = {};
  /** By job and gid: when the transaction was created. */
  readonly #touched = new Map<string, Map<string, number>>();
  readonly #lastSeq = new Map<string, number>();
  /** From when to when each saga went forward. */
  readonly #forward = new Map<string, { fromMs: number; toMs: number }>();

  applied({ timeMs, changes }: AppliedEntry): void {
    for (const { gid, before, after } of changes) {
      if (after === undefined) continue;
      const { state } = after;
      if (state.type === 'saga' && before !== state.status) {
        if (state.status === 'submitted')
          this.#forward.set(gid, { fromMs: timeMs, toMs: Number.POSITIVE_INFINITY });
        if (before === 'submitted') this.#forward.get(gid)!.toMs = timeMs;
      }
      this.#repaired(state);
    }
  }

  ended({ id, action, filter, status, stopped, done, startedMs, endedMs }: Job): void {
    const touched = this.#touched.get(id) ?? new Map<string, number>();
    demand(stopped?.by !== 'cluster', `${id} was given up: ${stopped?.reason}`);
    demand(done === touched.size, `${id} counts ${done}, and has touched ${touched.size}`);
    for (const [gid, createdMs] of touched)
      demand(createdMs < startedMs, `${id} touches ${gid}, which came after it`);
    if (action !== 'abort' || status !== 'done' || Object.keys(filter).length > 0) return;
    for (const [gid, { fromMs, toMs }] of this.#forward) {
      demand(fromMs >= Math.floor(startedMs) || toMs <= endedMs!, `${id} has forgotten ${gid}`);
    }
  }

  #repaired({ gid, repairs, createTimeMs }: TransactionState): void {
    const repair = repairs?.at(-1);
    if (repair === undefined || repair.seq === this.#lastSeq.get(gid)) return;
    const { seq, action, jobId } = repair;
    this.#lastSeq.set(gid, seq);
    this.#count(jobId === undefined ? action : `job.${action}`);
    if (jobId === undefined) return;
    const touched = this.#touched.get(jobId) ?? new Map<string, number>();
    demand(!touched.has(gid), `${jobId} touches ${gid} a second time`);
    this.#touched.set(jobId, touched.set(gid, createTimeMs));
  }

  #count(what: string): void {
    this.stats[what] = (this.stats[what] ?? 0) + 1;
  }
}

function demand(condition: boolean, message: string): void {
  if (!condition) throw new InvariantViolated('JOB', message);
}
