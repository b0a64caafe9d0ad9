// Deletes finished transactions whose retention time is over. The leader proposes it.

import { backoffMs } from '../../base/backoff.ts';
import { asError } from '../../base/errors.ts';
import type { Cancel } from '../../base/ports.ts';
import type { SchedulerConfig } from './config.ts';
import type { SchedulerDeps } from './ports.ts';

/**
 * The short delay after a batch, because more may have expired, or a large transaction may have cut
 * the purge command short.
 */
const BUSY_INTERVAL_MS = 100;

export interface RetentionDeps
  extends Pick<SchedulerDeps, 'clock' | 'source' | 'proposer' | 'fatal'> {
  /** What has expired by this time may be deleted. */
  readonly expiryHorizonMs: () => Promise<number>;
  /** If true, this task deletes nothing: the archive does, after it has stored the transactions. */
  readonly hasArchive: () => boolean;
}

/** A leader task that starts in its constructor, and lives for one term. */
export class Retention {
  readonly #deps: RetentionDeps;
  readonly #config: SchedulerConfig;
  #isStopped = false;
  #lastBatch = '';
  #repeatCount = 0;
  #cancelTimer: Cancel | undefined;

  constructor(deps: RetentionDeps, config: SchedulerConfig) {
    this.#deps = deps;
    this.#config = config;
    this.#sleep(config.purgeIntervalMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  /**
   * The delay after a batch. It backs off exponentially while the same batch comes back undeleted,
   * as when some of a transaction's records are missing.
   */
  #delayAfterBatchMs(gids: readonly string[]): number {
    const batch = `${gids.length} ${gids[0]} ${gids.at(-1)}`;
    this.#repeatCount = batch === this.#lastBatch ? this.#repeatCount + 1 : 0;
    this.#lastBatch = batch;
    const maxMs = Math.max(BUSY_INTERVAL_MS, this.#config.purgeIntervalMs);
    return backoffMs(this.#repeatCount, BUSY_INTERVAL_MS, maxMs);
  }

  #sleep(delayMs: number): void {
    this.#cancelTimer = this.#deps.clock.after(delayMs, () => this.#purge());
  }

  async #expired(): Promise<readonly string[]> {
    const { source, expiryHorizonMs } = this.#deps;
    const untilMs = await expiryHorizonMs();
    return source.expired(untilMs, this.#config.purgeBatchMax);
  }

  #purge(): void {
    this.#expired().then(
      (gids) => {
        if (this.#isStopped) {
          return;
        }
        if (gids.length === 0 || this.#deps.hasArchive()) {
          this.#sleep(this.#config.purgeIntervalMs);
          return;
        }
        // Purging is idempotent, so a batch may be proposed again before it is applied.
        this.#deps.proposer.propose({ kind: 'purge', gids }, (outcome) => {
          if (!this.#isStopped) {
            const isAppended = outcome.kind === 'appended';
            this.#sleep(isAppended ? this.#delayAfterBatchMs(gids) : this.#config.purgeIntervalMs);
          }
        });
      },
      (error: unknown) => {
        this.#deps.fatal(asError(error), { during: 'reading expired transactions' });
      },
    );
  }
}
