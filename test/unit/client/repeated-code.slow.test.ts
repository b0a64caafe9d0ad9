// Transactions and signals that a handler or step starts without choosing an id.

import Database from 'libsql';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { HttpCoordinator } from '../../../src/client/coordinator/http-coordinator.ts';
import {
  Branch,
  barrierSchema,
  type DtmError,
  defineWorkflow,
  FailureError,
  InvalidRequestError,
  OngoingError,
  repeatable,
  sqliteBarrier,
  typed,
} from '../../../src/client/index.ts';
import type { XaResource } from '../../../src/client/xa/resource.ts';
import { notFinalized } from '../../../src/engine/operations/coordinator.ts';
import { VERSION_GATES } from '../../../src/engine/operations/version-gates.ts';
import { gate, lossOnce, QUERY, started, TCC } from './lib/repeated-calls.ts';
import { begun, S, workflowOf } from './typed-workflows/world.ts';

it('a retried step pays once, and so does its compensation', async () => {
  const { at, pay, paid } = await started();
  const [inStep, inUndo] = [lossOnce(), lossOnce()];
  const compensate = () => pay('refund').then(inUndo);
  const handle = await begun(at, async (flow) => {
    await flow.step('pay', () => pay('ann').then(inStep), { compensate });
    throw new FailureError('sold out');
  });
  expect(await at.failure(handle)).toMatchObject({ reason: 'sold out' });
  expect(await paid()).toEqual(['ann', 'refund']);
});

it('equal payments of a loop, of other steps and of the next run are all made', async () => {
  const { cluster, deploy, pay, paid } = await started();
  const workflow = defineWorkflow({
    name: 'w',
    input: typed<number>(),
    async run(flow, month) {
      await flow.step('twice', () => Promise.all([pay('ann'), pay('ann')]).then(() => undefined));
      await flow.step('again', () => pay('ann'));
      if (month === 1) await flow.continueAsNew(2);
    },
  });
  await cluster.run((await cluster.run(deploy(workflow).start(workflow, 1))).result());
  expect(await paid()).toHaveLength(6);
});

it('DI1: a retry whose concurrent payments change their order makes each once', async () => {
  const { pay, paid, deliver } = await started();
  const all = (names: string[]) => () => Promise.allSettled(names.map((to) => pay(to)));
  await deliver(all(['ann', 'bob', 'cy']));
  expect(await deliver(all(['dee', 'cy', 'bob', 'ann']))).not.toContain('rejected');
  expect(await paid()).toEqual(['ann', 'bob', 'cy', 'dee']);
});

it('DI1: sagas that are created in one order can be sent in another in each attempt', async () => {
  const { client, paid, deliver } = await started();
  const names = ['ann', 'bob', 'cy', 'dee'];
  const sentIn = (order: number[]) => () => {
    const sagas = names.map((to) => client.saga().add({ action: `${S}/${to}`, compensate: '' }));
    return Promise.all(order.map((at) => sagas[at]!.submit())).then(() => 'all paid');
  };
  await deliver(sentIn([2, 0]));
  for (const order of [
    [0, 1, 2, 3],
    [3, 2, 1, 0],
    [1, 3, 0, 2],
  ])
    expect(await deliver(sentIn(order))).toContain('all paid');
  expect(await paid()).toEqual(names);
});

it('DI1: a retry whose first payment has changed sends no other', async () => {
  const { pay, paid, deliver } = await started();
  const all = (names: string[]) => () => Promise.allSettled(names.map((to) => pay(to)));
  await deliver(all(['ann']));
  expect((await deliver(all(['ann-at-noon', 'bob']))).match(/rejected/g)).toHaveLength(2);
  expect(await paid()).toEqual(['ann']);
});

describe.each(['saga', 'msg'] as const)('DI1: a %s that is created before it is sent', (kind) => {
  const orders = [
    ['ann', 'bob'],
    ['bob', 'ann'],
  ];
  const reads = [[], ['ann'], ['bob'], ['ann', 'bob']];

  it.each(reads.map((one) => [one]))(
    'pays once in any order, if the gids of %j are read',
    async (read) => {
      const { client, paid, deliver } = await started();
      let calls = 0;
      const expected: string[] = [];
      for (const [created, sent] of orders.flatMap((one) => orders.map((other) => [one, other]))) {
        calls += 1;
        const query = QUERY.replace('01', `0${calls}`);
        const attempt = (creation: string[], submission: string[]) =>
          deliver(async () => {
            const all = new Map(
              creation.map((to) => {
                const action = `${S}/${calls}${to}`;
                const one =
                  kind === 'saga'
                    ? client.saga().add({ action, compensate: '' })
                    : client.msg().add({ action });
                return [to, { one, gid: read.includes(to) ? one.gid : undefined }];
              }),
            );
            for (const to of submission) {
              const { one, gid } = all.get(to)!;
              await one.submit();
              expect(one.gid).toBe(gid ?? one.gid);
            }
          }, query);
        await attempt(['ann', 'bob'], ['bob']);
        await attempt(created!, sent!);
        expect(await attempt(['ann', 'bob'], ['bob', 'ann'])).toContain('SUCCESS');
        expected.push(`${calls}ann`, `${calls}bob`);
      }
      expect(await paid()).toEqual(expected);
    },
  );
});

it('the claim of a gid that was read does not pass for its transaction', async () => {
  const { cluster, client, paid, deliver } = await started();
  const handler = (name: string) => () => {
    const saga = client.saga({ name });
    return saga.add({ action: `${S}/ann`, compensate: '', payload: saga.gid }).submit();
  };
  await deliver(handler('x'.repeat(1_000)));
  await cluster.skip('3d');
  expect(await deliver(handler('valid'))).toContain('was not sent');
  expect(await paid()).toEqual([]);
});

it('the gids of 0.29 stay the same', async () => {
  const { client, deliver } = await started();
  const body = await deliver(async () => {
    const saga = client.saga().add({ action: `${S}/ann`, compensate: '' });
    await saga.submit();
    return [saga.gid, await client.tcc((tcc) => Promise.resolve(tcc.gid))];
  });
  expect(JSON.parse(body)).toEqual(['Z2Fyt2NBRMKWx65izKSNJh', 'Mi2rZ6NDdtF8dtmTvmrB7r']);
});

it('DI2: what a failed call leaves running starts nothing, for a minute', async () => {
  const { pay, paid, deliver } = await started();
  const [lookup, job] = [gate(), gate()];
  const left: Promise<void>[] = [];
  await deliver(async () => {
    left.push(
      lookup.opened.then(() => pay('ann')),
      job.opened.then(() => pay('job')),
    );
    await Promise.all([...left, Promise.reject(new Error('lost'))]);
  });
  lookup.open();
  await expect(left[0]).rejects.toThrow('has failed');
  await deliver(() => pay('ann'));
  const now = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 60_000);
  onTestFinished(() => now.mockRestore());
  job.open();
  await job.opened;
  now.mockRestore();
  expect(await paid()).toEqual(['ann', 'job']);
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

it.each([
  ['without gids', false, () => ({})],
  ['with gids', true, (gid: string) => ({ gid })],
])('a retry after the retention does not pay again, %s', async (_, requireIds, idOf) => {
  const { cluster, client, pay, paid, deliver } = await started({ requireIds });
  const message = async () => {
    const msg = client.msg(idOf('msg')).add({ action: `${S}/bob` });
    await msg.prepare('');
    await msg.submit();
  };
  const tcc = () => client.tcc((one) => one.callBranch(TCC), idOf('tcc'));
  const handlers = [() => pay('ann', idOf('saga')), message, tcc];
  const deliverAll = () =>
    Promise.all(handlers.map((one, at) => deliver(one, QUERY.replace('01', `0${at}`))));
  await deliverAll();
  await cluster.skip('3d');
  for (const body of await deliverAll()) expect(body).toContain('has succeeded');
  expect(await paid()).toEqual(['ann', 'bob', 'confirm', 'try']);
});

it('a gid is new after the retention outside a handler, with a short gidRetention, or without requireIds', async () => {
  const { cluster, pay, paid, deliver } = await started({ requireIds: true });
  const step = { action: `${S}/cy`, compensate: '' };
  for (let round = 0; round < 2; round += 1) {
    await cluster.run(pay('ann', { gid: 'outside' }));
    await deliver(() => pay('bob', { gid: 'short', gidRetention: '1h' }));
    await deliver(() => cluster.client.saga({ gid: 'older' }).add(step).submit());
    await cluster.skip('3d');
  }
  expect(await paid()).toEqual(['ann', 'ann', 'bob', 'bob', 'cy', 'cy']);
});

it('the polls of a step find one transaction, with a warning', async () => {
  const { at, cluster, pay, paid } = await started();
  const warning = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warning.mockRestore());
  let polls = 0;
  const handle = await begun(at, (flow) =>
    flow.step('poll', async () => {
      await pay('ann');
      polls += 1;
      if (polls < 3) throw new OngoingError();
    }),
  );
  await cluster.run(handle.result());
  expect(await paid()).toEqual(['ann']);
  expect(warning).toHaveBeenCalledWith(expect.stringContaining('polls'), 'DtmWarning');
});

it("the replays of a workflow's function pay once", async () => {
  const { at, cluster, pay, paid } = await started();
  let replays = 0;
  const handle = await begun(at, async (flow) => {
    replays += 1;
    void pay('ann');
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
    await pay('ann');
    const branch = run.newBranch().onRollback(() => pay('refund').then(inUndo));
    await branch.do(async () => {
      await pay('ann').then(inStep);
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
    barrier.call(branch, () => void pay('ann'));
    const second = barrier.call(branch, () => {
      void pay('ann');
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
    const attempt = client.xaLocal(new Branch(ids), resource, () => pay('ann').then(lossOnce()));
    await expect(cluster.run(attempt)).rejects.toThrow('lost');
  }
  expect(await paid()).toEqual(['ann']);
});

it('a repeated handler starts a workflow once, and each of its signals arrives once', async () => {
  const { cluster, client, deploy, deliver } = await started();
  const cart = defineWorkflow({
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
    const { gid } = await worker.start(cart, undefined);
    const remote = await client.startWorkflow(cart, undefined, { callback });
    await worker.handle(cart, gid).signal('add', 'lamp');
    await client.signalWithStart(cart, undefined, 'add', 'lamp', { gid, callback });
    return [gid, remote.gid];
  };
  const first = await deliver(handler);
  expect(await deliver(handler)).toBe(first);
  const handle = worker.handle(cart, (JSON.parse(first) as string[])[0]!);
  await cluster.run(handle.signal('add', 'end'));
  expect(await cluster.run(handle.result())).toBe(2);
});

it('a repeated handler triggers a schedule once', async () => {
  const { cluster, client, deliver } = await started();
  const saga = client.saga().add({ action: `${S}/ann`, compensate: '' });
  const schedule = await cluster.run(saga.schedule({ id: 's', every: '1h', paused: true }));
  const first = await deliver(() => schedule.trigger());
  expect(first).not.toContain('message');
  for (let count = 0; count < 20; count += 1) await cluster.run(schedule.trigger());
  expect(await deliver(() => schedule.trigger())).toBe(first);
});

it("a trigger's own id holds across calls, and cannot be empty", async () => {
  const { cluster, client, deliver } = await started();
  const saga = client.saga().add({ action: `${S}/ann`, compensate: '' });
  const schedule = await cluster.run(saga.schedule({ id: 's', every: '1h', paused: true }));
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
      world.cluster.run(saga.schedule({ id, every: '1h', paused: true }));
    return { ...world, schedule: await declare('s'), other: await declare('other') };
  }

  it("keeps its default id if the repeat skips another schedule's trigger", async () => {
    const { deliver, schedule, other } = await withSchedules();
    const first = await deliver(() => other.trigger().then(() => schedule.trigger()));
    expect(first).toContain('s@trigger-');
    expect(await deliver(() => schedule.trigger())).toBe(first);
  });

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

it('DI1: the repeat of a committed TCC does not pay its fallback', async () => {
  const { client, pay, paid, deliver } = await started();
  const handler = () => client.tcc((tcc) => tcc.callBranch(TCC)).catch(() => pay('fallback'));
  await deliver(handler);
  expect(await deliver(handler)).toContain('was not sent');
  expect(await paid()).toEqual(['confirm', 'try']);
});

it('DI1: no start follows one that was rejected, or whose content has expired', async () => {
  const { cluster, pay, paid, deliver } = await started();
  const invalid = { name: 'x'.repeat(1_000) };
  await deliver(() => Promise.allSettled([pay('ann', invalid), pay('bob')]));
  await deliver(() => Promise.allSettled([pay('bob'), pay('ann', invalid)]));
  await cluster.skip('3d');
  await deliver(() => Promise.allSettled([pay('ann'), pay('bob')]));
  expect(await paid()).toEqual(['bob']);
});

describe.each([
  `${VERSION_GATES.at(-1)?.feature}, and ${notFinalized(14)}`,
  `it has a name, labels, an outcome rule or options of steps, and ${notFinalized(9)}`,
  'Assent-Options has no field "gid_retention_ms_min"; there are name, labels',
])('if the cluster says: %s', (message) => {
  it.each([{}, { gid: 'own' }])('a start with %j goes without the retention', async (options) => {
    const { pay, paid, deliver } = await started({ requireIds: 'gid' in options });
    const submit = vi.spyOn(HttpCoordinator.prototype, 'submit');
    onTestFinished(() => submit.mockRestore());
    submit.mockRejectedValueOnce(new InvalidRequestError(message, 'none'));
    expect(await deliver(() => pay('ann', options))).toContain('SUCCESS');
    expect(submit.mock.lastCall?.[0].options.branchHeaders).toBeUndefined();
    expect(await paid()).toEqual(['ann']);
  });
});

it("a URL that hides the call's gid cannot derive one", async () => {
  const { pay, paid, deliver } = await started();
  expect(await deliver(() => pay('ann'), `gid=own&${QUERY}`)).toContain('gid twice');
  expect(await paid()).toEqual([]);
});

it('a service of the test kit is not part of the step that calls it', async () => {
  const { at, cluster, client, answers } = await started();
  const gids = new Set<string>();
  answers.set('/plain', () => Response.json(gids.add(client.saga().gid).size));
  const loss = lossOnce();
  const workflow = workflowOf((flow) =>
    flow.step('s', async () => {
      const saga = client.saga({ gid: `own-${gids.size}`, waitResult: true });
      await saga.add({ action: `${S}/plain`, compensate: '' }).submit();
      loss();
    }),
  );
  await cluster.run((await cluster.run(at.deploy(workflow).start(workflow, undefined))).result());
  expect(gids.size).toBe(2);
});

it('DI1: a start that was not sent keeps later ones from leaving its position empty', async () => {
  const { client, pay, paid, deliver } = await started();
  const submit = vi.spyOn(HttpCoordinator.prototype, 'submit');
  onTestFinished(() => submit.mockRestore());
  submit.mockRejectedValueOnce(new Error('no route'));
  const handler = async () => {
    const saga = client.saga().add({ action: `${S}/ann`, compensate: '' });
    const [ann, bob] = await Promise.allSettled([saga.submit(), pay('bob')]);
    if (ann.status === 'rejected') await saga.submit();
    if (bob.status === 'rejected') await pay('bob');
  };
  await deliver(handler);
  expect(await deliver(handler)).toContain('SUCCESS');
  expect(await paid()).toEqual(['ann', 'bob']);
});

it('DI1: starts that have failed or were not sent can be sent again in their order', async () => {
  const { client, pay, paid, deliver } = await started();
  const submit = vi.spyOn(HttpCoordinator.prototype, 'submit');
  onTestFinished(() => submit.mockRestore());
  const body = await deliver(async () => {
    const [ann, ...others] = ['ann', 'bob', 'cy'].map((to) =>
      client.saga().add({ action: `${S}/${to}`, compensate: '' }),
    );
    await ann!.submit();
    submit.mockRejectedValueOnce(new Error('no route'));
    await Promise.allSettled([...others, ann!].map((saga) => saga.submit()));
    for (const saga of others) await saga.submit();
    await pay('dee');
  });
  expect(body).toContain('SUCCESS');
  expect(await paid()).toEqual(['ann', 'bob', 'cy', 'dee']);
});

it.each([0, 1])('DI1: a gid that is read while start %i waits does not change', async (at) => {
  const { client, pay, paid, deliver } = await started();
  await deliver(() => Promise.all([pay('ann'), pay('bob')]));
  const gids: string[] = [];
  await deliver(async () => {
    const sagas = ['bob', 'ann'].map((to) =>
      client.saga().add({ action: `${S}/${to}`, compensate: '' }),
    );
    const sent = Promise.allSettled(sagas.map((saga) => saga.submit()));
    gids.push(sagas[at]!.gid);
    await sent;
    gids.push(sagas[at]!.gid);
  });
  expect(gids).toEqual([expect.any(String), gids[0]]);
  expect(await paid()).toEqual(['ann', 'bob']);
});

it('a call can poll a saga whose gid it has read for longer than the retention', async () => {
  const { cluster, client, answers, deliver } = await started();
  answers.set('/slow', () => new Response(null, { status: 425 }));
  const handler = () => {
    const saga = client.saga({ retryIntervalSeconds: 3_600, timeoutToFailSeconds: 500_000 });
    return saga.add({ action: `${S}/slow`, compensate: '', payload: saga.gid }).submit();
  };
  await deliver(handler);
  await cluster.skip('3d');
  expect(await deliver(handler)).toContain('SUCCESS');
});
