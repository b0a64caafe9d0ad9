// Messages and starts on commit (docs/internals/protocol.md §10.8). orders.ts has their retries.

import { expect } from 'vitest';
import type { Commands } from '../language.ts';
import { callBranch } from '../lib/branch-call.ts';
import type { Dialect } from '../lib/databases.ts';
import { exchange, post } from '../lib/http.ts';
import {
  type Call,
  gate,
  instruct,
  json,
  NEVER,
  OK,
  REFUSE,
  reportOf,
} from '../lib/participants.ts';
import {
  type Case,
  type Cases,
  type Interference,
  returns,
  type Stage,
  variable,
  workflow,
} from '../lib/stage.ts';

const BROKEN = json({ message: 'broken' }, 500);
export const LOSES_SUBMITS: Interference = async ({ target }, forward) =>
  target.endsWith('/submit') ? BROKEN : forward();

/** Code that returns its argument. */
export function echo(call: Call) {
  return instruct({ return: reportOf(call).argument });
}

async function shop(s: Stage, interfere?: Interference, dialect?: Dialect) {
  const database = await s.world.database(dialect);
  /** The gids of the attempts. */
  const prepared: string[] = [];
  const endpoint = await s.proxy((request, forward) => {
    if (/\/prepare(?:Start)?$/.test(request.target))
      prepared.push((JSON.parse(request.text) as { gid: string }).gid);
    return interfere?.(request, forward) ?? forward();
  });
  const main = workflow([s.call('ship', { payload: variable('input') }), returns('input')]);
  const app = await s.app([main], { database: database.url, endpoints: [endpoint] });
  s.services.on('handler', echo);
  const local = { checkBack: app.url('check-back'), argument: { row: 1 } };
  const { action, compensate } = s.sagaStep('ship');
  return {
    app,
    database,
    prepared,
    effects: () => database.effects(s.gid),
    message: { ...local, id: s.gid, action },
    saga: { ...local, gid: s.gid, steps: [{ action, compensate }] },
    start: { ...local, gid: s.gid, workflow: 'main' },
    checkBack: async (gid: string) =>
      (await callBranch(app, 'check-back', { gid, trans_type: 'msg', branch_id: '00', op: 'msg' }))
        .status,
  };
}

function longTransaction(dialect: Dialect): Case {
  return async (s) => {
    let status: number | undefined;
    // The local transaction stays open until its prepare has a response.
    const checksBack: Interference = async ({ target }, forward) => {
      const response = await forward();
      if (target.endsWith('/prepare')) status ??= await checkBack(prepared[0]!);
      return response;
    };
    const { app, message, checkBack, prepared } = await shop(s, checksBack, dialect);
    await app.do('sendOnCommit', message);
    expect([status, await checkBack(prepared[0]!)]).toEqual([425, 200]);
    expect(await s.end(prepared[0])).toBe('succeed');
  };
}

function concurrentAttempts(dialect: Dialect): Case {
  return async (s) => {
    const { app, message, effects, prepared } = await shop(s, undefined, dialect);
    const values = await Promise.all([1, 2, 3, 4].map(() => app.do('sendOnCommit', message)));
    expect(values.map(String).toSorted()).toEqual(['done', 'repeated', 'repeated', 'repeated']);
    expect(await Promise.all(prepared.map((gid) => s.end(gid)))).toEqual(['succeed']);
    expect(await effects()).toEqual(['msg']);
  };
}

/** Nothing commits, and the gid is still free for a start that is valid. */
function rejectedStart(
  change: (saga: Commands['sagaOnCommit']) => Partial<Commands['sagaOnCommit']>,
): Case {
  return async (s) => {
    const { app, saga, effects } = await shop(s);
    await app.problem('sagaOnCommit', { ...saga, ...change(saga) });
    expect(await effects()).toEqual([]);
    expect(await app.do('sagaOnCommit', { ...saga, run: true })).toMatchObject({
      status: 'succeeded',
    });
  };
}

export const ON_COMMIT: Cases = {
  async 'a message has its payload and labels, and its gid begins with its id'(s) {
    const { app, message } = await shop(s);
    expect(await app.do('sendOnCommit', { ...message, labels: { order: '7' } })).toBe('done');
    const { gid = '' } = (await s.services.called('ship')).query;
    expect(gid).toMatch(new RegExp(`^${s.gid}\\.[\\w-]{22}$`));
    expect(s.services.payloads('ship')).toEqual([{ row: 1 }]);
    expect(await s.node.query(gid)).toMatchObject({ labels: { order: '7' } });
  },

  async 'long ids that begin alike are apart'(s) {
    const { app, message } = await shop(s);
    const stem = s.gid.padEnd(95, '-');
    for (const id of [`${stem}é1`, `${stem}é2`]) {
      expect(await app.do('sendOnCommit', { ...message, id })).toBe('done');
      expect(await app.do('sendOnCommit', { ...message, id })).toBe('repeated');
    }
    const { gid = '' } = (await s.services.called('ship', 2)).query;
    expect(gid.slice(0, -22)).toBe(`${stem}.`);
  },

  'of concurrent attempts, one commits': concurrentAttempts('postgres'),
  'on MariaDB, of concurrent attempts, one commits': concurrentAttempts('mysql'),

  async 'OI6: on MariaDB, each database has ids of its own, and a row of rc.5 counts for all'(s) {
    const { app, database, message } = await shop(s, undefined, 'mysql');
    const other = await s.app([], { database: await database.neighbour() });
    const sendBy = (id: string) =>
      [app, other].map((one) => () => one.do('sendOnCommit', { ...message, id }));
    const old = `${s.gid}-old`;
    await database.sendAsRc5(old);
    const values: unknown[] = [];
    for (const send of [s.gid, s.gid, old].flatMap(sendBy)) values.push(await send());
    expect(values).toEqual(['done', 'done', 'repeated', 'repeated', 'repeated', 'repeated']);
    await s.services.called('ship', 2);
  },

  async 'OI5: a barrier on another database does not answer a check-back at its URL'(s) {
    await s.skipsTime();
    const { app, message, prepared } = await shop(s, LOSES_SUBMITS);
    const other = await s.app([], { database: (await s.world.database('mysql')).url });
    // The first transaction on a table may have to create its id.
    await app.do('sendOnCommit', { ...message, id: `${s.gid}-first` });
    await app.do('sendOnCommit', { ...message, checkBack: other.url('check-back') });
    await s.node.skip(120_000);
    expect(await s.end(prepared[0])).toBe('succeed');
    expect(await s.node.query(prepared[1]!)).toMatchObject({ status: 'prepared' });
  },

  async 'OM4: a retry fails if a restore may have lost its message, and runs nothing'(s) {
    let gap = { min_age: 3_600, max_age: 7_200 };
    const { app, message } = await shop(s, async ({ target }, forward) =>
      target.includes('/query') ? json({ transaction: null, restore_gaps: [gap] }) : forward(),
    );
    await app.do('sendOnCommit', message);
    expect(await app.do('sendOnCommit', message)).toBe('repeated');
    gap = { min_age: 0, max_age: 3_600 };
    expect(await app.problem('sendOnCommit', message)).toMatchObject({ isOutcomeUnknown: true });
    expect(s.services.to('handler')).toHaveLength(1);
  },

  async 'while the cluster is down, further attempts hold no connection and run nothing'(s) {
    let isDown = true;
    const down = json({ code: 'NO_LEADER', message: 'no leader' }, 503);
    const { app, message, effects } = await shop(s, async (_, forward) =>
      isDown ? down : forward(),
    );
    await app.problem('sendOnCommit', message);
    expect(await app.problem('sendOnCommit', message)).toMatchObject({ isOutcomeUnknown: false });
    expect(s.services.to('handler')).toHaveLength(1);
    isDown = false;
    expect(await app.do('sendOnCommit', message)).toBe('done');
    expect(await effects()).toEqual(['msg']);
  },

  async 'PT5: a cancellation finds a workflow whose start is not submitted'(s) {
    const { app, start } = await shop(s, LOSES_SUBMITS);
    s.services.on('ship', NEVER);
    await app.do('workflowOnCommit', start);
    expect(await app.do('tryCancel', { workflow: 'main', gid: s.gid, reason: 'asked' })).toBe(
      'accepted',
    );
  },

  async 'a retry after the commit needs no cluster'(s) {
    let isDown = false;
    const { app, message } = await shop(s, async (_, forward) => (isDown ? BROKEN : forward()));
    await app.do('sendOnCommit', message);
    isDown = true;
    expect(await app.do('sendOnCommit', message)).toBe('repeated');
    expect(s.services.to('handler')).toHaveLength(1);
  },

  async 'an id under which a two-phase message has committed is done'(s) {
    const { app, database, message, effects } = await shop(s);
    expect(await database.commitMessage(s.gid)).toBe(true);
    expect(await app.do('sendOnCommit', message)).toBe('repeated');
    expect(await effects()).toEqual([]);
  },

  async 'a two-phase message does not commit under an id that was sent'(s) {
    const { app, database, message } = await shop(s);
    await app.do('sendOnCommit', message);
    expect(await database.commitMessage(s.gid)).toBe(false);
  },

  async 'a message whose local transaction is refused is not delivered'(s) {
    const { app, message, effects, prepared } = await shop(s);
    s.services.on('handler', instruct({ fail: 'no funds' }));
    expect(await app.problem('sendOnCommit', message)).toMatchObject({
      kind: 'failure',
      isOutcomeUnknown: false,
    });
    expect([await effects(), prepared, s.services.trace]).toEqual([[], [], ['handler']]);
  },

  async 'the check-back delivers a message whose submit never arrives'(s) {
    await s.skipsTime();
    const { app, message, effects, prepared } = await shop(s, LOSES_SUBMITS);
    expect(await app.do('sendOnCommit', message)).toBe('done');
    await s.node.skip(60_000);
    expect(await s.end(prepared[0])).toBe('succeed');
    expect([await effects(), s.services.trace]).toEqual([['msg'], ['handler', 'ship']]);
  },

  async 'in a handler, an id that another transaction has sent is no success and no refusal'(s) {
    const { app, message, effects } = await shop(s);
    const id = `${s.gid}-shared`;
    await app.do('sendOnCommit', { ...message, id });
    const text = JSON.stringify({ id, action: message.action, checkBack: message.checkBack });
    expect(await callBranch(app, 'send-on-commit', { gid: s.gid }, text)).toMatchObject({
      status: 500,
    });
    expect(await effects()).toEqual([]);
  },

  'a check-back does not wait for a long local transaction': longTransaction('postgres'),
  'on MariaDB, a check-back does not wait for a long local transaction': longTransaction('mysql'),

  async 'a saga starts once, with its gid, its labels and the payload that has committed'(s) {
    const { app, saga, effects } = await shop(s);
    s.services.on('handler', instruct({ throw: 'deadlock' }), echo);
    const given = { ...saga, labels: { order: '7' }, concurrencyKey: s.gid, run: true };
    await app.problem('sagaOnCommit', given);
    for (const row of [2, 3])
      expect(await app.do('sagaOnCommit', { ...given, argument: { row } })).toMatchObject({
        status: 'succeeded',
      });
    expect(s.services.to('ship')).toMatchObject([{ query: { gid: s.gid, trans_type: 'saga' } }]);
    expect(s.services.payloads('ship')).toEqual([{ row: 2 }]);
    expect(await s.node.query(s.gid)).toMatchObject({ labels: { order: '7' } });
    expect(await effects()).toEqual(['msg']);
  },

  async "a saga's handle reports its rollback"(s) {
    const { app, saga } = await shop(s);
    s.services.on('ship', REFUSE);
    expect(await app.do('sagaOnCommit', { ...saga, run: true })).toMatchObject({
      status: 'rolled-back',
    });
  },

  async 'a workflow starts once, with the input that has committed'(s) {
    const { app, start, effects } = await shop(s);
    s.services.on('handler', instruct({ fail: 'no stock' }), echo);
    const given = { ...start, labels: { order: '7' }, run: true };
    expect(await app.problem('workflowOnCommit', given)).toMatchObject({
      kind: 'failure',
      isOutcomeUnknown: false,
    });
    expect(await s.node.query(s.gid)).toBeUndefined();
    for (const row of [2, 3])
      expect(await app.do('workflowOnCommit', { ...given, argument: { row } })).toEqual({ row: 2 });
    expect(s.services.payloads('ship')).toEqual([{ row: 2 }]);
    expect(await s.node.query(s.gid)).toMatchObject({ labels: { order: '7' } });
    expect(await effects()).toEqual(['msg']);
  },

  async 'a handle waits for a start whose submit is lost'(s) {
    const polled = gate();
    const { app, start, prepared, checkBack } = await shop(s, (request, forward) => {
      if (request.target.includes('/query')) polled.open();
      return LOSES_SUBMITS(request, forward);
    });
    const result = app.do('workflowOnCommit', { ...start, run: true });
    await Promise.race([polled.held(), result]);
    const [gid = ''] = prepared;
    expect(await checkBack(gid)).toBe(200);
    await post(s.node.origin, '/api/dtmsvr/submit', { gid, trans_type: 'msg' });
    expect(await result).toEqual({ row: 1 });
  },

  async 'a start under a gid that is taken commits nothing'(s) {
    const { app, saga, start, effects } = await shop(s);
    await app.do('saga', { gid: s.gid, waitResult: true, steps: [s.sagaStep('other')] });
    expect(await app.problem('sagaOnCommit', saga)).toMatchObject({ kind: 'gidTaken' });
    expect(await app.problem('workflowOnCommit', start)).toMatchObject({ kind: 'gidTaken' });
    expect(await effects()).toEqual([]);
  },

  async 'a handle never reports the result of a saga that took its gid after the prepare'(s) {
    const [hasPrepared, isTaken, polled] = [gate(), gate(), gate()];
    let polls = 0;
    const { app, saga, prepared } = await shop(s, async ({ target }, forward) => {
      if (target.includes('/query') && ++polls === 3) polled.open();
      const response = await forward();
      if (target.endsWith('/prepareStart')) {
        hasPrepared.open();
        await isTaken.held();
      }
      return response;
    });
    const response = app.try('sagaOnCommit', { ...saga, run: true });
    await Promise.race([hasPrepared.held(), response]);
    const steps = [s.sagaStep('other')];
    await (await s.app()).do('saga', { gid: s.gid, waitResult: true, steps });
    isTaken.open();
    await Promise.race([polled.held(), response]);
    await s.node.repair(prepared[0] ?? '', 'force-stop');
    expect(await response).toHaveProperty('problem');
    expect(s.services.to('ship')).toEqual([]);
  },

  'a start that would be refused while its key is held is rejected': rejectedStart(({ gid }) => ({
    concurrencyKey: gid,
    refusesIfHeld: true,
  })),
  'a start that the cluster rejects commits nothing': rejectedStart(() => ({
    labels: Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`label${at}`, 'x'])),
  })),

  async 'a start on a node that lacks the route commits nothing'(s) {
    const { app, saga, effects } = await shop(s, async ({ target }, forward) =>
      target.endsWith('/prepareStart') ? { status: 404, body: '404 page not found' } : forward(),
    );
    expect(await app.problem('sagaOnCommit', saga)).toMatchObject({ isOutcomeUnknown: false });
    expect(await effects()).toEqual([]);
  },
};

export const PRUNING: Cases = {
  async 'an id is kept while the cluster needs its attempt'(s) {
    const { app, database, message } = await shop(s, LOSES_SUBMITS);
    await app.do('sendOnCommit', message);
    const unknown = `${s.gid}-unknown`;
    await callBranch(app, 'call', { gid: unknown });
    await database.age(s.gid);
    const { body } = await exchange(s.node.origin, { method: 'GET', target: '/v1/members' });
    await app.do('prune', { clusterId: (JSON.parse(body) as { clusterId: string }).clusterId });
    s.services.on('handler', OK);
    expect(await app.do('sendOnCommit', message)).toBe('repeated');
    await callBranch(app, 'call', { gid: unknown });
    expect(await database.effects(unknown)).toEqual(['action', 'action']);
  },
};
