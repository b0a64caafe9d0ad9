// One run at any level, and the search for a seed that finds a mutant.

import { runCombinedSimulation } from './combined/simulation.ts';
import { definitionOf } from './levels.ts';
import { withMutant } from './mutate.ts';
import { runRaftSimulation } from './raft-sim.ts';
import { runReplicaSimulation } from './replica-sim.ts';
import type { Level, RunRequest, RunResult } from './run-result.ts';

/** A mutant that one seed in 100 finds escapes this many once in 20,000 searches. */
export const SEARCH_SEEDS = 1_000;

export async function runLevel(level: Level, request: RunRequest): Promise<RunResult> {
  const { drawOptions, story } = definitionOf(level);
  if (level === 'combined' || story !== undefined) return runCombinedSimulation(request, story);
  return drawOptions === undefined
    ? runRaftSimulation(request)
    : runReplicaSimulation(request, { name: level, drawOptions });
}

export function requestOf(seed: number): RunRequest {
  return { seed: String(seed), nodes: undefined, print: undefined };
}

export interface Seeds {
  readonly first: number;
  readonly count: number;
}

/** The arguments of run.ts. */
export function wordsFor(level: Level, { first, count }: Seeds): string[] {
  return ['--level', level, '--seed', String(first), '--seeds', String(count)];
}

export interface MutantFound {
  /** Proves something only if it passes without the mutant. */
  readonly seed: number;
  readonly invariant: string;
}

/** The first of the seeds that fails with the mutant. */
export async function findMutant(
  level: Level,
  name: string,
  seeds: Seeds,
): Promise<MutantFound | undefined> {
  const { output, exitCode } = await withMutant(name, (copy) => copy.run(wordsFor(level, seeds)));
  const violated = /^violated (.+) by seed (\d+)$/m.exec(output);
  if (violated !== null) return { invariant: violated[1] ?? '', seed: Number(violated[2]) };
  // A program that cannot be run at all shows nothing.
  if (exitCode !== 0) throw new Error(`the simulator did not run with ${name}:\n${output}`);
  return undefined;
}

/** `count` seeds from `first` on. */
export function seedRange(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => first + i);
}
