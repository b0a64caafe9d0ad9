// All routes under /api/dtmsvr, for a node and for the test kit.

import type { Clock } from '../../../base/ports.ts';
import type { Config, LiveSettings } from '../../config/index.ts';
import type { Egress } from '../../egress/index.ts';
import type { Route } from '../../http/route.ts';
import { TopicRequests, TransactionRequests } from '../index.ts';
import { inputLimits, requestsOptionsOf, responseBytesMax } from '../input-defaults.ts';
import { paymentRoute } from './payment-routes.ts';
import { type QueuesSource, queueRoutes } from './queue-routes.ts';
import { type QueryRoutesOptions, queryRoutes } from './routes-queries.ts';
import { topicRoutes } from './routes-topics.ts';
import { transactionRoutes } from './routes-transactions.ts';
import { TransactionBodyReader } from './transaction-body.ts';
import { timeFormatOf } from './transaction-view.ts';

export interface DtmRoutesDeps {
  readonly settings: LiveSettings;
  readonly egress: Egress;
  readonly authorizer: QueryRoutesOptions['authorizer'];
  readonly version: string;
  readonly queues?: QueuesSource;
  /** Whether the node's time is ahead of the workers' clocks, because a test has skipped some. */
  readonly hasSkippedTime?: () => boolean;
}

export interface DtmRoutes {
  readonly routes: readonly Route[];
  readonly requests: TransactionRequests;
  readonly topics: TopicRequests;
}

export function dtmRoutes(
  config: Config,
  deps: DtmRoutesDeps,
  clock: Pick<Clock, 'wallMs'>,
): DtmRoutes {
  const { api } = config;
  const { authorizer, version, hasSkippedTime } = deps;
  const requestsOptions = deps.settings.track(requestsOptionsOf);
  const requests = new TransactionRequests(requestsOptions, deps.egress);
  const topics = new TopicRequests(requestsOptions, deps.egress);
  const time = timeFormatOf(api.timeZoneOffset);
  const viewOptions = { format: time, nowMs: () => clock.wallMs() };
  const responseLimits = {
    listLimitMax: api.listLimitMax,
    responseBytesMax: responseBytesMax(config),
  };
  const timeoutToFailMs = (): number => requestsOptions.defaults.timeoutToFailMs;
  const routes = [
    ...transactionRoutes({
      reader: new TransactionBodyReader(inputLimits(config), { sanitizesGids: true }),
      requests,
      viewOptions,
      version,
      hasSkippedTime,
    }),
    ...queryRoutes({ ...responseLimits, viewOptions, timeoutToFailMs, requests, authorizer }),
    ...queueRoutes(deps.queues ?? (() => undefined), inputLimits(config)),
    paymentRoute(requestsOptions, inputLimits(config)),
    ...topicRoutes({ ...responseLimits, time, topics }),
  ];
  return { routes, requests, topics };
}
