// The order service's HTTP API.

// excerpt: app
import {
  type AssentClient,
  createRouter,
  GidTakenError,
  RefusedError,
  type RouterOptions,
  WorkflowFailedError,
  WorkflowNotFoundError,
} from 'assent/client';
import fastify from 'fastify';
import type pg from 'pg';
import { Approval, Order } from './model.ts';
import { services } from './services.ts';
import { order } from './workflow.ts';

export function createApp(client: AssentClient, pool: pg.Pool, options: RouterOptions) {
  const app = fastify({ logger: { level: 'error' } });
  const worker = client.worker({ queue: 'orders', workflows: [order] });
  app.register(createRouter(services(pool), options).fastify, { prefix: '/internal' });
  app.addHook('preClose', () => worker.close());

  app.put<{ Params: { id: string } }>('/orders/:id', async ({ params, body }, reply) => {
    const { data, error } = Order.safeParse(body);
    if (error) return reply.code(400).send(error.issues);
    const handle = await worker.start(order, data, { gid: `order-${params.id}` });
    return reply.code(202).send({ gid: handle.gid });
  });

  app.put<{ Params: { id: string } }>('/orders/:id/approval', async ({ params, body }, reply) => {
    const { data, error } = Approval.safeParse(body);
    if (error) return reply.code(400).send(error.issues);
    const handle = worker.handle(order, `order-${params.id}`);
    await handle.signal('approval', data);
    return handle.result();
  });

  app.setErrorHandler((error, _request, reply) => {
    // With another outcome, a step was not undone.
    if (error instanceof WorkflowFailedError && error.outcome === 'none')
      return reply.code(409).send({ failed: error.reason });
    if (error instanceof WorkflowNotFoundError) return reply.code(404).send();
    // An approval that comes too late, or an id that another order has.
    if (!(error instanceof RefusedError || error instanceof GidTakenError)) throw error;
    return reply.code(409).send({ refused: error.message });
  });

  return { app, worker };
}
// excerpt end
