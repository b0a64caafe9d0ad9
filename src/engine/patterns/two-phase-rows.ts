// The differences between TCC and XA, the call order of their branch rows (docs/reference/glossary.md), and
// the timeout of a prepared transaction.

import {
  type BranchOp,
  type Transaction,
  type TransactionDefinition,
  type TransactionType,
  timeoutReason,
} from '../transaction/index.ts';

/** A branch's two rows are registered together, `backward` first (docs/internals/protocol.md §5.2). */
export interface TwoPhase {
  readonly type: TransactionType;
  readonly forward: BranchOp;
  readonly backward: BranchOp;
  /** Whether the branch registered last is called first. */
  readonly newestFirst: boolean;
  /** Whether a call sends the registered payload. XA calls have no body (docs/internals/protocol.md §4.6). */
  readonly sendsPayload: boolean;
}

/** A nested branch is registered after its parent, so the innermost is undone first. */
export const TCC: TwoPhase = {
  type: 'tcc',
  forward: 'confirm',
  backward: 'cancel',
  newestFirst: true,
  sendsPayload: true,
};
export const XA: TwoPhase = {
  type: 'xa',
  forward: 'commit',
  backward: 'rollback',
  newestFirst: false,
  sendsPayload: false,
};

/** Undefined: not a type that is decided in two phases. */
export function twoPhaseOf(type: TransactionType): TwoPhase | undefined {
  switch (type) {
    case 'tcc':
      return TCC;
    case 'xa':
      return XA;
    case 'saga':
    case 'msg':
    case 'workflow':
      return undefined;
  }
}

/** Positions of the rows of `op`, in the order of their calls. */
export function rowsInOrder(
  phases: TwoPhase,
  definition: TransactionDefinition,
  op: BranchOp,
): readonly number[] {
  const rows: number[] = [];
  const { branches } = definition;
  for (let row = 0; row < branches.length; row += 1) if (branches[row]?.op === op) rows.push(row);
  return phases.newestFirst ? rows.reverse() : rows;
}

/** When a prepared transaction times out, and the reason of that rollback. */
export function timeoutOf({ definition, state }: Transaction): {
  readonly atMs: number;
  readonly reason: string;
} {
  const { timeoutMs } = definition;
  if (timeoutMs === undefined) throw new Error(`${definition.gid} has no timeout`);
  return { atMs: state.createTimeMs + timeoutMs, reason: timeoutReason(timeoutMs) };
}
