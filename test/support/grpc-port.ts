// A node's gRPC port over a coordinator that responds as told. It closes with the test.

import { onTestFinished } from 'vitest';
import { LiveSettings } from '../../src/server/config/index.ts';
import { Health } from '../../src/server/metrics/health.ts';
import { Metrics } from '../../src/server/metrics/index.ts';
import { createGrpcServer } from '../../src/server/node/grpc-api.ts';
import {
  configWith,
  FakeCoordinator,
  RecordingLog,
  statusSource,
  testAuthorizer,
  testEgress,
} from '../unit/server/fakes.ts';

export async function startGrpcPort(flags: Readonly<Record<string, string>> = {}) {
  const config = configWith(flags);
  const parts = {
    metrics: new Metrics('v0'),
    logger: new RecordingLog(),
    health: new Health(statusSource({}), 1_000),
  };
  const coordinator = new FakeCoordinator();
  const server = createGrpcServer(config, {
    ...parts,
    egress: testEgress(),
    authorizer: testAuthorizer(),
    settings: new LiveSettings(config),
    coordinator: () => coordinator,
  });
  onTestFinished(() => server.close());
  const { port } = await server.listen({ host: '127.0.0.1', port: 0 });
  return { ...parts, coordinator, server, port };
}

/** A header block without tables or Huffman coding. Names and values are under 127 bytes. */
export function literalHeaders(headers: Readonly<Record<string, string>>): Buffer {
  const text = (value: string): string => String.fromCharCode(value.length) + value;
  const fields = Object.entries(headers).map(([name, value]) => `\0${text(name)}${text(value)}`);
  return Buffer.from(fields.join(''), 'latin1');
}
