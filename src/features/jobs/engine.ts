// The part of jobs (an operator's bulk changes to transactions) that runs in the engine, and so
// also in the simulator.

import type { EngineFeature } from '../../engine/replica/index.ts';
import { COMMANDS } from './commands.ts';
import { JobRunner } from './runner.ts';

export const JOBS_ENGINE: EngineFeature = {
  commands: COMMANDS,
  // Jobs also run in the post-restore quarantine, in which the cluster calls no service, because
  // operators repair its transactions before they end the quarantine.
  leaderTasks: [{ runsInQuarantine: true, start: (leader) => new JobRunner(leader) }],
};
