// Calls and own requests through a proxy, with private CAs, and with a Host header.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { Ca, createCa } from '../../../../src/cli/init/ca.ts';
import { proxyChoiceOf } from '../../../../src/server/config/index.ts';
import { guardedRequest } from '../../../../src/server/egress/index.ts';
import { answerOk, startGrpcService } from '../../../support/grpc-service.ts';
import { guardedCallers, served } from '../../../support/guarded-callers.ts';
import { configWith } from '../fakes.ts';

const VALIDITY = { nowMs: Date.now(), lifeMs: 86_400_000 };
const CA = await createCa(VALIDITY);
const ISSUED = await (await Ca.from(CA.certificate, CA.key)).issue(
  'api',
  'bank',
  ['bank.test'],
  VALIDITY,
);
const CA_FILE = join(mkdtempSync(join(tmpdir(), 'assent-ca-')), 'authority.pem');
writeFileSync(CA_FILE, `\ufeff${CA.certificate.replaceAll('\n', '\r\n')}`);
afterAll(() => rmSync(dirname(CA_FILE), { recursive: true }));
const CREDENTIALS = `Basic ${Buffer.from('me:p@ss').toString('base64')}`;

/** It leads every name to loopback. */
async function startProxy() {
  const seen: string[] = [];
  const admits = ({ method, url, headers }: IncomingMessage) => {
    seen.push(`${method} ${url!.split('?')[0]}`);
    return headers['proxy-authorization'] === CREDENTIALS;
  };
  const server = createServer((asked, response) => {
    if (!admits(asked)) return void response.writeHead(407).end();
    const { port, pathname: path } = new URL(asked.url!);
    const headers = { ...asked.headers };
    delete headers['proxy-authorization'];
    const sent = { host: '127.0.0.1', port, path, method: asked.method, headers, agent: false };
    asked.pipe(request(sent, (answer) => answer.pipe(response.writeHead(answer.statusCode!))));
  }).on('connect', (asked, socket) => {
    if (!admits(asked)) return void socket.end('HTTP/1.1 407 No\r\n\r\n');
    const onward = connect(Number(asked.url!.split(':').at(-1)), '127.0.0.1', () => {
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      socket.pipe(onward).pipe(socket);
    }).on('error', () => socket.destroy());
    socket.on('close', () => onward.destroy());
  });
  const { port } = await served(server);
  const flags = (user = 'me:p%40ss') => ({
    'egress.httpProxy': `${user}@127.0.0.1:${port}`,
    'egress.httpsProxy': `http://${user}@127.0.0.1:${port}`,
    'egress.authoritiesFile': CA_FILE,
  });
  return { seen, flags };
}

async function startServices(host = 'bank.test') {
  const requests: IncomingMessage[] = [];
  const serve = (asked: IncomingMessage, response: ServerResponse) => {
    requests.push(asked);
    response.end('{}');
  };
  const tls = { cert: ISSUED.certificate, key: ISSUED.key };
  const [http, https] = [
    await served(createServer(serve)),
    await served(createHttpsServer(tls, serve)),
  ];
  const grpc = await startGrpcService(answerOk);
  onTestFinished(() => grpc.close());
  const places = [http.port, https.port, grpc.address.split(':')[1]].map(
    (port) => `${host}:${port}`,
  );
  const urls = [
    `http://${places[0]}/in`,
    `https://${places[1]}/in`,
    `${places[2]}/busi.Busi/TransIn`,
  ];
  return { requests, places, urls };
}

describe('a proxy', () => {
  it('carries every transport to names that only it knows, and keeps its credentials', async () => {
    const [proxy, { urls, places, requests }] = [await startProxy(), await startServices()];
    const { call, egress } = await guardedCallers(proxy.flags());
    for (const url of urls) expect([url, await call(url)]).toEqual([url, 'success']);
    for (const url of urls.slice(0, 2))
      expect((await guardedRequest(egress, new URL(url))).status).toBe(200);
    const http = (method: string) => [`${method} ${urls[0]}`, `CONNECT ${places[1]}`];
    expect(proxy.seen).toEqual([...http('POST'), `CONNECT ${places[2]}`, ...http('GET')]);
    expect(requests.map(({ headers }) => headers['proxy-authorization'])).toEqual(
      Array(4).fill(undefined),
    );
  });

  it('gives no outcome when it refuses', async () => {
    const [proxy, { urls, requests }] = [await startProxy(), await startServices()];
    const { call, egress } = await guardedCallers(proxy.flags('me:wrong'));
    for (const url of urls) expect(await call(url)).not.toMatch(/success|failure/);
    await expect(guardedRequest(egress, new URL(urls[1]!))).rejects.toThrow(
      'the proxy answered 407',
    );
    expect(requests).toEqual([]);
  });

  it('does not hide a wrong certificate', async () => {
    const [proxy, { urls, requests }] = [await startProxy(), await startServices('other.example')];
    const { call, egress } = await guardedCallers(proxy.flags());
    expect(await call(urls[1]!)).not.toBe('success');
    await expect(guardedRequest(egress, new URL(urls[1]!))).rejects.toThrow('altnames');
    expect(requests).toEqual([]);
  });

  it.each([
    [{ 'egress.deny': '127.0.0.2' }, ['127.0.0.1', '127.0.0.2']],
    [{ 'egress.allow': '127.0.0.0/8' }, []],
  ])('never hears of what the policy denies: %j', async (policy, addresses) => {
    const [proxy, { urls }] = [await startProxy(), await startServices()];
    const { call, names, egress } = await guardedCallers({ ...proxy.flags(), ...policy });
    names.set('bank.test', addresses);
    for (const url of urls) expect(await call(url)).toBe('egress_denied');
    for (const url of urls.slice(0, 2))
      await expect(guardedRequest(egress, new URL(url))).rejects.toThrow('egress');
    expect(proxy.seen).toEqual([]);
  });

  it.each([
    ['', 'http://localhost http://127.0.0.9 http://[::1]', 'http://a.example http://10.0.0.1'],
    ['*', 'http://a.example https://10.0.0.1', ''],
    ['Shop.Example', 'http://shop.example https://a.shop.example:8', 'http://myshop.example'],
    [
      '.shop.example, *.b.example',
      'http://a.shop.example http://a.b.example',
      'http://shop.example http://b.example',
    ],
    ['shop.example:443', 'https://shop.example grpc://shop.example:443', 'http://shop.example'],
    [
      '10.0.0.0/8 fd00::/8,',
      'http://10.9.9.9 http://[fd00::1]',
      'http://11.0.0.1 http://a.example',
    ],
    [
      '10.0.0.1,fd00::1,[fd00::2]:81',
      'http://10.0.0.1:8 http://[fd00::1] http://[fd00::2]:81',
      'http://110.0.0.1 http://[fd00::2]',
    ],
  ])('is bypassed by NO_PROXY=%s', (noProxy, direct, proxied) => {
    const proxies = { 'egress.httpProxy': 'p:1', 'egress.httpsProxy': 'p:2' };
    const choose = proxyChoiceOf(configWith({ ...proxies, 'egress.noProxy': noProxy }).egress);
    const urls = `${direct} ${proxied}`.trim().split(' ');
    expect(urls.filter((url) => choose(new URL(url)) === undefined).join(' ')).toBe(direct);
  });
});

it('trusts the CAs of a directory, and warns of a file without any', async () => {
  const { urls } = await startServices();
  const trusting = await guardedCallers({
    'egress.authoritiesDirs': `/no/such/directory:${dirname(CA_FILE)}`,
  });
  const other = await guardedCallers({ 'egress.authoritiesFile': fileURLToPath(import.meta.url) });
  for (const { names } of [trusting, other]) names.set('bank.test', ['127.0.0.1']);
  expect(await trusting.call(urls[1]!)).toBe('success');
  expect((await guardedRequest(trusting.egress, new URL(urls[1]!))).status).toBe(200);
  await expect(guardedRequest(other.egress, new URL(urls[1]!))).rejects.toThrow('certificate');
  expect(JSON.stringify(other.logger)).toContain('holds no certificate');
});

describe('a Host header', () => {
  it('is sent once, and follows redirects only within the origin', async () => {
    const hosts: string[] = [];
    const other = await served(
      createServer((asked, response) => {
        hosts.push(asked.headers.host!);
        response.end('{"dtm_result":"SUCCESS"}');
      }),
    );
    const gateway = await served(
      createServer(({ url, headersDistinct }, response) => {
        hosts.push(...headersDistinct['host']!);
        response.writeHead(307, { location: url!.startsWith('/in') ? '/next' : other.url }).end();
      }),
    );
    const { call } = await guardedCallers();
    expect(await call(`${gateway.url}/in`, undefined, { host: 'pay.example' })).toBe('success');
    expect(hosts).toEqual(['pay.example', 'pay.example', `127.0.0.1:${other.port}`]);
  });

  it.each([
    [{ 'egress.allow': '*.test' }, 'pay.test:80', 'success'],
    [{ 'egress.allow': '*.test' }, 'admin.example', 'egress_denied'],
    [{ 'egress.deny': 'admin.example' }, 'ADMIN.example.', 'egress_denied'],
    [{ 'egress.deny': '127.0.0.2' }, '127.0.0.2', 'egress_denied'],
    [{}, 'localhost:701', 'egress_denied'],
  ])('must pass the policy %j: %s', async (policy, host, outcome) => {
    const { urls, requests } = await startServices('gateway.test');
    const { call, names } = await guardedCallers(policy);
    names.set('gateway.test', ['127.0.0.1']);
    expect(await call(urls[0]!, undefined, { Host: host })).toBe(outcome);
    expect(requests).toHaveLength(outcome === 'success' ? 1 : 0);
  });
});
