// The option that makes a response count only with a receipt (docs/internals/protocol.md §10.7).

import { expect } from 'vitest';
import { callBranch } from '../lib/branch-call.ts';
import type { Reply } from '../lib/http.ts';
import { instruct, json, NEVER, OK, REFUSE } from '../lib/participants.ts';
import { type Cases, FAIL, type Stage } from '../lib/stage.ts';

const ENVELOPE = json({ code: 500, msg: 'system error' });

function withReceipt(reply: Reply): Reply {
  return { ...reply, headers: { ...reply.headers, 'assent-barrier': 'none' } };
}

function counts(s: Stage, ...names: readonly string[]): readonly number[] {
  return names.map((name) => s.services.to(name).length);
}

export const RECEIPTS: Cases = {
  async 'a saga takes no success, refusal or compensation without one'(s) {
    s.services.on('debit', ENVELOPE, REFUSE, withReceipt(OK));
    s.services.on('credit', REFUSE);
    s.services.on('undo-debit', ENVELOPE, withReceipt(OK));
    const steps = [s.sagaStep('debit'), s.sagaStep('credit', { requireReceipt: false })];
    await (await s.app()).do('saga', { gid: s.gid, requireReceipt: true, steps });
    expect(await s.hurrying(s.end())).toBe('failed');
    expect(counts(s, 'debit', 'credit', 'undo-credit', 'undo-debit')).toEqual([3, 1, 1, 2]);
  },

  async "a single step requires one, which the SDK's handler sends"(s) {
    const app = await s.app();
    s.services.on('debit', ENVELOPE, withReceipt(OK));
    s.services.on('handler', OK, instruct({ fail: 'no funds' }), OK);
    s.services.on('undo-debit', withReceipt(OK));
    const own = { action: app.url('plain'), compensate: app.url('plain'), requireReceipt: true };
    const steps = [
      s.sagaStep('other'),
      s.sagaStep('debit', { requireReceipt: true }),
      s.sagaStep('first', own),
      s.sagaStep('second', own),
    ];
    await app.do('saga', { gid: s.gid, steps });
    expect(await s.hurrying(s.end())).toBe('failed');
    expect(counts(s, 'other', 'debit', 'handler')).toEqual([1, 2, 4]);
  },

  async 'a try without one is cancelled, and so is retried until its cancel has one'(s) {
    s.services.on('try-room', ENVELOPE);
    s.services.on('cancel-room', ENVELOPE, withReceipt(OK));
    const branches = [s.tccBranch('room')];
    await (await s.app()).problem('tcc', { gid: s.gid, requireReceipt: true, branches });
    expect(await s.hurrying(s.end())).toBe('failed');
    expect(counts(s, 'confirm-room', 'cancel-room')).toEqual([0, 2]);
  },

  async 'a check-back without one delivers nothing'(s) {
    const database = await s.world.database();
    const app = await s.app([], { database: database.url }, await s.process());
    s.services.on('handler', NEVER);
    s.services.on('check', ENVELOPE, ENVELOPE, withReceipt(REFUSE));
    const steps = [{ action: s.services.url('deliver'), payload: {} }];
    const checkBack = s.services.url('check');
    const given = { gid: s.gid, requireReceipt: true, timeoutMs: 1_000, checkBack, steps } as const;
    app.try('message', given).catch(() => undefined);
    await s.services.called('check');
    expect(await s.hurrying(s.end())).toBe('failed');
    expect(counts(s, 'check', 'deliver')).toEqual([3, 0]);
  },

  async "the SDK's check-back sends one"(s) {
    const database = await s.world.database();
    const app = await s.app([], { database: database.url });
    const checkBack = (gid: string) =>
      callBranch(app, 'check-back', { gid, trans_type: 'msg', branch_id: '00', op: 'msg' });
    const steps = [{ action: s.services.url('deliver'), payload: {} }];
    await app.do('message', { gid: s.gid, checkBack: app.url('check-back'), steps });
    const headers = { 'assent-barrier': expect.stringMatching(/^(none|01)$/) as unknown };
    expect(await checkBack(s.gid)).toMatchObject({ status: 200, headers });
    expect(await checkBack(`${s.gid}-other`)).toMatchObject({ status: 409, headers });
  },
};

export const WORKFLOW_RECEIPTS: Cases = {
  async 'a call and its compensation count only with one'(s) {
    s.services.on('debit', ENVELOPE, REFUSE, withReceipt(OK));
    s.services.on('undo-debit', ENVELOPE, withReceipt(OK));
    const run = await s.run([s.call('other'), s.call('debit', { requireReceipt: true }), FAIL]);
    await s.hurrying(run.failure());
    expect(counts(s, 'debit', 'undo-debit', 'undo-other')).toEqual([3, 2, 1]);
  },
};
