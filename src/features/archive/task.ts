// Begins and ends the work on the archive and on scheduled backups, as leaders and settings change.
//
// Invariant: for each use, a node has one shift at a time. So a file system that hangs holds at most two of its threads.

import { systemClock } from '../../base/system.ts';
import type { LiveSettings } from '../../server/config/index.ts';
import type { Metrics } from '../../server/metrics/index.ts';
import type { SafekeepingUse } from './commands.ts';
import type { ShiftParts } from './context.ts';
import { safekeepingStatus } from './status.ts';

/** A stop waits so long for an unfinished file to be removed. After that it is left to the next leader. */
const STOP_MS = 1_000;

interface SafekeepingParts extends Pick<ShiftParts, 'replica' | 'rescue' | 'egress' | 'logger'> {
  readonly settings: LiveSettings;
  readonly metrics: Metrics;
}

interface Running {
  /** The term and the settings with which it was begun. */
  readonly basis: string;
  readonly end: AbortController;
  readonly ended: Promise<void>;
}

export class Safekeeping {
  readonly #parts: SafekeepingParts;
  readonly #running = new Map<SafekeepingUse, Running>();
  #isStopped = false;

  constructor(parts: SafekeepingParts) {
    this.#parts = parts;
    const { replica, settings, metrics } = parts;
    replica.raft.onRole(() => this.#follow());
    settings.follow(() => this.#follow());
    metrics.safekeeping.observe(systemClock, async () => {
      const read = await replica.coordinator
        .readHere(() => safekeepingStatus(replica, settings.current))
        .catch(() => undefined);
      return read?.kind === 'value' ? read.value : undefined;
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#follow();
    await new Promise<unknown>((resolve) => {
      const cancel = systemClock.after(STOP_MS, () => resolve(undefined));
      void Promise.all([...this.#running.values()].map(({ ended }) => ended))
        .then(resolve)
        .finally(cancel);
    });
  }

  #follow(): void {
    const { replica, settings } = this.#parts;
    const { isLeader, term } = replica.raft.leadership();
    const config = settings.current;
    for (const use of ['archive', 'backup'] as const) {
      const before = this.#running.get(use);
      const isWanted = isLeader && !this.#isStopped && config[use].destination !== '';
      const basis = JSON.stringify([term, config[use], config.retention.purgeBatchMax]);
      if (isWanted && before?.basis === basis && !before.end.signal.aborted) continue;
      before?.end.abort();
      if (!isWanted) continue;
      const end = new AbortController();
      const ended = workAfter(before, { ...this.#parts, use, term, config, signal: end.signal });
      this.#running.set(use, { basis, end, ended });
    }
  }
}

async function workAfter(before: Running | undefined, parts: ShiftParts): Promise<void> {
  await before?.ended;
  try {
    const { work } = await import('./loop.ts');
    await work(parts);
  } catch (error) {
    parts.logger.error({ error }, `the work on the ${parts.use} could not begin`);
  }
}
