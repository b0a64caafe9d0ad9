// What `createWorkflow` demands of its steps, and steps in flight that change their kind.

import { describe, expect, expectTypeOf, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import {
  AlreadyEndedError,
  branchHandler,
  createRouter,
  createWorkflow,
  FailureError,
  type StrictFlow,
  typed,
  UnavailableError,
} from '../../../../src/client/index.ts';
import * as fingerprints from '../../../../src/client/typed-workflows/steps/fingerprint.ts';
import { stepKeyOf } from '../../../../src/client/typed-workflows/worker/step-key.ts';
import { WITH_KEY } from '../../../support/outcomes.ts';
import { operatorOf } from './operator.ts';
import { keyedUndoable, S, undoable, type World, world } from './world.ts';

const signals = { go: typed<unknown>() };
const safe = <Result>(run: (flow: StrictFlow) => Promise<Result>) =>
  createWorkflow({ name: 'w', signals, run });
const start = (at: World, workflow: ReturnType<typeof safe>) =>
  at.cluster.run(at.deploy(workflow).start(workflow, undefined, { gid: 'g' }));
const provider = { url: 'https://pay.example' };

describe('a step says what a rollback does with it', () => {
  it.each<[string, (flow: StrictFlow) => Promise<unknown>]>([
    // @ts-expect-error -- It has no effect option.
    ['a call', (flow) => flow.call('a', { url: `${S}/a` })],
    // @ts-expect-error -- It has no options.
    ['code', (flow) => flow.step('a', () => 1)],
    // @ts-expect-error -- It has two.
    ['two options', (flow) => flow.step('a', () => 1, { pivot: true, compensate: false })],
    // @ts-expect-error -- False says nothing.
    ['pivot: false', (flow) => flow.call('a', { url: `${S}/a`, pivot: false })],
  ])('or nothing starts: %s', async (_, run) => {
    const at = await world();
    await expect(start(at, safe(run))).rejects.toThrow('step a: a step needs exactly one of');
    expect(at.calls()).toEqual([]);
  });

  it('and the URL that compensates code has a payload', async () => {
    const options = { compensate: { url: `${S}/refund` } };
    // @ts-expect-error -- It has no payload.
    const workflow = safe((flow) => flow.step('a', () => 1, options));
    await expect(start(await world(), workflow)).rejects.toThrow('compensate needs a payload');
  });

  it('so a failure lists only the effects that stay', async () => {
    const at = await world();
    const workflow = safe(async (flow) => {
      await flow.call('read', { url: `${S}/read`, readOnly: true });
      await flow.call('log', { url: `${S}/log`, compensate: false });
      await flow.call('debit', undoable('debit'));
      throw new FailureError('no');
    });
    expect(await at.failure(await start(at, workflow))).toMatchObject({
      effects: [{ step: 'log', state: 'done' }],
    });
    expect(at.calls().at(-1)).toBe('compensate debit');
  });

  it('and only a provider guarantees its compensation a result', async () => {
    const at = await world();
    const undone: unknown[] = [];
    const workflow = safe(async (flow) => {
      await flow.step('a', () => ({ id: 1 }), {
        compensate: (_, result) => {
          expectTypeOf(result).toEqualTypeOf<{ id: number } | undefined>();
          undone.push(result);
        },
      });
      await flow.step('b', () => ({ id: 2 }), {
        provider,
        compensate: (_, { id }) => undone.push(id),
      });
      throw new FailureError('no');
    });
    await at.failure(await start(at, workflow));
    expect(undone).toEqual([2, { id: 1 }]);
  });
});

describe('the idempotency key of code', () => {
  it('has a fixed derivation', () => {
    expect(stepKeyOf('order', 'order-7', 'charge', 'action')).toBe(
      '07b7aa759c961c1516052a7582692968',
    );
  });

  it('survives a crash', async () => {
    const at = await world();
    const keys: unknown[] = [];
    const workflow = createWorkflow({
      name: 'w',
      input: typed<number>(),
      async run(flow, round): Promise<never> {
        await flow.step(
          'charge',
          (_, { idempotencyKey }) => {
            if (keys.push(idempotencyKey) === 1) throw new Error('the response is lost');
          },
          { compensate: false },
        );
        await flow.step('hold', () => undefined, {
          compensate: (_, __, { idempotencyKey }) => keys.push(idempotencyKey),
        });
        if (round === 1) return flow.continueAsNew(2);
        throw new FailureError('no');
      },
    });
    await at.cluster.run(at.deploy(workflow).start(workflow, 1, { gid: 'g' }));
    await at.cluster.skip(100);
    at.deploy(workflow);
    await at.cluster.ended('g');
    const [first, repeat, nextRun, undo] = keys;
    expect([keys.length, first]).toEqual([4, repeat]);
    expect(new Set([first, nextRun, undo]).size).toBe(3);
    expect(first).toMatch(/^[0-9a-f]{32}$/);
    expect(undo).toBe(stepKeyOf('w', 'g', 'hold~2', 'rollback'));
  });

  describe('with a compensation in code, and without a provider,', () => {
    const paying = (keys: unknown[]) =>
      safe(async (flow) => {
        await flow.step(
          'charge',
          (_, { idempotencyKey }) => {
            if (keys.push(idempotencyKey) === 1) throw new Error('the response is lost');
          },
          {
            compensate: (_, __, { idempotencyKey }) => keys.push(idempotencyKey),
            retry: { initialInterval: '1m' },
          },
        );
        throw new FailureError('no');
      });

    it('is withheld', async () => {
      const at = await world();
      const keys: unknown[] = [];
      const handle = await start(at, paying(keys));
      await at.cluster.skip('5m');
      expect(keys).toEqual([]);
      expect(JSON.stringify(await at.cluster.run(handle.status()))).toContain(
        'the step reads its idempotencyKey',
      );
    });

    it('stays with a step that an earlier release has recorded', async () => {
      const at = await world();
      const keys: unknown[] = [];
      const earlier = vi.spyOn(fingerprints, 'withKeyWithheld').mockImplementation((same) => same);
      onTestFinished(() => earlier.mockRestore());
      const handle = await start(at, paying(keys));
      await at.cluster.skip('1s');
      earlier.mockRestore();
      at.deploy(paying(keys));
      expect(await at.failure(handle)).toMatchObject({ kind: 'failed' });
      const ops = ['action', 'action', 'rollback'];
      expect(keys).toEqual(ops.map((op) => stepKeyOf('w', 'g', 'charge', op)));
    });
  });

  it.each([
    [{ provider }, 'failed', 1],
    [{ provider, idempotency: undefined as never }, 'failed', 1],
  ])('is not rolled back blindly after a lost response: %o', async (options, status, refunds) => {
    const at = await world();
    const seen = { isDown: true, keys: new Set<string>(), refunds: 0 };
    const workflow = safe((flow) =>
      flow.step(
        'charge',
        (_, { idempotencyKey }) => {
          seen.keys.add(idempotencyKey);
          if (seen.isDown) throw new Error('the response is lost');
          return { id: 'ch_1' };
        },
        {
          ...options,
          compensate: (_, charge: unknown) => (seen.refunds += charge === undefined ? 0 : 1),
        },
      ),
    );
    const handle = await start(at, workflow);
    await at.cluster.skip(100);
    await at.cluster.run(handle.cancel());
    seen.isDown = false;
    await at.cluster.skip('1h');
    expect(await at.cluster.run(handle.status())).toMatchObject({ status });
    expect([seen.keys.size, seen.refunds]).toEqual([1, refunds]);
  });
});

describe('a workflow in flight', () => {
  it.each([
    [{}, { provider }],
    [{ idempotency: 'key' as const }, {}],
  ])('keeps the kind of its open step: %o to %o', async (before, after) => {
    const at = await world();
    const keys: unknown[] = [];
    const charge = (_: unknown, { idempotencyKey }: { idempotencyKey?: string }) => {
      if (keys.push(idempotencyKey) === 1) throw new Error('the response is lost');
    };
    const options = { compensate: () => keys.push('undone'), retry: { initialInterval: 60_000 } };
    const old = createWorkflow({
      name: 'w',
      async run(flow) {
        await flow.call('mail', { url: `${S}/mail`, compensate: false });
        await flow.step('charge', charge, { ...options, ...before });
      },
    });
    await at.cluster.run(at.deploy(old).start(old, undefined, { gid: 'g' }));
    await at.cluster.skip('1s');
    const handle = await start(
      at,
      safe(async (flow) => {
        await flow.call('mail', { url: `${S}/mail`, compensate: false });
        await flow.step('charge', charge, { ...options, ...after });
        throw new FailureError('no');
      }),
    );
    expect(await at.failure(handle)).toMatchObject({ kind: 'failed' });
    expect([at.errors, at.calls()]).toEqual([[], ['action mail']]);
    expect(keys).toEqual([keys[0], keys[0], 'undone']);
  });

  it('stops at an inserted step', async () => {
    const at = await world();
    const handle = await start(
      at,
      safe((flow) => flow.sleep('wait', '1h')),
    );
    await at.cluster.skip('1m');
    at.deploy(safe((flow) => flow.call('a', undoable('a')).then(() => flow.sleep('wait', '1h'))));
    await at.cluster.skip('2h');
    expect((await at.cluster.run(handle.status())).error).toContain('comes before the recorded');
    expect(at.calls()).toEqual([]);
  });
});

describe('a finished gid', () => {
  const charge = keyedUndoable('charge');

  it('is remembered for 90 days, and then still keeps a key from running by half', async () => {
    const at = await world();
    let isTrial = true;
    const workflow = safe(async (flow) => {
      await flow.call('credit', undoable('credit'));
      if (!isTrial) await flow.call('charge', charge);
    });
    await at.cluster.run((await start(at, workflow)).result());
    await at.cluster.run(
      at.cluster.client
        .saga({ gidRetention: '2d' })
        .add({ action: `${S}/other`, compensate: '', ...WITH_KEY })
        .submit(),
    );
    await at.cluster.skip('89d');
    await expect(start(at, workflow)).rejects.toBeInstanceOf(AlreadyEndedError);
    await at.cluster.skip('3d');
    isTrial = false;
    await start(at, workflow);
    await at.cluster.skip('1m');
    expect(at.errors[0]).toContain('was used before');
    expect(at.calls()).not.toContain('action charge');
  });

  it('is remembered for a child with a gid of its own', async () => {
    const at = await world();
    const payout = createWorkflow({
      name: 'payout',
      run: (flow) => flow.call('pay', { url: `${S}/pay`, pivot: true, ...WITH_KEY }),
    });
    const parent = safe((flow) => flow.executeChild('c', payout, undefined, { gid: 'payout-7' }));
    const worker = at.deploy(parent, payout);
    await at.cluster.run((await at.cluster.run(worker.start(parent, undefined))).result());
    await at.cluster.skip('3d');
    await at.cluster.skip('1m');
    await at.cluster.run(worker.start(parent, undefined)).catch(() => undefined);
    await at.cluster.skip('1m');
    expect(at.calls()).toEqual(['action pay']);
  });

  it.each(['Assent-Options', 'assent-options'])('is remembered beside %s', async (header) => {
    const at = await world();
    const headers = { [header]: '{"labels":{"team":"a"}}' };
    await start(at, { ...safe((flow) => flow.sleep('wait', '1h')), headers });
    expect((await operatorOf(at).read()).definition.options.extensions).toMatchObject({
      labels: { team: 'a' },
      gidRetentionMsMin: 90 * 86_400_000,
    });
  });

  it('is remembered for longer if it has used both keys and barriers', async () => {
    const at = await world();
    const workflow = safe(async (flow) => {
      await flow.call('credit', undoable('credit'));
      await flow.call('charge', charge);
    });
    await at.cluster.run((await start(at, workflow)).result());
    await at.cluster.skip('95d');
    await expect(start(at, workflow)).rejects.toMatchObject({ ending: 'succeeded' });
  });
});

describe('continueAsNew', () => {
  const input = z.object({ month: z.int(), price: z.number().transform((euros) => euros * 100) });

  it.each([
    [1, [900]],
    [1 / 100, [900, 900]],
  ])('stops only a value that would be transformed twice: times %d', async (factor, expected) => {
    const at = await world();
    const charges: number[] = [];
    const workflow = createWorkflow({
      name: 'w',
      input,
      async run(flow, { month, price }): Promise<null> {
        await flow.step('charge', () => void charges.push(price), { compensate: false });
        return month === 2 ? null : flow.continueAsNew({ month: 2, price: price * factor });
      },
    });
    await at.cluster.run(at.deploy(workflow).start(workflow, { month: 1, price: 9 }));
    await at.cluster.skip('1s');
    expect(charges).toEqual(expected);
    expect(at.errors.join()).toMatch(expected.length === 1 ? /own output \(input\.price\)/ : /^$/);
  });
});

describe('a failure that leaves effects is no refusal', () => {
  async function partlyPaid(at: World) {
    const payment = createWorkflow({
      name: 'payment',
      async run(flow) {
        await flow.call('pay', { url: `${S}/pay`, pivot: true });
        throw new FailureError('no receipt');
      },
    });
    await at.cluster.run(at.deploy(payment).start(payment, undefined, { gid: 'p' }));
    return await at.failure(at.cluster.client.workflow(payment, 'p'));
  }

  it('in a handler', async () => {
    const error = await partlyPaid(await world());
    const query = 'gid=g&trans_type=saga&branch_id=01&op=action';
    for (const thrown of [error, new AggregateError([new FailureError(), error])]) {
      const handler = branchHandler(() => Promise.reject(thrown as Error));
      expect(await handler.serve(query, undefined)).toMatchObject({ status: 500 });
    }
  });

  it('in a step', async () => {
    const at = await world();
    const error = (await partlyPaid(at)) as Error;
    const workflow = safe((flow) =>
      flow
        .step('pay', () => Promise.reject(error), { compensate: false })
        .catch(() => flow.call('fallback', undoable('fallback'))),
    );
    await start(at, workflow);
    await at.cluster.skip('1m');
    expect(at.calls()).toEqual(['action pay']);
    expect(await operatorOf(at).obstacle()).toMatchObject({ errorKind: 'exception' });
  });
});

describe('a worker in a deploy', () => {
  const workflow = safe((flow) => flow.call('a', undoable('a')));

  it('starts a workflow for another worker once it is closed', async () => {
    const at = await world();
    const worker = at.deploy(workflow);
    await worker.close();
    await at.cluster.run(worker.start(workflow, undefined, { gid: 'g' }));
    expect(await worker.serveCallback('gid=g&op=w&branch_id=00&trans_type=workflow')).toMatchObject(
      {
        status: 425,
        headers: { connection: 'close' },
      },
    );
    expect(at.calls()).toEqual([]);
    at.deploy(workflow);
    expect(await at.cluster.ended('g')).toMatchObject({ status: 'succeed' });
  });

  it('releases a lease that it was asking for when it was closed', async () => {
    const at = await world();
    const callback = 'http://program/assent';
    await at.cluster.run(
      at.cluster.client.startWorkflow(workflow, undefined, { gid: 'g', callback }),
    );
    const worker = at.cluster.newClient().worker({ callback, workflows: [workflow] });
    const served = worker.serveCallback('gid=g&op=w&branch_id=00&trans_type=workflow');
    await at.cluster.run(worker.close());
    worker.halt();
    await at.cluster.run(served);
    expect((await operatorOf(at).read()).state.lease).toMatchObject({ untilMs: 0 });
  });

  it('reports a callback URL that is down as an outage, and not as an invalid request', async () => {
    const { cluster } = await world();
    const worker = cluster.client.worker({ callback: 'http://down/assent', workflows: [workflow] });
    await expect(cluster.run(worker.start(workflow, undefined))).rejects.toThrow(UnavailableError);
  });
});

describe('createRouter', () => {
  const routes = { '/refund': branchHandler(() => 'refunded') };
  const request = () =>
    new Request('http://shop/refund?gid=g&trans_type=saga&branch_id=01&op=action');

  it.each([undefined, {}, { signature: undefined }, { signature: null }])(
    'rejects %o',
    (options) => {
      expect(() => createRouter(routes, options as never)).toThrow('needs the option signature');
    },
  );

  it('serves an unsigned call only if told to', async () => {
    const keys = {
      keys: [{ kty: 'oct', kid: 'k', alg: 'HS256', aud: 'http://shop', k: 'k'.repeat(43) }],
    };
    const signature = { keys, audience: 'http://shop', callers: 'any' } as const;
    expect((await createRouter(routes, { signature }).fetch(request())).status).toBe(401);
    expect((await createRouter(routes, { signature: false }).fetch(request())).status).toBe(200);
  });
});

it('does not begin a pivot beside a branch that reads before it debits', async () => {
  const at = await world();
  const workflow = safe(async (flow) => {
    await flow.sleep('first', '1s');
    await Promise.all([
      flow
        .step('look', () => 1, { readOnly: true })
        .then(() => flow.call('debit', undoable('debit'))),
      flow.call('pay', { url: `${S}/pay`, pivot: true }),
    ]);
  });
  await start(at, workflow);
  await at.cluster.skip('1m');
  expect(at.errors[0]).toContain('the pivot pay would run beside step look');
  expect(at.calls()).toEqual([]);
});
