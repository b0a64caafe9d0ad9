// A response counts only with a receipt (docs/internals/protocol.md §10.7).

import { expect } from 'vitest';
import type { Statement } from '../language.ts';
import { type BranchIds, callBranch } from '../lib/branch-call.ts';
import { RESET, type Reply, refusingAddress } from '../lib/http.ts';
import {
  type Behaviour,
  bare,
  instruct,
  json,
  OK,
  REFUSE,
  UNAVAILABLE,
} from '../lib/participants.ts';
import { type Case, type Cases, FAIL, type Stage, workflow } from '../lib/stage.ts';
import { LOSES_SUBMITS } from './on-commit.ts';

/** What a gateway makes of an error. */
const ENVELOPE = bare(json({ code: 500, msg: 'system error' }));
const STRAYS = [ENVELOPE, ENVELOPE, ENVELOPE, ENVELOPE] as const;
/** A middleware has turned the handler's 500 into this. */
const DENIED: Reply = { headers: { 'assent-verdict': 'error' } };

function parked(s: Stage): Promise<true> {
  return s.until(async () => {
    const { obstacle } = await s.node.explain(s.gid);
    return (obstacle?.errorKind === 'no_receipt' && obstacle.nextTryMs === null) || undefined;
  });
}

/** A message whose check-back goes to the participant `check`. Resolves with its gid. */
async function prepared(s: Stage): Promise<string> {
  await s.skipsTime();
  const database = await s.world.database();
  const endpoints = [await s.proxy(LOSES_SUBMITS)];
  const app = await s.app([], { database: database.url, endpoints });
  const urls = { action: s.services.url('deliver'), checkBack: s.services.url('check') };
  await app.do('sendOnCommit', { id: s.gid, ...urls, argument: null });
  await s.node.skip(60_000);
  return (await s.services.called('check')).query['gid']!;
}

/** The service may have no barrier, and may have executed the try. */
function triedOnce(response: Behaviour): Case {
  return async (s) => {
    s.services.on('try-room', response, OK);
    const branches = [s.tccBranch('room')];
    const { kind, message } = await (await s.app()).problem('tcc', { gid: s.gid, branches });
    expect(kind).not.toBe('failure');
    expect(message).toMatch(/not retried.*no receipt.*declare.*barrier/is);
    expect(await s.end()).toBe('failed');
    expect(s.services.trace).toEqual(['try-room', 'cancel-room']);
  };
}

/** The first response shows that an SDK's handler serves the try. */
function triedAgain(first: Behaviour): Case {
  return async (s) => {
    s.services.on('try-room', first, bare({ status: 504 }), RESET, DENIED, OK);
    const branches = [s.tccBranch('room')];
    await (await s.app()).do('tcc', { gid: s.gid, timeoutMs: 600_000, branches });
    expect(await s.end()).toBe('succeed');
    expect(s.services.counts('try-room', 'confirm-room')).toEqual([5, 1]);
  };
}

export const VERDICTS: Cases = {
  async "a handler's response says what the handler gave"(s) {
    const app = await s.app();
    const gave = [
      OK,
      instruct({ fail: 'no' }),
      instruct({ ongoing: 'soon' }),
      instruct({ throw: 'x' }),
    ];
    s.services.on('handler', ...gave);
    for (const verdict of ['success', 'refusal', 'ongoing', 'error']) {
      const ids: BranchIds = { gid: `${s.gid}-${verdict}` };
      const receipt = expect.stringMatching(/^(none|01)$/) as unknown;
      const headers = { 'assent-barrier': receipt, 'assent-verdict': verdict };
      expect(await callBranch(app, 'plain', ids)).toMatchObject({ headers });
    }
  },

  async 'a try whose verdict denies its success is cancelled'(s) {
    s.services.on('try-room', DENIED);
    const branches = [s.tccBranch('room')];
    await (await s.app()).problem('tcc', { gid: s.gid, timeoutMs: 5_000, branches });
    expect(await s.end()).toBe('failed');
    expect(s.services.counts('confirm-room', 'cancel-room')).toEqual([0, 1]);
  },

  async 'a try that requires no receipt ignores it'(s) {
    s.services.on('try-room', DENIED);
    const branches = [s.tccBranch('room')];
    await (await s.app()).do('tcc', { gid: s.gid, requireReceipt: false, branches });
    expect(await s.end()).toBe('succeed');
  },
};

export const RECEIPTS: Cases = {
  async 'a saga takes no success, refusal or compensation without one'(s) {
    s.services.on('debit', ENVELOPE, bare(REFUSE), DENIED, OK);
    s.services.on('credit', bare(REFUSE));
    s.services.on('undo-credit', bare(OK));
    s.services.on('undo-debit', ENVELOPE, OK);
    const steps = [s.sagaStep('debit'), s.sagaStep('credit', { requireReceipt: false })];
    await (await s.app()).do('saga', { gid: s.gid, steps });
    expect(await s.hurrying(s.end())).toBe('failed');
    expect(s.services.counts('debit', 'credit', 'undo-credit', 'undo-debit')).toEqual([4, 1, 1, 2]);
  },

  async 'a listed service needs none'(s) {
    const names = ['mail', 'try-car', 'confirm-car'];
    for (const name of names) s.services.on(name, bare(OK));
    const app = await s.app([], { withoutReceipts: names.map((name) => s.services.url(name)) });
    await app.do('saga', { gid: s.gid, steps: [s.sagaStep('mail')] });
    await app.do('tcc', { gid: `${s.gid}-tcc`, branches: [s.tccBranch('car')] });
    expect([await s.end(), await s.end(`${s.gid}-tcc`)]).toEqual(['succeed', 'succeed']);
    expect(s.services.counts(...names)).toEqual([1, 1, 1]);
  },

  async "a single step requires one, which the SDK's handler sends"(s) {
    const app = await s.app();
    s.services.on('other', bare(OK));
    s.services.on('undo-other', bare(OK));
    s.services.on('debit', ENVELOPE, OK);
    s.services.on('handler', OK, instruct({ fail: 'no funds' }), OK);
    const own = { action: app.url('plain'), compensate: app.url('plain'), requireReceipt: true };
    const steps = [
      s.sagaStep('other'),
      s.sagaStep('debit', { requireReceipt: true }),
      s.sagaStep('first', own),
      s.sagaStep('second', own),
    ];
    await app.do('saga', { gid: s.gid, requireReceipt: false, steps });
    expect(await s.hurrying(s.end())).toBe('failed');
    expect(s.services.counts('other', 'debit', 'handler')).toEqual([1, 2, 4]);
  },

  async 'a message needs one'(s) {
    s.services.on('deliver', ENVELOPE, OK);
    const steps = [{ action: s.services.url('deliver'), payload: {} }];
    await (await s.app()).do('message', { gid: s.gid, steps });
    expect(await s.hurrying(s.end())).toBe('succeed');
    expect(s.services.counts('deliver')).toEqual([2]);
  },

  async "a service that never sends one executes a saga's action once"(s) {
    s.services.on('mail', bare(OK));
    await (await s.app()).do('saga', { gid: s.gid, steps: [s.sagaStep('mail')] });
    await parked(s);
    expect(s.services.trace).toEqual(['mail']);
  },

  async "a saga's action is retried through stray 200s once its route has sent one"(s) {
    s.services.on('debit', OK, ENVELOPE, ENVELOPE, ENVELOPE, OK);
    const app = await s.app();
    for (const gid of [`${s.gid}-first`, s.gid]) {
      await app.do('saga', { gid, retryIntervalMs: 1_000, steps: [s.sagaStep('debit')] });
      expect(await s.end(gid)).toBe('succeed');
    }
    expect(s.services.counts('debit')).toEqual([5]);
  },

  async 'a service that never sends one executes a try once'(s) {
    s.services.on('try-room', bare(OK));
    s.services.on('cancel-room', ENVELOPE, OK);
    const branches = [s.tccBranch('room')];
    const { message } = await (await s.app()).problem('tcc', { gid: s.gid, branches });
    expect(message).toMatch(/Assent-Barrier.*without.?receipts/is);
    expect(await s.hurrying(s.end())).toBe('failed');
    expect(s.services.trace).toEqual(['try-room', 'cancel-room', 'cancel-room']);
  },

  'a try at an unknown route is not retried after a 504': triedOnce(bare({ status: 504 })),
  'a try at an unknown route is not retried after a 425': triedOnce(bare({ status: 425 })),
  'a try at an unknown route is not retried after a 409 without one': triedOnce(bare(REFUSE)),
  'a try at an unknown route is not retried after a closed connection': triedOnce(RESET),

  'a try is retried after an error that has one': triedAgain(UNAVAILABLE),
  'a try is retried after a 425 that has one': triedAgain({ status: 425 }),
  "a try is retried after an error that has only a handler's verdict": triedAgain(
    bare({ ...DENIED, status: 500 }),
  ),

  async "a try is retried after an error and a 425 of the SDK's handler"(s) {
    const app = await s.app();
    s.services.on('handler', instruct({ throw: 'x' }), instruct({ ongoing: 'soon' }), OK);
    const branches = [{ ...s.tccBranch('room'), try: app.url('plain') }];
    await app.do('tcc', { gid: s.gid, timeoutMs: 600_000, branches });
    expect(await s.end()).toBe('succeed');
    expect(s.services.counts('handler', 'confirm-room')).toEqual([3, 1]);
  },

  async 'a try at an unknown route is retried while its connection is refused'(s) {
    const app = await s.app();
    const branches = [{ ...s.tccBranch('room'), try: `${await refusingAddress()}/try-room` }];
    const startMs = performance.now();
    const { message } = await app.problem('tcc', { gid: s.gid, timeoutMs: 3_000, branches });
    expect(message).not.toMatch(/not retried/);
    // No pause is long enough to end the retries earlier.
    expect(performance.now() - startMs).toBeGreaterThan(700);
    expect(await s.end()).toBe('failed');
  },

  async 'a try is retried through stray 200s once its route has sent one'(s) {
    s.services.on('try-room', OK, ...STRAYS, OK);
    const app = await s.app();
    for (const gid of [`${s.gid}-first`, s.gid]) {
      const branch = { ...s.tccBranch('room'), try: s.services.url('try-room?v=2') };
      await app.do('tcc', { gid, timeoutMs: 600_000, branches: [branch] });
      expect(await s.end(gid)).toBe('succeed');
    }
    expect(s.services.counts('try-room', 'confirm-room')).toEqual([6, 2]);
  },

  async 'a receipt proves nothing of a try with another query'(s) {
    s.services.on('try-room', OK, bare(OK));
    const app = await s.app();
    const branchOf = (service: string) => ({
      ...s.tccBranch('room'),
      try: s.services.url(`try-room?service=${service}`),
    });
    await app.do('tcc', { gid: `${s.gid}-first`, branches: [branchOf('sdk')] });
    await app.problem('tcc', { gid: s.gid, branches: [branchOf('plain')] });
    expect([await s.end(), s.services.counts('try-room')]).toEqual(['failed', [2]]);
  },

  async 'a try that declares a barrier is retried through stray 200s'(s) {
    s.services.on('try-room', ...STRAYS, OK);
    const branches = [{ ...s.tccBranch('room'), barrier: true as const }];
    await (await s.app()).do('tcc', { gid: s.gid, timeoutMs: 600_000, branches });
    expect(await s.end()).toBe('succeed');
    expect(s.services.counts('try-room', 'confirm-room')).toEqual([5, 1]);
  },

  async 'a check-back without one delivers nothing, and is never parked'(s) {
    s.services.on('check', ...STRAYS, REFUSE);
    const gid = await prepared(s);
    const status = await s.until(async () => {
      await s.node.skip(60_000);
      const { status: now } = (await s.node.query(gid))!;
      return now === 'succeed' || now === 'failed' ? now : undefined;
    });
    expect([status, s.services.to('deliver')]).toEqual(['failed', []]);
    expect(s.services.to('check').length).toBeGreaterThan(STRAYS.length);
  },

  async "the SDK's check-back sends one"(s) {
    const database = await s.world.database();
    const app = await s.app([], { database: database.url });
    const checkBack = (gid: string) =>
      callBranch(app, 'check-back', { gid, trans_type: 'msg', branch_id: '00', op: 'msg' });
    await database.commitMessage(s.gid);
    const headers = { 'assent-barrier': expect.stringMatching(/^(none|01)$/) as unknown };
    expect(await checkBack(s.gid)).toMatchObject({ status: 200, headers });
    expect(await checkBack(`${s.gid}-other`)).toMatchObject({ status: 409, headers });
  },
};

export const WORKFLOW_RECEIPTS: Cases = {
  async 'a call and its compensation count only with one'(s) {
    s.services.on('debit', ENVELOPE, bare(REFUSE), OK);
    s.services.on('undo-debit', ENVELOPE, OK);
    const run = await s.run([s.call('other'), s.call('debit'), FAIL]);
    await s.hurrying(run.failure());
    expect(s.services.counts('debit', 'undo-debit', 'undo-other')).toEqual([3, 2, 1]);
  },

  async 'calls, compensations and cleanups need one, each by its own URL'(s) {
    for (const name of ['quote', 'mail', 'undo-debit']) s.services.on(name, bare(OK));
    s.services.on('debit', ENVELOPE, DENIED, OK);
    for (const name of ['undo-mail', 'undo-code', 'tell']) s.services.on(name, ENVELOPE, OK);
    const withoutReceipts = ['quote', 'mail', 'undo-debit'].map((name) => s.services.url(name));
    const body: readonly Statement[] = [
      { do: 'onRollback', name: 'tell', url: s.services.url('tell'), payload: {} },
      s.bareCall('quote', { readOnly: true }),
      s.call('debit'),
      s.call('mail'),
      s.code('code', { compensate: { url: s.services.url('undo-code'), payload: {} } }),
      FAIL,
    ];
    const run = await s.start(await s.app([workflow(body)], { withoutReceipts }));
    await s.hurrying(run.failure());
    const names = ['quote', 'debit', 'mail', 'undo-code', 'undo-mail', 'undo-debit', 'tell'];
    expect(s.services.counts(...names)).toEqual([1, 3, 1, 2, 2, 1, 2]);
  },

  async 'a service that never sends one executes a call once'(s) {
    s.services.on('mail', bare(OK));
    const run = await s.run([s.bareCall('mail')]);
    await parked(s);
    await s.until(async () => {
      const step = { branchId: 'mail', op: 'action', response: '{}' };
      return (await s.node.repair(s.gid, 'resolve-branch', step)) || undefined;
    });
    await run.result();
    expect(s.services.trace).toEqual(['mail']);
  },

  async 'a service that never sends one executes a compensation once'(s) {
    s.services.on('undo-debit', bare(OK));
    await s.run([s.call('debit'), FAIL]);
    await parked(s);
    expect(s.services.trace).toEqual(['debit', 'undo-debit']);
  },

  async 'a call is retried through stray 200s once its route has sent one'(s) {
    s.services.on('debit', OK, ...STRAYS, OK);
    const run = await s.run([s.call('debit', { url: s.services.url('debit?v=2') })]);
    await run.result();
    await (await s.start(run.app, 1, `${s.gid}-second`)).result();
    expect(s.services.counts('debit')).toEqual([6]);
  },

  async 'a read-only call is never parked'(s) {
    s.services.on('quote', ...STRAYS, OK);
    await (await s.run([s.bareCall('quote', { readOnly: true, requireReceipt: true })])).result();
    expect(s.services.counts('quote')).toEqual([5]);
  },
};
