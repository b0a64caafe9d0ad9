// Random programs, as data. Not all follow the manual: a step may lack its compensation.

import type { Prng } from '../prng.ts';
import type { World } from './world.ts';

/** The wallet has a barrier, the bank has idempotency keys, and the mail service has neither. */
export type Service = 'wallet' | 'bank' | 'mail';

export interface Step {
  /** Its entry in the ledger. */
  readonly id: string;
  readonly plan: Plan;
  /** Unique in all runs of its plan. In a saga, it is the branch id. */
  readonly name: string;
  readonly run: number;
  readonly service: Service;
  readonly hasCompensation: boolean;
  readonly isPivot: boolean;
  readonly isCode: boolean;
  readonly isOptional: boolean;
  readonly maxAttempts: number | undefined;
  readonly lookup: 'key' | 'reference' | undefined;
  readonly isDeclined: boolean;
  /** The steps that must have succeeded before it begins, those of its ancestors included. */
  readonly follows: readonly Step[];
}

export type Statement =
  | { readonly kind: 'steps'; readonly steps: readonly Step[] }
  | { readonly kind: 'sleep'; readonly name: string; readonly durationMs: number }
  | { readonly kind: 'commit' }
  | { readonly kind: 'collect'; readonly timeoutMs: number; readonly closes: boolean }
  | {
      readonly kind: 'fanOut';
      readonly name: string;
      readonly items: readonly Plan[];
      readonly concurrency: number;
    }
  | {
      readonly kind: 'child';
      readonly name: string;
      readonly child: Plan;
      readonly isOptional: boolean;
      /** Runs if the child fails with the outcome `none`. */
      readonly fallback: Step | undefined;
      readonly beside: Step | undefined;
    };

export interface Plan {
  readonly gid: string;
  readonly isSaga: boolean;
  readonly hasTimeout: boolean;
  readonly hasRetryLimit: boolean;
  /** Each but the last ends with a continue-as-new. */
  readonly runs: Statement[][];
}

/** A child's gid begins with its parent's. */
export function isWithin(gid: string, ancestor: string): boolean {
  return gid === ancestor || gid.startsWith(`${ancestor}~`);
}

export function rootOf(gid: string): string {
  return gid.split('~')[0]!;
}

/** A workflow's progress: how many statements of all its runs have ended. */
export function progressAt({ runs }: Plan, run: number, statement: number): number {
  return runs.slice(0, run).flat().length + statement;
}

/** Where the next statement goes. */
interface Position {
  readonly plan: Plan;
  readonly depth: number;
  readonly follows: Step[];
}

export class Plans {
  readonly roots: readonly Plan[];
  readonly haveGidRetention: boolean;
  readonly haveProgress: boolean;
  /** Automatic endings, cancellations and the aborts of roots let a workflow that has paid run on. */
  readonly isAllOrNothing: boolean;
  readonly all = new Map<string, Plan>();
  readonly steps = new Map<string, Step>();
  readonly #world: World;
  readonly #random: Prng;
  #nameCount = 0;

  constructor(world: World) {
    this.#world = world;
    this.#random = world.random.split('plans');
    this.haveGidRetention = world.has('gidReuse') && world.random.split('gids').chance(0.3);
    this.haveProgress = world.has('progress');
    this.isAllOrNothing = world.has('allOrNothing');
    this.roots = ['a', 'b', 'c', 'd'].map((gid) =>
      world.has('sagas') && this.#random.chance(0.5) ? this.#saga(gid) : this.#workflow(gid, 0, []),
    );
  }

  /** The options of a root. All but the last share a key. */
  concurrencyOf(gid: string): { readonly concurrencyKey?: string } {
    return this.#world.has('concurrencyKeys') && gid !== 'd' ? { concurrencyKey: 'k' } : {};
  }

  stepsOf(gid: string): readonly Step[] {
    return [...this.steps.values()].filter(({ plan }) => plan.gid === gid);
  }

  stepsWithin(gid: string): readonly Step[] {
    return [...this.steps.values()].filter(({ plan }) => isWithin(plan.gid, gid));
  }

  stepAt(gid: string, branchId: string): Step | undefined {
    return this.steps.get(`${gid}/${branchId.split('~')[0]}`);
  }

  #plan(gid: string, isSaga: boolean): Plan {
    const hasTimeout = this.#world.has('timeouts') && this.#random.chance(0.4);
    const hasRetryLimit = isSaga && this.#random.chance(0.3);
    const plan = { gid, isSaga, hasTimeout, hasRetryLimit, runs: [[]] };
    this.all.set(gid, plan);
    return plan;
  }

  #saga(gid: string): Plan {
    const at: Position = { plan: this.#plan(gid, true), depth: 0, follows: [] };
    for (let count = 2 + this.#random.int(3); count > 0; count--) {
      const step = this.#step(at, !at.follows.some(({ isPivot }) => isPivot));
      at.plan.runs[0]!.push({ kind: 'steps', steps: [step] });
      at.follows.push(step);
    }
    return at.plan;
  }

  /** Adds to `follows` the steps that have succeeded when it returns. */
  #workflow(gid: string, depth: number, follows: Step[]): Plan {
    const plan = this.#plan(gid, false);
    const random = this.#random;
    for (let count = depth === 0 ? 3 + random.int(3) : 1 + random.int(2); count > 0; count--) {
      plan.runs.at(-1)!.push(this.#statement({ plan, depth, follows }));
      if (!this.#world.has('commits') || !random.chance(0.25)) continue;
      if (random.chance(0.5)) plan.runs.push([]);
      else plan.runs.at(-1)!.push({ kind: 'commit' });
    }
    return plan;
  }

  #statement(at: Position): Statement {
    const [world, random] = [this.#world, this.#random];
    if (world.has('children') && this.all.size < 9 && random.chance([0.35, 0.15][at.depth] ?? 0))
      return random.chance(0.3) ? this.#fanOut(at) : this.#child(at);
    const isClosed = at.plan.runs.flat().some((one) => one.kind === 'collect' && one.closes);
    if (world.has('signals') && at.depth === 0 && !isClosed && random.chance(0.3)) {
      const closes = world.has('closedSignals') && random.chance(0.5);
      return { kind: 'collect', timeoutMs: random.pick([2_000, 5_000, 60_000]), closes };
    }
    if (random.chance(0.15))
      return { kind: 'sleep', name: this.#name('nap'), durationMs: random.pick([3_000, 20_000]) };
    const steps = random.chance(0.15)
      ? [this.#step(at, false), this.#step(at, false)]
      : [this.#step(at, true)];
    at.follows.push(...steps.filter(({ isOptional }) => !isOptional));
    return { kind: 'steps', steps };
  }

  #child(at: Position): Statement {
    const name = this.#name('child');
    const hasFallback = this.#random.chance(0.5);
    const follows = hasFallback ? [...at.follows] : at.follows;
    const child = this.#workflow(childGid(at.plan, name), at.depth + 1, follows);
    const fallback = hasFallback ? this.#step(at, true) : undefined;
    const beside = !hasFallback && this.#random.chance(0.3) ? this.#step(at, false) : undefined;
    return { kind: 'child', name, child, fallback, beside, isOptional: this.#random.chance(0.3) };
  }

  #fanOut(at: Position): Statement {
    const name = this.#name('fan');
    const lists = [[...at.follows], [...at.follows]];
    const items = lists.map((follows, item) =>
      this.#workflow(childGid(at.plan, `${name}:0~item-${item}`), 2, follows),
    );
    at.follows.push(...lists.flat().filter((step) => !at.follows.includes(step)));
    return { kind: 'fanOut', name, items, concurrency: 1 + this.#random.int(2) };
  }

  #step({ plan, follows }: Position, mayBePivot: boolean): Step {
    const [world, random] = [this.#world, this.#random];
    const name = plan.isSaga ? `0${follows.length + 1}` : this.#name('step');
    const isPivot = mayBePivot && world.has('pivots') && follows.length > 0 && random.chance(0.4);
    const isCode = !plan.isSaga && random.chance(0.3);
    const service = random.pick<Service>(isPivot ? ['wallet', 'bank', 'mail'] : ['wallet', 'bank']);
    const maxAttempts = !plan.isSaga && random.chance(0.4) ? 2 : undefined;
    const lacksCompensation = world.has('missingCompensations') && random.chance(0.3);
    const hasLookup = service === 'bank' && !isCode && random.chance(0.3);
    const step: Step = {
      id: `${plan.gid}/${name}`,
      plan,
      name,
      run: plan.runs.length,
      service,
      hasCompensation: !isPivot && !lacksCompensation,
      isPivot,
      isCode,
      isOptional: maxAttempts !== undefined && !isPivot && random.chance(0.3),
      maxAttempts,
      lookup: hasLookup ? random.pick(['key', 'reference'] as const) : undefined,
      isDeclined: random.chance(0.08),
      follows: [...follows],
    };
    this.steps.set(step.id, step);
    return step;
  }

  #name(kind: string): string {
    return `${kind}${++this.#nameCount}`;
  }
}

function childGid({ gid, runs }: Plan, name: string): string {
  return `${gid}~${runs.length === 1 ? '' : `${runs.length}.`}${name}`;
}

/** One line, for the report of a failure. */
export function describePlan({ gid, isSaga, hasTimeout, hasRetryLimit, runs }: Plan): string {
  const body = runs.map((run) => run.map(describeStatement).join('; ')).join(' CONTINUE ');
  return `${isSaga ? 'saga' : 'workflow'} ${gid}${hasTimeout ? ' with timeout' : ''}${hasRetryLimit ? ' with retry limit' : ''}: ${body}`;
}

function describeStatement(statement: Statement): string {
  if (statement.kind === 'steps') return statement.steps.map(describeStep).join(' & ');
  if (statement.kind === 'child' && statement.fallback !== undefined)
    return `${statement.name} or ${describeStep(statement.fallback)}`;
  if (statement.kind === 'child' && statement.beside !== undefined)
    return `${statement.name} & ${describeStep(statement.beside)}`;
  return 'name' in statement ? statement.name : Object.values(statement).join(' ');
}

function describeStep(step: Step): string {
  const flags = Object.entries(step).flatMap(([key, value]) => (value === true ? key : []));
  return `${step.name}(${[step.service, ...flags, step.lookup, step.maxAttempts].filter(Boolean).join()})`;
}
