// Child workflows and fan-outs (docs/reference/workflows.md).

import { expect } from 'vitest';
import type { ChildStatement, Definition, Statement } from '../language.ts';
import { json, OK, REFUSE } from '../lib/participants.ts';
import { type Cases, COMMIT, FAIL, GO, returns, variable, workflow } from '../lib/stage.ts';

function child(more: Partial<ChildStatement> = {}): ChildStatement {
  return { do: 'child', name: 'ship', workflow: 'shipping', input: { order: 7 }, ...more };
}

function shipping(...body: readonly Statement[]): Definition {
  return workflow(body, { name: 'shipping' });
}

function fanOut(items: readonly unknown[], concurrency: number) {
  return { do: 'fanOut', name: 'pay', workflow: 'shipping', items, concurrency } as const;
}

export const CHILDREN: Cases = {
  async 'a child starts once under its gid, and its result is the same in a replay'(s) {
    const run = await s.run(
      [child(), GO, returns('ship')],
      shipping(s.call('label'), returns('input.order')),
    );
    await run.evict();
    await run.signal();
    expect(await run.result()).toBe(7);
    expect(s.services.calls).toMatchObject([{ name: 'label', query: { gid: `${s.gid}~ship` } }]);
    expect(await s.end(`${s.gid}~ship`)).toBe('succeed');
  },

  async 'a child can have a gid of its own, and take signals'(s) {
    const gid = `${s.gid}-parcel`;
    const run = await s.run(
      [child({ gid }), returns('ship')],
      shipping(s.call('label'), GO, returns('go')),
    );
    await s.services.called('label');
    await s.handle(run.app, gid, 'shipping').signal('go', 'picked up');
    expect(await run.result()).toBe('picked up');
  },

  async 'the children of two runs have other gids'(s) {
    const again: Statement = {
      do: 'if',
      value: variable('input'),
      equals: 1,
      yes: [{ do: 'continueAsNew', value: 2 }],
    };
    await (await s.run([child(), again], shipping(s.call('label')))).result();
    expect(s.services.calls.map(({ query }) => query['gid'])).toEqual([
      `${s.gid}~ship`,
      `${s.gid}~2.ship`,
    ]);
  },

  async 'the children of a long gid have gids that fit a barrier'(s) {
    const gid = s.gid.padEnd(126, 'x');
    const app = await s.app([
      workflow([child(), child({ name: 'shop' })]),
      shipping(s.call('label')),
    ]);
    await (await s.start(app, 1, gid)).result();
    const gids = s.services.calls.map(({ query }) => query['gid'] ?? '');
    expect(new Set(gids.filter((one) => one.length <= 128 && one.startsWith(s.gid))).size).toBe(2);
  },

  async 'a child that fails is rolled back before its parent gets the error'(s) {
    s.services.on('label', REFUSE);
    const run = await s.run(
      [child({ catch: true }), s.call('fallback'), returns('ship')],
      shipping(s.code('pack'), s.call('label')),
    );
    expect(await run.result()).toMatchObject({
      kind: 'workflowFailed',
      cause: 'refused',
      step: 'label',
      isOutcomeUnknown: false,
    });
    expect(s.services.trace).toEqual(['pack', 'label', 'undo-label', 'undo-pack', 'fallback']);
  },

  async 'a failure after which steps of the child stand cannot be caught'(s) {
    const run = await s.run(
      [s.call('reserve'), child({ catch: true }), s.call('fallback')],
      shipping(s.call('label'), COMMIT, FAIL),
    );
    expect(await run.failure()).toMatchObject({ committed: ['ship'], isOutcomeUnknown: true });
    expect(s.services.trace).toEqual(['reserve', 'label', 'undo-reserve']);
  },

  async 'such a failure of an optional child is caught, with an unknown outcome'(s) {
    const run = await s.run(
      [child({ catch: true, optional: true }), returns('ship')],
      shipping(s.call('label'), COMMIT, FAIL),
    );
    expect(await run.result()).toMatchObject({
      kind: 'workflowFailed',
      committed: ['label'],
      isOutcomeUnknown: true,
    });
  },

  async "a rollback undoes a child that has returned, in its step's turn"(s) {
    const run = await s.run(
      [s.call('reserve'), child(), s.call('charge'), FAIL],
      shipping(s.code('pack')),
    );
    await run.failure();
    expect(s.services.trace).toEqual([
      'reserve',
      'pack',
      'charge',
      'undo-charge',
      'undo-pack',
      'undo-reserve',
    ]);
  },

  async 'a cancellation reaches a running child'(s) {
    const run = await s.run([child()], shipping(s.code('pack'), GO));
    await s.services.called('pack');
    await s.handle(run.app, `${s.gid}~ship`, 'shipping').waiting();
    await run.cancel();
    expect(await run.failure()).toMatchObject({ cause: 'cancelled' });
    expect(s.services.trace).toEqual(['pack', 'undo-pack']);
  },

  async 'a commit point keeps a child'(s) {
    const run = await s.run([child(), COMMIT, FAIL], shipping(s.call('label')));
    expect(await run.failure()).toMatchObject({ committed: ['ship'] });
    expect(await s.end(`${s.gid}~ship`)).toBe('succeed');
    expect(s.services.trace).toEqual(['label']);
  },

  async 'a fan-out keeps to its concurrency, and returns the results in the order of the items'(s) {
    const items = [0, 1, 2, 3, 4];
    let [running, most] = [0, 0];
    // The first item ends last.
    s.services.on('label', async ({ text }) => {
      running += 1;
      most = Math.max(most, running);
      const [item] = JSON.parse(text) as [number];
      await s.services.called('label', item === 0 ? items.length : 2);
      // A round trip, in which a third item would arrive.
      await s.node.query(s.gid);
      running -= 1;
      return json(item * 10);
    });
    const label = s.call('label', { payload: [variable('input')], result: true });
    const run = await s.run(
      [fanOut(items, 2), GO, returns('pay')],
      shipping(label, returns('label')),
    );
    await run.evict();
    await run.signal();
    expect(await run.result()).toEqual([0, 10, 20, 30, 40]);
    expect(most).toBe(2);
    expect(s.services.calls.map(({ query }) => query['gid']).sort()).toEqual(
      items.map((at) => `${s.gid}~pay:0~item-${at}`),
    );
  },

  async 'a fan-out of several slices runs each item once'(s) {
    const items = ['a', 'b', 'c'].map((letter) => ({ letter, ballast: 'x'.repeat(50 * 1024) }));
    const run = await s.run(
      [fanOut(items, 10), returns('pay')],
      shipping(s.call('label'), returns('input.letter')),
    );
    expect(await run.result()).toEqual(['a', 'b', 'c']);
    expect(s.services.calls.map(({ query }) => query['gid']?.slice(s.gid.length)).sort()).toEqual([
      '~pay:0~item-0',
      '~pay:0~item-1',
      '~pay:1~item-2',
    ]);
  },

  async 'an item that fails rolls the whole workflow back, and cannot be caught'(s) {
    s.services.on('label', OK, REFUSE);
    const run = await s.run(
      [s.call('reserve'), { ...fanOut([0, 1, 2], 1), catch: true }, s.call('fallback')],
      shipping(s.call('label')),
    );
    await run.failure();
    expect(s.services.trace).toEqual([
      'reserve',
      'label',
      'label',
      'undo-label',
      'undo-label',
      'undo-reserve',
    ]);
  },

  async 'more children start at once than fit one checkpoint'(s) {
    const names = Array.from({ length: 201 }, (_none, at) => `child-${at}`);
    const run = await s.run(
      [
        ...names.map((name) => child({ name, input: name, async: true })),
        ...names.map((name): Statement => ({ do: 'await', name })),
        returns(...names),
      ],
      shipping(returns('input')),
    );
    expect(await run.result()).toEqual(names);
  },
};
