// An operator runs a workflow again that was rolled back (docs/operations/pause.md).

import { expect } from 'vitest';
import { type Cases, FAIL, GO, returns, workflow } from '../lib/stage.ts';

export const RESTARTS: Cases = {
  async 'a successor waits for a restartable definition, and the first handle follows it'(s) {
    const run = await s.run([s.call('charge'), FAIL]);
    await run.failure();
    const fixed = [s.call('charge'), GO, returns('input')];
    await run.app.deploy([workflow(fixed)]);
    expect(await s.node.repair(s.gid, 'restart')).toBe(true);
    await run.stuck(/not restartable/);
    expect(s.services.counts('charge', 'undo-charge')).toEqual([1, 1]);
    await run.app.deploy([workflow(fixed, { restartable: true })]);
    await run.signal();
    expect(await s.hurrying(run.result(), `${s.gid}~restart-1`)).toBe(1);
    expect(s.services.counts('charge', 'undo-charge')).toEqual([2, 1]);
  },
};
