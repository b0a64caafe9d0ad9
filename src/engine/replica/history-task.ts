// The leader's background task for the history (docs/reference/glossary.md). It enables the history and the
// search index, and raises the watermark, the time up to which the history has expired.
//
// It also migrates finished transactions from LevelDB into the history: those that ended before it
// was enabled, and "deferred" ones, which were too large to move when they ended
// (execution/deferred-history.ts).

import { asError } from '../../base/errors.ts';
import type { Cancel } from '../../base/ports.ts';
import {
  expireHistory,
  hasArchive,
  migrateHistory,
  migrationCursorOf,
  migrationVersionOf,
  restartHistoryMigration,
} from '../admin/index.ts';
import { CLUSTER_ACTOR } from '../commands/index.ts';
import { hasDeferredHistory } from '../execution/index.ts';
import { expiryRange, gidOfExpiryKey, hasSearchIndex, watermarkOf } from '../state/index.ts';
import type { Store } from '../store/index.ts';
import type { Extension } from './extended-retention.ts';
import { firstExpiredMs, historyHorizonMs } from './history-horizon.ts';
import type { Leader, LeaderTask, RunningTask } from './leader-tasks.ts';

export interface HistoryTaskDeps {
  readonly store: Store;
  /** How far cluster time is ahead of wall-clock time. */
  readonly aheadOfWallMs: () => number;
  readonly extension: () => Extension;
  readonly config: { readonly purgeIntervalMs: number; readonly purgeBatchMax: number };
}

/** The interval while work remains. With the default batch, it migrates up to 5,000 a second. */
const BUSY_INTERVAL_MS = 100;
/**
 * The pause between migration batches of deferred transactions, as a multiple of a batch's
 * duration. Large commands are paced in the same way (raft/node/proposals.ts).
 */
const PAUSE_FACTOR = 3;
const PAUSE_MS_MAX = 5_000;
/** The pause after a command that has failed. */
const RETRY_INTERVAL_MS = 1_000;
/** Keeps a migration command below a megabyte, even with the longest gids. */
const CANDIDATE_BYTES_MAX = 64 * 1024;

export function historyTask(deps: HistoryTaskDeps): LeaderTask {
  return { start: (leader) => new HistoryTask(deps, leader) };
}

class HistoryTask implements RunningTask {
  readonly #deps: HistoryTaskDeps;
  readonly #leader: Leader;
  readonly #timers = new Set<Cancel>();
  #isStopped = false;
  /**
   * The kind of migration in progress. `deferred`, which is paced more slowly, is a rerun for
   * deferred transactions, or a migration begun by an earlier leader.
   */
  #migration: 'upgrade' | 'done' | 'deferred' = 'deferred';

  constructor(deps: HistoryTaskDeps, leader: Leader) {
    this.#deps = deps;
    this.#leader = leader;
    this.#repeat(0, () => this.#begin());
  }

  stop(): void {
    this.#isStopped = true;
    for (const cancel of this.#timers) cancel();
  }

  /** `step` resolves to the delay before the next one, or to undefined at the end. */
  #repeat(delayMs: number | undefined, step: () => Promise<number | undefined>): void {
    if (this.#isStopped || delayMs === undefined) return;
    const cancel = this.#leader.clock.after(delayMs, () => {
      this.#timers.delete(cancel);
      step().then(
        (nextMs) => this.#repeat(nextMs, step),
        (error: unknown) => {
          if (!this.#isStopped)
            this.#leader.fatal(asError(error), { during: 'reading the history' });
        },
      );
    });
    this.#timers.add(cancel);
  }

  async #begin(): Promise<number | undefined> {
    const { store, config } = this.#deps;
    const mustStart = watermarkOf(store.apply) === undefined || !hasSearchIndex(store.apply);
    if (mustStart && !(await this.#expireUntil(0))) return BUSY_INTERVAL_MS;
    // The migration starts only after the history is enabled. Transactions that end from now on go
    // there directly or are marked as deferred, so its scan cannot miss them.
    this.#repeat(0, () => this.#migrate());
    this.#repeat(config.purgeIntervalMs, () => this.#expire());
    return undefined;
  }

  async #migrate(): Promise<number | undefined> {
    const { store, config } = this.#deps;
    const version = migrationVersionOf(store.apply);
    if (version === undefined) {
      this.#migration = 'upgrade';
      return this.#restartMigration();
    }
    const after = migrationCursorOf(store.apply);
    if (after === null) {
      this.#migration = 'done';
      return undefined;
    }
    const { gte, lt } = expiryRange(Number.POSITIVE_INFINITY);
    const pairs = await store.reader.range({
      gte: after === '' ? gte : `${after}\x00`,
      lt,
      limit: config.purgeBatchMax,
      bytesMax: CANDIDATE_BYTES_MAX,
    });
    if (this.#isStopped) return undefined;
    const candidates = pairs.map(([key]) => [key, gidOfExpiryKey(key)] as const);
    const { admin, loggerOf, clock } = this.#leader;
    const startedMs = clock.monotonicMs();
    const step = { candidates, version };
    const result = await admin.propose(migrateHistory, step, { actor: CLUSTER_ACTOR });
    if (result.kind === 'failed') return RETRY_INTERVAL_MS;
    if (this.#migration === 'deferred')
      return Math.min(
        PAUSE_MS_MAX,
        BUSY_INTERVAL_MS + PAUSE_FACTOR * (clock.monotonicMs() - startedMs),
      );
    if (pairs.length === 0 && after !== '')
      loggerOf('txn').info({}, 'the finished transactions are migrated to history files');
    return BUSY_INTERVAL_MS;
  }

  async #restartMigration(): Promise<number> {
    const requester = { actor: CLUSTER_ACTOR };
    const result = await this.#leader.admin.propose(restartHistoryMigration, null, requester);
    return result.kind === 'done' ? 0 : RETRY_INTERVAL_MS;
  }

  #migrateDeferred(): void {
    if (this.#migration !== 'done' || !hasDeferredHistory(this.#deps.store.apply)) return;
    this.#migration = 'deferred';
    this.#repeat(0, async () => {
      this.#repeat(await this.#restartMigration(), () => this.#migrate());
      return undefined;
    });
  }

  async #expire(): Promise<number> {
    const { store, aheadOfWallMs, config } = this.#deps;
    this.#migrateDeferred();
    if (hasArchive(store.apply)) return config.purgeIntervalMs;
    const nowMs = this.#leader.nowMs();
    const extension = this.#deps.extension();
    const now = { timeMs: nowMs, aheadOfWallMs: aheadOfWallMs() };
    const firstMs = await firstExpiredMs(store, now, extension);
    if (firstMs === null || this.#isStopped) return config.purgeIntervalMs;
    // In an idle cluster, the timestamp of the last applied entry lags behind. This command then
    // advances it, and the next one deletes the records.
    const wasIdle = store.apply.appliedTimeMs < firstMs;
    const untilMs = await historyHorizonMs(store, aheadOfWallMs(), extension);
    const hasProgress = untilMs > (watermarkOf(store.apply) ?? 0);
    const isDone = await this.#expireUntil(untilMs);
    const isBehind =
      extension.keepMs > 0
        ? hasProgress && nowMs - firstMs > 2 * config.purgeIntervalMs
        : untilMs >= firstMs && nowMs - untilMs > config.purgeIntervalMs;
    return isDone && (wasIdle || isBehind) ? BUSY_INTERVAL_MS : config.purgeIntervalMs;
  }

  async #expireUntil(untilMs: number): Promise<boolean> {
    if (this.#isStopped) return false;
    const requester = { actor: CLUSTER_ACTOR };
    return (
      (await this.#leader.admin.propose(expireHistory, { untilMs }, requester)).kind === 'done'
    );
  }
}
