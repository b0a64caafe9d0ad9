// Two processes compete for the lease of one workflow, and now and then one of them stalls (workflow-lease.ts L1 and workflow-lease.ts L2).

import type { AppliedEntry } from '../../../src/engine/commands/index.ts';
import type { WorkflowLease } from '../../../src/engine/transaction/index.ts';
import { inputOf } from '../plans.ts';
import type { Prng } from '../prng.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';
import { InvariantViolated } from '../violation.ts';

const GID = 'rivals';

export class RivalRuns implements Scenario {
  readonly stats = { 'lease.takeovers': 0, 'lease.fenced': 0 };
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #replaced = new Set<string>();
  #lease: WorkflowLease | undefined;
  #runCount = 0;

  constructor(world: ScenarioWorld, random: Prng) {
    this.#world = world;
    this.#random = random;
  }

  start(): void {
    for (let count = 0; count < 2; count++)
      repeatWhileFaulty(this.#world, this.#random, 500, () => this.#run());
  }

  applied({ index, timeMs, changes }: AppliedEntry): void {
    for (const { gid, after } of changes) {
      if (gid !== GID) continue;
      const before = this.#lease;
      this.#lease = after?.state.lease;
      if (before === undefined || this.#lease === undefined || this.#lease.run === before.run)
        continue;
      if (timeMs < before.untilMs)
        throw new InvariantViolated(
          'WORKFLOW',
          `entry ${index} takes the lease from ${before.run} before it has expired`,
        );
      this.#replaced.add(before.run);
      this.stats['lease.takeovers'] += 1;
    }
  }

  async #run(): Promise<void> {
    const { client, participants } = this.#world;
    const random = this.#random;
    const run = `run${++this.#runCount}`;
    const transaction = inputOf(GID, 'workflow', { workflowRun: run });
    await client.ask({ kind: 'prepareWorkflow', transaction, defaults: client.defaults }, random);
    if (this.#lease?.run !== run) return;
    const registration = { kind: 'workflow', op: 'renew', status: '', run } as const;
    const renew = {
      kind: 'registerBranch',
      gid: GID,
      branchId: '00',
      registration,
      payload: new Uint8Array(),
    } as const;
    while (participants.faulty) {
      await client.pause(random.pick([1_000, 7_000]));
      const isReplaced = this.#replaced.has(run);
      const { outcome } = await client.ask(renew, random);
      if (!isReplaced || outcome?.kind !== 'applied') continue;
      client.demand(
        outcome.result.kind === 'error',
        GID,
        outcome.result,
        `a renewal by the replaced ${run}`,
      );
      this.stats['lease.fenced'] += 1;
      return;
    }
  }
}
