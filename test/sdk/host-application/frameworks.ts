// An application in each framework, with one function as the ordinary route /route and as /handler.

import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import express, { type ErrorRequestHandler } from 'express';
import fastify from 'fastify';
import { type BranchHandler, createRouter, FailureError } from '../../../src/client/index.ts';

export const LAYERS = ['tenant', 'lock', 'audit', 'envelope'] as const;
export type Layer = (typeof LAYERS)[number];

export interface Site {
  readonly layers: readonly Layer[];
  readonly requests: Requests;
  readonly route: (body: unknown) => Promise<unknown>;
  readonly handler: BranchHandler;
}

interface Served {
  readonly origin: string;
  readonly close: () => Promise<void>;
}

type Middleware = (
  request: IncomingMessage,
  response: ServerResponse,
  next: (error?: Error) => void,
) => void;

export const tenants = new AsyncLocalStorage<number>();
const traces = new AsyncLocalStorage<string[]>();

/** Records a hook for the current request. A hook that has lost its context is missing. */
export function note(hook: string): void {
  traces.getStore()?.push(hook);
}

/** Collects the hooks of each request. */
export class Requests {
  readonly #waiting = new Map<unknown, (hooks: readonly string[]) => void>();

  hooksOf(id: string): Promise<readonly string[]> {
    return new Promise((resolve) => this.#waiting.set(id, resolve));
  }

  readonly trace: Middleware = ({ headers }, response, next) => {
    const hooks: string[] = [];
    response.on('close', () => this.#waiting.get(headers['id'])?.(hooks));
    traces.run(hooks, next);
  };
}

function middlewareOf({ layers, requests }: Site): readonly Middleware[] {
  let last: Promise<unknown> = Promise.resolve();
  const around = (response: ServerResponse, before: string, after: string): void => {
    note(before);
    response.on(
      'finish',
      AsyncLocalStorage.bind(() => note(after)),
    );
  };
  const all: Record<Layer, Middleware> = {
    tenant: ({ headers }, _, next) => tenants.run(Number(headers['tenant']), next),
    lock(_, response, next) {
      last = last.then(() => {
        around(response, 'lock', 'unlock');
        const finished = once(response, 'finish');
        next();
        return finished;
      });
    },
    audit(_, response, next) {
      around(response, `audit ${tenants.getStore()}`, 'audited');
      next();
    },
    envelope: (_request, _response, next) => next(),
  };
  const authenticate: Middleware = ({ headers }, _, next) =>
    next(headers['ending'] === 'denied' ? new Error('denied') : undefined);
  return [requests.trace, ...layers.map((layer) => all[layer]), authenticate];
}

function statusOf({ layers }: Site, error: unknown): number {
  if (layers.includes('envelope')) return 200;
  return error instanceof FailureError ? 409 : 500;
}

const routerOf = ({ handler }: Site) =>
  createRouter({ '/handler': handler }, { signature: false, onError: () => undefined });

async function serveExpress(site: Site): Promise<Served> {
  const onError: ErrorRequestHandler = (error, _request, response, next) => {
    if (response.headersSent) next(error);
    else response.status(statusOf(site, error)).json({ error: String(error) });
  };
  const server = express()
    .use([...middlewareOf(site)])
    .use(routerOf(site).express)
    .post('/route', express.json(), async (request, response) => {
      response.json(await site.route(request.body));
    })
    .use(onError)
    .listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    origin: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: async () => server.close().closeAllConnections(),
  };
}

async function serveFastify(site: Site): Promise<Served> {
  const app = fastify({ forceCloseConnections: true });
  for (const middleware of middlewareOf(site))
    app.addHook('onRequest', (request, reply, done) => middleware(request.raw, reply.raw, done));
  app.addHook('preHandler', async () => note('preHandler'));
  app.addHook('onSend', async () => note('onSend'));
  app.setErrorHandler((error, _, reply) =>
    reply.code(statusOf(site, error)).send({ error: String(error) }),
  );
  app.post('/route', (request) => site.route(request.body));
  await app.register(routerOf(site).fastify);
  return { origin: await app.listen({ port: 0, host: '127.0.0.1' }), close: () => app.close() };
}

export const FRAMEWORKS = [serveExpress, serveFastify];
