// Transactions and signals that a handler or step starts again when it is repeated.

import Database from 'libsql';
import { describe, expect, it } from 'vitest';
import {
  Branch,
  barrierSchema,
  createWorkflow,
  type DtmError,
  FailureError,
  repeatable,
  sqliteBarrier,
  typed,
} from '../../../src/client/index.ts';
import type { XaResource } from '../../../src/client/xa/resource.ts';
import { gate, lossOnce, QUERY, started, TCC } from './lib/repeated-calls.ts';
import { begun, S, workflowOf } from './typed-workflows/world.ts';

it('a retried step pays once, and so does its compensation', async () => {
  const { at, pay, paid } = await started();
  const [inStep, inUndo] = [lossOnce(), lossOnce()];
  const compensate = () => pay('refund', { gid: 'refund' }).then(inUndo);
  const handle = await begun(at, async (flow) => {
    await flow.step('pay', () => pay('ann', { gid: 'pay' }).then(inStep), { compensate });
    throw new FailureError('sold out');
  });
  expect(await at.failure(handle)).toMatchObject({ reason: 'sold out' });
  expect(await paid()).toEqual(['ann', 'refund']);
});

it('a consumer that a call has started makes all its payments', async () => {
  const { pay, paid, deliver } = await started();
  const job = gate();
  const consumer = () => Promise.resolve(void job.opened.then(() => pay('job')));
  await deliver(consumer);
  await deliver(consumer);
  job.open();
  expect(await paid()).toEqual(['job', 'job']);
});

it('a retry after the retention does not pay again', async () => {
  const { cluster, client, pay, paid, deliver } = await started();
  const message = async () => {
    const msg = client.msg({ gid: 'msg' }).add({ action: `${S}/bob` });
    await msg.prepare('');
    await msg.submit();
  };
  const tcc = () => client.tcc((one) => one.callBranch(TCC), { gid: 'tcc' });
  const handlers = [() => pay('ann', { gid: 'saga' }), message, tcc];
  const deliverAll = () =>
    Promise.all(handlers.map((one, at) => deliver(one, QUERY.replace('01', `0${at}`))));
  await deliverAll();
  await cluster.skip('3d');
  for (const body of await deliverAll()) expect(body).toContain('has succeeded');
  expect(await paid()).toEqual(['ann', 'bob', 'confirm', 'try']);
});

it('a gid is new after the retention outside a handler, or with a short gidRetention', async () => {
  const { cluster, pay, paid, deliver } = await started();
  for (let round = 0; round < 2; round += 1) {
    await cluster.run(pay('ann', { gid: 'outside' }));
    await deliver(() => pay('bob', { gid: 'short', gidRetention: '1h' }));
    await cluster.skip('3d');
  }
  expect(await paid()).toEqual(['ann', 'ann', 'bob', 'bob']);
});

it("the replays of a workflow's function pay once", async () => {
  const { at, cluster, pay, paid } = await started();
  let replays = 0;
  const handle = await begun(at, async (flow) => {
    replays += 1;
    void pay('ann', { gid: 'pay' });
    await flow.sleep('nap', '1h');
  });
  await cluster.run(handle.result());
  expect(replays).toBeGreaterThan(1);
  expect(await paid()).toEqual(['ann']);
});

it("a dtm workflow's function, step and rollback pay once each", async () => {
  const { cluster, client, pay, paid } = await started();
  const [inStep, inUndo] = [lossOnce(), lossOnce()];
  const engine = client.workflows({ callback: 'http://program/resume' });
  engine.register('w', async (run) => {
    await pay('ann', { gid: 'function' });
    const branch = run.newBranch().onRollback(() => pay('refund', { gid: 'refund' }).then(inUndo));
    await branch.do(async () => {
      await pay('ann', { gid: 'step' }).then(inStep);
      return 'paid';
    });
    throw new FailureError('sold out');
  });
  for (const message of ['lost', 'lost', 'sold out'])
    await expect(cluster.run(engine.execute('w', 'g'))).rejects.toThrow(message);
  expect(await paid()).toEqual(['ann', 'ann', 'refund']);
});

it('each SQLite barrier of a handler pays once, although a repeat skips the first', async () => {
  const { pay, paid, deliver } = await started();
  const database = new Database(':memory:');
  for (const statement of barrierSchema('sqlite')) database.exec(statement);
  const [barrier, loss] = [sqliteBarrier(database), lossOnce()];
  const handler = (branch: Branch) => {
    barrier.call(branch, () => void pay('ann', { gid: 'first' }));
    const second = barrier.call(branch, () => {
      void pay('ann', { gid: 'second' });
      loss();
    });
    return Promise.resolve(second);
  };
  expect(await deliver(handler)).toContain('lost');
  expect(await deliver(handler)).toContain('done');
  expect(await paid()).toEqual(['ann', 'ann']);
});

it('a repeated XA action pays once', async () => {
  const { cluster, client, pay, paid } = await started();
  const resource: XaResource<undefined> = {
    prepare: (_, business) => business(undefined),
    finish: () => Promise.resolve(),
  };
  const ids = { gid: 'g', transactionType: 'xa', branchId: '01', op: 'action', phase2Url: S };
  for (let count = 0; count < 2; count += 1) {
    const attempt = client.xaLocal(new Branch(ids), resource, () =>
      pay('ann', { gid: 'pay' }).then(lossOnce()),
    );
    await expect(cluster.run(attempt)).rejects.toThrow('lost');
  }
  expect(await paid()).toEqual(['ann']);
});

it('a repeated handler starts a workflow once, and each of its signals arrives once', async () => {
  const { cluster, client, deploy, deliver } = await started();
  const cart = createWorkflow({
    name: 'cart',
    signals: { add: repeatable(typed<string>()) },
    async run(flow) {
      let count = 0;
      while ((await flow.waitFor('add')) !== 'end') count += 1;
      return count;
    },
  });
  const worker = deploy(cart);
  const callback = 'http://program/assent';
  const handler = async () => {
    const { gid } = await worker.start(cart, undefined, { gid: 'local' });
    const remote = await client.startWorkflow(cart, undefined, { gid: 'remote', callback });
    await worker.handle(cart, gid).signal('add', 'lamp', { id: 'a' });
    await client.signalWithStart(cart, undefined, 'add', 'lamp', { gid, callback, id: 'b' });
    return [gid, remote.gid];
  };
  const first = await deliver(handler);
  expect(await deliver(handler)).toBe(first);
  const handle = worker.handle(cart, (JSON.parse(first) as string[])[0]!);
  await cluster.run(handle.signal('add', 'end'));
  expect(await cluster.run(handle.result())).toBe(2);
});

it("a trigger's own id holds across calls, and cannot be empty", async () => {
  const { cluster, client, deliver } = await started();
  const saga = client.saga().add({ action: `${S}/ann`, compensate: '' });
  const schedule = await cluster.run(
    saga.schedule({ id: 's', every: '1h', overlap: 'skip', paused: true }),
  );
  const gid = await cluster.run(schedule.trigger({ id: 'a' }));
  expect(await deliver(() => schedule.trigger({ id: 'a' }))).toContain(gid);
  const other = await deliver(() => schedule.trigger({ id: 'b' }));
  expect(other).toContain('s@trigger-');
  expect(other).not.toContain(gid);
  await expect(schedule.trigger({ id: '' })).rejects.toThrow(
    'id must be text of 1 to 64 characters',
  );
  const declaration = { id: 's', every: '1h' };
  await expect(schedule.trigger(declaration)).rejects.toThrow('every');
  for (const options of ['a', { gid: 'a' }, { id: undefined }, { id: 'a'.repeat(65) }])
    await expect(schedule.trigger(options as never)).rejects.toMatchObject({ code: 'USAGE' });
});

describe('a trigger', () => {
  async function withSchedules() {
    const world = await started();
    const saga = world.client.saga().add({ action: `${S}/ann`, compensate: '' });
    const declare = (id: string) =>
      world.cluster.run(saga.schedule({ id, every: '1h', overlap: 'skip', paused: true }));
    return { ...world, schedule: await declare('s') };
  }

  it('that is cancelled is not sent, but an earlier attempt may have sent it', async () => {
    const { cluster, deliver, schedule } = await withSchedules();
    const trigger = () => schedule.trigger({ id: 'a', signal: AbortSignal.abort() });
    const outcomeOf = () => trigger().catch((error: unknown) => (error as DtmError).outcome);
    expect(await cluster.run(outcomeOf())).toBe('none');
    expect(await deliver(outcomeOf)).toContain('unknown');
    expect(await cluster.run(schedule.trigger())).toContain('-t1');
  });

  it('does not take a null id for none, which would start a run at each retry', async () => {
    const { cluster, schedule } = await withSchedules();
    const sent = cluster.run(schedule.trigger({ id: null as never }));
    await expect(sent).rejects.toThrow('id must be text of 1 to 64 characters');
  });
});

it("a URL that hides the call's gid cannot derive one", async () => {
  const { pay, paid, deliver } = await started();
  expect(
    await deliver((branch) => pay('ann', { gid: branch.deriveGid('pay') }), `gid=own&${QUERY}`),
  ).toContain('gid twice');
  expect(await paid()).toEqual([]);
});

it('a service of the test kit is not part of the step that calls it', async () => {
  const { at, cluster, client, answers } = await started();
  const gids = new Set<string>();
  answers.set('/plain', async () => {
    const saga = client.saga().add({ action: `${S}/ann`, compensate: '' });
    await saga.submit();
    return Response.json(gids.add(saga.gid).size);
  });
  const loss = lossOnce();
  const workflow = workflowOf((flow) =>
    flow.step(
      's',
      async () => {
        const saga = client.saga({ gid: `own-${gids.size}`, waitResult: true });
        await saga.add({ action: `${S}/plain`, compensate: '' }).submit();
        loss();
      },
      { compensate: false },
    ),
  );
  await cluster.run((await cluster.run(at.deploy(workflow).start(workflow, undefined))).result());
  expect(gids.size).toBe(2);
});
