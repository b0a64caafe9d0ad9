// Stories that seeds of the simulator's level `combined` have found.

import { expect, it } from 'vitest';
import { FailureError } from '../../../../src/client/index.ts';
import { outcomeOf } from '../../../../src/engine/patterns/index.ts';
import { bank, named, PIVOT } from '../../client/typed-workflows/payouts.ts';
import { S, undoable } from '../../client/typed-workflows/world.ts';

const step = (name: string) => ({ action: `${S}/${name}`, compensate: `${S}/undo-${name}` });

it('a compensation that succeeds after a force stop leaves nothing in doubt', async () => {
  const { cluster, operator, answers, respond } = await bank();
  let resolve!: (response: Response) => void;
  const promise = new Promise<Response>((settle) => (resolve = settle));
  answers.set('/undo-debit', () => cluster.waitFor(promise));
  respond(409, '/credit');
  await cluster.run(
    cluster.client.saga({ gid: 'g' }).add(step('debit')).add(step('credit')).submit(),
  );
  await cluster.skip('1s');
  await operator.repair('g', 'force-stop');
  expect(outcomeOf(await operator.read())).toBe('unknown');
  resolve(Response.json({}));
  await cluster.skip('1s');
  expect(outcomeOf(await operator.read())).toBe('none');
});

it.each([
  ['resolve-branch', { branchId: '02', op: 'action', outcome: 'succeeded' }, 'succeed'],
  ['force-stop', {}, 'failed'],
])(
  'a step that is refused after a pivot is listed, and the advised %s ends its saga',
  async (action, input, status) => {
    const { cluster, operator, respond } = await bank();
    respond(200);
    respond(409, '/book');
    const payout = { action: `${S}/payout`, compensate: '', pivot: true };
    await cluster.run(cluster.client.saga({ gid: 'g' }).add(payout).add(step('book')).submit());
    await cluster.skip('1h');
    expect(await operator.obstacle()).toMatchObject({ errorKind: 'refused' });
    await expect(operator.resolve('02', { outcome: 'not-done' })).rejects.toThrow(
      /follows a pivot.*before a restore.*txn resolve.*txn force-stop/,
    );
    await operator.repair('g', action, input);
    expect((await cluster.ended('g')).status).toBe(status);
  },
);

const payer = named('payer', async (flow) => {
  await flow.call('payout', PIVOT);
  await flow.executeChild('booker', booker, null);
});
const booker = named('booker', (flow) => flow.call('book', undoable('book')));

it.each(['nobody', 'g', 'g~payer'])(
  'a child that has paid books and ends under a failed parent, also if an operator aborts %s',
  async (gid) => {
    const at = await bank();
    at.respond(200);
    at.respond(503, '/book');
    const parent = named('w', async (flow) => {
      await Promise.race([flow.executeChild('payer', payer, null), flow.sleep('limit', '5s')]);
      throw new FailureError('too slow');
    });
    await at.start(parent, payer, booker);
    if (gid !== 'nobody') await at.operator.repair(gid, 'abort', { rollBackParent: true });
    at.respond(200, '/book');
    expect((await at.cluster.ended('g')).status).toBe('failed');
    expect([(await at.operator.read('g~payer')).state.status, at.count('/undo-book')]).toEqual([
      'succeed',
      0,
    ]);
  },
);

const booking = named('booking', (flow) => flow.call('book', undoable('book')));
const refused = named('refused', async (flow) => {
  await flow.sleep('check', '1m');
  throw new FailureError('no seats');
});
const trip = named('trip', async (flow) => {
  await flow.executeChild('booking', booking, null);
  await flow.executeChild('refused', refused, null);
});
const journey = named('w', (flow) => flow.executeChild('trip', trip, null));

it("a force stop's preview is outdated by a rollback below it, and not by progress", async () => {
  const at = await bank();
  at.respond(503, '/book');
  at.respond(503, '/undo-book');
  await at.start(journey, trip, booking, refused);
  const planHash = await at.operator.forceStopHash();
  at.respond(200, '/book');
  await at.operator.retry('g~trip~booking');
  await at.cluster.skip('10s');
  expect(await at.operator.forceStopHash()).toBe(planHash);
  await at.cluster.skip('2m');
  await expect(at.operator.repair('g', 'force-stop', { planHash })).rejects.toThrow(
    'has changed since the dry run',
  );
});
