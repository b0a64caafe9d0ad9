// Starting a typed workflow, its steps, and its end (docs/reference/workflows.md).

import { expect } from 'vitest';
import { gate, instruct, json, NEVER, OK, UNAVAILABLE } from '../lib/participants.ts';
import { type Cases, GO, returns, variable, workflow } from '../lib/stage.ts';

const TEXT = 'é 日本語 😀 <a href="x">&\\ \u2028 FAILURE ONGOING';

export const WORKFLOWS: Cases = {
  async 'a call has its branch, headers and payload, and its result reaches later steps'(s) {
    s.services.on('charge', json({ id: 'p1' }));
    const charge = s.call('charge', {
      url: `${s.services.url('charge')}?tenant=7`,
      method: 'PUT',
      payload: { cents: variable('input') },
      headers: { 'X-Step': 's' },
      result: true,
    });
    const ship = s.code('ship', { argument: variable('charge.id') });
    s.services.on('ship', instruct({ return: { parcel: 9 } }));
    const run = await s.run(
      workflow([charge, ship, returns('ship')], { headers: { 'X-Flow': 'f' } }),
    );
    expect(await run.result()).toEqual({ parcel: 9 });
    const branch = { gid: s.gid, trans_type: 'workflow', op: 'action' };
    expect(s.services.calls).toMatchObject([
      {
        method: 'PUT',
        query: { ...branch, branch_id: 'charge', tenant: '7' },
        headers: {
          'x-step': 's',
          'x-flow': 'f',
          'content-type': expect.stringContaining('application/json') as unknown,
        },
      },
      { query: { ...branch, branch_id: 'ship' } },
    ]);
    expect(s.services.payloads('charge')).toEqual([{ cents: 1 }]);
    expect(s.services.reports('ship')).toEqual([{ argument: 'p1', attempt: 1 }]);
  },

  async 'any text stays as it is, in a gid, an input, a result and a signal'(s) {
    const gid = `${s.gid} é&op=x+%/?#`;
    s.services.on('echo', ({ text }) => ({ body: text }));
    const echo = s.call('echo', { payload: [variable('input')], result: true });
    const run = await s.start(
      await s.app([workflow([echo, GO, returns('input', 'echo', 'go')])]),
      TEXT,
      gid,
    );
    await run.evict();
    await run.signal('go', { [TEXT]: TEXT });
    expect(await run.result()).toEqual([TEXT, [TEXT], { [TEXT]: TEXT }]);
    expect(s.services.calls).toMatchObject([{ query: { gid, op: 'action' } }]);
  },

  async 'the same gid and input are the same workflow, and another input is rejected'(s) {
    const app = await s.app([workflow([s.call('charge'), GO, returns('input.a')])]);
    const run = await s.start(app, { a: 1, b: 2 });
    await run.waiting();
    await s.start(app, { b: 2, a: 1 });
    expect(await app.problem('start', { ...run.address, input: { a: 2 } })).toMatchObject({
      kind: 'gidTaken',
      isOutcomeUnknown: false,
    });
    await run.signal();
    expect(await run.result()).toBe(1);
    await s.start(app, { a: 1, b: 2 });
    expect(await run.result()).toBe(1);
    expect(s.services.trace).toEqual(['charge']);
  },

  async 'concurrent starts of one gid run its steps once'(s) {
    const app = await s.app([workflow([s.call('charge'), s.code('ship')])]);
    const [run] = await Promise.all([s.start(app), s.start(app), s.start(app), s.start(app)]);
    await run.result();
    await app.deploy();
    expect(s.services.trace).toEqual(['charge', 'ship']);
  },

  async 'a client without the workflow starts it with labels, and a worker runs it'(s) {
    const workers = await s.app([workflow([s.call('charge'), returns('input')])]);
    const run = s.handle(await s.app());
    await run.app.do('start', {
      ...run.address,
      input: 5,
      labels: { order: '7' },
      ...workers.address,
    });
    expect(await run.result()).toBe(5);
    expect(await s.node.query(s.gid)).toMatchObject({ labels: { order: '7' } });
    expect(s.services.trace).toEqual(['charge']);
  },

  async 'an unknown gid is not found, and that of another workflow is taken'(s) {
    const app = await s.app([workflow([returns('input')]), workflow([], { name: 'other' })]);
    const { address } = s.handle(app);
    for (const problem of [
      await app.problem('status', address),
      await app.problem('result', address),
      await app.problem('cancel', { ...address, reason: '' }),
      await app.problem('signal', { ...address, signal: 'go', data: 1 }),
    ])
      expect(problem).toMatchObject({ kind: 'notFound', isOutcomeUnknown: false });
    await (await s.start(app)).result();
    const other = { ...address, workflow: 'other' };
    expect(await app.problem('result', other)).toMatchObject({ kind: 'gidTaken' });
    expect(await app.problem('start', { ...other, input: 1 })).toMatchObject({ kind: 'gidTaken' });
  },

  async 'a workflow that has succeeded cannot be cancelled'(s) {
    const run = await s.run([s.call('charge')]);
    await run.result();
    expect(await run.app.problem('cancel', { ...run.address, reason: '' })).toMatchObject({
      kind: 'refused',
    });
    expect(s.services.trace).toEqual(['charge']);
  },

  async 'code is retried after an error, and its attempts are counted'(s) {
    s.services.on(
      'ship',
      instruct({ throw: 'no route' }),
      instruct({ ongoing: 'packing' }),
      instruct({ return: 3 }),
    );
    const run = await s.run([s.code('ship'), returns('ship')]);
    expect(await run.result()).toBe(3);
    expect(s.services.reports('ship').map(({ attempt }) => attempt)).toEqual([1, 2, 3]);
  },

  async 'an attempt that times out is dropped and retried'(s) {
    s.services.on('charge', NEVER, OK);
    s.services.on('ship', NEVER, OK);
    const limit = { timeoutMs: 1_000, async: true };
    const run = await s.run([
      s.call('charge', limit),
      s.codeWithoutCompensation('ship', limit),
      { do: 'await', name: 'charge' },
      { do: 'await', name: 'ship' },
    ]);
    await run.result();
    await (await s.services.called('charge')).dropped;
    await (await s.services.called('ship')).dropped;
    expect(new Set(s.services.trace)).toEqual(new Set(['charge', 'ship']));
  },

  async 'a backoff outlasts its worker, and the status has the error'(s) {
    s.services.on('charge', { status: 503, body: 'maintenance' }, OK);
    const run = await s.run([s.call('charge', { retry: { initialMs: 3_600_000 } })]);
    await run.stuck(/503.*maintenance/);
    await run.app.deploy();
    await run.signal('go', 'a wake-up', { viaWorker: true });
    await run.app.deploy();
    expect(s.services.trace).toEqual(['charge']);
    await s.hurrying(run.result());
    expect(s.services.trace).toEqual(['charge', 'charge']);
  },

  async 'a retry comes no earlier than Retry-After'(s) {
    s.services.on('charge', { ...UNAVAILABLE, headers: { 'retry-after': '2' } }, OK);
    await (await s.run([s.call('charge')])).result();
    const [first, second] = s.services.to('charge');
    // Cluster time may run a little fast.
    expect(second!.atMs - first!.atMs).toBeGreaterThan(1_500);
  },

  async 'a bug in the function rolls nothing back, and a deploy fixes it'(s) {
    const charge = s.call('charge');
    const run = await s.run([charge, { do: 'throw', message: 'no such field' }]);
    expect(await run.stuck(/no such field/)).toMatchObject({ status: 'running' });
    await run.app.deploy([workflow([charge, s.call('ship')])]);
    await s.hurrying(run.result());
    expect(s.services.trace).toEqual(['charge', 'ship']);
  },

  async 'steps run in parallel'(s) {
    const names = ['a', 'b', 'c'];
    for (const name of names) {
      s.services.on(name, async () => {
        await Promise.all(names.map((one) => s.services.called(one)));
        return json(name);
      });
    }
    const run = await s.run([
      ...names.map((name) => s.call(name, { async: true, result: true })),
      ...names.map((name) => ({ do: 'await', name }) as const),
      returns(...names),
    ]);
    expect(await run.result()).toEqual(names);
    expect(s.services.trace.toSorted()).toEqual(names);
  },

  async 'a name that is used twice stops the workflow, whatever its case'(s) {
    const run = await s.run([s.call('charge'), s.call('Charge')]);
    await run.stuck(/charge/i);
    expect(s.services.trace).toEqual(['charge']);
  },

  async 'a worker that closes lets its attempt end, and the next goes on from there'(s) {
    const { held, open } = gate();
    s.services.on('charge', held);
    const run = await s.run([
      s.call('charge', { result: true }),
      s.call('ship'),
      returns('charge'),
    ]);
    await s.services.called('charge');
    const deployed = run.app.deploy();
    await s.node.query(s.gid);
    open(json('p1'));
    await deployed;
    expect(await s.hurrying(run.result())).toBe('p1');
    expect(s.services.trace).toEqual(['charge', 'ship']);
  },

  async 'a worker does not resume a workflow that has another callback'(s) {
    const run = await s.run([GO, s.call('own')]);
    const stranger = await s.app([workflow([GO, s.call('foreign')])]);
    await run.evict();
    run.app.isUnreachable = true;
    await run.signal();
    const query = new URLSearchParams({
      gid: s.gid,
      trans_type: 'workflow',
      branch_id: '00',
      op: 'main',
    });
    await fetch(`${stranger.url('callback')}?${query.toString()}`, { method: 'POST', body: '{}' });
    run.app.isUnreachable = false;
    await s.hurrying(run.result());
    expect(s.services.trace).toEqual(['own']);
  },
};
