// A workflow's progress, and the fields of its status (docs/reference/workflows.md).

import { expect } from 'vitest';
import type { Statement } from '../language.ts';
import type { Handle } from '../lib/handle.ts';
import { gate, json, UNAVAILABLE } from '../lib/participants.ts';
import { type Cases, FAIL, GO, variable, workflow } from '../lib/stage.ts';

const publish = (value: unknown): Statement => ({ do: 'progress', value });
const progressOf = ({ app, address }: Handle, equals?: string): Promise<unknown> =>
  app.do('progress', { ...address, ...(equals !== undefined && { equals }) });

export const PROGRESS: Cases = {
  async 'a client reads it and waits for it, also after the end'(s) {
    const { held, open } = gate();
    s.services.on('pay', held);
    const pay = s.call('pay', { result: true });
    const run = await s.run(
      workflow([pay, publish('paid'), GO, publish({ receipt: variable('pay') })]),
    );
    await s.services.called('pay');
    expect(await progressOf(run)).toBeNull();
    const paid = progressOf(run, 'paid');
    open(json('r-1'));
    expect(await paid).toBe('paid');
    await run.signal();
    await run.result();
    expect(await progressOf(run)).toEqual({ receipt: 'r-1' });
  },

  async 'it is published before the step that follows it begins'(s) {
    const { held, open } = gate();
    s.services.on('ship', held);
    const run = await s.run(workflow([s.call('pay'), publish('shipping'), s.call('ship')]));
    await s.services.called('ship');
    expect(await progressOf(run), 'the progress during the step').toBe('shipping');
    open();
    await run.result();
  },

  async 'a deploy that removes a call does not move it back'(s) {
    const before = [publish('paying'), s.call('pay')];
    const run = await s.run(workflow([...before, publish('paid'), GO]));
    await run.waiting();
    await run.app.deploy([workflow([...before, GO])]);
    await run.signal();
    await run.smoothResult();
    expect(await progressOf(run), 'the progress after the replay').toBe('paid');
    expect(s.services.trace).toEqual(['pay']);
  },

  async 'it outlasts continue-as-new'(s) {
    const next: Statement = { do: 'continueAsNew', value: 2 };
    const first: Statement = {
      do: 'if',
      value: variable('input'),
      equals: 1,
      yes: [publish('first'), next],
    };
    const run = await s.run(workflow([first, GO]));
    await run.waiting();
    expect([(await run.status()).generation, await progressOf(run)]).toEqual([2, 'first']);
  },

  async 'an invalid or too large value stops the workflow, and repeats no step'(s) {
    const body = (value: unknown) => workflow([s.call('pay'), publish(value), s.call('ship')]);
    const run = await s.run(body({ validUntil: 1 }));
    await run.stuck(/progress.*it has expired/);
    await run.app.deploy([body('x'.repeat(16 * 1024))]);
    await s.hurrying(run.stuck(/progress.*16384/));
    expect([s.services.trace, await progressOf(run)]).toEqual([['pay'], null]);
    await run.app.deploy([body('paid')]);
    await s.hurrying(run.result());
    expect([s.services.trace, await progressOf(run)]).toEqual([['pay', 'ship'], 'paid']);
  },

  async 'a wait for a value that never comes ends with the workflow'(s) {
    const fails: Statement = { do: 'if', value: variable('input'), equals: 2, yes: [FAIL] };
    const app = await s.app([workflow([GO, publish('last'), fails])]);
    for (const [input, kind] of [
      [1, 'refused'],
      [2, 'workflowFailed'],
    ] as const) {
      const run = await s.start(app, input, `${s.gid}-${input}`);
      const problem = app.problem('progress', { ...run.address, equals: 'never' });
      await run.signal();
      expect(await problem).toMatchObject({ kind });
      expect(await progressOf(run, 'last')).toBe('last');
    }
  },

  async 'the status has fields for what it waits for, and for a cancellation'(s) {
    s.services.on('pay', UNAVAILABLE);
    const pay = s.call('pay', { async: true, retry: { initialMs: 200_000 } });
    const run = await s.run(workflow([pay, { ...GO, timeoutMs: 3_600_000 }]));
    const { activity, pending, cancelled } = await run.stuck(/503/);
    expect([activity, cancelled]).toEqual(['running', false]);
    expect(pending).toMatchObject([
      { kind: 'step', name: 'pay', attempts: 1, error: expect.stringContaining('503') as string },
      { kind: 'signal', name: 'go' },
    ]);
    expect(pending[1]!.untilMs).toBeGreaterThan(Date.now());
    await run.cancel();
    await s.end();
    expect(await run.status()).toMatchObject({ status: 'failed', activity: '', cancelled: true });
  },
};
