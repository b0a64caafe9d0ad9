// Signals, and their order with timers (docs/reference/workflows.md).

import { expect } from 'vitest';
import { stepName } from '../../../../src/client/index.ts';
import type { Statement } from '../language.ts';
import { gate } from '../lib/participants.ts';
import { type Case, type Cases, GO, returns, variable, workflow } from '../lib/stage.ts';

const HOUR_MS = 3_600_000;
const PLAN = { plan: { repeatable: true, isText: true } };
const CLOSE: Statement = { do: 'closeSignal', name: 'rest', signal: 'plan' };

function plan(name: string): Statement {
  return { do: 'wait', name, signal: 'plan' };
}

/** The timer has ended and the signal has come by the time that a worker gets to see either. */
function raceWhileDown(first: 'go' | 'timer'): Case {
  return async (s) => {
    await s.skipsTime();
    const run = await s.run(
      workflow(
        [
          { ...GO, async: true },
          { do: 'sleep', name: 'timer', ms: HOUR_MS, async: true },
          { do: 'select', name: 'first', of: first === 'go' ? ['timer', 'go'] : ['go', 'timer'] },
          s.call('announce', { payload: [variable('first')] }),
          { do: 'wait', name: 'end', signal: 'end' },
          returns('first'),
        ],
        { signals: { end: {} } },
      ),
    );
    await run.evict('');
    run.app.isUnreachable = true;
    if (first === 'go') await run.signal();
    await s.node.skip(2 * HOUR_MS);
    if (first === 'timer') await run.signal();
    run.app.isUnreachable = false;
    await s.hurrying(s.services.called('announce'));
    expect(s.services.payloads('announce')).toEqual([[first]]);
    await run.evict('end');
    await run.signal('end');
    expect(await run.result()).toBe(first);
  };
}

export const SIGNALS: Cases = {
  async 'a signal may come before its wait, and may be repeated but not changed'(s) {
    const { held, open } = gate();
    s.services.on('charge', held);
    const run = await s.run([s.call('charge'), GO, returns('go')]);
    await run.signal('go', { a: 1, b: 2 });
    await run.signal('go', { b: 2, a: 1 }, { viaWorker: true });
    expect(await run.trySignal('go', { a: 2 })).toMatchObject({ problem: { kind: 'refused' } });
    open();
    expect(await run.result()).toEqual({ a: 1, b: 2 });
  },

  async "a worker's handle resumes the workflow without a callback"(s) {
    const run = await s.run([GO, s.call('ship'), returns('go')]);
    await run.evict();
    run.app.isUnreachable = true;
    await run.signal('go', 7, { viaWorker: true });
    expect(await run.result()).toBe(7);
  },

  async 'a signal reaches a run whose step is still running'(s) {
    s.services.on('slow', () => s.services.called('ship').then(() => ({})));
    const run = await s.run([
      s.call('slow', { async: true }),
      GO,
      s.call('ship'),
      { do: 'await', name: 'slow' },
    ]);
    await s.services.called('slow');
    await run.signal();
    await run.result();
    expect(s.services.trace).toEqual(['slow', 'ship']);
  },

  async 'any text is a key, and has the same name in every SDK'(s) {
    const key = 'Zoë+cfo@example.com';
    const run = await s.run([{ ...GO, key }, returns('go')]);
    await run.evict(stepName('go', key));
    await run.signal('go', 'approved', { key });
    expect(await run.result()).toBe('approved');
  },

  async 'a wait whose computed timeout has passed times out'(s) {
    const run = await s.run([{ ...GO, timeoutMs: -60_000 }, returns('go')]);
    expect(await run.result()).toBe('timed out');
  },

  async 'keys tell signals of one kind apart'(s) {
    const run = await s.run([
      { ...GO, name: 'cfo', key: 'cfo' },
      { ...GO, name: 'ceo', key: 'ceo' },
      returns('cfo', 'ceo'),
    ]);
    await run.signal('go', 'second', { key: 'ceo' });
    expect(await s.node.repair(s.gid, 'signal', { name: 'go:cfo', data: '"first"' })).toBe(true);
    expect(await run.result()).toEqual(['first', 'second']);
  },

  async 'a wait that has timed out refuses its signal, and times out in a replay too'(s) {
    const run = await s.run(
      workflow(
        [
          { do: 'wait', name: 'approval', signal: 'approval', timeoutMs: 20 },
          GO,
          returns('approval'),
        ],
        { signals: { approval: {} } },
      ),
    );
    await run.evict();
    expect(await run.trySignal('approval', true)).toMatchObject({ problem: { kind: 'refused' } });
    await run.signal();
    expect(await run.result()).toBe('timed out');
  },

  async "an operator's invalid signal is rejected, and the wait goes on"(s) {
    const run = await s.run(workflow([GO, returns('go')], { signals: { go: { isText: true } } }));
    await run.evict();
    expect(await s.node.repair(s.gid, 'signal', { name: 'go', data: '{"no":"text"}' })).toBe(true);
    // Until the rejection, other data conflicts with it.
    await s.until(async () => {
      expect(await run.status()).toMatchObject({ status: 'running' });
      return (await run.trySignal('go', 'text')).problem === undefined ? true : undefined;
    });
    expect(await run.result()).toBe('text');
  },

  'a signal that came before the end of a timer wins, though the program was down':
    raceWhileDown('go'),
  'a timer that ended before a signal wins, though the program was down': raceWhileDown('timer'),

  async 'two signals that came while the program was down arrive in their order'(s) {
    const run = await s.run(
      workflow(
        [
          { ...GO, async: true },
          { do: 'wait', name: 'stop', signal: 'stop', async: true },
          { do: 'select', name: 'first', of: ['go', 'stop'] },
          // A run that outlives the eviction must not end the workflow between the two signals.
          { do: 'wait', name: 'end', signal: 'end' },
          returns('first'),
        ],
        { signals: { stop: {}, end: {} } },
      ),
    );
    await run.evict('');
    run.app.isUnreachable = true;
    await run.signal('stop');
    await run.signal('go');
    await run.signal('end');
    run.app.isUnreachable = false;
    expect(await s.hurrying(run.result())).toBe('stop');
  },

  async 'repeatable signals queue up, each id counts once, and an invalid one is skipped'(s) {
    const run = await s.run(
      workflow([plan('a'), GO, plan('b'), plan('c'), plan('d'), returns('a', 'b', 'c', 'd')], {
        signals: PLAN,
      }),
    );
    await run.signal('plan', 'basic', { id: 'event-1' });
    await run.evict();
    await run.signal('plan', 'basic', { id: 'event-1' });
    await run.signal('plan', 'pro');
    expect(await s.node.repair(s.gid, 'signal', { name: 'plan', data: '5' })).toBe(true);
    await run.signal('plan', 'pro');
    await run.signal('plan', 'free');
    await run.signal();
    expect(await run.result()).toEqual(['basic', 'pro', 'pro', 'free']);
  },

  async 'closing returns the valid ones of the queue, also in a replay, and refuses later senders'(
    s,
  ) {
    const end: Statement = { do: 'wait', name: 'end', signal: 'end' };
    const run = await s.run(
      workflow([plan('a'), GO, CLOSE, end, returns('a', 'rest')], {
        signals: { ...PLAN, end: {} },
      }),
    );
    for (const name of ['basic', 'pro']) await run.signal('plan', name, { id: name });
    expect(await s.node.repair(s.gid, 'signal', { name: 'plan', data: '5' })).toBe(true);
    await run.signal('plan', 'free');
    await run.signal();
    await run.evict('end');
    expect(await run.trySignal('plan', 'late')).toMatchObject({ problem: { kind: 'refused' } });
    await run.signal('plan', 'pro', { id: 'pro' });
    await run.signal('end');
    expect(await run.result()).toEqual(['basic', ['pro', 'free']]);
    expect((await run.status()).untakenSignals).toEqual([{ name: 'plan', count: 1, rejected: 1 }]);
  },

  async 'closing an empty queue lasts until the next run'(s) {
    const first: Statement[] = [CLOSE, GO, { do: 'continueAsNew', value: variable('rest') }];
    const run = await s.run(
      workflow(
        [
          { do: 'if', value: variable('input'), equals: 1, yes: first },
          plan('a'),
          returns('input', 'a'),
        ],
        { signals: PLAN },
      ),
    );
    await run.waiting();
    expect(await run.trySignal('plan', 'early')).toMatchObject({ problem: { kind: 'refused' } });
    await run.signal();
    await run.until('continues', ({ generation }) => generation === 2);
    await run.signal('plan', 'pro');
    expect(await run.result()).toEqual([[], 'pro']);
  },

  async 'closing waits for code that can read a queued signal'(s) {
    const body = [GO, CLOSE, returns('rest')];
    const newer = workflow(body, { signals: { plan: { repeatable: true } } });
    const run = await s.run(newer);
    for (const data of ['basic', 5, 'pro']) await run.signal('plan', data);
    await run.waiting();
    await run.app.deploy([workflow(body, { signals: PLAN })]);
    await run.signal();
    await run.stuck(/plan/);
    await run.app.deploy([newer]);
    expect(await s.hurrying(run.result())).toEqual(['basic', 5, 'pro']);
  },

  async 'signals that no wait has taken go to the next run, in their order'(s) {
    const run = await s.run(
      workflow(
        [
          {
            do: 'if',
            value: variable('input'),
            equals: 1,
            yes: [GO, plan('a'), { do: 'continueAsNew', value: variable('a') }],
          },
          plan('b'),
          plan('c'),
          returns('input', 'b', 'c'),
        ],
        { signals: PLAN },
      ),
    );
    for (const name of ['basic', 'pro', 'free']) await run.signal('plan', name);
    await run.signal();
    expect(await run.result()).toEqual(['basic', 'pro', 'free']);
  },

  async 'a second wait stops the workflow while one that has lost a race would swallow the signal'(
    s,
  ) {
    const run = await s.run(
      workflow(
        [
          { do: 'wait', name: 'a', signal: 'plan', timeoutMs: HOUR_MS, async: true },
          { do: 'sleep', name: 'timer', ms: 1, async: true },
          { do: 'select', name: 'first', of: ['a', 'timer'] },
          plan('b'),
        ],
        { signals: PLAN },
      ),
    );
    expect(await run.stuck(/plan/)).toMatchObject({ status: 'running' });
  },
};
