// `createRouter`, the entry point for handlers. It serves only signed calls, unless told otherwise.

import { RECEIPT_HEADER, UNGUARDED_RECEIPT } from '../barrier/evidence.ts';
import { checkObject } from '../core/arguments.ts';
import { UsageError } from '../core/errors.ts';
import type { SignatureOptions } from '../signature/verifier.ts';
import { type ExpressMiddleware, expressAdapter } from './express.ts';
import { fastifyAdapter } from './fastify.ts';
import { type FetchHandlerOptions, fetchAdapter } from './fetch.ts';
import { type Route, Router, type Routes } from './routes.ts';

export interface RouterOptions extends Omit<FetchHandlerOptions, 'signature'> {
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

export function createRouter(routes: Routes, options: RouterOptions): AssentRouter {
  const given: unknown = options;
  if ((checkObject(given ?? {}, 'options')['signature'] ?? undefined) === undefined) {
    throw new UsageError(
      'createRouter needs the option signature, with the keys of the cluster. To serve unsigned calls, pass signature: false',
    );
  }
  const { signature, inexactNumbers = 'throw', ...others } = options;
  const rest = { ...others, inexactNumbers };
  const checked = signature === false ? rest : { ...rest, signature };
  const router = new Router(routes, checked, { prefix: true });
  for (const [path, route] of router.routes)
    router.routes.set(path, withBarrierChecked(path, route));
  return {
    fastify: fastifyAdapter(router, checked),
    express: expressAdapter(router, checked),
    fetch: fetchAdapter(router, checked),
  };
}

function withBarrierChecked(path: string, route: Route): Route {
  if ('serveCallback' in route || route.unguarded === undefined) return route;
  if (!route.unguarded.isIdempotent) {
    process.emitWarning(
      `the handler of ${path} does not use its branch, so a repeated call takes effect again. Use a barrier, or give branchHandler the option idempotent: true if a repeat is harmless`,
      'DtmWarning',
    );
  }
  return {
    async serve(query, payload, onError) {
      const response = await route.serve(query, payload, onError);
      if (response.status !== 200) return response;
      return { ...response, headers: { ...response.headers, [RECEIPT_HEADER]: UNGUARDED_RECEIPT } };
    },
  };
}
