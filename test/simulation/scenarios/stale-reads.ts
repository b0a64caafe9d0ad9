// The key-value store of a minority returns an older value, or none, and reports no error.
//
// The oracle and the expected state reveal a node that acts on it. This checks that the damage is found in the end.

import { definitionKey, isIndexKey, stateKey } from '../../../src/engine/state/index.ts';
import { appendChecksum, toBytes } from '../../../src/engine/store/layout.ts';
import type { Prng } from '../prng.ts';
import type { ReplicaHost } from '../replica-host.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';

interface Harm {
  readonly host: ReplicaHost;
  readonly path: string;
  readonly key: string;
  readonly value: string | undefined;
}

export class StaleReads implements Scenario {
  readonly stats = { 'kv.stale': 0, 'kv.vanished': 0 };
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #harms: Harm[] = [];

  constructor(world: ScenarioWorld, random: Prng) {
    this.#world = world;
    this.#random = random;
  }

  start(): void {
    const { faults, hosts } = this.#world;
    const fragile = hosts.filter(({ nodeId }) => faults.fragile.includes(nodeId));
    if (fragile.length === 0) return;
    repeatWhileFaulty(this.#world, this.#random, 2_000, () =>
      this.#strike(this.#random.pick(fragile)),
    );
  }

  missing(): string | undefined {
    const left = this.#harms.find((harm) => this.#remains(harm));
    return left && `n${left.host.nodeId} has not noticed the damage of ${JSON.stringify(left.key)}`;
  }

  #remains({ host, path, key, value }: Harm): boolean {
    const expected = this.#world.reference.get(key);
    if (host.statePath() !== path || expected === undefined) return false;
    // A key can return to an earlier value, which is then correct again.
    const isCorrect = value === textOf(appendChecksum(toBytes(key), expected));
    return !isCorrect && textOf(host.kv.contents(path).get(key)) === value;
  }

  async #strike(host: ReplicaHost): Promise<void> {
    const { faults, client } = this.#world;
    const random = this.#random;
    const path = host.statePath();
    if (path === undefined || !faults.isActive) return;
    // A restart empties the caches that would hide the damage.
    if (random.chance(0.7)) {
      host.kill(false);
      host.restartAfter(random.between(0, 100));
    }
    if (random.chance(0.6)) this.#revert(host, path);
    else this.#lose(host, path);
    await client.pause(random.between(200, 800));
    const leader = faults.leader();
    if (leader?.coordinator() === undefined || leader === host) return;
    leader.replica
      ?.transferLeadership(0, host.nodeId)
      .catch((error: unknown) => this.#world.fail(error));
  }

  #revert(host: ReplicaHost, path: string): void {
    const keys = [...host.kv.contents(path).keys()].filter(
      (key) => key >= '\x01' && !isIndexKey(key),
    );
    for (const key of this.#random.shuffle(keys).slice(0, this.#random.pick([20, 1_000]))) {
      if (host.kv.revertKey(path, key)) this.#harmed(host, path, key, 'kv.stale');
    }
  }

  #lose(host: ReplicaHost, path: string): void {
    for (const gid of this.#random
      .shuffle(this.#world.oracle.acceptedGids.slice(-30))
      .slice(0, 5)) {
      this.#world.oracle.lostGids.add(gid);
      const both = [definitionKey(gid), stateKey(gid)];
      const keys = this.#random.pick([both, both.slice(0, 1), both.slice(1)]);
      for (const key of keys) {
        if (host.kv.loseKey(path, key)) this.#harmed(host, path, key, 'kv.vanished');
      }
    }
  }

  #harmed(host: ReplicaHost, path: string, key: string, kind: keyof StaleReads['stats']): void {
    host.isHarmed = true;
    this.stats[kind] += 1;
    this.#harms.push({ host, path, key, value: textOf(host.kv.contents(path).get(key)) });
    this.#world.note(host.nodeId, 'damage', `${kind} ${JSON.stringify(key)}`);
  }
}

function textOf(value: Uint8Array | undefined): string | undefined {
  return value && Buffer.from(value).toString('latin1');
}
