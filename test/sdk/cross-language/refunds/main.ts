// The refund workflow's worker and client in TypeScript. See ../refunds.test.ts.

import { z } from 'zod';
import {
  createClient,
  createWorkflow,
  FailureError,
  WorkflowFailedError,
} from '../../../../src/client/index.ts';

const Claim = z.object({ customer: z.string(), cents: z.int() });
const Approval = z.object({ percent: z.int() });
const Refund = Claim.extend({ worker: z.string() });

const refund = createWorkflow({
  name: 'refund',
  input: Claim,
  signals: { approval: Approval },
  async run(flow, { customer, cents }) {
    const { percent } = await flow.waitFor('approval');
    const assess = (): z.infer<typeof Refund> => {
      if (percent === 0) throw new FailureError('nothing is approved');
      return { customer, cents: (cents * percent) / 100, worker: 'typescript' };
    };
    return flow.step('assess', assess, { readOnly: true });
  },
});

const client = createClient({ endpoints: [process.env['ASSENT_URL'] ?? ''] });

async function request([queue = '', gid = '', claim = '', approval = '']: readonly string[]) {
  const handle = await client.startWorkflow(refund, Claim.parse(JSON.parse(claim)), { queue, gid });
  await handle.signal('approval', Approval.parse(JSON.parse(approval)));
  try {
    return Refund.parse(await handle.result());
  } catch (error) {
    if (!(error instanceof WorkflowFailedError) || error.effects.length > 0) throw error;
    return { kind: error.kind, step: error.step, reason: error.reason };
  }
}

const args = process.argv.slice(2);
if (args.length > 0) {
  console.log(JSON.stringify(await request(args)));
} else {
  client.worker({ queue: 'typescript', workflows: [refund] });
  console.log('ready at the queue typescript');
}
