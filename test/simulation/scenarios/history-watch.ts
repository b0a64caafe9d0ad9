// Damages the history files of a minority, and checks that it is found in the end, that finished
// transactions can be read and listed at any time, and that the migration ends.

import { numberOfName } from '../../../src/engine/history/history-file.ts';
import { migrationCursorOf } from '../../../src/engine/machine/index.ts';
import { searchTransactions } from '../../../src/engine/queries/index.ts';
import { IncompleteTransactionError, watermarkOf } from '../../../src/engine/state/index.ts';
import { readTransaction, StoreError } from '../../../src/engine/store/index.ts';
import type { HistoryOptions } from '../options.ts';
import type { Prng } from '../prng.ts';
import type { ReplicaHost } from '../replica-host.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';
import { isFinal } from '../transitions.ts';
import { InvariantViolated } from '../violation.ts';

interface Harm {
  readonly host: ReplicaHost;
  readonly path: string;
  readonly content: Buffer;
}

export class HistoryWatch implements Scenario {
  readonly stats = { 'history.read': 0, 'history.damaged': 0, 'history.filesMax': 0 };
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #options: HistoryOptions;
  readonly #harms: Harm[] = [];
  /** Of those that have ended: the entry by which they had. */
  readonly #endedAt = new Map<string, number>();

  constructor(world: ScenarioWorld, random: Prng, options: HistoryOptions) {
    this.#world = world;
    this.#random = random;
    this.#options = options;
  }

  start(): void {
    const { faults, hosts } = this.#world;
    repeatWhileFaulty(this.#world, this.#random, 200, async () => {
      const host = this.#random.pick(hosts);
      if (host.coordinator() !== undefined) await Promise.race([this.#read(host), host.death()]);
    });
    const fragile = hosts.filter(({ nodeId }) => faults.fragile.includes(nodeId));
    const { damageMeanMs } = this.#options;
    if (damageMeanMs === undefined || fragile.length === 0) return;
    repeatWhileFaulty(this.#world, this.#random, damageMeanMs, () =>
      this.#damage(this.#random.pick(fragile)),
    );
  }

  applied({ index, changes }: Parameters<NonNullable<Scenario['applied']>>[0]): void {
    for (const { gid, before, after } of changes) {
      if (after === undefined) this.#endedAt.delete(gid);
      else if (isFinal(after.state.status) && !isFinal(before)) this.#endedAt.set(gid, index);
    }
  }

  missing(): string | undefined {
    const left = this.#harms.find((harm) => this.#remains(harm));
    if (left !== undefined)
      return `n${left.host.nodeId} has not noticed the damage of ${left.path}`;
    const { reference } = this.#world;
    const isMigrating =
      watermarkOf(reference) !== undefined && migrationCursorOf(reference) !== null;
    return isMigrating ? 'the migration has not ended' : undefined;
  }

  /** By its gid, by a prefix of that, and in the listing: each must find it exactly once. */
  async #read({ nodeId, replica, isHarmed }: ReplicaHost): Promise<void> {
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
      const host = this.#world.hosts.find((one) => one.nodeId === nodeId);
      if (!isClosed && !(isDamage && (isHarmed || host?.isHarmed === true))) throw error;
    }
  }

  #damage(host: ReplicaHost): void {
    const random = this.#random;
    const { disk } = host.files;
    const directory = host.statePath();
    if (directory === undefined || !this.#world.faults.isActive) return;
    const paths = disk
      .paths()
      .filter((path) => numberOfName(path.slice(directory.length + 1)) !== undefined)
      .filter((path) => path.startsWith(`${directory}/`) && disk.content(path).length > 0);
    if (paths.length === 0) return;
    const path = random.pick(paths);
    const fault = random.pick(['bit', 'bit', 'zeroes', 'other file', 'lost']);
    if (fault === 'lost' || random.chance(0.5)) {
      host.kill(false);
      host.restartAfter(random.between(0, 100));
    }
    const before = Buffer.from(disk.content(path));
    const at = random.int(before.length);
    if (fault === 'bit') disk.flipBit(path, at, random.int(8));
    if (fault === 'zeroes') disk.corrupt(path, (bytes) => bytes.fill(0, at, at + 512));
    if (fault === 'other file') {
      const other = disk.content(random.pick(paths));
      disk.corrupt(path, (bytes) => bytes.set(other.slice(0, bytes.length)));
    }
    if (fault === 'lost') disk.lose(path);
    else if (before.equals(disk.content(path))) return;
    else this.#harms.push({ host, path, content: Buffer.from(disk.content(path)) });
    host.isHarmed = true;
    this.stats['history.damaged'] += 1;
    this.#world.note(host.nodeId, 'damage', `${fault} ${path}`);
  }

  #remains({ host, path, content }: Harm): boolean {
    const { disk } = host.files;
    const isThere = disk.paths().includes(path) && content.equals(disk.content(path));
    return isThere && host.replica?.store.historyPaths().includes(path) === true;
  }
}
