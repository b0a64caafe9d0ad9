// The level `managed`: the leader reconciles the members with a list that an operator keeps changing.

import type { PlanTiming } from '../../src/engine/members/index.ts';
import { drawReplicaOptions, type ReplicaOptions } from './options.ts';
import type { Prng } from './prng.ts';

export interface ManagedOptions {
  /** Short, so that ordinary faults outlast them. */
  readonly timing: PlanTiming;
  readonly declaresInitialMembers: boolean;
  readonly declareMeanMs: number;
  readonly wipeMeanMs: number;
  /** Between outages of a machine that keeps its disk. */
  readonly outageMeanMs: number;
  /** That a step is met by a fault, or by a new list. */
  readonly strikeProbability: number;
}

export function drawManagedOptions(random: Prng, nodes: number | undefined): ReplicaOptions {
  const options = drawReplicaOptions(random, Math.max(3, nodes ?? random.pick([3, 3, 5])));
  return {
    ...options,
    durationMs: 2 * options.durationMs,
    workload: { ...options.workload, sagaMeanMs: 400 },
    managed: {
      timing: {
        promoteAfterMs: 1_500,
        replaceAfterMs: 2_500,
        replaceIntervalMs: random.pick([5_000, 30_000]),
        removeAfterMs: 2_500,
      },
      declaresInitialMembers: random.chance(0.7),
      declareMeanMs: random.pick([4_000, 12_000]),
      wipeMeanMs: random.pick([7_000, 15_000, 1e9]),
      outageMeanMs: random.pick([10_000, 30_000]),
      strikeProbability: random.pick([0, 0.1, 0.4]),
    },
  };
}
