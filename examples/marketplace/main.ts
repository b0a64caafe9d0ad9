import * as assent from 'assent/client';
import fastify from 'fastify';
import { ZodError, type ZodType } from 'zod';
import { Amount, Batch, Order, PORT, SELF, STRIPE } from './model.ts';
import { db, wallet } from './wallet.ts';
import { batch, checkout, payout } from './workflows.ts';

const Authorization = { prefix: 'Bearer', env: 'STRIPE_KEY' };
const client = assent.createClient({
  endpoints: (process.env['ASSENT_URLS'] ?? 'http://127.0.0.1:36789').split(','),
  signingKeys: { file: 'shop-keys.json' },
  targets: [{ target: STRIPE, headers: { Authorization } }],
});
const workflows = [checkout, payout, batch];
const worker = client.worker({ callback: `${SELF}/internal/callback`, workflows });
const [keys, shop] = [{ file: 'service-keys.json' }, { file: 'shop-public.json' }];
const signature = { keys, workerKeys: { shop }, audience: SELF, callers: 'any' } as const;
const router = assent.createRouter({ ...wallet, '/callback': worker }, { signature });
const app = fastify({ logger: { level: 'error' } });
app.register(router.fastify, { prefix: '/internal' });

function serve<T>(workflow: assent.Workflow<T>, schema: ZodType<T>, extra?: (input: T) => object) {
  const path = `/${workflow.name}/:id(^[\\w-]{1,64}$)`;
  const gidOf = ({ id }: { id: string }) => `${workflow.name}-${id}`;
  type Route = { Params: { id: string } };
  app.put<Route>(path, async ({ params, body }, reply) => {
    const [input, gid] = [schema.parse(body), gidOf(params)];
    await worker.start(workflow, input, { gid, ...extra?.(input) });
    return reply.code(202).send({ gid });
  });
  app.get<Route>(path, async ({ params }) => {
    const handle = worker.handle(workflow, gidOf(params));
    const { status, effects } = await handle.status();
    const result = status === 'succeed' ? await handle.result() : undefined;
    return { status, effects, result, progress: await handle.progress() };
  });
  app.delete<Route>(path, ({ params }) => worker.handle(workflow, gidOf(params)).tryCancel());
}
serve(checkout, Order, ({ seller }) => ({ labels: { seller } }));
serve(payout, Amount, ({ seller }) => ({ labels: { seller }, concurrencyKey: `payout:${seller}` }));
serve(batch, Batch);

app.setErrorHandler((error, _request, reply) => {
  if (error instanceof ZodError) reply.code(400);
  else if (error instanceof assent.WorkflowNotFoundError) reply.code(404);
  else if (error instanceof assent.AlreadyEndedError) reply.code(410);
  else if (error instanceof assent.GidTakenError) reply.code(409);
  else if (error instanceof assent.RefusedError) reply.code(409);
  else if (error instanceof assent.DtmError)
    reply.code(503); // Money may have moved.
  else throw error;
  return reply.send({ error: String(error) });
});

app.addHook('onClose', () => db.$client.end());
await app.listen({ host: '127.0.0.1', port: PORT });
// The worker closes first, because its running steps need the server.
process.once('SIGTERM', () => void worker.close().then(() => app.close()));
await worker.verify();
console.log(`ready at ${SELF}`);
