// Nothing automatic ends an all-or-nothing workflow after its pivot (docs/reference/pivots.md).

import { expect } from 'vitest';
import type { CallStatement, Definition, Statement } from '../language.ts';
import type { Handle } from '../lib/handle.ts';
import { gate, json, UNAVAILABLE } from '../lib/participants.ts';
import {
  type Case,
  type Cases,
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
function subscription(pay: (s: Stage) => Statement): Case {
  return async (s) => {
    s.services.on('renew', UNAVAILABLE);
    const body = [pay(s), GO, { do: 'commit' } as const, s.call('renew', TWICE)];
    const run = await s.run(workflow(body), workflow([payout(s)], { name: 'payer' }));
    await run.evict();
    await run.signal();
    expect(await run.failure()).toMatchObject({ isOutcomeUnknown: true });
    expect(s.services.trace).toEqual(['payout', 'renew', 'renew', 'undo-renew']);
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

export const ENDINGS: Cases = {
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

  'attempts count again after a commit that follows the pivot': subscription((s) => payout(s)),
  "attempts count again after a commit that follows a child's pivot": subscription(() => ({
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
