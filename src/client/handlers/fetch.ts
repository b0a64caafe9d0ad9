// Routes as a Fetch handler, for Hono, Next.js, Bun, Deno and the like.

import { SIGNATURE_HEADER } from '../../shared/signature/token.ts';
import { badRequest } from './branch-handler.ts';
import {
  type Body,
  CONSUMED_BODY,
  checkPath,
  NO_BODY,
  type RouteOptions,
  type Router,
} from './routes.ts';

/** Responds with 404 to a request for anything else. */
export function fetchAdapter(
  router: Router,
  options: RouteOptions,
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
