// Typed workflows whose steps have idempotency keys. Some are cancelled or time out. The program of an orphan
// crashes for good, so the cluster alone must roll it back.

import type { BranchCall } from '../../../src/engine/targets/index.ts';
import type { Answer } from '../bank.ts';
import { answerOf, Fleet } from '../durable/fleet.ts';
import { type Deploy, Program } from '../durable/program.ts';
import type { Prng } from '../prng.ts';
import { repeatWhileFaulty, type ScenarioWorld } from '../scenario.ts';
import { drawOrders, type Order, paymentApplication } from './application.ts';
import type { Provider } from './provider.ts';

const NOBODY: Answer = { kind: 'unknown', detail: 'got no answer: connection refused' };

export class PayingWorkflows {
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #application: Deploy<Order[]>;
  readonly #fleet: Fleet<Order[]>;
  readonly #orphans = new Set<string>();

  constructor(world: ScenarioWorld, random: Prng, provider: Provider) {
    this.#world = world;
    this.#random = random;
    const services = { participants: world.participants, provider };
    this.#application = (awake, own) => paymentApplication(services, awake, own);
    this.#fleet = new Fleet(world, random, this.#application);
  }

  /** Those that the cluster has rolled back. */
  get failedOrphanCount(): number {
    return [...this.#orphans].filter((gid) => this.#world.oracle.status(gid) === 'failed').length;
  }

  start(): void {
    const { participants } = this.#world;
    this.#fleet.start();
    const others = participants.onCallback;
    participants.onCallback = (call) =>
      call.op.startsWith('paying') ? this.#serve(call) : others(call);
    const meanMs = this.#random.pick([700, 3_000]);
    repeatWhileFaulty(this.#world, this.#random.split('faults'), meanMs, () => this.#fleet.harm());
  }

  async pay(gid: string, random: Prng): Promise<void> {
    const { client, participants } = this.#world;
    const orders = drawOrders(random, participants.bank.balances.length, true);
    const which = random.chance(0.3) ? 1 : 0;
    await this.#fleet.insist(random, ({ worker, workflows }) =>
      worker.start(workflows[which]!, orders, { gid }),
    );
    client.accepted(gid);
    if (!random.chance(0.4)) return;
    await client.pause(random.exponential(random.pick([20, 1_000])));
    await this.#fleet.insist(random, (program) =>
      program.client.workflow(program.workflows[which]!, gid).cancel(),
    );
  }

  async payAsOrphan(gid: string, random: Prng): Promise<void> {
    const { client, participants } = this.#world;
    const orders = drawOrders(random, participants.bank.balances.length, false);
    const program = new Program(this.#world, random.split('program'), this.#application);
    this.#orphans.add(gid);
    void program.worker
      .start(program.workflows[1]!, orders, { gid })
      .then(() => client.accepted(gid), answerOf);
    await client.pause(random.exponential(random.pick([50, 1_000])));
    program.crash();
  }

  #serve(call: BranchCall): Promise<Answer> {
    return this.#orphans.has(call.gid) ? Promise.resolve(NOBODY) : this.#fleet.serve(call);
  }
}
