// A program whose workflow continues as new twice, and then waits for a fan-out with a stuck item.

import { z } from 'zod';
import { createWorkflow, StepExhaustedError } from '../../../../src/client/index.ts';
import { startWorker } from './program.ts';
import type { Stage } from './stage.ts';

const LAST_MONTH = 3;

export async function startSubscriptions(stage: Stage) {
  const service = await stage.service();
  service.fail({ status: 503, body: 'the mail server is down' }, '/receipt');
  const undoable = (path: string) => ({
    url: `${service.url}/${path}`,
    compensate: { url: `${service.url}/undo-${path}` },
  });
  const invoice = createWorkflow({
    name: 'invoice',
    run: (flow) => flow.call('charge', undoable('charge')),
  });
  const seat = createWorkflow({
    name: 'seat',
    input: z.string(),
    async run(flow, user) {
      const renew = function renewSeat() {
        if (user === 'bob') throw new TypeError('bob has no plan');
        return user;
      };
      const retry = { initialInterval: '30m', maxInterval: '30m' } as const;
      return flow.step('renew', renew, {
        retry,
        compensate: { url: `${service.url}/free`, payload: { user } },
      });
    },
  });
  const subscription = createWorkflow({
    name: 'subscription',
    input: z.object({ month: z.int() }),
    async run(flow, { month }) {
      flow.onRollback('close-account', { url: `${service.url}/close` });
      await flow.executeChild('invoice', invoice, undefined);
      try {
        await flow.call('receipt', {
          ...undoable('receipt'),
          optional: true,
          retry: { maxAttempts: 1 },
        });
      } catch (error) {
        if (!(error instanceof StepExhaustedError)) throw error;
      }
      if (month < LAST_MONTH) await flow.continueAsNew({ month: month + 1 });
      return flow.fanOut('seats', seat, ['ann', 'bob', 'eve']);
    },
  });
  const { worker, close } = await startWorker(stage, [subscription, invoice, seat]);
  return { start: (gid: string) => worker.start(subscription, { month: 1 }, { gid }), close };
}
