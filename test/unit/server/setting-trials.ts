// What settings are for, tried on the parts of the server that they govern: each function composes one
// part with the given settings, uses it once, and says what came of it.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect as connectHttp2, type IncomingHttpHeaders } from 'node:http2';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { expect } from 'vitest';
import { LiveSettings } from '../../../src/server/config/index.ts';
import { alertWebHook } from '../../../src/server/dtm/alert-payload.ts';
import { nodeLog } from '../../../src/server/logging/logger.ts';
import { Health } from '../../../src/server/metrics/health.ts';
import { Metrics } from '../../../src/server/metrics/index.ts';
import { createGrpcServer } from '../../../src/server/node/grpc-api.ts';
import { Node } from '../../../src/server/node/node.ts';
import { ALERT } from '../../support/alert.ts';
import { freePort } from '../../support/free-ports.ts';
import type { Flags } from './composition.ts';
import {
  applied,
  certificatesWith,
  configWith,
  FakeCoordinator,
  RecordingLog,
  saga,
  statusSource,
  testApi,
  testAuthorizer,
  testEgress,
  transaction,
} from './fakes.ts';
import { startCluster } from './real-nodes.ts';

export function accepts(port: number, host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, host, () => {
      socket.destroy();
      resolve(true);
    });
    socket.on('error', () => resolve(false));
  });
}

export function speaksHttp2(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const session = connectHttp2(`http://127.0.0.1:${port}`);
    const end = (does: boolean): void => {
      resolve(does);
      session.destroy();
    };
    session.on('error', () => end(false));
    session.once('remoteSettings', () => end(true));
  });
}

/** What a client is told about a submit that a limit refuses, and which passes without that limit. */
export async function refusalOnlyWith(flags: Flags, body: object): Promise<string> {
  const free = testApi();
  await free.post('submit', body);
  const limited = testApi({ flags });
  const { json } = await limited.post('submit', body);
  const taken = [free, limited].map(({ coordinator }) => coordinator.requests.length);
  if (taken.join() !== '1,0') throw new Error(`taken without and with the limit: ${taken.join()}`);
  return json.message;
}

/** The answer to a body of 700 kB while another one is still being served. */
export async function statusOfSecondBody(flags: Flags): Promise<number> {
  const { post, coordinator } = testApi({ flags });
  let finish: () => void = () => undefined;
  const held = new Promise<void>((resolve) => {
    finish = resolve;
  });
  coordinator.outcome = async () => {
    if (coordinator.requests.length === 1) await held;
    return applied();
  };
  const large = saga({ payloads: [JSON.stringify('x'.repeat(700_000))] });
  const first = post('submit', large);
  while (coordinator.requests.length === 0) await new Promise(setImmediate);
  const { status } = await post('submit', large);
  finish();
  await first;
  return status;
}

export async function statusOfLongHeader(flags: Flags): Promise<number> {
  const { api } = testApi({ flags });
  const { port } = await api.listen({ host: '127.0.0.1', port: 0 });
  const headers = { 'x-long': 'x'.repeat(5_000) };
  const { status } = await fetch(`http://127.0.0.1:${port}/livez`, { headers });
  await api.close();
  return status;
}

export async function connectionAgeEnds(flags: Flags): Promise<void> {
  await withGrpc(flags, async (port) => {
    const session = connectHttp2(`http://127.0.0.1:${port}`);
    await new Promise((resolve) => session.once('goaway', resolve));
    session.destroy();
  });
}

async function withGrpc<T>(flags: Flags, use: (port: number) => Promise<T>): Promise<T> {
  const server = createGrpcServer(configWith(flags), {
    egress: testEgress(),
    authorizer: testAuthorizer(),
    settings: new LiveSettings(configWith(flags)),
    coordinator: () => new FakeCoordinator(),
    health: new Health(statusSource(), 1_000),
    tls: certificatesWith(flags).grpc,
    metrics: new Metrics('v0'),
    logger: new RecordingLog(),
  });
  try {
    return await use((await server.listen({ host: '127.0.0.1', port: 0 })).port);
  } finally {
    await server.close();
  }
}

const TLS = { host: '127.0.0.1', rejectUnauthorized: false, ALPNProtocols: ['h2'] } as const;

export function certificateOfGrpc(flags: Flags): Promise<string> {
  return withGrpc(
    flags,
    (port) =>
      new Promise((resolve, reject) => {
        const socket = connectTls({ ...TLS, port }, () => {
          const raw = socket.getPeerX509Certificate()?.toString() ?? '';
          socket.destroy();
          resolve(raw.trim());
        });
        socket.on('error', reject);
      }),
  );
}

/** Whether a client without a certificate is turned away before the first frame of HTTP/2. */
export function isClosedAtOnce(flags: Flags): Promise<boolean> {
  return withGrpc(
    flags,
    (port) =>
      new Promise((resolve) => {
        const socket = connectTls({ ...TLS, port });
        socket.once('data', () => {
          resolve(false);
          socket.destroy();
        });
        socket.on('error', () => resolve(true));
        socket.on('close', () => resolve(true));
      }),
  );
}

/** The gRPC status of a call of server reflection that asks nothing. */
export function reflectionStatus(flags: Flags): Promise<string> {
  return withGrpc(flags, async (port) => {
    const session = connectHttp2(`http://127.0.0.1:${port}`);
    const stream = session.request({
      ':method': 'POST',
      ':path': '/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo',
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    const status = new Promise<string>((resolve) => {
      const take = (headers: IncomingHttpHeaders): void => {
        const text = headers['grpc-status'];
        if (typeof text === 'string') resolve(text);
      };
      stream.on('response', take);
      stream.on('trailers', take);
    });
    stream.resume();
    stream.end();
    const text = await status;
    session.destroy();
    return text;
  });
}

/** Sends one alert to a webhook that takes it. */
export async function alertOf(flags: Flags, { isSilent = false } = {}) {
  let path: string | undefined;
  let headers = {};
  const hook = createServer((request, response) => {
    path = request.url;
    headers = request.headers;
    if (!isSilent) response.end();
  });
  await new Promise<void>((done) => hook.listen(0, '127.0.0.1', done));
  const { port } = hook.address() as AddressInfo;
  const sender = alertWebHook(
    configWith({
      'alerts.timeoutMs': '30s',
      ...flags,
      'alerts.webHook': `http://127.0.0.1:${port}/hook?a=1`,
    }),
    testEgress(),
  );
  const startedMs = performance.now();
  const outcome = await new Promise((resolve) => {
    sender?.send(ALERT, resolve);
  });
  const durationMs = performance.now() - startedMs;
  await sender?.close();
  hook.closeAllConnections();
  hook.close();
  return { path, headers, outcome, durationMs };
}

/** The levels of the records that a node's log wrote into the file it was told to use. */
export function logged(flags: Flags): readonly string[] {
  const directory = mkdtempSync(join(tmpdir(), 'assent-log-'));
  const file = join(directory, 'node.log');
  const log = nodeLog(configWith({ ...flags, 'logging.outputs': file }));
  for (const level of ['debug', 'info', 'warn'] as const) log[level]({}, 'a record');
  const lines = readFileSync(file, 'utf8').trim().split('\n');
  rmSync(directory, { recursive: true });
  return lines.map((line) => (JSON.parse(line) as { readonly level: string }).level);
}

/** What a node does with its limits when it stops. */
export async function stopped(flags: Flags) {
  const told = { handOverMs: 0, stopMs: 0 };
  const node = new Node({
    removed: () => undefined,
    config: configWith({
      'listen.host': '127.0.0.1',
      'listen.httpPort': '0',
      'listen.grpcPort': '0',
      ...flags,
    }),
    logger: new RecordingLog(),
    fatal: (error) => {
      throw error;
    },
    replicas: {
      create: () => ({
        status: statusSource(),
        cluster: undefined,
        lockDataDirectory: async () => undefined,
        open: async () => new FakeCoordinator(),
        transferLeadership: async (timeoutMs) => {
          told.handOverMs = timeoutMs;
        },
        stop: async (timeoutMs) => {
          told.stopMs = timeoutMs;
        },
      }),
    },
    version: 'v0',
  });
  await node.start();
  const startedMs = performance.now();
  await node.stop();
  return { ...told, durationMs: performance.now() - startedMs };
}

/** How many connections are open when three clients have come, one after the other, and stayed. */
export async function openAfterThree(flags: Flags): Promise<number> {
  const { api } = testApi({ flags });
  const { port } = await api.listen({ host: '127.0.0.1', port: 0 });
  const open = new Set<Socket>();
  const ends: Promise<void>[] = [];
  for (let client = 0; client < 3; client += 1) {
    const socket = connect(port, '127.0.0.1');
    open.add(socket);
    ends.push(
      new Promise((resolve) => {
        socket.once('close', () => {
          open.delete(socket);
          resolve();
        });
      }),
    );
    await new Promise<void>((resolve) => {
      socket.write('GET /api/ping HTTP/1.1\r\nHost: localhost\r\n\r\n');
      socket.once('data', () => resolve());
    });
  }
  const [first] = ends;
  if (flags['api.connectionsMax'] !== undefined) await first;
  const count = open.size;
  await api.close();
  for (const socket of open) socket.destroy();
  return count;
}

/** Resolves when the server ends the connection of a client that reads nothing. */
export async function unreadAnswerEnds(flags: Flags): Promise<void> {
  const { api, coordinator, metrics } = testApi({ flags });
  const { definition, state } = transaction();
  const payloads = [Buffer.alloc(3_000_000, 'x')];
  coordinator.stored = { kind: 'value', value: { definition: { ...definition, payloads }, state } };
  const { port } = await api.listen({ host: '127.0.0.1', port: 0 });
  const socket = connect(port, '127.0.0.1');
  socket.on('error', () => undefined).pause();
  socket.write('GET /api/dtmsvr/query?gid=pay-7 HTTP/1.1\r\nHost: localhost\r\n\r\n');
  const held = async () => /assent_api_inflight_bytes (\d+)/.exec(await metrics.text())?.[1] ?? '';
  while ((await held()).length < 8) await new Promise(setImmediate);
  while ((await held()) !== '0') await new Promise(setImmediate);
  socket.destroy();
  await api.close();
}

export async function servesProbes(path: string): Promise<void> {
  expect(() => configWith({ [path]: '36790' })).toThrow(`${path} (36790) must differ`);
  const port = await freePort();
  const cluster = await startCluster([]);
  try {
    await cluster.startAnother({ [path]: String(port), 'cluster.join': 'true' });
    expect((await fetch(`http://127.0.0.1:${port}/livez`)).status).toBe(200);
  } finally {
    await cluster.close();
  }
}
