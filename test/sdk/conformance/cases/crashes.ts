// Workers that die, freeze or take long (docs/reference/workflows.md, "Failures").

import { setTimeout as pause } from 'node:timers/promises';
import { expect } from 'vitest';
import type { Statement } from '../language.ts';
import type { App } from '../lib/app.ts';
import type { Handle } from '../lib/handle.ts';
import { gate, instruct, json, NEVER, OK } from '../lib/participants.ts';
import { Provider } from '../lib/provider.ts';
import { type Cases, FAIL, GO, returns, type Stage, variable, workflow } from '../lib/stage.ts';

/** A lease lasts one and a half retry intervals. A shorter one could expire on a busy machine. */
const RETRY_INTERVAL_MS = 6_000;
const LEASE_MS = 1.5 * RETRY_INTERVAL_MS;

/** Starts the workflow in a process of its own. */
async function mortal(s: Stage, body: readonly Statement[]): Promise<Handle> {
  const main = workflow(body, { retryIntervalMs: RETRY_INTERVAL_MS });
  return s.start(await s.app([main], {}, await s.process()));
}

/** Another process takes over the app's address. */
async function replace(s: Stage, app: App): Promise<void> {
  app.service = s.sdk.service;
  await app.deploy();
}

async function crash(s: Stage, { app }: Handle): Promise<void> {
  await app.service.kill();
  await replace(s, app);
}

export const CRASHES: Cases = {
  async 'heartbeats keep the lease under a step that outlasts it'(s) {
    s.services.on('slow', () => pause(1.5 * LEASE_MS, OK));
    const run = await s.run(
      workflow([s.code('slow'), s.call('ship')], { retryIntervalMs: RETRY_INTERVAL_MS }),
    );
    await Promise.race([run.result(), s.services.called('slow', 2)]);
    expect(s.services.trace).toEqual(['slow', 'ship']);
  },

  async 'after a kill only the running step is repeated, as its second attempt'(s) {
    s.services.on('charge', json('p1'), json('p2'));
    s.services.on('ship', NEVER, OK);
    const run = await mortal(s, [
      s.call('charge', { result: true }),
      s.code('ship', { argument: variable('charge') }),
      returns('charge'),
    ]);
    await s.services.called('ship');
    await crash(s, run);
    expect(await run.result()).toBe('p1');
    expect(s.services.trace).toEqual(['charge', 'ship', 'ship']);
    expect(s.services.reports('ship')).toEqual([
      { argument: 'p1', attempt: 1 },
      { argument: 'p1', attempt: 2 },
    ]);
  },

  async 'a step is on record before it runs, so it is compensated though its program is gone'(s) {
    s.services.on('charge', NEVER);
    const run = await mortal(s, [s.call('reserve'), s.call('charge')]);
    await s.services.called('charge');
    await run.app.service.kill();
    expect(await s.node.repair(s.gid, 'abort')).toBe(true);
    expect(await s.end()).toBe('failed');
    expect(s.services.trace).toEqual(['reserve', 'charge', 'undo-charge', 'undo-reserve']);
  },

  async 'a kill uses up no attempt'(s) {
    s.services.on('charge', NEVER, json('busy', 503), OK);
    const retry = { maxAttempts: 2, initialMs: 1 };
    const run = await mortal(s, [s.call('charge', { retry })]);
    await s.services.called('charge');
    await crash(s, run);
    await run.result();
    expect(s.services.trace).toEqual(['charge', 'charge', 'charge']);
  },

  async 'a step with a single attempt is not repeated after a kill'(s) {
    s.services.on('charge', NEVER, OK);
    const run = await mortal(s, [s.call('charge', { retry: { maxAttempts: 1 } })]);
    await s.services.called('charge');
    await crash(s, run);
    expect(await run.failure()).toMatchObject({ cause: 'exhausted', step: 'charge' });
    expect(s.services.trace).toEqual(['charge', 'undo-charge']);
  },

  async 'after a kill in a rollback only the running compensation is repeated'(s) {
    s.services.on('pack', instruct({ return: 'box-1' }));
    s.services.on('undo-pack', NEVER, OK);
    const run = await mortal(s, [s.code('pack'), s.code('label'), FAIL]);
    await s.services.called('undo-pack');
    await crash(s, run);
    await run.failure();
    expect(s.services.trace).toEqual(['pack', 'label', 'undo-label', 'undo-pack', 'undo-pack']);
    expect(s.services.reports('undo-pack')).toMatchObject([
      { argument: 'box-1' },
      { argument: 'box-1' },
    ]);
  },

  async 'a kill after the provider has charged does not charge twice'(s) {
    const provider = new Provider();
    s.services.on('charge', provider.losing(NEVER), provider.serve);
    const run = await mortal(s, [
      s.call('charge', { idempotency: {}, result: true }),
      returns('charge.id'),
    ]);
    await s.services.called('charge');
    await crash(s, run);
    expect(await run.result()).toBe('id_1');
    expect(provider.effects).toEqual(['charge']);
  },

  async 'a frozen worker that has lost its lease records nothing, and takes no further step'(s) {
    const { held, open } = gate();
    s.services.on('charge', held, instruct({ return: 'second' }));
    const run = await mortal(s, [
      s.code('charge'),
      s.call('ship', { payload: [variable('charge')] }),
      returns('charge'),
    ]);
    await s.services.called('charge');
    const frozen = run.app.service;
    await frozen.freeze();
    await replace(s, run.app);
    expect(await run.result()).toBe('second');
    open(instruct({ return: 'first' }));
    frozen.thaw();
    expect(await run.app.try('result', run.address, frozen)).toEqual({ value: 'second' });
    await run.app.try('close', {}, frozen);
    expect(s.services.payloads('ship')).toEqual([['second']]);
  },

  async 'a worker does not act on a response that has outlasted its lease'(s) {
    const seen = gate();
    let isFirst = true;
    const frozen = await s.process();
    const endpoint = await s.proxy(async ({ text }, forward) => {
      const response = await forward();
      if (isFirst && text.includes('undo-charge')) {
        isFirst = false;
        await frozen.freeze();
        seen.open();
      }
      return response;
    });
    const { held, open } = gate();
    s.services.on('reserve', held);
    const main = workflow([s.call('reserve'), s.call('charge')], {
      retryIntervalMs: RETRY_INTERVAL_MS,
    });
    const run = await s.start(await s.app([main], { endpoints: [endpoint] }, frozen));
    open();
    await seen.held();
    expect(await s.node.repair(s.gid, 'abort')).toBe(true);
    expect(await s.end()).toBe('failed');
    frozen.thaw();
    await run.failure();
    await run.app.do('close', {});
    expect(s.services.trace).toEqual(['reserve', 'undo-charge', 'undo-reserve']);
  },

  async 'a run whose node hangs renews its lease at another'(s) {
    s.services.on('slow', () => pause(1.5 * LEASE_MS, OK));
    let hanging: number | undefined;
    // Whichever has served the start hangs from then on.
    const node = (id: number): Promise<string> =>
      s.proxy(async (_request, forward) => {
        if (hanging === id) return NEVER();
        const response = await forward();
        if (response.status === 200) hanging ??= id;
        return response;
      });
    const endpoints = [await node(1), await node(2)];
    const main = workflow([s.code('slow'), s.call('ship')], { retryIntervalMs: RETRY_INTERVAL_MS });
    const { app } = await s.start(await s.app([main], { endpoints }, await s.process()));
    // A healthy worker would take the lease as soon as it has expired.
    app.settings = { ...app.settings, endpoints: [s.node.origin] };
    await replace(s, app);
    await Promise.race([s.services.called('ship'), s.services.called('slow', 2)]);
    expect(s.services.trace).toEqual(['slow', 'ship']);
  },

  async "a late copy of a run's first request does not let it act for the next run"(s) {
    let first: (() => Promise<unknown>) | undefined;
    let staged: Promise<void> | undefined;
    const { held, open } = gate();
    // The response to its `continue` comes only when the next run waits, and the copy has the lease.
    const endpoint = await s.proxy(async ({ text }, forward) => {
      if (/"seq":\s*0\b/.test(text)) first ??= forward;
      if (!text.includes('"continue"')) return forward();
      staged ??= forward()
        .then(() => run.waiting('end'))
        .then(first)
        .then(() => open());
      await staged;
      return forward();
    });
    const again: Statement = {
      do: 'if',
      value: variable('input'),
      equals: 1,
      yes: [GO, { do: 'continueAsNew', value: 2 }],
      no: [{ do: 'wait', name: 'end', signal: 'end' }],
    };
    const main = workflow([s.call('charge', { payload: [variable('input')] }), again], {
      retryIntervalMs: RETRY_INTERVAL_MS,
      signals: { end: {} },
    });
    const run: Handle = await s.start(await s.app([main], { endpoints: [endpoint] }));
    await run.evict();
    await run.signal();
    await held();
    await run.signal('end');
    await Promise.race([run.result(), s.services.called('charge', 3)]);
    expect(s.services.payloads('charge')).toEqual([[1], [2]]);
  },
};
