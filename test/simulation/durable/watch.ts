// The DURABLE invariant, checked on the committed changes and on the cluster's calls. Written from
// docs/workflow-protocol.md, without the code that it judges.

import type { AppliedEntry } from '../../../src/engine/commands/index.ts';
import type { BranchCall } from '../../../src/engine/targets/index.ts';
import type { Transaction } from '../../../src/engine/transaction/index.ts';
import { InvariantViolated } from '../violation.ts';

function demand(isTrue: boolean, message: string): void {
  if (!isTrue) throw new InvariantViolated('DURABLE', message);
}

function rowsOf({ definition, state }: Transaction) {
  return definition.branches.map((branch, row) => ({ ...branch, ...state.branches[row]! }));
}

export class DurableWatch {
  readonly #versions = new Map<string, { index: number; transaction: Transaction }[]>();
  readonly stats = { 'durable.takeovers': 0, 'durable.timers': 0, 'durable.callbacks': 0 };

  applied({ changes, index, timeMs }: AppliedEntry): void {
    for (const { gid, after } of changes) {
      if (after?.definition.branches[0]?.op !== 'resume') continue;
      const versions = this.#versions.get(gid) ?? [];
      const before = versions.at(-1)?.transaction;
      versions.push({ index, transaction: after });
      this.#versions.set(gid, versions);
      if (before !== undefined) this.#changed(before, after, timeMs);
    }
  }

  #changed(before: Transaction, after: Transaction, timeMs: number): void {
    const { gid, lease } = after.state;
    const held = before.state.lease;
    if (held !== undefined && held.untilMs > 0 && lease !== undefined && lease.run !== held.run) {
      this.stats['durable.takeovers']++;
      demand(
        timeMs >= held.untilMs,
        `the lease of ${gid} is taken ${held.untilMs - timeMs} ms early`,
      );
    }
    const rows = rowsOf(after);
    for (const [row, { branchId, isCommitted }] of rows.entries()) {
      if (isCommitted === before.state.branches[row]?.isCommitted) continue;
      demand(isCommitted === true, `${gid}/${branchId} is no longer committed`);
      demand(before.state.status === 'prepared', `${gid}/${branchId} is committed in a rollback`);
    }
    for (const { op, branchId, status } of rows.slice(before.state.branches.length)) {
      const step = rows.find(
        (row) => row.branchId === branchId && ['sleep', 'wait'].includes(row.op),
      );
      const isOver =
        step !== undefined && step.intervalMs > 0 && timeMs >= step.createTimeMs + step.intervalMs;
      if (op === 'action')
        demand(before.state.status === 'prepared', `${gid}/${branchId} begins in a rollback`);
      if (op !== 'result' || step === undefined || (step.op === 'wait' && status === 'succeed'))
        continue;
      this.stats['durable.timers']++;
      demand(isOver, `the timer ${gid}/${branchId} ends early`);
    }
  }

  /** Judged by what the caller has applied. */
  called({ gid, op, branchId }: BranchCall, appliedIndex: number, timeMs: number): void {
    const transaction = this.#versions
      .get(gid)
      ?.findLast(({ index }) => index <= appliedIndex)?.transaction;
    if (transaction === undefined) return;
    const rows = rowsOf(transaction);
    if (op === 'compensate') {
      const at = rows.findIndex((row) => row.op === op && row.branchId === branchId);
      const later = rows
        .slice(at + 1)
        .find(
          (row) =>
            ['compensate', 'rollback'].includes(row.op) &&
            row.isUndoRequired &&
            row.status !== 'succeed',
        );
      demand(later === undefined, `${gid}/${branchId} is compensated before ${later?.branchId}`);
      const leasedMs = (transaction.state.lease?.untilMs ?? 0) - timeMs;
      demand(
        leasedMs <= 0,
        `${gid}/${branchId} is compensated while a run has ${leasedMs} ms left`,
      );
      return;
    }
    this.stats['durable.callbacks']++;
    demand(this.#wasNeeded(gid, appliedIndex, timeMs), `${gid} is called back while it only waits`);
  }

  /** A call is written a moment after it was decided, so the version before counts too. */
  #wasNeeded(gid: string, appliedIndex: number, timeMs: number): boolean {
    const versions = this.#versions.get(gid)?.filter(({ index }) => index <= appliedIndex) ?? [];
    return versions.slice(-3).some(({ transaction }) => {
      const { status, lease } = transaction.state;
      const rows = rowsOf(transaction);
      const [callback, ...open] = rows.filter(
        (row) => row.status === 'prepared' && !['compensate', 'rollback'].includes(row.op),
      );
      if (status !== 'prepared' || lease?.untilMs !== 0 || callback?.unknownCount !== 0)
        return true;
      // A worker in a shutdown starts a workflow without its first step, and signals may come first.
      if (rows.every(({ op }) => op === 'resume' || op === 'signal')) return true;
      const isSignalled = (name: string) =>
        rows.some((row) => row.op === 'signal' && row.branchId === name);
      return open.some(
        (row) =>
          row.op === 'action' ||
          isSignalled(row.branchId) ||
          (row.intervalMs > 0 && row.createTimeMs + row.intervalMs <= timeMs),
      );
    });
  }
}
