import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import {
  createWorkflow,
  FailureError,
  RefusedError,
  typed,
  WorkflowNotFoundError,
} from '../../../../src/client/index.ts';
import { operatorOf } from './operator.ts';
import { S, status, undoable, world } from './world.ts';

const definition = {
  name: 'order',
  signals: { approval: z.object({ approved: z.boolean() }) },
};

function orderWith(more: { timeout?: '1d' } = {}) {
  return createWorkflow({
    ...definition,
    ...more,
    async run(flow) {
      await flow.call('reserve', undoable('reserve'));
      const approval = await flow.waitFor('approval', { timeout: '3d' });
      if (!approval?.approved) throw new FailureError(approval ? 'declined' : 'no answer');
      await flow.call('charge', undoable('charge'));
      return 'paid';
    },
  });
}

const YES = { approved: true };

async function started(order = orderWith(), slow?: string) {
  const at = await world();
  if (slow !== undefined) at.answers.set(slow, () => at.cluster.sleep('5s').then(status(200)));
  const local = await at.cluster.run(at.deploy(order).start(order, undefined, { gid: 'g' }));
  return { ...at, order, local, handle: at.cluster.client.workflow(order, 'g') };
}

describe('a signal', () => {
  it('DW1: wakes a workflow that was not called while it waited, after a deploy and a failover', async () => {
    const { cluster, handle, calls, callbacks, deploy, order } = await started();
    await cluster.skip('2d');
    expect(await cluster.run(handle.status())).toEqual({
      status: 'running',
      activity: 'waiting',
      pending: [{ kind: 'signal', name: 'approval', until: expect.any(Date) as Date }],
      waitingFor: 'the signal approval',
    });
    deploy(order);
    await cluster.crashLeader();
    expect(callbacks()).toBe(0);
    await cluster.run(handle.signal('approval', YES));
    expect(await cluster.run(handle.result(), { within: '1s' })).toBe('paid');
    expect([calls(), callbacks()]).toEqual([['action reserve', 'action charge'], 1]);
  });

  it.each(['early', 'to the worker'])('needs no callback if it comes %s', async (when) => {
    const { cluster, handle, local, callbacks } = await started(orderWith(), '/reserve');
    await cluster.skip(when === 'early' ? '1s' : '1h');
    await cluster.run((when === 'early' ? handle : local).signal('approval', YES));
    expect(await cluster.run(local.result(), { within: '10s' })).toBe('paid');
    expect(callbacks()).toBe(0);
  });

  it('SG1: can be repeated, even after the end, but not contradicted', async () => {
    const { cluster, handle } = await started();
    await cluster.run(
      Promise.all([handle.signal('approval', YES), handle.signal('approval', YES)]),
    );
    await cluster.run(handle.result());
    await cluster.run(handle.signal('approval', YES));
    await expect(cluster.run(handle.signal('approval', { approved: false }))).rejects.toThrow(
      'sent before with other data',
    );
  });

  it('SG2: is refused after the timeout, even if the program has not woken yet', async () => {
    const { cluster, handle, crash, deploy, order, failure, calls } = await started();
    await cluster.skip('1h');
    crash();
    await cluster.skip('3d');
    await expect(cluster.run(handle.signal('approval', YES))).rejects.toThrow('has timed out');
    deploy(order);
    expect(await failure(handle)).toMatchObject({ kind: 'failed', reason: 'no answer' });
    expect(calls()).toEqual(['action reserve', 'compensate reserve']);
  });

  it('TM1: that came in time counts, even if the program is down until after the timeout', async () => {
    const { cluster, handle, crash, deploy, order } = await started();
    await cluster.skip('71h');
    crash();
    await cluster.run(handle.signal('approval', YES));
    await cluster.skip('5h');
    deploy(order);
    expect(await cluster.run(handle.result())).toBe('paid');
  });

  it("with an operator's invalid data is rejected and reported, and can be sent again", async () => {
    const { cluster, handle } = await started();
    await expect(handle.signal('approval', 'yes' as never)).rejects.toThrow(
      'signal approval is invalid',
    );
    for (const count of [1, 2]) {
      await operatorOf({ cluster }).signal('approval', 'yes');
      await cluster.skip('1h');
      expect((await cluster.run(handle.status())).untakenSignals).toEqual([
        { name: 'approval', count, rejected: count },
      ]);
    }
    await cluster.run(handle.signal('approval', YES));
    expect(await cluster.run(handle.result())).toBe('paid');
  });

  it('reaches only a workflow of its definition, and only one that exists', async () => {
    const { cluster, order } = await started();
    const other = cluster.client.workflow({ ...order, name: 'refund' }, 'g');
    await expect(cluster.run(other.signal('approval', YES))).rejects.toThrow(
      'is order, and not refund',
    );
    await expect(cluster.run(other.cancel())).rejects.toThrow('belongs to the workflow order');
    await expect(
      cluster.run(cluster.client.workflow(order, 'h').signal('approval', YES)),
    ).rejects.toThrow(WorkflowNotFoundError);
  });

  it('with a key is one of several, and may race with a reminder', async () => {
    const { cluster, deploy, calls } = await world();
    const workflow = createWorkflow({
      ...definition,
      async run(flow) {
        const both = Promise.all(['cfo', 'ceo'].map((key) => flow.waitFor('approval', { key })));
        for (let day = 1; !(await Promise.race([both, flow.sleep(`day-${day}`, '1d')])); day++)
          await flow.call(`remind-${day}`, undoable('remind'));
        return both;
      },
    });
    const handle = await cluster.run(deploy(workflow).start(workflow, undefined));
    await cluster.run(handle.signal('approval', { approved: false }, { key: 'ceo' }));
    await cluster.skip('60h');
    await cluster.run(handle.signal('approval', YES, { key: 'cfo' }));
    expect(await cluster.run(handle.result())).toEqual([YES, { approved: false }]);
    expect(calls()).toEqual(['action remind-1', 'action remind-2']);
  });
});

describe('a race that is decided while the program is down', () => {
  it.each([
    ['1h', ['veto', 'approval'], 'veto'],
    ['1h', ['approval', 'veto'], 'approval'],
    ['2d', ['approval'], 'deadline'],
  ] as const)('is won by what came first: after %s, %j', async (delay, signals, winner) => {
    const { cluster, deploy, crash } = await world();
    const workflow = createWorkflow({
      name: 'w',
      signals: { approval: typed<string>(), veto: typed<string>() },
      async run(flow) {
        const deadline = flow.sleep('deadline', '1d').then(() => 'deadline');
        const first = await Promise.race([
          flow.waitFor('approval'),
          flow.waitFor('veto'),
          deadline,
        ]);
        await flow.sleep('replay', '1h');
        return first;
      },
    });
    await cluster.run(deploy(workflow).start(workflow, undefined, { gid: 'g' }));
    const handle = cluster.client.workflow(workflow, 'g');
    crash();
    await cluster.skip(delay);
    for (const name of signals) await cluster.run(handle.signal(name, name));
    await cluster.skip('1d');
    deploy(workflow);
    expect(await cluster.run(handle.result())).toBe(winner);
  });
});

describe('a rollback', () => {
  it('does not wait for the backoff of a step, if its compensation is code', async () => {
    const { cluster, deploy } = await world();
    const workflow = createWorkflow({
      name: 'w',
      run: (flow) =>
        flow.step('book', () => Promise.reject(new Error('down')), {
          compensate: () => undefined,
          retry: { initialInterval: '1d' },
        }),
    });
    const handle = await cluster.run(deploy(workflow).start(workflow, undefined));
    await cluster.skip('1m');
    await cluster.run(handle.cancel());
    await cluster.skip('1s');
    expect(await cluster.run(handle.status())).toMatchObject({ status: 'failed' });
  });

  it('backs off while the program with its compensation is down', async () => {
    const { cluster, deploy, crash, callbacks } = await world();
    const workflow = createWorkflow({
      name: 'w',
      async run(flow) {
        await flow.step('book', () => 1, { compensate: () => undefined });
        await flow.sleep('nap', '1d');
      },
    });
    const handle = await cluster.run(deploy(workflow).start(workflow, undefined));
    await cluster.skip('1m');
    crash();
    await cluster.run(handle.cancel());
    await cluster.skip('5s');
    expect(callbacks()).toBe(1);
  });

  it('sends a compensation the payload of its step, unless it has its own', async () => {
    const { cluster, deploy, failure } = await world();
    const workflow = createWorkflow({
      name: 'w',
      async run(flow) {
        await flow.call('a', undoable('a', { cents: 5 }));
        await flow.call('b', { url: S, payload: 1, compensate: { url: S, payload: { id: 7 } } });
        throw new FailureError('no');
      },
    });
    await failure(await cluster.run(deploy(workflow).start(workflow, undefined)));
    const undone = cluster.calls.filter(({ op }) => op === 'compensate');
    expect(undone.map(({ body }) => body)).toEqual(['{"id":7}', '{"cents":5}']);
  });

  it('follows the timeout while the program is down', async () => {
    const { cluster, handle, crash, failure, calls } = await started(orderWith({ timeout: '1d' }));
    await cluster.skip('23h');
    crash();
    expect(calls()).toEqual(['action reserve']);
    await cluster.skip('61m');
    expect(calls()).toEqual(['action reserve', 'compensate reserve']);
    expect(await failure(handle)).toMatchObject({ kind: 'timeout' });
  });

  it('EX2, DW2, CP2: waits for the running step, compensates it, and starts no other', async () => {
    const { cluster, handle, failure, calls } = await started(orderWith(), '/reserve');
    await cluster.run(handle.signal('approval', YES));
    await cluster.run(handle.cancel('changed my mind'));
    await cluster.run(handle.cancel('twice'));
    expect(await failure(handle)).toMatchObject({ kind: 'cancelled', reason: 'changed my mind' });
    expect(calls()).toEqual(['action reserve', 'compensate reserve']);
    expect(cluster.calls[1]!.atMs - cluster.calls[0]!.atMs).toBeGreaterThanOrEqual(5_000);
  });

  it('DW3: compensates a step whose program died during it', async () => {
    const { cluster, handle, crash, failure, calls } = await started(orderWith(), '/reserve');
    await cluster.skip('1s');
    crash();
    await cluster.run(handle.cancel());
    expect(await failure(handle)).toMatchObject({ kind: 'cancelled' });
    expect(calls()).toEqual(['action reserve', 'compensate reserve']);
  });

  it('DW5: does not end before its compensation has succeeded', async () => {
    const { cluster, handle, answers, failure } = await started();
    answers.set('/undo-reserve', status(409));
    await cluster.run(handle.signal('approval', { approved: false }));
    await cluster.skip('1h');
    expect(await cluster.run(handle.status())).toMatchObject({
      status: 'aborting',
      error: expect.stringMatching(/^compensate of branch reserve/) as string,
    });
    answers.clear();
    expect(await failure(handle)).toMatchObject({ kind: 'failed', reason: 'declined' });
  });

  it('cannot be asked for after the success', async () => {
    const { cluster, handle } = await started();
    await cluster.run(handle.signal('approval', YES).then(() => handle.result()));
    await expect(cluster.run(handle.cancel())).rejects.toBeInstanceOf(RefusedError);
    await expect(cluster.run(handle.cancel())).rejects.toMatchObject({ outcome: 'unknown' });
  });
});

it('a forged callback does not take the lease of another application’s workflow', async () => {
  const { cluster, handle } = await started();
  await cluster.skip('1m');
  const stranger = cluster.newClient().worker({ callback: 'http://other/', workflows: [] });
  const forged = '/?gid=g&trans_type=workflow&branch_id=00&op=assent.verify';
  expect((await cluster.run(stranger.serveCallback(forged))).body).toContain(
    'not a workflow named',
  );
  await cluster.run(handle.signal('approval', YES));
  expect(await cluster.run(handle.result(), { within: '1s' })).toBe('paid');
});

it.each([
  [[], 'another callback URL', ['action reserve']],
  [['http://program/assent?key=new'], '', ['action reserve', 'action charge']],
])('resumes a namesake only with its URL: %j', async (formerCallbacks, said, expected) => {
  const { cluster, handle, order, crash, calls } = await started();
  await cluster.skip('1m');
  crash();
  await cluster.run(handle.signal('approval', YES));
  const options = { callback: 'http://other/', formerCallbacks, workflows: [order] };
  const other = cluster.newClient().worker(options);
  const callback = '/?gid=g&trans_type=workflow&branch_id=00&op=order';
  expect((await cluster.run(other.serveCallback(callback))).body).toContain(said);
  await cluster.skip('1m');
  expect(calls()).toEqual(expected);
});
