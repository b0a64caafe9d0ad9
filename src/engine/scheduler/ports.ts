// What the scheduler needs from outside. It is kept small, because tests and the simulator
// implement it, too.

import type { Clock, Fatal, Random } from '../../base/ports.ts';
import type { ClockEvidence } from '../../raft/index.ts';
import type { AlertManager } from '../alerts/index.ts';
import type { Command } from '../commands/index.ts';
import type { Patterns } from '../patterns/index.ts';
import type { IncompleteTransactionError } from '../state/index.ts';
import type { ParticipantCaller, Targets } from '../targets/index.ts';
import type { BranchResult, Transaction } from '../transaction/index.ts';
import type { TransactionObserver } from './observer.ts';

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
 * Reads the applied state of this node. A read sees every entry that was applied before it was
 * asked for. If it is rejected, the state is damaged or there is a bug, and the node stops. A
 * transaction that lacks records stops nothing.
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
  /** The command will be applied at this index, unless this node stops leading. */
  { readonly kind: 'appended'; readonly index: number } | { readonly kind: 'rejected' };

export interface Proposer {
  /** Proposes with the priority `progress`. `done` runs once, never synchronously. */
  propose(command: Command, done: (outcome: ProposeOutcome) => void): void;
}

export interface SchedulerDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly source: TransactionSource;
  readonly proposer: Proposer;
  readonly caller: ParticipantCaller;
  readonly patterns: Patterns;
  /** Whether the dispatch lease holds at this moment. */
  readonly lease: () => boolean;
  /** Cluster time, as the leader would stamp a command now. */
  readonly logTimeNowMs: () => number;
  /** How far cluster time is ahead of the wall clocks. The default is zero. */
  readonly timeAheadMs?: () => number;
  /** What this leader has seen of the wall clocks. By default they agree with cluster time. */
  readonly clockEvidence?: () => ClockEvidence | undefined;
  /** Until when cluster time was ahead of the wall clocks, according to the log. */
  readonly recordedAheadUntilMs?: () => number;
  /** Sends the new leader the result of a call that ended after this node stopped leading. */
  readonly forwardResult: (gid: string, result: BranchResult) => void;
  readonly targets: Targets;
  readonly alerts: AlertManager | undefined;
  /** Driving a transaction threw, and it is parked. Must not throw. */
  readonly drivingFailed?: (transaction: Transaction, error: Error) => void;
  /** Called each time that a transaction which lacks records is due. Must not throw. */
  readonly incomplete?: (error: IncompleteTransactionError) => void;
  readonly observer?: Required<TransactionObserver>;
  readonly fatal: Fatal;
}
