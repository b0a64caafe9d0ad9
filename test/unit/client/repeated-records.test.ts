// The gaps and decisions that a repeated call stores, and what follows if a request fails.

import { expect, it, onTestFinished, vi } from 'vitest';
import { HttpCoordinator } from '../../../src/client/coordinator/http-coordinator.ts';
import { gidFrom } from '../../../src/client/core/gid.ts';
import {
  CancelledError,
  CoordinatorError,
  type DtmClient,
  DtmError,
  InvalidRequestError,
  KeyHeldError,
  UnavailableError,
} from '../../../src/client/index.ts';
import { started, TCC } from './lib/repeated-calls.ts';
import { S, status } from './typed-workflows/world.ts';

const FIRST_GID = gidFrom(['g', '01', 'action', 'handler', 1]);
const recordOf = (question: string): string => gidFrom([FIRST_GID, question]);

const sagaTo = (client: DtmClient, to: string) =>
  client.saga().add({ action: `${S}/${to}`, compensate: '' });
const tccTo = (client: DtmClient, to: string) =>
  client.tcc((tcc) => tcc.callBranch({ ...TCC, confirm: `${S}/${to}` }));
const declined = (client: DtmClient) => client.tcc(() => Promise.reject(new Error('declined')));

/** Runs `before` ahead of the first such request for `gid`. */
function beforeFirst(
  method: 'prepare' | 'submit',
  gid: string,
  before: (coordinator: HttpCoordinator) => Promise<void>,
): void {
  const original = Reflect.get(HttpCoordinator.prototype, method);
  const spy = vi.spyOn(HttpCoordinator.prototype, method);
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(async function (this: HttpCoordinator, ...args) {
    if (args[0].gid === gid) {
      spy.mockRestore();
      await before(this);
    }
    await original.apply(this, args);
  });
}

/** The record is aborted before its submit, by its timeout or by another attempt. */
function loseDecision(question: string): void {
  const gid = recordOf(question);
  beforeFirst('submit', gid, (own) => own.abort({ gid, transactionType: 'tcc', options: {} }));
}

const noRoute = () => Promise.reject(new UnavailableError('no route', 'none'));

/** Returns what `start` throws. */
const errorOf = (start: Promise<unknown>) => start.catch((error: unknown) => error);

it('DI1: no start follows a TCC that was not sent because a decision was lost', async () => {
  const { client, pay, paid, deliver } = await started();
  loseDecision('followed');
  await deliver(async () => {
    await errorOf(declined(client));
    await errorOf(tccTo(client, 'bob'));
    await pay('cy');
  });
  await deliver(() => errorOf(declined(client)).then(() => pay('cy')));
  expect(await paid()).toEqual(['cy']);
});

it("DI3: a saga does not take a decision's rollback for its own", async () => {
  const { client, deliver } = await started();
  loseDecision('final');
  let result: unknown;
  await deliver(async () => {
    await errorOf(declined(client));
    result = await errorOf(sagaTo(client, 'fallback').run());
  });
  expect(result).toMatchObject({ code: 'UNAVAILABLE', outcome: 'unknown' });
});

it.each([
  [new UnavailableError('no route', 'none'), 'unknown'],
  [new CancelledError('cancelled', 'none'), 'unknown'],
  [new CoordinatorError('the token has expired', 401, 'none'), 'unknown'],
  [new KeyHeldError('the key is held', 423, 'none'), 'none'],
  [new InvalidRequestError('the name is too long', 'none'), 'none'],
])('a start that fails with %s has the outcome %s', async (failure, outcome) => {
  const { pay, deliver } = await started();
  beforeFirst('submit', FIRST_GID, () => Promise.reject(failure));
  let error: unknown;
  await deliver(async () => {
    error = await errorOf(pay('ann'));
  });
  expect(error).toMatchObject({ code: failure.code, outcome });
});

it('a repeat that cannot reach the cluster does not pay in another way', async () => {
  const { pay, paid, deliver } = await started();
  const handler = () =>
    pay('ann').catch((error: unknown) => {
      if (!(error instanceof DtmError) || error.outcome === 'unknown') throw error;
      return pay('fallback', { gid: 'own' });
    });
  await deliver(handler);
  beforeFirst('submit', FIRST_GID, noRoute);
  expect(await deliver(handler)).toContain('no route');
  expect(await paid()).toEqual(['ann']);
});

it.each(['first attempt', 'repeat'])(
  'DI6: the outcome is unknown if the %s cannot record whether a TCC follows',
  async (attempt) => {
    const { client, paid, deliver } = await started();
    if (attempt === 'repeat') await deliver(() => errorOf(declined(client)));
    const invalid = new InvalidRequestError('no record', 'none');
    beforeFirst('prepare', recordOf('followed'), () => Promise.reject(invalid));
    let error: unknown;
    await deliver(async () => {
      if (attempt !== 'repeat') await errorOf(declined(client));
      error = await errorOf(tccTo(client, 'bob'));
    });
    expect(error).toMatchObject({ message: 'no record', outcome: 'unknown' });
    expect(await paid()).toEqual([]);
  },
);

it('DI6: a message can follow the rollback that a repeat has got', async () => {
  const { client, paid, deliver } = await started();
  await deliver(() => errorOf(declined(client)));
  const body = await deliver(async () => {
    await errorOf(declined(client));
    const msg = client.msg().add({ action: `${S}/bob` });
    await msg.prepare(`${S}/check`);
    await msg.submit();
  });
  expect(body).toContain('SUCCESS');
  expect(await paid()).toEqual(['bob']);
});

it('DI1: the claim of a gid that was read does not pass for a gap', async () => {
  const { client, pay, paid, deliver } = await started();
  await deliver(() => {
    const saga = sagaTo(client, 'ann');
    return saga.gid === '' ? Promise.resolve() : saga.submit();
  });
  expect(await deliver(() => pay('ann'))).toContain('belongs to another transaction');
  expect(await paid()).toEqual(['ann']);
});

it('DI1: a start whose gid is read while it is sent does not move past a gap', async () => {
  const { client, paid, deliver } = await started();
  await deliver(() => [client.saga(), sagaTo(client, 'ann')][1]!.submit());
  const gids: string[] = [];
  await deliver(async () => {
    const saga = sagaTo(client, 'ann');
    const sent = errorOf(saga.submit());
    gids.push(saga.gid);
    await sent;
    gids.push(saga.gid);
  });
  expect(gids).toEqual([FIRST_GID, FIRST_GID]);
  expect(await paid()).toEqual(['ann']);
});

it('DI1: a start that moves past a gap waits for those at the positions between', async () => {
  const { client, pay, paid, deliver } = await started();
  await deliver(() => [client.saga(), sagaTo(client, 'ann')][1]!.submit());
  expect(await deliver(() => Promise.all([pay('ann'), pay('bob')]))).not.toContain('message');
  expect(await paid()).toEqual(['ann', 'bob']);
});

it('DI1: no start follows a gap that could not be stored', async () => {
  const { client, pay, paid, deliver } = await started();
  beforeFirst('submit', FIRST_GID, noRoute);
  const body = await deliver(() => [client.saga(), sagaTo(client, 'ann')][1]!.submit());
  expect(body).toContain('was not sent');
  await deliver(() => pay('ann'));
  expect(await paid()).toEqual(['ann']);
});

it('after the retention, a repeat in another order does not get the ending of another start', async () => {
  const { cluster, answers, pay, paid, deliver } = await started();
  answers.set('/ann', status(409));
  await deliver(() => Promise.all([pay('ann'), pay('bob')]));
  await cluster.skip('3d');
  let errors: unknown[] = [];
  await deliver(async () => {
    errors = await Promise.all([errorOf(pay('bob')), errorOf(pay('ann'))]);
  });
  const withheld = { code: 'USAGE', outcome: 'unknown' };
  expect(errors).toMatchObject([withheld, withheld]);
  expect(await paid()).toEqual(['ann', 'bob']);
});

it('after the retention, starts in a fixed order get their own endings', async () => {
  const { cluster, answers, pay, deliver } = await started();
  answers.set('/ann', status(409));
  let errors: unknown[] = [];
  const handler = async () => {
    errors = [await errorOf(pay('ann')), await errorOf(pay('bob'))];
  };
  await deliver(handler);
  await cluster.skip('3d');
  await deliver(handler);
  expect(errors).toMatchObject([{ ending: 'rolled-back' }, { ending: 'succeeded' }]);
});

it('a chosen gid that does not reach the cluster may be paid by another attempt', async () => {
  const { cluster, pay, deliver } = await started();
  beforeFirst('submit', 'own', noRoute);
  let error: unknown;
  await deliver(async () => {
    error = await errorOf(pay('ann', { gid: 'own' }));
  });
  expect(error).toMatchObject({ code: 'UNAVAILABLE', outcome: 'unknown' });
  beforeFirst('submit', 'own', noRoute);
  expect(await cluster.run(errorOf(pay('ann', { gid: 'own' })))).toMatchObject({ outcome: 'none' });
});
