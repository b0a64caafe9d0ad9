// Counts unfinished transactions per target service on the leader, so that a dead service cannot
// fill the disks. A transaction is counted only when it starts to wait, so quick ones cost nothing.
// A new leader's count is complete once it has read the unfinished transactions that it took over.

import { calledTargetOf, lastAttempt, type Transaction } from '../transaction/index.ts';

export interface BacklogConfig {
  /** At this many unfinished transactions, or bytes of them, a target is full: it gets no more. */
  readonly unfinishedMax: number;
  readonly unfinishedBytesMax: number;
}

interface TargetUsage {
  readonly target: string;
  count: number;
  bytes: number;
}

/** One transaction counts against at most this many targets. */
const TARGETS_PER_TRANSACTION_MAX = 4;
/**
 * Bounds memory: only enough transactions to fill this many targets are tracked. Beyond that, the
 * only limit is the check for low disk space.
 */
const FULL_TARGETS_MAX = 4;

/** Counts the unfinished transactions that wait for each target service, to cap them. */
export class TargetBacklog {
  readonly #config: BacklogConfig;
  readonly #usages = new Map<string, TargetUsage>();
  readonly #byGid = new Map<
    string,
    { readonly usages: readonly TargetUsage[]; readonly bytes: number }
  >();
  /**
   * The full targets. The set is replaced, never mutated, because a log entry keeps a reference to
   * the one that it was executed with.
   */
  #full: ReadonlySet<string> | undefined;
  #appliedLimits = '';

  constructor(config: BacklogConfig) {
    this.#config = config;
  }

  /** Returns undefined if no target is full. */
  fullTargets(): ReadonlySet<string> | undefined {
    if (this.#usages.size === 0) return undefined;
    // The limits can be changed at runtime, so re-evaluate all targets when they differ.
    const limits = `${this.#config.unfinishedMax} ${this.#config.unfinishedBytesMax}`;
    if (limits !== this.#appliedLimits)
      for (const usage of this.#usages.values()) this.#updateFull(usage);
    this.#appliedLimits = limits;
    return this.#full;
  }

  /**
   * Counts a transaction that starts to wait. `dueRows` lists its branch rows (docs/reference/glossary.md)
   * that are due, but could not be called.
   */
  track({ definition, state }: Transaction, dueRows: readonly number[]): void {
    const { gid } = definition;
    this.forget(gid);
    const targets = new Set<string>();
    for (const [row, progress] of state.branches.entries()) {
      if (targets.size === TARGETS_PER_TRANSACTION_MAX) break;
      // `resume` is a typed workflow's callback, whose `attemptCount` includes successful calls.
      const hasFailed =
        definition.branches[row]?.op === 'resume'
          ? lastAttempt(progress) !== undefined
          : progress.attemptCount > 0;
      const isWaiting = progress.status === 'prepared' && (hasFailed || row === dueRows[0]);
      if (isWaiting)
        targets.add(calledTargetOf(definition.protocol, definition.branches[row]?.url ?? ''));
    }
    targets.delete('');
    if (targets.size === 0) return;
    if (this.#byGid.size >= FULL_TARGETS_MAX * this.#config.unfinishedMax) return;
    let bytes = definition.customData.length;
    for (const { length } of definition.payloads) bytes += length;
    const usages = [...targets].map((target) => this.#usageOf(target));
    this.#byGid.set(gid, { usages, bytes });
    for (const usage of usages) this.#add(usage, 1, bytes);
  }

  forget(gid: string): void {
    const counted = this.#byGid.size === 0 ? undefined : this.#byGid.get(gid);
    if (counted === undefined) return;
    this.#byGid.delete(gid);
    for (const usage of counted.usages) this.#add(usage, -1, -counted.bytes);
  }

  clear(): void {
    this.#usages.clear();
    this.#byGid.clear();
    this.#full = undefined;
  }

  #usageOf(target: string): TargetUsage {
    const usage = this.#usages.get(target) ?? { target, count: 0, bytes: 0 };
    this.#usages.set(target, usage);
    return usage;
  }

  #add(usage: TargetUsage, count: number, bytes: number): void {
    usage.count += count;
    usage.bytes += bytes;
    if (usage.count === 0) this.#usages.delete(usage.target);
    this.#updateFull(usage);
  }

  #updateFull({ target, count, bytes }: TargetUsage): void {
    const isFull = count >= this.#config.unfinishedMax || bytes >= this.#config.unfinishedBytesMax;
    if (isFull === (this.#full?.has(target) ?? false)) return;
    const full = new Set(this.#full);
    if (isFull) full.add(target);
    else full.delete(target);
    this.#full = full.size === 0 ? undefined : full;
  }
}
