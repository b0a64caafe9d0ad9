// The levels of the simulator (docs/internals/testing.md): its own, and those of the features.

import { drawDurableOptions } from './durable/scenario.ts';
import { drawFamilyOptions } from './family/scenario.ts';
import type { LevelDefinition } from './feature.ts';
import { FEATURES } from './features.ts';
import { healthStory } from './health/story.ts';
import { drawHistoryOptions } from './history-options.ts';
import { drawManagedOptions } from './managed-options.ts';
import { OperatorStory } from './operators/story.ts';
import {
  drawClusterOptions,
  drawIntegrityOptions,
  drawRepairOptions,
  drawReplicaOptions,
  drawTargetOptions,
} from './options.ts';
import { LatePaymentStory } from './payments/late-story.ts';
import { drawPaymentOptions } from './payments/scenario.ts';
import type { Level } from './run-result.ts';
import { drawCopiesOptions } from './scenarios/copies.ts';
import { drawStartsOptions } from './scenarios/prepared-starts.ts';
import { drawResultsOptions } from './scenarios/saga-results.ts';
import { drawZonesOptions } from './scenarios/zones.ts';

const BASIC: readonly LevelDefinition[] = [
  { name: 'raft', summary: 'cores of consensus alone', ciSeeds: 125 },
  { name: 'replica', summary: 'whole nodes', ciSeeds: 125, drawOptions: drawReplicaOptions },
  {
    name: 'cluster',
    summary: 'whole nodes that are added, removed, wiped and upgraded',
    ciSeeds: 50,
    drawOptions: drawClusterOptions,
  },
  {
    name: 'repair',
    summary: 'whole nodes whose transactions an operator repairs',
    ciSeeds: 10,
    drawOptions: drawRepairOptions,
  },
  {
    name: 'integrity',
    summary: 'whole nodes with backups, stale reads, restored disks and wrong clocks',
    ciSeeds: 10,
    drawOptions: drawIntegrityOptions,
  },
  {
    name: 'targets',
    summary: 'whole nodes with paused and dead services, alerts, and rival workflow runs',
    ciSeeds: 4,
    drawOptions: drawTargetOptions,
  },
  ...FEATURES.flatMap(({ level }) => level ?? []),
];

const DEFINITIONS: readonly LevelDefinition[] = [
  ...BASIC,
  {
    name: 'history',
    summary: 'any of these with history files, which are merged, migrated, dropped and damaged',
    ciSeeds: 30,
    drawOptions: (random, nodes) => drawHistoryOptions(BASIC, random, nodes),
  },
  {
    name: 'results',
    summary: 'whole nodes with sagas that put the result of a step into later payloads',
    ciSeeds: 6,
    drawOptions: drawResultsOptions,
  },
  {
    name: 'starts',
    summary: 'whole nodes with sagas that start when a local transaction commits',
    ciSeeds: 6,
    drawOptions: drawStartsOptions,
  },
  {
    name: 'payments',
    summary:
      'whole nodes with sagas, messages and workflows whose provider has idempotency keys and no barrier',
    ciSeeds: 6,
    drawOptions: drawPaymentOptions,
  },
  {
    name: 'late-payments',
    summary:
      'presets whose provider decides late and sends webhooks, through failovers and a restore',
    ciSeeds: 50,
    story: (world, clusterOf) => new LatePaymentStory(world, clusterOf).run(),
  },
  {
    name: 'copies',
    summary: 'whole nodes, a quorum of which starts on copied directories',
    ciSeeds: 6,
    drawOptions: drawCopiesOptions,
  },
  {
    name: 'managed',
    summary: 'whole nodes whose leader adds, replaces and removes members to match a declared list',
    ciSeeds: 25,
    drawOptions: drawManagedOptions,
  },
  {
    name: 'durable',
    summary: 'whole nodes with typed workflows, whose programs crash and freeze',
    ciSeeds: 25,
    drawOptions: drawDurableOptions,
  },
  {
    name: 'queues',
    summary: 'whole nodes whose workflows and check-backs go through a queue',
    ciSeeds: 10,
    drawOptions: drawDurableOptions,
  },
  {
    name: 'family',
    summary: 'whole nodes with typed workflows that have children and continue as new',
    ciSeeds: 6,
    drawOptions: drawFamilyOptions,
  },
  {
    name: 'zones',
    summary: 'whole nodes that are far apart, with a preferred zone for the leader that changes',
    ciSeeds: 10,
    drawOptions: drawZonesOptions,
  },
  {
    name: 'health',
    summary: 'full disks, wrong clocks and slow or failing services, against the list of problems',
    ciSeeds: 40,
    story: healthStory,
  },
  {
    name: 'operators',
    summary: "pause rules and restarts, through failovers, judged by a bank's calls",
    ciSeeds: 40,
    story: (world, clusterOf) => new OperatorStory(world, clusterOf).run(),
  },
  {
    name: 'combined',
    summary:
      "random programs, repairs, restores and faults at once, judged by the services' ledgers",
    ciSeeds: 200,
  },
];

export const LEVELS: readonly Level[] = DEFINITIONS.map(({ name }) => name);

/** @throws if the level belongs to a feature that was removed. */
export function definitionOf(level: Level): LevelDefinition {
  const found = DEFINITIONS.find(({ name }) => name === level);
  if (found === undefined) throw new Error(`the simulator has no level ${level}`);
  return found;
}
