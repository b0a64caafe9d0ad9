// Tokens and certificates of a client: who gets them, and what becomes of a refusal.

import { status as Status } from '@grpc/grpc-js';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { branchFromQuery, type ClientOptions, createClient } from '../../../src/client/index.ts';
import { startServer, stopServers } from './lib/fake-dtm.ts';
import { EMPTY_REPLY, FakeGrpcDtm } from './lib/fake-grpc-dtm.ts';

afterEach(stopServers);

it('the present token goes to the endpoints, and neither to a branch nor to a coordinator that a request names', async () => {
  const [own, stranger] = [await startServer(), await startServer()];
  let count = 0;
  const client = createClient({
    endpoints: [own.url],
    withoutReceipts: [stranger.url],
    token: () => `secret-${++count}\n`,
  });
  const branch = { try: stranger.url, confirm: stranger.url, cancel: stranger.url };
  await client.tcc((tcc) => tcc.callBranch(branch));
  const query = { dtm: stranger.url, gid: 'g', trans_type: 'tcc', branch_id: '01', op: 'try' };
  await client.tccWithin(branchFromQuery(new URLSearchParams(query))).callBranch(branch);
  expect(own.received.map(({ headers }) => headers.authorization)).toEqual(
    [1, 2, 3].map((n) => `Bearer secret-${n}`),
  );
  expect(stranger.routes).toEqual(['/', 'registerBranch', '/']);
  expect(JSON.stringify([stranger.received, own.received.map(({ text }) => text)])).not.toContain(
    'secret',
  );
});

it.each([401, 403])('429 is tried again, and %i is final', async (status) => {
  const server = await startServer();
  server.respond = () => ({
    status: server.received.length === 1 ? 429 : status,
    body: { message: 'why' },
  });
  const client = createClient({ endpoints: [server.url], pauseMs: 0 });
  await expect(client.newGid()).rejects.toMatchObject({ status, outcome: 'none', message: 'why' });
  expect(server.received).toHaveLength(2);
});

it.each([
  [Status.UNAUTHENTICATED, 'UNAUTHENTICATED'],
  [Status.PERMISSION_DENIED, 'FORBIDDEN'],
])('over gRPC a rate limit is tried again, and status %i is final', async (code, assentCode) => {
  const refusals = [
    { code: Status.RESOURCE_EXHAUSTED, assentCode: 'RATE_LIMITED' },
    { code, assentCode },
  ];
  const server = await FakeGrpcDtm.start(() => {
    const next = refusals.shift();
    return next === undefined ? EMPTY_REPLY : { kind: 'status', details: 'why', ...next };
  });
  const client = createClient({
    protocol: 'grpc',
    endpoints: [server.address],
    token: 't',
    pauseMs: 0,
  });
  onTestFinished(() => {
    client.close();
    server.stop();
  });
  await expect(client.newGid()).rejects.toMatchObject({ status: code, outcome: 'none' });
  expect(server.received.flatMap(({ metadata }) => metadata.get('authorization'))).toEqual([
    'Bearer t',
    'Bearer t',
  ]);
});

it.each([
  [{ token: 'top secret' }, 'token must be ASCII text'],
  [{ tls: 'secret' }, 'tls must be an object'],
  [{ tls: { ca: '/etc/secret.pem' } }, 'and not its name'],
  [{ tls: { key: '-----BEGIN secret' } }, 'must be set together'],
  [{ tls: { key: '-----BEGIN secret', cert: '-----BEGIN secret' } }, 'cannot be used'],
  [{ tls: { rejectUnauthorized: false } }, 'unknown field'],
  [{ tls: {}, endpoints: ['http://127.0.0.1:1'] }, 'must be https://'],
])('%j is refused without being quoted', async (options, words) => {
  const use = async () =>
    createClient({ endpoints: ['https://127.0.0.1:1'], ...options } as ClientOptions).newGid();
  const said = await use().catch(String);
  expect(said).toContain(words);
  expect(said).not.toContain('secret');
});
