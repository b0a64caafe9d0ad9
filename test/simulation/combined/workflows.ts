// Turns plans into sagas and typed workflows of the real SDK.

import type { Schema } from '../../../src/client/core/schema.ts';
import {
  type AssentClient,
  type Branch,
  createWorkflow,
  FailureError,
  type Flow,
  repeatable,
  type StepContext,
  StepExhaustedError,
  typed,
  type Workflow,
  WorkflowFailedError,
} from '../../../src/client/index.ts';
import { ANY_2XX } from '../../support/outcomes.ts';
import type { Send } from './node.ts';
import type { Observations } from './observations.ts';
import { type Plan, type Plans, progressAt, type Statement, type Step } from './plans.ts';
import { DELIVERY_MS_MAX, KEY_LIFETIME_MS, urlOf } from './services.ts';

const TIMEOUT_SECONDS = 12;
const RETRY_SECONDS = 3;
const GID_RETENTION = { gidRetention: '400d' } as const;
const WAITS_MAX = 2;
const STAYS: object = { compensate: false };

type Signals = Readonly<Record<'item', Schema<string>>>;
/** Its input is the position of its run in the plan. */
type PlanFlow = Flow<Signals, number>;

export interface WorkflowDeps {
  readonly plans: Plans;
  readonly observations: Observations;
  readonly send: Send;
  /** False in an outdated program, which cannot read the signals that end in `new`. */
  readonly readsNewSignals: boolean;
}

function callOptionsOf(step: Step) {
  const pivot = step.isPivot && { pivot: true, barrier: step.service === 'wallet' };
  if (step.service !== 'bank') return { ...pivot };
  const url = urlOf(step, 'lookup') + (step.lookup === 'key' ? '&key={idempotency_key}' : '');
  const lookup = step.lookup && { lookup: { url, settleTime: 2 * DELIVERY_MS_MAX } };
  const idempotency = { lifetime: KEY_LIFETIME_MS, ...lookup };
  return { ...pivot, idempotency, refusedBy: [402], outcome: ANY_2XX };
}

export function submitSaga(client: AssentClient, plan: Plan, plans: Plans): Promise<void> {
  const saga = client.saga({
    gid: plan.gid,
    ...plans.concurrencyOf(plan.gid),
    ...(plan.hasRetryLimit && { retryLimit: 2 }),
    ...(plans.haveGidRetention && GID_RETENTION),
    retryIntervalSeconds: RETRY_SECONDS,
    ...(plan.hasTimeout && { timeoutToFailSeconds: TIMEOUT_SECONDS }),
  });
  for (const step of plans.stepsOf(plan.gid)) {
    const compensate = step.hasCompensation ? urlOf(step, 'undo') : '';
    const proof = step.service === 'bank' && step.hasCompensation && { compensateOutcome: ANY_2XX };
    saga.add({
      action: urlOf(step, 'do'),
      compensate,
      payload: {},
      ...callOptionsOf(step),
      ...proof,
    });
  }
  return saga.submit();
}

export class Workflows {
  readonly all: readonly Workflow<number, unknown, Signals>[];
  readonly #deps: WorkflowDeps;

  constructor(deps: WorkflowDeps) {
    this.#deps = deps;
    const validate = (value: unknown) =>
      deps.readsNewSignals || !String(value).endsWith('new')
        ? { value: String(value) }
        : { issues: [{ message: 'unknown kind of item' }] };
    const item: Schema<string> = { '~standard': { version: 1, vendor: 'simulator', validate } };
    const shared = {
      ...(deps.plans.haveGidRetention && GID_RETENTION),
      input: typed<number>(),
      progress: typed<number>(),
      signals: { item: repeatable(item) },
      retryInterval: RETRY_SECONDS * 1_000,
      run: (flow: PlanFlow, run: number) => this.#run(flow, run),
    };
    // The plans decide at run time what `StrictFlow` checks at compile time.
    const define = createWorkflow as (definition: object) => Workflow<number, unknown, Signals>;
    const onTimeout = deps.plans.isAllOrNothing ? 'tryCancel' : 'cancel';
    this.all = [
      define({ ...shared, name: 'patient', onTimeout }),
      define({ ...shared, name: 'timed', timeout: TIMEOUT_SECONDS * 1_000, onTimeout }),
    ];
  }

  of({ hasTimeout }: Plan): Workflow<number, unknown, Signals> {
    return this.all[Number(hasTimeout)]!;
  }

  async #run(flow: PlanFlow, run: number): Promise<void> {
    const { plans } = this.#deps;
    const plan = plans.all.get(flow.gid)!;
    const { runs } = plan;
    for (const [at, statement] of runs[run]!.entries()) {
      const ended = this.#execute(flow, statement);
      // No step follows this call yet, so a replay sends its value again.
      if (plans.haveProgress) flow.setProgress(progressAt(plan, run, at));
      await ended;
    }
    if (plans.haveProgress) flow.setProgress(progressAt(plan, run + 1, 0));
    if (run + 1 < runs.length) await flow.continueAsNew(run + 1, { allBranches: true });
  }

  #execute(flow: PlanFlow, statement: Statement): Promise<unknown> {
    switch (statement.kind) {
      case 'steps':
        return Promise.all(statement.steps.map((step) => this.#step(flow, step)));
      case 'sleep':
        return flow.sleep(statement.name, statement.durationMs);
      case 'commit':
        return flow.commit({ allBranches: true });
      case 'collect':
        return this.#collect(flow, statement);
      case 'child':
        return Promise.all([
          this.#child(flow, statement),
          statement.beside && this.#step(flow, statement.beside),
        ]);
      case 'fanOut': {
        const { name, items, concurrency } = statement;
        return flow.fanOut(
          name,
          this.of(items[0]!),
          items.map(() => 0),
          { concurrency },
        );
      }
    }
  }

  async #collect(
    flow: PlanFlow,
    { timeoutMs, closes }: Statement & { kind: 'collect' },
  ): Promise<void> {
    const { observations } = this.#deps;
    for (let count = 0; count < WAITS_MAX; count++) {
      const item = await flow.waitFor('item', { timeout: timeoutMs });
      if (item === undefined) break;
      observations.takenSignals.add(item);
    }
    if (closes)
      for (const item of await flow.closeSignal('item')) observations.takenSignals.add(item);
  }

  async #child(
    flow: PlanFlow,
    { name, child, isOptional, fallback }: Statement & { kind: 'child' },
  ): Promise<void> {
    try {
      await flow.executeChild(name, this.of(child), 0, { optional: isOptional });
    } catch (error) {
      if (!(error instanceof WorkflowFailedError)) throw error;
      const { outcome, effects, reason } = error;
      this.#deps.observations.report({
        to: 'parent',
        gid: child.gid,
        status: 'failed',
        outcome,
        effects,
        reason,
      });
      if (fallback === undefined) throw error;
      if (outcome === 'none') await this.#step(flow, fallback);
    }
  }

  async #step(flow: PlanFlow, step: Step): Promise<void> {
    const { name, service, maxAttempts, hasCompensation, isOptional } = step;
    const retry = {
      initialInterval: 2_000,
      maxInterval: 10_000,
      ...(maxAttempts && { maxAttempts }),
    };
    const stays = !hasCompensation && !step.isPivot;
    const shared = { retry, optional: isOptional, timeout: 3_000, ...(stays && STAYS) };
    const compensate = (branch: Branch, _result: unknown, context: StepContext) =>
      this.#code(step, 'undo', branch, context);
    const result = step.isCode
      ? flow.step(name, (branch, context) => this.#code(step, 'do', branch, context), {
          ...shared,
          service: `http://${service}`,
          ...(hasCompensation && { compensate }),
          ...(service === 'bank' && { idempotency: { lifetime: KEY_LIFETIME_MS } }),
          ...(step.isPivot && { pivot: true, ...(service === 'wallet' && { barrier: true }) }),
        })
      : flow.call(name, {
          ...shared,
          ...callOptionsOf(step),
          url: urlOf(step, 'do'),
          payload: {},
          ...(hasCompensation && {
            compensate: {
              url: urlOf(step, 'undo'),
              ...(service === 'bank' && { outcome: ANY_2XX }),
            },
          }),
        });
    await result.catch((error: unknown) => {
      if (!(isOptional && error instanceof StepExhaustedError)) throw error;
    });
  }

  async #code(step: Step, path: string, branch: Branch, context: StepContext): Promise<void> {
    const { status } = await this.#deps.send({
      from: 'program',
      method: 'POST',
      url: new URL(urlOf(step, path)),
      ofCode: branch,
      headers: [['idempotency-key', step.service === 'bank' ? (context.idempotencyKey ?? '') : '']],
      body: undefined,
    });
    if (status === 402 || status === 409) throw new FailureError('declined');
    if (status !== 200) throw new Error(`status ${status}`);
  }
}
