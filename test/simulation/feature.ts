// What a feature brings to the simulator: its folder in features/ exports this as `FEATURE`.

import type { MachineFeature } from '../../src/engine/machine/index.ts';
import type { Feature } from '../../src/server/admin/feature.ts';
import type { Story } from './combined/story.ts';
import type { Mutant } from './mutants/types.ts';
import type { ReplicaOptions } from './options.ts';
import type { Prng } from './prng.ts';
import type { Repairer } from './repairer.ts';
import type { Level } from './run-result.ts';
import type { Scenario, ScenarioWorld } from './scenario.ts';

export interface LevelDefinition {
  readonly name: Level;
  /** For `--help`. */
  readonly summary: string;
  /** The full run of CI has the seeds from 1 to this one. `fresh.ts --forever` begins with the next. */
  readonly ciSeeds: number;
  /** Absent: the level has its own harness (run-level.ts). */
  readonly drawOptions?: (random: Prng, nodes: number | undefined) => ReplicaOptions;
  readonly story?: Story;
}

export interface FeatureRun {
  readonly level: Level;
  readonly world: ScenarioWorld;
  /** A stream of its own for each name, so that adding a feature changes no other draw. */
  readonly random: (name: string) => Prng;
  /** At the levels with an operator who repairs transactions. */
  readonly repairer: Repairer | undefined;
}

export interface SimulatedFeature {
  /** For reference-state.ts, which executes every command again. */
  readonly machine: MachineFeature;
  /** The feature with its routes, for each node of the level `combined`. */
  readonly combined?: () => Feature;
  readonly level?: LevelDefinition;
  readonly mutants: readonly Mutant[];
  /** Called once for each run of whole nodes. Undefined: its nodes lack the feature. */
  scenario(run: FeatureRun): Scenario | undefined;
}
