// Sagas, messages and typed workflows whose steps have idempotency keys (engine/patterns/keyed-steps.ts). The oracle
// checks their ledger. When the faults are over, each must end, or be stuck and name the key for the operator.

import type { AppliedEntry } from '../../../src/engine/commands/index.ts';
import type { BranchCall } from '../../../src/engine/targets/index.ts';
import { DurableWatch } from '../durable/watch.ts';
import { drawReplicaOptions, type ReplicaOptions } from '../options.ts';
import type { Prng } from '../prng.ts';
import type { ReplicaHost } from '../replica-host.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';
import { HiddenTime } from './hidden-time.ts';
import { PaymentOperator } from './operator.ts';
import { LATE_MS_MAX, LATENCY_MEAN_MS, Provider } from './provider.ts';
import { payByMessage, payBySaga } from './submissions.ts';
import { PayingWorkflows } from './workflows.ts';

const KINDS = ['saga', 'saga', 'saga', 'message', 'workflow', 'workflow', 'orphan'] as const;

export function drawPaymentOptions(random: Prng, nodes: number | undefined): ReplicaOptions {
  const options = drawReplicaOptions(random, nodes);
  const trouble = {
    latencyMeanMs: LATENCY_MEAN_MS,
    lateProbability: 0.3,
    lateMaxMs: LATE_MS_MAX,
    lostAnswerProbability: 0.2,
  };
  return {
    ...options,
    durationMs: Math.round(options.durationMs / 2),
    faults: {
      ...options.faults,
      transferMeanMs: random.pick([700, 3_000]),
      wallJumpMeanMs: options.faults.wallJumpMeanMs && options.faults.wallJumpMeanMs / 4,
    },
    participants: { ...options.participants, ...trouble },
    workload: { ...options.workload, sagaMeanMs: 1_000 },
  };
}

export class Payments implements Scenario {
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #provider: Provider;
  readonly #operator: PaymentOperator;
  readonly #workflows: PayingWorkflows;
  readonly #hidden: HiddenTime;
  readonly #watch = new DurableWatch();
  readonly #gids: string[] = [];

  constructor(world: ScenarioWorld, random: Prng) {
    this.#world = world;
    this.#random = random;
    this.#provider = new Provider(world.time, random.split('provider'), (entry) => {
      world.note(0, 'effect', `${entry.op} ${entry.gid}/${entry.branchId} ${entry.amount}`);
      world.oracle.effect(entry);
    });
    this.#hidden = new HiddenTime(world, (hiddenMs) => this.#provider.excuse(hiddenMs));
    this.#operator = new PaymentOperator(world, random.split('operator'), this.#provider);
    this.#workflows = new PayingWorkflows(world, random.split('workflows'), this.#provider);
    world.participants.onPlainCall = (call) => this.#provider.serve(call);
  }

  get stats() {
    return {
      ...this.#provider.stats,
      'provider.excusedOutages': this.#hidden.count,
      'provider.stuck': this.#operator.stuckCount,
      'provider.orphans': this.#workflows.failedOrphanCount,
    };
  }

  start(): void {
    const world = this.#world;
    this.#workflows.start();
    repeatWhileFaulty(world, this.#random, 120, () => {
      const kind = this.#random.pick(KINDS);
      const gid = `pay-${kind}${this.#gids.length}`;
      const random = this.#random.split(gid);
      this.#gids.push(gid);
      const pay = {
        saga: () => payBySaga(world, gid, random),
        message: () => payByMessage(world, gid, random),
        workflow: () => this.#workflows.pay(gid, random),
        orphan: () => this.#workflows.payAsOrphan(gid, random),
      };
      world.client.launch(pay[kind]);
    });
  }

  applied(entry: AppliedEntry): void {
    this.#watch.applied(entry);
    this.#hidden.applied(entry);
  }

  called({ replica }: ReplicaHost, call: BranchCall): void {
    this.#hidden.observe();
    // The watch would take the cluster's repeat of an action for a callback.
    if (replica !== undefined && call.op !== 'action')
      this.#watch.called(call, replica.store.appliedIndex, replica.raft.logTimeNowMs());
  }

  missing(): undefined {
    for (const gid of this.#gids) this.#operator.resolveStuck(gid);
  }
}
