// The order workflow in Restate.

import * as restate from '@restatedev/restate-sdk';
import type { Approval, Order, Payment } from '../../orders.ts';
import { post } from '../../services.ts';

export const order = restate.workflow({
  name: 'order',
  handlers: {
    run: async (ctx: restate.WorkflowContext, order: Order) => {
      try {
        await ctx.run('reserve', () => post('reserve', order));
        const approval = await ctx.promise<Approval>('approval').get().orTimeout({ days: 3 });
        if (!approval.approved) throw new restate.TerminalError('not approved');
        return await ctx.run('charge', async () => {
          const payment = await post<Payment>('charge', order);
          if (payment === undefined) throw new restate.TerminalError('declined');
          return payment;
        });
      } catch (error) {
        if (error instanceof restate.TerminalError) {
          await ctx.run('release', () => post('release', order));
        }
        throw error;
      }
    },
    approve: (ctx: restate.WorkflowSharedContext, approval: Approval) =>
      ctx.promise<Approval>('approval').resolve(approval),
  },
});
