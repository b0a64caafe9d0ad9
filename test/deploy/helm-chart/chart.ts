// Renders the Helm chart, and finds things in what it makes.

import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseAllDocuments } from 'yaml';
import { tool } from '../tools.ts';

export const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
export const CHART = join(ROOT, 'deploy/helm/assent');
export const PLAIN = join(ROOT, 'deploy/kubernetes');
export const PACKAGE = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as {
  version: string;
};
/** The chart has copies of these. */
export const MONITORING_FILES = [
  join(ROOT, 'deploy/prometheus/assent.rules.yml'),
  ...readdirSync(join(ROOT, 'deploy/grafana'))
    .filter((name) => name.endsWith('.json'))
    .map((name) => join(ROOT, 'deploy/grafana', name)),
];

type Texts = Readonly<Record<string, string>>;

interface Container {
  command: string[];
  env: { name: string; value?: string }[];
  envFrom: object[] | null;
  lifecycle?: { preStop: { sleep: { seconds: number } } };
}

interface PodSpec {
  containers: [Container];
  volumes: {
    name: string;
    secret?: { secretName: string };
  }[];
}

interface Kinds {
  ConfigMap: { data: Texts };
  Pod: { spec: PodSpec };
  Job: { spec: { template: { spec: PodSpec } } };
  Service: object;
  StatefulSet: { spec: { template: { spec: PodSpec } } };
  Certificate: { spec: object };
  NetworkPolicy: { spec: { ingress: object[] } };
  PrometheusRule: { spec: object };
  ServiceMonitor: { spec: { selector: { matchLabels: Texts }; endpoints: object[] } };
}

interface Named {
  kind: string;
  metadata: { name: string; labels: Texts };
}

export class Manifests {
  readonly #objects: readonly Named[];

  constructor(values: object = {}) {
    this.#objects = parseAllDocuments(template(values)).map((one) => one.toJS() as Named);
  }

  namesOf(kind: string): string[] {
    return this.#objects.filter((one) => one.kind === kind).map((one) => one.metadata.name);
  }

  get<Kind extends keyof Kinds>(kind: Kind, name = 'assent'): Named & Kinds[Kind] {
    const found = this.#objects.find((one) => one.kind === kind && one.metadata.name === name);
    if (found === undefined) throw new Error(`the chart has made no ${kind} ${name}`);
    return found as Named & Kinds[Kind];
  }
}

/** The message of a failure has what the program has complained of. */
export function run(program: string, args: readonly string[], input = ''): string {
  return execFileSync(tool(program), args, { input, encoding: 'utf8', stdio: 'pipe' });
}

function template(values: object, ...flags: string[]): string {
  const args = ['template', 'assent', CHART, '--namespace=assent', '--kube-version=1.30.0'];
  return run('helm', [...args, '--values=-', ...flags], JSON.stringify(values));
}

export function plainManifests(): string {
  // Versions of Helm differ in their empty lines.
  const text = template({}, '--skip-tests').replace(/\n+/g, '\n');
  return `# \`npm run manifests\` makes this file from deploy/helm/assent.\n${text}`;
}
