// A database's role in XA: prepare now, and commit or roll back on the coordinator's call, possibly
// in another process.
//
// Source: docs/internals/protocol.md §10.1.

import { XaOutcomeError } from '../core/errors.ts';

export interface XaBranchId {
  readonly transactionType: string;
  readonly gid: string;
  readonly branchId: string;
}

export interface XaResource<Connection> {
  /**
   * Runs `business` in a transaction and prepares it. `business` registers the branch last, so the
   * coordinator knows of everything that is prepared.
   */
  prepare<T>(branch: XaBranchId, business: (connection: Connection) => Promise<T>): Promise<T>;
  /**
   * Idempotent. Throws an XaOutcomeError if the branch has finished the other way, or was lost
   * before its commit.
   */
  finish(branch: XaBranchId, decision: 'commit' | 'rollback'): Promise<void>;
}

export interface XaOptions<Pool> {
  readonly table?: string;
  /** For commits and rollbacks, if `pool` is a wrapper or leads to a pooler. */
  readonly secondPhasePool?: Pool;
}

/** The same xid as in dtm's clients, so that any of them can finish what another has prepared. */
export function xidOf({ gid, branchId }: XaBranchId): string {
  return `${gid}-${branchId}`;
}

/**
 * Checks that a branch has ended as `decision` says. The database's "unknown xid" error does not
 * tell: it can mean committed, rolled back manually, lost in a failover, or never prepared. The
 * branch's row in the barrier table does, because it commits with the branch. `reason` is that
 * row's column, if the row exists: `action` means that the branch committed.
 */
export function checkOutcome(
  branch: XaBranchId,
  decision: 'commit' | 'rollback',
  reason: unknown,
): void {
  if ((reason === 'action') === (decision === 'commit')) return;
  const found =
    decision === 'commit'
      ? 'is neither prepared nor committed in the database: its changes are lost'
      : 'was committed in the database';
  throw new XaOutcomeError(`no ${decision} is possible: the XA branch ${xidOf(branch)} ${found}`);
}
