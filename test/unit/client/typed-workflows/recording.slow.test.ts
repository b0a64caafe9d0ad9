// Nothing that keeps a checkpoint from being recorded repeats a step, and no limit of one request is
// a limit of the workflow.

import { describe, expect, it } from 'vitest';
import { FailureError, type StrictFlow, typed } from '../../../../src/client/index.ts';
import { begun, S, status, undoable, workflowOf, world } from './world.ts';

const range = (count: number) => Array.from({ length: count }, (_, at) => at);
const SMALL_REQUESTS = {
  'api.bodyBytesMax': 16_384,
  'api.transactionBytesMax': 16_384,
  'api.customDataBytesMax': 1_024,
};

describe('a result that cannot be recorded', () => {
  const cycle: Record<string, unknown> = {};
  cycle['self'] = cycle;

  it.each<[string, unknown, object?]>([
    ['a BigInt', { id: 1n }],
    ['a Map', new Map([[1, 2]])],
    ['bytes', Buffer.from('x')],
    ['NaN', Number.NaN],
    ['an Error', new Error('x')],
    ['a Response', new Response('x')],
    ['a cycle', cycle],
    ['more than a workflow holds', 'x'.repeat(5 * 2 ** 20)],
    ['more than a request holds', 'x'.repeat(20_000), SMALL_REQUESTS],
  ])(
    'stops the workflow without a repeat, until it is waived: %s',
    async (...[, value, settings]) => {
      const at = await world({ ...settings });
      let mails = 0;
      const run = async (flow: StrictFlow) => {
        const slow = flow.step('slow', () => at.cluster.sleep('3s').then(() => (mails += 100)), {
          compensate: false,
        });
        const result = await flow.step('mail', () => (++mails > 0 ? value : undefined), {
          compensate: false,
        });
        await flow.call('next', undoable('next'));
        return [result, await slow];
      };
      const handle = await begun(at, run);
      await at.cluster.skip('1m');
      expect((await at.cluster.run(handle.status())).error).toContain(
        'step mail has succeeded and is not retried',
      );
      expect([mails, at.calls(), at.errors.length > 0]).toEqual([101, [], true]);
      at.deploy(workflowOf(run, ['mail']));
      expect(await at.failure(handle)).toEqual({ succeeded: [null, 101] });
      expect(mails).toBe(101);
    },
  );

  it('is compensated after a cancellation', async () => {
    const at = await world();
    const undone: unknown[] = [];
    const handle = await begun(at, (flow) =>
      // oxlint-disable-next-line typescript/no-deprecated -- The test needs a result that JSON rejects.
      flow.step('mail', () => 1n, { compensate: (_, result) => undone.push(result) }),
    );
    await at.cluster.skip('1m');
    await at.cluster.run(handle.cancel());
    expect([await at.failure(handle), undone]).toMatchObject([{ kind: 'cancelled' }, [undefined]]);
  });

  it('because earlier results fill the workflow does not repeat its call', async () => {
    const at = await world();
    at.answers.set('/big', status(200, 'x'.repeat(2.5 * 2 ** 20)));
    const handle = await begun(at, async (flow) => {
      for (const name of ['a', 'b'])
        await flow.call(name, { url: `${S}/big`, result: typed(), compensate: false });
    });
    await at.cluster.skip('15s');
    expect((await at.cluster.run(handle.status())).error).toMatch(
      /step b has succeeded.*at most 4194304 bytes/,
    );
    expect(at.calls()).toEqual(['action a', 'action b']);
  });
});

it('steps that were begun within the row limit get their results beyond it', async () => {
  const at = await world({ 'transactions.rowsMax': 10 });
  const handle = await begun(at, (flow) =>
    Promise.all(range(9).map((n) => flow.call(`s${n}`, { url: S, compensate: false }))),
  );
  expect(await at.failure(handle)).toEqual({ succeeded: range(9).map(() => null) });
  expect(at.calls()).toHaveLength(9);
});

it('RU4: a step that the cluster rejects does not cut a running one short', async () => {
  const at = await world();
  let runs = 0;
  const handle = await begun(at, async (flow) => {
    void flow.step('slow', () => at.cluster.sleep('3s').then(() => (runs += 1)), {
      compensate: false,
    });
    await flow.call('first', undoable('first'));
    await flow.call('bad', { url: S, compensate: { url: 'undefined/undo' } });
  });
  await at.cluster.skip('1m');
  expect((await at.cluster.run(handle.status())).error).toContain('step bad: compensate.url must');
  const record = await at.cluster.run(at.cluster.client.query('g'));
  expect(record?.branches.find(({ branchId }) => branchId === 'slow')?.status).toBe('succeed');
  expect([runs, at.calls()]).toEqual([1, ['action first']]);
});

describe('what exceeds one checkpoint', () => {
  it('is split: steps, failed attempts, retries and results', async () => {
    const at = await world({ 'transactions.rowsMax': 10_000 });
    let runs = 0;
    const handle = await begun(at, async (flow) => {
      const steps = range(1_050).map((n) =>
        flow.step(
          `s${n}`,
          (_, { attempt }) => (++runs > 0 && attempt === 1 ? Promise.reject(new Error('busy')) : n),
          { retry: { initialInterval: 1, maxInterval: 1 }, compensate: false },
        ),
      );
      return await Promise.all(steps);
    });
    expect(await at.failure(handle)).toEqual({ succeeded: range(1_050) });
    expect([runs, at.errors]).toEqual([2_100, []]);
  });

  it('EX4: is split by a limit that only the cluster knows, and replays in the same order', async () => {
    const at = await world(SMALL_REQUESTS);
    let runs = 0;
    const orders: string[] = [];
    const handle = await begun(at, async (flow) => {
      await flow.sleep('first', 1);
      const order: number[] = [];
      const compensate = { url: `${S}/undo`, payload: 'x'.repeat(3_000) };
      await Promise.all(
        range(20).map((n) =>
          flow
            .step(`s${n}`, () => ++runs && 'y'.repeat(3_000), { compensate })
            .then(() => order.push(n)),
        ),
      );
      orders.push(order.join());
      await flow.sleep('nap', '1h');
      throw new FailureError('z'.repeat(100_000));
    });
    expect(await at.failure(handle)).toMatchObject({ kind: 'failed' });
    expect([runs, at.calls().length, at.errors, orders.at(-2)]).toEqual([
      20,
      20,
      [],
      orders.at(-1),
    ]);
  });
});
