// A place where a node can run: an address, a disk and a supervisor. It outlives its nodes: when it is
// wiped and admitted again, the node on it has a new id.

import { mkdirSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { request } from 'undici';
import { freePorts } from '../../../support/free-ports.ts';
import { Supervised } from '../../../support/node-process.ts';
import { run } from '../kernel/commands.ts';
import type { Disk } from '../kernel/disk.ts';
import type { Host } from '../kernel/network.ts';
import type { Answer, NodeView } from '../lib/storage-cluster.ts';

export const FLOOR_BYTES = 16 * 1024 * 1024;

const ADMIN_TOKEN = 'the-admin-token-of-the-chaos-rig-0123456789';
const AUTHORIZATION = `Bearer ${ADMIN_TOKEN}`;

/** Timeouts are the default ones. The log is short, so that a node that was away may need a snapshot. */
const SETTINGS = {
  log: { segmentBytes: '1MiB', ballastBytes: '1MiB', freeSpaceFloorBytes: FLOOR_BYTES },
  raft: { trailingEntries: 50 },
  api: { transactionBytesMax: '256KiB' },
  security: { insecurePeers: true, trustedNetworks: '10.77.0.0/16', adminToken: ADMIN_TOKEN },
};

const SECRET = 'the-secret-of-the-chaos-rig-0123456789';

interface Parts {
  readonly name: string;
  readonly directory: string;
  readonly host: Host;
  readonly disk: Disk | undefined;
}

export class Machine {
  readonly name: string;
  readonly directory: string;
  readonly host: Host;
  readonly disk: Disk | undefined;
  readonly data: string;
  readonly url: string;
  readonly grpcAddress: string;
  readonly peerPort: number;
  readonly peerAddress: string;
  /** The id of the node that is here, or was here last. */
  id = 0;
  readonly #httpPort: number;
  readonly #grpcPort: number;
  readonly #exits: (number | string)[] = [];
  #process: Supervised | undefined;

  private constructor(parts: Parts, ports: readonly number[]) {
    this.name = parts.name;
    this.directory = parts.directory;
    this.host = parts.host;
    this.disk = parts.disk;
    this.data = join(this.disk?.path ?? this.directory, 'data');
    this.#httpPort = ports[0]!;
    this.#grpcPort = ports[1]!;
    this.peerPort = ports[2]!;
    this.url = `http://${this.host.address}:${this.#httpPort}`;
    this.grpcAddress = `${this.host.address}:${this.#grpcPort}`;
    this.peerAddress = `${this.host.address}:${this.peerPort}`;
  }

  static async create(parts: Parts): Promise<Machine> {
    return new Machine(parts, await freePorts(3));
  }

  /** It can then be formatted as one of these first members. */
  configureAmong(peers: string): void {
    this.#configure({ id: this.id }, { peers });
  }

  /** At its next start it waits to be admitted. */
  async wipe(): Promise<void> {
    await rm(this.data, { recursive: true, force: true });
    mkdirSync(this.data);
    this.#configure({}, { join: true });
  }

  start(): void {
    this.#process = new Supervised({ directory: this.directory }, this.host.launcher);
  }

  /** Undefined while no node runs here. */
  get pid(): number | undefined {
    return this.#process?.node.child?.pid;
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT' | 'SIGTERM'): void {
    this.#process?.node.child?.kill(signal);
  }

  async kill(): Promise<void> {
    const wasRunning = this.pid !== undefined;
    await this.#process?.end('SIGKILL');
    const exits = this.#process?.exits.splice(0) ?? [];
    if (wasRunning && exits.at(-1) === 'SIGKILL') exits.pop();
    this.#exits.push(...exits);
  }

  /** How its processes have ended since the last call, other than by `kill`. */
  takeExits(): readonly (number | string)[] {
    return [...this.#exits.splice(0), ...(this.#process?.exits.splice(0) ?? [])];
  }

  async get(path: string): Promise<Answer> {
    const response = await request(this.url + path, {
      headers: { authorization: AUTHORIZATION },
      signal: AbortSignal.timeout(5000),
    });
    return { status: response.statusCode, text: await response.body.text() };
  }

  async view(): Promise<NodeView> {
    return JSON.parse((await this.get('/v1/node')).text) as NodeView;
  }

  /** Routes for operators answer only on loopback, so the request is made on the host itself. */
  async operate(method: string, path: string, body?: object): Promise<Answer> {
    const printed = await run(
      ...this.host.launcher,
      ...['curl', '-sS', '--noproxy', '*', '--max-time', '90', '-w', '%{http_code}', '-X', method],
      ...['-H', `authorization: ${AUTHORIZATION}`],
      ...(body ? ['-H', 'content-type: application/json', '-d', JSON.stringify(body)] : []),
      `http://127.0.0.1:${this.#httpPort}${path}`,
    );
    return { status: Number(printed.slice(-3)), text: printed.slice(0, -3) };
  }

  #configure(node: object, cluster: object): void {
    const { address } = this.host;
    const listen = {
      host: address === '127.0.0.1' ? address : '0.0.0.0',
      httpPort: this.#httpPort,
      grpcPort: this.#grpcPort,
      peerHost: address,
      peerPort: this.peerPort,
    };
    const settings = {
      ...SETTINGS,
      node: { ...node, dataDir: this.data },
      cluster: { ...cluster, secret: SECRET },
      listen,
    };
    writeFileSync(join(this.directory, 'node.yaml'), JSON.stringify(settings, undefined, 2));
  }
}
