// A program's credentials reach their target and nothing else, and are never stored.

import { writeFileSync } from 'node:fs';
import type { IncomingHttpHeaders, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import { TLSSocket } from 'node:tls';
import { gzipSync } from 'node:zlib';
import { ServerCredentials, status } from '@grpc/grpc-js';
import { expect, it, onTestFinished, vi } from 'vitest';
import { BranchCaller } from '../../../../src/client/branches/branch-caller.ts';
import { GrpcChannels } from '../../../../src/client/coordinator/grpc-channels.ts';
import { Targets } from '../../../../src/client/credentials/targets.ts';
import { SYSTEM_DEPS } from '../../../../src/client/deps.ts';
import {
  BranchError,
  createClient,
  createRouter,
  createWorkflow,
  type TargetCredentials,
} from '../../../../src/client/index.ts';
import { exchange } from '../../../../src/client/typed-workflows/worker/exchange.ts';
import { startCluster } from '../../../../src/testing/index.ts';
import { listen } from '../../../support/frameworks.ts';
import { answerOk, answerStatus, startGrpcService } from '../../../support/grpc-service.ts';
import { pemOf, served } from '../../../support/guarded-callers.ts';
import { ANY_2XX } from '../../../support/outcomes.ts';
import { IDENTITY } from '../../../support/secure-callers.ts';
import { folderWith } from '../../server/participants/credentials/fixture.ts';

const KEY = 'sk_live_0123456789';
const CALL = { gid: 'g', transactionType: 'tcc', branchId: '01', op: 'try' };

function callerWith(targets: readonly TargetCredentials[]) {
  const time = { aheadMs: 0 };
  const clock = { ...SYSTEM_DEPS.clock, nowMs: () => performance.now() + time.aheadMs };
  const ports = { ...SYSTEM_DEPS, clock };
  const secrets = { targets: new Targets(targets, ports) };
  const channels = new GrpcChannels();
  const caller = new BranchCaller(channels, 20_000, ports, secrets);
  onTestFinished(() => {
    secrets.targets.close();
    channels.close();
  });
  return {
    call: (url: string, headers = {}) => caller.call({ ...CALL, url, headers }),
    step: (url: string, headers = {}) => exchange(caller.send, { ...CALL, url, headers }),
    aSecondLater: () => {
      time.aheadMs += 1_000;
    },
  };
}

/** It redirects to `?to=`. */
async function service(answer?: (response: ServerResponse, headers: IncomingHttpHeaders) => void) {
  const keys: unknown[] = [];
  const origin = await listen(({ url = '', headers }, response) => {
    keys.push(headers.authorization);
    const location = new URL(url, origin).searchParams.get('to');
    if (location !== null) response.writeHead(307, { location }).end();
    else if (answer === undefined) response.end('{}');
    else answer(response, headers);
  });
  return { origin, keys };
}

const via = (url: string, to: string) => `${url}?to=${encodeURIComponent(to)}`;

function keyFile() {
  const file = folderWith({ key: `${KEY}\n` }).path('key');
  return { file, headers: { Authorization: { prefix: 'Bearer', file } } };
}

it("replaces a call's header under the longest prefix, and rotates", async () => {
  const { origin: target, keys } = await service();
  const { file, headers } = keyFile();
  const { call, step, aSecondLater } = callerWith([
    { target, pathPrefix: '/v1/', headers },
    { target, pathPrefix: '/v1/public', headers: { Authorization: { value: 'public' } } },
  ]);
  for (const send of [call, step]) {
    for (const path of ['/v1/a', '/v1/public/a', '/v10', '/v1/..%2Fadmin'])
      await send(target + path, { AUTHORIZATION: 'own' });
    expect(keys.splice(0)).toEqual([`Bearer ${KEY}`, 'public', 'own', 'own']);
  }
  writeFileSync(file, 'the-next-key');
  aSecondLater();
  await call(`${target}/v1`);
  expect(keys).toEqual(['Bearer the-next-key']);
});

it('follows a redirect only within its target and prefix, and none gains them', async () => {
  const [{ origin: target, keys }, other] = [await service(), await service()];
  const { step } = callerWith([{ target, pathPrefix: '/v1', headers: keyFile().headers }]);
  const [inside, sent] = [`${target}/v1/a`, `Bearer ${KEY}`];
  await step(via(inside, '/v1/b'));
  await step(via(inside, '/admin'));
  await step(via(inside, via(`${other.origin}/v1`, inside)));
  await step(via(`${other.origin}/v1`, inside));
  expect(keys).toEqual([sent, sent, sent, undefined, sent, undefined, undefined]);
  expect(other.keys).toEqual([undefined, undefined]);
});

it('removes an echoed secret, also from a compressed body', async () => {
  const { origin: target } = await service((response, { authorization, 'x-zip': zip }) => {
    const body = `é ${authorization}`;
    if (zip === undefined) response.end(body);
    else response.setHeader('content-encoding', 'gzip').end(gzipSync(body));
  });
  const { call, step } = callerWith([{ target, headers: keyFile().headers }]);
  expect((await call(target)).text).toBe('é Bearer [redacted header authorization]');
  expect((await step(target, { 'x-zip': '1' })).text).toBe(
    'é Bearer [redacted header authorization]',
  );
});

it('shares an access token, renews it after a 401, and sends nothing without one', async () => {
  const issuer = await service((response) => {
    const count = issuer.keys.length;
    if (count > 2) response.writeHead(400).end('{"error":"invalid_client"}');
    else response.end(JSON.stringify({ access_token: `token-number-${count}` }));
  });
  const { origin: target, keys } = await service((response, { 'x-reject': reject }) => {
    response.writeHead(reject === undefined ? 200 : 401).end(reject && 'FAILURE');
  });
  const warning = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warning.mockRestore());
  const clientSecret = { file: keyFile().file };
  const oauth2 = { tokenUrl: issuer.origin, clientId: 'shop', clientSecret };
  const { call, aSecondLater } = callerWith([{ target, oauth2 }]);
  const rejected = async () => {
    await expect(call(target, { 'x-reject': '1' })).rejects.toThrow(BranchError);
    aSecondLater();
  };
  await Promise.all([call(target), call(target)]);
  await rejected();
  await rejected();
  await call(target);
  await expect(callerWith([{ target, oauth2 }]).call(target)).rejects.toThrow(
    /nothing was sent.*400 \(invalid_client\)/,
  );
  expect(keys).toEqual([1, 1, 1, 2, 2].map((count) => `Bearer token-number-${count}`));
  expect(issuer.keys[0]).toBe(`Basic ${btoa(`shop:${KEY}`)}`);
  expect(warning).toHaveBeenCalledTimes(2);
});

it('sends a User-Agent, and gets another token after insufficient_scope', async () => {
  const agents: unknown[] = [];
  const { origin: target, keys } = await service(
    (response, { authorization, 'user-agent': agent }) => {
      agents.push(agent);
      if (authorization?.startsWith('Basic'))
        response.end(`{"access_token":"token-${keys.length}"}`);
      else
        response.writeHead(403, { 'www-authenticate': 'Bearer error="insufficient_scope"' }).end();
    },
  );
  const oauth2 = { tokenUrl: target, clientId: 'shop', clientSecret: { file: keyFile().file } };
  const { step, aSecondLater } = callerWith([{ target, oauth2 }]);
  await step(target);
  aSecondLater();
  await step(target, { 'User-Agent': 'shop' });
  expect([keys[1], keys[3]]).toEqual(['Bearer token-1', 'Bearer token-3']);
  expect(agents).toEqual(['assent-client', 'assent-client', 'assent-client', 'shop']);
});

it('puts a space after any scheme of Authorization', async () => {
  const { origin: target, keys } = await service();
  const headers = { Authorization: { prefix: 'Token', file: keyFile().file } };
  await callerWith([{ target, headers }]).step(target);
  expect(keys).toEqual([`Token ${KEY}`]);
});

const [CERT, CA] = [pemOf('client.pem'), pemOf('authority.pem')];

function certificateFiles() {
  const { path, write } = folderWith({ cert: CERT, key: pemOf('client-key.pem'), ca: CA });
  const files = { certificatesFile: path('cert'), privateKeyFile: path('key') };
  return { write, clientCertificate: { ...files, authoritiesFile: path('ca') } };
}

it('shows a client certificate under its prefix, and rotates it as a pair', async () => {
  const options = { ...IDENTITY, ca: CA, requestCert: true, rejectUnauthorized: false };
  const { port } = await served(
    createServer(options, ({ socket }, response) => {
      response.end(socket instanceof TLSSocket ? socket.getPeerX509Certificate()?.toString() : '');
    }),
  );
  const warning = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warning.mockRestore());
  const target = `https://127.0.0.1:${port}`;
  const { write, clientCertificate } = certificateFiles();
  const { call, step, aSecondLater } = callerWith([
    { target, pathPrefix: '/v1', clientCertificate },
  ]);
  const shownAfter = async (files: Record<string, string>) => {
    write(files);
    aSecondLater();
    return (await call(`${target}/v1`)).text.trim();
  };
  expect(await shownAfter({})).toBe(CERT.trim());
  // It has neither the connection nor the CAs of the prefix.
  await expect(step(`${target}/other`)).rejects.toThrow('certificate');
  expect(await shownAfter({ cert: IDENTITY.cert })).toBe(CERT.trim());
  expect(warning.mock.calls[0]?.[0]).toContain('mismatch');
  expect(await shownAfter({ key: IDENTITY.key })).toBe(IDENTITY.cert.trim());
});

it('gives a gRPC service metadata and a certificate', async () => {
  const pair = { cert_chain: Buffer.from(IDENTITY.cert), private_key: Buffer.from(IDENTITY.key) };
  const credentials = ServerCredentials.createSsl(Buffer.from(CA), [pair], true);
  const answers = [answerOk, answerStatus(status.ABORTED, `no ${KEY}`)];
  const grpc = await startGrpcService((...given) => answers.shift()?.(...given), { credentials });
  onTestFinished(() => grpc.close());
  const { clientCertificate } = certificateFiles();
  const { headers } = keyFile();
  const { call } = callerWith([{ target: grpc.address, headers, clientCertificate }]);
  const url = `${grpc.address}/busi.Busi/TransIn`;
  await call(url, { authorization: 'own' });
  expect(grpc.seen[0]?.metadata.get('authorization')).toEqual([`Bearer ${KEY}`]);
  await expect(call(url)).rejects.toThrow('no [redacted]');
});

it("retries a workflow's step after a 401 until the key is rotated, and stores no key", async () => {
  const cluster = await startCluster();
  onTestFinished(() => cluster.close());
  const { file, headers } = keyFile();
  cluster.serve('http://pay', (request: Request) => {
    const key = request.headers.get('authorization');
    return Response.json({ key }, { status: key === 'Bearer the-next-key' ? 200 : 401 });
  });
  const pay = createWorkflow({
    name: 'pay',
    run: (flow) =>
      flow.call('charge', { url: 'http://pay/charges', refusedBy: [401], compensate: false }),
  });
  const client = cluster.newClient({
    targets: [{ target: 'http://pay', headers }],
    withoutReceipts: ['http://pay'],
  });
  const worker = client.worker({ callback: 'http://shop/callback', workflows: [pay] });
  cluster.serve('http://shop', createRouter({ '/callback': worker }, { signature: false }).fetch);
  const handle = await cluster.run(worker.start(pay, undefined, { gid: 'g' }));
  await cluster.skip('1m');
  expect((await client.query('g'))?.status).toBe('prepared');
  writeFileSync(file, 'the-next-key');
  await cluster.run(handle.result());
  expect(JSON.stringify(await cluster.ended('g'))).not.toMatch(/sk_live|next-key/);
});

it('a rollback neither repeats nor compensates a keyed call that never had a token', async () => {
  const cluster = await startCluster();
  const warning = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warning.mockRestore());
  onTestFinished(() => cluster.close());
  cluster.serve('http://id', () => new Response('', { status: 503 }));
  const provider = vi.fn(() => Response.json({}));
  cluster.serve('http://pay', provider);
  const pay = createWorkflow({
    name: 'pay',
    run: (flow) =>
      flow.call('charge', {
        url: 'http://pay/charges',
        idempotency: { lifetime: '1m' },
        outcome: ANY_2XX,
        compensate: { url: 'http://pay/refunds', outcome: ANY_2XX },
      }),
  });
  const clientSecret = { file: keyFile().file };
  const oauth2 = { tokenUrl: 'http://id/token', clientId: 'shop', clientSecret };
  const client = cluster.newClient({ targets: [{ target: 'http://pay', oauth2 }] });
  const worker = client.worker({ callback: 'http://shop/callback', workflows: [pay] });
  cluster.serve('http://shop', createRouter({ '/callback': worker }, { signature: false }).fetch);
  const handle = await cluster.run(worker.start(pay, undefined, { gid: 'g' }));
  // Longer than the lifetime of the key, had it been sent.
  await cluster.skip('5m');
  expect((await cluster.run(handle.status())).error).toContain('no access token');
  await cluster.run(handle.cancel());
  expect((await cluster.ended('g')).status).toBe('failed');
  expect(provider).not.toHaveBeenCalled();
});

it('reports an invalid URL as a client without targets does', async () => {
  const { call } = callerWith([{ target: 'http://pay', headers: keyFile().headers }]);
  await expect(call('http://[')).rejects.toThrow(BranchError);
});

const target = 'https://pay';
const header = (source: unknown, name = 'X-Key') => [{ target, headers: { [name]: source } }];

it.each([
  [{}, 'targets must list'],
  [[{ target }], 'targets[0] needs headers'],
  [[{ target: `${target}/v1` }], 'a path goes into pathPrefix'],
  [[{ target, pathPrefix: '/v1/*' }], 'must be a plain path'],
  [[{ target, tokens: [] }], 'unknown field "tokens"'],
  [header(KEY), 'X-Key must be {file: PATH} or {env: NAME}'],
  [header({ env: 'ASSENT_NO_SUCH_VARIABLE' }), 'it is not set'],
  [header({ value: `${KEY}\n` }), 'must be printable ASCII'],
  [header({ env: KEY, file: undefined }), 'it is not set'],
  [header({ value: 'a' }, 'Idempotency-Key'), 'Idempotency-Key is reserved'],
  [header({ value: 'a' }, 'Host'), 'Host is reserved'],
  [[...header({ value: 'a' }), ...header({ value: 'b' })], 'of an earlier one'],
  [[{ target, oauth2: { tokenUrl: 'id' } }], 'tokenUrl must be'],
])('rejects %j without quoting a secret', (targets, message) => {
  const create = () => createClient({ endpoints: ['http://127.0.0.1:1'], targets } as never);
  expect(create).toThrow(message);
  expect(create).not.toThrow(KEY);
});
