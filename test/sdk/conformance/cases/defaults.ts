// The defaults of 1.0 (docs/reference/defaults.md), and a handler's verdict.

import { expect } from 'vitest';
import type { Statement } from '../language.ts';
import { type BranchIds, callBranch } from '../lib/branch-call.ts';
import type { Reply } from '../lib/http.ts';
import { instruct, json, OK, UNAVAILABLE } from '../lib/participants.ts';
import { type Cases, FAIL, GO, type Stage, workflow } from '../lib/stage.ts';

const LINE = { defaults: '1.0' } as const;
const PROVEN: Reply = { headers: { 'assent-barrier': 'none' } };
/** A middleware has turned the handler's 500 into this. */
const DENIED: Reply = { headers: { 'assent-barrier': 'none', 'assent-verdict': 'error' } };

function counts(s: Stage, ...names: readonly string[]): readonly number[] {
  return names.map((name) => s.services.to(name).length);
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
    s.services.on('cancel-room', PROVEN);
    const branches = [s.tccBranch('room')];
    await (await s.app()).problem('tcc', { gid: s.gid, requireReceipt: true, branches });
    expect(await s.end()).toBe('failed');
    expect(counts(s, 'confirm-room', 'cancel-room')).toEqual([0, 1]);
  },

  async 'a try that requires no receipt ignores it'(s) {
    s.services.on('try-room', DENIED);
    await (await s.app()).do('tcc', { gid: s.gid, branches: [s.tccBranch('room')] });
    expect(await s.end()).toBe('succeed');
  },
};

export const DEFAULTS: Cases = {
  async 'a saga needs receipts, except of a listed service and a step that opts out'(s) {
    s.services.on('debit', OK, DENIED, PROVEN);
    const app = await s.app([], { ...LINE, withoutReceipts: [s.services.url('mail')] });
    const steps = [
      s.sagaStep('debit'),
      s.sagaStep('mail'),
      s.sagaStep('log', { requireReceipt: false }),
    ];
    await app.do('saga', { gid: s.gid, steps });
    expect(await s.hurrying(s.end())).toBe('succeed');
    expect(counts(s, 'debit', 'mail', 'log')).toEqual([3, 1, 1]);
  },

  async "a transaction's option overrides them"(s) {
    const steps = [s.sagaStep('mail')];
    await (await s.app([], LINE)).do('saga', { gid: s.gid, requireReceipt: false, steps });
    expect(await s.end()).toBe('succeed');
  },

  async 'a message needs receipts'(s) {
    s.services.on('deliver', OK, PROVEN);
    const steps = [{ action: s.services.url('deliver'), payload: {} }];
    await (await s.app([], LINE)).do('message', { gid: s.gid, steps });
    expect(await s.hurrying(s.end())).toBe('succeed');
    expect(counts(s, 'deliver')).toEqual([2]);
  },

  async 'a try that needs a receipt is retried, and a listed service needs none'(s) {
    s.services.on('try-room', UNAVAILABLE, OK, DENIED, PROVEN);
    s.services.on('confirm-room', PROVEN);
    const withoutReceipts = ['try-car', 'confirm-car'].map((name) => s.services.url(name));
    const branches = [s.tccBranch('room'), s.tccBranch('car')];
    await (await s.app([], { ...LINE, withoutReceipts })).do('tcc', { gid: s.gid, branches });
    expect(await s.end()).toBe('succeed');
    expect(counts(s, 'try-room', 'try-car', 'confirm-car')).toEqual([4, 1, 1]);
  },

  async 'a try gives up at its third success without a receipt'(s) {
    s.services.on('cancel-room', PROVEN);
    const branches = [s.tccBranch('room')];
    const { message } = await (await s.app([], LINE)).problem('tcc', { gid: s.gid, branches });
    expect(message).toMatch(/Assent-Barrier.*without.?receipts/is);
    expect(await s.end()).toBe('failed');
    expect(counts(s, 'try-room', 'confirm-room')).toEqual([3, 0]);
  },

  async 'a saga and a TCC ask the cluster to remember a rollback of their gids'(s) {
    const bodies: string[] = [];
    const endpoint = await s.proxy(({ target, text }, forward) => {
      if (/\/(submit|prepare)$/.test(target)) bodies.push(text);
      return forward();
    });
    const app = await s.app([], { ...LINE, endpoints: [endpoint] });
    const given = { requireReceipt: false };
    await app.do('saga', { ...given, gid: s.gid, steps: [s.sagaStep('debit')] });
    await app.do('tcc', { ...given, gid: `${s.gid}-tcc`, branches: [s.tccBranch('room')] });
    const asking = expect.stringMatching(/remember_rollback\\":\s*true/) as unknown;
    expect(bodies.slice(0, 2)).toEqual([asking, asking]);
  },

  async 'a node that is too old gives a clear error, and no request goes without them'(s) {
    const bodies: string[] = [];
    const endpoint = await s.proxy(({ text }) => {
      bodies.push(text);
      const message =
        'Assent-Options has no field "defaults"; there are name, gid_retention_ms_min';
      const rejection = json({ code: 'INVALID_REQUEST', message }, 400);
      return Promise.resolve({ ...rejection, headers: { 'assent-code': 'INVALID_REQUEST' } });
    });
    const app = await s.app([workflow([GO])], { ...LINE, endpoints: [endpoint] });
    for (const problem of [
      await app.problem('saga', { gid: s.gid, steps: [s.sagaStep('debit')] }),
      await app.problem('start', { workflow: 'main', gid: s.gid, input: 1 }),
    ])
      expect(problem.message).toContain('need Assent 1.0.0-rc.5 or later');
    expect(bodies.filter((body) => body.includes(s.gid) && !body.includes('defaults'))).toEqual([]);
  },

  async 'a workflow that a client starts ends all or nothing'(s) {
    s.services.on('book', UNAVAILABLE, UNAVAILABLE, PROVEN);
    const payout = s.bareCall('payout', { idempotency: {}, pivot: true });
    const book = s.call('book', { retry: { maxAttempts: 1, initialMs: 10 } });
    const app = await s.app([workflow([payout, book])], LINE);
    await app.do('start', {
      workflow: 'main',
      gid: s.gid,
      input: 1,
      ...app.address,
    });
    expect(await s.hurrying(s.end())).toBe('succeed');
    expect(counts(s, 'payout', 'book')).toEqual([1, 3]);
  },
};

export const WORKFLOW_DEFAULTS: Cases = {
  async 'calls, compensations and cleanups need receipts, each by its own URL'(s) {
    s.services.on('debit', OK, DENIED, PROVEN);
    for (const name of ['undo-mail', 'undo-code', 'tell']) s.services.on(name, OK, PROVEN);
    const withoutReceipts = ['mail', 'undo-debit'].map((name) => s.services.url(name));
    const body: readonly Statement[] = [
      { do: 'onRollback', name: 'tell', url: s.services.url('tell'), payload: {} },
      s.bareCall('quote', { readOnly: true }),
      s.call('debit'),
      s.call('mail'),
      s.code('code', { compensate: { url: s.services.url('undo-code'), payload: {} } }),
      FAIL,
    ];
    const run = await s.start(await s.app([workflow(body)], { ...LINE, withoutReceipts }));
    await s.hurrying(run.failure());
    const names = ['quote', 'debit', 'mail', 'undo-code', 'undo-mail', 'undo-debit', 'tell'];
    expect(counts(s, ...names)).toEqual([1, 3, 1, 2, 2, 1, 2]);
  },

  async 'a call is parked at its third success without a receipt'(s) {
    const run = await s.start(await s.app([workflow([s.bareCall('mail')])], LINE));
    await s.until(async () => {
      const { obstacle } = await s.node.explain(s.gid);
      return (obstacle?.errorKind === 'no_receipt' && obstacle.nextTryMs === null) || undefined;
    });
    await s.until(async () => {
      const step = { branchId: 'mail', op: 'action', response: '{}' };
      return (await s.node.repair(s.gid, 'resolve-branch', step)) || undefined;
    });
    await run.result();
    expect(counts(s, 'mail')).toEqual([3]);
  },

  ...Object.fromEntries(
    (
      [
        ['adds', {}, LINE, 1],
        ['removes', LINE, {}, 2],
      ] as const
    ).map(([change, before, after, calls]) => [
      `a workflow and its child keep their rules when a deploy ${change} the line`,
      async (s: Stage) => {
        for (const name of ['debit', 'credit']) s.services.on(name, OK, PROVEN);
        const main = workflow([
          GO,
          s.call('debit'),
          { do: 'child', name: 'more', workflow: 'child' },
        ]);
        const app = await s.app([main, workflow([s.call('credit')], { name: 'child' })], before);
        const run = await s.start(app);
        await run.waiting();
        const { endpoints, handlerUrl } = app.settings;
        app.settings = { endpoints, handlerUrl, ...after };
        await app.deploy();
        await run.signal();
        await run.result();
        expect(counts(s, 'debit', 'credit')).toEqual([calls, calls]);
      },
    ]),
  ),

  async 'code without a patch does not run a workflow that has taken it'(s) {
    const app = await s.app([workflow([{ do: 'patched', id: 'fee' }, GO, s.call('debit')])], LINE);
    const run = await s.start(app);
    await run.waiting();
    await app.deploy([workflow([GO, s.call('debit')])]);
    await run.signal();
    await run.stuck(/nondeterminism.*patch:fee/s);
    expect(counts(s, 'debit')).toEqual([0]);
  },

  async 'a schedule must choose its overlap'(s) {
    const app = await s.app([workflow([GO], { safe: true })], LINE);
    const schedule = { id: s.gid, workflow: 'main', input: 1, everyMs: 3_600_000, paused: true };
    expect((await app.problem('schedule', schedule)).message).toMatch(/overlap/i);
    await app.do('schedule', { ...schedule, overlap: 'skip' });
  },
};
