// The background work on the history (docs/reference/glossary.md). It first repairs damaged files, then
// alternates between merging files and filling the Bloom filter of their gids. One job runs at a
// time, so that no record is copied twice.

import { backoffMs } from '../../base/backoff.ts';
import { messageOf } from '../../base/errors.ts';
import type { Cancel, Clock, Fatal, Logger } from '../../base/ports.ts';
import { assertThat, InvariantViolation } from '../../raft/index.ts';
import type { DamagedFile } from './damage.ts';
import { HistoryDamage } from './errors.ts';
import type { History } from './history.ts';
import type { HistoryFile } from './history-file.ts';
import { historyPath } from './history-file.ts';
import { mergeInto, transactionCountOf } from './merge.ts';
import type { Merger } from './merge-job.ts';
import { chooseMerge, staggered } from './merge-policy.ts';
import { type RepairDeps, repairFile } from './repair.ts';
import type { ErasedRecords } from './vacuum-filter.ts';

export interface CompactorDeps extends Omit<RepairDeps, 'fetch' | 'pause'> {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  readonly fatal: Fatal;
  /** Absent: merges run on this thread. */
  readonly merger?: Merger | undefined;
  /** This node's place among the voters, from 0. */
  rank(): number;
  spaceLow(): boolean;
  /** Called at the start of each attempt to repair the file. */
  fetcherFor(damaged: DamagedFile): RepairDeps['fetch'];
}

const MERGE_RETRY_MS = 10_000;
/** A merge below both sizes takes a few milliseconds, and is not worth the memory of a thread. */
const SMALL_MERGE = { transactions: 256, bytes: 256 * 1024 };
const REPAIR_RETRY_MS_MIN = 100;
const REPAIR_RETRY_MS_MAX = 5_000;
/** Failing repairs take at most a tenth of the time, but are retried at least every minute. */
const REPAIR_PAUSE_FACTOR = 10;
const REPAIR_PAUSE_MS_MAX = 60_000;

const ignore = (): undefined => undefined;

export class Compactor {
  readonly #history: History;
  readonly #deps: CompactorDeps;
  #running: Promise<void> | undefined;
  #isWokenAgain = false;
  #nextMergeAtMs = Number.NEGATIVE_INFINITY;
  #failedRepairCount = 0;
  /** Set during the backoff before the next repair. */
  #cancelRetry: Cancel | undefined;
  #abortFetch: (() => void) | undefined;
  #isStopped = false;

  constructor(history: History, deps: CompactorDeps) {
    this.#history = history;
    this.#deps = deps;
  }

  /** To be called at the start, and whenever files were added or found damaged. */
  wake(): void {
    const { files, damaged } = this.#history;
    if (this.#isStopped || files.length + damaged.length === 0) return;
    this.#isWokenAgain = this.#running !== undefined;
    this.#running ??= this.#run().finally(() => {
      this.#running = undefined;
      if (this.#isWokenAgain) this.wake();
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelRetry?.();
    this.#abortFetch?.();
    this.#deps.merger?.cancel();
    await this.#running;
  }

  /**
   * Rewrites the file without its erased and expired records, between two merges. Resolves to
   * false if that is not possible now. @throws {HistoryDamage}, and what writing throws
   */
  async rewrite(file: HistoryFile, erased: ErasedRecords): Promise<boolean> {
    while (this.#running !== undefined) await this.#running;
    if (this.#isStopped) return false;
    const job = this.#rewrite(file, erased);
    this.#running = job.then(ignore, ignore).finally(() => {
      this.#running = undefined;
      this.wake();
    });
    return job;
  }

  async #rewrite(file: HistoryFile, erased: ErasedRecords): Promise<boolean> {
    const { folder } = this.#history;
    const freeBytes = await folder.files.freeBytes(folder.directory);
    if (this.#deps.spaceLow() || freeBytes < 2 * file.entry.bytes) return false;
    // A merge may have replaced it. The caller then finds its records in another file.
    if (this.#history.healthyFiles.includes(file)) await this.#replace([file], erased);
    return true;
  }

  async #run(): Promise<void> {
    do {
      if (this.#history.damaged.length > 0 && this.#cancelRetry === undefined)
        await this.#repairAll();
    } while (!this.#isStopped && (await this.#tryMerge()));
  }

  async #repairAll(): Promise<void> {
    const { clock } = this.#deps;
    const startedMs = clock.monotonicMs();
    for (const damaged of this.#history.damaged) await this.#tryRepair(damaged);
    if (this.#history.damaged.length === 0) this.#failedRepairCount = 0;
    if (this.#history.damaged.length === 0 || this.#isStopped) return;
    const pauseMs = REPAIR_PAUSE_FACTOR * (clock.monotonicMs() - startedMs);
    const delayMs = Math.max(
      backoffMs(this.#failedRepairCount, REPAIR_RETRY_MS_MIN, REPAIR_RETRY_MS_MAX),
      Math.min(pauseMs, REPAIR_PAUSE_MS_MAX),
    );
    this.#failedRepairCount += 1;
    this.#cancelRetry = clock.after(delayMs, () => {
      this.#cancelRetry = undefined;
      this.wake();
    });
  }

  async #tryRepair(damaged: DamagedFile): Promise<void> {
    const deps = this.#deps;
    const history = this.#history;
    const file = historyPath(history.folder.directory, damaged.entry.number);
    try {
      await this.#yieldToEventLoop();
      // The file may have expired meanwhile.
      if (deps.spaceLow() || !history.damaged.includes(damaged)) return;
      const fetch = deps.fetcherFor(damaged);
      const isRepaired = await repairFile(history, damaged, {
        ...deps,
        fetch: (range) => this.#unlessStopped(fetch(range)),
        pause: () => this.#yieldToEventLoop(),
      });
      if (!isRepaired) return;
      deps.logger.info({ file }, 'a history file was repaired');
      await deps.flush();
    } catch (error) {
      if (error instanceof InvariantViolation) this.#fail(error);
      if (!this.#isStopped)
        deps.logger.warn({ file, error: messageOf(error) }, 'a history file was not repaired');
    }
  }

  /** Extends the gid filter and merges once. Returns false if neither can make progress now. */
  async #tryMerge(): Promise<boolean> {
    const { clock, logger } = this.#deps;
    if (clock.monotonicMs() < this.#nextMergeAtMs) return false;
    const { damaged } = this.#history;
    try {
      await this.#history.folder.deleteOrphans();
      const isExtended = await this.#history.extendGidFilter(() => this.#isStopped);
      return (await this.#merge()) || isExtended;
    } catch (error) {
      if (error instanceof InvariantViolation) this.#fail(error);
      // An input has just been marked as damaged. It is not chosen again, so merging can continue.
      if (error instanceof HistoryDamage && this.#history.damaged !== damaged) return true;
      this.#nextMergeAtMs = clock.monotonicMs() + MERGE_RETRY_MS;
      if (!this.#isStopped)
        logger.warn({ error: messageOf(error) }, 'history files could not be merged');
      return false;
    }
  }

  async #merge(): Promise<boolean> {
    const history = this.#history;
    const { folder } = history;
    const config = staggered(folder.config, this.#deps.rank());
    const choose = (bytesMax?: number) =>
      chooseMerge(history.healthyFiles, this.#deps.nowMs(), config, bytesMax);
    if (choose().length === 0 || this.#deps.spaceLow()) return false;
    const inputs = choose((await folder.files.freeBytes(folder.directory)) / 2);
    if (inputs.length === 0) return false;
    await this.#replace(inputs, undefined);
    return true;
  }

  async #replace(inputs: readonly HistoryFile[], erased: ErasedRecords | undefined): Promise<void> {
    const history = this.#history;
    const { folder } = history;
    const { watermarkMs, ...view } = history.view(inputs);
    try {
      const output = await this.#writeMerged(inputs, watermarkMs, erased);
      // Compare with each input, not with their sum: inputs may share records after a repair. An
      // input with records that expire by `watermarkMs` is exempt, because the merge drops those.
      const isFullyMerged = ({ index }: HistoryFile): boolean =>
        index.firstExpiryMs <= watermarkMs ||
        index.transactionCount <= output.index.transactionCount + (erased?.size ?? 0);
      assertThat(inputs.every(isFullyMerged), 'a merge keeps every unexpired transaction');
      await folder.sync().catch(async (error: unknown) => {
        await output.release();
        await folder.remove(output.path);
        throw error;
      });
      history.replace(inputs, output);
    } finally {
      await view.close();
    }
  }

  /**
   * Whatever the merger fails at is repeated here. So only this thread decides whether an input is
   * damaged, and a merger that is starved of CPU does not let files pile up.
   */
  async #writeMerged(
    inputs: readonly HistoryFile[],
    watermarkMs: number,
    erased: ErasedRecords | undefined,
  ): Promise<HistoryFile> {
    const { merger } = this.#deps;
    const { folder } = this.#history;
    const { directory, config } = folder;
    const count = transactionCountOf(inputs);
    const entries = inputs.map(({ entry }) => entry);
    const bytes = entries.reduce((sum, entry) => sum + entry.bytes, 0);
    const isSmall = count < SMALL_MERGE.transactions && bytes < SMALL_MERGE.bytes;
    if (!isSmall && merger?.isAvailable === true) {
      const job = { directory, inputs: entries, watermarkMs, erased, config };
      const output = await folder.writeElsewhere(async (outputNumber) =>
        this.#isStopped ? undefined : await merger.merge({ ...job, outputNumber }),
      );
      if (output !== undefined) return output;
      await this.#yieldToEventLoop();
    }
    const merge = { inputs, watermarkMs, erased, pause: () => this.#yieldToEventLoop() };
    return folder.write(count, (writer) => mergeInto(writer, merge, config));
  }

  /**
   * A broken invariant is fatal instead of retried: a bug could replace good files by wrong ones.
   */
  #fail(error: InvariantViolation): void {
    this.#isStopped = true;
    this.#deps.fatal(error, { component: 'history' });
  }

  /** Resolves to undefined on `stop`, so that closing the store does not wait for a peer. */
  #unlessStopped<T>(work: Promise<T>): Promise<T | undefined> {
    return new Promise((resolve, reject) => {
      this.#abortFetch = () => resolve(undefined);
      work.then(resolve, reject);
      if (this.#isStopped) resolve(undefined);
    });
  }

  async #yieldToEventLoop(): Promise<void> {
    await new Promise<void>((resolve) => this.#deps.clock.defer(resolve));
    if (this.#isStopped) throw new Error('the store is closing');
  }
}
