// What is still going on beside the function when it returns or continues as new.

import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { createWorkflow, repeatable, type StrictFlow } from '../../../../src/client/index.ts';
import { status, undoable, type World, workflowOf, world } from './world.ts';

const signals = { topUp: repeatable(z.number()) };
type LoopFlow = StrictFlow<typeof signals, number>;

const item = createWorkflow({
  name: 'item',
  input: z.int(),
  run: (flow) => flow.call('pay', undoable('pay')),
});

async function started(at: World, run: (flow: LoopFlow, count: number) => Promise<unknown>) {
  const workflow = createWorkflow({ name: 'loop', input: z.int(), signals, run });
  await at.cluster.run(at.deploy(workflow, item).start(workflow, 1, { gid: 'g' }));
  return at.cluster.client.workflow(workflow, 'g');
}

describe('continueAsNew', () => {
  /** The hour ends while the charge for a signal is being retried. */
  async function listening(allBranches: boolean, commits = false) {
    const at = await world();
    const listen = async (flow: LoopFlow): Promise<void> => {
      for (let count = 1; ; count += 1) {
        await flow.waitFor('topUp');
        await flow.call(`charge-${count}`, undoable('charge'));
        if (commits) await flow.commit({ allBranches: true });
        await flow.call(`credit-${count}`, undoable('credit'));
      }
    };
    const handle = await started(at, async (flow) => {
      void listen(flow);
      await flow.sleep('hour', '1h');
      return await flow.continueAsNew(1, { allBranches });
    });
    at.answers.set('/charge', status(503));
    await at.cluster.skip('59m');
    for (const cents of [5, 7]) await at.cluster.run(handle.signal('topUp', cents));
    await at.cluster.skip('2m');
    at.answers.clear();
    await at.cluster.skip('10m');
    return { at, handle, calls: [...new Set(at.calls())] };
  }

  it.each([false, true])('stops instead of committing half of a run of calls', async (commits) => {
    const { at, handle, calls } = await listening(false, commits);
    expect(at.errors[0]).toMatch(/would cut off .*(credit-1|commit)/);
    expect(calls).toEqual(['action charge-1']);
    await at.cluster.run(handle.cancel());
    expect(await at.failure(handle)).toMatchObject({ outcome: 'none' });
    expect(at.calls().at(-1)).toBe('compensate charge-1');
  });

  it.each([false, true])(
    'lets it finish with allBranches, and keeps the queue',
    async (commits) => {
      const { at, calls } = await listening(true, commits);
      expect(at.errors).toEqual([]);
      expect(calls).toEqual(
        ['charge-1', 'credit-1', 'charge-1~2', 'credit-1~2'].map((name) => `action ${name}`),
      );
    },
  );

  it('CM5: stops instead of committing the first half of a branch that sleeps', async () => {
    const at = await world();
    const transfer = async (flow: LoopFlow): Promise<void> => {
      await flow.call('debit', undoable('debit'));
      await flow.sleep('clearing', '2h');
      await flow.call('credit', undoable('credit'));
    };
    await started(at, async (flow) => {
      await Promise.race([transfer(flow), flow.sleep('deadline', '1h')]);
      return await flow.continueAsNew(1);
    });
    await at.cluster.skip('90m');
    expect(at.calls()).toEqual(['action debit']);
    expect(at.errors[0]).toContain('would make step debit final');
  });

  it('CM5: stops at a wait that has lost a race, and would swallow signals in every run', async () => {
    const at = await world();
    await started(at, async (flow) => {
      await Promise.race([flow.waitFor('topUp'), flow.sleep('hour', '1h')]);
      await flow.call('charge', undoable('charge'));
      return await flow.continueAsNew(1);
    });
    await at.cluster.skip('150m');
    expect(at.errors[0]).toContain('a wait for the signal topUp is still open');
    expect(at.calls()).toEqual(['action charge']);
  });

  it('needs no option after a join, or beside a timer that has lost a race', async () => {
    const at = await world();
    const handle = await started(at, async (flow, count) => {
      await Promise.all(['a', 'b'].map((name) => flow.call(name, undoable(name))));
      await Promise.race([flow.call('c', undoable('c')), flow.sleep('deadline', '1h')]);
      return count < 3 ? await flow.continueAsNew(count + 1) : count;
    });
    expect(await at.cluster.run(handle.result())).toBe(3);
  });
});

it('a fan-out that is not awaited runs all its slices before the workflow succeeds', async () => {
  const at = await world();
  const handle = await started(at, async (flow) => {
    void flow.fanOut('pay', item, [...Array(201).keys()], { concurrency: 200 });
    await flow.call('notify', undoable('notify'));
  });
  await at.cluster.run(handle.result());
  expect(at.calls().filter((call) => call === 'action pay')).toHaveLength(201);
});

it('a child that has returned still retries the compensation in code of an optional step', async () => {
  const at = await world();
  let refunds = 0;
  const compensate = (): void => {
    refunds += 1;
    if (refunds < 3) throw new Error('down');
  };
  const options = { optional: true, retry: { maxAttempts: 1 }, compensate };
  const child = createWorkflow({
    name: 'child',
    run: (flow) =>
      flow.step('pay', () => Promise.reject(new Error('lost')), options).catch(() => 0),
  });
  const parent = workflowOf(async (flow) => {
    await flow.executeChild('child', child, undefined);
    await flow.sleep('year', '365d');
  });
  await at.cluster.run(at.deploy(parent, child).start(parent, undefined, { gid: 'g' }));
  await at.cluster.skip('1h');
  expect(refunds).toBe(3);
});
