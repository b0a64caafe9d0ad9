// Signal-with-start (docs/reference/workflows.md).

import { expect } from 'vitest';
import type { Statement } from '../language.ts';
import { RESET } from '../lib/http.ts';
import { gate } from '../lib/participants.ts';
import { type Cases, returns, type Stage, workflow } from '../lib/stage.ts';

const take = (name: string): Statement => ({ do: 'wait', name, signal: 'add' });
const CART = workflow([take('first'), take('second'), returns('input', 'first', 'second')], {
  signals: { add: { repeatable: true } },
});
const adding = ({ gid }: Stage, data: string, input = 'ann') =>
  ({ workflow: 'main', gid, input, signal: 'add', data }) as const;

export const SIGNAL_WITH_START: Cases = {
  async 'the first starts the workflow, the second only signals, and a late one is refused'(s) {
    const app = await s.app([CART]);
    const first = { ...adding(s, 'lamp'), id: 'event-1' };
    await app.do('signalWithStart', { ...first, ...app.address });
    await app.do('signalWithStart', first);
    await app.do('signalWithStart', adding(s, 'desk', 'bob'));
    expect(await s.handle(app).result()).toEqual(['ann', 'lamp', 'desk']);
    expect(await app.problem('signalWithStart', adding(s, 'sofa'))).toMatchObject({
      kind: 'refused',
    });
  },

  async 'a lost response does not send the signal twice'(s) {
    let isLost = false;
    const lossy = await s.proxy(async (_request, forward) => {
      const response = await forward();
      if (isLost) return response;
      isLost = true;
      return RESET;
    });
    const app = await s.app([CART], { endpoints: [lossy] });
    await app.do('signalWithStart', adding(s, 'lamp'));
    await app.try('signalWithStart', adding(s, 'desk'));
    expect(await s.handle(app).result(), 'the cart').toEqual(['ann', 'lamp', 'desk']);
  },

  async 'a queued workflow keeps its signals, and another transaction gets none'(s) {
    const { held, open } = gate();
    s.services.on('holder', held);
    const app = await s.app([CART]);
    const [concurrencyKey, gid] = [s.gid, `${s.gid}-saga`];
    await app.do('saga', { gid, concurrencyKey, steps: [s.sagaStep('holder')] });
    for (const item of ['lamp', 'desk'])
      await app.do('signalWithStart', { ...adding(s, item), concurrencyKey });
    expect(await s.handle(app).status()).toMatchObject({ activity: 'queued' });
    expect(await app.problem('signalWithStart', { ...adding(s, 'sofa'), gid })).toMatchObject({
      kind: 'gidTaken',
    });
    open();
    expect(await s.handle(app).result()).toEqual(['ann', 'lamp', 'desk']);
  },

  async 'a server without the route starts nothing'(s) {
    const server = await s.proxy(async ({ target }, forward) =>
      target.endsWith('/signalWithStartWorkflow') ? { status: 404 } : forward(),
    );
    const app = await s.app([CART], { endpoints: [server] });
    await app.problem('signalWithStart', adding(s, 'lamp'));
    expect(await s.node.query(s.gid)).toBeUndefined();
  },
};
