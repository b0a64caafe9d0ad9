// What a failed workflow reports of its steps, and what a repair says of its family.

import { inspect } from 'node:util';
import { expect, it } from 'vitest';
import {
  FailureError,
  type StrictFlow,
  type WorkflowFailedError,
} from '../../../../src/client/index.ts';
import { matches } from '../../../../src/engine/descriptions/index.ts';
import { stepsOf } from '../../../../src/engine/patterns/index.ts';
import { bank, named, PAYOUT, withdraw } from './payouts.ts';
import { S, undoable } from './world.ts';

const ONCE = { retry: { maxAttempts: 1 } };

it('SD1, SD2: each step has one state, and those that remain are reported and can be listed', async () => {
  const at = await bank();
  at.respond(402, '/card');
  const handle = await at.start(
    named('w', async (flow) => {
      flow.patched('new');
      await flow.step('read', () => 1, { readOnly: true });
      await flow.call('mail', { url: `${S}/mail`, compensate: false });
      await flow
        .call('card', { ...PAYOUT, url: `${S}/card`, compensate: false })
        .catch(() => undefined);
      await withdraw(flow, { ...PAYOUT, ...ONCE, compensate: false });
    }),
  );
  expect(await at.failure(handle)).toMatchObject({
    outcome: 'unknown',
    effects: [
      { gid: 'g', step: 'mail', state: 'done' },
      { gid: 'g', step: 'payout', state: 'in_doubt' },
    ],
  });
  const stored = await at.operator.read();
  expect(
    stepsOf(stored)
      .slice(2)
      .map(({ state }) => state.kind),
  ).toEqual(['done', 'refused', 'compensated', 'in_doubt']);
  expect([
    matches({ outcome: 'unknown' }, stored, 0),
    matches({ outcome: 'none' }, stored, 0),
  ]).toEqual([true, false]);
});

it('an optional step that was given up without a compensation is in doubt', async () => {
  const at = await bank();
  const handle = await at.start(
    named('w', (flow) =>
      flow.call('payout', { url: PAYOUT.url, optional: true, ...ONCE, compensate: false }),
    ),
  );
  expect(await at.failure(handle)).toMatchObject({
    effects: [{ step: 'payout', state: 'in_doubt' }],
  });
});

async function withFallback(run: (flow: StrictFlow) => Promise<unknown>) {
  const at = await bank();
  const child = named('child', run);
  const parent = named('w', (flow) =>
    flow.executeChild('first', child, null).catch(async (error: unknown) => {
      await flow.call('second', { url: `${S}/second`, compensate: false });
      return (error as WorkflowFailedError).outcome;
    }),
  );
  return { end: await at.failure(await at.start(parent, child)), fallbacks: at.count('/second') };
}

it("no fallback repeats a child's payout that is in doubt", async () => {
  expect(
    await withFallback((flow) => flow.call('payout', { ...PAYOUT, ...ONCE, compensate: false })),
  ).toMatchObject({
    end: { outcome: 'unknown', effects: [{ gid: 'g~first', step: 'payout', state: 'in_doubt' }] },
    fallbacks: 0,
  });
});

it.each([
  [false, 'unknown'],
  [true, 'none'],
])('a failure after a step with readOnly %s can be caught, as %s', async (readOnly, outcome) => {
  const seen = await withFallback(async (flow) => {
    await flow.step('load', () => 1, readOnly ? { readOnly } : { compensate: false });
    throw new FailureError('no');
  });
  expect(seen).toEqual({ end: { succeeded: outcome }, fallbacks: 1 });
});

it('a long list of effects ends with an entry for the rest', async () => {
  const at = await bank();
  const handle = await at.start(
    named('w', async (flow) => {
      await Promise.all(
        Array.from({ length: 101 }, (_, id) =>
          flow.step(`mail-${id}`, () => id, { compensate: false }),
        ),
      );
      throw new FailureError('no');
    }),
  );
  const { effects } = (await at.failure(handle)) as WorkflowFailedError;
  expect(effects.slice(98)).toEqual([
    { gid: 'g', step: 'mail-98', state: 'done' },
    { gid: 'g', step: '*', state: 'in_doubt' },
  ]);
});

it("a failed workflow's error is printed with its class and its effects, and keeps its name", async () => {
  const at = await bank();
  const handle = await at.start(
    named('w', async (flow) => {
      await flow.step('mail', () => 1, { compensate: false });
      throw new FailureError('no');
    }),
  );
  const error = (await at.failure(handle)) as WorkflowFailedError;
  const message = 'workflow g was rolled back: no (not undone: step mail)';
  expect(error.stack?.split('\n')[0]).toBe(`WorkflowFailedError: ${message}`);
  expect(inspect(error).split('\n')[0]).toBe(`WorkflowFailedError: ${message}`);
  expect([error.name, String(error)]).toEqual(['FailureError', `FailureError: ${message}`]);
});

it.each([
  ['force-stop', {}],
  ['abort', {}],
  ['resolve-branch', { branchId: 'pay', op: 'action', outcome: 'refused' }],
])('GU4: %s of an item needs rollBackParent, and counts the family', async (action, more) => {
  const at = await bank();
  const item = named('item', (flow, id) => flow.call('pay', undoable(id === 2 ? 'payout' : 'pay')));
  const handle = await at.start(
    named('w', (flow) => flow.fanOut('all', item, [0, 1, 2])),
    item,
  );
  const gid = 'g~all:0~item-2';
  await expect(at.operator.repair(gid, action, more)).rejects.toThrow(
    'can roll back its parent g~all:0',
  );
  expect(await at.operator.repair(gid, action, { ...more, rollBackParent: true })).toContain(
    'Of its relatives, 4 are liable to fail and be rolled back',
  );
  await at.failure(handle);
  expect(at.count('/undo-pay')).toBe(2);
});

it.each([
  ['abort', '3 are rolled back.'],
  ['force-stop', '2 are force-stopped, and 1 is kept.'],
])('%s of the root counts its descendants', async (action, text) => {
  const at = await bank();
  const item = named('item', (flow, id) => flow.call('pay', undoable(id === 1 ? 'payout' : 'pay')));
  await at.start(
    named('w', (flow) => flow.fanOut('all', item, [0, 1])),
    item,
  );
  expect(await at.operator.repair('g', action)).toContain(text);
});

it('an abort promises no rollback of a child that a pivot in doubt may commit', async () => {
  const at = await bank();
  const debit = named('debit', (flow) => flow.call('debit', undoable('debit')));
  const parent = named('w', async (flow) => {
    await flow.executeChild('debit', debit, null);
    await flow.call('payout', { ...PAYOUT, pivot: true });
  });
  await at.start(parent, debit);
  expect(await at.operator.repair('g', 'abort')).toContain(
    '1 is liable to fail and be rolled back',
  );
});
