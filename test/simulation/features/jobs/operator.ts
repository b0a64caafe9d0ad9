// The operator who repairs transactions (repairer.ts) also starts and stops jobs, with the same random stream.

import type { AdminInput } from '../../../../src/engine/admin/command.ts';
import type { AppliedEntry } from '../../../../src/engine/commands/index.ts';
import type { EngineFeature } from '../../../../src/engine/replica/index.ts';
import {
  ENDED_JOBS,
  RUNNING_JOBS,
  startJob,
  stopJob,
} from '../../../../src/features/jobs/commands.ts';
import { JOBS_ENGINE } from '../../../../src/features/jobs/engine.ts';
import type { Repairer } from '../../repairer.ts';
import type { Scenario, ScenarioWorld } from '../../scenario.ts';
import { JobWatch } from './watch.ts';

export class JobOperator implements Scenario {
  readonly #watch = new JobWatch();
  readonly stats = this.#watch.stats;
  readonly #world: ScenarioWorld;
  readonly #repairer: Repairer;
  #jobCount = 0;

  constructor(world: ScenarioWorld, repairer: Repairer) {
    this.#world = world;
    this.#repairer = repairer;
  }

  featureAt(): EngineFeature {
    return JOBS_ENGINE;
  }

  start(): void {
    const { random } = this.#repairer;
    this.#world.time.after(random.exponential(this.#repairer.options.jobMeanMs), () => {
      if (!this.#world.participants.faulty) return;
      if (random.chance(0.15)) this.#repairer.propose(stopJob, { id: `job${this.#jobCount}` });
      else
        this.#startJob(
          random.pick(['retry', 'retry', 'abort'] as const),
          random.pick([{}, {}, { stuck: true }]),
        );
      this.start();
    });
  }

  applied(entry: AppliedEntry): void {
    this.#watch.applied(entry);
  }

  /** Parked transactions are retried by a job, before the repairer would retry them one by one. */
  missing(): string | undefined {
    const state = this.#world.hosts[0]?.replica?.admin.state;
    if (state === undefined) return 'the first node is down';
    const running = RUNNING_JOBS.names(state);
    if (running.length > 0) return `jobs at work: ${running.join(', ')}`;
    for (const job of ENDED_JOBS.all(state)) this.#watch.ended(job);
    const { parked } = this.#repairer;
    if (parked.size === 0) return undefined;
    this.#startJob('retry', { errorKind: 'parked' });
    return `parked: ${[...parked].join(', ')}`;
  }

  #startJob(action: 'retry' | 'abort', filter: AdminInput<typeof startJob>['filter']): void {
    this.#jobCount += 1;
    const ratePerSecond = this.#repairer.random.pick([10, 30, 200]);
    const uncounted = {
      total: 0,
      newestMs: Number.MAX_SAFE_INTEGER,
      countMax: null,
      notUndoneMax: Number.MAX_SAFE_INTEGER,
    };
    this.#repairer.propose(startJob, {
      id: `job${this.#jobCount}`,
      action,
      filter,
      ratePerSecond,
      ...uncounted,
    });
  }
}
