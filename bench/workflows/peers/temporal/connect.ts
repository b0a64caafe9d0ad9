// A worker and a client on one connection, which eager workflow start needs.

import { join } from 'node:path';
import { Client, WorkflowFailedError } from '@temporalio/client';
import { DefaultLogger, NativeConnection, Runtime, Worker } from '@temporalio/worker';
import { until } from '../../../../test/support/local-cluster.ts';
import type { Connect } from '../../orders.ts';
import * as activities from './activities.ts';
import { approvalSignal, order } from './order.ts';

const taskQueue = 'orders';

export const connect: Connect = async ([address = '']) => {
  Runtime.install({
    logger: new DefaultLogger('ERROR'),
    telemetryOptions: { logging: { filter: 'ERROR' } },
    workerHeartbeatInterval: 0,
  });
  const connection = await until('Temporal', 60_000, () => NativeConnection.connect({ address }));
  const client = new Client({ connection });
  await client.workflowService.registerNamespace({
    namespace: 'default',
    workflowExecutionRetentionPeriod: { seconds: 86_400 as never },
  });
  await until('its namespace', 60_000, () => client.workflow.count());
  const worker = await Worker.create({
    connection,
    taskQueue,
    workflowsPath: join(import.meta.dirname, 'order.ts'),
    activities,
    // No workflow is evicted and replayed, and none waits for a slot.
    maxCachedWorkflows: 10_000,
    maxConcurrentWorkflowTaskExecutions: 500,
    maxConcurrentLocalActivityExecutions: 500,
    workflowTaskPollerBehavior: { type: 'autoscaling' },
  });
  void worker.run();
  return async (input) => {
    const options = { taskQueue, workflowId: input.id, requestEagerStart: true };
    const handle = await client.workflow.start(order, { ...options, args: [input] });
    return {
      signal: (approval) => handle.signal(approvalSignal, approval),
      result: () =>
        handle.result().catch((error: unknown) => {
          if (error instanceof WorkflowFailedError) return undefined;
          throw error;
        }),
    };
  };
};
