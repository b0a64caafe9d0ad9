// The level `history`: a run of any other level of whole nodes, with history files so small that a
// few transactions need many blocks, files and merges.

import type { LevelDefinition } from './feature.ts';
import type { ReplicaOptions } from './options.ts';
import type { Prng } from './prng.ts';

/** These have the faults of disks and clocks, the upgrades, and the archive. */
const WEIGHTS: Readonly<Record<string, number>> = {
  replica: 4,
  integrity: 3,
  cluster: 2,
  archive: 2,
};

export function drawHistoryOptions(
  levels: readonly LevelDefinition[],
  random: Prng,
  nodes: number | undefined,
): ReplicaOptions {
  const { name, drawOptions } = random.pick(
    levels.flatMap(({ name, drawOptions }) =>
      drawOptions === undefined
        ? []
        : Array.from({ length: WEIGHTS[name] ?? 1 }, () => ({ name, drawOptions })),
    ),
  );
  const options = drawOptions(random.split('like'), nodes);
  const mayBeDamaged = name === 'replica' || name === 'integrity';
  const more = random.split('faults and load');
  const isPeriodic = name === 'replica' && more.chance(0.25);
  const drawn: ReplicaOptions = {
    ...options,
    workload: {
      ...options.workload,
      paddingProbability: random.split('padding').pick([0, 0.05, 0.3]),
    },
    ...(name === 'replica' && { yesterdayMs: random.pick([0, 3_000, 3_000]) }),
    history: {
      like: name,
      beginsInTheMorning: random.chance(0.4),
      damageMeanMs: mayBeDamaged && random.chance(0.5) ? random.pick([1_000, 4_000]) : undefined,
      damagesAll: name === 'replica' && more.chance(0.6),
      unreadableMeanMs: name === 'replica' && more.chance(0.3) ? 4_000 : undefined,
      config: {
        blockBytes: random.pick([400, 2_000, 32_768]),
        ioChunkBytes: random.pick([500, 8_000]),
        fileTransactionsMax: random.pick([16, 100, 100_000]),
        fileBytesMax: random.pick([8_000, 10_000_000]),
        mergeCount: random.pick([2, 3, 10]),
        fileSpanMs: random.pick([500, 3_600_000]),
        cacheBytesMax: random.pick([0, 100_000]),
      },
    },
  };
  return isPeriodic ? withPeriodicLoad(drawn, more) : drawn;
}

/** Many small files, and a large one now and then, all in one bucket. */
function withPeriodicLoad(options: ReplicaOptions, random: Prng): ReplicaOptions {
  const history = options.history!;
  const config = {
    ...history.config,
    fileTransactionsMax: 100_000,
    fileBytesMax: 10_000_000,
    mergeCount: 10,
    fileSpanMs: 3_600_000,
  };
  return {
    ...options,
    flushIntervalMs: 50,
    workload: { ...options.workload, batch: { periodMs: random.between(400, 900), count: 12 } },
    history: { ...history, config },
  };
}
