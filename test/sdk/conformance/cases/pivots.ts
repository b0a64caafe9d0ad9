// Steps that cannot be undone (docs/reference/pivots.md).

import { expect } from 'vitest';
import type { CallStatement, CodeStatement } from '../language.ts';
import type { Handle } from '../lib/handle.ts';
import { RESET, refusingAddress } from '../lib/http.ts';
import { gate, instruct, json, NEVER, UNAVAILABLE } from '../lib/participants.ts';
import { type Case, type Cases, COMMIT, GO, type Stage, workflow } from '../lib/stage.ts';

type Kind = 'call' | 'code';
type Outcome = 'paid' | 'declined';
type Options = Pick<CodeStatement, 'barrier' | 'idempotency' | 'retry'>;

const HOUR_MS = 3_600_000;
const RESPONSES = {
  call: { paid: json({}), declined: json({}, 402), lost: RESET },
  code: {
    paid: instruct({}),
    declined: instruct({ fail: 'declined' }),
    lost: instruct({ throw: 'timeout' }),
  },
} as const;

function bareCode(s: Stage, name: string): CodeStatement {
  return {
    do: 'code',
    name,
    url: s.services.url(name),
    timeoutMs: HOUR_MS,
    retry: { initialMs: 10 },
  };
}

function payout(s: Stage, kind: Kind, options: Options = {}): CallStatement | CodeStatement {
  const step = kind === 'call' ? s.bareCall('payout', { refusedBy: [402] }) : bareCode(s, 'payout');
  return { ...step, ...options, pivot: true };
}

async function expectEnd(s: Stage, run: Handle, outcome: Outcome): Promise<void> {
  const isPaid = outcome === 'paid';
  const committed = isPaid ? ['debit', 'payout'] : [];
  expect(await run.failure()).toMatchObject({
    isOutcomeUnknown: isPaid,
    committed,
    effects: committed.map((step) => ({ gid: s.gid, step, state: 'done' })),
  });
  expect(s.services.to('undo-debit')).toHaveLength(isPaid ? 0 : 1);
}

function abortedInFlight(kind: Kind, outcome: Outcome): Case {
  return async (s) => {
    const { held, open } = gate();
    s.services.on('payout', held);
    s.services.on('read', NEVER);
    const read = { ...bareCode(s, 'read'), readOnly: true, async: true } as const;
    // The read begins later, because a pivot may not begin while another step is running.
    const run = await s.run([
      s.call('debit'),
      { ...payout(s, kind), async: true },
      { do: 'sleep', name: 'pause', ms: 1 },
      read,
      { do: 'await', name: 'payout' },
      s.call('book'),
    ]);
    await s.services.called('payout');
    const { dropped } = await s.services.called('read');
    expect(await s.node.repair(s.gid, 'abort', { now: true })).toBe(true);
    const cancel = { ...run.address, reason: 'asked', viaWorker: true };
    expect(await run.app.do('cancel', cancel)).toBe('pending');
    // The worker cancels other code once it knows of the rollback.
    await dropped;
    open(RESPONSES[kind][outcome]);
    await expectEnd(s, run, outcome);
    expect([s.services.to('payout').length, s.services.to('book').length]).toEqual([1, 0]);
  };
}

function cancelledAllOrNothing(outcome: Outcome): Case {
  return async (s) => {
    const { held, open } = gate();
    s.services.on('payout', held);
    const run = await s.run([s.call('debit'), payout(s, 'call'), s.call('book')]);
    await s.services.called('payout');
    const tryCancel = () => run.app.do('tryCancel', { ...run.address, reason: 'asked' });
    expect(await tryCancel()).toBe('pending');
    open(RESPONSES.call[outcome]);
    await (outcome === 'paid' ? run.result() : expectEnd(s, run, outcome));
    expect([await tryCancel(), s.services.to('book').length]).toEqual(
      outcome === 'paid' ? ['too_late', 1] : ['accepted', 0],
    );
  };
}

function repeatedInRollback(kind: Kind, options: Options, outcome: Outcome): Case {
  return async (s) => {
    s.services.on('payout', RESPONSES[kind].lost, RESPONSES[kind][outcome]);
    const retry = { maxAttempts: 1, initialMs: 10 };
    const body = [s.call('debit'), payout(s, kind, { ...options, retry })];
    const run = await s.run(workflow(body, { onTimeout: 'cancel' }));
    await s.hurrying(expectEnd(s, run, outcome));
    expect(s.services.trace.slice(0, 3)).toEqual(['debit', 'payout', 'payout']);
  };
}

function atMostOnce(kind: Kind): Case {
  return async (s) => {
    s.services.on('payout', RESPONSES[kind].lost, RESPONSES[kind].paid);
    const run = await s.run([s.call('debit'), payout(s, kind)]);
    await run.stuck(/txn resolve/);
    expect(await run.cancel()).toBe('pending');
    await run.stuck(/txn resolve/);
    expect(await s.node.repair(s.gid, 'force-stop')).toBe(true);
    expect((await run.failure()).effects).toEqual([
      { gid: s.gid, step: 'debit', state: 'done' },
      { gid: s.gid, step: 'payout', state: 'in_doubt' },
    ]);
    expect(s.services.trace).toEqual(['debit', 'payout']);
  };
}

export const PIVOTS: Cases = {
  'an all-or-nothing cancellation lets a paid workflow finish': cancelledAllOrNothing('paid'),
  'an all-or-nothing cancellation rolls back a declined one': cancelledAllOrNothing('declined'),

  async 'a word in the data of a 2xx response leaves it in doubt'(s) {
    const echoes = [json('BOILER FAILURE'), json({ note: { dtm_result: 'FAILURE' } })];
    s.services.on('payout', ...echoes, json({ dtm_result: 'SUCCESS', note: 'FAILURE' }));
    const run = await s.run([s.call('debit'), payout(s, 'call', { barrier: true })]);
    await run.result();
    expect([s.services.to('payout').length, s.services.to('undo-debit').length]).toEqual([3, 0]);
  },

  async 'a 2xx response that states a failure refuses it'(s) {
    s.services.on('payout', json({ dtm_result: 'FAILURE' }));
    await expectEnd(s, await s.run([s.call('debit'), payout(s, 'call')]), 'declined');
  },

  'a call that is aborted in flight and pays keeps the debit': abortedInFlight('call', 'paid'),
  'a call that is aborted in flight and declined undoes the debit': abortedInFlight(
    'call',
    'declined',
  ),
  'code that is aborted in flight and pays keeps the debit': abortedInFlight('code', 'paid'),
  'code that is aborted in flight and declined undoes the debit': abortedInFlight(
    'code',
    'declined',
  ),

  'a rollback repeats a call with a key': repeatedInRollback('call', { idempotency: {} }, 'paid'),
  'a rollback repeats code with a key': repeatedInRollback('code', { idempotency: {} }, 'declined'),
  'a rollback repeats code with a barrier': repeatedInRollback('code', { barrier: true }, 'paid'),

  'a call without a key or a barrier is sent at most once': atMostOnce('call'),
  'code without a key or a barrier runs at most once': atMostOnce('code'),

  async 'the cluster repeats the request of a call with a barrier, and knows its refusals'(s) {
    const declined = { ...RESPONSES.call.declined, headers: { 'assent-barrier': '01' } };
    s.services.on('payout', UNAVAILABLE, declined);
    const request = { method: 'PUT', headers: { authorization: 'Bearer k' } } as const;
    const step = s.bareCall('payout', {
      ...request,
      payload: { cents: 5 },
      refusedBy: [402],
      retry: { initialMs: HOUR_MS },
      pivot: true,
      barrier: true,
    });
    const run = await s.run([s.call('debit'), step]);
    await run.stuck(/503/);
    await run.app.deploy();
    run.app.isUnreachable = true;
    expect(await s.node.repair(s.gid, 'abort', { now: true })).toBe(true);
    await s.hurrying(expectEnd(s, run, 'declined'));
    const sent = {
      ...request,
      text: '{"cents":5}',
      query: { gid: s.gid, branch_id: 'payout', op: 'action' },
    };
    expect(s.services.to('payout')).toMatchObject([sent, sent]);
  },

  async 'a refusal of code with a barrier counts after an attempt whose receipt was empty'(s) {
    s.services.on('payout', RESPONSES.code.lost, RESPONSES.code.declined);
    await expectEnd(
      s,
      await s.run([s.call('debit'), payout(s, 'code', { barrier: true })]),
      'declined',
    );
    expect(s.services.trace).toEqual(['debit', 'payout', 'payout', 'undo-debit']);
  },

  async 'a call whose connection was refused lets the rollback go on'(s) {
    const step = payout(s, 'call', { retry: { maxAttempts: 2, initialMs: 10 } });
    const run = await s.run([s.call('debit'), { ...step, url: await refusingAddress() }]);
    await expectEnd(s, run, 'declined');
  },

  async 'a cancellation after the commit is too late for the pivot, and undoes only later steps'(
    s,
  ) {
    const run = await s.run([s.call('debit'), payout(s, 'call'), COMMIT, s.call('book'), GO]);
    await run.evict();
    expect(await run.cancel()).toBe('too_late');
    await expectEnd(s, run, 'paid');
    expect(s.services.trace).toEqual(['debit', 'payout', 'book', 'undo-book']);
  },
};
