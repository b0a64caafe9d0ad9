// The release `assent` of the chart, in a namespace of its own that enforces the level `restricted`.

import { expect, onTestFailed, onTestFinished } from 'vitest';
import { type Outcome, quote } from '../box/shell.ts';
import { grantAccess, withoutFailure } from '../traffic/traffic.ts';
import { DNS_TTL_SECONDS, HAS_DEFAULT_TIMES, type Kubernetes } from './kubernetes.ts';

export const CHART = 'deploy/helm/assent';
export const UPGRADE = `helm upgrade assent ${CHART} --values mine.yaml`;

/** The volumes are in memory. */
const SMALL_LOG = { segmentBytes: '8MiB', ballastBytes: 0 };
const VALUES = HAS_DEFAULT_TIMES
  ? { image: { tag: 'checkout' }, settings: { log: SMALL_LOG } }
  : {
      image: { tag: 'checkout' },
      preStopSeconds: DNS_TTL_SECONDS + 2,
      settings: {
        log: SMALL_LOG,
        shutdown: { drainDelayMs: 2_000 },
      },
    };

export interface Members {
  readonly clusterId: string;
  readonly leaderId?: number;
  readonly tolerance: number;
  readonly members: readonly { id: number; address: string; role: string; state: string }[];
}

export class Release {
  readonly namespace: string;
  readonly #kubernetes: Kubernetes;

  private constructor(kubernetes: Kubernetes, namespace: string) {
    this.#kubernetes = kubernetes;
    this.namespace = namespace;
  }

  /** Only the namespace and `mine.yaml`. Its pods are killed when the test ends. */
  static async prepare(kubernetes: Kubernetes, namespace: string): Promise<Release> {
    const release = new Release(kubernetes, namespace);
    let postMortem = '';
    onTestFailed(() => void process.stderr.write(postMortem));
    onTestFinished(async ({ task }) => {
      if (task.result?.state === 'fail') postMortem = await release.#describe();
      await release.run(`
        kubectl uncordon --selector kubernetes.io/os
        kubectl delete statefulsets,jobs --all
        kubectl delete pods --all --force`);
    });
    await kubernetes.run(`
      kubectl create namespace ${namespace}
      kubectl label namespace ${namespace} pod-security.kubernetes.io/enforce=restricted
      kubectl config set-context --current --namespace ${namespace}
      echo ${quote(JSON.stringify(VALUES))} > mine.yaml`);
    return release;
  }

  static async install(kubernetes: Kubernetes, namespace: string, flags = ''): Promise<Release> {
    const release = await Release.prepare(kubernetes, namespace);
    await release.run(`helm install assent ${CHART} --values mine.yaml --wait ${flags}`);
    return release;
  }

  run(commands: string, input = ''): Promise<string> {
    return this.#kubernetes.run(commands, input);
  }

  /** The output of commands that must fail. */
  async refusalOf(commands: string): Promise<string> {
    const { code, stdout, stderr }: Outcome = await this.#kubernetes.attempt(commands);
    expect(code, stdout).not.toBe(0);
    return stdout + stderr;
  }

  async members(pod = 'assent-0'): Promise<Members> {
    return JSON.parse(
      await this.run(`kubectl exec ${pod} -- assent member list --json`),
    ) as Members;
  }

  /** Waits until the first `count` pods are ready, and exactly they are healthy voters. */
  async settled(count: number): Promise<void> {
    const pods = Array.from({ length: count }, (_, ordinal) => `assent-${ordinal}`);
    await expect.poll(() => this.readyPods()).toEqual(pods);
    const members = async () =>
      (await this.members()).members
        .map(({ address, role, state }) => `${address.split('.')[0]} ${role} ${state}`)
        .sort();
    await expect.poll(members).toEqual(pods.map((pod) => `${pod} voter well`));
  }

  async readyPods(): Promise<string[]> {
    const table = await this.run('kubectl get pods --no-headers');
    return table.match(/^assent-\d(?= +1\/1 +Running)/gm) ?? [];
  }

  /** It differs once one of the pods was recreated, or has restarted its container. */
  incarnationOf(pods: string): Promise<string> {
    const fields = '{..metadata.uid} {..restartCount}';
    return this.run(`kubectl get pods ${pods} --output 'jsonpath=${fields}'`);
  }

  machineOf(pod: string): Promise<string> {
    return this.run(`kubectl get pod ${pod} --output 'jsonpath={.spec.nodeName}'`);
  }

  /** Resolves when the new pod runs its node. */
  async loseVolume(...pods: string[]): Promise<void> {
    const claims = pods.map((pod) => `data-${pod}`).join(' ');
    await this.run(
      `kubectl delete pvc ${claims} --wait=false; kubectl delete pod ${pods.join(' ')}`,
    );
    for (const pod of pods) {
      await expect.poll(() => this.run(`kubectl logs ${pod}`)).toContain('has no data');
    }
  }

  /** Through the Service, no request may fail during `work`. */
  async underLoad(work: () => Promise<unknown>, killsNode = false): Promise<void> {
    const host = await this.run("kubectl get service assent --output 'jsonpath={.spec.clusterIP}'");
    const client = this.#kubernetes.workers[0]!;
    // kube-proxy needs a moment to learn of the first ready pods.
    await expect.poll(() => client.run(`curl -fsS -m 2 ${host}:36789/readyz`)).toBe('ok');
    const access = await grantAccess(host, (words) =>
      this.run(`kubectl exec assent-0 -- assent ${words}`),
    );
    await withoutFailure(client, access, work, killsNode);
  }

  async #describe(): Promise<string> {
    const { stdout, stderr } = await this.#kubernetes.attempt(`
      kubectl get pods,pdb,pvc --output wide
      kubectl events --types Warning | tail -20
      kubectl logs --selector app.kubernetes.io/name=assent --prefix --tail 40 --ignore-errors`);
    return stdout + stderr;
  }
}
