// The door of the HTTP API.

import type { Coordinator } from '../../engine/index.ts';
import type { Config } from '../config/index.ts';
import { answerBytesMax, inputLimits, requestsOptionsOf } from '../config/input-defaults.ts';
import type { Metrics } from '../metrics/index.ts';
import { TopicRequests, TransactionRequests } from '../requests/index.ts';
import { systemClock } from '../system-ports.ts';
import type { Tracing } from '../tracing/index.ts';
import { ApiServer } from './api-server.ts';
import { CONSOLE_DIRECTORY, registerConsole } from './console.ts';
import { jsonRpcRoute } from './json-rpc.ts';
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
export type { Cluster } from './v1/call.ts';
export { answerDebugging } from './v1/debugging-answers.ts';

export interface ApiParts extends V1Parts {
  readonly coordinator: () => Coordinator | undefined;
  readonly metrics: Metrics;
  readonly tracing?: Tracing | undefined;
}

/** The whole HTTP API of a node, not listening yet. */
export function createApiServer(config: Config, parts: ApiParts): ApiServer {
  const { api } = config;
  const { health, metrics, status, version } = parts;
  const requestsOptions = parts.settings.track(requestsOptionsOf);
  const requests = new TransactionRequests(requestsOptions, parts.egress);
  const topics = new TopicRequests(requestsOptions, parts.egress);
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
    ...queryRoutes({ ...answers, times, timeoutToFailMs, requests, gate: parts.gate }),
    ...topicRoutes({ ...answers, time, topics }),
    ...v1Routes(parts, topics),
    jsonRpcRoute({
      gate: parts.gate,
      reader: new TransactionBodyReader(limits, { cleansGids: false }),
      limits,
      requests,
    }),
  ];
  const server = new ApiServer(api, {
    routes,
    gate: parts.gate,
    tracing: parts.tracing,
    tls: parts.certificates.http,
    coordinator: parts.coordinator,
    operator: { health, metrics, status },
    health,
    metrics,
    logger: parts.logger,
  });
  if (api.console) registerConsole(server.app, CONSOLE_DIRECTORY);
  return server;
}
export { createMonitoringServer, type MonitoringServer } from './monitoring-server.ts';
