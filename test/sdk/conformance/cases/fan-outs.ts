// The window of a fan-out, independent items and labels (docs/workflow-protocol.md §10).

import { expect } from 'vitest';
import { gate, json, REFUSE } from '../lib/participants.ts';
import { payout, payouts, sellerOf } from '../lib/payouts.ts';
import { type Cases, FAIL, GO, returns, workflow } from '../lib/stage.ts';

export const FAN_OUTS: Cases = {
  async 'the next slice gets the slots that a straggler leaves'(s) {
    const [a, c] = [gate(), gate()];
    const run = await s.run(
      workflow([payouts(['a', 'b', 'c', 'd']), GO, returns('pay')]),
      payout(s, { a: a.held, c: c.held }),
    );
    await s.services.called('transfer', 3);
    // The straggler holds one of the two slots, so the second slice has only the other.
    await s
      .handle(run.app, `${s.gid}~pay:1`, 'assent.fanOut')
      .until('waits for its first item', ({ waitingFor }) => waitingFor.includes('item-2'));
    expect(await s.node.query(`${s.gid}~pay:1~item-3`)).toBeUndefined();
    c.open(json('c'));
    await s.services.called('transfer', 4);
    a.open(json('a'));
    await run.evict();
    await run.signal();
    expect(await run.smoothResult()).toEqual(['a', 'b', 'c', 'd']);
    expect(s.services.calls.map(sellerOf).sort()).toEqual(['a', 'b', 'c', 'd']);
  },

  async 'only the first slice says how many there are, so that too many stop no fan-out midway'(s) {
    const counts = new Map<string, number | undefined>();
    const endpoint = await s.proxy(({ text }, forward) => {
      const body = JSON.parse(text || '{}') as { events?: { name?: string; slices?: number }[] };
      for (const { name = '', slices } of body.events ?? [])
        if (name.startsWith('pay:')) counts.set(name, slices);
      return forward();
    });
    const workflows = [workflow([payouts(['a', 'b', 'c'])]), payout(s, {})];
    await (await s.start(await s.app(workflows, { endpoints: [endpoint] }))).smoothResult();
    expect([...counts]).toEqual([
      ['pay:0', 2],
      ['pay:1', undefined],
    ]);
  },

  async 'an independent item fails alone, and each has its outcome and its labels'(s) {
    const run = await s.run(
      workflow([
        payouts(['a', 'b', 'c'], { independent: true, label: 'seller' }),
        GO,
        returns('pay'),
      ]),
      payout(s, { b: REFUSE }),
    );
    await run.evict();
    await run.signal();
    expect(await run.smoothResult()).toMatchObject([
      { value: 'a' },
      {
        problem: {
          kind: 'workflowFailed',
          cause: 'refused',
          step: 'transfer',
          isOutcomeUnknown: false,
        },
      },
      { value: 'c' },
    ]);
    expect(s.services.payloads('undo-transfer')).toEqual([{ seller: 'b' }]);
    expect((await s.node.query(`${s.gid}~pay:1~item-2`))?.labels).toEqual({ seller: 'c' });
  },

  async "the parent's rollback undoes the independent items that have succeeded"(s) {
    const run = await s.run(
      workflow([payouts(['a', 'b', 'c'], { independent: true }), FAIL]),
      payout(s, { b: REFUSE }),
    );
    expect(await run.failure()).toMatchObject({ cause: 'failed', isOutcomeUnknown: false });
    expect(s.services.to('undo-transfer').map(sellerOf).sort()).toEqual(['a', 'b', 'c']);
  },
};
