// Programs in TypeScript and in Go work together, whichever of them has which part.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { ChildStatement, Statement } from './language.ts';
import { callBranch } from './lib/branch-call.ts';
import { gate, instruct, json, OK, REFUSE } from './lib/participants.ts';
import { payout, payouts, sellerOf } from './lib/payouts.ts';
import type { Service } from './lib/service.ts';
import { FAIL, GO, returns, Stage, variable, workflow } from './lib/stage.ts';
import { type Sdk, World } from './lib/world.ts';
import { sdkNamed } from './sdks/index.ts';

/** The two write these differently, unless they take care. */
const VALUE = {
  z: 1e21,
  é: '<a> & \u2028 😀',
  '😀': [0.1, 1e-7, null],
  '\uff5e': 2,
  10: true,
  9: false,
};

const world = new World();
const sdks = new Map<string, Sdk>();

beforeAll(async () => {
  for (const name of ['typescript', 'go']) sdks.set(name, await world.sdk(sdkNamed(name)));
});
afterAll(() => world.close());

/** The child runs in the other SDK. */
async function shipping(s: Stage, other: Service, body: readonly Statement[]) {
  const app = await s.app([workflow(body, { name: 'shipping' })], {}, other);
  const child: ChildStatement = {
    do: 'child',
    name: 'ship',
    workflow: 'shipping',
    input: VALUE,
    callback: app.url('callback'),
  };
  return { child, handle: s.handle(app, `${s.gid}~ship`, 'shipping') };
}

const CASES: Readonly<Record<string, (s: Stage, other: Service) => Promise<void>>> = {
  async "a child gets its input, and its result reaches the parent's replay"(s, other) {
    const { child, handle } = await shipping(s, other, [s.code('pack'), returns('input')]);
    const run = await s.run([child, GO, returns('ship')]);
    await run.evict();
    await run.signal();
    expect(await run.result()).toEqual(VALUE);
    expect(await handle.result()).toEqual(VALUE);
    expect(s.services.trace).toEqual(['pack']);
  },

  async "a child's refusal reaches the parent after the child's rollback"(s, other) {
    s.services.on('label', REFUSE);
    const { child } = await shipping(s, other, [s.code('pack'), s.call('label')]);
    const run = await s.run([{ ...child, catch: true }, s.code('fallback'), returns('ship')]);
    expect(await run.result()).toMatchObject({
      kind: 'workflowFailed',
      cause: 'refused',
      step: 'label',
    });
    expect(s.services.trace).toEqual(['pack', 'label', 'undo-label', 'undo-pack', 'fallback']);
  },

  async "a child's failure rolls the parent back, with its reason"(s, other) {
    const { child } = await shipping(s, other, [s.code('pack'), FAIL]);
    const run = await s.run([s.code('reserve'), child]);
    expect((await run.failure()).reason).toContain('out of stock');
    expect(s.services.trace).toEqual(['reserve', 'pack', 'undo-pack', 'undo-reserve']);
  },

  async "the parent's failure undoes a child that has returned"(s, other) {
    s.services.on('pack', instruct({ return: 'box-1' }));
    const { child, handle } = await shipping(s, other, [s.code('pack')]);
    await (await s.run([s.code('reserve'), child, s.code('charge'), FAIL])).failure();
    await handle.failure();
    expect(s.services.trace).toEqual([
      'reserve',
      'pack',
      'charge',
      'undo-charge',
      'undo-pack',
      'undo-reserve',
    ]);
    expect(s.services.reports('undo-pack')).toMatchObject([{ argument: 'box-1' }]);
  },

  async "the parent's cancellation reaches a waiting child"(s, other) {
    const { child, handle } = await shipping(s, other, [s.code('pack'), GO]);
    const run = await s.run([child]);
    await s.services.called('pack');
    await handle.waiting();
    await run.cancel();
    expect(await run.failure()).toMatchObject({ cause: 'cancelled' });
    expect(s.services.trace).toEqual(['pack', 'undo-pack']);
  },

  async 'signals arrive, and a start or signal that both send counts once'(s, other) {
    const plan = (name: string): Statement => ({ do: 'wait', name, signal: 'plan' });
    const main = workflow(
      [
        GO,
        plan('a'),
        plan('b'),
        { ...GO, name: 'cfo', key: 'cfo' },
        returns('input', 'go', 'a', 'b', 'cfo'),
      ],
      { signals: { plan: { repeatable: true } } },
    );
    const run = await s.start(await s.app([main]), VALUE);
    const sender = s.handle(await s.app([main], {}, other));
    await sender.app.do('start', {
      ...run.address,
      input: VALUE,
      callback: run.app.url('callback'),
    });
    for (const handle of [sender, run]) {
      await handle.signal('go', VALUE);
      await handle.signal('plan', 'basic', { id: 'event-1' });
    }
    await sender.signal('plan', 'pro');
    await sender.signal('go', 'yes', { key: 'cfo' });
    expect(await sender.result()).toEqual([VALUE, VALUE, 'basic', 'pro', 'yes']);
  },

  async 'the other SDK takes over a running workflow'(s, other) {
    s.services.on('charge', json(VALUE));
    s.services.on('wallet', instruct({ fail: 'empty' }));
    const drawn = [variable('lot'), variable('time'), variable('charge'), variable('wallet.body')];
    const run = await s.run([
      s.call('charge', { payload: VALUE, result: true }),
      s.code('wallet', { catch: true }),
      { do: 'patched', id: 'parcels', yes: [s.code('pack')] },
      { do: 'random', name: 'lot' },
      { do: 'now', name: 'time' },
      s.call('report', { payload: drawn }),
      GO,
      { do: 'return', value: drawn },
    ]);
    await run.waiting();
    await run.app.do('close', {});
    run.app.service = other;
    await run.app.deploy();
    await run.signal();
    expect([await run.smoothResult()]).toEqual(s.services.payloads('report'));
    expect(s.services.trace).toEqual(['charge', 'wallet', 'pack', 'report', 'undo-wallet']);
  },

  async 'the other SDK takes over a fan-out of independent items whose window has slid'(s, other) {
    const [a, c] = [gate(), gate()];
    const sellers = ['a', 'b', 'c', 'd', 'e'];
    const workflows = [
      workflow([payouts(sellers, { independent: true, label: 'seller' }), returns('pay')]),
      payout(s, { a: a.held, b: REFUSE, c: c.held }),
    ];
    const run = await s.start(await s.app(workflows));
    await s.services.called('transfer', 3);
    // The first worker only finishes its two calls.
    const first = run.app.service;
    run.app.service = other;
    await run.app.deploy();
    const closed = run.app.try('close', {}, first);
    a.open(json('a'));
    c.open(json('c'));
    await closed;
    expect(await s.hurrying(run.result())).toMatchObject([
      { value: 'a' },
      { problem: { cause: 'refused', step: 'transfer' } },
      { value: 'c' },
      { value: 'd' },
      { value: 'e' },
    ]);
    expect(s.services.to('transfer').map(sellerOf).sort()).toEqual(sellers);
    for (const [item, seller] of [
      ['1~item-3', 'd'],
      ['2~item-4', 'e'],
    ])
      expect((await s.node.query(`${s.gid}~pay:${item}`))?.labels).toEqual({ seller });
  },

  async "the other's barrier repeats and compensates an action, with its stored result"(s, other) {
    const database = await s.world.database();
    const first = await s.app([], { database: database.url });
    const second = await s.app([], { database: database.url }, other);
    s.services.on('handler', instruct({ return: VALUE }), OK);
    for (const app of [first, second]) {
      const { body } = await callBranch(app, 'remember', { gid: s.gid });
      expect(JSON.parse(body)).toEqual(VALUE);
    }
    for (const app of [second, first])
      expect(await callBranch(app, 'undo', { gid: s.gid, op: 'compensate' })).toMatchObject({
        status: 200,
      });
    expect(await database.effects(s.gid)).toEqual(['action', 'compensate']);
    expect(s.services.reports('handler')).toEqual([{ argument: {} }, { argument: VALUE }]);
  },

  async "an empty compensation keeps the other's action out, and a check-back sees the other's commit"(
    s,
    other,
  ) {
    const database = await s.world.database();
    const first = await s.app([], { database: database.url });
    const second = await s.app([], { database: database.url }, other);
    await callBranch(first, 'undo', { gid: s.gid, op: 'compensate' });
    expect(await callBranch(second, 'remember', { gid: s.gid })).toMatchObject({ status: 409 });
    const local = { checkBack: second.url('check-back'), argument: null };
    await first.do('sendOnCommit', { ...local, id: s.gid, action: s.services.url('deliver') });
    const { gid = '' } = (await s.services.called('deliver')).query;
    const asked = { gid, trans_type: 'msg', branch_id: '00', op: 'msg' };
    expect(await callBranch(second, 'check-back', asked)).toMatchObject({ status: 200 });
    expect(await database.effects(s.gid)).toEqual(['msg']);
  },
};

describe.concurrent.each([
  ['go', 'typescript'],
  ['typescript', 'go'],
])('%s with %s', (own, other) => {
  for (const [title, run] of Object.entries(CASES))
    it(title, () => Stage.play(world, sdks.get(own)!, (s) => run(s, sdks.get(other)!.service)));
});
