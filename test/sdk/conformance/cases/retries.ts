// Tries that are retried, and retries that come after the cluster has forgotten their gid
// (docs/internals/protocol.md §10.9, §10.10).

import { expect } from 'vitest';
import { callBranch } from '../lib/branch-call.ts';
import type { Dialect } from '../lib/databases.ts';
import { RESET } from '../lib/http.ts';
import { instruct, json, OK, REFUSE, UNAVAILABLE } from '../lib/participants.ts';
import { type Case, type Cases, type Stage, workflow } from '../lib/stage.ts';

/** The barrier has these calls of an earlier transaction, whose gid the cluster does not know. */
async function forgotten(s: Stage, ops: readonly string[], branch_id = '01', dialect?: Dialect) {
  const database = await s.world.database(dialect);
  const app = await s.app([], { database: database.url });
  for (const op of ops)
    expect(await callBranch(app, 'call', { gid: s.gid, branch_id, op })).toMatchObject({
      status: 200,
    });
  return { app, url: app.url('call'), effects: () => database.effects(s.gid) };
}

function lateSaga(ops: readonly string[], dialect?: Dialect): Case {
  return async (s) => {
    const { app, url, effects } = await forgotten(s, ops, '01', dialect);
    const before = await effects();
    const debit = s.sagaStep('debit', { action: url, compensate: url });
    const end = await app.do('saga', {
      gid: s.gid,
      run: true,
      steps: [debit, s.sagaStep('credit')],
    });
    expect(end).toMatchObject({ status: 'rolled-back' });
    expect(s.services.to('credit')).toEqual([]);
    expect(await effects()).toEqual(before);
  };
}

/** A try that needs a receipt can be retried even without the declaration. */
function declared(s: Stage) {
  return {
    gid: s.gid,
    requireReceipt: false,
    branches: [{ ...s.tccBranch('a'), barrier: true as const }],
  };
}

export const RETRIES: Cases = {
  async 'a declared try is retried until it has a result'(s) {
    s.services.on('try-a', { status: 502 }, RESET, { status: 425 }, json({ hold: 1 }));
    expect(await (await s.app()).do('tcc', declared(s))).toEqual([{ hold: 1 }]);
    expect(await s.end()).toBe('succeed');
    expect(s.services.trace).toEqual(['try-a', 'try-a', 'try-a', 'try-a', 'confirm-a']);
    for (const { query } of s.services.calls)
      expect(query).toMatchObject({ gid: s.gid, branch_id: '01' });
  },

  async 'a declared try is not retried after its refusal'(s) {
    s.services.on('try-a', UNAVAILABLE, REFUSE, OK);
    await (await s.app()).problem('tcc', declared(s));
    expect(await s.end()).toBe('failed');
    expect(s.services.trace).toEqual(['try-a', 'try-a', 'cancel-a']);
  },

  async "a declared try is given up at the TCC's timeout"(s) {
    s.services.on('try-a', UNAVAILABLE);
    await (await s.app()).problem('tcc', { ...declared(s), timeoutMs: 3_000 });
    expect(await s.end()).toBe('failed');
    expect(s.services.to('confirm-a')).toEqual([]);
  },

  async 'a try that is not declared is sent once'(s) {
    s.services.on('try-a', UNAVAILABLE, OK);
    const branches = [s.tccBranch('a')];
    await (await s.app()).problem('tcc', { gid: s.gid, requireReceipt: false, branches });
    expect(await s.end()).toBe('failed');
    expect(s.services.trace).toEqual(['try-a', 'cancel-a']);
  },

  async 'a cancelled TCC is not moved to another gid'(s) {
    const app = await s.app();
    await app.problem('tcc', { ...declared(s), fail: 'no stock' });
    await s.end();
    const problem = await app.problem('tcc', declared(s));
    expect(problem.message).toMatch(/new gid/);
    expect(s.services.trace).toEqual(['try-a', 'cancel-a']);
  },

  'a late saga whose debit was compensated credits nothing': lateSaga(['action', 'compensate']),
  'a late saga whose compensation was empty credits nothing': lateSaga(['compensate']),
  'on MariaDB, a late saga credits nothing': lateSaga(['action', 'compensate'], 'mysql'),

  async 'a late TCC whose try was cancelled confirms nothing'(s) {
    const { app, url, effects } = await forgotten(s, ['try', 'cancel']);
    const branches = [{ try: url, confirm: url, cancel: url, payload: {} }, s.tccBranch('shop')];
    await app.problem('tcc', { gid: s.gid, branches });
    expect(await s.end()).toBe('failed');
    expect(await effects()).toEqual(['try', 'cancel']);
    expect(s.services.to('confirm-shop')).toEqual([]);
  },

  async 'a late workflow whose step was compensated goes no further'(s) {
    const { app, url, effects } = await forgotten(s, ['action', 'compensate'], 'debit');
    await app.deploy([workflow([s.call('debit', { url, compensate: { url } }), s.call('credit')])]);
    await (await s.start(app)).failure();
    expect(s.services.to('credit')).toEqual([]);
    expect(await effects()).toEqual(['action', 'compensate']);
  },

  async "a late action of dtm's workflows fails after its rollback"(s) {
    const { app } = await forgotten(s, ['action', 'rollback']);
    const { status, body, headers } = await callBranch(app, 'call', {
      gid: s.gid,
      trans_type: 'workflow',
    });
    expect([status, headers?.['assent-barrier']]).toEqual([409, '01']);
    expect(body).toMatch(/compensated/);
  },

  async 'a late action fails although its result is stored'(s) {
    const { app } = await forgotten(s, []);
    s.services.on('handler', instruct({ return: 'paid' }));
    const statuses = [];
    for (const op of ['action', 'action', 'compensate', 'action']) {
      const route = op === 'action' ? 'remember' : 'undo';
      statuses.push((await callBranch(app, route, { gid: s.gid, op })).status);
    }
    expect(statuses).toEqual([200, 200, 200, 409]);
  },

  async 'a late saga that had succeeded succeeds again, without an effect'(s) {
    const { app, url, effects } = await forgotten(s, ['action']);
    const steps = [s.sagaStep('debit', { action: url, compensate: url })];
    expect(await app.do('saga', { gid: s.gid, run: true, steps })).toMatchObject({
      status: 'succeeded',
    });
    expect(await effects()).toEqual(['action']);
  },
};
