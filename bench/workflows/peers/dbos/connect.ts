// DBOS is a library, so this process runs the workflows that it starts, without a queue.

import { DBOS } from '@dbos-inc/dbos-sdk';
import type { Connect } from '../../orders.ts';
import { order, Refusal } from './order.ts';

const ignore = (): void => undefined;

export const connect: Connect = async ([systemDatabaseUrl = '']) => {
  DBOS.setConfig({
    name: 'orders',
    systemDatabaseUrl,
    systemDatabasePoolSize: Number(process.env['ASSENT_BENCH_DBOS_POOL'] ?? 10),
    useListenNotify: true,
    notificationCoalesceMs: 1,
    enableOTLP: false,
    tracingEnabled: false,
    // It would log each refusal.
    logger: { debug: ignore, info: ignore, warn: ignore, error: ignore },
  });
  await DBOS.launch();
  return async (input) => {
    const handle = await DBOS.startWorkflow(order, { workflowID: input.id })(input);
    return {
      signal: (approval) => DBOS.send(input.id, approval, 'approval'),
      result: () =>
        handle.getResult().catch((error: unknown) => {
          if (error instanceof Refusal) return undefined;
          throw error;
        }),
    };
  };
};
