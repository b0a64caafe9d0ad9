// Clients of a real node that can send any header, also those that `fetch` keeps to itself.

import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text as textOf } from 'node:stream/consumers';
import { Client, credentials, Metadata, type ServiceError } from '@grpc/grpc-js';
import { onTestFinished } from 'vitest';
import type { InputOf } from '../../../../src/contract/index.ts';
import type { RealNode } from '../real-nodes.ts';
import { ADMIN_TOKEN, bearer, type Texts } from './authorizers.ts';

export const ADMIN = bearer(ADMIN_TOKEN);

export async function send(
  { config }: RealNode,
  route: string,
  headers: Texts = {},
  body?: object,
) {
  const [method, path] = route.split(' ');
  const sent = request({
    host: '127.0.0.1',
    port: config.listen.httpPort,
    method,
    path,
    headers,
    agent: false,
  });
  const [response] = (await once(sent.end(body && JSON.stringify(body)), 'response')) as [
    IncomingMessage,
  ];
  const cookie = response.headers['set-cookie']?.[0]?.split(';')[0] ?? '';
  return {
    status: response.statusCode,
    headers: response.headers,
    cookie,
    text: await textOf(response),
  };
}

/** Calls over one connection. A call resolves to null if it has succeeded. */
export function grpcAt({ config }: RealNode, channel = credentials.createInsecure()) {
  const client = new Client(`127.0.0.1:${config.listen.grpcPort}`, channel, {
    'grpc.ssl_target_name_override': 'localhost',
  });
  onTestFinished(() => client.close());
  const same = (bytes: Buffer): Buffer => bytes;
  return (path: string, headers: Texts = {}, message: Buffer = Buffer.alloc(0)) =>
    new Promise<ServiceError | null>((resolve) => {
      client.makeUnaryRequest(
        path,
        same,
        same,
        message,
        Metadata.fromHttp2Headers(headers),
        resolve,
      );
    });
}

/** Returns the header for a new token. */
export async function tokenAt(node: RealNode, input: InputOf<'POST /v1/tokens'>): Promise<Texts> {
  return bearer((await node.v1('POST /v1/tokens', input, ADMIN)).secret);
}

/** Returns the headers with which the console would make a change. */
export async function loginAt(node: RealNode, token: Texts) {
  const { cookie, text } = await send(node, 'POST /v1/login', token);
  return { cookie, 'assent-csrf': (JSON.parse(text) as { csrf: string }).csrf };
}

export async function recordsAt(node: RealNode, filter: InputOf<'GET /v1/audit'>) {
  return (await node.v1('GET /v1/audit', { order: 'oldest', limit: 1_000, ...filter }, ADMIN))
    .records;
}
