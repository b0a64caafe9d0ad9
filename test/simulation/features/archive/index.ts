// The level `archive`: an operator switches on the archive and scheduled backups.

import { ARCHIVE_MACHINE } from '../../../../src/features/archive/engine.ts';
import type { SimulatedFeature } from '../../feature.ts';
import { drawReplicaOptions, type ReplicaOptions } from '../../options.ts';
import type { Prng } from '../../prng.ts';
import { Exports } from './exports.ts';
import { ARCHIVE_MUTANTS } from './mutants.ts';

function drawOptions(random: Prng, nodes: number | undefined): ReplicaOptions {
  const options = drawReplicaOptions(random, nodes);
  return {
    ...options,
    durationMs: Math.round(options.durationMs / 2),
    yesterdayMs: 2_000,
    // The checks read the states of the nodes, and must not be the first to meet damage.
    faults: { ...options.faults, damageProbability: 0, wallJumpMeanMs: undefined },
    workload: { ...options.workload, sagaMeanMs: random.pick([60, 200]) },
  };
}

export const FEATURE: SimulatedFeature = {
  machine: ARCHIVE_MACHINE,
  level: {
    name: 'archive',
    summary: 'whole nodes with an archive and scheduled backups whose destination fails',
    ciSeeds: 3,
    drawOptions,
  },
  mutants: ARCHIVE_MUTANTS,
  scenario: ({ level, world, random }) =>
    level === 'archive' ? new Exports(world, random('exports')) : undefined,
};
