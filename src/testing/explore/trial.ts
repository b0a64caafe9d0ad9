// A trial: one run of a test scenario with one plan of injected failures, in a cluster of its own.

import { durationMs } from '../../client/core/duration.ts';
import { messageOf } from '../../client/core/errors.ts';
import { isError } from '../../client/core/realms.ts';
import type { TransactionRecord } from '../../client/index.ts';
import { DEFAULT_TIME_LIMIT, MemoryCluster } from '../cluster.ts';
import { durationText } from '../durations.ts';
import type { TrackedTransaction } from '../records.ts';
import { StalledError } from '../time.ts';
import type { Failure, Finding, Outcome, OutcomeCounts, Scenario } from '../types.ts';
import { Application } from './application.ts';
import { Injector } from './injector.ts';
import { storedSecretIn } from './secrets.ts';
import type { Plan, PlannedFailure } from './seed.ts';
import { timelineOf } from './timeline.ts';
import { nameOf, oneLine } from './words.ts';

const ATTEMPTS_MAX = 100;
/** The cluster's error text for a call whose idempotency key has expired. */
const NOT_REPEATED = 'outcome unknown, and not repeated';
/** Matches the cluster's text for a workflow that waits for its parent or children. */
const PARENT_OR_CHILD_WAIT = /^the (child |end of its (children|parent)$)/;
/**
 * A WorkflowNotFoundError is recognized by this message, because its class may come from another
 * copy of the client (the option `library`).
 */
const NOT_FOUND = 'there is no workflow with the gid';

export interface Problem {
  readonly kind: Finding['problem'];
  /** Describes the problem, as the continuation of "After 1 failure, ". */
  readonly text: string;
  readonly cause?: unknown;
}

/** The result of one run of a scenario with one plan of injected failures. */
export interface Trial {
  /**
   * `diverged`: the run left the plan, so not all planned failures were injected. `tooLong`: the
   * run was abandoned after too many operations.
   */
  readonly planStatus: 'followed' | 'diverged' | 'tooLong';
  readonly problem: Problem | undefined;
  readonly transactionCount: number;
  /**
   * An idempotency key has expired, so the cluster correctly waits for an operator. The invariant
   * cannot be checked yet.
   */
  readonly needsOperator: boolean;
  readonly outcome: keyof OutcomeCounts;
  readonly failures: readonly Failure[];
  /** The timeline of the run, for the report. */
  readonly timeline: readonly string[];
  /** The failures that could extend the plan. Collected only with `collectsNextFailures`. */
  readonly nextFailures: readonly PlannedFailure[];
}

export async function runTrial(
  scenario: Scenario<unknown>,
  plan: Plan,
  collectsNextFailures: boolean,
): Promise<Trial> {
  const cluster = new MemoryCluster(scenario);
  try {
    await cluster.ready();
    const leak = watchSecrets(cluster, scenario.secrets ?? []);
    const application = new Application(cluster);
    const state = await cluster.runAs('the setup', async () => await scenario.setup(cluster));
    try {
      const { allow = () => true, attemptsMax = ATTEMPTS_MAX } = scenario;
      const untilMs =
        cluster.time.nowMs + durationMs(scenario.within ?? DEFAULT_TIME_LIMIT, 'within');
      const bounds = { attemptsMax, untilMs };
      const injector = new Injector(cluster, application, {
        plan,
        allow,
        collectsNextFailures,
        ...bounds,
      });
      const trial = await new Run({
        scenario,
        cluster,
        program: application,
        injector,
        state,
        ...bounds,
      }).trial();
      return { ...trial, problem: leak() ?? trial.problem };
    } finally {
      await scenario.teardown?.(state);
    }
  } finally {
    await cluster.close();
  }
}

/**
 * Looks for secrets in every stored version of a transaction, because the Raft log keeps what a
 * later version has dropped.
 */
function watchSecrets(
  { node }: MemoryCluster,
  secrets: readonly string[],
): () => Problem | undefined {
  let found: string | undefined;
  if (secrets.length > 0) {
    node.onStored = (transaction) => {
      found ??= storedSecretIn(transaction, secrets);
    };
  }
  const advice =
    'where a query or a backup can show it. Give credentials to their target, and sign the calls of your own services.';
  return () => (found === undefined ? undefined : { kind: 'secret', text: `${found}, ${advice}` });
}

interface TrialDeps {
  readonly scenario: Scenario<unknown>;
  readonly cluster: MemoryCluster;
  readonly program: Application;
  readonly injector: Injector;
  readonly state: unknown;
  readonly attemptsMax: number;
  readonly untilMs: number;
}

class Run {
  readonly #deps: TrialDeps;
  /** The number of transactions that the setup has begun. */
  readonly #earlierCount: number;
  readonly #startMs: number;
  #value: unknown;
  #thrown: { readonly error: unknown } | undefined;

  constructor(deps: TrialDeps) {
    this.#deps = deps;
    this.#earlierCount = deps.cluster.records.all.length;
    this.#startMs = deps.cluster.time.nowMs;
  }

  async trial(): Promise<Trial> {
    const { injector } = this.#deps;
    const stalled = await this.#runToEnd();
    injector.stop();
    const timeline = timelineOf(injector.lines, this.#startMs);
    const { failures, nextFailures, stopped, hasFollowedPlan } = injector;
    if (typeof stopped === 'object' && 'misuse' in stopped) throw stopped.misuse;
    const records = await this.#records();
    const planStatus = stopped === 'long' ? 'tooLong' : hasFollowedPlan ? 'followed' : 'diverged';
    const needsOperator =
      failures.some(({ kind }) => kind === 'key-expiry') && isLeftToOperator(records);
    const shouldCheck = planStatus !== 'tooLong' && !(needsOperator && !this.#hasUnexpectedError());
    const problem = shouldCheck ? await this.#problem(records, stalled) : undefined;
    const ends = records.flatMap((record, at) => endText(record, records.length > 1 ? at + 1 : 0));
    const ending = { transactionCount: records.length, outcome: outcomeOf(records), needsOperator };
    return {
      planStatus,
      problem,
      ...ending,
      failures,
      timeline: [...timeline, ...ends],
      nextFailures,
    };
  }

  async #runToEnd(): Promise<StalledError | undefined> {
    const { scenario, cluster, injector, state, untilMs } = this.#deps;
    const { time } = cluster;
    time.work
      .run('the transaction', () => scenario.transaction(cluster, state), { isDetached: true })
      .then(
        (value) => {
          this.#value = value;
        },
        (error: unknown) => {
          this.#thrown = { error };
        },
      );
    const isOver = (): boolean =>
      time.work.live.length === 0 && this.#begunTransactions().every(({ hasEnded }) => hasEnded);
    const goal = {
      missing: () => 'it has not ended',
      isReached: () => injector.stopped !== undefined || this.#hasUnexpectedError() || isOver(),
      untilMs,
      needs: 'cluster',
    } as const;
    try {
      do await time.drive(goal);
      while (isOver() && injector.deliverLate());
    } catch (error) {
      if (!(error instanceof StalledError)) throw error;
      return error;
    }
    const error = this.#thrown?.error;
    return error instanceof StalledError ? error : undefined;
  }

  /**
   * Whether the scenario's function threw an unexpected error. The client's errors are outcomes
   * that an application must expect, unless it has misused the client.
   */
  #hasUnexpectedError(): boolean {
    if (this.#thrown === undefined) return false;
    const { error } = this.#thrown;
    const isOutcome = isError(error) && 'outcome' in error && 'code' in error;
    if (!isOutcome || error.code === 'USAGE') return true;
    return error.code === 'INVALID_REQUEST' && !this.#isAboutExpiredWorkflow(error);
  }

  /**
   * Whether the error is "not found" for a workflow that has expired: an injected failure ended it
   * early, and the test then skipped past its retention.
   */
  #isAboutExpiredWorkflow({ message }: Error): boolean {
    return this.#begunTransactions().some(
      ({ gid, hasEnded }) => hasEnded && message === `${NOT_FOUND} ${gid}`,
    );
  }

  #begunTransactions(): readonly TrackedTransaction[] {
    return this.#deps.cluster.records.all.slice(this.#earlierCount);
  }

  async #records(): Promise<readonly TransactionRecord[]> {
    const { cluster } = this.#deps;
    const found = await Promise.all(
      this.#begunTransactions().map((begun) => cluster.records.recordOf(begun)),
    );
    return found.filter((record) => record !== undefined);
  }

  async #problem(
    records: readonly TransactionRecord[],
    stalled: StalledError | undefined,
  ): Promise<Problem | undefined> {
    if (stalled !== undefined || this.#deps.injector.stopped !== undefined) {
      return this.#neverEnds(records, stalled);
    }
    const error = this.#thrown?.error;
    if (!this.#hasUnexpectedError()) return this.#checkInvariant(records);
    return {
      kind: 'error',
      text: `the transaction's function throws ${String(error)}`,
      cause: error,
    };
  }

  #neverEnds(records: readonly TransactionRecord[], stalled?: StalledError): Problem {
    const { cluster, injector, program: application, attemptsMax } = this.#deps;
    const unfinished = records.filter(isOpen);
    const open = unfinished.find((one) => !waitsForParentOrChild(one)) ?? unfinished[0];
    const where = open === unfinished[0] ? '' : ` (in ${open?.gid})`;
    const age = durationText(cluster.time.nowMs - this.#startMs);
    const why =
      typeof injector.stopped === 'object' && 'stuck' in injector.stopped
        ? `${nameOf(injector.stopped.stuck)} was tried ${attemptsMax} times (attemptsMax) in ${age}`
        : stalled?.message;
    const cause = application.lastHiddenError;
    const lastError = open?.lastError ?? (cause === undefined ? '' : messageOf(cause));
    const details = [
      `the transaction does not end: ${why}.`,
      ...(open?.waitingFor === undefined ? [] : [`It waits for: ${open.waitingFor}${where}`]),
      ...(lastError === '' ? [] : [`The last error: ${lastError}`]),
    ];
    return { kind: 'never-ends', text: details.join('\n'), cause };
  }

  async #checkInvariant(transactions: readonly TransactionRecord[]): Promise<Problem | undefined> {
    const { scenario, cluster, injector, state } = this.#deps;
    const outcome: Outcome = {
      status: transactions.find((one) => !isPreparedStart(one))?.status as Outcome['status'],
      transactions,
      value: this.#value,
      error: this.#thrown?.error,
      failures: injector.failures,
    };
    const text = 'the invariant does not hold';
    try {
      const check = async (): Promise<unknown> => await scenario.invariant(state, outcome);
      const holds = await cluster.runAs('the invariant', check);
      return holds === false ? { kind: 'invariant', text: `${text}.` } : undefined;
    } catch (error) {
      return { kind: 'invariant', text: `${text}: ${messageOf(error)}`, cause: error };
    }
  }
}

/** The message of a start on commit, which succeeds however the started transaction ends. */
function isPreparedStart({ branches }: TransactionRecord): boolean {
  return branches.some(({ url }) => url === 'assent://start');
}

function isOpen({ status }: TransactionRecord): boolean {
  return status !== 'succeed' && status !== 'failed';
}

/** A parent cannot end before its children, nor a child that has returned before its parent. */
function waitsForParentOrChild({ waitingFor = '', lastError }: TransactionRecord): boolean {
  return lastError === undefined && PARENT_OR_CHILD_WAIT.test(waitingFor);
}

function isLeftToOperator(records: readonly TransactionRecord[]): boolean {
  const open = records.filter(isOpen);
  const isStopped = ({ branches }: TransactionRecord): boolean =>
    branches.some(
      ({ status, lastError }) => status === 'prepared' && lastError?.includes(NOT_REPEATED),
    );
  return open.some(isStopped) && open.every((one) => isStopped(one) || waitsForParentOrChild(one));
}

function outcomeOf(records: readonly TransactionRecord[]): Trial['outcome'] {
  // The success of a start's message says only that its transaction has begun.
  const ends = records.filter((one) => !isPreparedStart(one) || one.status !== 'succeed');
  if (ends.some(({ status }) => status === 'succeed')) return 'succeeded';
  const isRolledBack = ends.length > 0 && ends.every(({ status }) => status === 'failed');
  return isRolledBack ? 'rolledBack' : 'other';
}

function endText(
  { status, rollbackReason, outcome }: TransactionRecord,
  number: number,
): readonly string[] {
  const name = number === 0 ? 'The transaction' : `Transaction ${number}`;
  if (status === 'succeed') return [`${name} has succeeded.`];
  const reason = rollbackReason === '' ? '.' : `: ${oneLine(rollbackReason)}`;
  const end = outcome === 'unknown' ? 'has failed, and some of its steps remain' : 'is rolled back';
  return status === 'failed' ? [`${name} ${end}${reason}`] : [];
}
