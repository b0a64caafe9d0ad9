// k8s:// URLs with a real kube-apiserver and RBAC. There are no controllers, so the test writes the EndpointSlices.

import { spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Agent, request } from 'undici';
import { expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../../support/free-ports.ts';
import { testDiscovery } from '../../../unit/features/discovery/parts.ts';
import { tool } from '../../tools.ts';
import { pem, startEtcd } from './real-etcd.ts';

const LONG_WAIT = { timeout: 150_000, interval: 250 };

async function startApiServer() {
  const [etcd, port] = [await startEtcd(), await freePort()];
  const folder = mkdtempSync(join(tmpdir(), 'assent-k8s-'));
  const address = `127.0.0.1:${port}`;
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  writeFileSync(join(folder, 'key'), privateKey.export({ type: 'sec1', format: 'pem' }));
  writeFileSync(join(folder, 'tokens'), 'admin,admin,1,system:masters\nof-node,assent,2\n');
  const flags = Object.entries({
    'etcd-servers': `http://${etcd.address}`,
    'bind-address': '127.0.0.1',
    'advertise-address': '127.0.0.1',
    'endpoint-reconciler-type': 'none',
    'secure-port': port,
    'tls-cert-file': pem('server'),
    'tls-private-key-file': pem('server-key'),
    'token-auth-file': 'tokens',
    'authorization-mode': 'RBAC',
    'service-account-issuer': `https://${address}`,
    'service-account-key-file': 'key',
    'service-account-signing-key-file': 'key',
    'service-cluster-ip-range': '10.96.0.0/24',
  }).map(([name, value]) => `--${name}=${value}`);
  const child = spawn(tool('kube-apiserver'), flags, { cwd: folder, stdio: 'ignore' });
  const dispatcher = new Agent({ connect: { ca: readFileSync(pem('authority')) } });
  onTestFinished(async () => {
    if (child.kill('SIGKILL')) await once(child, 'exit');
    await dispatcher.destroy();
    rmSync(folder, { recursive: true });
  });
  const send = async (path: string, object?: object): Promise<number> => {
    const { statusCode, body } = await request(`https://${address}${path}`, {
      dispatcher,
      headers: { authorization: 'Bearer admin', 'content-type': 'application/json' },
      ...(object && { method: 'POST', body: JSON.stringify(object) }),
    });
    await body.dump();
    return statusCode;
  };
  await expect.poll(() => send('/api/v1/namespaces/default'), LONG_WAIT).toBe(200);
  const create = async (group: string, kind: string, object: object): Promise<void> =>
    expect(await send(`/apis/${group}/v1/namespaces/default/${kind}`, object)).toBe(201);
  return { address, folder, create };
}

it('the ready pods of a Service are found, as far as the service account may list them', async () => {
  const { address, folder, create } = await startApiServer();
  const slice = (name: string, service: string, pods: Record<string, boolean | undefined>) =>
    create('discovery.k8s.io', 'endpointslices', {
      metadata: { name, labels: { 'kubernetes.io/service-name': service } },
      addressType: 'IPv4',
      ports: [{ port: 8080 }],
      endpoints: Object.entries(pods).map(([ip, ready]) => ({
        addresses: [ip],
        conditions: { ready },
      })),
    });
  await slice('a', 'pay', { '192.0.2.1': true, '192.0.2.2': false });
  await slice('b', 'pay', { '192.0.2.3': undefined });
  await slice('c', 'shop', { '192.0.2.4': true });
  const { discovery } = testDiscovery('', {
    'discovery.kubernetesApi': address,
    'discovery.kubernetesAccountDir': folder,
  });
  const find = async (target: string) =>
    (await discovery.find(target)).map(({ host, port }) => `${host}:${port}`);

  await expect(find('k8s://default/pay')).rejects.toThrow('mount a service account');
  copyFileSync(pem('authority'), join(folder, 'ca.crt'));
  writeFileSync(join(folder, 'token'), 'expired');
  await expect(find('k8s://default/pay')).rejects.toThrow('refuses the token');
  writeFileSync(join(folder, 'token'), 'of-node\n');
  await expect(find('k8s://default/pay')).rejects.toThrow('list endpointslices');

  const rbac = 'rbac.authorization.k8s.io';
  const metadata = { name: 'assent' };
  const rules = [
    { apiGroups: ['discovery.k8s.io'], resources: ['endpointslices'], verbs: ['list'] },
  ];
  await create(rbac, 'roles', { metadata, rules });
  await create(rbac, 'rolebindings', {
    metadata,
    roleRef: { kind: 'Role', name: 'assent' },
    subjects: [{ kind: 'User', name: 'assent' }],
  });
  await expect
    .poll(() => find('k8s://default/pay:9000'), LONG_WAIT)
    .toEqual(['192.0.2.1:9000', '192.0.2.3:9000']);
  expect(await find('k8s:///shop')).toEqual(['192.0.2.4:8080']);
  expect(await find('k8s:///other')).toEqual([]);
  await expect(find('k8s://kube-system/pay')).rejects.toThrow('in kube-system');
  copyFileSync(pem('client'), join(folder, 'ca.crt'));
  await expect(find('k8s:///shop')).rejects.toThrow('gave no answer');
}, 300_000);
