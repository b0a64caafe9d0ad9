// A workflow meets other code than it has started with (docs/changing-workflows.md).

import { expect } from 'vitest';
import type { Statement } from '../language.ts';
import type { Handle } from '../lib/handle.ts';
import { refusingAddress } from '../lib/http.ts';
import { json } from '../lib/participants.ts';
import {
  type Case,
  type Cases,
  COMMIT,
  FAIL,
  GO,
  returns,
  type Stage,
  workflow,
} from '../lib/stage.ts';

type Body = (s: Stage) => readonly Statement[];

const NONDETERMINISM = /nondeterminism/;

/** Runs `before` up to its wait, and deploys `after`. */
async function changed(
  s: Stage,
  before: readonly Statement[],
  after: readonly Statement[],
  changedSteps: readonly string[] = [],
): Promise<Handle> {
  const run = await s.run(before);
  await run.waiting();
  await run.app.deploy([workflow(after, { changedSteps })]);
  return run;
}

/** The change has no effect until the earlier code is back, and the check before the deploy finds it. */
function stops(change: Body): Case {
  return async (s) => {
    const before = [
      s.call('reserve'),
      s.call('charge', { payload: { cents: 5 } }),
      GO,
      s.call('ship'),
    ];
    const after = [s.call('reserve'), ...change(s), GO, s.call('ship')];
    const run = await changed(s, before, after);
    const check = (body: readonly Statement[]) =>
      run.app.do('replay', { workflows: [workflow(body)], gids: [s.gid] });
    expect([await check(before), await check(after)]).toEqual([[], [s.gid]]);
    await run.signal();
    expect(await run.stuck(NONDETERMINISM)).toMatchObject({ status: 'running' });
    expect(s.services.trace).toEqual(['reserve', 'charge']);
    await run.app.deploy([workflow(before)]);
    await s.hurrying(run.result());
    expect(s.services.trace).toEqual(['reserve', 'charge', 'ship']);
  };
}

/** The check reads a workflow whose sleep has ended, and whose checkpoint with `event` is on its way. */
function betweenSteps(next: Body, event: string): Case {
  return async (s) => {
    const nap: Statement = { do: 'sleep', name: 'nap', ms: 1 };
    const before = [s.call('reserve'), nap, ...next(s)];
    let [isHeld, release] = [false, (): void => undefined];
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    s.defer(release);
    const endpoint = await s.proxy(async ({ target, text }, forward) => {
      if (target.endsWith('/checkpointWorkflow') && text.includes(`"${event}"`)) {
        isHeld = true;
        await released;
      }
      return forward();
    });
    const run = await s.start(await s.app([workflow(before)], { endpoints: [endpoint] }));
    await s.until(async () => isHeld || undefined);
    const check = (body: readonly Statement[]) =>
      run.app.do('replay', { workflows: [workflow(body)], gids: [s.gid] });
    expect(await check(before)).toEqual([]);
    expect(await check([s.call('reserve'), s.call('fee'), nap, ...next(s)])).toEqual([s.gid]);
    expect(await check([s.call('reserve'), FAIL])).toEqual([s.gid]);
    release();
    await s.end();
  };
}

export const DEPLOYS: Cases = {
  'the check takes the next step for no change': betweenSteps((s) => [s.call('ship')], 'ship'),
  'the check takes the next failure for no change': betweenSteps(() => [FAIL], 'fail'),

  async 'code without a patch does not run a workflow that has taken it'(s) {
    const app = await s.app([workflow([{ do: 'patched', id: 'fee' }, GO, s.call('debit')])]);
    const run = await s.start(app);
    await run.waiting();
    await app.deploy([workflow([GO, s.call('debit')])]);
    await run.signal();
    await run.stuck(/nondeterminism.*patch:fee/s);
    expect(s.services.trace).toEqual([]);
  },

  'an inserted step stops it': stops((s) => [
    s.call('check', { payload: [1] }),
    s.call('charge', { payload: { cents: 5 } }),
  ]),
  'a renamed step stops it': stops((s) => [
    s.call('charge', { name: 'pay', payload: { cents: 5 } }),
  ]),
  'a removed step stops it': stops(() => []),
  'another payload stops it': stops((s) => [s.call('charge', { payload: { cents: 6 } })]),
  'another path stops it': stops((s) => [
    s.call('charge', { payload: { cents: 5 }, url: s.services.url('debit') }),
  ]),
  'another method stops it': stops((s) => [
    s.call('charge', { payload: { cents: 5 }, method: 'PUT' }),
  ]),
  'a result that was not recorded stops it': stops((s) => [
    s.call('charge', { payload: { cents: 5 }, result: true }),
  ]),
  'a call that has become code stops it': stops((s) => [s.code('charge')]),
  'a call that has become a sleep stops it': stops(() => [{ do: 'sleep', name: 'charge', ms: 1 }]),

  async 'a function that ends before a recorded step stops'(s) {
    const run = await changed(s, [s.call('reserve'), s.call('charge'), GO], [s.call('reserve')]);
    await run.signal();
    await run.stuck(NONDETERMINISM);
  },

  async 'another input of a child stops it'(s) {
    const body = (input: number): Statement[] => [
      { do: 'child', name: 'ship', workflow: 'shipping', input },
      GO,
    ];
    const shipping = workflow([s.call('label')], { name: 'shipping' });
    const run = await s.run(body(1), shipping);
    await run.waiting();
    await run.app.deploy([workflow(body(2)), shipping]);
    await run.signal();
    await run.stuck(NONDETERMINISM);
    expect(s.services.trace).toEqual(['label']);
  },

  async "a call's host, query, headers and order of fields may change, and later steps too"(s) {
    const moved = s.call('charge', {
      url: `${await refusingAddress()}/charge?v=2`,
      headers: { 'X-New': '1' },
      payload: { b: 2, a: 1 },
      timeoutMs: 1_000,
    });
    const run = await changed(
      s,
      [s.call('charge', { payload: { a: 1, b: 2 } }), GO, s.call('ship')],
      [moved, GO, s.call('mail')],
    );
    await run.signal();
    await run.result();
    expect(s.services.trace).toEqual(['charge', 'mail']);
  },

  async 'a recorded compensation is kept'(s) {
    const other = s.call('charge', { compensate: { url: s.services.url('other') } });
    const run = await changed(s, [s.call('charge'), GO], [other, GO, FAIL]);
    await run.signal();
    await run.failure();
    expect(s.services.trace).toEqual(['charge', 'undo-charge']);
  },

  async 'changedSteps lets an inserted step run, and a changed one keep its result'(s) {
    s.services.on('charge', json('p1'), json('p2'));
    const charge = (cents: number) => s.call('charge', { payload: { cents }, result: true });
    const run = await changed(
      s,
      [charge(5), GO],
      [s.call('check'), charge(6), GO, returns('charge')],
      ['check', 'charge'],
    );
    await run.signal();
    expect(await run.result()).toBe('p1');
    expect(s.services.trace).toEqual(['charge', 'check']);
  },

  async 'a removed step in changedSteps is still compensated'(s) {
    const run = await changed(
      s,
      [s.call('reserve'), s.call('charge'), GO],
      [s.call('charge'), GO, FAIL],
      ['reserve'],
    );
    await run.signal();
    await run.failure();
    expect(s.services.trace).toEqual(['reserve', 'charge', 'undo-charge', 'undo-reserve']);
  },

  async 'a patch is false for a workflow that has passed it, and true for a new one'(s) {
    const patched: Statement = {
      do: 'patched',
      id: 'invoices',
      yes: [s.call('invoice')],
      no: [s.call('charge')],
    };
    const again: Statement = {
      do: 'patched',
      id: 'invoices',
      yes: [s.call('remind')],
      no: [s.call('receipt')],
    };
    const old = await changed(s, [s.call('charge'), GO], [patched, GO, again]);
    await old.signal();
    await old.result();
    const fresh = await s.start(old.app, 1, `${s.gid}-new`);
    await fresh.evict();
    await fresh.signal();
    await fresh.result();
    expect(s.services.trace).toEqual(['charge', 'receipt', 'invoice', 'remind']);
  },

  async 'a patch is true for a workflow that has not got there'(s) {
    const run = await changed(
      s,
      [GO, s.call('charge')],
      [GO, { do: 'patched', id: 'invoices', yes: [s.call('invoice')], no: [s.call('charge')] }],
    );
    await run.signal();
    await run.result();
    expect(s.services.trace).toEqual(['invoice']);
  },

  async 'the code before a patch stops at a workflow that has taken the new path'(s) {
    const patched: Statement = {
      do: 'patched',
      id: 'invoices',
      yes: [s.call('invoice')],
      no: [s.call('charge')],
    };
    const run = await changed(s, [patched, GO], [s.call('charge'), GO]);
    await run.signal();
    await run.stuck(NONDETERMINISM);
    expect(s.services.trace).toEqual(['invoice']);
  },

  async 'an added compensation is recorded at the next wake-up'(s) {
    const run = await changed(
      s,
      [s.bareCall('reserve'), s.call('charge'), GO],
      [s.call('reserve'), s.call('charge'), GO, FAIL],
    );
    await run.signal();
    await run.failure();
    expect(s.services.trace).toEqual(['reserve', 'charge', 'undo-charge', 'undo-reserve']);
  },

  async 'an added compensation runs in a cancellation'(s) {
    const run = await changed(
      s,
      [s.call('reserve'), s.bareCall('charge'), GO],
      [s.call('reserve'), s.call('charge'), GO],
    );
    await run.cancel();
    await run.failure();
    // The cluster waits only 5 s for the replay, so on a slow machine the recorded one may be first.
    expect(s.services.trace.slice(2).toSorted()).toEqual(['undo-charge', 'undo-reserve']);
  },

  async 'a cancellation ends although a step has no compensation'(s) {
    const run = await s.run([s.bareCall('mail'), s.call('charge'), GO]);
    await run.evict();
    await run.cancel();
    await run.failure();
    expect(s.services.trace).toEqual(['mail', 'charge', 'undo-charge']);
  },

  async 'a compensation that is added to a changed step is never sent, even with changedSteps'(s) {
    const run = await changed(
      s,
      [s.bareCall('charge', { payload: { cents: 5 } }), GO],
      [s.call('charge', { payload: { cents: 500 } }), GO],
      ['charge'],
    );
    await run.cancel();
    expect(await run.stuck(NONDETERMINISM)).toMatchObject({ status: 'aborting' });
    expect(s.services.trace).toEqual(['charge']);
  },

  async 'a compensation in code that the deploy has removed holds up the rollback'(s) {
    const before = [s.call('reserve'), s.code('pack'), GO];
    const run = await changed(s, before, [s.call('reserve'), GO]);
    await run.cancel();
    await run.stuck(NONDETERMINISM);
    await run.app.deploy([workflow(before)]);
    await s.hurrying(run.failure());
    expect(s.services.trace).toEqual(['reserve', 'pack', 'undo-pack', 'undo-reserve']);
  },

  async 'an added commit point covers past steps, and an added cleanup runs'(s) {
    const cleanup: Statement = { do: 'onRollback', name: 'close', url: s.services.url('close') };
    const run = await changed(
      s,
      [s.call('january'), s.call('february'), GO],
      [cleanup, s.call('january'), COMMIT, s.call('february'), GO, FAIL],
    );
    await run.signal();
    expect(await run.failure()).toMatchObject({ committed: ['january'] });
    expect(s.services.trace).toEqual(['january', 'february', 'undo-february', 'close']);
  },
};
