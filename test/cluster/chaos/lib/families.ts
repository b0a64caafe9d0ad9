// Clients whose workflows have children and continue as new. They learn the ends from the public API.

import { setTimeout as pause } from 'node:timers/promises';
import {
  type AssentClient,
  WorkflowFailedError,
  WorkflowNotFoundError,
} from '../../../../src/client/index.ts';
import type { LedgerEntry } from '../../../simulation/bank.ts';
import type { Prng } from '../../../simulation/prng.ts';
import {
  type End,
  FAN_OUT,
  FamilyJudge,
  type Member,
  memberOf,
  membersOf,
} from '../../../support/family-judge.ts';
import { drawFamily, type Family, signalCountOf } from '../../../support/family-workflow.ts';
import { insist } from './insist.ts';
import type { Starter } from './workers.ts';

const WAIT_MS_MAX = 300;
const PADDING_BYTES = 20_000;

export class Families {
  readonly counts = { families: 0, children: 0, laterRuns: 0, rolledBack: 0 };
  readonly #client: AssentClient;
  readonly #worker: () => Starter;
  readonly #workflows: readonly [Family, Family];
  readonly #accounts: number;
  readonly #ends = new Map<string, End>();
  /** With the signals that were accepted. */
  readonly #roots = new Map<Member, readonly number[]>();

  constructor(
    client: AssentClient,
    worker: () => Starter,
    workflows: readonly [Family, Family],
    accounts: number,
  ) {
    this.#client = client;
    this.#worker = worker;
    this.#workflows = workflows;
    this.#accounts = accounts;
  }

  async live(gid: string, random: Prng): Promise<void> {
    const scale = { accounts: this.#accounts, waitMsMax: WAIT_MS_MAX, paddingBytes: PADDING_BYTES };
    const root = memberOf(gid, drawFamily(random, scale));
    const workflow = this.#workflowOf(root);
    await insist(() => this.#worker().start(workflow, root.plan, { gid }));
    const handle = this.#client.workflow(workflow, gid);
    const cancel = async (): Promise<void> => {
      await pause(random.between(0, 3 * WAIT_MS_MAX));
      await insist(() => handle.cancel());
    };
    const [ticks] = await Promise.all([this.#signal(root, random), random.chance(0.2) && cancel()]);
    await insist(() =>
      handle.result().catch((error: unknown) => {
        if (!(error instanceof WorkflowFailedError)) throw error;
      }),
    );
    for (const member of membersOf(root)) await insist(() => this.#learnEnd(member));
    this.#roots.set(root, ticks);
    this.counts.families++;
  }

  /** `ledgers`: by the gid of the root. */
  problemsIn(ledgers: ReadonlyMap<string, readonly LedgerEntry[]>): readonly string[] {
    return [...this.#roots].flatMap(([root, ticks]) =>
      new FamilyJudge(ledgers.get(root.gid) ?? [], (gid) => this.#ends.get(gid)).problemsOf(
        root,
        ticks,
      ),
    );
  }

  async #signal(root: Member, random: Prng): Promise<readonly number[]> {
    const ticks: number[] = [];
    const send = (tick: number): Promise<boolean> =>
      insist(() =>
        this.#worker()
          .handle(this.#workflowOf(root), root.gid)
          .signal('tick', tick, { id: `event-${tick}` }),
      );
    for (let tick = 1; tick <= signalCountOf(root.plan); tick++) {
      await pause(random.between(0, WAIT_MS_MAX));
      if (!(await send(tick))) break;
      ticks.push(tick);
      await send(random.pick(ticks));
    }
    return ticks;
  }

  /** Right after the end of the root, so a child that outlasts it shows as running. */
  async #learnEnd(member: Member): Promise<void> {
    const handle = this.#client.workflow(this.#workflowOf(member), member.gid);
    const found = await handle.status().catch((error: unknown) => {
      if (!(error instanceof WorkflowNotFoundError)) throw error;
    });
    if (found === undefined) return;
    const { status, generation = 1, committed = [] } = found;
    const hasReport = status === 'succeed' && member.workflow !== FAN_OUT;
    const report = hasReport ? await handle.result() : undefined;
    this.#ends.set(member.gid, { status, isForced: false, generation, committed, report });
    if (member.step !== undefined) this.counts.children++;
    if (status === 'failed') this.counts.rolledBack++;
    this.counts.laterRuns += generation - 1;
  }

  #workflowOf({ workflow: name }: Member): Family {
    return this.#workflows.find((one) => one.name === name) ?? { ...this.#workflows[0], name };
  }
}
