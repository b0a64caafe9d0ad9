// All certificates of a cluster, and their authority, are replaced under load, as docs/operations/certificates.md says.
// The clients of the load repeat nothing, and know one node each. So they notice every request that fails.

import { X509Certificate } from 'node:crypto';
import { connect, createSecureContext } from 'node:tls';
import { Client, credentials } from '@grpc/grpc-js';
import { Agent, request } from 'undici';
import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../../../src/client/index.ts';
import { ENDPOINTS } from '../../../../src/contract/index.ts';
import { REJECTIONS } from '../../../../src/server/tls/index.ts';
import { grpcMethods } from '../../../support/dtm-grpc.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { newSeedDirectory } from '../../../support/seed-directory.ts';
import { type RealNode, startCluster, until } from '../../../unit/server/real-nodes.ts';
import { newAuthority, PemFiles, type Pems } from '../lib/ca.ts';
import { Participant } from '../lib/participant.ts';
import { heardUntilClosed } from '../lib/sockets.ts';

const SUBMIT = grpcMethods('dtmgimp.proto', 'dtmgimp.Dtm')['Submit']!;

/** One connection over gRPC, and as many as needed over HTTPS. */
function clientOf({ config: { listen } }: RealNode, pems: Pems) {
  const dispatcher = new Agent({ connect: pems });
  const security = credentials.createFromSecureContext(createSecureContext(pems));
  const channel = new Client(`localhost:${listen.grpcPort}`, security);
  onTestFinished(async () => {
    channel.close();
    await dispatcher.destroy();
  });
  const ask = async (path: string, body?: object): Promise<string> => {
    const answer = await request(`https://127.0.0.1:${listen.httpPort}${path}`, {
      dispatcher,
      headers: { 'content-type': 'application/json' },
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    });
    const text = await answer.body.text();
    if (answer.statusCode !== 200) throw new Error(`${answer.statusCode} ${text}`);
    return text;
  };
  return {
    ask,
    http: (gid: string, steps: object[]) =>
      ask('/api/dtmsvr/submit', { gid, trans_type: 'saga', steps, payloads: ['{}'] }),
    grpc: (gid: string, steps: object[]) =>
      new Promise((resolve, reject) => {
        const { path, requestSerialize, responseDeserialize } = SUBMIT;
        const saga = {
          Gid: gid,
          TransType: 'saga',
          Steps: JSON.stringify(steps),
          BinPayloads: [Buffer.from('{}')],
        };
        channel.makeUnaryRequest(path, requestSerialize, responseDeserialize, saga, (error) =>
          error ? reject(error) : resolve(gid),
        );
      }),
  };
}

it('no request fails while all certificates and their authority are replaced, and then the old ones are rejected', async () => {
  const [old, fresh] = [newAuthority(30), newAuthority(90)];
  const both = old.api.ca + fresh.api.ca;
  const service = await Participant.start();
  const cluster = await startCluster([], {
    'api.operationTimeoutMs': '30s',
    // So every request needs the role of its certificate.
    'security.profile': 'strict',
    'security.certificateRoles': 'DNS:client=admin',
    'egress.allow': '127.0.0.1',
  });
  onTestFinished(async () => {
    await cluster.close();
    await service.stop();
  });
  const ports = await freePorts(3);
  const members = await Promise.all(
    ports.map(async (port) => {
      const [api, peer] = [new PemFiles('tls', old.api), new PemFiles('peerTls', old.peer)];
      const node = await cluster.startAnother({
        ...api.flags,
        ...peer.flags,
        ...newSeedDirectory(),
        'cluster.expect': '3',
        'cluster.seeds': ports.map((one) => `127.0.0.1:${one}`).join(),
        'listen.peerPort': String(port),
      });
      const former = clientOf(node, { ...old.client, ca: both });
      await until(() => former.ask('/readyz').then(Boolean, () => false));
      return { api, peer, node, former, client: former };
    }),
  );

  const steps = [{ action: service.url('pay'), compensate: '' }];
  const accepted: string[] = [];
  const failures: string[] = [];
  const lanes = members.flatMap((member) =>
    (['http', 'http', 'grpc', 'grpc'] as const).map((protocol) => ({ member, protocol, count: 0 })),
  );
  const end = new AbortController();
  onTestFinished(() => end.abort());
  const load = lanes.map(async (lane, at) => {
    for (; !end.signal.aborted; lane.count += 1) {
      const gid = `${lane.protocol}-${at}-${lane.count}`;
      await lane.member.client[lane.protocol](gid, steps).then(
        () => accepted.push(gid),
        (error: unknown) => failures.push(`${gid}: ${String(error)}`),
      );
    }
  });
  const loadGoesOn = async (): Promise<void> => {
    const before = lanes.map(({ count }) => count);
    await until(async () => lanes.every(({ count }, at) => count >= before[at]! + 4), 40_000);
  };
  const replace = async (api: Partial<Pems>, peer: Partial<Pems>): Promise<void> => {
    for (const member of members) {
      member.api.write(api);
      member.peer.write(peer);
      const text = await member.client.ask('/v1/certificates/reload', { reason: 'rotation' });
      expect(JSON.parse(text)).toMatchObject({ uses: [{ problem: null }, { problem: null }] });
      await loadGoesOn();
    }
  };

  await loadGoesOn();
  await replace({ ca: both }, { ca: both });
  await replace({ ...fresh.api, ca: both }, { ...fresh.peer, ca: both });
  for (const member of members) member.client = clientOf(member.node, fresh.client);
  await loadGoesOn();
  await replace({ ca: fresh.api.ca }, { ca: fresh.peer.ca });
  end.abort();
  await Promise.all(load);

  expect(failures).toEqual([]);
  await until(async () => {
    const called = new Set(service.calls.map(({ query }) => query.get('gid')));
    return accepted.every((gid) => called.has(gid));
  });
  for (const { node, former, client } of members) {
    // These clients were connected when their authority was dropped.
    await expect
      .poll(() => former.http('late', steps).catch(String))
      .toMatch(new RegExp(`401.*${REJECTIONS.untrusted}`));
    await expect(former.grpc('later', steps)).rejects.toThrow('UNAVAILABLE');
    const asPeer = { ...old.peer, host: '127.0.0.1', rejectUnauthorized: false };
    await expect
      .poll(() => heardUntilClosed(connect(node.config.listen.peerPort, asPeer), 'hello'))
      .toContain(REJECTIONS.untrusted);

    const shown = JSON.parse(await client.ask('/v1/certificates')) as unknown;
    const prints = (pem: string) => [{ fingerprint: new X509Certificate(pem).fingerprint256 }];
    expect(ENDPOINTS['GET /v1/certificates'].response.parse(shown).uses).toMatchObject([
      { use: 'api', certificates: prints(fresh.api.cert), authorities: prints(fresh.api.ca) },
      { use: 'peer', certificates: prints(fresh.peer.cert), authorities: prints(fresh.api.ca) },
    ]);
    const expiry = Date.parse(new X509Certificate(fresh.peer.cert).validTo) / 1_000;
    expect(await client.ask('/api/metrics')).toContain(
      `assent_tls_expiry_timestamp_seconds{use="peer",kind="certificate"} ${expiry}\n`,
    );
    expect(node.fatals).toEqual([]);
  }
  const { node, client } = members[0]!;
  expect((await client.ask('/v1/audit')).match(/certificates\.reload/g)).toHaveLength(9);

  const { httpPort, grpcPort } = node.config.listen;
  const endpoints = { http: `https://127.0.0.1:${httpPort}`, grpc: `127.0.0.1:${grpcPort}` };
  for (const protocol of ['http', 'grpc'] as const) {
    const ours = createClient({ protocol, endpoints: [endpoints[protocol]], tls: fresh.client });
    await ours
      .saga({ requireReceipt: false })
      .add(steps[0]!)
      .submit()
      .finally(() => ours.close());
  }
  const outdated = createClient({ endpoints: [endpoints.http], tls: { ...old.client, ca: both } });
  await expect(outdated.newGid()).rejects.toMatchObject({ status: 401, outcome: 'none' });
}, 180_000);
