// `flow.commit()`: what a rollback compensates afterwards (commit-points.ts CM1 to commit-points.ts CM4).

import { describe, expect, it } from 'vitest';
import { FailureError, type StrictFlow } from '../../../../src/client/index.ts';
import {
  begun,
  keyedUndoable,
  S,
  status,
  undoable,
  type World,
  workflowOf,
  world,
} from './world.ts';

const undone = (at: World) => at.calls().filter((call) => !call.startsWith('action'));

const billing =
  (commits = true, allBranches = false) =>
  async (flow: StrictFlow) => {
    for (let month = 1; month <= 4; month += 1) {
      await flow.call(`charge-${month}`, undoable('charge'));
      await flow.call(`receipt-${month}`, undoable('receipt'));
      if (commits) await flow.commit({ allBranches });
      await flow.sleep(`month-${month}`, '1h');
    }
  };
const TWO_MONTHS = ['charge-1', 'receipt-1', 'charge-2', 'receipt-2'];

describe('a rollback after a commit', () => {
  it('compensates only the later steps, and the error says what stands', async () => {
    const at = await world();
    const handle = await begun(at, billing());
    await at.cluster.skip('90m');
    expect(await at.cluster.run(handle.status())).toMatchObject({ committed: TWO_MONTHS });
    at.answers.set('/receipt', status(409));
    expect(await at.failure(handle)).toMatchObject({
      kind: 'refused',
      outcome: 'unknown',
      committed: TWO_MONTHS,
      message:
        'workflow g was rolled back to its commit point after step receipt-2: step receipt-3 was refused',
    });
    expect(undone(at)).toEqual(['compensate receipt-3', 'compensate charge-3']);
    const { branches } = await at.cluster.ended('g');
    expect(branches.flatMap((one) => (one.committed ? [one.branchId] : []))).toEqual(TWO_MONTHS);
  });

  it('needs no program, even if committed steps have no compensation or one in code', async () => {
    const at = await world();
    const workflow = workflowOf(async (flow) => {
      await flow.call('mail', { url: `${S}/mail`, compensate: false });
      await flow.step('book', () => 1, { compensate: () => undefined });
      await flow.commit();
      await flow.call('hold', undoable('hold'));
      await flow.waitFor('go');
    });
    await at.cluster.run(at.deploy(workflow).start(workflow, undefined, { gid: 'g' }));
    await at.cluster.skip('1m');
    at.crash();
    const handle = at.cluster.client.workflow(workflow, 'g');
    await at.cluster.run(handle.cancel());
    await at.cluster.skip('1m');
    expect(await at.cluster.run(handle.status())).toMatchObject({ status: 'failed' });
    expect(undone(at)).toEqual(['compensate hold']);
  });

  it('refunds no committed step with an idempotency key', async () => {
    const at = await world();
    const handle = await begun(at, async (flow) => {
      await flow.call('first', keyedUndoable('first'));
      await flow.commit();
      await flow.call('second', keyedUndoable('second'));
      throw new FailureError('no');
    });
    await at.failure(handle);
    const paths = at.cluster.calls.map(({ url }) => new URL(url).pathname);
    expect(paths).toEqual(['/first', '/second', '/undo-second']);
  });

  it('still closes the barrier of a step that was refused before it', async () => {
    const at = await world();
    at.answers.set('/card', status(409));
    const handle = await begun(at, async (flow) => {
      await flow.call('card', undoable('card')).catch(() => flow.call('cash', undoable('cash')));
      await flow.commit();
      throw new FailureError('no');
    });
    expect(await at.failure(handle)).toMatchObject({ committed: ['cash'] });
    expect(undone(at)).toEqual(['compensate card']);
  });

  it('CM2: keeps the step if the function has a bug right behind the commit', async () => {
    const at = await world();
    const handle = await begun(at, async (flow) => {
      await flow.call('charge', undoable('charge'));
      await flow.commit();
      throw new TypeError('bug');
    });
    await at.cluster.skip('1s');
    at.crash();
    await at.cluster.run(at.cluster.client.workflow(workflowOf(billing()), 'g').cancel());
    expect(await at.failure(handle)).toMatchObject({ committed: ['charge'] });
    expect(undone(at)).toEqual([]);
  });
});

it('a cancellation that comes first wins', async () => {
  const at = await world();
  const canceller = at.cluster.client.workflow(workflowOf(billing()), 'g');
  at.answers.set('/receipt', async () => {
    await canceller.cancel();
    return Response.json({});
  });
  const handle = await begun(at, billing());
  expect(await at.failure(handle)).toMatchObject({ committed: [], outcome: 'none' });
  expect(undone(at)).toEqual(['compensate receipt-1', 'compensate charge-1']);
});

it('a commit needs no option after parallel reads', async () => {
  const at = await world();
  const handle = await begun(at, async (flow) => {
    const read = (name: string) => flow.step(name, () => 1, { readOnly: true });
    await Promise.all([read('usage'), read('tax')]);
    await flow.call('charge', undoable('charge'));
    await flow.commit();
    return 'billed';
  });
  expect(await at.cluster.run(handle.result())).toBe('billed');
});

describe('beside a parallel branch', () => {
  const transfer = async (flow: StrictFlow) => {
    await flow.call('debit', undoable('debit'));
    await flow.call('check', undoable('check'));
    await flow.call('credit', undoable('credit'));
  };
  const beside = async (flow: StrictFlow) => {
    const other = transfer(flow);
    await flow.call('fee', undoable('fee'));
    await flow.commit({ allBranches: true });
    await other;
    throw new FailureError('no');
  };

  it('it waits for the calls of that branch', async () => {
    const at = await world();
    const { committed } = (await at.failure(await begun(at, beside))) as { committed: string[] };
    expect(committed.toSorted()).toEqual(['check', 'credit', 'debit', 'fee']);
    expect(undone(at)).toEqual([]);
  });

  it('it throws a refusal that nothing has awaited, and commits nothing', async () => {
    const at = await world();
    at.answers.set('/credit', status(409));
    const error = await at.failure(await begun(at, beside));
    expect(error).toMatchObject({ kind: 'refused', step: 'credit', committed: [] });
    expect(undone(at)).toHaveLength(4);
  });

  it.each<[string, (flow: StrictFlow) => Promise<unknown>]>([
    ['was refused', (flow) => flow.call('credit', undoable('refused'))],
    ['has thrown', () => Promise.reject(new FailureError('no'))],
    ['sleeps', (flow) => flow.sleep('clearing', '1d')],
  ])('it stops before it keeps half of a branch that %s', async (_, secondHalf) => {
    const at = await world();
    at.answers.set('/refused', status(409));
    const handle = await begun(at, (flow) =>
      Promise.allSettled([
        flow.call('debit', undoable('debit')).then(() => secondHalf(flow)),
        flow
          .sleep('later', '1m')
          .then(() => flow.call('fee', undoable('fee')))
          .then(() => flow.commit()),
      ]),
    );
    await at.cluster.skip('2m');
    expect(at.errors[0]).toContain('would also make step debit final, which ran in a parallel');
    await at.cluster.run(handle.cancel());
    expect(await at.failure(handle)).toMatchObject({ committed: [] });
    expect(undone(at)).toContain('compensate debit');
  });

  it('it follows its own branch through signals, timers, patches and caught refusals', async () => {
    const at = await world();
    at.answers.set('/card', status(409));
    const handle = await begun(at, async (flow) => {
      await flow.call('hold', undoable('hold'));
      await Promise.race([flow.waitFor('go'), flow.sleep('deadline', '1d')]);
      if (flow.patched('card')) await flow.call('card', undoable('card')).catch(() => undefined);
      await flow.call('cash', undoable('cash'));
      await flow.commit();
      throw new FailureError('no');
    });
    await at.cluster.skip('1m');
    await at.cluster.run(handle.signal('go', 1));
    expect(await at.failure(handle)).toMatchObject({ committed: ['hold', 'cash'] });
  });

  it.each([{ all: true }, { allBranches: 1 }, 'name'])('it rejects the options %j', async (bad) => {
    const started = begun(await world(), (flow) => flow.commit(bad as never));
    await expect(started).rejects.toMatchObject({ name: 'UsageError' });
  });

  it('it does not wait for a timer or a signal', async () => {
    const at = await world();
    const handle = await begun(at, (flow) => Promise.race([flow.waitFor('go'), billing()(flow)]));
    await at.cluster.skip('90m');
    expect(await at.cluster.run(handle.status())).toMatchObject({ committed: TWO_MONTHS });
  });
});

describe('a commit without await stops the workflow', () => {
  it.each<[string, (flow: StrictFlow) => Promise<unknown>]>([
    ['before a step', (flow) => flow.call('ship', undoable('ship'))],
    ['before a failure', () => Promise.reject(new FailureError('no'))],
  ])('%s', async (_, next) => {
    const at = await world();
    await begun(at, async (flow) => {
      await flow.call('charge', undoable('charge'));
      void flow.commit();
      await next(flow);
    });
    await at.cluster.skip('1s');
    expect(at.errors).toEqual(['UsageError: flow.commit() must be awaited at once']);
    expect(at.calls()).toEqual(['action charge']);
  });
});

describe('a deploy', () => {
  async function deployed(before: boolean, run: (flow: StrictFlow) => Promise<unknown>) {
    const at = await world();
    const handle = await begun(at, billing(before));
    await at.cluster.skip('90m');
    at.deploy({ ...workflowOf(run) });
    at.answers.set('/receipt', status(409));
    return { at, handle };
  }

  it.each([
    ['adds a commit, which then covers the past months', false],
    ['removes a commit, and the past months stay final', true],
  ])('%s', async (_, before) => {
    const { at, handle } = await deployed(before, billing(!before));
    expect(await at.failure(handle)).toMatchObject({ committed: TWO_MONTHS });
    expect(undone(at)).toEqual(['compensate receipt-3', 'compensate charge-3']);
  });

  it('commits nothing with code that does not fit the journal', async () => {
    const { at, handle } = await deployed(false, async (flow) => {
      await flow.call('charge-1', undoable('charge'));
      await flow.commit();
      await flow.call('other', undoable('other'));
    });
    await at.cluster.skip('1h');
    expect(at.errors[0]).toContain('receipt-1');
    expect(await at.cluster.run(handle.status())).not.toHaveProperty('committed');
  });
});

describe('a deploy adds a commit beside a running step', () => {
  type Added = (flow: StrictFlow) => Promise<void> | undefined;

  async function raced(added: Added) {
    const at = await world();
    const race = (commit?: Added) => async (flow: StrictFlow) => {
      const slow = flow
        .step('slow', () => at.cluster.sleep('2m'), { compensate: false })
        .then(() => 'slow');
      await flow.call('charge', undoable('charge'));
      await commit?.(flow);
      const fast = flow.call('fast', undoable('fast')).then(() => 'fast');
      const winner = await Promise.race([slow, fast]);
      await flow.sleep('nap', '1h');
      return winner;
    };
    const handle = await begun(at, race());
    await at.cluster.skip('10m');
    const workflow = workflowOf(race(added));
    at.deploy(workflow);
    return { at, handle, workflow };
  }

  it('CM3: it stops rather than turn a race round', async () => {
    const { at, handle, workflow } = await raced((flow) => flow.commit());
    const why = 'a new flow.commit() waits for step slow, but the recorded step fast did not';
    const error = expect.stringContaining(why) as unknown;
    const check = at.cluster.client.replayWorkflows([workflow], { gids: ['g'] });
    expect((await at.cluster.run(check)).findings).toMatchObject([{ error }]);
    await at.cluster.skip('1h');
    expect(await at.cluster.run(handle.status())).toMatchObject({ status: 'running', error });
    await at.cluster.run(handle.cancel());
    expect(await at.failure(handle)).toMatchObject({ committed: [] });
    expect(undone(at)).toEqual(['compensate fast', 'compensate charge']);
  });

  it('behind a patch, the race ends as it did', async () => {
    const { at, handle } = await raced((f) => (f.patched('c') ? f.commit() : undefined));
    expect(await at.cluster.run(handle.result())).toBe('fast');
  });

  it('an older commit still waits for a step that is inserted in another branch', async () => {
    const at = await world();
    const version = (inserts: boolean) => async (flow: StrictFlow) => {
      const other = async () => {
        if (inserts)
          await flow.step('inserted', () => at.cluster.sleep('1m'), { compensate: false });
        await flow.call('hold', undoable('hold'));
        await flow.waitFor('go');
      };
      await Promise.all([other(), billing(true, true)(flow)]);
    };
    const handle = await begun(at, version(false));
    await at.cluster.skip('30m');
    at.deploy(workflowOf(version(true), ['inserted']));
    await at.cluster.skip('2h');
    expect(at.errors).toEqual([]);
    expect((await at.cluster.run(handle.status())).committed).toContain('receipt-3');
  });
});
