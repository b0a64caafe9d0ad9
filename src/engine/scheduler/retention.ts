// Deletes finished transactions whose retention time is over. The leader proposes it.

import { backoffMs } from '../../base/backoff.ts';
import { asError } from '../../base/errors.ts';
import type { Cancel } from '../../base/ports.ts';
import type { SchedulerConfig } from './config.ts';
import type { SchedulerPorts } from './ports.ts';

/**
 * After a batch, it looks again this soon: there may be more, or the command ended early because a
 * transaction was very large.
 */
const BUSY_INTERVAL_MS = 100;

export class Retention {
  readonly #ports: SchedulerPorts;
  readonly #config: SchedulerConfig;
  #leadershipId = 0;
  #lastBatch = '';
  #repeatCount = 0;
  #cancelTimer: Cancel | undefined;

  constructor(ports: SchedulerPorts, config: SchedulerConfig) {
    this.#ports = ports;
    this.#config = config;
  }

  start(): void {
    this.stop();
    this.#sleep(this.#config.purgeIntervalMs);
  }

  stop(): void {
    this.#leadershipId += 1;
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  /** Exponential backoff while a purge deletes nothing, as when a transaction lacks records. */
  #busyMs(gids: readonly string[]): number {
    const batch = `${gids.length} ${gids[0]} ${gids.at(-1)}`;
    this.#repeatCount = batch === this.#lastBatch ? this.#repeatCount + 1 : 0;
    this.#lastBatch = batch;
    const maxMs = Math.max(BUSY_INTERVAL_MS, this.#config.purgeIntervalMs);
    return backoffMs(this.#repeatCount, BUSY_INTERVAL_MS, maxMs);
  }

  #sleep(delayMs: number): void {
    this.#cancelTimer = this.#ports.clock.after(delayMs, () => this.#look());
  }

  async #expired(): Promise<readonly string[]> {
    const { source, expiryHorizonMs, logTimeNowMs } = this.#ports;
    const untilMs = expiryHorizonMs === undefined ? logTimeNowMs() : await expiryHorizonMs();
    return source.expired(untilMs, this.#config.purgeBatchMax);
  }

  #look(): void {
    const leadershipId = this.#leadershipId;
    this.#expired().then(
      (gids) => {
        if (leadershipId !== this.#leadershipId) {
          return;
        }
        if (gids.length === 0 || this.#ports.hasArchive?.() === true) {
          this.#sleep(this.#config.purgeIntervalMs);
          return;
        }
        // If a batch is proposed again before it is applied, this does no harm.
        this.#ports.proposer.propose({ kind: 'purge', gids }, (outcome) => {
          if (leadershipId === this.#leadershipId) {
            const isAppended = outcome.kind === 'appended';
            this.#sleep(isAppended ? this.#busyMs(gids) : this.#config.purgeIntervalMs);
          }
        });
      },
      (error: unknown) => {
        this.#ports.fatal(asError(error), { during: 'reading expired transactions' });
      },
    );
  }
}
