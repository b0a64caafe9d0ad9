// Damages history files, and checks that each damage is repaired in the end. A minority may lose
// anything. The other nodes lose records only in time slots of their own, so every record keeps a copy.

import { contentOfBlock, splitBlocks } from '../../../src/engine/history/block.ts';
import { FileIndex } from '../../../src/engine/history/file-index.ts';
import { fileNumberOf } from '../../../src/engine/history/history-file.ts';
import { expiryOfKey, isKeyByExpiry } from '../../../src/engine/state/index.ts';
import type { HistoryOptions } from '../options.ts';
import type { Prng } from '../prng.ts';
import type { ReplicaHost } from '../replica-host.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';

interface Harm {
  readonly host: ReplicaHost;
  readonly path: string;
  /** Undefined: it was deleted. */
  readonly content: Buffer | undefined;
}

const SLOT_MS = 1_500;

export class HistoryDamage implements Scenario {
  readonly stats = { 'history.damaged': 0, 'history.damagedInMajority': 0 };
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #options: HistoryOptions;
  readonly #harms: Harm[] = [];

  constructor(world: ScenarioWorld, random: Prng, options: HistoryOptions) {
    this.#world = world;
    this.#random = random;
    this.#options = options;
  }

  start(): void {
    const { faults, hosts } = this.#world;
    const { damageMeanMs, damagesAll } = this.#options;
    const fragile = hosts.filter(({ nodeId }) => faults.fragile.includes(nodeId));
    if (damageMeanMs === undefined || fragile.length === 0) return;
    const random = this.#random;
    repeatWhileFaulty(this.#world, random, damageMeanMs, () => this.#damage(random.pick(fragile)));
    const others = hosts.filter((host) => !fragile.includes(host));
    if (damagesAll)
      repeatWhileFaulty(this.#world, random, damageMeanMs, () => this.#damageEach(others));
  }

  missing(): string | undefined {
    const left = this.#harms.find((harm) => remains(harm));
    if (left !== undefined) return `n${left.host.nodeId} has not repaired ${left.path}`;
    const [reason] = this.#world.hosts.flatMap(
      ({ replica }) => replica?.store.historyDamage() ?? [],
    );
    return reason && `not repaired: ${reason}`;
  }

  #damage(host: ReplicaHost): void {
    const random = this.#random;
    const { disk } = host.files;
    const paths = this.#pathsOf(host);
    if (paths.length === 0) return;
    const path = random.pick(paths);
    const fault = random.pick(['bit', 'bit', 'zeroes', 'other file', 'lost']);
    if (random.chance(0.5)) {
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
    this.#harmed(host, path, fault);
  }

  /** All at once, so that they must supply each other while they are damaged. */
  #damageEach(hosts: readonly ReplicaHost[]): void {
    const flushed = hosts.map(({ replica }) => replica?.store.flushedIndex ?? 0);
    for (const [slot, host] of hosts.entries()) {
      // Otherwise it may have the only copy of some records.
      if (!flushed.some((index, at) => at !== slot && index >= flushed[slot]!)) continue;
      const isOwn = (fromMs: number, toMs: number): boolean =>
        Math.floor(fromMs / SLOT_MS) === Math.floor(toMs / SLOT_MS) &&
        Math.floor(toMs / SLOT_MS) % hosts.length === slot;
      const inUse = host.replica?.store.historyPaths() ?? [];
      const places = this.#pathsOf(host)
        .filter((path) => inUse.includes(path))
        .filter((path) => !this.#harms.some((harm) => harm.host === host && harm.path === path))
        .flatMap((path) =>
          recordBlocksOf(host.files.disk.content(path))
            .filter(({ fromMs, toMs }) => isOwn(fromMs, toMs))
            .map(({ offset }) => ({ path, offset })),
        );
      if (places.length === 0) continue;
      const { path, offset } = this.#random.pick(places);
      host.files.disk.flipBit(path, offset + 6, this.#random.int(8));
      this.stats['history.damagedInMajority'] += 1;
      this.#harmed(host, path, 'bit');
    }
  }

  #pathsOf(host: ReplicaHost): readonly string[] {
    const { disk } = host.files;
    const directory = host.statePath();
    if (directory === undefined || !this.#world.faults.isActive) return [];
    return disk
      .paths()
      .filter((path) => fileNumberOf(path.slice(directory.length + 1)) !== undefined)
      .filter((path) => path.startsWith(`${directory}/`) && disk.content(path).length > 0);
  }

  #harmed(host: ReplicaHost, path: string, fault: string): void {
    const content = fault === 'lost' ? undefined : Buffer.from(host.files.disk.content(path));
    this.#harms.push({ host, path, content });
    host.hasDamagedHistory = true;
    host.mayFailToRead = true;
    this.stats['history.damaged'] += 1;
    this.#world.note(host.nodeId, 'damage', `${fault} ${path}`);
  }
}

function remains({ host, path, content }: Harm): boolean {
  const { disk } = host.files;
  const now = disk.paths().includes(path) ? disk.content(path) : undefined;
  const isSame = now === undefined ? content === undefined : content?.equals(now) === true;
  return isSame && host.replica?.store.historyPaths().includes(path) === true;
}

/** For an intact file: where each block of records lies, and the expiries that its loss would hide. */
function recordBlocksOf(content: Uint8Array) {
  const index = new FileIndex(contentOfBlock(splitBlocks(content).at(-1)!));
  return Array.from({ length: index.blockCount }, (_, block) => block)
    .filter((block) => isKeyByExpiry(index.lastKeyOf(block)))
    .map((block) => ({
      offset: index.offsetOf(block),
      fromMs: expiryOfKey(index.rangeOf(block).gte),
      toMs: index.lastExpiryMsOf(block),
    }));
}
