// A Kubernetes cluster in a box: the control plane in the box itself, and a kubelet on each machine.
// It enforces neither NetworkPolicies nor resource limits.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, vi } from 'vitest';
import { ROOT } from '../../../support/pattern-pages.ts';
import { Box } from '../box/box.ts';
import type { Machine } from '../box/machine.ts';
import { type Outcome, quote, SHARED, TOOLS } from '../box/shell.ts';
import { BASE_IMAGE, type Build, buildImage, CHECKOUT, dockerMachine } from '../docker/docker.ts';
import { installClient } from '../traffic/traffic.ts';

export const HAS_DEFAULT_TIMES = Boolean(process.env['ASSENT_LAB_DEFAULT_TIMES']);
/** Every restart of a pod takes as long as this. */
export const DNS_TTL_SECONDS = HAS_DEFAULT_TIMES ? 30 : 2;

const LONG_WAIT = { timeout: 300_000, interval: 1_000 };
const PRELUDE = `export PATH=$PATH:${TOOLS}/kubernetes/bin KUBECONFIG=${SHARED}/kubeconfig; cd ${SHARED}`;

function script(name: string, argument: string | number): string {
  const text = readFileSync(join(import.meta.dirname, name), 'utf8');
  return `${PRELUDE}; bash -c ${quote(text)} ${name} ${argument}`;
}

export class Kubernetes {
  readonly box: Box;
  readonly workers: Machine[] = [];
  #docker: Machine | undefined;

  private constructor(box: Box) {
    this.box = box;
  }

  /** All its machines have the image `assent:checkout`. */
  static async start(workers: number): Promise<Kubernetes> {
    const kubernetes = new Kubernetes(await Box.open());
    try {
      await kubernetes.#start(workers);
    } catch (error) {
      await kubernetes.box.close();
      throw error;
    }
    return kubernetes;
  }

  /** With kubectl and helm, in a folder that has `deploy`. */
  run(commands: string, input = ''): Promise<string> {
    return this.box.run(`${PRELUDE}\n${commands}`, input);
  }

  attempt(commands: string, input = ''): Promise<Outcome> {
    return this.box.attempt(`${PRELUDE}\n${commands}`, input);
  }

  async addImage(tag: string, build: Build): Promise<void> {
    await buildImage(this.#docker!, tag, build);
    await this.#docker!.run(`docker save ${tag} localhost/pause > ${SHARED}/image.tar`);
    const load = `ctr --namespace k8s.io images import ${SHARED}/image.tar`;
    await Promise.all(this.workers.map((worker) => worker.run(load)));
    await this.run('rm image.tar');
  }

  async #start(workers: number): Promise<void> {
    const { box } = this;
    [this.#docker] = await Promise.all([
      dockerMachine(box),
      box.run(script('control-plane.sh', DNS_TTL_SECONDS)),
      box.upload(join(ROOT, 'deploy'), SHARED),
    ]);
    for (let count = 1; count <= workers; count += 1) {
      const worker = await box.machine(`worker-${count}`, 'bare');
      const number = worker.address.split('.').at(-1)!;
      await box.run(`ip route add 10.244.${number}.0/24 via ${worker.address}`);
      await worker.run(script('worker.sh', number));
      this.workers.push(worker);
    }
    const pause = `FROM ${BASE_IMAGE}\nUSER 65535\nENTRYPOINT ["sleep", "infinity"]`;
    await this.#docker.run('docker build --tag localhost/pause -', pause);
    await this.addImage('assent:checkout', CHECKOUT);
    await installClient(this.workers[0]!);
    const ready = "kubectl get nodes --no-headers | awk '{ print $2 }'";
    const all = this.workers.map(() => 'Ready').join('\n');
    await vi.waitFor(async () => expect(await this.run(ready)).toBe(all), LONG_WAIT);
  }
}
