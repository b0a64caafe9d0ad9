// Everything about a run that is not fixed is drawn here from its seed, and printed.
//
// Owns: the ranges. Swarm testing: each seed also switches whole kinds of fault off, so that rare
// combinations (only pauses, only torn writes, a perfect network with bad disks) occur.
//
// Sources: raft simulators' published ranges (TigerBeetle, openraft); Groce et al. 2012 (swarm).

import type { AlertsConfig } from '../../src/engine/alerts/index.ts';
import type { HistoryConfig } from '../../src/engine/history/index.ts';
import type { SchedulerConfig } from '../../src/engine/scheduler/index.ts';
import type { StoreConfig } from '../../src/engine/store/index.ts';
import { CLUSTER_VERSION_MAX, CLUSTER_VERSION_MIN, type RaftConfig } from '../../src/raft/index.ts';
import type { ManagedOptions } from './managed-options.ts';
import type { Prng } from './prng.ts';
import {
  type DiskOptions,
  drawDiskOptions,
  drawNetworkOptions,
  drawRaftConfig,
  type FaultOptions,
} from './raft-options.ts';
import type { Level } from './run-result.ts';
import { PROBATION_MS } from './scenarios/wrong-clocks.ts';
import type { NetworkOptions } from './sim-network.ts';
import type { ParticipantOptions } from './sim-participants.ts';
import type { WorkloadOptions } from './workload.ts';

/**
 * What an old program knows. While the previous release has today's cluster version, a cluster of
 * this version is outdated, and serves only after it is finalized.
 */
export const OLD_CLUSTER_VERSION = CLUSTER_VERSION_MAX - 1;

export interface OperatorOptions {
  /** The cluster version at the beginning, which is also all that its first programs know. */
  readonly firstVersion: number;
  /** So many ask for changes, without knowing of each other. */
  readonly operators: number;
  readonly requestMeanMs: number;
  readonly votersMin: number;
  readonly wipeMeanMs: number | undefined;
  /** Probability that a fault strikes a node which has just learnt something about the members. */
  readonly strikeProbability: number;
}

export function drawClusterOptions(random: Prng, nodes: number | undefined): ReplicaOptions {
  const options = drawReplicaOptions(random, nodes);
  // The patterns have their crowds at the level below. Here, more runs find more than larger ones.
  const sagaMeanMs = random.pick([100, 300, 1_000]);
  const yesterdayMs = random.pick([0, 3_000]);
  const firstVersion = random.pick([OLD_CLUSTER_VERSION, CLUSTER_VERSION_MAX, CLUSTER_VERSION_MAX]);
  return {
    ...options,
    workload: { ...options.workload, sagaMeanMs },
    // The operator begins only in the morning, and an outdated cluster does no work before that.
    yesterdayMs: firstVersion < CLUSTER_VERSION_MIN ? 0 : yesterdayMs,
    operator: {
      firstVersion,
      operators: random.pick([1, 2]),
      requestMeanMs: random.pick([300, 1_000, 3_000]),
      votersMin: options.nodes < 3 ? 1 : random.pick([1, 3, 3]),
      wipeMeanMs: random.chance(0.6) ? random.pick([3_000, 10_000]) : undefined,
      strikeProbability: random.pick([0, 0.02, 0.1]),
    },
  };
}

export interface RepairOptions {
  /** For each call. */
  readonly repairProbability: number;
  readonly jobMeanMs: number;
}

export function drawRepairOptions(random: Prng, nodes: number | undefined): ReplicaOptions {
  const options = drawReplicaOptions(random, nodes);
  const { workload, faults, participants } = options;
  return {
    ...options,
    durationMs: Math.round(options.durationMs / 2),
    segmentBytes: 256 * 1024,
    // Jobs need stuck transactions to work on, and leaders that change under them.
    faults: { ...faults, transferMeanMs: random.pick([700, 3_000]) },
    participants: {
      ...participants,
      breakProbability: random.pick([0.1, 0.4]),
      lateProbability: 0.1,
    },
    workload: {
      ...workload,
      sagaMeanMs: random.pick([60, 200]),
      mix: { ...workload.mix, saga: Math.max(...Object.values(workload.mix)) },
      sagaHeaders: { 'Assent-Park-After-Retries': random.pick(['0', '1', '9']) },
    },
    repair: { repairProbability: random.pick([0.15, 0.6]), jobMeanMs: random.pick([200, 1_000]) },
  };
}

export interface IntegrityOptions {
  readonly staleReads: boolean;
  readonly restores: boolean;
  readonly wrongClocks: boolean;
}

export function drawIntegrityOptions(random: Prng, nodes: number | undefined): ReplicaOptions {
  const options = drawReplicaOptions(random, nodes);
  const { workload, faults, comparison } = options;
  const kind = random.pick([
    'stale',
    'stale',
    'restores',
    'restores',
    'clocks',
    'clocks',
    'all',
    'large',
  ]);
  const has = (one: string): boolean => kind === one || kind === 'all';
  const isLarge = kind === 'large';
  return {
    ...options,
    integrity: { staleReads: has('stale'), restores: has('restores'), wrongClocks: has('clocks') },
    durationMs: Math.round(options.durationMs * (isLarge ? 0.3 : 0.7)),
    yesterdayMs: isLarge ? 1_000 : random.pick([0, 0, 2_000]),
    scheduler: { purgeIntervalMs: 700, purgeBatchMax: 100 },
    faults: { ...faults, wallJumpMeanMs: undefined },
    // Some damage is found by nothing but the comparison.
    comparison: { ...comparison, compareIntervalMs: random.pick([270, 730]) },
    workload: {
      ...workload,
      sagaMeanMs: random.pick([60, 200]),
      queryMeanMs: 100,
      ...(has('clocks') && {
        usesDates: true,
        delayProbability: 0.7,
        mix: { ...workload.mix, msg: 1 },
      }),
      ...(isLarge && { largeCount: 42 }),
    },
    // Only a value that was flushed twice has an older version on the disk.
    ...(has('stale') && { flushIntervalMs: 50 }),
    ...(has('clocks') && { outageConfirmationMs: PROBATION_MS }),
    // The operator who restores a disk needs one that can be written.
    ...(has('restores') && { diskErrorMeanMs: undefined, noSpaceMeanMs: undefined }),
    ...(isLarge && { segmentBytes: 256 * 1024 }),
  };
}

export function drawTargetOptions(random: Prng, nodes: number | undefined): ReplicaOptions {
  const options = drawReplicaOptions(random, nodes);
  const { workload, faults } = options;
  return {
    ...options,
    durationMs: Math.round(options.durationMs * 0.7),
    scheduler: { unfinishedMax: random.pick([5, 20]) },
    // The checks read the states of the nodes, and must not be the first to meet damage.
    faults: { ...faults, damageProbability: 0 },
    participants: {
      ...options.participants,
      queueMeanMs: random.pick([0.2, 50]),
      signalsOverload: true,
    },
    workload: {
      ...workload,
      sagaMeanMs: random.pick([100, 300]),
      mix: { ...workload.mix, saga: 1 },
      waitProbability: 0.7,
      // Longer than a wait lasts.
      clientTimeoutMs: 10_000,
    },
    alerts: {
      retryLimit: random.pick([1, 3]),
      intervalMsMax: 8_000,
      updateIntervalMs: 2_000,
      quietMs: random.pick([500, 3_000]),
      inflightMax: 2,
      attemptsMax: 100,
      retryDelayMs: 100,
    },
  };
}

export interface HistoryOptions {
  /** The level whose workload, operators and faults the run has. */
  readonly like: Level;
  /** Yesterday had no history, so its transactions are migrated. */
  readonly beginsInTheMorning: boolean;
  readonly damageMeanMs: number | undefined;
  /** Not only a minority is damaged, but each node in other places. */
  readonly damagesAll: boolean;
  /** Reads fail for a while, on one node or on all. */
  readonly unreadableMeanMs: number | undefined;
  readonly config: HistoryConfig;
}

export interface ReplicaOptions {
  /** Absent: finished transactions stay in the live state. */
  readonly history?: HistoryOptions;
  /** Absent: no backups are taken, and none of these faults happens. */
  readonly integrity?: IntegrityOptions;
  /** Absent: there are no alerts, and no service is paused or dead. */
  readonly alerts?: AlertsConfig;
  readonly outageConfirmationMs?: number;
  readonly candidateEligibleMsMin?: number;
  /** Absent: nobody repairs transactions. */
  readonly repair?: RepairOptions;
  /** Absent: members and programs never change. */
  readonly operator?: OperatorOptions;
  /** Absent: no members are declared. */
  readonly managed?: ManagedOptions;
  /** Clients have worked for so long a day earlier. The retention of their transactions ends during the run. */
  readonly yesterdayMs?: number;
  readonly scheduler?: Partial<SchedulerConfig>;
  readonly nodes: number;
  readonly durationMs: number;
  readonly clockSkewMax: number;
  readonly config: RaftConfig;
  readonly network: NetworkOptions;
  readonly faults: FaultOptions;
  /** Mean true milliseconds between failing writes, and between windows without space. */
  readonly diskErrorMeanMs: number | undefined;
  readonly noSpaceMeanMs: number | undefined;
  /** Between stalls of a log's disk, while the state's disk goes on. */
  readonly stallMeanMs: number | undefined;
  readonly stallMaxMs: number;
  /** Between ambushes: those who hold an entry die, those who lack it live. */
  readonly ambushMeanMs: number | undefined;
  /** Probability that a node whose disk may be damaged loses the sector of a vote it just gave. */
  readonly voteLossProbability: number;
  readonly chunkDamageProbability: number;
  readonly disk: DiskOptions;
  readonly kvMeanMs: number;
  readonly segmentBytes: number;
  readonly entryCommandsMax: number;
  readonly trailingEntries: number;
  readonly flushIntervalMs: number;
  readonly comparison: Pick<StoreConfig, 'compareIntervalMs' | 'compareKeysMax' | 'scrubBytesMax'>;
  readonly commitEachResult: boolean;
  readonly participants: ParticipantOptions;
  readonly workload: WorkloadOptions;
}

export function drawReplicaOptions(random: Prng, nodes: number | undefined): ReplicaOptions {
  const maybe = (probability: number, from: number, to: number): number | undefined => {
    const on = random.chance(probability);
    const value = Math.round(random.between(from, to));
    return on ? value : undefined;
  };
  const accounts = random.pick([4, 10, 30]);
  const config = drawRaftConfig(random);
  const stalls = random.split('stalls');
  const ambushes = random.split('ambushes');
  const patterns = random.split('patterns');
  return {
    nodes: nodes ?? random.pick([1, 3, 3, 3, 3, 3, 3, 5]),
    durationMs: Math.round(random.between(10_000, 30_000)),
    clockSkewMax: random.pick([0, 0.01, 0.05]),
    config: {
      ...config,
      appendBytesMax: Math.max(4_000, config.appendBytesMax),
      inflightBytesMax: Math.max(8_000, config.inflightBytesMax),
      uncommittedBytesMax: Math.max(64_000, config.uncommittedBytesMax),
      pendingReadsMax: 1_000,
    },
    network: drawNetworkOptions(random),
    faults: {
      killMeanMs: maybe(0.7, 2_000, 12_000),
      powerCutMeanMs: maybe(0.6, 2_000, 12_000),
      allKilledMeanMs: maybe(0.2, 8_000, 30_000),
      pauseMeanMs: maybe(0.5, 2_000, 12_000),
      pauseMaxMs: random.pick([300, 1_500, 8_000]),
      partitionMeanMs: maybe(0.6, 2_000, 10_000),
      partitionMaxMs: random.pick([500, 3_000, 8_000]),
      wallJumpMeanMs: maybe(0.3, 2_000, 20_000),
      wallJumpMaxMs: random.pick([1_000, 60_000, 3_600_000]),
      transferMeanMs: maybe(0.4, 2_000, 15_000),
      damageProbability: random.chance(0.5) ? random.between(0.1, 0.6) : 0,
      downMaxMs: random.pick([300, 1_500, 5_000]),
    },
    diskErrorMeanMs: maybe(0.2, 5_000, 20_000),
    noSpaceMeanMs: maybe(0.2, 5_000, 20_000),
    stallMeanMs: stalls.chance(0.3) ? Math.round(stalls.between(2_000, 8_000)) : undefined,
    stallMaxMs: stalls.pick([500, 3_000]),
    ambushMeanMs: ambushes.chance(0.3) ? Math.round(ambushes.between(3_000, 10_000)) : undefined,
    voteLossProbability: ambushes.pick([0, 0, 0.3]),
    chunkDamageProbability: random.pick([0, 0, 0.1]),
    disk: drawDiskOptions(random),
    kvMeanMs: random.pick([0.1, 1, 5]),
    segmentBytes: random.pick([8, 16, 64]) * 1024,
    entryCommandsMax: random.pick([8, 1_024]),
    trailingEntries: random.pick([10, 50, 1_000]),
    flushIntervalMs: random.pick([50, 200, 500, 5_000]),
    comparison: drawComparisonOptions(random.split('comparison')),
    commitEachResult: random.chance(0.2),
    participants: {
      accounts,
      latencyMeanMs: random.pick([1, 10, 50]),
      refuseProbability: random.pick([0, 0.05, 0.2]),
      ongoingProbability: random.pick([0, 0.05, 0.2]),
      breakProbability: random.pick([0, 0.05, 0.2]),
      lostAnswerProbability: random.pick([0, 0.02, 0.1]),
      lateProbability: random.pick([0, 0.02, 0.1]),
      lateMaxMs: random.pick([1_000, 6_000, 20_000]),
    },
    workload: {
      sagaMeanMs: random.pick([30, 100, 300]),
      stepsMax: random.pick([2, 4, 7]),
      accounts,
      concurrentProbability: random.pick([0, 0.3, 1]),
      waitProbability: random.pick([0, 0.3, 1]),
      timeoutProbability: random.pick([0, 0.3]),
      retryLimitProbability: random.pick([0, 0.2]),
      repeatProbability: random.pick([0, 0.2]),
      forceStopProbability: random.pick([0, 0, 0.02]),
      hurryProbability: random.pick([0, 0.5]),
      prepareProbability: random.pick([0, 0.2]),
      ...drawPatternOptions(patterns),
      queryMeanMs: random.pick([100, 1_000]),
      clientTimeoutMs: random.pick([4_000, 10_000]),
      requestTimeoutMs: random.pick([1_000, 3_000]),
    },
  };
}

function drawComparisonOptions(random: Prng): ReplicaOptions['comparison'] {
  return {
    // Some runs have none, because its entries would wake a cluster that is stuck.
    compareIntervalMs: random.pick([270, 270, 730, 1e9]),
    compareKeysMax: random.pick([20, 2_000]),
    scrubBytesMax: random.pick([4_000, 1_000_000]),
  };
}

/** All patterns at once, or one alone: what is rare in a crowd is frequent then. */
function drawPatternOptions(random: Prng) {
  const none = { saga: 0, tcc: 0, xa: 0, msg: 0, workflow: 0 };
  return {
    mix: random.pick([
      { saga: 1, tcc: 1, xa: 1, msg: 1, workflow: 1 },
      { saga: 1, tcc: 1, xa: 1, msg: 1, workflow: 1 },
      { saga: 3, tcc: 1, xa: 1, msg: 1, workflow: 1 },
      { ...none, saga: 1 },
      { ...none, saga: 1 },
      { ...none, tcc: 1, xa: 1 },
      { ...none, msg: 1 },
      { ...none, workflow: 1 },
    ]),
    nestedProbability: random.pick([0, 0.3]),
    contradictProbability: random.pick([0, 0.2]),
    delayProbability: random.pick([0, 0.2]),
    ownWordsProbability: random.pick([0, 0.5]),
    topics: random.pick([0, 1, 3]),
    topicMeanMs: random.pick([300, 1_500]),
    deathProbability: random.pick([0, 0.02, 0.15]),
    doubleProbability: random.pick([0, 0, 0.1]),
  };
}

/** One `key=value` per option, nested keys joined by dots, in a fixed order. */
export function describeOptions(options: object, prefix = ''): string[] {
  const lines: string[] = [];
  for (const [key, value] of Object.entries(options)) {
    if (typeof value === 'object' && value !== null) {
      lines.push(...describeOptions(value as object, `${prefix}${key}.`));
    } else {
      lines.push(`${prefix}${key}=${String(value)}`);
    }
  }
  return lines;
}
