// Concurrency keys (docs/reference/concurrency-keys.md).

import { expect } from 'vitest';
import { gate } from '../lib/participants.ts';
import { type Cases, workflow } from '../lib/stage.ts';

export const CONCURRENCY_KEYS: Cases = {
  async 'a workflow and a message wait for the saga that holds their key'(s) {
    const { held, open } = gate();
    s.services.on('saga', held);
    const app = await s.app([workflow([s.call('workflow')])]);
    const concurrencyKey = `账户:${s.gid}`;
    await app.do('saga', { gid: `${s.gid}-s`, concurrencyKey, steps: [s.sagaStep('saga')] });
    await app.do('start', { workflow: 'main', gid: s.gid, input: 1, concurrencyKey });
    const steps = [{ action: s.services.url('message'), payload: {} }];
    await app.do('message', { gid: `${s.gid}-m`, concurrencyKey, steps });
    for (const gid of [s.gid, `${s.gid}-m`])
      expect(await s.node.query(gid)).toMatchObject({
        waiting_for: `the concurrency key ${concurrencyKey}`,
      });
    open();
    expect(await s.end(`${s.gid}-m`)).toBe('succeed');
    expect(s.services.trace).toEqual(['saga', 'workflow', 'message']);
  },

  async 'a saga and a workflow can be refused instead'(s) {
    const { held, open } = gate();
    s.services.on('first', held);
    const app = await s.app([workflow([s.call('workflow')])]);
    const options = { concurrencyKey: s.gid, refusesIfHeld: true };
    await app.do('saga', { gid: s.gid, ...options, steps: [s.sagaStep('first')] });
    const gid = `${s.gid}-2`;
    const refused = { kind: 'keyHeld', isOutcomeUnknown: false };
    const steps = [s.sagaStep('second')];
    expect(await app.problem('saga', { gid, ...options, steps })).toMatchObject(refused);
    const start = { workflow: 'main', gid, input: 1, ...options };
    expect(await app.problem('start', start)).toMatchObject(refused);
    open();
    expect(await s.end()).toBe('succeed');
    expect(s.services.trace).toEqual(['first']);
  },
};
