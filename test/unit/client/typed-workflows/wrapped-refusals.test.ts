import { describe, expect, it } from 'vitest';
import { createWorkflow, FailureError, type StrictFlow } from '../../../../src/client/index.ts';
import { undoable, type World, world } from './world.ts';

const safe = <Result>(run: (flow: StrictFlow) => Promise<Result>) =>
  createWorkflow({ name: 'w', run });
const start = (at: World, workflow: ReturnType<typeof safe>) =>
  at.cluster.run(at.deploy(workflow).start(workflow, undefined, { gid: 'g' }));

describe('a wrapped refusal', () => {
  const refuse = (flow: StrictFlow) =>
    flow.step('check', () => Promise.reject(new FailureError('no stock')), { readOnly: true });

  it('rolls the workflow back', async () => {
    const at = await world();
    const workflow = safe(async (flow) => {
      await flow.call('debit', undoable('debit'));
      await refuse(flow).catch((cause: unknown) => {
        throw new Error('checkout failed', { cause: new TypeError('wrapped twice', { cause }) });
      });
    });
    expect(await at.failure(await start(at, workflow))).toMatchObject({ outcome: 'none' });
    expect(at.calls()).toEqual(['action debit', 'compensate debit']);
  });

  it('does not refuse a step, which may have done more, and the error says so', async () => {
    const at = await world();
    const wrapped = () => Promise.reject(new Error('x', { cause: new FailureError('no') }));
    const handle = await start(
      at,
      safe((flow) => flow.step('a', wrapped, { readOnly: true })),
    );
    await at.cluster.skip('1m');
    expect(JSON.stringify(await at.cluster.run(handle.status()))).toContain('not as a cause');
  });
});
