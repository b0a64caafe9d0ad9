// The whole cluster stops, and a quorum of its nodes comes back on copied directories, under the
// usual faults. No node can know whether the copies are the latest, so nothing may happen before an
// operator says so. They are the latest here, so all other promises hold too.

import { endQuarantineAfterMove } from '../../../src/engine/admin/index.ts';
import { type AppliedEntry, CLUSTER_ACTOR } from '../../../src/engine/commands/index.ts';
import { restorePointOf } from '../../../src/engine/state/index.ts';
import type { BranchCall } from '../../../src/engine/targets/index.ts';
import { drawReplicaOptions, type ReplicaOptions } from '../options.ts';
import type { Prng } from '../prng.ts';
import type { ReplicaHost } from '../replica-host.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';
import { InvariantViolated } from '../violation.ts';

/** A copy waits for every voter's log, so no disk may be damaged. */
export function drawCopiesOptions(random: Prng, nodes: number | undefined): ReplicaOptions {
  const options = drawReplicaOptions(random, nodes);
  return {
    ...options,
    faults: { ...options.faults, damageProbability: 0 },
    voteLossProbability: 0,
    ambushMeanMs: undefined,
    diskErrorMeanMs: undefined,
    noSpaceMeanMs: undefined,
  };
}

export class CopiedQuorum implements Scenario {
  readonly stats = { 'copies.quorums': 0, 'copies.releases': 0 };
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  /** While nothing may happen: the last term from before the copies. */
  #oldTerm: number | undefined;
  #lastTerm = 0;

  constructor(world: ScenarioWorld, random: Prng) {
    this.#world = world;
    this.#random = random;
  }

  start(): void {
    repeatWhileFaulty(this.#world, this.#random, 2_500, () => this.#move());
  }

  called({ nodeId }: ReplicaHost, { gid }: BranchCall): void {
    if (this.#oldTerm !== undefined)
      throw new InvariantViolated('P3', `n${nodeId} calls for ${gid} on a quorum of copies`);
  }

  applied({ term, index, changes }: AppliedEntry): void {
    const isChanged = changes.some(({ after }) => after?.state.forced === undefined);
    if (term > (this.#oldTerm ?? term) && isChanged)
      throw new InvariantViolated('P3', `entry ${index} changes a quorum of copies`);
  }

  async #move(): Promise<void> {
    const { client, faults, hosts } = this.#world;
    const random = this.#random;
    await faults.suspendedFor(() => this.#untilSettled());
    const majority = Math.floor(hosts.length / 2) + 1;
    const count = majority + random.int(hosts.length - majority + 1);
    this.stats['copies.quorums'] += 1;
    this.#oldTerm = this.#lastTerm;
    for (const host of hosts) host.kill(false);
    const copies = random.shuffle([...hosts]).slice(0, count);
    await Promise.all(copies.map((host) => host.snapshotDisk()(true)));
    for (const host of hosts) host.restartAfter(random.between(0, 500));
    // The first leader is the one with something to forget.
    while (faults.leader() === undefined) await client.pause(2);
    faults.strike(faults.leader() ?? random.pick(hosts), random);
    await client.pause(random.between(500, 3_000));
    while (!hosts.some((host) => this.#isQuarantined(host))) await client.pause(50);
    this.#oldTerm = undefined;
    await this.#release();
  }

  /** Every node serves, and none is in a quarantine. */
  async #untilSettled(): Promise<void> {
    const { client, hosts } = this.#world;
    const serves = ({ replica }: ReplicaHost): boolean =>
      replica?.coordinator.counts().sessionOpen === true && !replica.quarantine.isActive;
    while (!hosts.every(serves)) await client.pause(50);
    this.#lastTerm = Math.max(...hosts.map(({ replica }) => replica?.raft.leadership().term ?? 0));
  }

  /** A node that restarts applies an earlier quarantine again. */
  #isQuarantined({ replica }: ReplicaHost): boolean {
    if (replica === undefined || replica.store.apply.appliedTerm <= this.#lastTerm) return false;
    return restorePointOf(replica.store.apply)?.isQuarantined === true;
  }

  /** Until every node has caught up: a quorum that had not would rightly begin another quarantine. */
  async #release(): Promise<void> {
    const { client, hosts } = this.#world;
    for (;;) {
      const hasCaughtUp = hosts.every(({ replica }) => replica?.coordinator.counts().sessionOpen);
      const { replica } = this.#random.pick(hosts);
      const asked = replica?.admin.propose(endQuarantineAfterMove, null, { actor: CLUSTER_ACTOR });
      if (asked !== undefined && (await client.within(asked))?.kind === 'done' && hasCaughtUp)
        break;
      await client.pause(100);
    }
    this.stats['copies.releases'] += 1;
  }
}
