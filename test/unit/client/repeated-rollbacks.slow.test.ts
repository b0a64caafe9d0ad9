// TCCs and messages without a gid that roll back in a handler or step.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { HttpCoordinator } from '../../../src/client/coordinator/http-coordinator.ts';
import { Attempt, outsideAttempt } from '../../../src/client/core/attempt.ts';
import {
  type Branch,
  branchFromQuery,
  DtmError,
  mongoBarrier,
  RefusedError,
  serveBranch,
} from '../../../src/client/index.ts';
import { MemoryMongo } from './lib/memory-mongo.ts';
import { gate, lossOnce, QUERY, started, TCC } from './lib/repeated-calls.ts';
import { S, status, type World } from './typed-workflows/world.ts';

const io = () => new Promise((resolve) => setImmediate(resolve));
const fail = (error: unknown): never => {
  throw error;
};

function slowAborts(cluster: World['cluster']): void {
  const abort = Reflect.get(HttpCoordinator.prototype, 'abort');
  const spy = vi.spyOn(HttpCoordinator.prototype, 'abort');
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(async function (this: HttpCoordinator, ...args) {
    await cluster.sleep('1s');
    await abort.apply(this, args);
  });
}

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
  const abort = Reflect.get(HttpCoordinator.prototype, 'abort');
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
    ['has thrown another error at once', () => Promise.reject(new Error('payment failed'))],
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
  const errors: unknown[] = [];
  const handler = () =>
    client
      .tcc((own) => own.callBranch(TCC).then(loss))
      .catch((error: unknown) => {
        errors.push(error);
        return pay('fallback');
      });
  expect(await deliver(handler)).toContain('no route');
  expect(errors).toMatchObject([{ code: 'UNAVAILABLE', outcome: 'unknown' }]);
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

it.each(['before', 'after'])(
  "DI6: a repeat in another order pays no item twice, if the first attempt ends %s bob's TCC",
  async (when) => {
    const { client, pay, paid, deliver } = await started();
    const loss = lossOnce();
    const payOrFallBack = async (to: string) => {
      try {
        await client.tcc(async (own) => {
          await own.callBranch({ ...TCC, confirm: `${S}/${to}` });
          if (to === 'ann') loss();
        });
      } catch (error) {
        if (error instanceof DtmError && error.outcome === 'unknown') throw error;
        await outsideAttempt(() => pay(to, { gid: `direct-${to}` }));
      }
    };
    const inOrder = (names: string[]) => async () => {
      for (const to of names) await payOrFallBack(to);
      throw new Error('the response is lost');
    };
    await deliver(inOrder(when === 'before' ? ['ann'] : ['ann', 'bob']));
    expect(await deliver(inOrder(['bob', 'ann']))).toContain('several TCCs');
    const payments = (await paid()).filter((path) => !['try', 'cancel'].includes(path));
    expect(payments).toEqual(['ann', 'bob']);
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

describe("DI4: after the rollback of a TCC in a barrier's function", () => {
  async function inBarrier() {
    const all = await started();
    const [barrier, loss] = [mongoBarrier(new MemoryMongo()), lossOnce()];
    const tcc = () => all.client.tcc((own) => own.callBranch(TCC).then(loss));
    return { ...all, tcc, call: (branch: Branch) => barrier.call(branch, tcc) };
  }

  it('a fallback of the handler makes it final', async () => {
    const { pay, paid, deliver, call } = await inBarrier();
    const handler = (branch: Branch) => call(branch).catch(() => pay('fallback'));
    await deliver(handler);
    expect(await deliver(handler)).toContain('SUCCESS');
    expect(await paid()).toEqual(['cancel', 'fallback', 'try']);
  });

  it.each([
    ['rethrows', (error: unknown) => io().then(() => fail(error))],
    ['throws another error at once', () => Promise.reject(new Error('payment failed'))],
  ])('a repeat starts anew if the handler %s', async (_, onError) => {
    const { paid, deliver, tcc } = await inBarrier();
    const barrier = mongoBarrier(new MemoryMongo());
    const spied = barrier as unknown as { transact(...args: unknown[]): Promise<unknown> };
    const transact = spied.transact.bind(barrier);
    // A database's rollback takes I/O.
    spied.transact = (...args) => transact(...args).finally(io);
    const handler = (branch: Branch) => barrier.call(branch, tcc).catch(onError);
    await deliver(handler);
    expect(await deliver(handler)).toContain('done');
    expect(await paid()).toContain('confirm');
  });

  it('a TCC that was waiting does not make it final', async () => {
    const { paid, deliver, tcc } = await inBarrier();
    const barrier = mongoBarrier(new MemoryMongo());
    const handler = (branch: Branch) =>
      barrier
        .call(branch, () => Promise.all([tcc(), tcc()]))
        .catch((error: unknown) => io().then(() => fail(error)));
    await deliver(handler);
    expect(await deliver(handler)).toContain('done');
    expect(await paid()).toEqual(['cancel', 'confirm', 'confirm', 'try', 'try', 'try']);
  });

  it('it is final if a failed handler has left a fallback running', async () => {
    const { paid, deliver, call } = await inBarrier();
    await deliver((branch) =>
      Promise.all([call(branch).catch(io), Promise.reject(new Error('x'))]),
    );
    expect(await deliver(call)).toContain('cannot prepare');
    expect(await paid()).toEqual(['cancel', 'try']);
  });

  it('a repeat starts anew in a server that an ended call has created', async () => {
    const { cluster, paid, call } = await inBarrier();
    const ended = new Attempt(['other']);
    ended.end(false);
    const serve = () => cluster.run(ended.run(() => call(branchFromQuery(QUERY))));
    await expect(serve()).rejects.toThrow('lost');
    await serve();
    expect(await paid()).toContain('confirm');
  });

  it("the barrier's own retry starts anew", async () => {
    const { cluster, paid, deliver, tcc } = await inBarrier();
    slowAborts(cluster);
    const once = () => {
      const attempt = new Attempt(['g', '01', 'action', '01'], { isBarrier: true });
      return attempt.endWith(attempt.run(tcc));
    };
    expect(await deliver(() => once().catch(once))).toContain('SUCCESS');
    expect(await paid()).toContain('confirm');
  });
});

it('DI4: a TCC that was waiting does not overtake the release of the one before it', async () => {
  const { cluster, client, paid, deliver } = await started();
  slowAborts(cluster);
  const loss = lossOnce();
  const tcc = (to: string) =>
    client.tcc((own) => own.callBranch({ ...TCC, confirm: `${S}/${to}` }).then(loss));
  const handler = () => Promise.all([tcc('ann'), tcc('bob')]);
  await deliver(handler);
  await deliver(handler);
  expect(await paid()).toEqual(['ann', 'bob', 'cancel', 'try', 'try', 'try']);
});

it('a prepared message with other content does not pass for a rollback', async () => {
  const { client, pay, paid, deliver } = await started();
  const prepare = (payload: string) => () =>
    client
      .msg()
      .add({ action: `${S}/bob`, payload })
      .prepare('');
  await deliver(prepare('morning'));
  // Without the record, the client has only the text of the refusal.
  const spy = vi.spyOn(HttpCoordinator.prototype, 'prepare');
  onTestFinished(() => spy.mockRestore());
  spy.mockRejectedValueOnce(new RefusedError("current status 'prepared', cannot prepare.", 'none'));
  const errors: unknown[] = [];
  await deliver(() => {
    const prepared = prepare('noon')();
    return prepared.catch((error: unknown) => {
      errors.push(error);
      return pay('fallback');
    });
  });
  expect(errors).toMatchObject([{ outcome: 'unknown' }]);
  expect(await paid()).toEqual(['bob']);
});

it('DI4: a TCC that has timed out stays rolled back after a direct fallback', async () => {
  const { cluster, client, paid, deliver } = await started();
  const tcc = (wait: '1ms' | '1h') =>
    client.tcc((own) => own.callBranch(TCC).then(() => cluster.sleep(wait)));
  const provider = () => io().then(() => Promise.reject(new Error('timeout')));
  expect(await deliver(() => tcc('1h').catch(provider))).toContain('timeout');
  await deliver(() => tcc('1ms'));
  expect(await paid()).toEqual(['cancel', 'try']);
});

it("DI3: a message's fallback that outlives its attempt makes the rollback final", async () => {
  const { cluster, client, answers, paid, deliver } = await started();
  answers.set('/check', status(409));
  const prepare = () =>
    client
      .msg()
      .add({ action: `${S}/bob` })
      .prepare(`${S}/check`);
  const [running, release] = [gate(), gate()];
  await deliver(async () => {
    void client.tcc(() => {
      running.open();
      return release.opened;
    });
    await running.opened;
    await prepare();
    void client.tcc((own) => own.callBranch(TCC));
    throw new Error('lost');
  });
  release.open();
  await cluster.skip('5m');
  const repeat = await deliver(async () => {
    const attempt = new Attempt(['g', '01', 'action', 'handler']);
    // Takes the position of the TCC that has committed.
    expect(attempt.nextId('')?.value).toBeDefined();
    await attempt.run(prepare);
  });
  expect(repeat).toContain('cannot prepare');
  expect(await paid()).toEqual(['check', 'confirm', 'try']);
});
