// The levels that add a scenario of their own to a run.

import { DurableWorkflows } from './durable/scenario.ts';
import { Families } from './family/scenario.ts';
import { Payments } from './payments/scenario.ts';
import type { Prng } from './prng.ts';
import type { Level } from './run-result.ts';
import type { Scenario, ScenarioWorld } from './scenario.ts';
import { CopiedQuorum } from './scenarios/copies.ts';
import { PreparedStarts } from './scenarios/prepared-starts.ts';
import { QueuedWork } from './scenarios/queues.ts';
import { SagaResults } from './scenarios/saga-results.ts';
import { PreferredZones } from './scenarios/zones.ts';

export const OWN_SCENARIOS: Partial<
  Record<Level, new (world: ScenarioWorld, random: Prng) => Scenario>
> = {
  durable: DurableWorkflows,
  queues: QueuedWork,
  family: Families,
  copies: CopiedQuorum,
  results: SagaResults,
  starts: PreparedStarts,
  payments: Payments,
  zones: PreferredZones,
};
