// One node's disk is restored from an older snapshot. Every promise to the clients must still hold.
//
// A copy that the node notices may come back at any time (start-check.ts SK3). One that it does not notice is safe only
// while it can reach the other voters (start-check.ts SK2), so the other faults pause for it.

import type { Prng } from '../prng.ts';
import type { ReplicaHost } from '../replica-host.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';

export class Restores implements Scenario {
  readonly stats = { 'restore.noticed': 0, 'restore.unnoticed': 0 };
  readonly #world: ScenarioWorld;
  readonly #random: Prng;

  constructor(world: ScenarioWorld, random: Prng) {
    this.#world = world;
    this.#random = random;
  }

  start(): void {
    const { faults, hosts } = this.#world;
    const host = hosts.find(({ nodeId }) => nodeId === faults.fragile[0]);
    if (host !== undefined)
      repeatWhileFaulty(this.#world, this.#random, 1_500, () => this.#rollBack(host));
  }

  async #rollBack(host: ReplicaHost): Promise<void> {
    const { client, faults, hosts, promises } = this.#world;
    const random = this.#random;
    const restoreDisk = host.snapshotDisk();
    // The copy misses these starts, and would use their boot ids again.
    for (let starts = random.int(3); starts >= 0; starts--) {
      await client.pause(random.between(100, 1_500));
      if (starts === 0) break;
      host.kill(false);
      host.restartAfter(0);
    }
    const isNoticed = random.chance(0.5);
    const restore = async (): Promise<void> => {
      this.stats[isNoticed ? 'restore.noticed' : 'restore.unnoticed'] += 1;
      await restoreDisk(isNoticed);
      promises.restored(host.nodeId);
      host.restartAfter(random.between(0, 300));
    };
    if (isNoticed) return restore();
    await faults.suspendedFor(async () => {
      for (const one of hosts) await this.#untilServing(one);
      await restore();
      await this.#untilServing(host);
    });
  }

  /** A node executes operations only after its start check. */
  async #untilServing(host: ReplicaHost): Promise<void> {
    const { client } = this.#world;
    const nothing = { kind: 'resetNextCronTime', gids: [], mustExist: false } as const;
    for (;;) {
      const asked = host.coordinator()?.execute(nothing, 1_000);
      if (asked !== undefined && (await client.within(asked))?.kind === 'applied') return;
      await client.pause(100);
    }
  }
}
