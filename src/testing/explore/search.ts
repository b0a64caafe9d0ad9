// Runs a test scenario under every sequence of injected failures (a plan), up to a given length.
// The search is breadth first, so the first sequence that breaks the invariant is among the
// shortest.

import { SECRET_LENGTH_MIN } from '../../shared/credentials/redaction.ts';
import { CLUSTER_OPTIONS } from '../cluster.ts';
import { ExplorationError } from '../exploration-error.ts';
import { checkOptions } from '../options.ts';
import type { Exploration, OutcomeCounts, Scenario } from '../types.ts';
import { POINTS_MAX } from './injector.ts';
import { type Plan, planOf, seedOf } from './seed.ts';
import { type Problem, runTrial, type Trial } from './trial.ts';
import { pluralize } from './words.ts';

const DEPTH = 2;
const RUNS_MAX = 5_000;
const TIMELINE_LINES_MAX = 30;
const NO_OUTCOMES: OutcomeCounts = { succeeded: 0, rolledBack: 0, other: 0 };

const FUNCTIONS = ['setup', 'transaction', 'invariant'] as const;
const COUNTS = ['depth', 'runsMax', 'attemptsMax'] as const;
const OPTIONS = [
  ...FUNCTIONS,
  ...COUNTS,
  ...['teardown', 'allow', 'mustSucceed', 'secrets', 'seed', 'within'],
  ...CLUSTER_OPTIONS.filter((name) => name !== 'services'),
];

function check(scenario: Scenario<unknown>): void {
  checkOptions(scenario, OPTIONS);
  const missing = FUNCTIONS.find((name) => typeof scenario[name] !== 'function');
  if (!['string', 'undefined'].includes(typeof scenario.seed))
    throw new TypeError("seed must be a text from a report, such as '2l-3r'");
  if (missing !== undefined) throw new TypeError(`${missing} must be a function`);
  if (!['boolean', 'undefined'].includes(typeof scenario.mustSucceed))
    throw new TypeError('mustSucceed must be true or false');
  const { secrets = [] }: { readonly secrets?: unknown } = scenario;
  if (!Array.isArray(secrets) || !secrets.every(isSecret))
    throw new TypeError(
      `secrets must be a list of texts of at least ${SECRET_LENGTH_MIN} characters`,
    );
  for (const name of COUNTS) {
    const least = name === 'depth' ? 0 : 1;
    const { [name]: count = least } = scenario;
    if (!Number.isSafeInteger(count) || count < least)
      throw new TypeError(`${name} must be an integer from ${least}, got ${String(count)}`);
  }
}

function isSecret(value: unknown): boolean {
  return typeof value === 'string' && value.length >= SECRET_LENGTH_MIN;
}

interface CoverageGap {
  /** The number of failures up to which all sequences were tried. */
  readonly depth: number;
  readonly why: string;
}

export async function search(scenario: Scenario<unknown>): Promise<Exploration> {
  check(scenario);
  if (scenario.seed !== undefined) return replay(scenario, scenario.seed);
  const { depth = DEPTH, mustSucceed = true } = scenario;
  const outcomes = { ...NO_OUTCOMES };
  let first: Trial | undefined;
  let leftToOperatorCount = 0;
  const gap = await tryAll(scenario, (trial) => {
    first ??= trial;
    outcomes[trial.outcome] += 1;
    if (trial.needsOperator) leftToOperatorCount += 1;
  });
  const runs = outcomes.succeeded + outcomes.rolledBack + outcomes.other;
  const left = `; ${leftToOperatorCount} left to an operator after a key has expired, and not checked`;
  const tally = summaryText(runs, outcomes) + (leftToOperatorCount === 0 ? '' : left);
  if (mustSucceed && outcomes.succeeded === 0) {
    throw new TypeError(
      `no transaction has succeeded (${tally}), so the search proves little. If you expect only rollbacks, set \`mustSucceed: false\`.\n\nWhat happened without any failure:\n${timelineText(first?.timeline ?? [])}`,
    );
  }
  if (gap !== undefined) return { runs, outcomes, ...incomplete(tally, gap) };
  if (depth > 0 && runs === 1) {
    throw new TypeError('no failure was tried: `allow` leaves out all that can happen here');
  }
  const summary =
    depth === 0
      ? `No failure was tried, because depth is 0. The invariant holds without one (${tally}).`
      : `The invariant holds under every sequence of up to ${pluralize(depth, 'failure')} (${tally}). Longer ones were not tried.`;
  return { runs, outcomes, depth, isComplete: true, summary };
}

/** Throws at the first problem. `onPassed` gets every run without one. */
async function tryAll(
  scenario: Scenario<unknown>,
  onPassed: (trial: Trial) => void,
): Promise<CoverageGap | undefined> {
  const { depth = DEPTH, runsMax = RUNS_MAX } = scenario;
  let plans: Plan[] = [[]];
  let runs = 0;
  let gap: CoverageGap | undefined;
  for (let length = 0; length <= depth; length += 1) {
    const longer: Plan[] = [];
    for (const plan of plans) {
      if (runs === runsMax) {
        const why = `it was stopped by runsMax, among those of ${pluralize(length, 'failure')}`;
        return gap ?? { depth: length - 1, why };
      }
      runs += 1;
      const trial = await runTrial(scenario, plan, length < depth);
      await throwIfFailed(scenario, plan, trial);
      onPassed(trial);
      const why = GAPS[trial.planStatus];
      if (why !== undefined) gap ??= { depth: length - 1, why: `${why} (seed '${seedOf(plan)}')` };
      // Keep one plan more than can run, so that reaching `runsMax` is noticed.
      else
        for (const next of trial.nextFailures.slice(0, runsMax + 1 - longer.length))
          longer.push([...plan, next]);
    }
    // Try plans with more rejected steps first: most bugs that need several failures are in
    // rollbacks.
    plans = length === 0 ? longer : longer.toSorted((a, b) => refusalsIn(b) - refusalsIn(a));
  }
  return gap;
}

function summaryText(runs: number, { succeeded, rolledBack, other }: OutcomeCounts): string {
  const counts = { succeeded, 'rolled back': rolledBack, ...(other > 0 && { neither: other }) };
  const parts = Object.entries(counts).map(
    ([how, count]) => `${count.toLocaleString('en')} ${how}`,
  );
  return `${pluralize(runs, 'run')}: ${parts.join(', ')}`;
}

function refusalsIn(plan: Plan): number {
  return plan.filter(({ kind }) => kind === 'refusal').length;
}

const GAPS: Readonly<Record<Trial['planStatus'], string | undefined>> = {
  followed: undefined,
  diverged: 'the scenario does not make the same calls in every run',
  tooLong: `a run was given up after ${pluralize(POINTS_MAX, 'call')}`,
};

function incomplete(tally: string, gap: CoverageGap): Omit<Exploration, 'runs' | 'outcomes'> {
  const depth = Math.max(0, gap.depth);
  const summary = `The search is incomplete (${tally}): ${gap.why}. Only sequences of up to ${pluralize(depth, 'failure')} were all tried.`;
  process.emitWarning(summary, 'ExplorationWarning');
  return { depth, isComplete: false, summary };
}

async function throwIfFailed(scenario: Scenario<unknown>, plan: Plan, trial: Trial): Promise<void> {
  const { problem, failures } = trial;
  if (problem === undefined) {
    if (plan.length > 0 || trial.transactionCount > 0) return;
    throw new TypeError('`transaction` has begun no transaction: it must use cluster.client');
  }
  const happened = plan.slice(0, failures.length);
  if (plan.length > 0 && (await runTrial(scenario, [], false)).problem !== undefined) {
    throw new TypeError(
      `the run without failures passed at first, and fails now. \`setup\` must give each run fresh state (${problem.text})`,
    );
  }
  const again = await runTrial(scenario, happened, false);
  throw reportOf(problem, happened, trial, again.problem !== undefined);
}

async function replay(scenario: Scenario<unknown>, seed: string): Promise<Exploration> {
  const plan = planOf(seed);
  const trial = await runTrial(scenario, plan, false);
  const { problem, planStatus, failures } = trial;
  if (problem !== undefined) throw reportOf(problem, plan.slice(0, failures.length), trial, true);
  if (planStatus !== 'followed') {
    throw new TypeError(`the seed '${seed}' does not fit the calls that this scenario makes`);
  }
  const end = trial.needsOperator
    ? 'The transaction is left to an operator'
    : 'The invariant holds';
  const summary = [`${end} under the seed '${seed}'. Nothing else was tried.`];
  summary.push(...failures.map(({ text }) => text));
  const outcomes = { ...NO_OUTCOMES, [trial.outcome]: 1 };
  return { runs: 1, outcomes, depth: 0, isComplete: true, summary: summary.join(' ') };
}

function timelineText(timeline: readonly string[]): string {
  const lines = timeline.map((line, at) => `  ${String(at + 1).padStart(2)}. ${line}`);
  const omitted = lines.length - TIMELINE_LINES_MAX;
  if (omitted > 1)
    lines.splice(TIMELINE_LINES_MAX - 5, omitted, `      (${pluralize(omitted, 'line')} more)`);
  return lines.join('\n');
}

function reportOf(problem: Problem, plan: Plan, trial: Trial, repeats: boolean): ExplorationError {
  const { failures, timeline } = trial;
  const seed = seedOf(plan);
  const when =
    plan.length === 0 ? 'Without any failure' : `After ${pluralize(plan.length, 'failure')}`;
  const flakinessNote = repeats
    ? ''
    : '. A second run passed, so it depends on a race or on chance';
  const paragraphs = [
    `${when}, ${problem.text}`,
    failures.map(({ text }) => `  ✗ ${text}`).join('\n'),
    timeline.length === 0 ? '' : `What happened:\n${timelineText(timeline)}`,
    `Replay it with seed: '${seed}'${flakinessNote}.`,
  ];
  const message = paragraphs.filter((text) => text !== '').join('\n\n');
  return new ExplorationError(
    message,
    { problem: problem.kind, failures, story: timeline, seed },
    problem.cause,
  );
}
