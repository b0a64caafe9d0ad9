// A worker that was frozen between the cluster's response and its step (run.ts RU1).

import { expect, it } from 'vitest';
import { SYSTEM_CLOCK } from '../../../../src/client/core/clock.ts';
import { createWorkflow } from '../../../../src/client/index.ts';
import type { WorkflowView } from '../../../../src/client/typed-workflows/wire-types.ts';
import { Run } from '../../../../src/client/typed-workflows/worker/run.ts';

const GRANTED: WorkflowView = {
  status: 'prepared',
  run: {
    lease_ms: 10_000,
    rows: 2,
    journal: [{ op: 'action', name: 'pay', status: 'prepared', data: 'code:hash' }],
    open: [{ name: 'pay', attempts: 0, retry_in_ms: 0 }],
  },
};

it.each([
  [4_000, ['pay', 'checkpoint']],
  [6_000, ['checkpoint']],
])('starts a step only while half of its lease is left: after %i ms', async (nowMs, expected) => {
  const log: string[] = [];
  const checkpoint = async (): Promise<WorkflowView> => {
    log.push('checkpoint');
    return { status: 'failed' };
  };
  const run = new Run({
    context: {
      clock: { ...SYSTEM_CLOCK, nowMs: () => nowMs },
      caller: { timeoutMs: 10_000 },
    } as never,
    wire: { checkpoint } as never,
    workflow: createWorkflow({
      name: 'w',
      run: (flow) => flow.step('pay', () => log.push('pay'), { compensate: false }),
    }),
    gid: 'g',
    id: 'run',
    onError: (error) => log.push(String(error)),
  });
  await run.resume(GRANTED, 0);
  await run.drive();
  expect(log).toEqual(expected);
});
