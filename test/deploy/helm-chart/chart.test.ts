// What the chart makes and refuses, without a cluster.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { CHART, Manifests, PACKAGE, PLAIN, plainManifests, ROOT, run } from './chart.ts';

const read = (...path: string[]) => readFileSync(join(...path), 'utf8');

it('the chart passes lint, and `npm run manifests` would change nothing', () => {
  run('helm', ['lint', '--strict', '--kube-version=1.30.0', CHART]);
  expect(parse(read(CHART, 'Chart.yaml'))).toMatchObject({
    version: PACKAGE.version,
    appVersion: PACKAGE.version,
  });
  expect(read(PLAIN, 'assent.yaml')).toBe(plainManifests());
});

it.each([
  [{ replicas: 1 }, /replicas.*minimum/],
  [{ replicas: 4 }, /use an odd number/],
  [{ replicaCount: 5 }, /replicaCount/],
  [{ terminationGracePeriodSeconds: 30 }, /more than the 57000 ms/],
  [{ maintenance: true }, /needs bootstrap: false/],
  [{ membership: { manage: 'yes' } }, /manage/],
  [{ membership: { manage: true }, hooks: { enabled: false } }, /needs hooks.enabled/],
  [{ networkPolicy: { enabled: false } }, /nothing protects the peer port/],
  [{ settings: { cluster: { expect: 2 } } }, /use replicas, bootstrap and ports/],
  [{ settings: { security: { adminToken: 'x' } } }, /use adminToken.secretName/],
  [{ settings: { archive: { destination: 's3://a/b' } } }, /assent config set/],
  [{ settings: { security: { profile: 'strict' } } }, /needs tls.api and tls.peers/],
])('the values %j are refused', (values, message) => {
  expect(() => new Manifests(values)).toThrow(message);
});

it('bootstraps no cluster if bootstrap is false', () => {
  const bootstraps = (values: object) =>
    JSON.stringify(new Manifests(values).get('ConfigMap')).includes('expect: 3');
  expect([{}, { bootstrap: true }, { bootstrap: false }].map(bootstraps)).toEqual([
    true,
    true,
    false,
  ]);
});

it('new settings restart the pods, but more pods and the end of the bootstrap do not', () => {
  const podOf = (manifests: Manifests) => manifests.get('StatefulSet').spec.template;
  const usual = podOf(new Manifests());
  const grown = new Manifests({ replicas: 5, bootstrap: false });
  expect(podOf(grown)).toEqual(usual);
  expect(parse(grown.get('ConfigMap').data['node.yaml']!)).toHaveProperty('cluster', {
    join: true,
  });
  expect(podOf(new Manifests({ settings: { api: { console: false } } }))).not.toEqual(usual);
});

it('without hooks there is no Role, and the pods wait for nothing that a Job makes', () => {
  const made = new Manifests({ hooks: { enabled: false } });
  expect([...made.namesOf('Job'), ...made.namesOf('Role')]).toEqual([]);
  expect(JSON.stringify(made.get('StatefulSet'))).not.toContain('-generated');
});

it('the Job that is no hook gets a new name with a new image, because it cannot be changed', () => {
  const nameOf = (values: object) => new Manifests(values).namesOf('Job')[0];
  expect(nameOf({})).toMatch(/^assent-record-/);
  expect(nameOf({ replicas: 5 })).toBe(nameOf({}));
  expect(nameOf({ image: { tag: 'next' } })).not.toBe(nameOf({}));
});

it('variables of extraEnv are neither set twice nor contradicted by a generated token', () => {
  const extraEnv = ['ASSENT_ENDPOINTS', 'ASSENT_SECURITY__ADMIN_TOKEN'].map((name) => ({
    name,
    value: 'x',
  }));
  const made = new Manifests({ extraEnv });
  const names = made
    .get('StatefulSet')
    .spec.template.spec.containers[0].env.map(({ name }) => name);
  expect(names).toEqual([...new Set(names)]);
  const { command } = made.get('Job', 'assent-prepare').spec.template.spec.containers[0];
  expect(JSON.parse(command.at(-1)!)).toMatchObject({ generatesToken: false });
});

it('a deleted pod serves for as long as CoreDNS may keep the old address of the pod before it', () => {
  const [{ lifecycle }] = new Manifests().get('StatefulSet').spec.template.spec.containers;
  expect(lifecycle?.preStop.sleep.seconds).toBeGreaterThanOrEqual(30);
});

it('in maintenance the pods run no node, and have no probe that would kill them', () => {
  const made = new Manifests({ maintenance: true, bootstrap: false });
  const [container] = made.get('StatefulSet').spec.template.spec.containers;
  expect(container.command).toEqual(['sleep', 'infinity']);
  expect(Object.keys(container).join()).not.toMatch(/Probe|lifecycle/);
});

it('an empty list of clients opens the APIs to nobody but the nodes', () => {
  const { ingress } = new Manifests({ networkPolicy: { clients: [] } }).get('NetworkPolicy').spec;
  const nodes = { podSelector: { matchLabels: { 'app.kubernetes.io/component': 'node' } } };
  expect(ingress).toMatchObject([
    { ports: [{ port: 36791 }, { port: 36789 }], from: [nodes] },
    { ports: [{ port: 36792 }] },
  ]);
});

it('the pods mount the Secrets that cert-manager is asked for', () => {
  const issued = { issuerRef: { name: 'internal' } };
  const made = new Manifests({ tls: { api: issued, peers: issued } });
  const { volumes } = made.get('StatefulSet').spec.template.spec;
  for (const [use, host] of Object.entries({ api: 'assent.assent.svc', peers: 'assent-peer' })) {
    expect(made.get('Certificate', `assent-${use}`).spec).toMatchObject({
      secretName: volumes.find(({ name }) => name === `tls-${use}`)?.secret?.secretName,
      dnsNames: expect.arrayContaining([host]) as unknown,
    });
  }
});

it('the rules and dashboards are those of deploy/, and the nodes get the label that they need', () => {
  const on = { enabled: true, labels: { release: 'prometheus' } };
  const made = new Manifests({ monitoring: { serviceMonitor: on, rules: on, dashboards: on } });
  expect(made.get('PrometheusRule').spec).toEqual(
    parse(read(ROOT, 'deploy/prometheus/assent.rules.yml')),
  );
  const grafana = join(ROOT, 'deploy/grafana');
  const names = readdirSync(grafana).filter((name) => name.endsWith('.json'));
  expect(made.get('ConfigMap', 'assent-dashboards').data).toEqual(
    Object.fromEntries(names.map((name) => [name, read(grafana, name)])),
  );
  const { selector, endpoints } = made.get('ServiceMonitor').spec;
  expect(selector.matchLabels).toEqual(made.get('Service', 'assent-peers').metadata.labels);
  expect(endpoints).toHaveProperty('0.relabelings.0', {
    targetLabel: 'assent_cluster',
    replacement: 'assent/assent',
  });
});
