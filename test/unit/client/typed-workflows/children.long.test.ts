// Child workflows and fan-outs (patterns/typed-workflows/children.ts CH1 to
// patterns/typed-workflows/children.ts CH3).

import { assert, describe, expect, it } from 'vitest';
import { z } from 'zod';
import {
  createWorkflow,
  FailureError,
  type StrictFlow,
  typed,
  type Workflow,
  WorkflowFailedError,
} from '../../../../src/client/index.ts';
import { MemoryCluster } from '../../../../src/testing/cluster.ts';
import { S, status, undoable, type World, workflowOf, world } from './world.ts';

const calls = (at: World) =>
  at.cluster.calls
    .filter(({ url }) => url.startsWith(S))
    .map(({ op, gid, branchId }) => `${op} ${gid} ${branchId}`);
const undone = (at: World) => calls(at).filter((call) => !call.startsWith('action'));
const statusOf = async (at: World, gid: string) =>
  (await at.cluster.run(at.cluster.client.query(gid)))?.status;

const charge = createWorkflow({
  name: 'charge',
  input: z.object({ cents: z.int(), waits: z.boolean().optional() }),
  async run(flow, { cents, waits }) {
    if (waits) await flow.call('hold', undoable('hold'));
    if (waits) await flow.sleep('later', '1d');
    await flow.call('pay', undoable('pay', { cents }));
    return { paid: cents };
  },
});

async function started<Result>(
  at: World,
  run: (flow: StrictFlow) => Promise<Result>,
  ...others: Workflow[]
) {
  const parent = workflowOf(run);
  const worker = at.deploy(parent, charge, ...others);
  await at.cluster.run(worker.start(parent, undefined, { gid: 'g' }));
  return at.cluster.client.workflow(parent, 'g');
}

describe('a child', () => {
  it('returns its result, and succeeds with its parent', async () => {
    const at = await world();
    const handle = await started(at, async (flow) => {
      const { paid } = await flow.executeChild('first', charge, { cents: 5 });
      await flow.sleep('nap', '1h');
      return paid;
    });
    await at.cluster.skip('1m');
    expect(
      await at.cluster.run(at.cluster.client.workflow(charge, 'g~first').status()),
    ).toMatchObject({
      status: 'running',
      waitingFor: 'the end of its parent',
    });
    expect(await at.cluster.run(handle.result())).toBe(5);
    expect(await statusOf(at, 'g~first')).toBe('succeed');
    expect(calls(at)).toEqual(['action g~first pay']);
  });

  it('CS1: starts once, whatever crashes', async () => {
    const at = await world();
    const run = (flow: StrictFlow) => flow.executeChild('first', charge, { cents: 5, waits: true });
    const handle = await started(at, run);
    at.crash();
    await at.cluster.run(at.cluster.crashLeader());
    await at.cluster.skip('1h');
    at.deploy(workflowOf(run), charge);
    expect(await at.cluster.run(handle.result())).toEqual({ paid: 5 });
    expect(calls(at)).toEqual(['action g~first hold', 'action g~first pay']);
  });

  it('is rolled back in its turn while every program is down, also if it has returned', async () => {
    const at = await world();
    const handle = await started(at, async (flow) => {
      await flow.call('before', undoable('before'));
      await flow.executeChild('first', charge, { cents: 5 });
      await flow.call('between', undoable('between'));
      await flow.executeChild('second', charge, { cents: 7, waits: true });
    });
    await at.cluster.skip('1h');
    at.crash();
    await at.cluster.run(handle.cancel());
    expect(await at.failure(handle)).toMatchObject({ kind: 'cancelled', outcome: 'none' });
    expect(undone(at)).toEqual([
      'compensate g~second hold',
      'compensate g between',
      'compensate g~first pay',
      'compensate g before',
    ]);
    await at.cluster.skip('2d');
    expect(calls(at)).not.toContain('action g~second pay');
  });

  it('CH2: is cancelled at once while a later compensation of its parent fails', async () => {
    const at = await world();
    at.answers.set('/undo-late', status(500));
    const handle = await started(at, async (flow) => {
      const child = flow.executeChild('first', charge, { cents: 5, waits: true });
      await flow.call('late', undoable('late'));
      await child;
    });
    await at.cluster.skip('1h');
    await at.cluster.run(handle.cancel());
    await at.cluster.skip('1h');
    expect(await statusOf(at, 'g~first')).toBe('failed');
    expect(await statusOf(at, 'g')).toBe('aborting');
  });

  it('keeps its parent aborting until it has been undone', async () => {
    const at = await world();
    at.answers.set('/undo-pay', status(500));
    const handle = await started(at, async (flow) => {
      await flow.executeChild('first', charge, { cents: 5 });
      throw new FailureError('no');
    });
    await at.cluster.skip('1h');
    expect(await at.cluster.run(handle.status())).toMatchObject({
      status: 'aborting',
      waitingFor: 'the end of its children',
    });
    at.answers.clear();
    expect(await at.failure(handle)).toMatchObject({ kind: 'failed' });
  });

  it('becomes final at a commit point, which waits for it', async () => {
    const at = await world();
    const handle = await started(at, async (flow) => {
      const first = flow.executeChild('first', charge, { cents: 5, waits: true });
      await flow.commit({ allBranches: true });
      await first;
      await flow.executeChild('second', charge, { cents: 7 });
      await flow.waitFor('go');
    });
    await at.cluster.skip('25h');
    expect(await statusOf(at, 'g~first')).toBe('succeed');
    await at.cluster.run(handle.cancel());
    expect(await at.failure(handle)).toMatchObject({ committed: ['first'], outcome: 'unknown' });
    expect(undone(at)).toEqual(['compensate g~second pay']);
  });

  it('throws its failure in the parent, which can catch it', async () => {
    const at = await world();
    at.answers.set('/pay', status(409));
    const handle = await started(at, (flow) =>
      flow
        .executeChild('first', charge, { cents: 5 })
        .catch((error: unknown) => error instanceof WorkflowFailedError && [error.gid, error.kind]),
    );
    expect(await at.cluster.run(handle.result())).toEqual(['g~first', 'refused']);
  });

  it('makes the outcome of its parent unknown if it has committed a step', async () => {
    const at = await world();
    const keeper = createWorkflow({
      name: 'keeper',
      async run(flow) {
        await flow.call('pay', undoable('pay'));
        await flow.commit();
      },
    });
    const handle = await started(
      at,
      async (flow) => {
        await flow.executeChild('first', keeper, undefined);
        throw new FailureError('no');
      },
      keeper,
    );
    expect(await at.failure(handle)).toMatchObject({ outcome: 'unknown', committed: ['first'] });
    expect(undone(at)).toEqual([]);
  });

  it.each([
    [false, ['action g~first pay']],
    [true, ['action g~first pay', 'action g wallet']],
  ])(
    'that has failed after a commit is caught only if it is optional: %s',
    async (optional, expected) => {
      const at = await world();
      const halfway = createWorkflow({
        name: 'halfway',
        async run(flow) {
          await flow.call('pay', undoable('pay'));
          await flow.commit();
          throw new FailureError('no');
        },
      });
      const run = (flow: StrictFlow) =>
        flow
          .executeChild('first', halfway, undefined, { optional })
          .catch(() => flow.call('wallet', undoable('wallet')));
      await started(at, run, halfway);
      expect((await at.cluster.ended('g')).status).toBe(optional ? 'succeed' : 'failed');
      expect(calls(at)).toEqual(expected);
    },
  );

  it('cannot be cancelled or time out once it has returned', async () => {
    const at = await world();
    const brief = createWorkflow({ ...charge, name: 'brief', timeout: '1h' } as never);
    const handle = await started(
      at,
      async (flow) => {
        await flow.executeChild('first', brief, { cents: 5 } as never);
        await flow.sleep('nap', '1d');
      },
      brief,
    );
    await at.cluster.skip('1m');
    const cancelled = at.cluster.client
      .workflow(brief, 'g~first')
      .cancel()
      .then(() => 'accepted', String);
    expect(await at.cluster.run(cancelled)).toContain('only a rollback of its parent g');
    await at.cluster.run(handle.result());
    expect(undone(at)).toEqual([]);
  });

  it('is awaited at the end, and its failure counts if nothing has awaited it', async () => {
    const at = await world();
    at.answers.set('/pay', status(409));
    const handle = await started(at, async (flow) => {
      void flow.executeChild('first', charge, { cents: 5, waits: true });
      await flow.call('own', undoable('own'));
    });
    expect(await at.failure(handle)).toMatchObject({ kind: 'failed' });
    expect(undone(at).at(-1)).toBe('compensate g own');
  });

  it('wins or loses a race by its time, even if the program was down', async () => {
    const at = await world();
    const quick = createWorkflow({
      name: 'quick',
      timeout: '1h',
      run: (flow) => flow.sleep('s', '9d'),
    });
    const run = (flow: StrictFlow) =>
      Promise.race([
        flow.sleep('deadline', '2h').then(() => 'deadline'),
        flow.executeChild('first', quick, undefined).catch(() => 'child'),
      ]);
    const handle = await started(at, run, quick);
    await at.cluster.skip('1m');
    at.crash();
    await at.cluster.skip('5h');
    at.deploy(workflowOf(run), quick);
    expect(await at.cluster.run(handle.result())).toBe('child');
  });

  it('is stopped with its parent, and stands if it had returned', async () => {
    const at = await world();
    await started(at, async (flow) => {
      await flow.executeChild('first', charge, { cents: 5 });
      await flow.executeChild('second', charge, { cents: 7, waits: true });
    });
    await at.cluster.skip('1h');
    const stop = { kind: 'forceStop', gid: 'g', by: 'ann', reason: '' } as const;
    assert(at.cluster instanceof MemoryCluster);
    await at.cluster.run(at.cluster.node.serve((node) => node.execute(stop, 1_000)));
    await at.cluster.skip('1m');
    expect([await statusOf(at, 'g~first'), await statusOf(at, 'g~second')]).toEqual([
      'succeed',
      'failed',
    ]);
    await at.cluster.skip('2d');
    expect(calls(at)).toEqual(['action g~first pay', 'action g~second hold']);
  });

  // children.ts CS2.
  it('never adopts a transaction that has its gid', async () => {
    const at = await world();
    const run = async (flow: StrictFlow) => {
      await flow.sleep('nap', '1h');
      await flow.executeChild('first', charge, { cents: 5 }, { gid: 'taken' });
    };
    const handle = await started(at, run);
    await at.cluster.run(
      at.deploy(workflowOf(run), charge).start(charge, { cents: 5 }, { gid: 'taken' }),
    );
    await at.cluster.skip('2h');
    expect((await at.cluster.run(handle.status())).error).toContain(
      'the gid taken of the child belongs to another transaction',
    );
  });

  it('stops a recursion, with gids that a barrier holds', async () => {
    const at = await world();
    const deep: Workflow<undefined> = createWorkflow({
      name: 'deep',
      async run(flow) {
        await flow.call('mark', undoable('mark'));
        await flow.executeChild('a-rather-long-name', deep, undefined);
      },
    });
    await started(at, (flow) => flow.executeChild('first', deep, undefined), deep);
    await at.cluster.skip('1m');
    expect(at.errors[0]).toContain('nest at most 10 deep');
    const gids = at.cluster.calls.map(({ gid }) => gid);
    expect(Math.max(...gids.map(({ length }) => length))).toBe(128);
  });

  it('stops its parent if a deploy changes its input, or the input is invalid', async () => {
    const at = await world();
    const runWith = (cents: number) => (flow: StrictFlow) =>
      flow.executeChild('first', charge, { cents, waits: true });
    await expect(started(at, runWith(0.5))).rejects.toThrow(
      'step first: the input of workflow charge is invalid',
    );
    await started(at, runWith(5));
    await at.cluster.skip('1m');
    at.deploy(workflowOf(runWith(6)), charge);
    await at.cluster.skip('25h');
    expect(at.errors[0]).toContain('step first is on record with another workflow or input');
  });
});

describe('a fan-out', () => {
  const items = (count: number) => Array.from({ length: count }, (_, cents) => ({ cents }));

  it('returns the results in order, and keeps its limit', async () => {
    const at = await world();
    let [running, most] = [0, 0];
    at.answers.set('/pay', async () => {
      most = Math.max(most, ++running);
      await at.cluster.sleep(100 + 37 * running);
      running -= 1;
      return Response.json({});
    });
    const handle = await started(at, (flow) =>
      flow.fanOut('all', charge, items(230), { concurrency: 25 }),
    );
    expect(await at.cluster.run(handle.result())).toEqual(
      items(230).map(({ cents }) => ({ paid: cents })),
    );
    expect(most).toBe(25);
    expect(new Set(calls(at)).size).toBe(230);
    expect(await statusOf(at, 'g~all:1~item-229')).toBe('succeed');
  });

  it('reverses all that were paid while every program is down, several at a time', async () => {
    const at = await world();
    let [running, most, paid] = [0, 0, 0];
    at.answers.set('/pay', async () => {
      if (++paid === 215) at.crash();
      await at.cluster.sleep(100);
      return Response.json({});
    });
    at.answers.set('/undo-pay', async () => {
      most = Math.max(most, ++running);
      await at.cluster.sleep(100);
      running -= 1;
      return Response.json({});
    });
    const handle = await started(at, (flow) =>
      flow.fanOut('all', charge, items(400), { concurrency: 20 }),
    );
    await at.cluster.skip('1m');
    await at.cluster.run(handle.cancel());
    expect(await at.failure(handle)).toMatchObject({ kind: 'cancelled', outcome: 'none' });
    const gidsOf = (op: string) =>
      calls(at).flatMap((call) => (call.startsWith(op) ? [call.split(' ')[1]] : []));
    expect(gidsOf('compensate')).toEqual(expect.arrayContaining(gidsOf('action')));
    expect(paid).toBeLessThan(221);
    expect(most).toBe(20);
  });

  it('rolls everything back if an item fails, even inside a catch', async () => {
    const at = await world();
    let count = 0;
    at.answers.set('/pay', () => new Response('{}', { status: ++count === 203 ? 409 : 200 }));
    const handle = await started(at, (flow) =>
      flow.fanOut('all', charge, items(205), { concurrency: 50 }).catch(() => 'caught'),
    );
    expect(await at.failure(handle)).toMatchObject({ kind: 'failed', outcome: 'none' });
    expect(undone(at)).toHaveLength(205);
  });

  it('checks all items before it starts one', async () => {
    const at = await world();
    const run = (flow: StrictFlow) => flow.fanOut('all', charge, [...items(300), { cents: 0.5 }]);
    await expect(started(at, run)).rejects.toThrow(
      'step all: item 300 of workflow charge is invalid',
    );
    await expect(
      started(at, (flow) => flow.fanOut('all', charge, [], { concurrency: 0 })),
    ).rejects.toThrow('concurrency');
  });

  it('takes no items, large ones, and another concurrency after a deploy', async () => {
    const at = await world();
    const echo = createWorkflow({
      name: 'echo',
      input: typed<string>(),
      run: (flow, text) => flow.sleep('s', '1h').then(() => text.length),
    });
    const texts = Array.from({ length: 5 }, (_, length) => 'é'.repeat(60_000 + length));
    const runWith = (concurrency: number) => async (flow: StrictFlow) => [
      await flow.fanOut('none', echo, []),
      await flow.fanOut('all', echo, texts, { concurrency }),
    ];
    const handle = await started(at, runWith(1), echo);
    await at.cluster.skip('90m');
    at.deploy(workflowOf(runWith(9)), echo);
    expect(await at.cluster.run(handle.result())).toEqual([[], texts.map(({ length }) => length)]);
  });
});
