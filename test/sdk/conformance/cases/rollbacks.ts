// Rollbacks, commit points, optional steps and cleanups (docs/reference/workflows.md).

import { expect } from 'vitest';
import { gate, instruct, json, NEVER, OK, REFUSE, UNAVAILABLE } from '../lib/participants.ts';
import { type Cases, COMMIT, FAIL, GO, returns, variable, workflow } from '../lib/stage.ts';

const TWICE = { maxAttempts: 2, initialMs: 10 };

export const ROLLBACKS: Cases = {
  async 'a refusal compensates calls and code, the last first, and the refused step too'(s) {
    s.services.on('pack', instruct({ return: 'box-1' }));
    s.services.on('charge', json({ message: 'declined' }, 409));
    const reserve = s.call('reserve', { payload: { item: 'lamp' } });
    const label = s.code('label', {
      compensate: { url: s.services.url('void'), payload: { id: variable('pack') } },
    });
    const run = await s.run([reserve, s.code('pack'), label, s.call('charge'), s.call('ship')]);
    expect(await run.failure()).toMatchObject({
      cause: 'refused',
      step: 'charge',
      isOutcomeUnknown: false,
      committed: [],
    });
    expect(s.services.trace).toEqual([
      'reserve',
      'pack',
      'label',
      'charge',
      'undo-charge',
      'void',
      'undo-pack',
      'undo-reserve',
    ]);
    expect(s.services.to('undo-reserve')).toMatchObject([
      { query: { branch_id: 'reserve', op: 'compensate' } },
    ]);
    expect(s.services.to('undo-pack')).toMatchObject([
      { query: { branch_id: 'pack', op: 'rollback' } },
    ]);
    expect(s.services.payloads('undo-reserve')).toEqual([{ item: 'lamp' }]);
    expect(s.services.payloads('void')).toEqual([{ id: 'box-1' }]);
    expect(s.services.reports('undo-pack')).toMatchObject([{ argument: 'box-1' }]);
  },

  async "the function's failure has its reason"(s) {
    const run = await s.run([s.call('reserve'), FAIL]);
    expect(await run.failure()).toMatchObject({ cause: 'failed', reason: 'out of stock' });
    expect(s.services.trace).toEqual(['reserve', 'undo-reserve']);
  },

  async 'a refusal that is caught is the same in a replay, and is compensated alone'(s) {
    s.services.on('card', { status: 402, body: 'declined' });
    s.services.on('wallet', instruct({ fail: 'empty' }));
    const run = await s.run([
      s.call('card', { refusedBy: [402], catch: true }),
      s.code('wallet', { catch: true }),
      s.call('invoice'),
      GO,
      returns('card', 'wallet'),
    ]);
    await run.evict();
    await run.signal();
    expect(await run.result()).toMatchObject([
      { kind: 'stepRefused', step: 'card', status: 402, body: 'declined' },
      { kind: 'stepRefused', step: 'wallet', body: 'empty' },
    ]);
    expect(s.services.trace).toEqual(['card', 'wallet', 'invoice', 'undo-wallet', 'undo-card']);
  },

  async 'a refusal that nothing has awaited rolls the workflow back'(s) {
    s.services.on('charge', REFUSE);
    const run = await s.run([s.call('reserve'), s.call('charge', { async: true })]);
    expect(await run.failure()).toMatchObject({ cause: 'refused', step: 'charge' });
    expect(s.services.trace).toEqual(['reserve', 'charge', 'undo-charge', 'undo-reserve']);
  },

  async 'attempts that are used up roll the workflow back, and cannot be caught'(s) {
    s.services.on('charge', UNAVAILABLE);
    const run = await s.run([s.call('charge', { retry: TWICE, catch: true }), s.call('fallback')]);
    expect(await run.failure()).toMatchObject({ cause: 'exhausted', step: 'charge' });
    expect(s.services.trace).toEqual(['charge', 'charge', 'undo-charge']);
  },

  async 'a compensation in code is repeated until it succeeds, and holds up earlier ones'(s) {
    s.services.on('undo-pack', instruct({ fail: 'no' }), instruct({ throw: 'down' }), OK);
    await (await s.run([s.call('reserve'), s.code('pack'), FAIL])).failure();
    expect(s.services.trace).toEqual([
      'reserve',
      'pack',
      'undo-pack',
      'undo-pack',
      'undo-pack',
      'undo-reserve',
    ]);
  },

  async 'a refusal waits for a parallel call before it is compensated'(s) {
    const { held, open } = gate();
    s.services.on('slow', held);
    s.services.on('charge', () => s.services.called('slow').then(() => REFUSE));
    let checkpoints = 0;
    const endpoint = await s.proxy(async ({ target }, forward) => {
      if (target.includes('checkpointWorkflow') && s.services.calls.length >= 2) checkpoints += 1;
      return forward();
    });
    const run = await s.start(
      await s.app([workflow([s.call('slow', { async: true }), s.call('charge')])], {
        endpoints: [endpoint],
      }),
    );
    // The refusal's, and a heartbeat.
    await s.until(async () => (checkpoints >= 2 || s.services.calls.length > 2 ? true : undefined));
    expect(s.services.trace.toSorted()).toEqual(['charge', 'slow']);
    open();
    await run.failure();
    expect(s.services.trace.slice(2)).toEqual(['undo-charge', 'undo-slow']);
  },

  async 'a cancellation is compensated by a worker that has not run the steps'(s) {
    s.services.on('pack', instruct({ return: 'box-1' }));
    const run = await s.run([s.call('reserve'), s.code('pack'), GO, s.call('ship')]);
    await run.evict();
    await run.cancel('changed my mind');
    expect(await run.failure()).toMatchObject({ cause: 'cancelled', reason: 'changed my mind' });
    expect(s.services.trace).toEqual(['reserve', 'pack', 'undo-pack', 'undo-reserve']);
    expect(s.services.reports('undo-pack')).toMatchObject([{ argument: 'box-1' }]);
  },

  async 'a cancellation reaches running code, which is compensated without a result'(s) {
    s.services.on('pack', NEVER);
    const run = await s.run([s.code('pack'), s.call('ship')]);
    const { dropped } = await s.services.called('pack');
    await run.cancel();
    await dropped;
    await run.failure();
    expect(s.services.trace).toEqual(['pack', 'undo-pack']);
    expect(s.services.reports('undo-pack')).toMatchObject([{ argument: null }]);
  },

  async 'a cancellation ends running code that has no compensation'(s) {
    s.services.on('mail', NEVER);
    const run = await s.run([s.call('charge'), s.codeWithoutCompensation('mail'), s.call('ship')]);
    const { dropped } = await s.services.called('mail');
    await run.cancel();
    await dropped;
    await run.failure();
    expect(s.services.trace).toEqual(['charge', 'mail', 'undo-charge']);
  },

  async 'no step starts after a cancellation'(s) {
    const { held, open } = gate();
    s.services.on('charge', held);
    const run = await s.run([s.call('charge'), s.call('ship')]);
    await s.services.called('charge');
    await run.cancel();
    open();
    await run.failure();
    expect(s.services.trace).toEqual(['charge', 'undo-charge']);
  },

  async 'the cluster compensates calls while the program is down'(s) {
    const run = await s.run([s.call('reserve'), GO]);
    await run.evict();
    run.app.isUnreachable = true;
    await run.cancel();
    await run.failure();
    expect(s.services.trace).toEqual(['reserve', 'undo-reserve']);
  },

  async 'a force stop compensates nothing, and its outcome is unknown'(s) {
    const run = await s.run([s.call('charge'), GO]);
    await run.waiting();
    expect(await s.node.repair(s.gid, 'force-stop')).toBe(true);
    expect(await run.failure()).toMatchObject({ cause: 'stopped', isOutcomeUnknown: true });
    expect(s.services.trace).toEqual(['charge']);
  },

  async "the workflow's timeout rolls it back"(s) {
    await s.skipsTime();
    const run = await s.run(workflow([s.code('pack'), GO], { timeoutMs: 86_400_000 }));
    await run.evict();
    await s.node.skip(86_400_000);
    expect(await run.failure()).toMatchObject({ cause: 'timeout' });
    expect(s.services.trace).toEqual(['pack', 'undo-pack']);
  },

  async 'a failure goes back to the last commit point'(s) {
    const run = await s.run([s.call('january'), s.code('february'), COMMIT, s.call('march'), FAIL]);
    expect(await run.failure()).toMatchObject({
      committed: ['january', 'february'],
      isOutcomeUnknown: true,
    });
    expect(s.services.trace).toEqual(['january', 'february', 'march', 'undo-march']);
  },

  async 'a commit point directly before a failure holds'(s) {
    const run = await s.run([s.call('january'), COMMIT, FAIL]);
    expect(await run.failure()).toMatchObject({ committed: ['january'] });
    expect(s.services.trace).toEqual(['january']);
  },

  async 'a commit point covers joined steps but no refused one, also in a cancellation'(s) {
    s.services.on('card', REFUSE);
    const run = await s.run([
      s.call('card', { catch: true }),
      s.call('a', { async: true }),
      s.call('b'),
      { do: 'await', name: 'a' },
      COMMIT,
      GO,
    ]);
    await run.evict();
    expect((await run.status()).committed.toSorted()).toEqual(['a', 'b']);
    await run.cancel();
    await run.failure();
    expect(s.services.trace.slice(3)).toEqual(['undo-card']);
  },

  async 'an optional step is given up, compensated alone, and not repeated in a replay'(s) {
    s.services.on('receipt', UNAVAILABLE);
    s.services.on('mail', instruct({ throw: 'down' }));
    const optional = { optional: true, retry: TWICE, catch: true };
    const run = await s.run([
      s.call('charge'),
      s.call('receipt', optional),
      s.code('mail', optional),
      GO,
      returns('receipt', 'mail'),
    ]);
    await Promise.all([s.services.called('undo-receipt'), s.services.called('undo-mail')]);
    await run.evict();
    await run.signal();
    expect(await s.hurrying(run.result())).toMatchObject([
      { kind: 'stepExhausted', step: 'receipt', attempts: 2 },
      { kind: 'stepExhausted', step: 'mail', attempts: 2 },
    ]);
    expect(s.services.trace.toSorted()).toEqual([
      'charge',
      'mail',
      'mail',
      'receipt',
      'receipt',
      'undo-mail',
      'undo-receipt',
    ]);
  },

  async 'an optional step that is not caught rolls the workflow back'(s) {
    s.services.on('receipt', UNAVAILABLE);
    const run = await s.run([
      s.call('charge'),
      s.call('receipt', { optional: true, retry: TWICE }),
    ]);
    expect(await run.failure()).toMatchObject({ cause: 'exhausted', step: 'receipt' });
    expect(s.services.trace).toEqual([
      'charge',
      'receipt',
      'receipt',
      'undo-receipt',
      'undo-charge',
    ]);
  },

  async 'cleanups run as actions after the compensations, the last first, past a commit point'(s) {
    const run = await s.run([
      { do: 'onRollback', name: 'close', url: s.services.url('close'), payload: { customer: 7 } },
      s.call('january'),
      { do: 'onRollback', name: 'notify', url: s.services.url('notify'), isCode: true },
      COMMIT,
      s.call('february'),
      GO,
    ]);
    await run.evict();
    await run.cancel();
    await run.failure();
    expect(s.services.trace).toEqual(['january', 'february', 'undo-february', 'notify', 'close']);
    expect(s.services.calls.slice(3)).toMatchObject([
      { query: { op: 'action' } },
      { query: { op: 'action' } },
    ]);
    expect(s.services.payloads('close')).toEqual([{ customer: 7 }]);
  },

  async 'no cleanup runs after a success'(s) {
    const run = await s.run([
      { do: 'onRollback', name: 'close', url: s.services.url('close') },
      { do: 'onRollback', name: 'notify', url: s.services.url('notify'), isCode: true },
      s.call('charge'),
    ]);
    await run.result();
    expect(s.services.trace).toEqual(['charge']);
  },
};
