// A grpc-js service verifies the calls of a real node, as docs/handlers.md says.

import { promisify } from 'node:util';
import {
  Client,
  credentials,
  Metadata,
  Server,
  ServerCredentials,
  type ServerUnaryCall,
  type sendUnaryData,
  status,
} from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { verifiedGrpcService } from '../../../../src/client/index.ts';
import type { Jwks } from '../../../../src/shared/signature/keys.ts';
import { assent } from '../../../support/command.ts';
import { LocalCluster } from '../../../support/local-cluster.ts';
import { folderWith } from '../../../unit/server/participants/credentials/fixture.ts';

const bytes = (text: string) => Buffer.from(text);
const method = (name: string) => ({
  path: `/bank.Bank/${name}`,
  requestStream: false,
  responseStream: false,
  requestSerialize: bytes,
  requestDeserialize: String,
  responseSerialize: bytes,
  responseDeserialize: String,
});

it('serves the calls of a saga, and none that is unsigned or changed', async () => {
  const server = new Server();
  onTestFinished(() => server.forceShutdown());
  const bind = promisify(server.bindAsync.bind(server));
  const address = `127.0.0.1:${await bind('127.0.0.1:0', ServerCredentials.createInsecure())}`;
  const audience = `grpc://${address}`;
  const keysFile = folderWith({}).path('keys.json');
  await assent(`signing-key create ${keysFile}`);
  const exported = await assent(`signing-key export ${keysFile} --audience ${audience}`);
  const served: ServerUnaryCall<string, string>[] = [];
  const Credit = (call: ServerUnaryCall<string, string>, done: sendUnaryData<string>) => {
    served.push(call);
    done(null, '');
  };
  server.addService(
    ...verifiedGrpcService(
      { Credit: method('Credit'), Refund: method('Refund') },
      { Credit, Refund: Credit },
      { keys: JSON.parse(exported.stdout) as Jwks, audience, callers: 'any' },
    ),
  );

  const cluster = await LocalCluster.create({ nodes: 1 });
  onTestFinished(() => cluster.destroy());
  const { url, settings } = cluster.node(1);
  settings['participants.signingKeysFile'] = keysFile;
  await cluster.startAll();
  const submitted = await fetch(`${url}/api/dtmsvr/submit`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({
      gid: 'g',
      trans_type: 'saga',
      protocol: 'grpc',
      steps: [{ action: `${address}/bank.Bank/Credit`, compensate: '' }],
      payloads: ['5'],
      wait_result: true,
    }),
  });
  expect(await submitted.json()).toEqual({ dtm_result: 'SUCCESS' });
  expect(served.map(({ request }) => request)).toEqual(['5']);

  const client = new Client(address, credentials.createInsecure());
  onTestFinished(() => client.close());
  const send = (name: string, message: string, metadata: Metadata) =>
    new Promise((resolve) => {
      client.makeUnaryRequest(method(name).path, bytes, String, message, metadata, (error) =>
        resolve(error?.code ?? status.OK),
      );
    });
  const { metadata } = served[0]!;
  const otherGid = metadata.clone();
  otherGid.set('dtm-gid', 'h');
  expect([
    await send('Credit', '5', metadata),
    await send('Credit', '5', new Metadata()),
    await send('Credit', '500', metadata),
    await send('Refund', '5', metadata),
    await send('Credit', '5', otherGid),
  ]).toEqual([status.OK, ...Array<status>(4).fill(status.UNAUTHENTICATED)]);
  expect(served).toHaveLength(2);
});
