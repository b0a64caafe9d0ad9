// The door of the HTTP API.

import type { Coordinator, Rescue } from '../../engine/index.ts';
import type { Logger } from '../../raft/index.ts';
import type { Config } from '../config/index.ts';
import { answerBytesMax, inputLimits, requestsOptionsOf } from '../config/input-defaults.ts';
import type { Health } from '../health.ts';
import type { Metrics } from '../metrics/index.ts';
import type { NodeStatusSource } from '../replica/status-source.ts';
import { TopicRequests, TransactionRequests } from '../requests/index.ts';
import { systemClock } from '../system-ports.ts';
import { ApiServer } from './api-server.ts';
import { jsonRpcRoute } from './json-rpc.ts';
import { type Cluster, memberRoutes } from './routes-members.ts';
import { quarantineRoutes } from './routes-quarantine.ts';
import { queryRoutes } from './routes-queries.ts';
import { topicRoutes } from './routes-topics.ts';
import { transactionRoutes } from './routes-transactions.ts';
import { TransactionBodyReader } from './transaction-body.ts';
import { timeFormatOf } from './transaction-view.ts';
import { type V1Parts, v1Routes } from './v1/index.ts';

export type { ErrorCode } from '../requests/index.ts';
export { Admission, type AdmissionLimits, type Lane } from './admission.ts';
export { jsonText } from './answer.ts';
export { ApiServer } from './api-server.ts';
export { RequestTurns } from './request-turns.ts';
export type { Cluster } from './routes-members.ts';

export interface ApiParts extends V1Parts {
  readonly cluster: () => Cluster | undefined;
  readonly coordinator: () => Coordinator | undefined;
  readonly status: NodeStatusSource;
  readonly health: Health;
  readonly metrics: Metrics;
  readonly logger: Logger;
  readonly rescue: () => Rescue | undefined;
  readonly version: string;
}

/** The whole HTTP API of a node, not listening yet. */
export function createApiServer(config: Config, parts: ApiParts): ApiServer {
  const { api } = config;
  const { health, metrics, status, version } = parts;
  const requestsOptions = parts.settings.track(requestsOptionsOf);
  const requests = new TransactionRequests(requestsOptions);
  const topics = new TopicRequests(requestsOptions);
  const limits = inputLimits(config);
  const time = timeFormatOf(api.timeZoneOffset);
  const times = { format: time, nowMs: () => systemClock.wallMs() };
  const answers = { listLimitMax: api.listLimitMax, answerBytesMax: answerBytesMax(config) };
  const timeoutToFailMs = (): number => requestsOptions.defaults.timeoutToFailMs;
  const routes = [
    ...transactionRoutes({
      reader: new TransactionBodyReader(limits, { cleansGids: true }),
      requests,
      times,
      version,
    }),
    ...queryRoutes({ ...answers, times, timeoutToFailMs, requests }),
    ...topicRoutes({ ...answers, time, topics }),
    ...memberRoutes({ ...parts, operationTimeoutMs: api.operationTimeoutMs }),
    ...quarantineRoutes(parts.rescue, requestsOptions),
    ...v1Routes(parts),
    jsonRpcRoute({
      reader: new TransactionBodyReader(limits, { cleansGids: false }),
      limits,
      requests,
    }),
  ];
  return new ApiServer(api, {
    routes,
    coordinator: parts.coordinator,
    operator: { health, metrics, status, version },
    health,
    metrics,
    logger: parts.logger,
    rescue: parts.rescue,
  });
}
