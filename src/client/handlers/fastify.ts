// Serves the client library's route handlers (routes.ts) as a Fastify plugin. Fastify's types are
// redeclared here, as far as they are used, so that it is not a dependency.

import { SIGNATURE_HEADER } from '../../shared/signature/token.ts';
import { METHODS, NO_BODY, type RouteOptions, type Router } from './routes.ts';

interface FastifyRequest {
  readonly method: string;
  readonly url: string;
  /** The URL before `rewriteUrl` has changed it. */
  readonly originalUrl?: string;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: unknown;
  readonly log: { error(error: unknown): void };
}

interface FastifyReply {
  code(status: number): FastifyReply;
  headers(headers: Readonly<Record<string, string>>): FastifyReply;
  send(body: string): unknown;
}

interface FastifyInstance {
  removeAllContentTypeParsers(): void;
  addContentTypeParser(
    type: '*',
    parse: (request: unknown, stream: AsyncIterable<Uint8Array>) => Promise<unknown>,
  ): void;
  route(options: {
    method: string[];
    url: string;
    exposeHeadRoute: boolean;
    handler: (request: FastifyRequest, reply: FastifyReply) => Promise<unknown>;
  }): unknown;
}

/**
 * The application's hooks apply, and its body parsers do not. Errors go to the request's log,
 * unless there is an `onError`.
 */
export function fastifyAdapter(
  router: Router,
  options: RouteOptions,
): (instance: unknown) => Promise<void> {
  return async (instance) => {
    const app = instance as FastifyInstance;
    // Fastify confines this to the plugin's own routes.
    app.removeAllContentTypeParsers();
    app.addContentTypeParser('*', async (_request, stream) => router.read(stream));
    for (const [path, route] of router.routes) {
      app.route({
        method: [...METHODS],
        url: path === '' ? '/' : path,
        exposeHeadRoute: false,
        async handler(request, reply) {
          const read = (request.body ?? NO_BODY) as typeof NO_BODY;
          const log = (error: unknown): void => request.log.error(error);
          const url = (options.signature && request.originalUrl) ?? request.url;
          const head = {
            method: request.method,
            url,
            signature: request.headers[SIGNATURE_HEADER],
          };
          const { status, headers, body } = await router.serve(route, head, read, log);
          return reply.code(status).headers(headers).send(body);
        },
      });
    }
  };
}
