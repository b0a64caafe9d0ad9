// A gRPC server over a coordinator that answers as told, and a real client of it.

import { fileURLToPath } from 'node:url';
import {
  type ChannelOptions,
  Client,
  credentials,
  Metadata,
  type ServiceError,
  status as Status,
} from '@grpc/grpc-js';
import { loadSync, type PackageDefinition } from '@grpc/proto-loader';
import { afterEach } from 'vitest';
import { LiveSettings } from '../../../../src/server/config/index.ts';
import type { GrpcServer } from '../../../../src/server/grpc/grpc-server.ts';
import { Health } from '../../../../src/server/metrics/health.ts';
import { Metrics } from '../../../../src/server/metrics/index.ts';
import { createGrpcServer } from '../../../../src/server/node/grpc-api.ts';
import {
  configWith,
  FakeCoordinator,
  RecordingLog,
  raftStatus,
  statusSource,
  testAuthorizer,
  testEgress,
} from '../fakes.ts';

export const proto = (file: string): PackageDefinition =>
  loadSync(fileURLToPath(new URL(`../../../../proto/${file}`, import.meta.url)), {
    keepCase: true,
    longs: Number,
    enums: String,
    defaults: true,
    oneofs: true,
  });
export const DTM = proto('dtmgimp.proto');

const clients: Client[] = [];
const servers: GrpcServer[] = [];

/** Each test file calls this, because a worker loads a module only once. */
export function closeAfterEach(): void {
  afterEach(async () => {
    for (const client of clients.splice(0)) client.close();
    await Promise.all(servers.splice(0).map((server) => server.close()));
  });
}

export interface Outcome {
  readonly code: number;
  readonly message: string;
  readonly metadata: Metadata;
  readonly reply: unknown;
}

export async function fixture(
  options: { readonly flags?: Record<string, string>; readonly open?: boolean } = {},
) {
  const coordinator = new FakeCoordinator();
  let leaderMissingMs = 0;
  const source = statusSource({
    leaderMissingMs: () => leaderMissingMs,
    raft: () => raftStatus(),
  });
  const metrics = new Metrics('v0');
  const health = new Health(source, 1_000);
  const logger = new RecordingLog();
  const server = createGrpcServer(configWith(options.flags ?? {}), {
    egress: testEgress(),
    authorizer: testAuthorizer(),
    settings: new LiveSettings(configWith(options.flags ?? {})),
    coordinator: () => (options.open === false ? undefined : coordinator),
    health,
    metrics,
    logger,
  });
  servers.push(server);
  const { port } = await server.listen({ host: '127.0.0.1', port: 0 });
  const client = (channel: ChannelOptions = {}): Client => {
    const made = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), {
      'grpc.use_local_subchannel_pool': 1,
      ...channel,
    });
    clients.push(made);
    return made;
  };
  const shared = client();
  const call = (
    method: string,
    request: object = {},
    from: { readonly client?: Client; readonly deadlineMs?: number } = {},
  ): Promise<Outcome> =>
    unary(from.client ?? shared, methodOf(DTM, 'dtmgimp.Dtm', method), request, from.deadlineMs);
  const loseLeader = (): void => {
    leaderMissingMs = 60_000;
  };
  return { coordinator, metrics, health, logger, server, port, client, shared, call, loseLeader };
}

interface TestMethod {
  readonly path: string;
  readonly requestSerialize: (message: object) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => unknown;
}

export function methodOf(definition: PackageDefinition, service: string, name: string): TestMethod {
  return (definition[service] as unknown as Record<string, TestMethod>)[name]!;
}

export function unary(
  client: Client,
  { path, requestSerialize, responseDeserialize }: TestMethod,
  request: object,
  deadlineMs?: number,
): Promise<Outcome> {
  return new Promise((resolve) => {
    client.makeUnaryRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      new Metadata(),
      deadlineMs === undefined ? {} : { deadline: Date.now() + deadlineMs },
      (error: ServiceError | null, reply: unknown) => {
        resolve(
          error === null
            ? { code: Status.OK, message: '', metadata: new Metadata(), reply }
            : { code: error.code, message: error.details, metadata: error.metadata, reply },
        );
      },
    );
  });
}

export function saga(changes: object = {}): object {
  return {
    Gid: 'pay-7',
    TransType: 'saga',
    Steps: '[{"action":"a:80/busi.Busi/Out","compensate":"a:80/busi.Busi/OutUndo"}]',
    BinPayloads: [Buffer.from([8, 30, 255])],
    ...changes,
  };
}

export async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise(setImmediate);
}
