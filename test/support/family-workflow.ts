// A typed workflow with children and later runs that does what a random plan says, for the simulator
// and the chaos tests. family-judge.ts knows what it must leave behind.

import {
  type Branch,
  createWorkflow,
  FailureError,
  repeatable,
  StepExhaustedError,
  StepRefusedError,
  type StrictFlow,
  typed,
  type Workflow,
  WorkflowFailedError,
} from '../../src/client/index.ts';
import type { Prng } from '../simulation/prng.ts';
import type { Services } from './planned-workflow.ts';
import { stacklessError } from './stackless-error.ts';

/** `out` takes the amount, and `in` gives it. Without `out`, `optional` and `fallback` skip `in`. */
export interface Transfer {
  readonly kind: 'transfer' | 'optional' | 'fallback';
  readonly from: number;
  readonly to: number;
  readonly amount: number;
  readonly isCode: boolean;
  /** `out` takes effect, and never says so. */
  readonly isMute: boolean;
  readonly paddingBytes: number;
}

export interface Children {
  readonly kind: 'children' | 'fanOut';
  readonly plans: readonly Plan[];
  /** The parent goes on after a child's failure. */
  readonly catches: boolean;
}

/** Names repeat in every run. */
export type Stage = { readonly name: string } & (
  | Transfer
  | Children
  /** 0: a wait without a timeout. */
  | { readonly kind: 'sleep' | 'signal'; readonly ms: number }
  | { readonly kind: 'commit' | 'fail' }
);

export interface Plan {
  readonly runs: readonly (readonly Stage[])[];
  readonly hasTimeout?: boolean;
  /** The run that registers the cleanup `close`. */
  readonly cleanupRun?: number | undefined;
  /** Of the earlier runs. */
  readonly report?: Report;
}

/** What the function has seen. */
export interface Report {
  readonly gid: string;
  readonly runs: number;
  readonly signals: readonly number[];
  /** As `<run>/<step>`: the steps and children whose failure it has caught. */
  readonly caught: readonly string[];
}

export interface Scale {
  readonly accounts: number;
  readonly waitMsMax: number;
  readonly paddingBytes: number;
}

const SIGNALS = { tick: repeatable(typed<number>()) };
export type Family = Workflow<Plan, Report, typeof SIGNALS>;

const OF_ALL = ['transfer', 'transfer', 'optional', 'fallback', 'sleep', 'commit'] as const;
const OF_PARENTS = ['children', 'children', 'fanOut'] as const;
const KINDS_BY_DEPTH = [
  [...OF_ALL, ...OF_PARENTS, 'children', 'signal', 'signal', 'signal'],
  [...OF_ALL, 'transfer', 'children', 'fanOut'],
  OF_ALL,
] as const;

export function drawFamily(random: Prng, scale: Scale, depth = 0): Plan {
  const runCount = random.pick(depth === 0 ? [1, 2, 3] : [1, 1, 1, 2]);
  const stages = (): Stage[] =>
    Array.from({ length: 1 + random.int(depth === 0 ? 4 : 2) }, (_, at) =>
      drawStage(random, scale, depth, `s${at}`),
    );
  const runs = Array.from({ length: runCount }, stages);
  if (random.chance(depth === 0 ? 0.2 : 0.05)) runs.at(-1)?.push({ kind: 'fail', name: 'fail' });
  const cleanupRun = random.chance(0.4) ? 1 + random.int(runCount) : undefined;
  return { runs, hasTimeout: random.chance(0.08), cleanupRun };
}

function drawStage(random: Prng, scale: Scale, depth: number, name: string): Stage {
  const kind = random.pick<Stage['kind']>(KINDS_BY_DEPTH[depth] ?? OF_ALL);
  switch (kind) {
    case 'children':
    case 'fanOut': {
      const count = 1 + random.int(kind === 'fanOut' ? 3 : 2);
      const plans = Array.from({ length: count }, () =>
        kind === 'fanOut'
          ? { ...drawFamily(random, scale, 2), hasTimeout: false }
          : drawFamily(random, scale, depth + 1),
      );
      return { kind, name, plans, catches: kind === 'children' && random.chance(0.5) };
    }
    case 'sleep':
    case 'signal': {
      const isEndless = kind === 'signal' && random.chance(0.5);
      return { kind, name, ms: isEndless ? 0 : 1 + random.int(scale.waitMsMax) };
    }
    case 'commit':
    case 'fail':
      return { kind, name };
    case 'transfer':
    case 'optional':
    case 'fallback':
      return {
        kind,
        name,
        from: random.int(scale.accounts),
        to: random.int(scale.accounts),
        amount: 1 + random.int(1_000),
        isCode: random.chance(0.25),
        isMute: kind === 'optional' && random.chance(0.6),
        paddingBytes: depth === 0 && random.chance(0.15) ? scale.paddingBytes : 0,
      };
  }
}

export function signalCountOf({ runs }: Plan): number {
  return runs.flat().filter(({ kind }) => kind === 'signal').length;
}

/** Below `services.url`, `/mute` must take effect and respond with an error. `close` is never refused. */
export function familyWorkflows(services: Services, timeout: number): readonly [Family, Family] {
  const { url } = services;
  const retry = { initialInterval: 200, maxInterval: 2_000 };
  type Seen = { readonly signals: number[]; caught(step: string): void };

  async function transfer(flow: StrictFlow<typeof SIGNALS>, stage: Stage & Transfer, seen: Seen) {
    const { kind, name, isMute } = stage;
    const out = { account: stage.from, amount: -stage.amount };
    const payload = { ...out, padding: 'x'.repeat(stage.paddingBytes) };
    const tries =
      kind === 'optional' ? { optional: true, retry: { ...retry, maxAttempts: 2 } } : { retry };
    const compensate = { url: kind === 'transfer' ? url : `${url}/undo` };
    const call = { url, compensate, timeout: 3_000, retry };
    const undo = (branch: Branch) => services.move(branch, out);
    const move = async (branch: Branch) => {
      await undo(branch);
      if (isMute) throw stacklessError('no response');
    };
    // Its source text is hashed into the state, and each transpiler would give a seed another run.
    move.toString = () => 'move';
    try {
      await (stage.isCode
        ? flow.step(`${name}-out`, move, { compensate: undo, ...tries })
        : flow.call(`${name}-out`, {
            ...call,
            ...tries,
            url: isMute ? `${url}/mute` : url,
            payload,
          }));
    } catch (error) {
      if (!(error instanceof (kind === 'optional' ? StepExhaustedError : StepRefusedError)))
        throw error;
      if (kind === 'transfer') throw error;
      seen.caught(`${name}-out`);
      return;
    }
    await flow.call(`${name}-in`, {
      ...call,
      payload: { account: stage.to, amount: stage.amount },
    });
  }

  async function children(flow: StrictFlow<typeof SIGNALS>, stage: Stage & Children, seen: Seen) {
    const { name, plans } = stage;
    if (stage.kind === 'fanOut') {
      const reports = await flow.fanOut(name, both[0], plans, { concurrency: 2 });
      for (const at of plans.keys()) requireFrom(`item-${at}`, reports[at]);
      return;
    }
    const one = async (plan: Plan, at: number): Promise<void> => {
      const step = `${name}-${at}`;
      try {
        requireFrom(step, await flow.executeChild(step, both[plan.hasTimeout ? 1 : 0], plan));
      } catch (error) {
        if (!stage.catches || !(error instanceof WorkflowFailedError)) throw error;
        seen.caught(step);
      }
    };
    await Promise.all(plans.map(one));
  }

  async function perform(
    flow: StrictFlow<typeof SIGNALS>,
    stage: Stage,
    seen: Seen,
  ): Promise<void> {
    switch (stage.kind) {
      case 'children':
      case 'fanOut':
        return children(flow, stage, seen);
      case 'sleep':
        return flow.sleep(stage.name, stage.ms);
      case 'signal': {
        const { ms } = stage;
        const tick = await (ms === 0
          ? flow.waitFor('tick')
          : flow.waitFor('tick', { timeout: ms }));
        if (tick !== undefined) seen.signals.push(tick);
        return;
      }
      case 'commit':
        return flow.commit({ allBranches: true });
      case 'fail':
        throw new FailureError('as planned');
      case 'transfer':
      case 'optional':
      case 'fallback':
        return transfer(flow, stage, seen);
    }
  }

  async function run(flow: StrictFlow<typeof SIGNALS>, plan: Plan): Promise<Report> {
    const [stages = [], ...runs] = plan.runs;
    const number = (plan.report?.runs ?? 0) + 1;
    const signals = [...(plan.report?.signals ?? [])];
    const caught = [...(plan.report?.caught ?? [])];
    const { cleanupRun } = plan;
    if (number === cleanupRun)
      flow.onRollback('close', { url, payload: { account: 0, amount: 0 } });
    for (const stage of stages)
      await perform(flow, stage, { signals, caught: (step) => caught.push(`${number}/${step}`) });
    const report = { gid: flow.gid, runs: number, signals, caught };
    return runs.length === 0 ? report : await flow.continueAsNew({ runs, cleanupRun, report });
  }

  const shared = { input: typed<Plan>(), signals: SIGNALS, retryInterval: '1s', run } as const;
  const both: readonly [Family, Family] = [
    createWorkflow({ ...shared, name: 'family' }),
    createWorkflow({ ...shared, name: 'family-with-timeout', timeout }),
  ];
  return both;
}

/** An error that is no FailureError stops the workflow, which fails the test. */
function requireFrom(step: string, report: Report | undefined): void {
  if (!report?.gid.endsWith(step)) throw new Error(`${step} has the result of ${report?.gid}`);
}
