// Builds the gRPC API: dtm's service, health and, if enabled, reflection.

import type { Logger } from '../../base/ports.ts';
import type { Coordinator } from '../../engine/operations/index.ts';
import type { Authorizer } from '../access/index.ts';
import type { Config, LiveSettings } from '../config/index.ts';
import { dtmMethods, newGidMethod } from '../dtm/grpc/dtm-methods.ts';
import { TopicRequests, TransactionRequests } from '../dtm/index.ts';
import { inputLimits, requestsOptionsOf } from '../dtm/input-defaults.ts';
import type { Egress } from '../egress/index.ts';
import { GrpcServer } from '../grpc/grpc-server.ts';
import { HealthService, healthProto } from '../grpc/health-service.ts';
import { loadService } from '../grpc/protos.ts';
import { ReflectionService, reflectionProto } from '../grpc/reflection-service.ts';
import type { RequestWrapper } from '../listener/request-wrapper.ts';
import type { Health } from '../metrics/health.ts';
import type { Metrics } from '../metrics/index.ts';
import type { PortTls } from '../tls/index.ts';

export interface GrpcApiDeps {
  readonly authorizer: Authorizer;
  readonly egress: Egress;
  /** Absent: plaintext, as with dtm. */
  readonly tls?: PortTls | undefined;
  readonly coordinator: () => Coordinator | undefined;
  readonly settings: LiveSettings;
  readonly health: Health;
  readonly metrics: Metrics;
  readonly wrapRequest?: RequestWrapper | undefined;
  readonly logger: Logger;
}

const dtmProto = loadService('dtmgimp.proto', 'dtmgimp.Dtm');

/** The whole gRPC API of a node, not listening yet. */
export function createGrpcServer(config: Config, deps: GrpcApiDeps): GrpcServer {
  const { api } = config;
  const { coordinator, health, metrics, logger } = deps;
  const options = deps.settings.track(requestsOptionsOf);
  const methods = dtmMethods({
    limits: inputLimits(config),
    requests: new TransactionRequests(options, deps.egress),
    topics: new TopicRequests(options, deps.egress),
  });
  const healthService = new HealthService(health, dtmProto.name);
  const reflection = new ReflectionService([
    { file: 'dtmgimp.proto', service: dtmProto },
    { file: 'grpc/health/v1/health.proto', service: healthProto },
    { file: 'grpc/reflection/v1alpha/reflection.proto', service: reflectionProto },
  ]);
  const others = [
    { definition: healthProto.definition, implementation: healthService.implementation },
    ...(api.grpcReflection
      ? [{ definition: reflectionProto.definition, implementation: reflection.implementation }]
      : []),
  ];
  return new GrpcServer(api, {
    service: dtmProto,
    wrapRequest: deps.wrapRequest,
    tls: deps.tls,
    httpPort: config.listen.httpPort,
    methods,
    newGid: newGidMethod,
    authorizer: deps.authorizer,
    others,
    coordinator,
    health,
    metrics,
    logger,
    closing: () => healthService.close(),
  });
}
