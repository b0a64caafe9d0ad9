// A handler with gids of its own, which falls back to another payment after the outcome `none`.

import { status as Status } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { HttpCoordinator } from '../../../src/client/coordinator/http-coordinator.ts';
import {
  CancelledError,
  CoordinatorError,
  createClient,
  createWorkflow,
  type DtmError,
  FailureError,
  InvalidRequestError,
  KeyHeldError,
  serveBranch,
  typed,
  UnavailableError,
} from '../../../src/client/index.ts';
import { EMPTY_REPLY, FakeGrpcDtm } from './lib/fake-grpc-dtm.ts';
import { gate, QUERY, started, TCC } from './lib/repeated-calls.ts';
import { LONG_TIMEOUTS } from './lib/timeouts.ts';
import { S } from './typed-workflows/world.ts';

const gid = 'pay-17';

function failOnce(method: 'abort' | 'prepareWorkflow' | 'registerBranch' | 'send') {
  const spy = vi.spyOn(HttpCoordinator.prototype, method);
  onTestFinished(() => spy.mockRestore());
  spy.mockRejectedValueOnce(new UnavailableError('no endpoint was available', 'none'));
}

describe('a handler', () => {
  async function withFallback() {
    const world = await started();
    const fallback = async (error: unknown) => {
      if ((error as DtmError).outcome !== 'none') throw error;
      await world.pay('fallback', { gid: 'fallback-17' });
    };
    const tcc = () => world.client.tcc((one) => one.callBranch(TCC), { gid });
    return { ...world, fallback, tccHandler: () => tcc().catch(fallback) };
  }

  it('falls back after a rollback, in every attempt', async () => {
    const { answers, deliver, paid, tccHandler } = await withFallback();
    answers.set('/try', () => new Response('no funds', { status: 409 }));
    expect(await deliver(tccHandler)).toContain('SUCCESS');
    expect(await deliver(tccHandler)).toContain('SUCCESS');
    expect(await paid()).toEqual(['cancel', 'fallback', 'try']);
  });

  it('does not fall back when it repeats a committed TCC', async () => {
    const { deliver, paid, tccHandler } = await withFallback();
    await deliver(tccHandler);
    await deliver(tccHandler);
    expect(await paid()).toEqual(['confirm', 'try']);
  });

  it('does not fall back when it repeats a sent message', async () => {
    const { client, deliver, paid, fallback } = await withFallback();
    const handler = async () => {
      const message = client.msg({ gid }).add({ action: `${S}/bob` });
      await message
        .prepare(`${S}/check`)
        .then(() => message.submit())
        .catch(fallback);
    };
    await deliver(handler);
    await deliver(handler);
    expect(await paid()).toEqual(['bob']);
  });

  it('does not fall back when it repeats a saga with other content', async () => {
    const { deliver, pay, paid, fallback } = await withFallback();
    for (const to of ['ann', 'bob']) await deliver(() => pay(to, { gid }).catch(fallback));
    expect(await paid()).toEqual(['ann']);
  });

  it('does not fall back when its retry has overtaken it', async () => {
    const { cluster, answers, deliver, paid, tccHandler } = await withFallback();
    const [hasBegun, retryHasEnded] = [gate(), gate()];
    answers.set('/try', async () => {
      answers.delete('/try');
      hasBegun.open();
      await cluster.waitFor(retryHasEnded.opened);
      return new Response('no funds', { status: 409 });
    });
    const first = serveBranch(QUERY, tccHandler);
    await cluster.run(hasBegun.opened);
    await deliver(tccHandler);
    retryHasEnded.open();
    expect((await cluster.run(first)).body).toContain('another call with this gid');
    expect(await paid()).toEqual(['confirm', 'try', 'try']);
  });

  it('does not fall back when the abort is lost', async () => {
    const { deliver, paid, tccHandler } = await withFallback();
    failOnce('registerBranch');
    failOnce('abort');
    expect(await deliver(tccHandler)).toContain('a retry of the call may commit the transaction');
    await deliver(tccHandler);
    expect(await paid()).toEqual(['confirm', 'try']);
  });

  it("does not fall back when one of dtm's workflows finds no cluster", async () => {
    const { client, deliver, paid, fallback } = await withFallback();
    const engine = client.workflows({ callback: `${S}/callback` });
    engine.register('w', () => Promise.resolve(undefined));
    failOnce('prepareWorkflow');
    expect(await deliver(() => engine.execute('w', gid).catch(fallback))).toContain('no endpoint');
    expect(await paid()).toEqual([]);
  });

  it("does not fall back when a worker's first signalWithStart finds no cluster", async () => {
    const { client, deliver, paid, fallback } = await withFallback();
    const signals = { approval: typed<null>() };
    const workflow = createWorkflow({ name: 'w', signals, run: () => Promise.resolve(null) });
    const worker = client.worker({ callback: `${S}/callback`, workflows: [workflow] });
    failOnce('send');
    const start = () => worker.signalWithStart(workflow, undefined, 'approval', null, { gid });
    expect(await deliver(() => start().catch(fallback))).toContain('no endpoint');
    expect(await paid()).toEqual([]);
  });

  it('does not fall back when a one-time signal finds no cluster', async () => {
    const { client, deliver, paid, fallback } = await withFallback();
    const signals = { approval: typed<null>() };
    const workflow = createWorkflow({ name: 'w', signals, run: () => Promise.resolve(null) });
    failOnce('send');
    const handler = () => client.workflow(workflow, 'w').signal('approval', null).catch(fallback);
    expect(await deliver(handler)).toContain('no endpoint');
    expect(await paid()).toEqual([]);
  });

  it('does not fall back when it repeats a one-time signal with other data', async () => {
    const { cluster, client, deploy, deliver, paid, fallback } = await withFallback();
    const signals = { approval: typed<number>() };
    const workflow = createWorkflow({ name: 'w', signals, run: (flow) => flow.sleep('s', '1d') });
    await cluster.run(deploy(workflow).start(workflow, undefined, { gid: 'w' }));
    const approve = (amount: number) => () =>
      client.workflow(workflow, 'w').signal('approval', amount).catch(fallback);
    await deliver(approve(1));
    expect(await deliver(approve(2))).toContain('was sent before');
    expect(await paid()).toEqual([]);
  });
});

it("outside a handler, a lost abort does not hide the function's error", async () => {
  const { cluster, client } = await started();
  failOnce('abort');
  const error = new FailureError('no funds');
  await expect(cluster.run(client.tcc(() => Promise.reject(error), { gid }))).rejects.toMatchObject(
    { code: 'FAILURE', message: 'no funds', outcome: 'unknown' },
  );
});

it.each([
  ['tcc', 'submitted', 500],
  ['tcc', 'succeed', 200],
  ['xa', 'succeed', 200],
] as const)(
  'outside a handler, a failed %s whose gid has the status %s has an unknown outcome',
  async (type, status, confirmStatus) => {
    const { cluster, client, answers } = await started();
    answers.set('/confirm', () => Response.json({}, { status: confirmStatus }));
    const cause = new FailureError('no funds');
    const [hasBegun, otherHasEnded] = [gate(), gate()];
    const fail = async () => {
      hasBegun.open();
      await cluster.waitFor(otherHasEnded.opened);
      throw cause;
    };
    const first = type === 'tcc' ? client.tcc(fail, { gid }) : client.xa(fail, { gid });
    await cluster.run(hasBegun.opened);
    await cluster.run(
      type === 'tcc'
        ? client.tcc((tcc) => tcc.callBranch(TCC), { gid })
        : client.xa((xa) => xa.callBranch({ url: `${S}/xa` }), { gid }),
    );
    await cluster.skip('1s');
    expect(await cluster.run(client.query(gid))).toMatchObject({ status });
    otherHasEnded.open();
    await expect(cluster.run(first)).rejects.toMatchObject({ outcome: 'unknown', cause });
  },
);

it.each([
  [new UnavailableError('no route', 'none'), 'unknown'],
  [new CancelledError('cancelled', 'none'), 'unknown'],
  [new CoordinatorError('the token has expired', 401, 'none'), 'unknown'],
  [new KeyHeldError('the key is held', 423, 'none'), 'none'],
  [new InvalidRequestError('the name is too long', 'none'), 'none'],
])('in a handler, a start that fails with %s has the outcome %s', async (failure, outcome) => {
  const { pay, deliver } = await started();
  const submit = vi.spyOn(HttpCoordinator.prototype, 'submit').mockRejectedValueOnce(failure);
  onTestFinished(() => submit.mockRestore());
  const errors: unknown[] = [];
  await deliver(() => pay('ann', { gid }).catch((error: unknown) => errors.push(error)));
  expect(errors).toMatchObject([{ code: failure.code, outcome }]);
});

const TAKEN =
  '(this gid belongs to another transaction: its payloads differ. Nothing was done for this request)';

it.each([
  ['prepare', "current status 'prepared', cannot prepare. FAILURE"],
  ['submit', "current status 'failed', cannot sumbmit. FAILURE"],
] as const)('over gRPC, a %s does not take another transaction for its own', async (call, text) => {
  const refusal = { kind: 'status', code: Status.ABORTED, details: `${text} ${TAKEN}` } as const;
  const dtm: FakeGrpcDtm = await FakeGrpcDtm.start(() =>
    dtm.received.length === 1 ? refusal : EMPTY_REPLY,
  );
  onTestFinished(() => dtm.stop());
  const client = createClient({ endpoints: [dtm.address], protocol: 'grpc', ...LONG_TIMEOUTS });
  onTestFinished(() => client.close());
  const errors: unknown[] = [];
  await serveBranch(QUERY, async () => {
    const msg = client.msg({ gid }).add({ action: 'bank:1/a.B/Pay' });
    const sent = call === 'prepare' ? msg.prepare('bank:1/a.B/Check') : msg.submit();
    await sent.catch((error: unknown) => errors.push(error));
  });
  expect(errors).toMatchObject([{ code: 'GID_TAKEN', outcome: 'unknown' }]);
  expect(dtm.received).toHaveLength(1);
});
