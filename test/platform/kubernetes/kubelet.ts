// Plays the kubelet and the DNS of a cluster: runs the pods of the chart as processes, as their manifest says.
//
// A process has no file system and no network of its own. So the paths of its volumes are moved into a folder, and it listens
// on the address of its pod and not on all. Every new pod gets a new address.

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { buildSync } from 'esbuild';
import {
  type Manifests,
  PACKAGE,
  type PodSpec,
  type ProbeName,
  ROOT,
  type Texts,
} from './chart.ts';

export interface Pod {
  readonly name: string;
  readonly ip: string;
  readonly env: Texts;
  readonly child: ChildProcess;
  /** With its exit code and its signal. */
  readonly ended: Promise<unknown[]>;
  log: string;
}

export class Kubelet {
  /** The newest pod of each ordinal. */
  readonly pods: Pod[] = [];
  readonly #folder = mkdtempSync(join(tmpdir(), 'assent-kubelet-'));
  #manifests: Manifests;
  readonly #spec: PodSpec;
  readonly #secrets: Readonly<Record<string, Texts>>;
  #addresses = 1;

  constructor(manifests: Manifests, secrets: Readonly<Record<string, Texts>>) {
    this.#manifests = manifests;
    this.#spec = manifests.get('StatefulSet').spec.template.spec;
    this.#secrets = secrets;
    const entryPoints = [join(ROOT, 'test/platform/kubernetes/cluster-dns.ts')];
    buildSync({ entryPoints, format: 'cjs', outfile: join(this.#folder, 'dns.cjs') });
  }

  /** Pods that start from now on get the ConfigMap of these manifests. */
  configure(manifests: Manifests): void {
    this.#manifests = manifests;
  }

  start(ordinal: number): Pod {
    const name = `assent-${ordinal}`;
    this.#addresses += 1;
    const ip = `127.0.0.${this.#addresses}`;
    const env = this.#environment(name, ip);
    this.#mount(name);
    const command = this.#spec.containers[0].command.map((word) => this.#moved(name, word));
    const child = spawn(process.execPath, this.#argumentsOf(command), { env });
    const pod = { name, ip, env, child, ended: once(child, 'exit'), log: '' };
    child.stderr.on('data', (chunk: Buffer) => {
      pod.log += chunk.toString();
    });
    this.pods[ordinal] = pod;
    return pod;
  }

  /** Until this is called, DNS has no address for the pod, or that of the pod before it. */
  publish({ name, ip }: Pod): void {
    const { serviceName } = this.#manifests.get('StatefulSet').spec;
    if (this.#manifests.get('Service', serviceName).spec.publishNotReadyAddresses !== true) {
      throw new Error(`${name} is not ready, so it gets no name`);
    }
    const draft = join(this.#folder, 'address');
    writeFileSync(draft, ip);
    renameSync(draft, join(this.#folder, `${name}.${serviceName}.assent.svc.cluster.local`));
  }

  async passes({ ip }: Pod, probe: ProbeName): Promise<boolean> {
    const [container] = this.#spec.containers;
    const { path, port } = container[probe].httpGet;
    const number = container.ports.find(({ name }) => name === port)?.containerPort;
    const answer = await fetch(`http://${ip}:${number}${path}`).catch(() => undefined);
    await answer?.text();
    return answer?.ok === true;
  }

  async exec({ name, env }: Pod, ...command: string[]): Promise<string> {
    const args = this.#argumentsOf(command.map((word) => this.#moved(name, word)));
    // All pods have the same working folder, which stands in for `kubectl cp`.
    return (await promisify(execFile)(process.execPath, args, { env, cwd: this.#folder })).stdout;
  }

  async delete(pod: Pod, sleep: (seconds: number) => Promise<void>): Promise<unknown[]> {
    const seconds = this.#spec.containers[0].lifecycle?.preStop.sleep.seconds ?? 0;
    await sleep(seconds);
    pod.child.kill('SIGTERM');
    const leftMs = 1_000 * (this.#spec.terminationGracePeriodSeconds - seconds);
    const timer = setTimeout(() => pod.child.kill('SIGKILL'), leftMs);
    return pod.ended.finally(() => clearTimeout(timer));
  }

  async kill({ child, ended }: Pod): Promise<void> {
    child.kill('SIGKILL');
    await ended;
  }

  loseVolume({ name }: Pod): void {
    rmSync(join(this.#folder, name), { recursive: true });
    this.#mount(name);
  }

  async close(): Promise<void> {
    await Promise.all(this.pods.map((pod) => this.kill(pod)));
    rmSync(this.#folder, { recursive: true });
  }

  #argumentsOf([program = '', ...rest]: readonly string[]): string[] {
    const script = program === 'node' ? [] : [join(ROOT, PACKAGE.bin[program]!)];
    return ['--require', join(this.#folder, 'dns.cjs'), ...script, ...rest];
  }

  #moved(pod: string, text: string): string {
    const paths = this.#spec.containers[0].volumeMounts.map(({ mountPath }) => `${mountPath}/`);
    return text.replace(new RegExp(paths.join('|'), 'g'), (path) => join(this.#folder, pod, path));
  }

  #environment(pod: string, ip: string): Texts {
    const env: Record<string, string> = {
      PLAYED_DNS: this.#folder,
      // A node cannot size its pool by itself when a module is loaded before it.
      UV_THREADPOOL_SIZE: '16',
      ASSENT_LISTEN__HOST: ip,
      ASSENT_LISTEN__PEER_HOST: ip,
    };
    for (const { name, value = '', valueFrom } of this.#spec.containers[0].env) {
      const secret = valueFrom?.secretKeyRef;
      if (secret !== undefined) env[name] = this.#secrets[secret.name]![secret.key]!;
      else if (valueFrom?.fieldRef?.fieldPath === 'metadata.name') env[name] = pod;
      else {
        const filled = value.replace(/\$\((\w+)\)/g, (all, other: string) => env[other] ?? all);
        env[name] = this.#moved(pod, filled).replace('127.0.0.1', ip);
      }
    }
    return env;
  }

  #mount(pod: string): void {
    for (const { name, mountPath } of this.#spec.containers[0].volumeMounts) {
      const path = join(this.#folder, pod, mountPath);
      const volume = this.#spec.volumes.find((one) => one.name === name);
      // What the pod does not declare itself comes from a claim, and is the only thing that lasts.
      if (volume === undefined) {
        mkdirSync(join(path, 'lost+found'), { recursive: true });
        continue;
      }
      rmSync(path, { recursive: true, force: true });
      mkdirSync(path, { recursive: true });
      const { configMap, secret } = volume;
      const files = {
        ...(configMap && this.#manifests.get('ConfigMap', configMap.name).data),
        ...(secret && this.#secrets[secret.secretName]),
      };
      for (const [file, text] of Object.entries(files)) {
        const content = secret === undefined ? this.#moved(pod, text) : text;
        writeFileSync(join(path, file), content, { mode: secret?.defaultMode ?? 0o644 });
      }
    }
  }
}
