// `createRouter`, the entry point for handlers. It serves only signed calls, unless told otherwise.

import { checkObject } from '../core/arguments.ts';
import { UsageError } from '../core/errors.ts';
import type { SignatureOptions } from '../signature/verifier.ts';
import { type ExpressMiddleware, expressAdapter } from './express.ts';
import { fastifyAdapter } from './fastify.ts';
import { fetchAdapter } from './fetch.ts';
import { type RouteOptions, Router, type Routes } from './routes.ts';

export interface RouterOptions extends Omit<RouteOptions, 'signature'> {
  /** Who may call these routes. With `false`, anybody who can reach them can have a refund made. */
  readonly signature: SignatureOptions | false;
}

/** The same routes for each framework. Use one of them. */
export interface AssentRouter {
  /** For `app.register(router.fastify, { prefix })`. */
  readonly fastify: (instance: unknown) => Promise<void>;
  /** For `app.use(prefix, router.express)`, before the body parser. */
  readonly express: ExpressMiddleware;
  /** For Hono, Next.js, Bun and Deno. It takes its prefix from the option `prefix`. */
  readonly fetch: (request: Request) => Promise<Response>;
}

/**
 * Serves handlers and a worker's callback in your web framework. `routes` maps each path to a
 * handler or a worker. The router accepts only signed calls, unless `signature` is false.
 *
 * @example
 * ```ts
 * const router = createRouter(
 *   { '/callback': worker },
 *   { signature: { keys: { file: 'service-keys.json' }, audience: 'http://shop', callers: ['shop'] } },
 * );
 * // Fastify: app.register(router.fastify, { prefix: '/internal' });
 * // Express: app.use('/internal', router.express);
 * ```
 */
export function createRouter(routes: Routes, options: RouterOptions): AssentRouter {
  const given: unknown = options;
  if ((checkObject(given ?? {}, 'options')['signature'] ?? undefined) === undefined) {
    throw new UsageError(
      'createRouter needs the option signature, with the keys of the cluster. To serve unsigned calls, pass signature: false',
    );
  }
  const { signature, ...rest } = options;
  const checked = signature === false ? rest : { ...rest, signature };
  const router = new Router(routes, checked);
  return {
    fastify: fastifyAdapter(router, checked),
    express: expressAdapter(router, checked),
    fetch: fetchAdapter(router, checked),
  };
}
