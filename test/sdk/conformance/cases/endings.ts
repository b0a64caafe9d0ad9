// Nothing automatic ends an all-or-nothing workflow after its pivot (docs/reference/pivots.md).

import { expect } from 'vitest';
import type { CallStatement, Statement } from '../language.ts';
import { gate, json, UNAVAILABLE } from '../lib/participants.ts';
import {
  type Case,
  type Cases,
  GO,
  returns,
  type Stage,
  safe,
  variable,
  workflow,
} from '../lib/stage.ts';

const TWICE = { retry: { maxAttempts: 2, initialMs: 10 } } as const;
const ALL_OR_NOTHING = { allOrNothing: true } as const;
const OUTAGE = [UNAVAILABLE, UNAVAILABLE, UNAVAILABLE, UNAVAILABLE] as const;

function payout(s: Stage, more: Partial<CallStatement> = {}): CallStatement {
  return s.bareCall('payout', { idempotency: {}, refusedBy: [402], pivot: true, ...more });
}

/** The second replay finds the payment committed by the cluster, and must still report its commit. */
function subscription(pay: (s: Stage) => Statement): Case {
  return async (s) => {
    s.services.on('renew', UNAVAILABLE);
    const body = [pay(s), GO, { do: 'commit' } as const, s.call('renew', TWICE)];
    const run = await s.run(
      workflow(body, ALL_OR_NOTHING),
      workflow([payout(s)], { name: 'payer' }),
    );
    await run.evict();
    await run.signal();
    expect(await run.failure()).toMatchObject({ isOutcomeUnknown: true });
    expect(s.services.trace).toEqual(['payout', 'renew', 'renew', 'undo-renew']);
  };
}

export const ENDINGS: Cases = {
  async 'a pivot and its booking are retried beyond their attempts'(s) {
    s.services.on('payout', ...OUTAGE, json({}));
    s.services.on('book', ...OUTAGE, json({}));
    const run = await s.run(workflow([payout(s, TWICE), s.call('book', TWICE)], ALL_OR_NOTHING));
    await run.result();
    expect(['payout', 'book', 'undo-book'].map((name) => s.services.to(name).length)).toEqual([
      5, 5, 0,
    ]);
  },

  async 'a pivot that is refused after its attempts rolls back'(s) {
    s.services.on('payout', ...OUTAGE, json({}, 402));
    const run = await s.run(workflow([s.call('debit'), payout(s, TWICE)], ALL_OR_NOTHING));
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
    const item = workflow([pay, s.call('book')], { name: 'item', ...ALL_OR_NOTHING });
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
    const item = safe([debit, pay], { name: 'item', timeoutMs: 3_600_000, ...ALL_OR_NOTHING });
    const items = [{ seller: 'ada' }, { seller: 'bob' }];
    const fanOut = { do: 'fanOut', name: 'pay', workflow: 'item', items, concurrency: 2 } as const;
    const run = await s.run(safe([{ ...fanOut, independent: true }, returns('pay')]), item);
    await s.services.called('payout');
    await s.node.skip(2 * 3_600_000);
    expect(await run.result()).toMatchObject([{}, { problem: { cause: 'timeout' } }]);
    expect(s.services.payloads('undo-debit')).toEqual([{ seller: 'bob' }]);
  },
};
