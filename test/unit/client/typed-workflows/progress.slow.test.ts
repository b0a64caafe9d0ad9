// The progress of a workflow, as its function and its clients see it (docs/reference/workflows.md).

import { describe, expect, expectTypeOf, it } from 'vitest';
import { z } from 'zod';
import {
  createWorkflow,
  FailureError,
  ProgressNotReachedError,
  type StrictFlow,
  typed,
  UsageError,
  WorkflowFailedError,
  WorkflowNotFoundError,
} from '../../../../src/client/index.ts';
import { publishedProgressOf } from '../../../../src/engine/transaction/index.ts';
import { operatorOf } from './operator.ts';
import { status, undoable, type World, world } from './world.ts';

type Run = (flow: StrictFlow, input: number) => Promise<unknown>;

const publishing = (run: Run, name = 'w', progress: z.ZodType = z.string()) =>
  createWorkflow({
    name,
    input: typed<number>(),
    signals: { go: typed<unknown>() },
    progress,
    run,
  });

async function begun(run: Run, existing?: World) {
  const at = existing ?? (await world());
  const workflow = publishing(run);
  await at.cluster.run(at.deploy(workflow).start(workflow, 1, { gid: 'g' }));
  await at.cluster.skip('1s');
  const operator = operatorOf(at);
  const stored = async (gid = 'g') => {
    const { data = 'null', version = 0 } = publishedProgressOf(await operator.read(gid)) ?? {};
    return [JSON.parse(data) as unknown, version];
  };
  return { ...at, operator, stored, handle: at.cluster.client.workflow(workflow, 'g') };
}

const order =
  (last: string | undefined): Run =>
  async (flow) => {
    flow.setProgress('reserving');
    await flow.call('reserve', undoable('reserve'));
    if (last !== undefined) flow.setProgress(last);
    for (const key of 'ab') await flow.waitFor('go', { key });
  };

describe('a replay', () => {
  it.each([
    ['the same code', 'reserved'],
    ['code without the last call', undefined],
    ['code with another value in the past', 'other'],
    ['a value in the past that is invalid now', 7 as never],
  ])('PG2: with %s changes neither value nor version', async (_what, last) => {
    const at = await begun(order('reserved'));
    expect(await at.stored()).toEqual(['reserved', 2]);
    at.deploy(publishing(order(last)));
    for (const key of 'ab') await at.cluster.run(at.handle.signal('go', null, { key }));
    await at.cluster.run(at.handle.result());
    expect([await at.stored(), at.errors]).toEqual([['reserved', 2], []]);
  });

  it('sends a value that no step follows again, without a new version', async () => {
    const at = await begun(async (flow) => {
      const naps = [flow.sleep('short', '1m'), flow.sleep('long', '1h')];
      await naps[0];
      flow.setProgress('half');
      await naps[1];
    });
    await at.cluster.run(at.handle.result());
    expect(await at.stored()).toEqual(['half', 1]);
  });

  it('publishes a value between two results that the cluster has recorded together', async () => {
    const run: Run = async (flow) => {
      const naps = [flow.sleep('short', '1m'), flow.sleep('long', '2m')];
      await naps[0];
      flow.setProgress('half');
      await naps[1];
    };
    const at = await begun(run);
    at.crash();
    await at.cluster.skip('1h');
    at.deploy(publishing(run));
    expect(await at.cluster.run(at.handle.waitForProgress())).toBe('half');
  });

  it('of a rollback publishes nothing, and is not stopped by an invalid value', async () => {
    const undone: string[] = [];
    const run =
      (value: unknown): Run =>
      async (flow) => {
        await flow.step('a', () => 1, { compensate: () => undone.push('a') });
        flow.setProgress(value);
        await flow.step('b', () => 1, { compensate: () => undone.push('b') });
        await flow.waitFor('go');
      };
    const at = await begun(run('after a'));
    at.deploy(publishing(run(7)));
    await at.cluster.run(at.handle.cancel());
    await at.cluster.ended('g');
    expect([await at.stored(), undone]).toEqual([
      ['after a', 1],
      ['b', 'a'],
    ]);
  });
});

describe('a value', () => {
  const paying =
    (value: unknown): Run =>
    async (flow) => {
      await flow.call('pay', undoable('pay'));
      flow.setProgress(value);
      await flow.call('ship', undoable('ship'));
    };

  it('PG1: comes after its result and before the next step, also if those fill a checkpoint', async () => {
    const at = await world();
    const seen: unknown[] = [];
    const read = async () => {
      const stored = await at.cluster.client.workflow(publishing(paying('')), 'g').progress();
      seen.push(stored);
      return stored;
    };
    const { handle } = await begun(async (flow) => {
      await flow.step('pay', async () => `${String(await read())} ${'x'.repeat(300_000)}`, {
        compensate: false,
      });
      flow.setProgress('paid');
      await flow.step('ship', read, { compensate: false });
    }, at);
    await at.cluster.run(handle.result());
    expect(seen).toEqual([undefined, 'paid']);
  });

  it.each([
    [7, 'the progress of workflow w is invalid: Invalid input: expected string'],
    [undefined, 'it is undefined'],
    ['é'.repeat(8_192), 'has 16386 bytes, and can have at most 16384'],
    [1n, 'JSON'],
  ])('that is invalid stops the workflow between its steps (%#)', async (value, message) => {
    const at = await begun(paying(value));
    await at.cluster.skip('10m');
    expect((await at.cluster.run(at.handle.status())).error).toContain(message);
    expect([at.calls(), await at.stored()]).toEqual([['action pay'], [null, 0]]);
    at.deploy(publishing(paying('é'.repeat(8_191))));
    await at.cluster.run(at.handle.result());
    expect(at.calls()).toEqual(['action pay', 'action ship']);
    expect(await at.cluster.run(at.handle.progress())).toHaveLength(8_191);
  });

  it("from a step's code is an error that does not repeat the step", async () => {
    let count = 0;
    const at = await begun((flow) =>
      flow.step(
        'pay',
        async () => {
          count += 1;
          await Promise.resolve();
          flow.setProgress('paying');
        },
        { compensate: false },
      ),
    );
    await at.cluster.run(at.handle.result());
    expect([count, await at.stored()]).toEqual([1, [null, 0]]);
    expect(at.errors.join()).toContain('the code of a step cannot set the progress');
  });

  it('takes no rows, and outlasts continue-as-new, a failover and the end', async () => {
    const at = await begun(async (flow, run) => {
      if (run === 2) return flow.waitFor('go');
      for (let count = 1; count <= 5_000; count += 1) flow.setProgress(`item ${count}`);
      return flow.continueAsNew(2);
    });
    await at.cluster.crashLeader();
    expect(await at.stored()).toEqual(['item 5000', 1]);
    await at.cluster.run(at.handle.signal('go', null));
    await at.cluster.run(at.handle.result());
    at.crash();
    expect(await at.cluster.run(at.handle.progress())).toBe('item 5000');
  });

  it('belongs to its own workflow, and not to a parent or a child', async () => {
    const at = await world();
    const child = publishing(async (flow, count) => {
      if (count === 1) flow.setProgress('of the child');
      await flow.sleep('nap', '1s');
    }, 'child');
    const parent = publishing(async (flow) => {
      flow.setProgress('of the parent');
      for (const count of [1, 2]) await flow.executeChild(`c${count}`, child, count);
    });
    const handle = await at.cluster.run(at.deploy(parent, child).start(parent, 1, { gid: 'g' }));
    await at.cluster.run(handle.result());
    const read = (gid: string) => at.cluster.client.workflow(child, gid).progress();
    expect(
      await at.cluster.run(Promise.all([handle.progress(), read('g~c1'), read('g~c2')])),
    ).toEqual(['of the parent', 'of the child', undefined]);
  });
});

describe('a client', () => {
  const stages: Run = async (flow) => {
    for (const stage of ['one', 'two', 'three']) {
      await flow.sleep(stage, '3s');
      flow.setProgress(stage);
    }
  };

  it('gets each value at once, and the last with the end', async () => {
    const at = await begun(stages);
    const seen: unknown[] = [];
    const startMs = at.cluster.now().getTime();
    const watch = async () => {
      for await (const stage of at.handle.watchProgress())
        seen.push([stage, Math.round((at.cluster.now().getTime() - startMs) / 1_000)]);
    };
    await at.cluster.run(watch());
    expect(seen).toEqual([
      ['one', 2],
      ['two', 5],
      ['three', 8],
    ]);
  });

  it('that waits in vain gets an error at the end', async () => {
    const at = await begun(stages);
    const never = at.cluster.run(at.handle.waitForProgress((stage) => stage === 'four'));
    await expect(never).rejects.toThrow(ProgressNotReachedError);
    expect(await at.cluster.run(at.handle.waitForProgress())).toBe('three');
  });

  it('gets the last value of a failed workflow, and else its failure', async () => {
    const at = await begun(async (flow) => {
      await flow.sleep('nap', '1h');
      flow.setProgress('declined');
      throw new FailureError('no funds');
    });
    const paid = at.cluster.run(at.handle.waitForProgress((stage) => stage === 'paid'));
    await expect(paid).rejects.toThrow(WorkflowFailedError);
    expect(await at.cluster.run(at.handle.waitForProgress())).toBe('declined');
  });

  it('is told of a missing workflow, a missing schema, and a value that does not fit', async () => {
    const at = await begun(order('reserved'));
    const { client } = at.cluster;
    const missing = client.workflow(publishing(stages), 'other').waitForProgress();
    await expect(at.cluster.run(missing)).rejects.toThrow(WorkflowNotFoundError);
    const bare = createWorkflow({ name: 'w', run: () => Promise.resolve() });
    await expect(client.workflow(bare, 'g').progress()).rejects.toThrow(UsageError);
    const other = client.workflow(publishing(stages, 'w', z.number()), 'g').progress();
    await expect(at.cluster.run(other)).rejects.toThrow('does not fit its schema');
  });

  it("gets the schema's output", async () => {
    const at = await world();
    const workflow = createWorkflow({
      name: 'w',
      progress: z.object({ eta: z.iso.date().transform((text) => new Date(text)) }),
      async run(flow) {
        expectTypeOf(flow.setProgress).parameter(0).toEqualTypeOf<{ eta: string }>();
        flow.setProgress({ eta: '2030-01-02' });
        await flow.sleep('nap', '1h');
      },
    });
    const handle = await at.cluster.run(at.deploy(workflow).start(workflow, undefined));
    const { eta } = await at.cluster.run(handle.waitForProgress());
    expect(eta.getUTCFullYear()).toBe(2030);
  });
});

describe('status()', () => {
  it('lists the failing step, the wait and the sleep, and then the rollback', async () => {
    const at = await world();
    for (const path of ['/pay', '/undo-pay']) at.answers.set(path, status(503, 'down'));
    const startMs = at.cluster.now().getTime();
    const pay = { ...undoable('pay'), retry: { initialInterval: '1h' } } as const;
    const { handle } = await begun(
      (flow) => Promise.all([flow.call('pay', pay), flow.waitFor('go'), flow.sleep('nap', '1d')]),
      at,
    );
    const { activity, pending = [], cancelled } = await at.cluster.run(handle.status());
    expect([activity, cancelled]).toEqual(['running', undefined]);
    expect(pending).toEqual([
      {
        kind: 'step',
        name: 'pay',
        attempts: 1,
        error: 'answered 503: down',
        until: expect.any(Date) as Date,
      },
      { kind: 'signal', name: 'go' },
      { kind: 'sleep', name: 'nap', until: expect.any(Date) as Date },
    ]);
    expect(Math.round((pending[2]!.until!.getTime() - startMs) / 60_000)).toBe(24 * 60);
    await at.cluster.run(handle.cancel());
    await at.cluster.skip('1s');
    expect(await at.cluster.run(handle.status())).toMatchObject({
      activity: 'rolling_back',
      cancelled: true,
      pending: [{ kind: 'compensation', name: 'pay', attempts: 1 }],
    });
    at.answers.clear();
    await at.cluster.ended('g');
    const ended = await at.cluster.run(handle.status());
    expect([ended.status, ended.cancelled, ended.activity]).toEqual(['failed', true, undefined]);
  });

  it('names a child, a parent, a key and a worker that is down', async () => {
    const at = await world();
    const child = publishing((flow, ms) => flow.sleep('nap', ms), 'child');
    const parent = publishing(async (flow) => {
      await flow.executeChild('quick', child, 1);
      await flow.executeChild('slow', child, 3_600_000);
    });
    const worker = at.deploy(parent, child);
    for (const gid of 'gh')
      await at.cluster.run(worker.start(parent, 1, { gid, concurrencyKey: 'k' }));
    await at.cluster.skip('1m');
    const statusOf = (gid: string) =>
      at.cluster.run(at.cluster.client.workflow(gid.includes('~') ? child : parent, gid).status());
    for (const [gid, activity, work] of [
      ['g', 'waiting', { kind: 'child', name: 'slow', gid: 'g~slow' }],
      ['g~quick', 'waiting', { kind: 'parent', name: 'quick', gid: 'g' }],
      ['g~slow', 'sleeping', { kind: 'sleep', name: 'nap' }],
      ['h', 'queued', { kind: 'concurrency_key', name: 'k' }],
    ] as const)
      expect(await statusOf(gid)).toMatchObject({ activity, pending: [work] });
    at.crash();
    await at.cluster.skip('2h');
    const [first] = (await statusOf('g~slow')).pending ?? [];
    expect(first).toMatchObject({
      kind: 'worker',
      name: 'child',
      error: expect.any(String) as string,
    });
    expect(first?.attempts).toBeGreaterThan(1);
  });

  it('does not call a refusal or a force stop a cancellation', async () => {
    const at = await world();
    at.answers.set('/pay', status(409, 'cancelled'));
    at.answers.set('/undo-pay', status(503));
    const { handle, operator } = await begun((flow) => flow.call('pay', undoable('pay')), at);
    expect(await at.cluster.run(handle.status())).not.toHaveProperty('cancelled');
    await operator.repair('g', 'force-stop');
    expect(await at.cluster.run(handle.status())).not.toHaveProperty('cancelled');
  });
});

it('has no progress without the option, and refuses to wait for any', async () => {
  const at = await world();
  const workflow = createWorkflow({
    name: 'w',
    input: typed<number>(),
    run: () => Promise.resolve(),
  });
  const handle = await at.cluster.run(at.deploy(workflow).start(workflow, 1, { gid: 'g' }));
  await expect(at.cluster.run(handle.progress())).resolves.toBeUndefined();
  await expect(handle.waitForProgress()).rejects.toThrow(UsageError);
});
