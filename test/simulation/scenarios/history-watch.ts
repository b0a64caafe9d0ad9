// Checks that finished transactions can be read and listed at any time, that none stays live, and
// that merges keep the number of files within its bound.

import { migrationCursorOf } from '../../../src/engine/admin/index.ts';
import { expiresMs } from '../../../src/engine/execution/index-keys.ts';
import type { HistoryConfig } from '../../../src/engine/history/index.ts';
import { searchTransactions } from '../../../src/engine/queries/index.ts';
import {
  historyKey,
  IncompleteTransactionError,
  isLarge,
  stateKey,
  watermarkOf,
} from '../../../src/engine/state/index.ts';
import { readTransaction, StoreError } from '../../../src/engine/store/index.ts';
import type { HistoryOptions } from '../options.ts';
import type { Prng } from '../prng.ts';
import type { ReplicaHost } from '../replica-host.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';
import { isFinal } from '../transitions.ts';
import { InvariantViolated } from '../violation.ts';

/** merge-policy.ts MP1, for a run whose expiries lie in at most two buckets, and whose files are small. */
function filesMax({ fileSpanMs, fileTransactionsMax, fileBytesMax }: HistoryConfig): number {
  if (fileSpanMs < 3_600_000 || fileTransactionsMax < 100_000 || fileBytesMax < 10_000_000)
    return Number.POSITIVE_INFINITY;
  return 16 + 2 * (1 + Math.floor(Math.log(fileTransactionsMax) / Math.log(4)));
}

export class HistoryWatch implements Scenario {
  readonly stats = { 'history.read': 0, 'history.filesMax': 0, 'history.large': 0 };
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #options: HistoryOptions;
  /** Of those that have ended: the entry by which they had. */
  readonly #endedAt = new Map<string, number>();
  #timeMs = 0;

  constructor(world: ScenarioWorld, random: Prng, options: HistoryOptions) {
    this.#world = world;
    this.#random = random;
    this.#options = options;
  }

  start(): void {
    const { hosts } = this.#world;
    repeatWhileFaulty(this.#world, this.#random, 200, async () => {
      const host = this.#random.pick(hosts);
      if (host.coordinator() !== undefined) await Promise.race([this.#read(host), host.death()]);
    });
  }

  applied({ index, timeMs, changes }: Parameters<NonNullable<Scenario['applied']>>[0]): void {
    this.#timeMs = Math.max(this.#timeMs, timeMs);
    for (const { gid, before, after } of changes) {
      if (after === undefined) this.#endedAt.delete(gid);
      else if (isFinal(after.state.status) && !isFinal(before)) this.#endedAt.set(gid, index);
    }
  }

  missing(): string | undefined {
    const counts = this.#world.hosts.map(
      ({ replica }) => replica?.store.historyPaths().length ?? 0,
    );
    if (Math.max(...counts) > filesMax(this.#options.config))
      return `the nodes have ${counts.join(', ')} history files`;
    const { reference, oracle } = this.#world;
    if (watermarkOf(reference) === undefined) return undefined;
    if (migrationCursorOf(reference) !== null) return 'the migration has not ended';
    const recorded = [...this.#endedAt.keys()].filter((gid) => reference.get(historyKey(gid)));
    this.stats['history.large'] = recorded.filter((gid) =>
      isLarge(oracle.transaction(gid)!.definition),
    ).length;
    const live = [...this.#endedAt.keys()].find(
      (gid) =>
        reference.get(stateKey(gid)) !== undefined &&
        reference.get(historyKey(gid)) === undefined &&
        expiresMs(oracle.transaction(gid)!)! > this.#timeMs,
    );
    return live && `${live} has ended, and is not in the history`;
  }

  /** By its gid, by a prefix of that, and in the listing: each must find it exactly once. */
  async #read(host: ReplicaHost): Promise<void> {
    const { nodeId, replica } = host;
    if (replica === undefined) return;
    const { store } = replica;
    const { oracle } = this.#world;
    const { fileCount } = store.metrics().history;
    this.stats['history.filesMax'] = Math.max(this.stats['history.filesMax'], fileCount);
    const ended = [...this.#endedAt].filter(([, index]) => index <= store.appliedIndex);
    if (ended.length === 0) return;
    const [gid] = this.#random.pick(this.#random.chance(0.5) ? ended.slice(-3) : ended);
    const { status, createTimeMs } = oracle.transaction(gid)!.state;
    const count = async (filter: object): Promise<number> => {
      const search = { filter, cursor: '', limit: 500, nowMs: 0 };
      const page = await searchTransactions(() => store.reader, search);
      return page!.transactions.filter(({ state }) => state.gid === gid).length;
    };
    try {
      const found = [
        Number((await readTransaction(store.reader, gid))?.state.status === status),
        await count({ gidPrefix: gid }),
        await count({ createdFromMs: createTimeMs, createdToMs: createTimeMs }),
      ];
      this.stats['history.read'] += 1;
      if (found.every((one) => one === 1) || oracle.isForgotten(gid) || oracle.lostGids.has(gid))
        return;
      throw new InvariantViolated('P1', `n${nodeId} finds ${gid} ${found.join(', ')} times`);
    } catch (error) {
      const isClosed = error instanceof StoreError && error.code === 'STORE_CLOSED';
      const isDamage = error instanceof StoreError || error instanceof IncompleteTransactionError;
      if (!isClosed && !(isDamage && (host.isHarmed || host.mayFailToRead))) throw error;
    }
  }
}
