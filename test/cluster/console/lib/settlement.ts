// A program whose workflow debits a seller, pays out, waits for a confirmation, and books.

import { z } from 'zod';
import { createWorkflow } from '../../../../src/client/index.ts';
import { startWorker } from './program.ts';
import type { Stage } from './stage.ts';

export async function startSettlements(stage: Stage) {
  const bank = await stage.service();
  const settlement = createWorkflow({
    name: 'settlement',
    input: z.object({ cents: z.int() }),
    signals: { confirmed: z.boolean() },
    retryInterval: '30m',
    async run(flow, { cents }) {
      const payload = { cents };
      const compensate = { url: `${bank.url}/credit` };
      await flow.call('debit', { url: `${bank.url}/debit`, payload, compensate });
      // It has neither a key nor a barrier, so an error leaves it to an operator.
      const { id } = await flow.call('payout', {
        url: `${bank.url}/payout`,
        payload,
        pivot: true,
        result: z.object({ id: z.string().default('tr_0') }),
      });
      await flow.waitFor('confirmed', { timeout: '3d' });
      await flow.call('book', { url: `${bank.url}/book`, payload, compensate: false });
      return { transfer: id, note: 'für Zoë' };
    },
  });
  const { worker, close } = await startWorker(stage, [settlement]);
  return {
    bank,
    start: (gid: string) => worker.start(settlement, { cents: 4_900 }, { gid }),
    close,
  };
}
