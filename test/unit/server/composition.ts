// What the server hands to its parts for given settings, as one flat table of names and values. A
// setting that is changed alone shows in it what it reaches, and what it should not.

import { Client, credentials, Metadata } from '@grpc/grpc-js';
import { LiveSettings } from '../../../src/server/config/index.ts';
import { Health } from '../../../src/server/metrics/health.ts';
import { Metrics } from '../../../src/server/metrics/index.ts';
import { participantsConfig, replicaConfig } from '../../../src/server/node/engine-config.ts';
import { createGrpcServer } from '../../../src/server/node/grpc-api.ts';
import {
  certificatesWith,
  configWith,
  FakeCoordinator,
  RecordingLog,
  saga,
  statusSource,
  testApi,
  testAuthorizer,
  testEgress,
} from './fakes.ts';

export type Flags = Readonly<Record<string, string>>;
export type Composition = ReadonlyMap<string, unknown>;

function flatten(value: unknown, name: string, into: Map<string, unknown>): void {
  if (value instanceof Uint8Array) into.set(name, Buffer.from(value).toString());
  else if (typeof value === 'object' && value !== null) {
    for (const [key, inner] of Object.entries(value)) flatten(inner, `${name}.${key}`, into);
  } else if (value !== undefined) into.set(name, value);
}

/** The request that reaches the engine for a saga that was submitted over HTTP. */
async function submittedByHttp(flags: Flags) {
  const { api, post, coordinator } = testApi({ flags });
  await post('submit', saga());
  const { headersTimeout, keepAliveTimeout, requestTimeout } = api.app.server;
  return {
    request: coordinator.requests[0],
    timeoutMs: coordinator.timeoutsMs[0],
    server: { headersTimeout, keepAliveTimeout, requestTimeout },
  };
}

/** The same over gRPC: a submit whose two fields are the gid `t1` and the type `msg`. */
async function submittedByGrpc(flags: Flags) {
  const coordinator = new FakeCoordinator();
  const server = createGrpcServer(configWith(flags), {
    egress: testEgress(),
    authorizer: testAuthorizer(),
    settings: new LiveSettings(configWith(flags)),
    coordinator: () => coordinator,
    health: new Health(statusSource(), 1_000),
    metrics: new Metrics('v0'),
    logger: new RecordingLog(),
  });
  const { port } = await server.listen({ host: '127.0.0.1', port: 0 });
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
  const same = (bytes: Buffer): Buffer => bytes;
  const message = Buffer.from('\n\x02t1\x12\x03msg', 'latin1');
  await new Promise((resolve) => {
    client.makeUnaryRequest('/dtmgimp.Dtm/Submit', same, same, message, new Metadata(), resolve);
  });
  client.close();
  await server.close();
  return { request: coordinator.requests[0], timeoutMs: coordinator.timeoutsMs[0] };
}

export async function compose(flags: Flags): Promise<Composition> {
  const config = configWith(flags);
  const table = new Map<string, unknown>();
  flatten(replicaConfig(config), 'replica', table);
  flatten(participantsConfig(config, certificatesWith(flags)), 'participants', table);
  flatten(await submittedByHttp(flags), 'http', table);
  flatten(await submittedByGrpc(flags), 'grpc', table);
  return table;
}

/** What differs in `after`, by name. */
export function differences(before: Composition, after: Composition): Record<string, unknown> {
  const names = new Set([...before.keys(), ...after.keys()]);
  const changed = [...names].filter((name) => before.get(name) !== after.get(name));
  return Object.fromEntries(changed.map((name) => [name, after.get(name)]));
}
