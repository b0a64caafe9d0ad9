// Every ending respects a payout (docs/reference/pivots.md).

import { expect } from 'vitest';
import type { CallStatement, Definition, Statement } from '../language.ts';
import type { Handle } from '../lib/handle.ts';
import { gate, instruct, json, UNAVAILABLE } from '../lib/participants.ts';
import {
  type Case,
  type Cases,
  COMMIT,
  FAIL,
  GO,
  returns,
  type Stage,
  variable,
  workflow,
} from '../lib/stage.ts';

const TWICE = { retry: { maxAttempts: 2, initialMs: 10 } } as const;
const OUTAGE = [UNAVAILABLE, UNAVAILABLE, UNAVAILABLE, UNAVAILABLE] as const;

function payout(s: Stage, more: Partial<CallStatement> = {}): CallStatement {
  return s.bareCall('payout', { idempotency: {}, refusedBy: [402], pivot: true, ...more });
}

/** The second replay finds the payment committed by the cluster, and must still report its commit. */
function bookingAfterCommit(pay: (s: Stage) => Statement): Case {
  return async (s) => {
    s.services.on('book', ...OUTAGE, json({}));
    const body = [pay(s), GO, COMMIT, s.call('book', TWICE)];
    const run = await s.run(workflow(body), workflow([payout(s)], { name: 'payer' }));
    await run.evict();
    await run.signal();
    await run.result();
    expect(s.services.counts('payout', 'book', 'undo-book')).toEqual([1, 5, 0]);
  };
}

type Ending = Pick<Definition, 'onTimeout'>;

/** The second generation pays, and its booking runs out of attempts. */
async function continued(s: Stage, before: Ending, after: Ending): Promise<Handle> {
  s.services.on('book', ...OUTAGE, json({}));
  const body: readonly Statement[] = [
    { do: 'if', value: variable('input'), equals: 1, yes: [GO, { do: 'continueAsNew', value: 2 }] },
    payout(s),
    s.call('book', TWICE),
  ];
  const run = await s.run(workflow(body, before));
  await run.waiting();
  await run.app.deploy([workflow(body, after)]);
  await run.signal();
  return run;
}

/** The cancellation comes while the first payout is under way. */
async function cancelledInPayout(s: Stage, ...later: readonly Statement[]): Promise<Handle> {
  const { held, open } = gate();
  s.services.on('payout', held);
  const run = await s.run([payout(s), ...later]);
  await s.services.called('payout');
  expect(await run.cancel()).toBe('pending');
  open(json({}));
  return run;
}

function nextPayout(s: Stage): CallStatement {
  return s.bareCall('next', { idempotency: {}, pivot: true });
}

function cleanup(s: Stage): Statement {
  s.services.on('free', instruct({}));
  return { do: 'onRollback', name: 'free', url: s.services.url('free'), isCode: true };
}

export const ENDINGS: Cases = {
  async 'a cancellation lets a payout be booked, and the workflow succeed'(s) {
    await (await cancelledInPayout(s, COMMIT, s.call('book'))).result();
    expect(s.services.trace).toEqual(['payout', 'book']);
  },

  async 'a cancellation stops a subscription before its next charge'(s) {
    const run = await cancelledInPayout(s, s.call('book'), COMMIT, nextPayout(s));
    expect(await run.failure()).toMatchObject({ cause: 'cancelled', isOutcomeUnknown: true });
    expect(s.services.trace).toEqual(['payout', 'book']);
  },

  async 'a cancellation stops a workflow that continues as new'(s) {
    const run = await cancelledInPayout(s, s.call('book'), { do: 'continueAsNew', value: 2 });
    expect(await run.failure()).toMatchObject({ cause: 'cancelled' });
    expect(s.services.trace).toEqual(['payout', 'book']);
  },

  async 'a timeout lets two pivots without a commit between them run, and stops the third'(s) {
    await s.skipsTime();
    const third = s.bareCall('third', { idempotency: {}, pivot: true });
    const run = await s.run(
      workflow([payout(s), GO, nextPayout(s), COMMIT, third], { timeoutMs: 60_000 }),
    );
    await run.evict();
    await s.node.skip(120_000);
    await run.signal();
    expect(await run.failure()).toMatchObject({ cause: 'timeout' });
    expect(s.services.trace).toEqual(['payout', 'next']);
  },

  async 'the timeout of a wait after a payout is no refusal, and a late signal counts'(s) {
    const wait = { ...GO, timeoutMs: 50, failsOnTimeout: true } as const;
    const run = await s.run([payout(s), wait, s.call('book'), returns('go')]);
    await run.stuck(/Send the signal/);
    await run.signal('go', 'returned');
    expect(await run.result()).toBe('returned');
    expect(s.services.trace).toEqual(['payout', 'book']);
  },

  async 'a workflow that ends before its first run has its cleanups run, and no step'(s) {
    const app = await s.app();
    const start = { workflow: 'main', gid: s.gid, input: 1, queue: s.gid };
    await app.do('start', start);
    expect(await s.handle(app).cancel()).toBe('accepted');
    await s.app([workflow([cleanup(s), s.call('debit')])], { queue: s.gid });
    expect(await s.handle(app).failure()).toMatchObject({ isOutcomeUnknown: false });
    expect(s.services.trace).toEqual(['free']);
    expect(s.services.reports('free')).toMatchObject([{ isAllUndone: true }]);
  },

  async 'a cleanup after a payout learns that effects remain'(s) {
    await (await s.run([cleanup(s), payout(s), FAIL])).failure();
    expect(s.services.reports('free').map(({ isAllUndone }) => isAllUndone)).toEqual([undefined]);
  },

  async 'a workflow that a client starts ends all or nothing'(s) {
    s.services.on('book', ...OUTAGE, json({}));
    const app = await s.app([workflow([payout(s), s.call('book', TWICE)])]);
    await app.do('start', { workflow: 'main', gid: s.gid, input: 1, ...app.address });
    expect(await s.end()).toBe('succeed');
    expect(s.services.counts('payout', 'book')).toEqual([1, 5]);
  },

  async 'the next generation ends all or nothing once its code does'(s) {
    await (await continued(s, { onTimeout: 'cancel' }, {})).result();
    expect(s.services.counts('payout', 'book', 'undo-book')).toEqual([1, 5, 0]);
  },

  async 'the next generation can end after its pivot once its code says so'(s) {
    const run = await continued(s, {}, { onTimeout: 'cancel' });
    expect(await run.failure()).toMatchObject({ cause: 'exhausted', step: 'book' });
    expect(s.services.counts('payout', 'book', 'undo-book')).toEqual([1, 2, 1]);
  },

  async 'a pivot and its booking are retried beyond their attempts'(s) {
    s.services.on('payout', ...OUTAGE, json({}));
    s.services.on('book', ...OUTAGE, json({}));
    const run = await s.run(workflow([payout(s, TWICE), s.call('book', TWICE)]));
    await run.result();
    expect(['payout', 'book', 'undo-book'].map((name) => s.services.to(name).length)).toEqual([
      5, 5, 0,
    ]);
  },

  async 'a pivot that is refused after its attempts rolls back'(s) {
    s.services.on('payout', ...OUTAGE, json({}, 402));
    const run = await s.run(workflow([s.call('debit'), payout(s, TWICE)]));
    expect(await run.failure()).toMatchObject({ isOutcomeUnknown: false });
    expect(s.services.to('undo-debit')).toHaveLength(1);
  },

  'a booking after a commit is retried beyond its attempts': bookingAfterCommit((s) => payout(s)),
  "so is a booking after a commit that follows a child's pivot": bookingAfterCommit(() => ({
    do: 'child',
    name: 'pay',
    workflow: 'payer',
  })),

  async "a sibling's refusal does not keep a payout from its booking"(s) {
    const [bank, decline] = [gate(), gate()];
    s.services.on('payout', (call) => (call.text.includes('cy') ? decline.held : bank.held)());
    const pay = payout(s, { payload: { seller: variable('input') } });
    const item = workflow([pay, s.call('book')], { name: 'item' });
    const items = ['ada', 'cy'];
    const run = await s.run(
      [{ do: 'fanOut', name: 'pay', workflow: 'item', items, concurrency: 2 }],
      item,
    );
    await s.until(() => Promise.resolve(s.services.to('payout')[1]));
    decline.open(json({}, 402));
    await s.until(
      async () => (await s.node.query(`${s.gid}~pay:0`))?.status === 'aborting' || undefined,
    );
    bank.open(json({}));
    await run.failure();
    expect([s.services.to('book').length, s.services.to('undo-book').length]).toEqual([1, 0]);
  },

  async "a sibling's payout does not hold back the timeout of an independent item"(s) {
    await s.skipsTime();
    s.services.on('debit', (call) => (call.text.includes('bob') ? UNAVAILABLE : json({})));
    const debit = s.call('debit', { payload: variable('input'), retry: { initialMs: 600_000 } });
    const pay = s.bareCall('payout', { pivot: true, barrier: true });
    const item = workflow([debit, pay], { name: 'item', timeoutMs: 3_600_000 });
    const items = [{ seller: 'ada' }, { seller: 'bob' }];
    const fanOut = { do: 'fanOut', name: 'pay', workflow: 'item', items, concurrency: 2 } as const;
    const run = await s.run(workflow([{ ...fanOut, independent: true }, returns('pay')]), item);
    await s.services.called('payout');
    await s.node.skip(2 * 3_600_000);
    expect(await run.result()).toMatchObject([{}, { problem: { cause: 'timeout' } }]);
    expect(s.services.payloads('undo-debit')).toEqual([{ seller: 'bob' }]);
  },
};
