// What a workflow's function sees of failures, signals and the end of its run
// (docs/workflow-protocol.md §13).

import { createHash } from 'node:crypto';
import { expect } from 'vitest';
import type { Statement } from '../language.ts';
import { callBranch } from '../lib/branch-call.ts';
import { exchange, RESET } from '../lib/http.ts';
import { instruct, json, NEVER, OK, REFUSE, UNAVAILABLE } from '../lib/participants.ts';
import { type Cases, COMMIT, FAIL, GO, returns, type Stage, workflow } from '../lib/stage.ts';

const TIMER: Statement = { do: 'sleep', name: 'timer', ms: 1, async: true };
const RACE: Statement = { do: 'select', name: 'first', of: ['plan', 'timer'] };
const PLAN: Statement = { do: 'wait', name: 'plan', signal: 'plan', async: true };

function reservations(s: Stage, ...names: readonly string[]): readonly Statement[] {
  return names.map((name) => s.bareCall(name, { async: true, result: true }));
}

function keyOf(gid: string, step: string, op: string): string {
  const text = ['assent-step-key', 'main', gid, step, op].join('\n');
  return createHash('sha256').update(text).digest('hex').slice(0, 32);
}

function keyedCode(s: Stage): Statement {
  return s.codeWithoutCompensation('charge', { usesKey: true });
}

export const FUNCTION: Cases = {
  async 'code is cancelled when its worker is cut off from the cluster'(s) {
    let isCutOff = false;
    const endpoint = await s.proxy(async (_request, forward) => (isCutOff ? RESET : forward()));
    s.services.on('slow', NEVER);
    const app = await s.app([workflow([s.code('slow')])], {
      endpoints: [endpoint],
      totalTimeoutMs: 5_000,
    });
    await s.start(app);
    const { dropped } = await s.services.called('slow');
    isCutOff = true;
    await expect(dropped).resolves.toBeUndefined();
  },

  async 'the error of an all stands for each of its refusals'(s) {
    for (const name of ['north', 'south']) s.services.on(name, REFUSE);
    const all: Statement = { do: 'all', name: 'stock', of: ['north', 'south'], catch: true };
    const run = await s.run(
      workflow([
        s.call('charge'),
        ...reservations(s, 'north', 'south'),
        all,
        GO,
        s.call('ship'),
        returns('stock.kind'),
      ]),
    );
    await run.evict();
    await run.signal();
    expect(await run.result()).toBe('stepRefused');
    expect(s.services.trace.toSorted()).toEqual(['charge', 'north', 'ship', 'south']);
  },

  async 'an all returns the results in the order of its steps'(s) {
    s.services.on('north', () => s.services.called('south').then(() => json('n')));
    s.services.on('south', json('s'));
    const all: Statement = { do: 'all', name: 'stock', of: ['north', 'south'] };
    const run = await s.run(
      workflow([...reservations(s, 'north', 'south'), all, returns('stock')]),
    );
    expect(await run.smoothResult()).toEqual(['n', 's']);
  },

  async 'a refusal beside a handled all still rolls back'(s) {
    for (const name of ['north', 'west']) s.services.on(name, REFUSE);
    const all: Statement = { do: 'all', name: 'stock', of: ['north'], catch: true };
    const run = await s.run(workflow([s.call('charge'), ...reservations(s, 'north', 'west'), all]));
    expect(await run.failure()).toMatchObject({ cause: 'refused', step: 'west' });
    expect(s.services.to('undo-charge')).toHaveLength(1);
  },

  async 'joined failures roll back'(s) {
    const run = await s.run(
      workflow([s.call('charge'), { do: 'fail', message: 'sold out', joined: true }]),
    );
    expect((await run.failure()).reason).toContain('sold out');
    expect(s.services.trace).toEqual(['charge', 'undo-charge']);
  },

  async 'a handler refuses with a failed workflow only if nothing of it stands'(s) {
    const app = await s.app([
      workflow([s.call('charge'), FAIL], { name: 'undone' }),
      workflow([s.call('charge'), COMMIT, FAIL], { name: 'kept' }),
    ]);
    for (const [workflow, status] of [
      ['undone', 409],
      ['kept', 500],
    ] as const) {
      const address = { workflow, gid: `${s.gid}-${workflow}` };
      await app.do('start', { ...address, input: 1 });
      expect(
        await callBranch(app, 'result', { gid: s.gid }, JSON.stringify(address)),
      ).toMatchObject({ status });
    }
  },

  async 'a final step runs once, and not at a suspension'(s) {
    const run = await s.run(
      workflow([{ do: 'try', body: [GO, s.call('ship')], finally: [s.call('unlock')] }]),
    );
    await run.evict();
    expect(s.services.trace).toEqual([]);
    await run.signal();
    await run.smoothResult();
    expect(s.services.trace).toEqual(['ship', 'unlock']);
  },

  async 'a final step does not run after a step has used up its attempts'(s) {
    s.services.on('ship', UNAVAILABLE);
    const ship = s.call('ship', { retry: { maxAttempts: 1, initialMs: 10 } });
    const run = await s.run(workflow([{ do: 'try', body: [ship], finally: [s.call('unlock')] }]));
    expect(await run.failure()).toMatchObject({ cause: 'exhausted' });
    expect(s.services.trace).toEqual(['ship', 'undo-ship']);
  },

  async 'a worker that has shut down still starts a workflow, for another to run'(s) {
    const app = await s.app([
      workflow([s.call('charge'), returns('input')], { retryIntervalMs: 1_000 }),
    ]);
    await app.do('shutdown', {});
    const run = await s.start(app, 7);
    expect(s.services.trace).toEqual([]);
    await app.deploy();
    expect(await s.hurrying(run.result())).toBe(7);
    expect(s.services.trace).toEqual(['charge']);
  },

  async 'a repeated start is the same whatever its labels, timeout and headers'(s) {
    const app = await s.app([workflow([GO])]);
    const { address } = s.handle(app);
    await app.do('start', { ...address, input: { a: 1, b: 2 }, labels: { try: 'first' } });
    await app.deploy([workflow([GO], { timeoutMs: 3_600_000, headers: { tenant: 'b' } })]);
    await app.do('start', { ...address, input: { b: 2, a: 1 }, labels: { try: 'second' } });
    expect((await s.node.query(s.gid))?.labels).toEqual({ try: 'first' });
    expect(await app.problem('start', { ...address, input: { a: 1 } })).toMatchObject({
      kind: 'gidTaken',
    });
  },

  async 'a wait that has lost a race gets its signal when it is awaited again'(s) {
    const body = [
      PLAN,
      TIMER,
      RACE,
      s.call('remind'),
      GO,
      { do: 'await', name: 'plan' },
      returns('first', 'plan'),
    ] as const;
    const run = await s.run(workflow(body, { signals: { plan: { repeatable: true } } }));
    await s.services.called('remind');
    await run.signal('plan', 'pro');
    await run.signal();
    expect(await run.smoothResult()).toEqual(['timer', 'pro']);
  },

  async 'a signal whose wait has lost a race is reported as untaken'(s) {
    const run = await s.run(
      workflow([PLAN, TIMER, RACE, s.call('remind'), GO, returns('first')], {
        signals: { plan: {} },
      }),
    );
    await s.services.called('remind');
    await run.signal('plan', 'pro');
    await run.signal();
    expect(await run.smoothResult()).toBe('timer');
    expect((await run.status()).untakenSignals).toMatchObject([{ name: 'plan', count: 1 }]);
  },

  async 'a signal whose wait has lost a race is reported after a cancellation too'(s) {
    const signals = { plan: {} };
    const body = [PLAN, TIMER, RACE, s.call('remind'), GO, s.call('ship')];
    s.services.on('ship', NEVER);
    const run = await s.run(workflow(body, { signals }));
    await s.services.called('remind');
    await run.signal('plan', 'pro');
    await run.signal();
    await s.services.called('ship');
    await run.cancel();
    await run.failure();
    expect((await run.status()).untakenSignals).toMatchObject([{ name: 'plan', count: 1 }]);
  },

  async 'code has one key in all attempts'(s) {
    s.services.on('charge', instruct({ throw: 'lost' }), OK);
    await (await s.run([keyedCode(s)])).result();
    const key = keyOf(s.gid, 'charge', 'action');
    expect(s.services.reports('charge').map(({ idempotencyKey }) => idempotencyKey)).toEqual([
      key,
      key,
    ]);
  },

  async 'code that was refused under its key is rolled back'(s) {
    s.services.on('charge', instruct({ fail: 'declined' }));
    const run = await s.run([keyedCode(s)]);
    expect(await run.failure()).toMatchObject({ cause: 'refused', isOutcomeUnknown: false });
  },

  async 'code has no key for a charge that its compensation could miss'(s) {
    const run = await s.run([s.code('charge', { usesKey: true })]);
    await run.stuck(/provider|Idempotency/);
    expect(s.services.trace).toEqual([]);
  },

  async 'code has no key either if its compensation is a call'(s) {
    const compensate = { url: s.services.url('refund'), payload: {} };
    const run = await s.run([s.code('charge', { usesKey: true, compensate })]);
    await run.stuck(/provider|Idempotency/);
    expect(s.services.trace).toEqual([]);
  },

  async "the start's trace reaches the calls after a suspension, and those of children"(s) {
    await s.traces();
    const traceId = '0af7651916cd43dd8448eb211c80319c';
    const traceparent = `00-${traceId}-b7ad6b7169203331-01`;
    const endpoint = await s.proxy((request, forward) =>
      request.target.endsWith('startWorkflow')
        ? exchange(s.node.origin, { ...request, headers: { ...request.headers, traceparent } })
        : forward(),
    );
    const child: Statement = { do: 'child', name: 'ship', workflow: 'shipping', input: 1 };
    const workflows = [
      workflow([s.call('charge'), GO, s.call('book'), child]),
      workflow([s.call('label')], { name: 'shipping' }),
    ];
    const run = await s.start(await s.app(workflows, { endpoints: [endpoint] }));
    await run.evict();
    await run.signal('go', 'now', { viaWorker: true });
    await run.smoothResult();
    expect(
      s.services.calls.map(({ headers }) => String(headers['traceparent']).split('-')[1]),
    ).toEqual([traceId, traceId, traceId]);
  },
};
