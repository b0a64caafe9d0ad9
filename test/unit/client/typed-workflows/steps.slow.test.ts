import { describe, expect, expectTypeOf, it } from 'vitest';
import { z } from 'zod';
import {
  createWorkflow,
  FailureError,
  GidTakenError,
  StepRefusedError,
  type StrictFlow,
  typed,
} from '../../../../src/client/index.ts';
import { S, status, undoable, world } from './world.ts';

async function running<Result>(
  run: (flow: StrictFlow) => Promise<Result>,
  prepare?: (at: Awaited<ReturnType<typeof world>>) => void,
) {
  const at = await world();
  prepare?.(at);
  const workflow = createWorkflow({ name: 'w', run });
  const worker = at.deploy(workflow);
  const handle = await at.cluster.run(worker.start(workflow, undefined, { gid: 'g' }));
  return { ...at, handle, workflow, worker };
}

describe('a workflow', () => {
  it('is typed from input to result, as JSON carries them', async () => {
    const { cluster, deploy, answers } = await world();
    answers.set('/pay', () => Response.json({ id: 'p1', at: '2026-01-02' }));
    const workflow = createWorkflow({
      name: 'w',
      input: z.object({ cents: z.number().default(5) }),
      async run(flow, { cents }) {
        const result = z.object({ id: z.string(), at: z.coerce.date() });
        const payment = await flow.call('pay', {
          url: `${S}/pay`,
          payload: { cents, note: undefined },
          result,
          compensate: false,
        });
        const made = await flow.step('now', () => new Date(0), { compensate: false });
        expectTypeOf(made).toEqualTypeOf<string>();
        return { year: payment.at.getUTCFullYear(), made };
      },
    });
    const worker = deploy(workflow);
    const result = await cluster.run(async () => (await worker.start(workflow, {})).result());
    expectTypeOf(result).toEqualTypeOf<{ year: number; made: string }>();
    expect(result).toEqual({ year: 2026, made: '1970-01-01T00:00:00.000Z' });
    expect(cluster.calls).toMatchObject([{ branchId: 'pay', op: 'action', body: '{"cents":5}' }]);
    // @ts-expect-error The input has another type.
    await expect(worker.start(workflow, { cents: '5' })).rejects.toThrow(
      /input of workflow w is invalid: cents:/,
    );
  });

  it('starts once for a gid, and refuses another input', async () => {
    const { cluster, deploy, calls } = await world();
    const workflow = createWorkflow({
      name: 'w',
      input: typed<number>(),
      run: (flow, cents) => flow.call('pay', undoable('pay', { cents })).then(() => cents),
    });
    const worker = deploy(workflow);
    const start = async (cents: number) =>
      (await worker.start(workflow, cents, { gid: 'g' })).result();
    expect(await cluster.run(Promise.all([start(5), start(5)]))).toEqual([5, 5]);
    expect(await cluster.run(start(5))).toBe(5);
    await expect(cluster.run(start(6))).rejects.toBeInstanceOf(GidTakenError);
    expect(calls()).toEqual(['action pay']);
  });

  it('cannot be taken over or ended through the requests of dtm’s workflows', async () => {
    const { cluster, handle } = await running((flow) => flow.sleep('nap', '1h'));
    const other = cluster.client
      .workflows({ callback: 'http://other/' })
      .register('w', async () => 'done');
    await expect(cluster.run(other.execute('w', 'g'))).rejects.toBeInstanceOf(GidTakenError);
    expect(await cluster.run(handle.status())).toMatchObject({ status: 'running' });
  });

  it('is not rolled back by a bug, and goes on after the fix', async () => {
    let isFixed = false;
    const { cluster, handle, calls, errors } = await running(async (flow) => {
      await flow.call('pay', undoable('pay'));
      if (!isFixed) throw new TypeError('x is not a function');
    });
    await cluster.skip('1h');
    expect((await cluster.run(handle.status())).error).toMatch(
      'threw TypeError: x is not a function',
    );
    // 10 s, doubling up to 5 min.
    expect(errors).toHaveLength(16);
    isFixed = true;
    await cluster.run(handle.result());
    expect(calls()).toEqual(['action pay']);
  });

  it('is stuck at the bound of its rows, and can be cancelled', async () => {
    const { cluster, deploy, calls, failure } = await world({ 'transactions.rowsMax': 10 });
    const workflow = createWorkflow({
      name: 'w',
      async run(flow) {
        for (let at = 0; ; at++) await flow.call(`s${at}`, undoable('s'));
      },
    });
    const handle = await cluster.run(deploy(workflow).start(workflow, undefined));
    await cluster.skip('1m');
    expect((await cluster.run(handle.status())).error).toMatch('at most 10 rows');
    await cluster.run(handle.cancel());
    expect(await failure(handle)).toMatchObject({ kind: 'cancelled' });
    expect(calls().join()).toBe(
      'action s0,action s1,action s2,compensate s2,compensate s1,compensate s0',
    );
  });

  it('is handed to the next worker at a shutdown, without repeating its step', async () => {
    const { cluster, handle, worker, workflow, deploy, calls } = await running(
      async (flow) => {
        await flow.call('a', undoable('a'));
        await flow.call('b', undoable('b'));
      },
      (at) => at.answers.set('/a', () => at.cluster.sleep('2s').then(status(200))),
    );
    await cluster.skip('1s');
    await cluster.run(worker.close());
    expect(calls()).toEqual(['action a']);
    deploy(workflow);
    await cluster.run(handle.result(), { within: '1m' });
    expect(calls()).toEqual(['action a', 'action b']);
  });
});

describe('the response to a call', () => {
  const pay = (flow: StrictFlow) =>
    flow.call('pay', { ...undoable('pay'), refusedBy: [402], retry: { maxAttempts: 2 } });

  it.each([
    [201, '{}', 'succeeded'],
    [204, null, 'succeeded'],
    [200, '{"note":"FAILURE of the old card"}', 'succeeded'],
    [200, '{"dtm_result":"FAILURE"}', 'refused'],
    [409, 'no funds', 'refused'],
    [402, 'no funds', 'refused'],
    [200, '{"dtm_result":"ONGOING"}', 'exhausted'],
    [400, 'FAILURE', 'refused'],
    [502, 'FAILURE', 'exhausted'],
    [302, '', 'exhausted'],
  ])('%i %s: %s', async (code, body, kind) => {
    const { handle, failure } = await running(pay, ({ answers }) =>
      answers.set('/pay', status(code, body)),
    );
    expect(await failure(handle)).toMatchObject(
      kind === 'succeeded' ? { succeeded: undefined } : { kind, step: 'pay' },
    );
  });

  it('is a refusal that can be caught, the same on a replay', async () => {
    const { cluster, handle, calls } = await running(
      async (flow) => {
        const error = await pay(flow).catch((thrown: unknown) => thrown);
        await flow.sleep('nap', '1h');
        return error instanceof StepRefusedError && [error.step, error.status, error.body];
      },
      ({ answers }) => answers.set('/pay', status(402, 'no funds')),
    );
    expect(await cluster.run(handle.result())).toEqual(['pay', 402, 'no funds']);
    expect(calls()).toEqual(['action pay', 'compensate pay']);
  });

  it('is retried by its policy across a crash, and exhaustion cannot be caught', async () => {
    const retry = {
      maxAttempts: 4,
      initialInterval: '1m',
      backoffCoefficient: 3,
      maxInterval: '5m',
    } as const;
    const { cluster, handle, failure, deploy, workflow } = await running(
      (flow) => flow.call('pay', { ...undoable('pay'), retry }).catch(() => 'paid in another way'),
      ({ answers }) => answers.set('/pay', status(503, 'busy')).set('/undo-pay', status(204)),
    );
    await cluster.skip('2m');
    expect((await cluster.run(handle.status())).error).toBe(
      'action of branch pay: answered 503: busy',
    );
    deploy(workflow);
    expect(await failure(handle)).toMatchObject({ kind: 'exhausted', step: 'pay' });
    const made = cluster.calls.filter(({ url }) => url.startsWith(S));
    expect(made.map(({ op }) => op).join()).toBe('action,action,action,action,compensate');
    for (const [at, minutes] of [1, 3, 5].entries()) {
      const share = (made[at + 1]!.atMs - made[at]!.atMs) / (minutes * 60_000);
      expect(share).toBeGreaterThanOrEqual(0.9);
      expect(share).toBeLessThan(1.01);
    }
  });

  it('that does not fit its schema stops the workflow without repeating the call', async () => {
    const { cluster, handle, calls } = await running(
      (flow) => flow.call('pay', { ...undoable('pay'), result: z.object({ id: z.string() }) }),
      (at) =>
        at.answers.set('/pay', () => Response.json({}, { headers: { 'assent-barrier': '01' } })),
    );
    await cluster.skip('5m');
    expect((await cluster.run(handle.status())).error).toMatch(
      /result of step pay does not fit its schema: id:/,
    );
    expect(calls()).toEqual(['action pay']);
  });
});

describe('parallel steps', () => {
  it('RU3: are compensated last first, after the slower one has ended', async () => {
    const { cluster, handle, failure, calls } = await running(
      (flow) => Promise.all([flow.call('slow', undoable('slow')), flow.call('no', undoable('no'))]),
      (at) =>
        at.answers
          .set('/no', status(409))
          .set('/slow', () => at.cluster.sleep('8s').then(status(200))),
    );
    expect(await failure(handle)).toMatchObject({ kind: 'refused', step: 'no' });
    expect(calls()).toEqual(['action slow', 'action no', 'compensate no', 'compensate slow']);
    expect(cluster.calls[2]!.atMs - cluster.calls[0]!.atMs).toBeGreaterThanOrEqual(8_000);
  });

  it('EX1: have the same winner on a replay', async () => {
    const { cluster, handle } = await running(
      async (flow) => {
        const named = (name: string) => flow.call(name, undoable(name)).then(() => name);
        const steps = [named('slow'), named('fast')];
        const winner = await Promise.race(steps);
        await Promise.all([...steps, flow.sleep('nap', '1h')]);
        return winner;
      },
      (at) => at.answers.set('/slow', () => at.cluster.sleep('1s').then(status(200))),
    );
    expect(await cluster.run(handle.result())).toBe('fast');
  });

  it('fail the workflow if one is refused that nobody awaits', async () => {
    const { handle, failure } = await running(
      async (flow) => void flow.call('pay', undoable('pay')),
      ({ answers }) => answers.set('/pay', status(409)),
    );
    expect(await failure(handle)).toMatchObject({ kind: 'refused', step: 'pay' });
  });
});

describe('a step in code', () => {
  it('is compensated with its result, in turn with the calls, and until that succeeds', async () => {
    const log: unknown[] = [];
    const { cluster, handle, failure, calls, crash, deploy, workflow } = await running(
      async (flow) => {
        await flow.call('a', undoable('a'));
        await flow.step('b', () => ({ id: 7 }), {
          compensate({ op }, result, { attempt }) {
            log.push([op, result, attempt]);
            if (attempt === 1) throw new FailureError('not now');
          },
        });
        await flow.call('c', undoable('c'));
        await flow.sleep('nap', '1d');
      },
    );
    await cluster.skip('1h');
    crash();
    await cluster.run(cluster.client.workflow(workflow, 'g').cancel());
    await cluster.skip('1h');
    expect(calls().slice(2)).toEqual(['compensate c']);
    deploy(workflow);
    expect(await failure(handle)).toMatchObject({ kind: 'cancelled' });
    expect(log).toEqual([1, 2].map((attempt) => ['rollback', { id: 7 }, attempt]));
    expect(calls().slice(2)).toEqual(['compensate c', 'compensate a']);
  });

  it('keeps the lease while it is slow, and is retried after its timeout', async () => {
    const attempts: number[] = [];
    const at = await world();
    const workflow = createWorkflow({
      name: 'w',
      run: (flow) =>
        flow.step(
          'slow',
          async (_branch, { attempt }) => {
            attempts.push(attempt);
            await at.cluster.sleep(attempt === 1 ? '3m' : '1m');
            return attempt;
          },
          { timeout: '2m', compensate: false },
        ),
    });
    const handle = await at.cluster.run(at.deploy(workflow).start(workflow, undefined));
    expect(await at.cluster.run(handle.result())).toBe(2);
    expect([attempts, at.callbacks()]).toEqual([[1, 2], 1]);
  });
});

it.each<[string, (flow: StrictFlow) => Promise<unknown>]>([
  ['another step has this name', (flow) => flow.sleep('FIRST', 1)],
  ['its name must be a letter, then', (flow) => flow.sleep('two words', 1)],
  ['its duration must be', (flow) => flow.sleep('s', '3 days' as never)],
  [
    'unknown field "compensation"',
    (flow) => flow.call('s', { url: S, compensation: {}, compensate: false } as never),
  ],
  [
    'compensate must be { url, payload }',
    (flow) => flow.call('s', { url: S, compensate: () => 0 } as never),
  ],
  ['payload.cents is NaN', (flow) => flow.call('s', undoable('s', { cents: Number.NaN }))],
  [
    'url must be an HTTP URL',
    (flow) => flow.call('s', { url: 'undefined/pay', compensate: false }),
  ],
  [
    'retry.maxAttempts must be',
    (flow) => flow.call('s', { url: S, retry: { maxAttempts: 0 }, compensate: false }),
  ],
  ['one that the workflow declares', (flow) => flow.waitFor('nothing' as never)],
  [
    'the code of a step cannot take steps',
    (flow) => flow.step('outer', () => flow.sleep('inner', 1), { compensate: false }),
  ],
  [
    'step s: compensate.url must',
    (flow) => flow.call('s', { url: S, compensate: { url: 'undefined/undo' } }),
  ],
  ['awaits something that is not a step', () => new Promise(() => undefined)],
])('EX3: a mistake stops the workflow, even if it is caught: %s', async (message, mistake) => {
  const { cluster, handle, calls } = await running(async (flow) => {
    await flow.call('first', undoable('first'));
    await mistake(flow).catch(() => undefined);
    await flow.call('last', undoable('last'));
  });
  await cluster.skip('65s');
  expect((await cluster.run(handle.status())).error).toContain(message);
  expect(calls()).toEqual(['action first']);
});

it('does not compile with a signal that the workflow has not declared, or with other data', () => {
  // @ts-expect-error It declares none.
  createWorkflow({ name: 'w', run: (flow) => flow.waitFor('approval') });
  const signals = { approval: typed<boolean>() };
  const timed = createWorkflow({
    name: 'w',
    signals,
    run: (flow) => flow.waitFor('approval', { timeout: '1d' }),
  });
  expectTypeOf(timed.types?.result).toEqualTypeOf<boolean | undefined>();
  expect(() =>
    createWorkflow({ name: 'w', signals: { approval: Boolean as never }, run: async () => 0 }),
  ).toThrow('signals.approval must be a Standard Schema');
});

it('a workflow that is stored in parts is replayed and rolled back like a small one', async () => {
  const text = (at: number) => String(at).repeat(400);
  const seen: string[][] = [];
  const { cluster, handle, failure } = await running(async (flow) => {
    const results: string[] = [];
    for (let at = 0; at < 40; at++)
      results.push(
        await flow.step(`s${at}`, () => text(at), {
          compensate: { url: `${S}/undo`, payload: text(at) },
        }),
      );
    await flow.sleep('nap', '1h');
    seen.push(results);
    throw new FailureError('no');
  });
  await cluster.skip('1m');
  await cluster.crashLeader();
  expect(await failure(handle)).toMatchObject({ kind: 'failed' });
  const all = Array.from({ length: 40 }, (_, at) => text(at));
  expect(seen).toEqual([all]);
  expect(
    cluster.calls
      .filter(({ op }) => op === 'compensate')
      .map(({ body }) => JSON.parse(body) as string),
  ).toEqual(all.toReversed());
});

it('DW4: a refusal that is caught has its compensation in code run before the success, which cannot be cancelled', async () => {
  const undone: unknown[] = [];
  const { cluster, handle, calls } = await running(async (flow) => {
    const refuse = () => Promise.reject(new FailureError('declined'));
    const compensate = (_branch: unknown, result: unknown) => {
      if (undone.push(result) === 1) throw new Error('not now');
    };
    await flow
      .step('card', refuse, { compensate, retry: { initialInterval: '1h' } })
      .catch(() => undefined);
    await flow.call('wallet', undoable('wallet'));
    return 'paid';
  });
  await cluster.skip('1m');
  expect(await cluster.run(handle.status())).toMatchObject({ status: 'running' });
  await expect(cluster.run(handle.cancel())).rejects.toThrow('cannot abort');
  expect(await cluster.run(handle.result())).toBe('paid');
  expect([undone, calls()]).toEqual([[undefined, undefined], ['action wallet']]);
});
