// Slow backups under load. One that passes its own checks must be the expected state at its index.

import { countRecords } from '../../../src/engine/backup/index.ts';
import { type StatePair, StoreError } from '../../../src/engine/store/index.ts';
import type { Prng } from '../prng.ts';
import type { ReplicaHost } from '../replica-host.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';
import { findDifference, imageOf } from '../state-image.ts';
import { InvariantViolated } from '../violation.ts';

export class Backups implements Scenario {
  readonly stats = { 'backup.equal': 0, 'backup.failed': 0 };
  readonly #world: ScenarioWorld;
  readonly #random: Prng;

  constructor(world: ScenarioWorld, random: Prng) {
    this.#world = world;
    this.#random = random;
  }

  start(): void {
    repeatWhileFaulty(this.#world, this.#random, 500, async () => {
      const { hosts } = this.#world;
      const harmed = hosts.filter(({ isHarmed }) => isHarmed);
      const host = this.#random.pick([...hosts, ...harmed, ...harmed]);
      if (host.coordinator() !== undefined) await Promise.race([this.#take(host), host.death()]);
    });
  }

  async #take(host: ReplicaHost): Promise<void> {
    const { nodeId, replica } = host;
    if (replica === undefined) return;
    this.#world.note(nodeId, 'backup', '');
    try {
      const image = await replica.store.snapshot();
      const pairs = [] as StatePair[];
      const slow = { meta: image.meta, pairs: () => this.#copy(image.pairs(), pairs) };
      const { problems } = await countRecords(slow).finally(() => image.close());
      if (problems.length > 0) {
        this.#failed(host, problems.join(' '));
        return;
      }
      const { index } = image.meta;
      const difference = findDifference([
        this.#world.reference.image(index),
        imageOf(nodeId, index, pairs),
      ]);
      if (difference !== undefined) throw new InvariantViolated('BACKUP', difference);
      this.stats['backup.equal'] += 1;
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      // A snapshot from the leader may replace the state meanwhile.
      if (error.code !== 'STORE_CLOSED' && error.code !== 'SNAPSHOT_EMPTY')
        this.#failed(host, error.message);
    }
  }

  async *#copy(from: AsyncIterable<StatePair>, to: StatePair[]): AsyncIterable<StatePair> {
    for await (const pair of from) {
      to.push(pair);
      if (this.#random.chance(0.01)) await this.#world.client.pause(this.#random.exponential(100));
      yield pair;
    }
  }

  #failed({ nodeId, isHarmed, mayFailToRead }: ReplicaHost, reason: string): void {
    this.stats['backup.failed'] += 1;
    if (!isHarmed && !mayFailToRead)
      throw new InvariantViolated('BACKUP', `n${nodeId} has a healthy disk: ${reason}`);
  }
}
