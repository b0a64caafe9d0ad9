// Renames and insertions whose new steps are listed in `changedSteps`, where the new step's result matters.

import { expect, it } from 'vitest';
import { z } from 'zod';
import { type StrictFlow, typed } from '../../../../src/client/index.ts';
import { begun, undoable, workflowOf, world } from './world.ts';

const MONTHS = [1, 2, 3, 4, 5];
const SLEEP = '1h';
const listed = (name: string) => MONTHS.map((month) => `${name}-${month}`);

async function deployed(run: (flow: StrictFlow) => Promise<unknown>, changedSteps: string[] = []) {
  const at = await world();
  await begun(at, async (flow) => {
    for (const month of MONTHS) {
      await flow.call(`charge-${month}`, undoable('charge'));
      await flow.sleep(`month-${month}`, SLEEP);
    }
  });
  await at.cluster.skip('150m');
  at.deploy(workflowOf(run, changedSteps));
  await at.cluster.skip('31m');
  return { calls: at.calls().slice(3), error: at.errors[0] };
}

it('stops at a rename although the old name is still in the code', async () => {
  const { calls, error } = await deployed(async (flow) => {
    for (const month of MONTHS) {
      const step = { ...undoable('invoice'), result: typed<unknown>() };
      await (flow.gid === 'legacy'
        ? flow.call(`charge-${month}`, undoable('charge'))
        : flow.call(`invoice-${month}`, step));
      await flow.sleep(`month-${month}`, SLEEP);
    }
  }, listed('invoice'));
  expect(calls).toEqual([]);
  expect(error).toContain('step charge-1 is on record, but the function skips it');
});

it('runs an inserted step whose result must have a certain value', async () => {
  const { calls, error } = await deployed(async (flow) => {
    for (const month of MONTHS) {
      const { risk } = await flow.step(`check-${month}`, () => ({ risk: { level: 'low' } }), {
        compensate: false,
      });
      if (risk.level === 'low') await flow.call(`charge-${month}`, undoable('charge'));
      await flow.sleep(`month-${month}`, SLEEP);
    }
  }, listed('check'));
  expect([calls, error]).toEqual([['action charge-4'], undefined]);
});

it.each([
  [[], []],
  [listed('check'), ['action charge-4']],
])(
  'runs a step that no placeholder gets past only if it is listed: %j',
  async (changed, expected) => {
    const Verdict = z.object({ id: z.uuid() });
    const { calls } = await deployed(async (flow) => {
      for (const month of MONTHS) {
        Verdict.parse(
          await flow.step(`check-${month}`, () => ({ id: crypto.randomUUID() }), {
            compensate: false,
          }),
        );
        await flow.call(`charge-${month}`, undoable('charge'));
        await flow.sleep(`month-${month}`, SLEEP);
      }
    }, changed);
    expect(calls).toEqual(expected);
  },
);

it('takes no text in the source for proof that a recorded step is still there', async () => {
  const { calls, error } = await deployed(async (flow) => {
    const { state } = await flow.call('pay', {
      ...undoable('v2'),
      result: typed<{ state: string }>(),
    });
    if (!new Set(['captured']).has(state)) throw new Error('declined');
    await flow.call('book', undoable('ledger', { kind: 'charge-1' }));
  });
  expect(calls).toEqual([]);
  expect(error).toContain('the new step pay comes before the recorded step charge-1');
});

it('does not exhaust the worker with a placeholder that the function counts up to', async () => {
  let takenMax = 0;
  const { calls, error } = await deployed(
    async (flow) => {
      const count = await flow.step('count', () => 2, { compensate: false });
      const parts = [];
      for (let part = 0; part < count && part < 50_000; part += 1) {
        parts.push(flow.call(`part-${part}`, undoable('part')));
        takenMax = Math.max(takenMax, parts.length);
      }
      await Promise.all(parts);
    },
    ['count'],
  );
  expect([calls, error]).toEqual([[], expect.stringContaining('the recorded step charge-1')]);
  expect(takenMax).toBeGreaterThan(2);
  expect(takenMax).toBeLessThan(3_000);
});
