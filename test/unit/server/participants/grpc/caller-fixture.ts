// gRPC callers and loopback services, which end with each test.

import dns from 'node:dns';
import type { Http2Server } from 'node:http2';
import type { AddressInfo, LookupFunction, Server } from 'node:net';
import { afterEach, expect } from 'vitest';
import type { EgressPolicy } from '../../../../../src/engine/targets/index.ts';
import {
  DEFAULT_PARTICIPANTS_CONFIG,
  GrpcCaller,
  type ParticipantsConfig,
} from '../../../../../src/server/participants/index.ts';
import {
  type GrpcAnswer,
  type GrpcTestService,
  startGrpcService,
} from '../../../../support/grpc-service.ts';
import { OPEN_EGRESS } from '../../../../support/open-egress.ts';
import { branchCall } from '../../../../support/scheduler-http.ts';
import { SOCKET_THREAD } from '../../../../support/socket-thread.ts';
import { turnClock } from '../../../../support/turn-clock.ts';

const services: GrpcTestService[] = [];
const callers: GrpcCaller[] = [];
export const servers: (Http2Server | Server)[] = [];
export const sockets = new Set<{ destroy(): void }>();

/** Each test file calls this, because a worker loads a module only once. */
export function closeAfterEach(): void {
  afterEach(async () => {
    await Promise.all(callers.splice(0).map((caller) => caller.close()));
    for (const service of services.splice(0)) service.close();
    for (const socket of sockets) socket.destroy();
    sockets.clear();
    await Promise.all(
      servers.splice(0).map((server) => new Promise((resolve) => server.close(resolve))),
    );
  });
}

export async function service(
  answer: GrpcAnswer,
  options: Parameters<typeof startGrpcService>[1] = {},
): Promise<GrpcTestService> {
  const started = await startGrpcService(answer, options);
  services.push(started);
  return started;
}

export function caller(
  over: Partial<ParticipantsConfig> = {},
  egress: EgressPolicy = OPEN_EGRESS,
  lookup: LookupFunction = dns.lookup,
  clock = turnClock,
) {
  const made = new GrpcCaller(
    { tlsThreadFile: SOCKET_THREAD, clock, egress, lookup },
    { ...DEFAULT_PARTICIPANTS_CONFIG, userAgent: 'assent/test', ...over },
  );
  callers.push(made);
  return made;
}

export function grpcCall(address: string, over: Parameters<typeof branchCall>[1] = {}) {
  return branchCall(`${address}/busi.Busi/TransIn`, { protocol: 'grpc', ...over });
}

export async function listen(server: Http2Server, host = '127.0.0.1', port = 0): Promise<string> {
  server.on('session', (session) => {
    sockets.add(session);
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(port, host, resolve));
  return `${host}:${(server.address() as AddressInfo).port}`;
}

export const like = (pattern: RegExp): unknown => expect.stringMatching(pattern);
