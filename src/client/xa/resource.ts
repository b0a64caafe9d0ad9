// The part of a database in an XA transaction: prepare now, commit or roll back when the coordinator
// says so, possibly on another machine.
//
// Source: docs/protocol.md §10.1.

import { XaOutcomeError } from '../errors.ts';

export interface XaBranchId {
  readonly transactionType: string;
  readonly gid: string;
  readonly branchId: string;
}

export interface XaResource<Connection> {
  /**
   * Runs `business` in a transaction and prepares it. `business` registers the branch as its last act:
   * what is prepared is then known to the coordinator, and what fails before is not.
   */
  prepare<T>(branch: XaBranchId, business: (connection: Connection) => Promise<T>): Promise<T>;
  /** Succeeds as well when it was done before. An XaOutcomeError: the branch has ended in the other way. */
  finish(branch: XaBranchId, decision: 'commit' | 'rollback'): Promise<void>;
}

/** As dtm's clients name it: any of them can end what another has prepared. */
export function xidOf({ gid, branchId }: XaBranchId): string {
  return `${gid}-${branchId}`;
}

/**
 * A database says "unknown xid" of a branch that was committed, rolled back by hand, lost in a failover or never
 * prepared. The barrier row tells: it commits with the branch. `reason`: that of the row, if there is one.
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
