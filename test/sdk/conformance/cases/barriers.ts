// Barriers on PostgreSQL and MariaDB (docs/internals/protocol.md §10.1, docs/reference/barriers.md).

import { expect } from 'vitest';
import { until } from '../../../support/local-cluster.ts';
import type { Route } from '../lib/app.ts';
import { type BranchIds, callBranch } from '../lib/branch-call.ts';
import type { Dialect } from '../lib/databases.ts';
import { gate, instruct, OK } from '../lib/participants.ts';
import { type Case, type Cases, FAIL, type Stage, workflow } from '../lib/stage.ts';

async function bank(s: Stage, dialect?: Dialect) {
  const database = await s.world.database(dialect);
  const app = await s.app([], { database: database.url });
  const send = (route: Route, op: string, ids: Partial<BranchIds> = {}) =>
    callBranch(app, route, { gid: s.gid, op, ...ids });
  return { app, database, send, effects: () => database.effects(s.gid) };
}

/** Those of `ops` in `done` take effect. Each gets a 200, unless it follows its compensation. */
function sequence(
  type: string,
  ops: readonly string[],
  done: readonly string[],
  dialect?: Dialect,
): Case {
  return async (s) => {
    const { send, effects } = await bank(s, dialect);
    let isUndone = false;
    for (const op of ops) {
      const isUndoing = ['compensate', 'cancel', 'rollback'].includes(op);
      const status = isUndone && !isUndoing ? 409 : 200;
      expect(await send('call', op, { trans_type: type })).toMatchObject({ status });
      isUndone ||= isUndoing;
    }
    expect(await effects()).toEqual(done);
  };
}

export const BARRIERS: Cases = {
  'repeats take effect once': sequence(
    'saga',
    ['action', 'action', 'compensate', 'compensate', 'action'],
    ['action', 'compensate'],
  ),
  'an empty compensation and the action after it do nothing': sequence(
    'saga',
    ['compensate', 'action', 'compensate'],
    [],
  ),
  'an empty cancel and the try after it do nothing': sequence('tcc', ['cancel', 'try'], []),
  'a try and its confirm take effect once': sequence(
    'tcc',
    ['try', 'confirm', 'try', 'confirm'],
    ['try', 'confirm'],
  ),
  'an empty rollback and the action after it do nothing': sequence(
    'workflow',
    ['rollback', 'action'],
    [],
  ),

  'on MariaDB, an empty compensation and the action after it do nothing': sequence(
    'saga',
    ['compensate', 'action', 'compensate'],
    [],
    'mysql',
  ),

  async 'on MariaDB, concurrent repeats take effect once, and the compensation gets their result'(
    s,
  ) {
    const { database, send, effects } = await bank(s, 'mysql');
    const { held, open } = gate();
    s.services.on('handler', held, instruct({ return: 'é😀' }), OK);
    const first = send('remember', 'action');
    await s.services.called('handler');
    const repeats = Promise.all([1, 2, 3].map(() => send('remember', 'action')));
    await until(
      'all wait for the first',
      30_000,
      async () => (await database.lockWaits()) >= 3 || undefined,
    );
    // The rollback makes the waiting inserts deadlock with each other.
    open(instruct({ throw: 'broken' }));
    expect(await first).toMatchObject({ status: 500 });
    const responses = await repeats;
    expect(responses.map(({ body }) => JSON.parse(body) as unknown)).toEqual(['é😀', 'é😀', 'é😀']);
    for (const route of ['undo', 'call'] as const)
      expect(await send(route, 'compensate')).toMatchObject({ status: 200 });
    expect(await effects()).toEqual(['action', 'compensate']);
    expect(s.services.reports('handler')).toEqual(
      [{}, {}, 'é😀'].map((argument) => ({ argument })),
    );
  },

  async 'concurrent repeats take effect once, and get one result'(s) {
    const { send, effects } = await bank(s);
    s.services.on('handler', instruct({ return: 'first' }), instruct({ return: 'second' }));
    const responses = await Promise.all([1, 2, 3, 4].map(() => send('remember', 'action')));
    expect(responses.map(({ body }) => JSON.parse(body) as unknown)).toEqual([
      'first',
      'first',
      'first',
      'first',
    ]);
    expect(await effects()).toEqual(['action']);
  },

  async 'every statement uses the index of a large table'(s) {
    const { database, send } = await bank(s);
    s.services.on('handler', instruct({ fail: 'no funds' }), instruct({ return: 'paid' }));
    const scans = await database.scansOf(async () => {
      expect(await send('call', 'action')).toMatchObject({ status: 409 });
      expect(await send('call', 'compensate')).toMatchObject({ status: 200 });
      for (const op of ['action', 'action', 'compensate', 'compensate']) {
        const route = op === 'action' ? 'remember' : 'undo';
        expect(await send(route, op, { branch_id: '02' })).toMatchObject({ status: 200 });
      }
    });
    expect(scans).toBe('');
  },

  async 'branches that differ are apart'(s) {
    const { send, effects } = await bank(s);
    for (const id of ['charge', 'Charge', 'charge~2'])
      await send('call', 'action', { branch_id: id });
    expect(await effects()).toHaveLength(3);
  },

  async 'an error and a refusal leave nothing behind'(s) {
    const { send, effects } = await bank(s);
    // A barrier retries only a deadlock of its own statements.
    const deadlock = instruct({ throw: 'Error 1213: Deadlock found' });
    s.services.on('handler', deadlock, instruct({ fail: 'no funds' }), OK);
    expect(await send('call', 'action')).toMatchObject({ status: 500 });
    expect(await send('call', 'action')).toMatchObject({ status: 409 });
    expect(await send('call', 'compensate')).toMatchObject({ status: 200 });
    expect(await effects()).toEqual([]);
  },

  async 'an action that must return a result is refused after its compensation'(s) {
    const { send, effects } = await bank(s);
    expect(await send('undo', 'compensate')).toMatchObject({ status: 200 });
    expect(await send('remember', 'action')).toMatchObject({ status: 409 });
    expect(await effects()).toEqual([]);
  },

  async "a workflow's compensation gets the stored result"(s) {
    const { app, effects } = await bank(s);
    s.services.on('handler', instruct({ return: { id: 'p1' } }), OK);
    await app.deploy([
      workflow([
        s.call('charge', { url: app.url('remember'), compensate: { url: app.url('undo') } }),
        FAIL,
      ]),
    ]);
    await (await s.start(app)).failure();
    expect(await effects()).toEqual(['action', 'compensate']);
    expect(s.services.reports('handler')[1]).toMatchObject({ argument: { id: 'p1' } });
  },

  async 'a compensation is stuck once the rows of its action are pruned'(s) {
    const { app, effects } = await bank(s);
    s.services.on('ship', async () => {
      await (await s.world.database()).prune(s.gid);
      return OK;
    });
    const url = app.url('call');
    await app.deploy([
      workflow([s.call('charge', { url, compensate: { url } }), s.call('ship'), FAIL]),
    ]);
    const run = await s.start(app);
    const error = await s.until(async () => (await run.status()).error || undefined);
    expect(error).toContain('the barrier has lost its record of the action');
    expect(
      await callBranch(app, 'call', {
        gid: s.gid,
        branch_id: 'charge',
        op: 'compensate',
        barrier_ids: '01',
      }),
    ).toMatchObject({ status: 500 });
    expect(await effects()).toEqual(['action']);
  },

  async 'a compensation under a reused gid undoes nothing'(s) {
    const { send, effects } = await bank(s);
    await send('call', 'action');
    expect(await send('call', 'compensate', { barrier_reused: '1' })).toMatchObject({
      status: 500,
    });
    const empty = { branch_id: '02', barrier_reused: '1' } as const;
    expect(await send('call', 'compensate', empty)).toMatchObject({ status: 200 });
    expect(await effects()).toEqual(['action']);
  },

  async "a pivot's refusal also refuses a delayed attempt"(s) {
    const { app, send, effects } = await bank(s);
    s.services.on('handler', instruct({ fail: 'no funds' }), OK);
    await app.deploy([
      workflow([s.bareCall('pay', { url: app.url('call'), pivot: true, barrier: true })]),
    ]);
    await (await s.start(app)).failure();
    expect(await send('call', 'action', { branch_id: 'pay', barrier_pivot: '1' })).toMatchObject({
      status: 409,
      headers: { 'assent-barrier': '01' },
    });
    expect(await effects()).toEqual([]);
  },

  async 'a check-back that comes first keeps the local transaction from committing'(s) {
    const { database, send } = await bank(s);
    const checkBack = () => send('check-back', 'msg', { trans_type: 'msg', branch_id: '00' });
    expect(await checkBack()).toMatchObject({ status: 409 });
    expect(await database.commitMessage(s.gid)).toBe(false);
    expect(await checkBack()).toMatchObject({ status: 409 });
  },
};
