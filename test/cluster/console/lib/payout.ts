// A program with a long typed workflow: it pays sellers ten at a time, and commits after each ten.

import { z } from 'zod';
import { createWorkflow, FailureError } from '../../../../src/client/index.ts';
import { startWorker } from './program.ts';
import type { Stage } from './stage.ts';

const AT_ONCE = 10;

export async function startPayouts(stage: Stage) {
  const payout = createWorkflow({
    name: 'payout',
    input: z.object({ sellers: z.int(), declined: z.int(), slow: z.int() }),
    async run(flow, { sellers, declined, slow }) {
      const pay = (seller: number) =>
        flow.step(
          `pay-s${seller}`,
          async (_branch, { signal }) => {
            if (seller === declined) throw new FailureError('the account is closed');
            if (seller === slow) await new Promise((end) => signal.addEventListener('abort', end));
            return seller;
          },
          { compensate: false },
        );
      for (let first = 1; first <= sellers; first += AT_ONCE) {
        const length = Math.min(AT_ONCE, sellers - first + 1);
        await Promise.allSettled(Array.from({ length }, (_, at) => pay(first + at)));
        await flow.commit({ allBranches: true });
      }
    },
  });
  const { worker, close } = await startWorker(stage, [payout]);
  return {
    /** The step of the `slow` seller runs until the workflow is cancelled. */
    start: (gid: string, input: { sellers: number; declined: number; slow: number }) =>
      worker.start(payout, input, { gid, labels: { region: 'eu' } }),
    close,
  };
}
