// Transactions and signals that repeated code starts without choosing an id.

import Database from 'libsql';
import { expect, it, onTestFinished, vi } from 'vitest';
import {
  Branch,
  barrierSchema,
  type DtmClient,
  defineWorkflow,
  FailureError,
  mongoBarrier,
  OngoingError,
  repeatable,
  serveBranch,
  sqliteBarrier,
  typed,
} from '../../../src/client/index.ts';
import type { XaResource } from '../../../src/client/xa/resource.ts';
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
    pay: (to: string) =>
      client
        .saga()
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

it('DI1: a retry whose concurrent payments change their order makes none twice', async () => {
  const { pay, paid, deliver } = await started();
  const all = (names: string[]) => () => Promise.allSettled(names.map(pay));
  await deliver(all(['ann']));
  const swapped = await deliver(all(['bob', 'ann']));
  expect(swapped.match(/rejected/g)).toHaveLength(2);
  expect(await paid()).toEqual(['ann']);
  await deliver(all(['ann', 'bob']));
  expect(await paid()).toEqual(['ann', 'bob']);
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

it('a TCC that has rolled back stays so once its fallback has paid', async () => {
  const { client, pay, paid, deliver } = await started();
  const loss = lossOnce();
  const attempt = (own: DtmClient) => () =>
    own.tcc((tcc) => tcc.callBranch(TCC).then(loss)).catch(() => pay('fallback'));
  await deliver(attempt(client));
  await deliver(attempt(client));
  expect(await paid()).toEqual(['cancel', 'fallback', 'try']);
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
