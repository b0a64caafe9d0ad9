// Typed workflows with children, later runs, optional steps, cleanups and repeatable signals, run by
// programs that crash and freeze. Their clients signal the root, and cancel or stop any member.
//
// Source: docs/reference/workflows.md.

import type { AppliedEntry } from '../../../src/engine/commands/index.ts';
import type { BranchCall } from '../../../src/engine/targets/index.ts';
import {
  type End,
  FAN_OUT,
  FamilyJudge,
  type Member,
  memberOf,
  membersOf,
} from '../../support/family-judge.ts';
import {
  drawFamily,
  type Family,
  type Plan,
  type Report,
  signalCountOf,
} from '../../support/family-workflow.ts';
import { type Answer, type LedgerEntry, SUCCESS } from '../bank.ts';
import { BANK } from '../durable/bank-application.ts';
import { Fleet } from '../durable/fleet.ts';
import type { Program } from '../durable/program.ts';
import { drawDurableOptions } from '../durable/scenario.ts';
import type { ReplicaOptions } from '../options.ts';
import type { Prng } from '../prng.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';
import { isFinal } from '../transitions.ts';
import { InvariantViolated } from '../violation.ts';
import { familyApplication } from './application.ts';

const WAIT_MS_MAX = 1_500;
/** Makes a journal so large that it is stored in parts. */
const PADDING_BYTES = 20_000;
const ROOT = /^family\d+/;

interface Household {
  readonly root: Member;
  readonly ledger: LedgerEntry[];
  /** The signals that were accepted. */
  readonly ticks: number[];
}

export function drawFamilyOptions(random: Prng, nodes: number | undefined): ReplicaOptions {
  const options = drawDurableOptions(random, nodes);
  // A family has many steps, and must get to its later runs.
  const refuseProbability = random.pick([0.01, 0.05]);
  return { ...options, participants: { ...options.participants, refuseProbability } };
}

export class Families implements Scenario {
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #fleet: Fleet<Plan>;
  /** By the gid of the root, until it is judged. */
  readonly #households = new Map<string, Household>();
  readonly #members = new Map<string, Member>();
  readonly stats = {
    'family.started': 0,
    'family.succeeded': 0,
    'family.children': 0,
    'family.laterRuns': 0,
    'family.signals': 0,
    'family.caught': 0,
    'family.cancels': 0,
    'family.stops': 0,
  };

  constructor(world: ScenarioWorld, random: Prng) {
    this.#world = world;
    this.#random = random;
    this.#fleet = new Fleet(world, random, (awake) => familyApplication(world.participants, awake));
    world.oracle.isOfFamily = (gid) => ROOT.test(gid);
  }

  start(): void {
    const world = this.#world;
    const random = this.#random;
    this.#fleet.start();
    const others = world.participants.onCallback;
    world.participants.onCallback = (call) => {
      if (!ROOT.test(call.gid)) return others(call);
      return call.op === 'action' ? this.#cleanUp(call) : this.#fleet.serve(call);
    };
    repeatWhileFaulty(world, random.split('starts'), random.pick([400, 900]), () => {
      const gid = `family${++this.stats['family.started']}`;
      world.client.launch(() => this.#live(gid, random.split(gid)));
    });
    repeatWhileFaulty(world, random.split('faults'), random.pick([1_500, 5_000]), () =>
      this.#fleet.harm(),
    );
    // So that a run ends while the compensation of a step that it has given up is still due.
    repeatWhileFaulty(world, random.split('outages'), 500, async () => {
      world.participants.deadUrls.add(`${BANK}/undo`);
      await world.client.pause(1_500);
      world.participants.deadUrls.delete(`${BANK}/undo`);
    });
  }

  effect(entry: LedgerEntry): void {
    this.#households.get(ROOT.exec(entry.gid)?.[0] ?? '')?.ledger.push(entry);
  }

  /** A parent ends after its children, unless it is stopped by force. */
  applied({ changes }: AppliedEntry): void {
    const { oracle } = this.#world;
    for (const { gid, after } of changes) {
      const member = this.#members.get(gid);
      if (member === undefined || !isFinal(after?.state.status)) continue;
      const family = membersOf(member);
      if (family.some((one) => oracle.isForced(one.gid))) continue;
      const open = family.find((one) => !isFinal(oracle.status(one.gid) ?? 'failed'));
      demand(open === undefined, `${gid} ends before ${open?.gid}`);
    }
  }

  missingAtEnd(): undefined {
    for (const { root, ledger, ticks } of this.#households.values()) {
      const problems = new FamilyJudge(ledger, (gid) => this.#endOf(gid)).problemsOf(root, ticks);
      demand(problems.length === 0, problems.join('\n'));
      const ends = membersOf(root).flatMap(({ gid }) => this.#endOf(gid) ?? []);
      this.stats['family.children'] += ends.length - 1;
      if (ends[0]?.status === 'succeed') this.stats['family.succeeded']++;
      for (const { generation, report } of ends) {
        this.stats['family.laterRuns'] += generation - 1;
        this.stats['family.signals'] += report?.signals.length ?? 0;
        this.stats['family.caught'] += report?.caught.length ?? 0;
      }
    }
    this.#households.clear();
    return undefined;
  }

  #endOf(gid: string): End | undefined {
    const transaction = this.#world.oracle.transaction(gid);
    if (transaction === undefined) return undefined;
    const { definition, state } = transaction;
    const committed = definition.branches.filter(
      ({ op }, row) => (op === 'action' || op === 'child') && state.branches[row]?.isCommitted,
    );
    const hasReport = state.status === 'succeed' && this.#members.get(gid)?.workflow !== FAN_OUT;
    return {
      status: state.status,
      isForced: state.forced !== undefined,
      generation: state.lineage?.generation ?? 1,
      committed: committed.map(({ branchId }) => branchId.replace(/~\d+$/, '')),
      report: hasReport
        ? (JSON.parse(Buffer.from(state.result, 'base64').toString()) as Report)
        : undefined,
    };
  }

  #cleanUp(call: BranchCall): Promise<Answer> {
    const { bank } = this.#world.participants;
    if (bank.insert(call.gid, call.branchId, call.op)) bank.move(call);
    return Promise.resolve(SUCCESS);
  }

  async #live(gid: string, random: Prng): Promise<void> {
    const { client, participants } = this.#world;
    const accounts = participants.bank.balances.length;
    const plan = drawFamily(random, {
      accounts,
      waitMsMax: WAIT_MS_MAX,
      paddingBytes: PADDING_BYTES,
    });
    const root = memberOf(gid, plan);
    const household = { root, ledger: [], ticks: [] };
    this.#households.set(gid, household);
    for (const member of membersOf(root)) this.#members.set(member.gid, member);
    await this.#fleet.insist(random, (program) =>
      program.worker.start(workflowOf(program, root), plan, { gid }),
    );
    client.accepted(gid);
    client.launch(() => this.#signal(household, random.split('signals')));
    if (!random.chance(0.35)) return;
    await client.pause(random.exponential(random.pick([100, WAIT_MS_MAX])));
    const open = membersOf(root).filter((one) => this.#world.oracle.status(one.gid) === 'prepared');
    if (open.length === 0) return;
    const target = random.chance(0.4) ? root : random.pick(open);
    await (random.chance(0.25) && this.#world.mayForceStop
      ? this.#stop(target, random)
      : this.#cancel(target, random));
  }

  /** One after the other, and enough for every wait. Some are repeated, also in a later run. */
  async #signal({ root, ticks }: Household, random: Prng): Promise<void> {
    const { client, oracle } = this.#world;
    const send = (tick: number): Promise<boolean> =>
      this.#fleet.insist(random, (program) =>
        handleOf(program, root, random).signal('tick', tick, { id: `event-${tick}` }),
      );
    const meanMs = random.pick([10, WAIT_MS_MAX / 2]);
    for (let tick = 1; tick <= signalCountOf(root.plan); tick++) {
      await client.pause(random.exponential(meanMs));
      if (!(await send(tick))) {
        const isOver = oracle.status(root.gid) !== 'prepared' || root.plan.hasTimeout === true;
        demand(isOver, `${root.gid} is running, and refuses the signal ${tick}`);
        return;
      }
      ticks.push(tick);
      if (!random.chance(0.4)) continue;
      await client.pause(random.exponential(meanMs));
      const repeated = random.pick(ticks);
      demand(await send(repeated), `${root.gid} refuses a repeat of the signal ${repeated}`);
    }
  }

  async #cancel(member: Member, random: Prng): Promise<void> {
    const { gid } = member;
    const isAccepted = await this.#fleet.insist(random, (program) =>
      handleOf(program, member, random).cancel(),
    );
    this.stats['family.cancels']++;
    const { status, lineage, forced } = this.#world.oracle.transaction(gid)!.state;
    const isRight = isAccepted
      ? status === 'aborting' || status === 'failed'
      : ['succeed', 'submitted'].includes(status) || lineage?.hasReturned || forced !== undefined;
    demand(isRight, `a cancel of ${gid}, which is ${status}, is accepted: ${isAccepted}`);
  }

  async #stop({ gid }: Member, random: Prng): Promise<void> {
    this.stats['family.stops']++;
    await this.#world.client.persist(
      { kind: 'forceStop', gid, by: 'operator', reason: 'test' },
      random,
    );
  }
}

function workflowOf({ workflows }: Program<Plan>, member: Member): Family {
  const found = workflows.find(({ name }) => name === member.workflow);
  return (found ?? { ...workflows[0], name: member.workflow }) as Family;
}

function handleOf(program: Program<Plan>, member: Member, random: Prng) {
  const workflow = workflowOf(program, member);
  return program.workflows.includes(workflow) && random.chance(0.5)
    ? program.worker.handle(workflow, member.gid)
    : program.client.workflow(workflow, member.gid);
}

function demand(isTrue: boolean, message: string): void {
  if (!isTrue) throw new InvariantViolated('FAMILY', message);
}
