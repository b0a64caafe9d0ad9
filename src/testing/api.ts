// Serves a real node's dtm API routes in memory, without an HTTP server, for the test kit.

import { Socket } from 'node:net';
import { parse } from 'node:querystring';
import type { Clock } from '../base/ports.ts';
import type { Actor } from '../engine/commands/index.ts';
import type { Coordinator } from '../engine/operations/index.ts';
import { LiveSettings } from '../server/config/index.ts';
import type { QueuesSource } from '../server/dtm/http/queue-routes.ts';
import { dtmRoutes } from '../server/dtm/http/routes.ts';
import { Parameters } from '../server/http/request-body.ts';
import { type ApiResponse, errorResponse, invalidResponse } from '../server/http/response.ts';
import type { Route } from '../server/http/route.ts';
import { InvalidRequestError } from '../server/listener/errors.ts';
import { bodyText } from '../server/listener/text.ts';
import { type ReceivedResponse, type SentRequest, textResponse } from './messages.ts';
import { isPoll } from './polls.ts';
import type { Settings } from './settings.ts';

const TEST: Actor = { method: 'local', name: 'test', roles: ['admin'], address: '' };
const SEGMENT = ':segment';
const UNCONNECTED = new Socket();

const ignore = (): undefined => undefined;

/** The part of `pathname` that stands where the route's path has its parameter, if it has one. */
function segmentOf(path: string, pathname: string): string {
  return path.includes(SEGMENT)
    ? (pathname.split('/')[path.split('/').indexOf(SEGMENT)] ?? '')
    : '';
}

export class MemoryApi {
  readonly #routes: readonly Route[];
  readonly #bodyBytesMax: number;

  constructor(
    { config, egress }: Settings,
    clock: Pick<Clock, 'wallMs'>,
    moreRoutes: readonly Route[] = [],
    queues: QueuesSource = () => undefined,
  ) {
    const parts = {
      settings: new LiveSettings(config),
      egress,
      authorizer: { auditThrottle: { audit: ignore } },
      version: 'test',
      queues,
    };
    this.#routes = [...dtmRoutes(config, parts, clock).routes, ...moreRoutes];
    this.#bodyBytesMax = config.api.bodyBytesMax;
  }

  async serve(request: SentRequest, coordinator: Coordinator): Promise<ReceivedResponse> {
    const { pathname } = request.url;
    const route = this.#routes.find(
      ({ method, path }) =>
        method === request.method &&
        path.replace(SEGMENT, () => segmentOf(path, pathname)) === pathname,
    );
    if (route === undefined) return textResponse(404, `a test cluster does not serve ${pathname}`);
    const { status, body, code, headers } = await this.#respond(route, request, coordinator);
    return {
      status,
      headers: { ...headers, ...(code !== undefined && { 'assent-code': code }) },
      body: Buffer.from(typeof body === 'string' ? body : body.parts.join('')),
    };
  }

  async #respond(
    route: Route,
    request: SentRequest,
    coordinator: Coordinator,
  ): Promise<ApiResponse> {
    const { url, headers, body } = request;
    if (body !== undefined && body.length > this.#bodyBytesMax) {
      return errorResponse(
        'BODY_TOO_LARGE',
        `the body must be at most ${this.#bodyBytesMax} bytes`,
      );
    }
    try {
      return await route.handle({
        coordinator,
        parameters: new Parameters(parse(url.search.slice(1))),
        segment: decodeURIComponent(segmentOf(route.path, url.pathname)),
        text: () => bodyText(body),
        actor: TEST,
        head: { socket: UNCONNECTED, headers: Object.fromEntries(headers) },
        shedEarly: () => undefined,
        isGone: () => isPoll(request) && request.sender?.hasCrashed() === true,
        reserveBytes: ignore,
      });
    } catch (error) {
      if (error instanceof InvalidRequestError) return invalidResponse(error.message);
      return errorResponse('INTERNAL', `internal error: ${String(error)}`);
    }
  }
}
