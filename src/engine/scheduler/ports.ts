// What the scheduler needs from outside. It is kept small, because tests and the simulator
// implement it, too.

import type { Clock, Fatal, Random } from '../../base/ports.ts';
import type { ClockSkew } from '../../raft/index.ts';
import type { AlertManager } from '../alerts/index.ts';
import type { Command } from '../commands/index.ts';
import type { Patterns } from '../patterns/index.ts';
import type { IncompleteTransactionError, RuleIndex } from '../state/index.ts';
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
 * Reads the applied state of this node. A read sees every entry that was applied before it began. A
 * rejected read means damaged state or a bug, and stops the node. The exception is an
 * IncompleteTransactionError: some stored records of one transaction are missing.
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
  /** Proposes as running work, which is shed last under load. `done` runs once, asynchronously. */
  propose(command: Command, done: (outcome: ProposeOutcome) => void): void;
}

export interface SchedulerDeps {
  readonly clock: Clock;
  /** Times the polls of workers, if `clock` can jump ahead of the workers' clocks. */
  readonly workerClock?: Clock | undefined;
  readonly random: Random;
  readonly source: TransactionSource;
  readonly proposer: Proposer;
  readonly caller: ParticipantCaller;
  readonly patterns: Patterns;
  /** Whether this leader may call services now: a quorum has recently confirmed its leadership. */
  readonly lease: () => boolean;
  /** Cluster time: the timestamp that the leader would give a log entry now. */
  readonly logTimeNowMs: () => number;
  /** How far cluster time is ahead of wall-clock time. The default is zero. */
  readonly aheadOfWallMs?: () => number;
  /** What this leader knows of the nodes' wall clocks. By default they agree with cluster time. */
  readonly clockSkew?: () => ClockSkew | undefined;
  /** Until when cluster time was ahead of wall-clock time, according to the log. */
  readonly recordedAheadOfWallUntilMs?: () => number;
  /** Sends the new leader the result of a call that ended after this node stopped leading. */
  readonly forwardResult: (gid: string, result: BranchResult) => void;
  readonly targets: Targets;
  /** The pause rules of the applied state. Undefined: there are none. */
  readonly pauseRules?: () => RuleIndex | undefined;
  readonly alerts: AlertManager | undefined;
  /**
   * Processing a transaction threw an error, so it is parked (docs/reference/glossary.md). Must not throw.
   */
  readonly drivingFailed?: (transaction: Transaction, error: Error) => void;
  /** Called each time that a transaction with missing records is due. Must not throw. */
  readonly incomplete?: (error: IncompleteTransactionError) => void;
  readonly observer?: Required<TransactionObserver>;
  readonly fatal: Fatal;
}
