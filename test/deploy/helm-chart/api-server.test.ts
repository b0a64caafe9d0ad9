// The manifests before a real kube-apiserver. There are no controllers and no kubelet, so no pod runs.

import { type ChildProcess, spawn } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Agent, request } from 'undici';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { freePorts } from '../../support/free-ports.ts';
import { tool } from '../tools.ts';
import { CHART, Manifests, PLAIN, run } from './chart.ts';

const folder = mkdtempSync(join(tmpdir(), 'assent-api-server-'));
const servers: { child: ChildProcess; ended: Promise<unknown> }[] = [];
const TO_SERVER = [`--kubeconfig=${folder}/kubeconfig`, '--namespace=assent'];
const STRICTLY = ['--validate=strict', '--warnings-as-errors'];

/** Everything that needs neither custom resources nor a kubelet is turned on. */
const VALUES = {
  hooks: { enabled: false },
  membership: { denyScale: true },
  image: { digest: `sha256:${'0'.repeat(64)}`, pullSecrets: [{ name: 'registry' }] },
  adminToken: { secretName: 'admin' },
  tls: { api: { secretName: 'api' }, peers: { secretName: 'peers' } },
  storage: { className: 'fast', accessMode: 'ReadWriteOncePod' },
  spread: { machines: 'preferred', zones: 'required' },
  nodeSelector: { disk: 'fast' },
  tolerations: [{ key: 'storage', operator: 'Exists' }],
  podLabels: { team: 'payments' },
  service: { annotations: { team: 'payments' } },
  extraEnv: [{ name: 'TZ', value: 'UTC' }],
  extraVolumes: [{ name: 'backups', emptyDir: {} }],
  extraVolumeMounts: [{ name: 'backups', mountPath: '/backups' }],
  monitoring: { dashboards: { enabled: true } },
};

function start(program: string, flags: Readonly<Record<string, string>>): void {
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const child = spawn(tool(program), args, { cwd: folder, stdio: 'ignore' });
  servers.push({ child, ended: once(child, 'exit') });
}

function kubectl(args: readonly string[], input?: string): string {
  return run('kubectl', [...TO_SERVER, `--cache-dir=${folder}/cache`, ...args], input);
}

function create(...objects: object[]): string {
  return kubectl(
    ['create', ...STRICTLY, '-f-'],
    objects.map((one) => JSON.stringify(one)).join('\n'),
  );
}

function upgrade(values: object): string {
  const args = ['upgrade', '--install', 'shop', CHART, '--values=-', ...TO_SERVER];
  return run('helm', args, JSON.stringify({ ...VALUES, ...values }));
}

/** As the controller of a StatefulSet makes it. */
function podOf(manifests: Manifests, name: string, changes: object = {}): object {
  const { spec } = manifests.get('StatefulSet').spec.template;
  const volumes = [...spec.volumes, { name: 'data', persistentVolumeClaim: { claimName: name } }];
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name },
    spec: { ...spec, volumes, ...changes },
  };
}

beforeAll(async () => {
  const [etcdPort, etcdPeerPort, port] = await freePorts(3);
  const etcd = `http://127.0.0.1:${etcdPort}`;
  const server = `https://127.0.0.1:${port}`;
  const token = randomUUID();
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const kubeconfig = {
    clusters: [{ name: 'test', cluster: { server, 'insecure-skip-tls-verify': true } }],
    users: [{ name: 'test', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    'current-context': 'test',
  };
  writeFileSync(join(folder, 'key'), privateKey.export({ type: 'sec1', format: 'pem' }));
  writeFileSync(join(folder, 'tokens'), `${token},admin,1,system:masters\n`);
  writeFileSync(join(folder, 'kubeconfig'), JSON.stringify(kubeconfig), { mode: 0o600 });
  start('etcd', {
    'listen-client-urls': etcd,
    'advertise-client-urls': etcd,
    'listen-peer-urls': `http://127.0.0.1:${etcdPeerPort}`,
  });
  start('kube-apiserver', {
    'etcd-servers': etcd,
    'bind-address': '127.0.0.1',
    'advertise-address': '127.0.0.1',
    'endpoint-reconciler-type': 'none',
    'secure-port': String(port),
    'cert-dir': '.',
    'token-auth-file': 'tokens',
    'service-account-issuer': server,
    'service-account-key-file': 'key',
    'service-account-signing-key-file': 'key',
    'service-cluster-ip-range': '10.96.0.0/24',
    // A controller would make the account that it asks for.
    'disable-admission-plugins': 'ServiceAccount',
  });
  const dispatcher = new Agent({ connect: { rejectUnauthorized: false } });
  const options = { dispatcher, headers: { authorization: `Bearer ${token}` } };
  const readiness = async () => (await request(`${server}/readyz`, options)).body.text();
  await vi.waitFor(async () => expect(await readiness()).toBe('ok'), {
    timeout: 150_000,
    interval: 250,
  });
  await dispatcher.close();
  kubectl(['apply', '--server-side', '-f', join(PLAIN, 'namespace.yaml')]);
});

afterAll(async () => {
  for (const { child } of servers) child.kill('SIGKILL');
  await Promise.all(servers.map(({ ended }) => ended));
  rmSync(folder, { recursive: true });
});

it('the plain manifests pass strict validation, and their pods the Pod Security level restricted', () => {
  expect(kubectl(['apply', '--server-side', ...STRICTLY, '-k', PLAIN])).toContain(
    'statefulset.apps/assent',
  );
  const manifests = new Manifests();
  create(podOf(manifests, 'assent-0'), manifests.get('Pod', 'assent-test'));
  expect(() => create(podOf(manifests, 'root', { securityContext: {} }))).toThrow(
    /violates PodSecurity/,
  );
});

it('without hooks, Helm installs five pods, and goes down to three only with unsafeScaleDown', () => {
  expect(upgrade({ replicas: 5 })).toContain('https://shop-assent.assent.svc:36789/api/dtmsvr');
  create(podOf(new Manifests(VALUES), 'shop-assent-4'));
  expect(() => upgrade({ replicas: 3 })).toThrow(/shop-assent-4 may still be a member/);
  upgrade({ replicas: 3, unsafeScaleDown: true });
  expect(kubectl(['get', 'statefulset', 'shop-assent', '-o=jsonpath={.spec.replicas}'])).toBe('3');
});
