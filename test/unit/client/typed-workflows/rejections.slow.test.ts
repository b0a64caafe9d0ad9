// A refusal reaches the workflow through any promise and wrapper, and never reaches the process.

import { setImmediate } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { PromiseScope } from '../../../../src/client/core/promise-scope.ts';
import {
  FailureError,
  httpAnswerOf,
  StepRefusedError,
  type StrictFlow,
  typed,
} from '../../../../src/client/index.ts';
import { begun, S, status, undoable, workflowOf, world } from './world.ts';

const unhandled: unknown[] = [];
const note = (error: unknown) => void unhandled.push(error);
beforeEach(() => void process.on('unhandledRejection', note));
afterEach(async () => {
  await setImmediate();
  process.off('unhandledRejection', note);
  expect(unhandled.splice(0)).toEqual([]);
});

async function shop() {
  const at = await world();
  at.answers.set('/no', status(409)).set('/slow', () => at.cluster.sleep('2s').then(status(200)));
  return at;
}
const refused = (flow: StrictFlow, name = 'no') => flow.call(name, undoable('no'));

/** As another copy of the package defines them. */
class DtmError extends Error {
  static override [Symbol.hasInstance](): boolean {
    return false;
  }

  readonly outcome = 'none';
}
class ForeignFailure extends DtmError {
  readonly code = 'FAILURE';
}

async function pass(step: () => Promise<void>): Promise<void> {
  await step();
}

async function settle(step: Promise<void>): Promise<void> {
  await step;
}

async function* inGenerator(step: Promise<void>): AsyncGenerator<void> {
  yield step;
}

async function drain(steps: AsyncIterable<unknown> | Iterable<unknown>): Promise<void> {
  for await (const step of steps) expect(step).toBeUndefined();
}

const DERIVED: readonly [string, (flow: StrictFlow) => Promise<unknown>][] = [
  ['a helper', (flow) => pass(() => refused(flow))],
  ['a helper that is given the step', (flow) => settle(refused(flow))],
  ['a helper that returns the step', async (flow) => refused(flow)],
  ['a loop over steps', (flow) => drain([refused(flow)])],
  ['a generator', (flow) => drain(inGenerator(refused(flow)))],
  ['resolve', (flow) => Promise.resolve(refused(flow))],
  ['then', (flow) => refused(flow).then(() => 1)],
  ['finally', (flow) => refused(flow).finally(() => undefined)],
  ['all', (flow) => Promise.all([refused(flow)])],
  ['race', (flow) => Promise.race([refused(flow)])],
  ['any', (flow) => Promise.any([refused(flow, 'a'), Promise.any([refused(flow, 'b')])])],
  [
    'a new promise',
    (flow) => new Promise((resolve, reject) => void refused(flow).then(resolve, reject)),
  ],
  [
    'a helper that judges a success',
    async (flow) => {
      await flow.call('ask', { url: `${S}/ask`, result: typed(), compensate: false });
      throw new FailureError('not good enough');
    },
  ],
];

it.each(DERIVED)('the rejection of %s can be caught later, also in a replay', async (_, derive) => {
  const at = await shop();
  const handle = await begun(at, async (flow) => {
    const payment = derive(flow);
    await flow.call('slow', undoable('slow'));
    await flow.sleep('nap', '1h');
    return await payment.then(
      () => 'paid',
      () => 'caught',
    );
  });
  expect(await at.failure(handle)).toEqual({ succeeded: 'caught' });
});

it.each([...DERIVED, ['a step', refused] as const])(
  'the rejection of %s can be caught at once',
  async (_, derive) => {
    const at = await shop();
    const handle = await begun(at, async (flow) => {
      try {
        return await derive(flow);
      } catch {
        return 'caught';
      }
    });
    expect(await at.failure(handle)).toEqual({ succeeded: 'caught' });
  },
);

it.each(DERIVED)('the rejection of %s rolls back if nothing awaits it', async (_, derive) => {
  const at = await shop();
  const handle = await begun(at, async (flow) => {
    void derive(flow);
    await flow.call('slow', undoable('slow'));
  });
  expect(await at.failure(handle)).toMatchObject({ code: 'FAILURE' });
  expect(at.calls()).toContain('compensate slow');
});

it.each<[string, (flow: StrictFlow) => Promise<unknown>]>([
  [
    'a helper that nothing awaits',
    async (flow) => void flow.sleep('s', 1).then(() => JSON.parse('{') as unknown),
  ],
  [
    'one branch of an any',
    (flow) => Promise.any([refused(flow), Promise.reject(new TypeError('bug'))]),
  ],
  ['an empty any', () => Promise.any([])],
])('a bug in %s stops the workflow, and rolls nothing back', async (_, part) => {
  const at = await shop();
  const handle = await begun(at, async (flow) => {
    await flow.call('pay', undoable('pay'));
    await part(flow);
    await flow.call('slow', undoable('slow'));
  });
  await at.cluster.skip('1m');
  expect(await at.cluster.run(handle.status())).toMatchObject({
    status: 'running',
    error: expect.stringContaining('threw') as string,
  });
  expect(at.calls()).not.toContain('compensate pay');
});

it.each<[string, (flow: StrictFlow) => Promise<unknown>, string]>([
  [
    'an any of refused steps',
    (flow) => Promise.any([refused(flow, 'a'), refused(flow, 'b')]),
    'refused',
  ],
  [
    'an any in the code of a step',
    (flow) =>
      flow.step('a', () => Promise.any([Promise.reject(new FailureError('no'))]), {
        compensate: false,
      }),
    'refused',
  ],
  [
    'the failure of another copy in a step',
    (flow) => flow.step('a', () => Promise.reject(new ForeignFailure('no')), { compensate: false }),
    'refused',
  ],
  [
    'the failure of another copy in the function',
    () => Promise.reject(new ForeignFailure('no')),
    'failed',
  ],
])('%s rolls back', async (_, part, kind) => {
  const at = await shop();
  const handle = await begun(at, (flow) =>
    flow.call('pay', undoable('pay')).then(() => part(flow)),
  );
  expect(await at.failure(handle)).toMatchObject({ kind });
  expect(at.calls().at(-1)).toBe('compensate pay');
});

it('only an error of this package counts as the failure of another copy', () => {
  expect(httpAnswerOf(new ForeignFailure('no')).status).toBe(409);
  expect(httpAnswerOf(Object.assign(new Error('of an SDK'), { code: 'FAILURE' })).status).toBe(500);
  expect(new ForeignFailure('no')).not.toBeInstanceOf(StepRefusedError);
  expect(Object.assign(new ForeignFailure('no'), { step: 'a', body: '' })).toBeInstanceOf(
    StepRefusedError,
  );
  expect(new FailureError('no')).not.toBeInstanceOf(class extends FailureError {});
});

it('a step may throw what has no text', async () => {
  const at = await shop();
  const handle = await begun(at, (flow) =>
    flow.step('a', () => Promise.reject(Object.create(null) as Error), {
      retry: { maxAttempts: 1 },
      compensate: false,
    }),
  );
  expect(await at.failure(handle)).toMatchObject({ kind: 'exhausted' });
});

it('a helper of a positional workflow can be refused before it is awaited', async () => {
  const { cluster } = await shop();
  const engine = cluster.client
    .workflows({ callback: 'http://program/' })
    .register('w', async (run) => {
      const payment = run
        .newBranch()
        .call({ url: `${S}/no` })
        .then(() => 'paid');
      await run.newBranch().call({ url: `${S}/slow` });
      return await payment.catch(() => 'caught');
    });
  expect(Buffer.from(await cluster.run(engine.execute('w', 'g'))).toString()).toBe('caught');
});

it('a scope leaves the promises of other code alone, even between its own', async () => {
  const scope = new PromiseScope();
  const own = scope.run(async () => {
    await setImmediate();
    return [Promise.resolve()];
  });
  const other = setImmediate().then(() => [Promise.resolve()]);
  const isAdopted = (await Promise.all([own, other]))
    .flat()
    .map((one) => Object.hasOwn(one, 'constructor'));
  scope.close();
  expect(isAdopted).toEqual([true, false]);
});

it('a scope does not run the constructor of a subclass again, and lets code set `constructor`', () => {
  let count = 0;
  class Job extends Promise<void> {
    readonly number = ++count;
  }
  const scope = new PromiseScope();
  onTestFinished(() => scope.close());
  const [job, plain] = scope.run(() => [new Job(() => undefined), Promise.resolve()] as const);
  expect([job.number, count, job.constructor]).toEqual([1, 1, Job]);
  expect(Object.assign(plain, { constructor: Job }).constructor).toBe(Job);
});

it('what the code of a step leaves behind is rejected as in any other code, in both kinds of workflow', async () => {
  const at = await shop();
  const connections: ((error: Error) => void)[] = [];
  const connect = async (): Promise<undefined> => {
    await Promise.resolve();
    void new Promise((_, reject) => connections.push(reject));
  };
  const engine = at.cluster.client
    .workflows({ callback: 'http://program/' })
    .register('w', async (run) => (await run.newBranch().do(connect)).bytes);
  await at.cluster.run(engine.execute('w', 'positional'));
  await at.failure(await begun(at, (flow) => flow.step('connect', connect, { compensate: false })));
  const errors = [new Error('positional'), new Error('typed')];
  for (const [index, error] of errors.entries()) connections[index]?.(error);
  await setImmediate();
  expect(unhandled.splice(0)).toEqual(errors);
});

it('work that a function leaves behind does not fail silently, in both kinds of workflow', async () => {
  const { cluster } = await shop();
  const hidden: unknown[] = [];
  const client = cluster.newClient({ onHiddenError: (error) => hidden.push(error) });
  const rejects: ((error: Error) => void)[] = [];
  const audit = async () => await new Promise((_, reject) => rejects.push(reject));
  const run = async (): Promise<undefined> => {
    void audit();
    await Promise.race([audit().catch(() => undefined), Promise.resolve()]);
  };
  const callback = 'http://program/';
  await cluster.run(client.workflows({ callback }).register('w', run).execute('w', 'positional'));
  const workflow = workflowOf(run);
  const worker = client.worker({ callback, workflows: [workflow], verifyCallback: false });
  await cluster.run(worker.start(workflow, undefined).then((handle) => handle.result()));
  for (const [index, reject] of rejects.entries()) reject(new Error(String(index)));
  await setImmediate();
  expect(hidden).toEqual([new Error('0'), new Error('2')]);
});
