// Validation, and numbers that a double cannot hold (docs/workflow-protocol.md §13).

import { expect } from 'vitest';
import type { Checked } from '../language.ts';
import { callBranch } from '../lib/branch-call.ts';
import { exchange } from '../lib/http.ts';
import { json } from '../lib/participants.ts';
import {
  type Case,
  type Cases,
  GO,
  returns,
  type Stage,
  variable,
  workflow,
} from '../lib/stage.ts';

const EXPIRED: Checked = { validUntil: 1 };
/** Long enough for a start and a call on a busy machine. */
const VALID_MS = 15_000;

function expiry(s: Stage, { validUntil }: Required<Checked>): Promise<true> {
  return s.until(async () => Date.now() > validUntil || undefined);
}

function invalidResult(changedSteps: readonly string[]): Case {
  return async (s) => {
    s.services.on('quote', json(EXPIRED));
    const body = [s.call('quote', { result: true }), s.call('ship')];
    const run = await s.run(workflow(body, { changedSteps }));
    await run.stuck(/quote.*it has expired/);
    await run.cancel();
    await s.hurrying(run.failure());
    expect(s.services.trace).toEqual(['quote', 'undo-quote']);
  };
}

export const VALUES: Cases = {
  async 'an input and a result that have expired block neither a replay nor a refund'(s) {
    const body = [
      s.call('quote', { result: true }),
      s.code('charge'),
      GO,
      returns('input', 'quote'),
    ];
    const app = await s.app([workflow(body)]);
    const offer = { validUntil: Date.now() + VALID_MS };
    s.services.on('quote', json(offer));
    const [kept, cancelled] = await Promise.all([
      s.start(app, offer),
      s.start(app, offer, `${s.gid}-2`),
    ]);
    await Promise.all([kept.waiting(), cancelled.waiting()]);
    await app.deploy();
    await expiry(s, offer);
    await kept.signal();
    expect(await kept.smoothResult()).toEqual([offer, offer]);
    await cancelled.cancel();
    expect(await cancelled.failure()).toMatchObject({ cause: 'cancelled' });
    expect(s.services.trace.slice(4)).toEqual(['undo-charge', 'undo-quote']);
  },

  async 'an invalid input starts nothing'(s) {
    const app = await s.app([workflow([s.call('charge')])]);
    const { message } = await app.problem('start', { ...s.handle(app).address, input: EXPIRED });
    expect(message).toContain('it has expired');
    expect(await s.node.query(s.gid)).toBeUndefined();
  },

  'an invalid result stops the workflow': invalidResult([]),
  'an invalid result stops the workflow although its step is listed': invalidResult(['quote']),

  async 'a handler rejects an expired payload, but not in the second phase'(s) {
    const app = await s.app();
    const offer = { validUntil: Date.now() - 3_600_000 };
    const statuses = [];
    for (const op of ['action', 'try', 'compensate', 'rollback', 'cancel', 'confirm'])
      statuses.push(
        (await callBranch(app, 'checked', { gid: s.gid, op }, JSON.stringify(offer))).status,
      );
    expect(statuses).toEqual([400, 400, 200, 200, 200, 200]);
    expect(s.services.reports('handler')).toEqual(
      Array.from({ length: 4 }, () => ({ argument: offer })),
    );
  },

  async 'a 64-bit id and a long decimal keep their digits through a replay'(s) {
    s.services.on('account', { body: '{"id":9007199254740993,"rate":0.12345678901234567890123}' });
    const account = s.call('account', { result: true, unchecked: true });
    const payload = [variable('account.id'), variable('account.rate')];
    const run = await s.run(workflow([account, GO, s.call('credit', { payload })]));
    await run.evict();
    await run.signal();
    await run.smoothResult();
    // A language without such numbers passes them on as strings.
    expect(s.services.to('credit')[0]?.text.replaceAll('"', '')).toBe(
      '[9007199254740993,0.12345678901234567890123]',
    );
  },

  async 'the numbers of a signal are the same live and in a replay'(s) {
    const price = { do: 'wait', name: 'price', signal: 'price' } as const;
    const charge = s.call('charge', { payload: [variable('price')] });
    const run = await s.run(
      workflow([price, charge, GO, returns('price')], { signals: { price: {} } }),
    );
    const text = JSON.stringify({ gid: s.gid, name: 'price', data: '{"b":10.50,"a":1e2}' });
    const target = '/api/dtmsvr/signalWorkflow';
    await exchange(s.node.origin, {
      target,
      text,
      headers: { 'content-type': 'application/json' },
    });
    await run.evict();
    await run.signal();
    expect(await run.smoothResult()).toEqual({ a: 100, b: 10.5 });
    expect(s.services.to('charge').map((call) => call.text)).toEqual(['[{"a":100,"b":10.5}]']);
  },
};
