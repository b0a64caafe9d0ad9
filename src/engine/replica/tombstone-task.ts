// The leader's task that reads all tombstones (state/tombstones.ts) once a day, and deletes the
// expired ones. Its position is replicated, so the next leader continues the sweep.

import { asError } from '../../base/errors.ts';
import type { Cancel } from '../../base/ports.ts';
import { sweepTombstones, tombstoneExpiry } from '../admin/index.ts';
import { CLUSTER_ACTOR } from '../commands/index.ts';
import { type Key, TOMBSTONE_SWEEP, TOMBSTONES } from '../state/index.ts';
import type { Leader, LeaderTask, RunningTask } from './leader-tasks.ts';

interface Config {
  readonly gidRetentionMs: number;
  readonly purgeIntervalMs: number;
  readonly purgeBatchMax: number;
}

const SWEEP_INTERVAL_MS = 86_400_000;
/** A sweep reads up to 5,000 tombstones a second, in pages that delay no other command. */
const PAGE_INTERVAL_MS = 20;
const PAGE_KEYS_MAX = 100;
/** While nothing has expired, the position is recorded only after this many pages. */
const UNRECORDED_PAGES_MAX = 500;

export function tombstoneTask(config: Config): LeaderTask {
  return { start: (leader) => new TombstoneTask(leader, config) };
}

class TombstoneTask implements RunningTask {
  readonly #leader: Leader;
  readonly #config: Config;
  #cancel: Cancel | undefined;
  #isStopped = false;
  /** How far the sweep is ahead of its replicated position. */
  #unrecorded: { readonly after: Key; readonly pageCount: number } | undefined;

  constructor(leader: Leader, config: Config) {
    this.#leader = leader;
    this.#config = config;
    leader.watch(TOMBSTONE_SWEEP, () => {
      const isNeeded = TOMBSTONE_SWEEP.get(leader.admin.state, 'sweep') !== undefined;
      if (isNeeded && this.#cancel === undefined) this.#schedule(config.purgeIntervalMs);
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  #schedule(delayMs: number): void {
    if (this.#isStopped) return;
    this.#cancel = this.#leader.clock.after(delayMs, () => {
      this.#sweepPage().then(
        (nextMs) => this.#schedule(nextMs),
        (error: unknown) => {
          if (!this.#isStopped)
            this.#leader.fatal(asError(error), { during: 'reading remembered gids' });
        },
      );
    });
  }

  /** Resolves to the delay before the next page. */
  async #sweepPage(): Promise<number> {
    const { admin, reader, nowMs } = this.#leader;
    const { gidRetentionMs: settingMs, purgeIntervalMs, purgeBatchMax } = this.#config;
    const limit = Math.min(purgeBatchMax, PAGE_KEYS_MAX);
    const sweep = TOMBSTONE_SWEEP.get(admin.state, 'sweep');
    if (sweep === undefined || nowMs() < sweep.endedMs + SWEEP_INTERVAL_MS) return purgeIntervalMs;
    const { after: from, pageCount } = this.#unrecorded ?? { after: sweep.after, pageCount: 0 };
    const gte = from === undefined ? TOMBSTONES.gte : `${from}\x00`;
    const page = await reader().range({ gte, lt: TOMBSTONES.lt, limit });
    if (this.#isStopped) return 0;
    const hasExpired = tombstoneExpiry(admin.state, { timeMs: nowMs() }, settingMs);
    const expired = page.filter(([, bytes]) => hasExpired(bytes)).map(([key]) => key);
    const after = page.at(-1)?.[0];
    if (after !== undefined && expired.length === 0 && pageCount < UNRECORDED_PAGES_MAX) {
      this.#unrecorded = { after, pageCount: pageCount + 1 };
      return PAGE_INTERVAL_MS;
    }
    this.#unrecorded = undefined;
    const batch = { expired, after, settingMs };
    const { kind } = await admin.propose(sweepTombstones, batch, { actor: CLUSTER_ACTOR });
    return kind === 'done' ? PAGE_INTERVAL_MS : purgeIntervalMs;
  }
}
