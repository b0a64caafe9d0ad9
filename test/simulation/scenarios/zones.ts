// Nodes that are far apart, and whose preferred zone for the leader changes, on all of them or only
// on some. When the faults are over, they agree on a zone, and the leader must get there.

import { drawReplicaOptions, type ReplicaOptions } from '../options.ts';
import type { Prng } from '../prng.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';

/** Not preferred before, so that no pause delays the last move. */
const LAST_ZONE = 'zone0';
const OTHER_ZONES = ['zone1', 'zone2'];

export function drawZonesOptions(random: Prng, nodes: number | undefined): ReplicaOptions {
  const options = drawReplicaOptions(random, nodes ?? random.pick([3, 3, 5]));
  const latencyMinMs = random.pick([2, 10, 30]);
  return {
    ...options,
    candidateEligibleMsMin: random.pick([0, 1_000]),
    config: { ...options.config, pacedAppendsMax: random.pick([3, 64, 64]) },
    network: {
      ...options.network,
      latencyMinMs,
      latencyMeanMs: latencyMinMs + random.pick([0.1, 5]),
    },
    // A node whose clock differs is rightly passed over.
    faults: { ...options.faults, wallJumpMeanMs: undefined },
  };
}

export class PreferredZones implements Scenario {
  readonly stats = { 'zones.changes': 0 };
  readonly #world: ScenarioWorld;
  readonly #random: Prng;

  constructor(world: ScenarioWorld, random: Prng) {
    this.#world = world;
    this.#random = random;
    for (const [at, { zones }] of world.hosts.entries()) zones.zone = `zone${at % 3}`;
  }

  start(): void {
    const random = this.#random;
    repeatWhileFaulty(this.#world, random, 2_500, () => {
      const zone = random.pick(OTHER_ZONES);
      const share = random.pick([0.5, 1, 1]);
      for (const { zones } of this.#world.hosts)
        if (random.chance(share)) zones.preferredZone = zone;
      this.stats['zones.changes'] += 1;
    });
  }

  missing(): string | undefined {
    const { hosts, faults } = this.#world;
    for (const { zones } of hosts) zones.preferredZone = LAST_ZONE;
    return faults.leader()?.zones.zone === LAST_ZONE ? undefined : `no node of ${LAST_ZONE} leads`;
  }
}
