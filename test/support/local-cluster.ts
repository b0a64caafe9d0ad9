// A cluster of real processes in a temporary folder, for load and for chaos: format, start, kill,
// pause, stop, wipe, add. Ports are free ones; nothing is shared with the cluster of cluster/up.sh.

import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from './free-ports.ts';
import { formatNodes, lastLinesOf, MAIN, spawnNode } from './node-process.ts';
import { CHOSEN_TIMEOUTS, notSetIn } from './node-settings.ts';
import { stopProcess } from './processes.ts';

export interface LocalNode {
  /** Below 0 for a new node, until `admitted` is told the id that the cluster has given it. */
  id: number;
  readonly url: string;
  /** host:port of its gRPC API. */
  readonly grpcAddress: string;
  /** host:port where the other nodes reach it. */
  readonly peerAddress: string;
  readonly directory: string;
  /** The program of its next start. */
  main: string;
  /** Settings for its next start, by their paths. They override its configuration file. */
  readonly settings: Record<string, string>;
  child: ChildProcess | undefined;
}

export interface LocalClusterOptions {
  readonly nodes: number;
  /** Added to every flush of the log. */
  readonly flushDelayMs?: number;
  /** More YAML for every node's configuration file. */
  readonly extraConfig?: string;
  /** The program that a node runs; default: that of this checkout's dist/. */
  readonly main?: string;
}

export interface NodeReport {
  readonly role: string;
  readonly term: number;
  readonly leaderId: number | null;
  readonly commitIndex: number;
  readonly appliedIndex: number;
}

async function stopNode(node: LocalNode): Promise<void> {
  const child = node.child;
  node.child = undefined;
  if (child !== undefined) await stopProcess(child);
}

/** Polls until `probe` yields a value; the condition is the synchronisation, not the pause. */
export async function until<T>(
  what: string,
  timeoutMs: number,
  probe: () => Promise<T | undefined>,
): Promise<T> {
  const giveUpAt = performance.now() + timeoutMs;
  for (;;) {
    const value = await probe().catch(() => undefined);
    if (value !== undefined) return value;
    if (performance.now() > giveUpAt) throw new Error(`${what}: not within ${timeoutMs} ms`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

export class LocalCluster {
  readonly directory = mkdtempSync(join(tmpdir(), 'assent-cluster-'));
  /** For `report`, under the strict profile. */
  headers: Readonly<Record<string, string>> = {};
  readonly #options: LocalClusterOptions;
  /** Forgotten ones too: they may still run when the cluster is destroyed. */
  readonly #everMade: LocalNode[] = [];
  #nodes: readonly LocalNode[] = [];
  /** For profiles, for example --cpu-prof. */
  readonly #nodeFlags: readonly string[] = (process.env['ASSENT_BENCH_NODE_FLAGS'] ?? '')
    .split(' ')
    .filter((flag) => flag !== '');

  private constructor(options: LocalClusterOptions) {
    this.#options = options;
  }

  static async create(options: LocalClusterOptions): Promise<LocalCluster> {
    const cluster = new LocalCluster(options);
    const ports = await freePorts(options.nodes * 3);
    const portsOf = (id: number) => ports.slice((id - 1) * 3, id * 3);
    const ids = Array.from({ length: options.nodes }, (_, i) => i + 1);
    const peers = ids.map(
      (id) => `    - { id: ${id}, host: 127.0.0.1, port: ${portsOf(id)[2] ?? 0} }`,
    );
    await formatNodes(ids.map((id) => cluster.#make(portsOf(id), { id, peers })));
    return cluster;
  }

  get nodes(): readonly LocalNode[] {
    return this.#nodes;
  }

  /** Makes a node with an empty directory. After `start(node.id)` it waits for a cluster to admit it. */
  async makeWaiting(): Promise<LocalNode> {
    const node = this.#make(await freePorts(3));
    node.settings['cluster.join'] = 'true';
    return node;
  }

  /** Kills a node and deletes its data. After `start(id)` it waits, on the same ports, to be admitted again. */
  async wipe(id: number): Promise<LocalNode> {
    const node = this.node(id);
    const exited = node.child === undefined ? undefined : once(node.child, 'exit');
    this.signal(id, 'SIGKILL');
    await exited;
    rmSync(join(node.directory, 'data'), { recursive: true, force: true, maxRetries: 5 });
    node.settings['cluster.join'] = 'true';
    return node;
  }

  /** From now on a node that waited goes by the id that the cluster has given it. */
  admitted(node: LocalNode, id: number): void {
    node.id = id;
  }

  /** Takes a node out of `nodes`. Call it before the removal: then it is no surprise when its process ends. */
  forget(id: number): LocalNode {
    const node = this.node(id);
    this.#nodes = this.#nodes.filter((other) => other !== node);
    return node;
  }

  node(id: number): LocalNode {
    const node = this.nodes.find((candidate) => candidate.id === id);
    if (node === undefined) throw new Error(`no node ${id}`);
    return node;
  }

  /** `flags` are for Node.js, and for this start only. */
  async start(id: number, flags: readonly string[] = []): Promise<void> {
    const node = this.node(id);
    const child = spawnNode(node, { nodeOptions: [...this.#nodeFlags, ...flags] });
    node.child = child;
    const ended = new Promise<never>((_resolve, reject) => {
      child.once('exit', (code, signal) => {
        // Whoever stops or kills a node lets go of it first: this one ended by itself.
        if (node.child !== child) return;
        node.child = undefined;
        const what = `node ${node.id} ended by itself, exit ${String(code ?? signal)}`;
        if (this.#nodes.includes(node)) console.error(`${what}:\n${lastLinesOf(node)}`);
        reject(new Error(what));
      });
    });
    // It may also end later, when nobody waits for it here.
    ended.catch(() => undefined);
    const answers = until(`node ${id} answers`, 60_000, async () => {
      if (node.child !== child) throw new Error('ended');
      return (await fetch(`${node.url}/livez`)).status === 200 ? true : undefined;
    });
    await Promise.race([answers, ended]);
  }

  async startAll(): Promise<void> {
    await Promise.all(this.nodes.map((node) => this.start(node.id)));
    await this.whole();
  }

  /** Resolves once every member is ready and has applied what the leader had committed at the call. */
  async whole(): Promise<void> {
    const leader = await this.leader();
    const { commitIndex } = await until('the leader reports', 30_000, () => this.report(leader.id));
    for (const node of this.nodes.filter(({ id }) => id > 0)) {
      await until(`node ${node.id} is ready`, 30_000, async () => {
        if ((await fetch(`${node.url}/readyz`)).status !== 200) return undefined;
        return (await this.report(node.id)).appliedIndex >= commitIndex ? true : undefined;
      });
    }
  }

  async report(id: number): Promise<NodeReport> {
    const response = await fetch(`${this.node(id).url}/v1/node`, {
      headers: this.headers,
      signal: AbortSignal.timeout(1000),
    });
    return (await response.json()) as NodeReport;
  }

  /** The node that leads, of the highest term if two claim to. */
  async leader(timeoutMs = 30_000): Promise<LocalNode> {
    return until('a leader', timeoutMs, async () => {
      const running = this.nodes.filter((node) => node.child !== undefined);
      const reports = await Promise.all(
        running.map((node) =>
          this.report(node.id).then(
            (r) => ({ node, ...r }),
            () => undefined,
          ),
        ),
      );
      const leaders = reports.filter((report) => report?.role === 'leader');
      leaders.sort((a, b) => (b?.term ?? 0) - (a?.term ?? 0));
      return leaders[0]?.node;
    });
  }

  signal(id: number, signal: 'SIGKILL' | 'SIGSTOP' | 'SIGCONT' | 'SIGHUP'): void {
    const node = this.node(id);
    node.child?.kill(signal);
    if (signal === 'SIGKILL') node.child = undefined;
  }

  /** Graceful: SIGTERM, and the time it took. */
  async stop(id: number): Promise<void> {
    await stopNode(this.node(id));
  }

  async destroy(): Promise<void> {
    // A leader would spend a second on handing over to nodes that stop too. Only a profile needs an orderly end.
    const signal = this.#nodeFlags.length > 0 ? 'SIGCONT' : 'SIGKILL';
    for (const node of this.#everMade) node.child?.kill(signal);
    await Promise.all(this.#everMade.map(stopNode));
    rmSync(this.directory, { recursive: true, force: true });
  }

  #make(
    [httpPort = 0, grpcPort = 0, peerPort = 0]: readonly number[],
    founder?: { readonly id: number; readonly peers: readonly string[] },
  ): LocalNode {
    const { flushDelayMs, extraConfig = '', main = MAIN } = this.#options;
    const number = this.#everMade.length + 1;
    const directory = join(this.directory, `node-${number}`);
    mkdirSync(directory);
    const config = [
      `HttpPort: ${httpPort}`,
      `GrpcPort: ${grpcPort}`,
      `node: { ${founder ? `id: ${founder.id}, ` : ''}dataDir: "${directory}/data" }`,
      `listen: { host: 127.0.0.1, peerPort: ${peerPort} }`,
      ...(founder ? ['cluster:', '  peers:', ...founder.peers] : []),
      ...(flushDelayMs ? [`log: { injectedFlushDelayMs: ${flushDelayMs} }`] : []),
      extraConfig,
    ];
    writeFileSync(join(directory, 'node.yaml'), config.join('\n'));
    const node = {
      id: founder?.id ?? -number,
      url: `http://127.0.0.1:${httpPort}`,
      grpcAddress: `127.0.0.1:${grpcPort}`,
      peerAddress: `127.0.0.1:${peerPort}`,
      directory,
      main,
      settings: notSetIn(extraConfig, CHOSEN_TIMEOUTS),
      child: undefined,
    };
    this.#everMade.push(node);
    this.#nodes = [...this.#nodes, node];
    return node;
  }
}
