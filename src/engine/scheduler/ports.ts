// What the scheduler needs from outside. It is kept small, because tests and the simulator implement it, too.

import type { Clock, Fatal, Random } from '../../base/ports.ts';
import type { AlertDesk } from '../alerts/index.ts';
import type { Command } from '../machine/index.ts';
import type { Patterns } from '../patterns/index.ts';
import type { IncompleteTransactionError } from '../state/index.ts';
import type { BranchCall, ParticipantCaller, Targets } from '../targets/index.ts';
import type { BranchResult, Transaction } from '../transaction/index.ts';
import type { CallEnd } from './branch-call.ts';

export interface DueEntry {
  readonly gid: string;
  readonly dueMs: number;
}

/** One page of an index; `next` continues it, undefined at its end. */
export interface Page<T> {
  readonly items: readonly T[];
  readonly next: string | undefined;
}

/**
 * Reads the applied state of this node. A read sees every entry that was applied before it was asked for. If
 * it is rejected, the state is damaged or the program is wrong, and the node stops. A transaction that lacks records
 * stops nothing.
 */
export interface TransactionSource {
  load(gid: string): Promise<Transaction | undefined>;
  /** Unfinished transactions with `fromMs ≤ due < toMs`, in order of due time. */
  due(
    range: { readonly fromMs: number; readonly toMs: number },
    after: string | undefined,
    limit: number,
  ): Promise<Page<DueEntry>>;
  /** Every unfinished transaction, earliest due first. */
  active(after: string | undefined, limit: number): Promise<Page<string>>;
  /** Finished transactions whose retention ended at or before `untilMs`. */
  expired(untilMs: number, limit: number): Promise<readonly string[]>;
}

export type ProposeOutcome =
  /** It will be applied at this index, or this node stops leading. */
  { readonly kind: 'appended'; readonly index: number } | { readonly kind: 'rejected' };

export interface Proposer {
  /** With the priority `progress`. `done` runs once, never synchronously. */
  propose(command: Command, done: (outcome: ProposeOutcome) => void): void;
}

/** A call that was sent, as an operator is told of it. */
export interface EndedCall {
  readonly call: BranchCall;
  readonly end: CallEnd;
  readonly attempt: number;
  /** Undefined: it is not tried again by itself. */
  readonly retryInMs: number | undefined;
}

export interface SchedulerPorts {
  /** True: expired transactions are left to the archive, which deletes them when it has them. */
  readonly hasArchive?: () => boolean;
  readonly clock: Clock;
  readonly random: Random;
  readonly source: TransactionSource;
  readonly proposer: Proposer;
  readonly caller: ParticipantCaller;
  readonly patterns: Patterns;
  /** The dispatch lease holds at this moment. */
  readonly lease: () => boolean;
  /** Cluster time, as the leader would stamp a command now. */
  readonly logTimeNowMs: () => number;
  /** How far that is ahead of the wall clocks. Absent: not at all. */
  readonly timeAheadMs?: () => number;
  /** What has expired by this time may be deleted. Absent: cluster time, which has never jumped. */
  readonly expiryHorizonMs?: () => Promise<number>;
  /** The result of a call that ended after this node stopped leading, for the new leader. */
  readonly forwardResult: (gid: string, result: BranchResult) => void;
  readonly targets: Targets;
  readonly alerts: AlertDesk | undefined;
  /** May add the context of a trace to a call. `callEnded` is told of the call that it returns. */
  readonly withContext?: ((call: BranchCall, transaction: Transaction) => BranchCall) | undefined;
  /** Told of every call that was sent, and when it is tried again. Must not throw. */
  readonly callEnded?: (ended: EndedCall) => void;
  /** Called when the work on a transaction has caused an error, and it is parked. Must not throw. */
  readonly drivingFailed?: (transaction: Transaction, error: Error) => void;
  /** Told of a transaction that lacks records, each time it is due. Must not throw. */
  readonly incomplete?: (error: IncompleteTransactionError) => void;
  /** Told when the gate of a target does not let a call start. Must not throw. */
  readonly heldBack?: ((gid: string, target: string) => void) | undefined;
  readonly fatal: Fatal;
}
