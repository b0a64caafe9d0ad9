// Tracks the work in progress on a node, so that time skipping (for tests) waits for it.

import type { AppliedEntry } from '../../../engine/commands/index.ts';
import { hasWorkForWorkers } from '../../../engine/queues/index.ts';
import type { LocalReplica } from '../../../engine/replica/index.ts';
import type { EndedCall, TransactionObserver } from '../../../engine/scheduler/index.ts';
import type { BranchCall } from '../../../engine/targets/index.ts';
import { isFinal } from '../../../engine/transaction/index.ts';

/** Tracks the calls and workers' leases in progress, which a time skip must wait for. */
export class Activity implements TransactionObserver {
  /** Counts the changes of transactions. */
  changeCount = 0;
  /** When each worker's lease on a workflow ends, by gid. */
  readonly #leases = new Map<string, number>();
  readonly #calls = new Set<BranchCall>();

  applied({ changes }: AppliedEntry): void {
    this.changeCount += changes.length;
    for (const { gid, after } of changes) {
      const isOver = after === undefined || isFinal(after.state.status);
      const untilMs = isOver ? 0 : (after.state.lease?.untilMs ?? 0);
      if (untilMs === 0) this.#leases.delete(gid);
      else this.#leases.set(gid, untilMs);
    }
  }

  callBegan(call: BranchCall): void {
    this.#calls.add(call);
  }

  callNotSent(call: BranchCall): void {
    this.#calls.delete(call);
  }

  callEnded({ call }: EndedCall): void {
    this.#calls.delete(call);
  }

  /**
   * Describes one thing that is still in progress. Undefined if everything waits for a later time
   * or for a request.
   */
  pendingWork({ raft, scheduler, coordinator, tasks }: LocalReplica): string | undefined {
    const nowMs = raft.logTimeNowMs();
    for (const [gid, untilMs] of this.#leases)
      if (untilMs > nowMs) return `a worker is running the workflow ${gid}`;
    const stats = scheduler.stats();
    if (stats.inflightCallCount > 0) {
      const [call] = this.#calls;
      return call === undefined
        ? 'a call has not ended'
        : `the call of ${call.gid} (branch ${call.branchId}, op ${call.op}) has not ended`;
    }
    if (hasWorkForWorkers(scheduler.dispatcher)) return 'a queue has work for its worker';
    const { queues, appliedIndex, lastIndex } = raft.status();
    const requestCount = coordinator.counts().operations + queues.reads;
    if (requestCount + queues.admission.commands + queues.progress.commands > 0)
      return 'requests are in progress';
    if (appliedIndex < lastIndex) return 'the log is being written';
    const drivenCount =
      stats.runningCount + stats.loadingCount + stats.readyCount + stats.resumingCount;
    const isDue = Math.min(scheduler.nextWakeMs ?? nowMs, tasks.nextWakeMs) <= nowMs;
    return drivenCount > 0 || isDue ? 'transactions are due' : undefined;
  }
}
