// TLS, as the configuration of a real node says: gRPC clients, gRPC services that ask for our certificate, and
// services over HTTPS. They are reached by their name.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { fileURLToPath } from 'node:url';
import { credentials, ServerCredentials, status as Status } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { freshGid } from '../lib/client.ts';
import { threeNodes } from '../lib/fixture.ts';
import { GrpcClient } from '../lib/grpc-client.ts';
import { GrpcParticipant } from '../lib/grpc-participant.ts';

const file = (name: string): string =>
  fileURLToPath(new URL(`../../../support/fixtures/tls/${name}`, import.meta.url));
const pem = (name: string): Buffer => readFileSync(file(name));

// The nodes inherit it.
process.env['NODE_EXTRA_CA_CERTS'] = file('authority.pem');
const on = threeNodes(
  `
tls:
  apis: grpc
  certificatesFile: "${file('server.pem')}"
  privateKeyFile: "${file('server-key.pem')}"
  clientAuthoritiesFile: "${file('authority.pem')}"
participants:
  grpcTls: true
  grpcTlsAuthoritiesFile: "${file('authority.pem')}"
  grpcTlsCertificatesFile: "${file('client.pem')}"
  grpcTlsPrivateKeyFile: "${file('client-key.pem')}"
`,
  1,
);
let busi: GrpcParticipant;

beforeAll(async () => {
  const pair = { cert_chain: pem('server.pem'), private_key: pem('server-key.pem') };
  const asking = ServerCredentials.createSsl(pem('authority.pem'), [pair], true);
  busi = await GrpcParticipant.start(asking);
});
afterAll(() => busi.stop());

it('3.4, 12.37: a saga submitted over TLS runs over TLS; a client without certificate is refused', async () => {
  const gid = freshGid('tls');
  const action = busi.url('TransOut').replace('127.0.0.1', 'localhost');
  const request = {
    Gid: gid,
    TransType: 'saga',
    Steps: JSON.stringify([{ action, compensate: '' }]),
    BinPayloads: [Buffer.from([1, 2, 3])],
    TransOptions: { WaitResult: true },
  };
  const authority = pem('authority.pem');
  const known = credentials.createSsl(authority, pem('client-key.pem'), pem('client.pem'));
  const clients = [known, credentials.createSsl(authority), credentials.createInsecure()].map(
    (security) => new GrpcClient(on.cluster, security),
  );
  const codes: Status[] = [];
  for (const client of clients) codes.push((await client.call('Submit', request)).code);
  for (const client of clients) client.close();
  expect(codes).toEqual([Status.OK, Status.UNAVAILABLE, Status.UNAVAILABLE]);
  expect(busi.callsOf(gid).map(({ name, message }) => [name, message])).toEqual([
    ['01 action', Buffer.from([1, 2, 3])],
  ]);
});

it('a saga calls services over HTTPS', async () => {
  const paths: string[] = [];
  const identity = { cert: pem('server.pem'), key: pem('server-key.pem') };
  const service = createServer(identity, ({ url = '' }, response) => {
    paths.push(url.replace(/\?.*/, ''));
    response.end();
  });
  service.listen(0, '127.0.0.1');
  await once(service, 'listening');
  const origin = `https://localhost:${(service.address() as AddressInfo).port}`;
  const steps = ['out', 'in'].map((name) => ({ action: `${origin}/${name}`, compensate: '' }));
  const reply = await on.client.post('submit', {
    gid: freshGid('https'),
    trans_type: 'saga',
    steps,
    payloads: ['{}', '{}'],
    wait_result: true,
  });
  service.closeAllConnections();
  service.close();
  expect([reply.status, paths]).toEqual([200, ['/out', '/in']]);
});

it('SIGHUP makes a node read its files again, and does not end it', async () => {
  on.cluster.signal(1, 'SIGHUP');
  const log = () => readFileSync(`${on.cluster.node(1).directory}/node.log`, 'utf8');
  await expect.poll(log).toContain('"signal":"SIGHUP"');
  await on.cluster.whole();
});
