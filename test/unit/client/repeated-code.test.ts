// Transactions and signals that repeated code starts without choosing an id.

import Database from 'libsql';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { HttpCoordinator } from '../../../src/client/coordinator/http-coordinator.ts';
import { outsideAttempt } from '../../../src/client/core/default-ids.ts';
import {
  Branch,
  barrierSchema,
  defineWorkflow,
  FailureError,
  InvalidRequestError,
  mongoBarrier,
  OngoingError,
  repeatable,
  serveBranch,
  sqliteBarrier,
  typed,
} from '../../../src/client/index.ts';
import type { XaResource } from '../../../src/client/xa/resource.ts';
import { notFinalized } from '../../../src/engine/operations/coordinator.ts';
import { VERSION_GATES } from '../../../src/engine/operations/version-gates.ts';
import { MemoryMongo } from './lib/memory-mongo.ts';
import { begun, S, status, workflowOf, world } from './typed-workflows/world.ts';

const QUERY = 'gid=g&trans_type=saga&branch_id=01&op=action';
const TCC = { try: `${S}/try`, confirm: `${S}/confirm`, cancel: `${S}/cancel` };

async function started() {
  const at = await world();
  const { cluster } = at;
  const { client } = cluster;
  return {
    ...at,
    at,
    client,
    pay: (to: string, options = {}) =>
      client
        .saga(options)
        .add({ action: `${S}/${to}`, compensate: '' })
        .submit(),
    /** One delivery of the same call. Returns the body of the response. */
    deliver: async (handler: (branch: Branch) => Promise<unknown>, query = QUERY) =>
      (await cluster.run(serveBranch(query, handler))).body,
    paid: async () => {
      await cluster.skip('1m');
      const urls = cluster.calls.map(({ url }) => url).filter((url) => url.startsWith(S));
      return urls.map((url) => new URL(url).pathname.slice(1)).sort();
    },
  };
}

/** Throws at its first call. */
function lossOnce(): () => void {
  let count = 0;
  return () => {
    count += 1;
    if (count === 1) throw new Error('lost');
  };
}

function gate() {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { open, opened };
}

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
  const warning = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warning.mockRestore());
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
  expect(warning.mock.calls).toEqual([[expect.stringContaining('two equal'), 'DtmWarning']]);
});

it('DI1: a retry whose concurrent payments change their order makes each once', async () => {
  const { pay, paid, deliver } = await started();
  const all = (names: string[]) => () => Promise.allSettled(names.map((to) => pay(to)));
  await deliver(all(['ann', 'bob', 'cy']));
  expect(await deliver(all(['dee', 'cy', 'bob', 'ann']))).not.toContain('rejected');
  expect(await paid()).toEqual(['ann', 'bob', 'cy', 'dee']);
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

it('a retry after the retention does not pay again', async () => {
  const { cluster, client, pay, paid, deliver } = await started();
  const message = async () => {
    const msg = client.msg().add({ action: `${S}/bob` });
    await msg.prepare('');
    await msg.submit();
  };
  const handlers = [() => pay('ann'), message, () => client.tcc((tcc) => tcc.callBranch(TCC))];
  const deliverAll = () =>
    Promise.all(handlers.map((one, at) => deliver(one, QUERY.replace('01', `0${at}`))));
  await deliverAll();
  await cluster.skip('3d');
  for (const body of await deliverAll()) expect(body).toContain('has succeeded');
  expect(await paid()).toEqual(['ann', 'bob', 'confirm', 'try']);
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
  expect(warning.mock.calls).toEqual([[expect.stringContaining('poll'), 'DtmWarning']]);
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
  expect(await deliver(() => schedule.trigger())).toBe(first);
});

it('an aborted message starts anew, and its local function pays once', async () => {
  const { client, answers, pay, paid, deliver } = await started();
  answers.set('/check', status(409));
  const [barrier, loss] = [mongoBarrier(new MemoryMongo()), lossOnce()];
  const handler = () =>
    client
      .msg()
      .add({ action: `${S}/bob` })
      .doAndSubmit(`${S}/check`, (branch) => barrier.call(branch, () => pay('ann').then(loss)));
  expect(await deliver(handler)).toContain('lost');
  expect(await deliver(handler)).toContain('done');
  expect(await deliver(handler)).toContain('cannot prepare');
  expect(await paid()).toEqual(['ann', 'bob', 'check']);
});

it.each(['derived', 'chosen', 'direct'])(
  'DI3: a TCC that has rolled back stays so once its %s fallback has paid',
  async (kind) => {
    const { cluster, client, pay, paid, deliver } = await started();
    const [loss, crash] = [lossOnce(), lossOnce()];
    const fallback = async () => {
      if (kind === 'direct') return;
      // Leaves the next position empty.
      client.saga();
      if (kind === 'derived') await pay('fallback');
      else await pay('fallback', { gid: 'own' });
      crash();
    };
    const handler = () => client.tcc((tcc) => tcc.callBranch(TCC).then(loss)).catch(fallback);
    await deliver(handler);
    await cluster.skip('1s');
    expect(await deliver(handler)).toContain('SUCCESS');
    expect(await paid()).toEqual(['cancel', ...(kind === 'direct' ? [] : ['fallback']), 'try']);
  },
);

it('DI4: a duplicate does not start a TCC anew while its fallback may run', async () => {
  const { client, pay, paid, deliver } = await started();
  const loss = lossOnce();
  const tcc = () => client.tcc((own) => own.callBranch(TCC).then(loss));
  const duplicate = () => outsideAttempt(() => serveBranch(QUERY, tcc));
  const slow = () => tcc().catch(() => duplicate().then(() => pay('fallback')));
  expect(await deliver(slow)).toContain('SUCCESS');
  expect(await paid()).toEqual(['cancel', 'fallback', 'try']);
});

it('DI4: an attempt does not fall back once a repeat has started its TCC anew', async () => {
  const { cluster, client, pay, paid, deliver } = await started();
  const [hang, called] = [gate(), gate()];
  const { abort } = HttpCoordinator.prototype;
  const spy = vi.spyOn(HttpCoordinator.prototype, 'abort');
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementationOnce(async function (this: HttpCoordinator, ...args) {
    await abort.apply(this, args);
    called.open();
    await hang.opened;
  });
  const loss = lossOnce();
  const tcc = () => client.tcc((own) => own.callBranch(TCC).then(loss));
  const errors: unknown[] = [];
  const first = serveBranch(QUERY, () =>
    tcc().catch((error: unknown) => {
      errors.push(error);
      return pay('fallback');
    }),
  );
  await cluster.run(called.opened);
  expect(await deliver(tcc)).toContain('SUCCESS');
  hang.open();
  expect((await cluster.run(first)).body).toContain('another attempt');
  expect(errors).toMatchObject([{ code: 'UNAVAILABLE', outcome: 'unknown' }]);
  expect(await paid()).toEqual(['cancel', 'confirm', 'try', 'try']);
});

describe.each(['tcc', 'msg'] as const)('DI4: after the rollback of a %s', (kind) => {
  const io = () => new Promise((resolve) => setImmediate(resolve));
  const fail = (error: unknown) => Promise.reject(error);

  async function repeatAfter(onError: (error: unknown) => Promise<unknown>) {
    const { cluster, client, answers, paid, deliver } = await started();
    answers.set('/check', status(409));
    const [barrier, loss] = [mongoBarrier(new MemoryMongo()), lossOnce()];
    const work = () => Promise.resolve().then(loss);
    const handler = () =>
      kind === 'tcc'
        ? client.tcc((tcc) => tcc.callBranch(TCC).then(work))
        : client
            .msg()
            .add({ action: `${S}/confirm` })
            .doAndSubmit(`${S}/check`, (branch) => barrier.call(branch, work));
    const handled = gate();
    const first = serveBranch(QUERY, () =>
      handler().catch((error: unknown) => {
        handled.open();
        return onError(error);
      }),
    );
    await cluster.run(onError === crash ? handled.opened : first);
    await deliver(handler);
    return await paid();
  }
  const crash = () => new Promise(() => undefined);

  it.each([
    ['has crashed', crash],
    ['has awaited a provider, and then failed', () => io().then(() => fail(new Error('timeout')))],
    [
      'has reported two failures',
      (error: unknown) => io().then(() => fail(new AggregateError([error, 'timeout']))),
    ],
  ])('a repeat does not pay if the attempt %s', async (_, onError) => {
    expect(await repeatAfter(onError)).not.toContain('confirm');
  });

  it.each([
    ['has logged and rethrown', (error: unknown) => io().then(() => fail(error))],
    ['has wrapped the error', (cause: unknown) => io().then(() => fail(new Error('x', { cause })))],
    ['has thrown another error at once', () => fail(new Error('payment failed'))],
  ])('a repeat starts anew if the attempt %s', async (_, onError) => {
    expect(await repeatAfter(onError)).toContain('confirm');
  });
});

it('DI3: a fallback is not sent while the TCC could not be aborted', async () => {
  const { client, pay, paid, deliver } = await started();
  const spy = vi.spyOn(HttpCoordinator.prototype, 'abort');
  onTestFinished(() => spy.mockRestore());
  spy.mockRejectedValue(new Error('no route'));
  const loss = lossOnce();
  const handler = () =>
    client.tcc((own) => own.callBranch(TCC).then(loss)).catch(() => pay('fallback'));
  expect(await deliver(handler)).toContain('no route');
  expect(await paid()).not.toContain('fallback');
});

it.each(['all', 'allSettled'] as const)(
  'DI5: concurrent TCCs under Promise.%s commit at most once, although their order changes',
  async (combine) => {
    const { client, paid, deliver } = await started();
    const loss = lossOnce();
    const tcc = (to: string) =>
      client.tcc(async (own) => {
        await own.callBranch({ ...TCC, confirm: `${S}/${to}` });
        if (to === 'ann') loss();
      });
    const all = (names: string[]) => async () => {
      await (combine === 'all' ? Promise.all(names.map(tcc)) : Promise.allSettled(names.map(tcc)));
      throw new Error('the response is lost');
    };
    await deliver(all(['ann', 'bob']));
    await deliver(all(['bob', 'ann']));
    const confirmed = (await paid()).filter((path) => !['try', 'cancel'].includes(path));
    expect(confirmed).toEqual(combine === 'all' ? ['ann', 'bob'] : ['bob']);
  },
);

it("DI5: a TCC's function can run TCCs of its own", async () => {
  const { client, paid, deliver } = await started();
  const inner = () => client.tcc((tcc) => tcc.callBranch(TCC));
  await deliver(() => client.tcc(() => Promise.all([inner(), inner()])));
  expect(await paid()).toEqual(['confirm', 'confirm', 'try', 'try']);
});

it('DI3: a message stays rolled back once its fallback has paid', async () => {
  const { cluster, client, answers, pay, paid, deliver } = await started();
  answers.set('/check', status(409));
  const loss = lossOnce();
  const message = async () => {
    const msg = client.msg().add({ action: `${S}/bob` });
    await msg.prepare(`${S}/check`);
    loss();
    await msg.submit();
  };
  const handler = () => message().catch(() => pay('fallback'));
  await deliver(handler);
  await cluster.skip('5m');
  expect(await deliver(handler)).toContain('SUCCESS');
  expect(await paid()).toEqual(['check', 'fallback']);
});

it('a TCC starts anew although its function has started a saga', async () => {
  const { client, pay, paid, deliver } = await started();
  const loss = lossOnce();
  const handler = () =>
    client.tcc((tcc) => Promise.all([tcc.callBranch(TCC), pay('ann')]).then(loss));
  expect(await deliver(handler)).toContain('lost');
  expect(await deliver(handler)).toContain('SUCCESS');
  expect(await paid()).toEqual(['ann', 'cancel', 'confirm', 'try', 'try']);
});

it('a message keeps a gid that was read', async () => {
  const { cluster, client, answers, paid, deliver } = await started();
  answers.set('/check', status(409));
  const handler = async () => {
    const msg = client.msg();
    await msg.add({ action: `${S}/bob`, payload: { gid: msg.gid } }).prepare(`${S}/check`);
  };
  await deliver(handler);
  await cluster.skip('5m');
  expect(await deliver(handler)).toContain('cannot prepare');
  expect(await paid()).toEqual(['check']);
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

it.each([
  `${VERSION_GATES.at(-1)?.feature}, and ${notFinalized(14)}`,
  'Assent-Options has no field "gid_retention_ms_min"; there are name, labels',
])('a start goes without the retention if the cluster says: %s', async (message) => {
  const { pay, paid, deliver } = await started();
  const submit = vi.spyOn(HttpCoordinator.prototype, 'submit');
  onTestFinished(() => submit.mockRestore());
  submit.mockRejectedValueOnce(new InvalidRequestError(message, 'none'));
  expect(await deliver(() => pay('ann'))).toContain('SUCCESS');
  expect(submit.mock.lastCall?.[0].options.branchHeaders).toBeUndefined();
  expect(await paid()).toEqual(['ann']);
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
