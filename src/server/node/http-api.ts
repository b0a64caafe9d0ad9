// Builds the HTTP API.

import { systemClock } from '../../base/system.ts';
import type { Coordinator } from '../../engine/operations/index.ts';
import type { Queues } from '../../engine/queues/index.ts';
import type { Feature } from '../admin/feature.ts';
import { type V1Deps, v1Routes } from '../admin/index.ts';
import type { Config } from '../config/index.ts';
import { jsonRpcRoute } from '../dtm/http/json-rpc.ts';
import { dtmRoutes } from '../dtm/http/routes.ts';
import { TransactionBodyReader } from '../dtm/http/transaction-body.ts';
import { inputLimits } from '../dtm/input-defaults.ts';
import { ApiServer } from '../http/api-server.ts';
import { CONSOLE_DIRECTORY, registerConsole } from '../http/console.ts';
import type { RequestWrapper } from '../listener/request-wrapper.ts';
import type { Metrics } from '../metrics/index.ts';
import { REMOVED_PATHS } from './features.ts';
import { timeRoutes } from './time-skipping/routes.ts';
import type { TimeSkipper } from './time-skipping/skipper.ts';

export interface HttpApiDeps extends V1Deps {
  readonly coordinator: () => Coordinator | undefined;
  readonly metrics: Metrics;
  readonly features: readonly Feature[];
  /** Set if the node lets tests skip its clock forward. */
  readonly skipper?: TimeSkipper | undefined;
  readonly wrapRequest?: RequestWrapper | undefined;
}

/** The whole HTTP API of a node, not listening yet. */
export function createApiServer(config: Config, deps: HttpApiDeps): ApiServer {
  const { api } = config;
  const { health, metrics, status, skipper } = deps;
  const hasSkippedTime = (): boolean => (skipper?.clock.aheadMs ?? 0) > 0;
  const queues = (): Queues | undefined => deps.replica()?.queues;
  const {
    routes: dtmApiRoutes,
    requests,
    topics,
  } = dtmRoutes(config, { ...deps, hasSkippedTime, queues }, skipper?.clock ?? systemClock);
  const limits = inputLimits(config);
  const featureHandlers = deps.features.flatMap((feature) => feature.routes ?? []);
  const routes = [
    ...dtmApiRoutes,
    ...v1Routes(deps, topics, featureHandlers, REMOVED_PATHS),
    ...(skipper === undefined ? [] : timeRoutes(deps, skipper)),
    jsonRpcRoute({
      authorizer: deps.authorizer,
      reader: new TransactionBodyReader(limits, { sanitizesGids: false }),
      limits,
      requests,
    }),
  ];
  const server = new ApiServer(api, {
    routes,
    authorizer: deps.authorizer,
    wrapRequest: deps.wrapRequest,
    tls: deps.certificates.http,
    coordinator: deps.coordinator,
    operator: { health, metrics, status },
    health,
    metrics,
    logger: deps.logger,
  });
  if (api.console) registerConsole(server.app, CONSOLE_DIRECTORY);
  return server;
}
