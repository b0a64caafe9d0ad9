// Routes as a Fetch handler, for Hono, Next.js, Bun, Deno and the like.

import { SIGNATURE_HEADER } from '../../shared/signature/token.ts';
import { badRequest } from './branch-handler.ts';
import {
  type Body,
  CONSUMED_BODY,
  checkPath,
  NO_BODY,
  type RouteOptions,
  Router,
  type Routes,
} from './routes.ts';

export interface FetchHandlerOptions extends RouteOptions {
  /** For Fetch only: the path in front of all routes, such as `'/internal'`. */
  readonly prefix?: string;
}

/**
 * Responds with 404 to a request for anything else.
 * @deprecated Use `createRouter`, which verifies signatures by default.
 */
export function fetchHandler(
  routes: Routes,
  options: FetchHandlerOptions = {},
): (request: Request) => Promise<Response> {
  return fetchAdapter(new Router(routes, options, { prefix: true }), options);
}

/** @internal */
export function fetchAdapter(
  router: Router,
  options: FetchHandlerOptions,
): (request: Request) => Promise<Response> {
  const prefix = checkPath(options.prefix ?? '/', 'prefix');
  const bodyOf = async ({ body, bodyUsed }: Request): Promise<Body> => {
    if (body === null) return NO_BODY;
    return bodyUsed ? CONSUMED_BODY : router.read(body);
  };
  return async (request) => {
    const { method, url } = request;
    const { pathname, search } = new URL(url);
    const route = pathname.startsWith(prefix)
      ? router.find(method, pathname.slice(prefix.length))
      : undefined;
    const head = {
      method,
      url: pathname + search,
      signature: request.headers.get(SIGNATURE_HEADER),
    };
    const { status, headers, body } =
      route === undefined
        ? badRequest(404, `no route for ${method} ${pathname}`)
        : await router.serve(route, head, await bodyOf(request));
    return new Response(body, { status, headers });
  };
}
