// The workflows of the level `durable` and the starts on commit of the level `starts`, with workers that poll a queue.
// The invariants of those levels hold unchanged. Each program also has the barrier of another database, and some have
// no other, so a check-back that reaches the wrong barrier aborts a message that has committed.

import { FailureError, OngoingError } from '../../../src/client/index.ts';
import type { AppliedEntry } from '../../../src/engine/commands/index.ts';
import type { BranchCall } from '../../../src/engine/targets/index.ts';
import { DurableWorkflows } from '../durable/scenario.ts';
import type { Prng } from '../prng.ts';
import type { ReplicaHost } from '../replica-host.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';
import { InvariantViolated } from '../violation.ts';
import { PreparedStarts } from './prepared-starts.ts';

const QUEUE = 'bank';
const OWN_DATABASE = 'a'.repeat(22);
const OTHER_DATABASE = 'b'.repeat(22);

export class QueuedWork implements Scenario {
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #workflows: DurableWorkflows;
  readonly #starts: PreparedStarts;
  readonly #counts = { 'queues.checkBacks': 0, 'queues.waited': 0 };

  constructor(world: ScenarioWorld, random: Prng) {
    this.#world = world;
    this.#random = random;
    this.#workflows = new DurableWorkflows(world, random.split('workflows'), (awake, at) => {
      const foreign = {
        databaseId: () => OTHER_DATABASE,
        queryPrepared: () => Promise.reject(new FailureError()),
      };
      const own = {
        databaseId: () => OWN_DATABASE,
        queryPrepared: async ({ gid }: { readonly gid: string }) => {
          await awake();
          this.#checkBack(gid);
        },
      };
      return { queue: QUEUE, barriers: at === 0 ? [foreign] : [foreign, own] };
    });
    const checkBack = `queue:${QUEUE}?barrier=db:${OWN_DATABASE}`;
    this.#starts = new PreparedStarts(world, random.split('starts'), checkBack);
  }

  get stats(): Record<string, number> {
    return { ...this.#workflows.stats, ...this.#starts.stats, ...this.#counts };
  }

  start(): void {
    this.#workflows.start();
    this.#starts.start();
    repeatWhileFaulty(this.#world, this.#random, 200, () => {
      for (const { replica } of this.#world.hosts)
        for (const { backlog } of replica?.queues.liveHere() ?? [])
          this.#counts['queues.waited'] += backlog;
    });
  }

  applied(entry: AppliedEntry): void {
    this.#workflows.applied(entry);
    this.#starts.applied(entry);
  }

  called(host: ReplicaHost, call: BranchCall): void {
    if (call.url.startsWith('queue:'))
      throw new InvariantViolated('DURABLE', `the queue of ${call.gid} is called as a URL`);
    this.#workflows.called(host, call);
  }

  missingAtEnd(): string | undefined {
    this.#workflows.missingAtEnd();
    return this.#starts.missingAtEnd();
  }

  #checkBack(gid: string): void {
    this.#counts['queues.checkBacks'] += 1;
    const { kind } = this.#world.participants.local.checkBack(gid);
    if (kind === 'ongoing') throw new OngoingError();
    if (kind === 'failure') throw new FailureError();
  }
}
