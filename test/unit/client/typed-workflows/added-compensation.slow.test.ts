// A deploy gives a compensation to a step that a running workflow has recorded without one.

import { describe, expect, it } from 'vitest';
import { createWorkflow, FailureError, type StrictFlow } from '../../../../src/client/index.ts';
import { begun, S, status, undoable, workflowOf, world } from './world.ts';

async function deployed(
  version: (isFixed: boolean) => (flow: StrictFlow) => Promise<unknown>,
  changedSteps: string[] = [],
) {
  const at = await world();
  at.answers.set('/no', status(409));
  await begun(at, version(false));
  await at.cluster.skip('1m');
  const fixed = workflowOf(version(true), changedSteps);
  const known = at.calls().length;
  const worker = at.deploy(fixed);
  return {
    ...at,
    workerHandle: worker.handle(fixed, 'g'),
    handle: at.cluster.client.workflow(fixed, 'g'),
    later: () => at.calls().slice(known),
  };
}

const charge = (flow: StrictFlow, isFixed: boolean, path = 'charge', payload = 5) =>
  flow.call(
    'charge',
    isFixed ? undoable(path, payload) : { url: `${S}/${path}`, payload: 5, compensate: false },
  );

it('a call and code are recorded at the next replay, and run in the order of their steps', async () => {
  const undone: unknown[] = [];
  const at = await deployed((isFixed) => async (flow) => {
    await flow.call('first', undoable('first'));
    await charge(flow, isFixed);
    await flow.step(
      'code',
      () => 7,
      isFixed
        ? { compensate: (_, result) => undone.push(result, at.later()) }
        : { compensate: false },
    );
    await flow.call('last', undoable('last'));
    await flow.sleep('nap', '1h');
    throw new FailureError('sold out');
  });
  expect(await at.failure(at.handle)).toMatchObject({ kind: 'failed' });
  expect(at.later()).toEqual(['compensate last', 'compensate charge', 'compensate first']);
  expect([undone, at.errors]).toEqual([[7, ['compensate last']], []]);
});

it('once recorded, it runs while the program is down', async () => {
  const at = await deployed((isFixed) => async (flow) => {
    await charge(flow, isFixed);
    for (const name of ['a', 'b', 'c']) await flow.sleep(name, '1h');
  });
  await at.cluster.skip('150m');
  at.crash();
  await at.cluster.run(at.handle.cancel());
  expect(await at.failure(at.handle)).toMatchObject({ kind: 'cancelled' });
  expect([at.later(), at.errors]).toEqual([['compensate charge'], []]);
});

it('it is recorded by a replay in a rollback', async () => {
  const at = await deployed((isFixed) => async (flow) => {
    await charge(flow, isFixed);
    await flow.step('code', () => 7, { compensate: () => undefined });
    await flow.sleep('nap', '1d');
  });
  await at.cluster.run(at.handle.cancel());
  await at.failure(at.handle);
  expect(at.later()).toEqual(['compensate charge']);
});

it.each([
  ['no', ['compensate charge']],
  ['charge', []],
])('in a workflow that succeeds it runs only if its step was refused: %s', async (path, calls) => {
  const at = await deployed((isFixed) => async (flow) => {
    await charge(flow, isFixed, path).catch(() => undefined);
    await flow.sleep('nap', '1h');
  });
  expect([await at.failure(at.handle), at.later()]).toEqual([{ succeeded: undefined }, calls]);
});

it('a rollback stops rather than refund another amount than was charged', async () => {
  const at = await deployed((isFixed) => async (flow) => {
    await charge(flow, isFixed, 'charge', 6);
    await flow.step('code', () => 7, { compensate: () => undefined });
    await flow.sleep('nap', '1d');
  });
  await at.cluster.run(at.handle.cancel());
  await at.cluster.skip('1m');
  expect((await at.cluster.run(at.handle.status())).error).toContain(
    'on record with another method, path, payload',
  );
  expect(at.later()).toEqual([]);
});

describe('a step in changedSteps', () => {
  const order = (step: (flow: StrictFlow) => Promise<unknown>) => async (flow: StrictFlow) => {
    await step(flow);
    await flow.sleep('nap', '1h');
    throw new FailureError('sold out');
  };
  const changedTo = (step: (flow: StrictFlow) => Promise<unknown>) =>
    deployed((isFixed) => order(isFixed ? step : (flow) => charge(flow, false)), ['charge']);

  describe.each([
    ['a wake-up', 'running'],
    ['a rollback', 'aborting'],
  ])('in %s', (_, stoppedAs) => {
    it.each<[string, (flow: StrictFlow) => Promise<unknown>]>([
      ['payload', (flow) => charge(flow, true, 'charge', 6)],
      ['path', (flow) => charge(flow, true, 'debit')],
      ['method', (flow) => flow.call('charge', { ...undoable('charge', 5), method: 'PUT' })],
      ['kind', (flow) => flow.step('charge', () => 6, { compensate: () => undefined })],
    ])('gets no compensation together with another %s', async (_, step) => {
      const at = await changedTo(step);
      if (stoppedAs === 'aborting') await at.cluster.run(at.handle.cancel());
      await at.cluster.skip('61m');
      expect(at.later()).toEqual([]);
      expect(await at.cluster.run(at.handle.status())).toMatchObject({
        status: stoppedAs,
        error: expect.stringContaining('Deploy the step as it was with the compensation') as string,
      });
      at.deploy(workflowOf(order((flow) => charge(flow, true))));
      expect(await at.failure(at.handle)).toMatchObject({
        kind: stoppedAs === 'aborting' ? 'cancelled' : 'failed',
      });
      expect(at.later()).toEqual(['compensate charge']);
    });
  });

  it.each<[string, (flow: StrictFlow) => Promise<unknown>, string[]]>([
    ['a compensation', (flow) => charge(flow, true), ['compensate charge']],
    [
      'another payload',
      (flow) => flow.call('charge', { url: `${S}/charge`, payload: 6, compensate: false }),
      [],
    ],
  ])('goes on with only %s', async (_, step, calls) => {
    const at = await changedTo(step);
    expect(await at.failure(at.handle)).toMatchObject({ kind: 'failed' });
    expect([at.later(), at.errors]).toEqual([calls, []]);
  });

  it('goes on with another payload if its compensation is on record', async () => {
    const at = await deployed(
      (isFixed) => order((flow) => charge(flow, true, 'charge', isFixed ? 6 : 5)),
      ['charge'],
    );
    expect(await at.failure(at.handle)).toMatchObject({ kind: 'failed' });
    expect([at.later(), at.errors]).toEqual([['compensate charge'], []]);
  });

  it('lets a rollback end that does not get there', async () => {
    const at = await changedTo((flow) =>
      Promise.reject(new Error('bug')).then(() => charge(flow, true, 'charge', 6)),
    );
    await at.cluster.run(at.handle.cancel());
    expect(await at.failure(at.handle)).toMatchObject({ kind: 'cancelled' });
    expect(at.later()).toEqual([]);
  });
});

it('a rollback stops rather than make it of the result of a step that never ran', async () => {
  const at = await deployed((isFixed) => async (flow) => {
    const account = isFixed
      ? await flow.step('inserted', () => 'alice', { compensate: false })
      : undefined;
    const compensate = { url: `${S}/refund`, payload: { account } };
    await flow.call('charge', {
      url: `${S}/charge`,
      ...(isFixed ? { compensate } : { compensate: false }),
    });
    await flow.step('code', () => 7, { compensate: () => undefined });
    await flow.sleep('nap', '1d');
  });
  await at.cluster.run(at.handle.cancel());
  await at.cluster.skip('1m');
  expect((await at.cluster.run(at.handle.status())).error).toContain('a new step that never ran');
  expect(at.later()).toEqual([]);
});

it('a worker’s handle records it before a cancellation, and runs no step for that', async () => {
  const at = await deployed(
    (isFixed) => async (flow) => {
      await charge(flow, isFixed);
      if (isFixed) await flow.call('inserted', { url: S, compensate: false });
      await flow.sleep('nap', '1d');
    },
    ['inserted'],
  );
  await at.cluster.run(at.workerHandle.cancel());
  expect(await at.failure(at.handle)).toMatchObject({ kind: 'cancelled' });
  expect([at.later(), at.errors]).toEqual([['compensate charge'], []]);
});

describe.each(['cancel', 'timeout'] as const)(
  'a %s of a workflow that has not woken up',
  (cause) => {
    /** Deploys the fixed version, or none, and starts the rollback. */
    async function rolledBack(
      run: (flow: StrictFlow, isFixed: boolean) => Promise<unknown>,
      isUp = true,
    ) {
      // So that a callback which hangs does not fail in time.
      const at = await world({ 'transactions.requestTimeoutMs': 3_600_000 });
      const versionOf = (isFixed: boolean) =>
        createWorkflow({ name: 'w', timeout: '1h', run: (flow) => run(flow, isFixed) });
      const [old, fixed] = [versionOf(false), versionOf(true)];
      await at.cluster.run(at.deploy(old).start(old, undefined, { gid: 'g' }));
      await at.cluster.skip('1m');
      const known = at.calls().length;
      if (isUp) at.deploy(fixed);
      else at.crash();
      const handle = at.cluster.client.workflow(fixed, 'g');
      return {
        ...at,
        old,
        fixed,
        later: () => at.calls().slice(known),
        status: () => at.cluster.run(handle.status()),
        begin: async () => {
          if (cause === 'cancel') await at.cluster.run(handle.cancel());
          await at.cluster.skip(cause === 'cancel' ? '1m' : '1h');
        },
      };
    }

    const order = async (flow: StrictFlow, isFixed: boolean) => {
      await flow.call('first', undoable('first'));
      await charge(flow, isFixed);
      await flow.call('last', undoable('last'));
      await flow.sleep('nap', '1d');
    };

    it('runs the added compensation of a call in its turn', async () => {
      const at = await rolledBack(order);
      await at.begin();
      expect(at.later()).toEqual(['compensate last', 'compensate charge', 'compensate first']);
      expect([(await at.status()).status, at.callbacks(), at.errors]).toEqual(['failed', 1, []]);
    });

    it('runs that of code', async () => {
      const undone: unknown[] = [];
      const at = await rolledBack(async (flow, isFixed) => {
        const compensate = (_: unknown, result: unknown) => undone.push(result);
        await flow.step('code', () => 7, isFixed ? { compensate } : { compensate: false });
        await flow.sleep('nap', '1d');
      });
      await at.begin();
      expect([undone, (await at.status()).status]).toEqual([[7], 'failed']);
    });

    it('DW6: compensates while the program is down, and ends when it is back', async () => {
      const at = await rolledBack(order, false);
      await at.begin();
      expect(at.later()).toEqual(['compensate last', 'compensate first']);
      expect((await at.status()).status).toBe('aborting');
      at.deploy(at.fixed);
      await at.cluster.skip('1h');
      expect(at.later().slice(2)).toEqual(['compensate charge']);
      expect((await at.status()).status).toBe('failed');
    });

    it('compensates while the callback hangs', async () => {
      const at = await rolledBack(order, false);
      at.cluster.serve('http://program', async () => {
        await at.cluster.sleep('1d');
        return new Response();
      });
      await at.begin();
      expect(at.later()).toEqual(['compensate last', 'compensate first']);
    });

    it('needs no program if every step has a compensation', async () => {
      const at = await rolledBack((flow) => order(flow, true), false);
      await at.begin();
      expect([(await at.status()).status, at.callbacks()]).toEqual(['failed', 0]);
    });

    it.each([
      [
        'an inserted step',
        (flow: StrictFlow) => flow.step('inserted', () => 1, { compensate: false }),
        'never ran',
      ],
      [
        'a bug',
        () => Promise.reject(new Error('bug')),
        'step charge has no compensation on record',
      ],
    ])('stops if %s comes before the step', async (_, before, error) => {
      const at = await rolledBack(async (flow, isFixed) => {
        await flow.call('first', undoable('first'));
        if (isFixed) await before(flow);
        await charge(flow, isFixed);
        await flow.sleep('nap', '1d');
      });
      await at.begin();
      expect(await at.status()).toMatchObject({
        status: 'aborting',
        error: expect.stringContaining(error) as string,
      });
      expect(at.later()).toEqual(['compensate first']);
      at.deploy(at.old);
      await at.cluster.skip('1h');
      expect((await at.status()).status).toBe('failed');
    });

    it('ends if the step behind an inserted one still has no compensation', async () => {
      const at = await rolledBack(async (flow, isFixed) => {
        if (isFixed) await flow.step('inserted', () => 1, { compensate: false });
        await order(flow, false);
      });
      await at.begin();
      expect([(await at.status()).status, at.errors]).toEqual(['failed', []]);
    });
  },
);

it('a rollback that an inserted step starts by its last attempt stops at an added compensation', async () => {
  const at = await deployed(
    (isFixed) => async (flow) => {
      if (isFixed)
        await flow.call('new', { url: `${S}/down`, retry: { maxAttempts: 1 }, compensate: false });
      await charge(flow, isFixed);
      await flow.sleep('nap', '1h');
    },
    ['new'],
  );
  at.answers.set('/down', status(500));
  await at.cluster.skip('61m');
  expect(await at.cluster.run(at.handle.status())).toMatchObject({
    status: 'aborting',
    error: expect.stringContaining('step charge has a new compensation') as string,
  });
});

it('a compensation in code sees nothing of the search for a removed step', async () => {
  const refunds: number[] = [];
  const at = await deployed(
    (isFixed) => async (flow) => {
      let fee = 0;
      for (const name of ['a', 'b'])
        await flow.step(name, () => 1, { compensate: () => refunds.push(100 - fee) });
      if (!isFixed) await flow.call('mail', { url: S, compensate: false });
      await flow.sleep('nap', '1d');
      fee = 30;
    },
    ['mail'],
  );
  await at.cluster.run(at.handle.cancel());
  expect(await at.failure(at.handle)).toMatchObject({ kind: 'cancelled' });
  expect([refunds, at.errors]).toEqual([[100, 100], []]);
});

it('the search for removed steps in an endless loop has one bound for all of them', async () => {
  let roundsMax = 0;
  const at = await deployed(
    (isFixed) => async (flow) => {
      for (let round = 0; ; round += 1) {
        roundsMax = Math.max(roundsMax, round);
        if (!isFixed) await flow.call(`mail-${round}`, { url: S, compensate: false });
        await flow.sleep(`nap-${round}`, '25s');
      }
    },
    ['mail-0', 'mail-1', 'mail-2'],
  );
  await at.cluster.run(at.handle.cancel());
  expect(await at.failure(at.handle)).toMatchObject({ kind: 'cancelled' });
  expect(roundsMax).toBeLessThan(1_100);
});

it('a rollback waits a moment for a function that awaits something else than a step', async () => {
  const at = await world();
  const handle = await begun(at, async (flow) => {
    await at.cluster.sleep('1s');
    await flow.call('mail', { url: S, compensate: false });
    await flow.sleep('nap', '1d');
  });
  await at.cluster.skip('1m');
  await at.cluster.run(handle.cancel());
  await at.cluster.skip('1m');
  expect([(await at.cluster.run(handle.status())).status, at.errors]).toEqual(['failed', []]);
});

it('a rollback stops if it does not get to a step of a helper function', async () => {
  const at = await deployed((isFixed) => async (flow) => {
    const isDue = !isFixed || (await flow.step('inserted', () => true, { compensate: false }));
    if (isDue) await charge(flow, isFixed);
    await flow.sleep('nap', '1d');
  });
  await at.cluster.run(at.handle.cancel());
  await at.cluster.skip('1m');
  expect(await at.cluster.run(at.handle.status())).toMatchObject({
    status: 'aborting',
    error: expect.stringContaining('step charge has no compensation on record') as string,
  });
});

it('a rollback ends without a step whose name has left the function', async () => {
  const at = await deployed((isFixed) =>
    isFixed
      ? (flow) => flow.sleep('nap', '1d')
      : (flow) =>
          flow.call('mail', { url: S, compensate: false }).then(() => flow.sleep('nap', '1d')),
  );
  await at.cluster.run(at.handle.cancel());
  await at.cluster.skip('1m');
  expect([(await at.cluster.run(at.handle.status())).status, at.errors]).toEqual(['failed', []]);
});

it('the wait for a replay begins when the lease of a crashed run has expired', async () => {
  const at = await world();
  const version = (isFixed: boolean) => async (flow: StrictFlow) => {
    await flow.call('first', undoable('first'));
    await charge(flow, isFixed);
    await flow.call('last', undoable('last'));
  };
  at.answers.set('/last', () => at.cluster.sleep('1d').then(status(200)));
  await begun(at, version(false));
  await at.cluster.skip('1s');
  const fixed = workflowOf(version(true));
  at.deploy(fixed);
  const handle = at.cluster.client.workflow(fixed, 'g');
  await at.cluster.run(handle.cancel());
  expect(await at.failure(handle)).toMatchObject({ kind: 'cancelled' });
  expect(at.calls().slice(3)).toEqual(['compensate last', 'compensate charge', 'compensate first']);
});

it('a rollback stops if a bug after the step keeps its compensation from being recorded', async () => {
  const version = (isFixed: boolean, hasBug: boolean) => async (flow: StrictFlow) => {
    await charge(flow, isFixed);
    if (hasBug) throw new Error('bug');
    await flow.sleep('nap', '1d');
  };
  const at = await deployed((isFixed) => version(isFixed, isFixed));
  await at.cluster.run(at.handle.cancel());
  await at.cluster.skip('1m');
  expect(await at.cluster.run(at.handle.status())).toMatchObject({
    status: 'aborting',
    error: expect.stringContaining('bug') as string,
  });
  at.deploy(workflowOf(version(true, false)));
  expect(await at.failure(at.handle)).toMatchObject({ kind: 'cancelled' });
  expect(at.later()).toEqual(['compensate charge']);
});

it('a worker that closes before its replay gets to the step leaves the replay to the next', async () => {
  const at = await world();
  const version = (isFixed: boolean) => async (flow: StrictFlow) => {
    await at.cluster.sleep('2s');
    await charge(flow, isFixed);
    await flow.sleep('nap', '1d');
  };
  await begun(at, version(false));
  await at.cluster.skip('1m');
  const fixed = workflowOf(version(true));
  const worker = at.deploy(fixed);
  const handle = at.cluster.client.workflow(fixed, 'g');
  const callbacks = at.callbacks();
  await at.cluster.run(handle.cancel());
  await at.cluster.skip('1s');
  expect([at.callbacks() - callbacks, at.calls()]).toEqual([1, ['action charge']]);
  await at.cluster.run(worker.close());
  at.deploy(fixed);
  expect(await at.failure(handle)).toMatchObject({ kind: 'cancelled' });
  expect(at.calls()).toEqual(['action charge', 'compensate charge']);
});
