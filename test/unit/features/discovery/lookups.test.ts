// What is asked of Consul and Kubernetes, and which registry is asked. The real servers are in
// test/deploy.

import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Ca, createCa } from '../../../../src/cli/init/ca.ts';
import { testDiscovery, webServer } from './parts.ts';

it('Consul is asked for the passing instances of the tag and the datacenter', async () => {
  const { address, seen } = await webServer(() => '[]');
  await testDiscovery('').discovery.find(`consul://${address}/pay?dc=far&tag=blue`);
  expect(seen).toMatchObject([{ path: '/v1/health/service/pay?dc=far&tag=blue&passing=true' }]);
});

it('two kinds of registry at one address are kept apart', async () => {
  const { address, seen } = await webServer(() => (seen.length === 1 ? '[]' : '{"hosts":[]}'));
  const { discovery } = testDiscovery('');
  for (const kind of ['consul', 'nacos']) await discovery.find(`${kind}://${address}/pay`);
  expect(seen.map(({ path }) => path?.split('/')[1])).toEqual(['v1', 'nacos']);
});

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'assent-account-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

it("Consul's token file is read for each request, and only the own Consul gets it", async () => {
  const [own, other] = [await webServer(() => '[]'), await webServer(() => '[]')];
  const file = join(temporaryFolder(), 'token');
  const flags = { 'discovery.consulTokenFile': file };
  const { discovery } = testDiscovery(`consul://${own.address}`, flags);
  const find = (address: string) => discovery.find(`consul://${address}/pay`);
  await expect(find(own.address)).rejects.toThrow('ACL token cannot be read (ENOENT)');
  for (const token of ['first', 'second']) {
    writeFileSync(file, `${token}\n`);
    await Promise.all([find(own.address), find(other.address)]);
  }
  expect([...own.seen, ...other.seen].map(({ headers }) => headers['x-consul-token'])).toEqual([
    ...['first', 'second', undefined, undefined],
  ]);
});

it('a list that the ACLs of Consul have emptied is an error, and a shortened one is used', async () => {
  const lists = ['[]', '[{"Service":{"Address":"a","Port":1}}]'];
  const filtered = { 'x-consul-results-filtered-by-acls': 'true' };
  const { address } = await webServer(() => lists.shift(), filtered);
  const find = () => testDiscovery('').discovery.find(`consul://${address}/pay`);
  await expect(find()).rejects.toThrow('the ACL token needs service:read');
  expect(await find()).toMatchObject([{ host: 'a' }]);
});

/** `pageAt` gives the slices of a page, and undefined behind the last. */
async function startKubernetes(pageAt: (number: number) => readonly object[] | undefined) {
  const validity = { nowMs: Date.now(), lifeMs: 86_400_000 };
  const [ca, other] = [await createCa(validity), await createCa(validity)];
  const authority = await Ca.from(ca.certificate, ca.key);
  const { certificate, key } = await authority.issue('api', 'api', ['127.0.0.1'], validity);
  const tokens: unknown[] = [];
  const server = createServer({ cert: certificate, key }, ({ headers, url = '' }, response) => {
    tokens.push(headers.authorization);
    const number = Number(new URL(url, 'https://api').searchParams.get('continue'));
    const metadata = pageAt(number + 1) === undefined ? {} : { continue: String(number + 1) };
    response.end(JSON.stringify({ kind: 'EndpointSliceList', metadata, items: pageAt(number) }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const folder = temporaryFolder();
  const { discovery } = testDiscovery('', {
    'discovery.kubernetesApi': `127.0.0.1:${(server.address() as AddressInfo).port}`,
    'discovery.kubernetesAccountDir': folder,
  });
  writeFileSync(join(folder, 'token'), 'secret\n');
  const trust = ({ certificate }: typeof ca) => writeFileSync(join(folder, 'ca.crt'), certificate);
  trust(ca);
  return { discovery, tokens, distrust: () => trust(other) };
}

function slice(pods: Record<string, boolean>, ports: readonly object[] = [{ port: 80 }]): object {
  const endpoints = Object.entries(pods).map(([host, ready]) => ({
    addresses: [host],
    conditions: { ready },
  }));
  return { ports, endpoints };
}

it("Kubernetes gives the ready pods, and gets the token only with the account's CA", async () => {
  const pages = [[slice({ up: true, down: false })]];
  const { discovery, tokens, distrust } = await startKubernetes((number) => pages[number]);
  expect(await discovery.find('k8s://shop/pay')).toMatchObject([{ host: 'up', port: 80 }]);
  distrust();
  await expect(discovery.find('k8s://shop/pay')).rejects.toThrow('gave no answer');
  expect(tokens).toEqual(['Bearer secret']);
});

it('all pages of EndpointSlices are read, also behind an empty one', async () => {
  const pages = [[slice({ a: true })], [], [slice({ b: false })], [slice({ c: true })]];
  const { discovery } = await startKubernetes((number) => pages[number]);
  expect(await discovery.find('k8s://shop/pay')).toMatchObject([{ host: 'a' }, { host: 'c' }]);
});

it('a list of EndpointSlices that never ends is given up (P8)', async () => {
  const { discovery, tokens } = await startKubernetes(() => []);
  await expect(discovery.find('k8s://shop/pay')).rejects.toThrow('the first 32 pages');
  expect(tokens).toHaveLength(32);
});

const [GRPC, METRICS] = [
  { name: 'grpc', port: 80 },
  { name: 'metrics', port: 90 },
];

it.each([
  ['one slice', [[slice({ a: true }, [METRICS, GRPC])]]],
  ['different pages', [[slice({ a: true }, [METRICS])], [slice({ a: true }, [GRPC])]]],
])('with two ports in %s, the URL must name one', async (_where, pages) => {
  const { discovery } = await startKubernetes((number) => pages[number]);
  await expect(discovery.find('k8s://shop/pay')).rejects.toThrow('k8s://shop/pay:PORT');
  expect(await discovery.find('k8s://shop/pay:80')).toMatchObject([{ host: 'a', port: 80 }]);
});

it('a port that is not TCP does not count', async () => {
  const pages = [[slice({ a: true }, [{ ...METRICS, protocol: 'UDP' }, GRPC])]];
  const { discovery } = await startKubernetes((number) => pages[number]);
  expect(await discovery.find('k8s://shop/pay')).toMatchObject([{ port: 80 }]);
});
