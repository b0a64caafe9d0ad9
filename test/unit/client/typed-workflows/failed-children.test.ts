// A parent must not look fully rolled back while effects of its failed child stand.

import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { createWorkflow, FailureError, type StrictFlow } from '../../../../src/client/index.ts';
import { operatorOf } from './operator.ts';
import { S, undoable, workflowOf, world } from './world.ts';

const Plan = z.enum(['fail', 'continue', 'commit', 'wait', 'continued']);
type Plan = z.infer<typeof Plan>;

const payer = createWorkflow({
  name: 'payer',
  input: Plan,
  async run(flow, plan) {
    if (plan !== 'continued') await flow.call('pay', undoable('pay'));
    if (plan === 'continue') await flow.continueAsNew('continued');
    if (plan === 'commit') await flow.commit();
    if (plan === 'wait') await flow.sleep('nap', '30d');
    throw new FailureError('no');
  },
});

const middle = createWorkflow({
  name: 'middle',
  input: Plan,
  run: (flow, plan) => flow.executeChild('inner', payer, plan),
});

describe.each([
  ['child', payer, 'g~first'],
  ['grandchild', middle, 'g~first~inner'],
])('the failure of a parent whose %s', (_, first, payerGid) => {
  async function failed(plan: Plan) {
    const at = await world();
    const parent = workflowOf((flow: StrictFlow) => flow.executeChild('first', first, plan));
    await at.cluster.run(at.deploy(parent, middle, payer).start(parent, undefined, { gid: 'g' }));
    if (plan === 'wait') {
      await at.cluster.skip('1m');
      await operatorOf(at).repair(payerGid, 'force-stop', { rollBackParent: true });
    }
    const error = await at.failure(at.cluster.client.workflow(parent, 'g'));
    const calls = at.cluster.calls.filter(({ url }) => url.startsWith(S));
    return { error, ops: calls.map(({ op }) => op) };
  }

  it.each([
    ['has continued as new', 'continue'],
    ['has passed a commit point', 'commit'],
    ['was stopped by force', 'wait'],
  ] as const)('%s names the step as committed', async (_title, plan) => {
    const { error, ops } = await failed(plan);
    expect(ops).toEqual(['action']);
    expect(error).toMatchObject({ committed: ['first'], outcome: 'unknown' });
  });

  it('was rolled back in full names none', async () => {
    const { error, ops } = await failed('fail');
    expect(ops).toEqual(['action', 'compensate']);
    expect(error).toMatchObject({ committed: [] });
    expect(error).not.toMatchObject({ outcome: 'unknown' });
  });
});
