// Makes workflows of the suite's definitions.

import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import {
  type Branch,
  type CallStep,
  createWorkflow,
  FailureError,
  type Flow,
  type ItemOutcome,
  type Payload,
  repeatable,
  type StepContext,
  typed,
  type Workflow,
} from '../../../../src/client/index.ts';
import type {
  CallStatement,
  CodeStatement,
  Definition,
  Expression,
  FieldRule,
  PresetStatement,
  Statement,
  Step,
  Undo,
} from '../language.ts';
import { CHECKED } from './checked.ts';
import { runCode } from './code.ts';
import { defined } from './defined.ts';
import { ANY_2XX, presetAt } from './payments.ts';
import { problemOf } from './problem.ts';

export type Workflows = ReadonlyMap<string, Workflow>;
type Returned = { readonly value: unknown } | undefined;

export function workflowsOf(definitions: readonly Definition[]): Workflows {
  const workflows = new Map<string, Workflow>();
  for (const definition of definitions)
    workflows.set(definition.name, workflowOf(definition, workflows));
  return workflows;
}

/** One that other workers run is known only by its name. */
export function workflowNamed(name: string, workflows: Workflows): Workflow {
  return workflows.get(name) ?? workflowOf({ name, body: [] }, workflows);
}

function workflowOf(definition: Definition, workflows: Workflows): Workflow {
  const { name, body, timeoutMs, retryIntervalMs, headers, changedSteps, onTimeout } = definition;
  const signals = Object.entries(definition.signals ?? {}).map(([signal, declared]) => {
    const schema = declared.isText === true ? z.string() : typed();
    return [signal, declared.repeatable === true ? repeatable(schema) : schema] as const;
  });
  return createWorkflow({
    name,
    input: CHECKED,
    inexactNumbers: 'string',
    signals: Object.fromEntries(signals),
    progress: CHECKED,
    ...defined({
      timeout: timeoutMs,
      retryInterval: retryIntervalMs,
      headers,
      changedSteps,
      onTimeout,
      restartable: definition.restartable,
    }),
    run: async (flow: unknown, input: unknown) =>
      (await new Interpreter(flow as Flow, workflows, input).block(body))?.value ?? null,
  });
}

function failureOf({ message, joined }: Extract<Statement, { do: 'fail' }>): Error {
  const failure = new FailureError(message);
  return joined === true ? new AggregateError([failure, new FailureError('too')]) : failure;
}

function outcomeOf(item: ItemOutcome<unknown>): object {
  return item.status === 'fulfilled' ? { value: item.value } : { problem: problemOf(item.reason) };
}

function attemptOptionsOf({
  retry,
  optional,
  timeoutMs,
  idempotency,
  pivot,
  barrier,
  readOnly,
}: CallStatement | CodeStatement) {
  return defined({
    retry: retry && defined({ maxAttempts: retry.maxAttempts, initialInterval: retry.initialMs }),
    optional,
    pivot,
    barrier,
    readOnly,
    timeout: timeoutMs,
    idempotency:
      idempotency &&
      defined({
        header: idempotency.header,
        lifetime: idempotency.lifetimeMs,
        lookup: idempotency.lookup,
      }),
  });
}

const READINGS = {
  now: (flow: Flow) => flow.now().getTime(),
  random: (flow: Flow) => flow.random(),
  scheduledTime: (flow: Flow) => flow.scheduledTime?.getTime() ?? null,
};

function isReading(it: Statement): it is Extract<Statement, { do: keyof typeof READINGS }> {
  return it.do in READINGS;
}

class Interpreter {
  readonly #flow: Flow;
  readonly #workflows: Workflows;
  readonly #variables: Record<string, unknown>;
  readonly #futures = new Map<string, Promise<unknown>>();

  constructor(flow: Flow, workflows: Workflows, input: unknown) {
    this.#flow = flow;
    this.#workflows = workflows;
    this.#variables = { input };
  }

  async block(statements: readonly Statement[] = []): Promise<Returned> {
    for (const statement of statements) {
      const returned = await this.#execute(statement);
      if (returned !== undefined) return returned;
    }
    return undefined;
  }

  async #execute(it: Statement): Promise<Returned> {
    const flow = this.#flow;
    const join = { allBranches: this.#futures.size > 0 };
    if (it.do === 'return') return { value: this.#valueOf(it.value) };
    if (it.do === 'continueAsNew') return flow.continueAsNew(this.#valueOf(it.value), join);
    if (it.do === 'fail') throw failureOf(it);
    if (it.do === 'try') return this.#try(it.body, it.finally);
    if (it.do === 'throw') throw new Error(it.message);
    if (it.do === 'patched') return this.block(flow.patched(it.id) ? it.yes : it.no);
    if (it.do === 'if')
      return this.block(isDeepStrictEqual(this.#valueOf(it.value), it.equals) ? it.yes : it.no);
    if (it.do === 'commit') await flow.commit(join);
    else if (it.do === 'onRollback') flow.onRollback(it.name, this.#cleanupOf(it));
    else if (it.do === 'progress') flow.setProgress(this.#valueOf(it.value));
    else if (isReading(it)) this.#variables[it.name] = READINGS[it.do](flow);
    else if (it.do === 'select') this.#variables[it.name] = await this.#first(it.of);
    else if (it.do === 'await') await this.#await(it, this.#futures.get(it.name)!);
    else if (it.do === 'all')
      await this.#await(it, Promise.all(it.of.map((name) => this.#futures.get(name)!)));
    else await this.#take(it);
    return undefined;
  }

  async #try(body: readonly Statement[], after: readonly Statement[]): Promise<Returned> {
    try {
      return await this.block(body);
    } finally {
      await this.block(after);
    }
  }

  async #take(step: Step): Promise<void> {
    const future = this.#start(step);
    if ('async' in step && step.async) this.#futures.set(step.name, future);
    else await this.#await(step, future);
  }

  #first(names: readonly string[]): Promise<string> {
    return Promise.race(
      names.map((name) =>
        this.#futures.get(name)!.then(
          () => name,
          () => name,
        ),
      ),
    );
  }

  async #await(it: Pick<Step, 'name' | 'catch'>, future: Promise<unknown>): Promise<void> {
    try {
      this.#variables[it.name] = await future;
    } catch (error) {
      if (it.catch !== true || !(error instanceof FailureError)) throw error;
      this.#variables[it.name] = defined(problemOf(error));
    }
  }

  #start(it: Step): Promise<unknown> {
    const flow = this.#flow;
    switch (it.do) {
      case 'call':
        return this.#call(it);
      case 'preset':
        return this.#preset(it);
      case 'code':
        return this.#code(it);
      case 'sleep':
        return it.after === undefined
          ? flow.sleep(it.name, it.ms)
          : flow.sleepUntil(it.name, new Date(Number(this.#valueOf(it.after)) + it.ms));
      case 'wait': {
        const options = defined({ key: it.key, timeout: it.timeoutMs }) as { timeout: number };
        return flow.waitFor(it.signal, options).then((data) => {
          if (data !== undefined) return data;
          if (it.failsOnTimeout !== true) return 'timed out';
          throw new FailureError(`the wait for the signal ${it.signal} has timed out`);
        });
      }
      case 'closeSignal':
        return flow.closeSignal(it.signal);
      case 'child': {
        const options = defined({
          gid: it.gid,
          queue: it.queue,
          callback: it.callback,
          optional: it.optional,
        });
        const child = workflowNamed(it.workflow, this.#workflows);
        return flow.executeChild(it.name, child, this.#valueOf(it.input), options);
      }
      case 'fanOut':
        return this.#fanOut(it);
    }
  }

  async #fanOut(it: Extract<Step, { do: 'fanOut' }>): Promise<unknown> {
    const { name, items, concurrency, label } = it;
    const child = workflowNamed(it.workflow, this.#workflows);
    const options = {
      concurrency,
      ...(label !== undefined && {
        labels: (item: unknown) => ({ [label]: String(Reflect.get(item as object, label)) }),
      }),
    };
    if (it.independent !== true) return this.#flow.fanOut(name, child, items, options);
    const outcomes = await this.#flow.fanOut(name, child, items, { ...options, independent: true });
    return outcomes.map(outcomeOf);
  }

  /** A step must say that it needs no compensation. */
  #effectOf({ compensate, pivot, readOnly }: CallStatement | CodeStatement): object {
    return (compensate ?? pivot ?? readOnly) ? {} : { compensate: false };
  }

  #call(it: CallStatement): Promise<unknown> {
    const {
      url,
      method,
      headers,
      encoding,
      refusedBy,
      follow,
      trustAnyPage,
      requireReceipt,
      compensate,
    } = it;
    const needsOutcome = it.idempotency !== undefined && it.unproven !== true;
    const outcomeBy = (field: FieldRule | undefined) =>
      field === undefined ? needsOutcome && { outcome: ANY_2XX } : { outcome: { field } };
    const step = {
      ...outcomeBy(it.field),
      ...this.#requestOf({ url, payload: it.payload }),
      ...attemptOptionsOf(it),
      ...this.#effectOf(it),
      ...defined({
        method,
        headers,
        encoding,
        refusedBy,
        trustAnyPage,
        requireReceipt,
        follow,
      }),
      ...(compensate && {
        compensate: {
          ...this.#requestOf(compensate),
          ...outcomeBy(compensate.field),
          ...defined({
            inputs: compensate.inputs,
            alreadyUndone: compensate.alreadyUndone,
            follow: compensate.follow,
          }),
        },
      }),
    };
    return it.result === true
      ? this.#flow.call(it.name, {
          ...step,
          result: it.unchecked === true ? typed() : CHECKED,
        })
      : this.#flow.call(it.name, step);
  }

  async #preset(it: PresetStatement): Promise<unknown> {
    const operation = Reflect.get(presetAt(it), it.operation) as (options: object) => CallStep;
    const step = operation({
      payload: this.#valueOf(it.payload),
      ...defined({ id: this.#valueOf(it.id) ?? undefined, acceptPending: it.acceptPending }),
    });
    const response = await this.#flow.call(it.name, {
      ...step,
      result: typed<{ status?: string }>(),
    });
    return response.status ?? null;
  }

  #code(it: CodeStatement): Promise<unknown> {
    const { compensate: undo } = it;
    const argument = this.#valueOf(it.argument);
    const hasKey = it.usesKey === true || it.idempotency !== undefined;
    const compensate =
      undo?.isCode === true
        ? (branch: Branch, result: unknown, context: StepContext) =>
            runCode(undo.url, branch, result, context, hasKey ? context.idempotencyKey : undefined)
        : undo && this.#requestOf(undo);
    // The SDK looks for the key in the source of a step, so these are two functions.
    const execute = hasKey
      ? (branch: Branch, context: StepContext) =>
          runCode(it.url, branch, argument, context, context.idempotencyKey)
      : (branch: Branch, context: StepContext) => runCode(it.url, branch, argument, context);
    return this.#flow.step(it.name, execute, {
      ...this.#effectOf(it),
      ...attemptOptionsOf(it),
      ...defined({ compensate }),
    });
  }

  #cleanupOf(undo: Undo) {
    if (undo.isCode !== true) return this.#requestOf(undo);
    return (branch: Branch, context: StepContext) => runCode(undo.url, branch, null, context);
  }

  #requestOf({ url, payload }: Undo): { readonly url: string; readonly payload?: Payload } {
    return payload === undefined ? { url } : { url, payload: this.#valueOf(payload) };
  }

  #valueOf(expression: Expression): unknown {
    if (typeof expression !== 'object' || expression === null) return expression ?? null;
    if (Array.isArray(expression)) return expression.map((one) => this.#valueOf(one));
    if (!('$' in expression))
      return Object.fromEntries(
        Object.entries(expression).map(([key, one]) => [key, this.#valueOf(one)]),
      );
    let value: unknown = this.#variables;
    for (const key of String(expression.$).split('.'))
      value = Reflect.get(Object(value) as object, key);
    return value ?? null;
  }
}
