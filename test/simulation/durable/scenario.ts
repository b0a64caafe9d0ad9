// Typed workflows with random plans, run by programs that crash and freeze. Their clients signal
// and cancel them, and hold the cluster to what it has told them.

import type { WorkflowHandle } from '../../../src/client/index.ts';
import type { AppliedEntry } from '../../../src/engine/commands/index.ts';
import type { BranchCall } from '../../../src/engine/targets/index.ts';
import { commits, drawPlan, type Part } from '../../support/planned-workflow.ts';
import { drawReplicaOptions, type ReplicaOptions } from '../options.ts';
import type { Prng } from '../prng.ts';
import type { ReplicaHost } from '../replica-host.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';
import { InvariantViolated } from '../violation.ts';
import { bankApplication } from './bank-application.ts';
import { Fleet } from './fleet.ts';
import type { Polling, Program } from './program.ts';
import { DurableWatch } from './watch.ts';

const WAIT_MS_MAX = 3_000;

export function drawDurableOptions(random: Prng, nodes: number | undefined): ReplicaOptions {
  const options = drawReplicaOptions(random, nodes);
  return {
    ...options,
    durationMs: Math.round(options.durationMs / 2),
    workload: { ...options.workload, sagaMeanMs: 2_000 },
  };
}

export class DurableWorkflows implements Scenario {
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #watch = new DurableWatch();
  readonly #fleet: Fleet<Part[]>;
  /** By gid and part: whether its signal was accepted. */
  readonly #signals = new Map<string, Map<number, boolean>>();
  readonly #plans = new Map<string, readonly Part[]>();
  readonly #counts = {
    'durable.partialRollbacks': 0,
    'durable.started': 0,
    'durable.signals': 0,
    'durable.refused': 0,
    'durable.cancels': 0,
  };
  #made = 0;

  constructor(
    world: ScenarioWorld,
    random: Prng,
    pollingOf?: (awake: () => Promise<void>, place: number) => Polling,
  ) {
    this.#world = world;
    this.#random = random;
    this.#fleet = new Fleet(world, random, (awake, _random, place) => ({
      ...bankApplication(world.participants, awake),
      polling: pollingOf?.(awake, place),
    }));
  }

  get stats(): Record<string, number> {
    return { ...this.#counts, ...this.#watch.stats };
  }

  start(): void {
    const world = this.#world;
    const random = this.#random;
    this.#fleet.start();
    const { participants } = world;
    const others = participants.onCallback;
    participants.onCallback = (call) =>
      call.op.startsWith('planned') ? this.#fleet.serve(call) : others(call);
    repeatWhileFaulty(world, random.split('starts'), random.pick([150, 400]), () => {
      const gid = `d${++this.#made}`;
      world.client.launch(() => this.#live(gid, random.split(gid)));
    });
    repeatWhileFaulty(world, random.split('faults'), random.pick([1_500, 5_000]), () =>
      this.#fleet.harm(),
    );
  }

  applied(entry: AppliedEntry): void {
    this.#watch.applied(entry);
  }

  called({ replica }: ReplicaHost, call: BranchCall): void {
    if (replica !== undefined)
      this.#watch.called(call, replica.store.appliedIndex, replica.raft.logTimeNowMs());
  }

  /** A workflow that has succeeded got exactly the signals that were accepted. */
  missingAtEnd(): undefined {
    for (const [gid, plan] of this.#plans) this.#checkCommitPoints(gid, plan);
    for (const [gid, told] of this.#signals) {
      const { status, result } = this.#world.oracle.transaction(gid)!.state;
      if (status !== 'succeed') continue;
      const got = JSON.parse(Buffer.from(result, 'base64').toString()) as number[];
      for (const [part, isAccepted] of told) {
        if (got.includes(part) === isAccepted) continue;
        const what = isAccepted
          ? 'was accepted, and never delivered'
          : 'was refused, and delivered';
        throw new InvariantViolated('DURABLE', `the signal ${part} of ${gid} ${what}`);
      }
    }
    return undefined;
  }

  /** By the plan: a step is final if a later part has begun behind a commit point, and not without one. */
  #checkCommitPoints(gid: string, plan: readonly Part[]): void {
    const { definition, state } = this.#world.oracle.transaction(gid)!;
    const steps = definition.branches.flatMap(({ op, branchId }, row) =>
      op === 'action'
        ? [{ branchId, part: Number(branchId.split('-')[1]), ...state.branches[row]! }]
        : [],
    );
    const reached = Math.max(...steps.map(({ part }) => part));
    for (const { branchId, part, status, isCommitted = false } of steps) {
      const isWrong = isCommitted
        ? !plan.slice(part).some(commits)
        : status === 'succeed' && plan.slice(part, reached).some(commits);
      if (isWrong)
        throw new InvariantViolated('DURABLE', `${gid}/${branchId} has committed: ${isCommitted}`);
    }
    this.#plans.delete(gid);
    if (state.status === 'failed' && steps.some(({ isCommitted }) => isCommitted))
      this.#counts['durable.partialRollbacks']++;
  }

  async #live(gid: string, random: Prng): Promise<void> {
    const { client, participants } = this.#world;
    const plan = drawPlan(random, participants.bank.balances.length, WAIT_MS_MAX);
    const which = random.chance(0.2) ? 1 : 0;
    await this.#fleet.insist(random, ({ worker, workflows }) =>
      worker.start(workflows[which]!, plan, { gid }),
    );
    client.accepted(gid);
    this.#plans.set(gid, plan);
    this.#counts['durable.started']++;
    const handleAt = ({ client: own, worker, workflows }: Program<Part[]>) =>
      random.chance(0.5)
        ? worker.handle(workflows[which]!, gid)
        : own.workflow(workflows[which]!, gid);
    const ask = async (request: (handle: WorkflowHandle<unknown, never>) => Promise<void>) => {
      await client.pause(
        random.chance(0.4) ? random.exponential(20) : random.between(0, WAIT_MS_MAX),
      );
      return this.#fleet.insist(random, (program) => request(handleAt(program)));
    };
    for (const [at, part] of plan.entries()) {
      if (wantsSignal(part, random)) client.launch(() => this.#signal(gid, at, random, ask));
    }
    if (random.chance(0.15)) await this.#cancel(gid, await ask((handle) => handle.cancel()));
  }

  async #signal(
    gid: string,
    part: number,
    random: Prng,
    ask: (request: (handle: WorkflowHandle<unknown, never>) => Promise<void>) => Promise<boolean>,
  ): Promise<void> {
    const approved = random.chance(0.9);
    const key = String(part);
    const send = () => ask((handle) => handle.signal('approval', approved as never, { key }));
    const isAccepted = await send();
    this.#counts[isAccepted ? 'durable.signals' : 'durable.refused']++;
    this.#signals.set(
      gid,
      (this.#signals.get(gid) ?? new Map<number, boolean>()).set(part, isAccepted),
    );
    if (random.chance(0.3) && (await send()) !== isAccepted)
      throw new InvariantViolated(
        'P6',
        `a repeat of the signal ${part} of ${gid} gets another answer`,
      );
  }

  async #cancel(gid: string, isAccepted: boolean): Promise<void> {
    this.#counts['durable.cancels']++;
    const status = this.#world.oracle.status(gid);
    if (
      isAccepted
        ? status !== 'aborting' && status !== 'failed'
        : status !== 'succeed' && status !== 'submitted'
    )
      throw new InvariantViolated(
        'P6',
        `a cancel of ${gid}, which is ${status}, is ${isAccepted ? 'accepted' : 'refused'}`,
      );
  }
}

function wantsSignal({ kind, ms }: Part, random: Prng): boolean {
  return kind === 'wait' && (ms === 0 || random.chance(0.8));
}
