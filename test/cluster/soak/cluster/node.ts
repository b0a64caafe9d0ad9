// One node: its settings, its process, and what is measured of it.

import {
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import type { EndpointName, InputOf, ResponseOf } from '../../../../src/contract/index.ts';
import { Supervised } from '../../../support/node-process.ts';
import { residentMiB } from '../../../support/processes.ts';
import { v1At } from '../../../support/v1.ts';
import type { Waiter } from '../../chaos/rig/timeouts.ts';
import type { NodeSample } from '../trends/samples.ts';
import { LAUNCHER, PORTS, type Site } from './site.ts';

export const LEAKS = ['memory', 'descriptors'] as const;
export type Leak = (typeof LEAKS)[number];

const MIB = 1024 * 1024;
export const SEGMENT_BYTES = MIB;
const VACUUM_MS = 240_000;
const DIVERGENCE_MESSAGES = ['differs from that of the majority', 'the states of the nodes differ'];

export class SoakNode {
  readonly id: number;
  readonly name: string;
  readonly host: string;
  readonly url: string;
  readonly directory: string;
  readonly configFile: string;
  readonly #site: Site;
  readonly #leak: Leak | undefined;
  #process: Supervised | undefined;

  constructor(site: Site, id: number, host: string, leak?: Leak) {
    this.#site = site;
    this.#leak = leak;
    this.id = id;
    this.name = `node ${id}`;
    this.host = host;
    this.url = `https://${host}:${PORTS.http}`;
    this.directory = join(site.directory, `node-${id}`);
    this.configFile = join(this.directory, 'node.yaml');
    mkdirSync(this.directory);
  }

  /** `sections` are added to what every node has. */
  configure(sections: object): void {
    const { id, host, directory } = this;
    const settings = {
      node: { id, dataDir: join(directory, 'data') },
      listen: {
        host,
        httpPort: PORTS.http,
        grpcPort: PORTS.grpc,
        peerHost: host,
        peerPort: PORTS.peer,
      },
      security: { profile: 'strict', adminToken: this.#adminToken },
      // The log is short, so that it is compacted often, and a node that was away may need a snapshot.
      log: { segmentBytes: SEGMENT_BYTES, ballastBytes: MIB },
      raft: { trailingEntries: 200, windowBytesMax: MIB },
      api: { transactionBytesMax: '256KiB' },
      ...sections,
    };
    writeFileSync(this.configFile, JSON.stringify(settings, undefined, 2));
  }

  start(main = this.#site.programs.current): void {
    const environment = [
      `NODE_OPTIONS=--require "${this.#site.programs.preload}"`,
      `SOAK_HEAP_FILE=${this.#heapFile}`,
      `SOAK_LEAK=${this.#leak ?? ''}`,
      // Not in the file, which the previous release reads too.
      ...(main === this.#site.programs.current ? [`ASSENT_RETENTION__VACUUM_MS=${VACUUM_MS}`] : []),
    ];
    this.#process = new Supervised({ directory: this.directory, main }, [
      ...LAUNCHER,
      'env',
      ...environment,
    ]);
  }

  get pid(): number | undefined {
    return this.#process?.node.child?.pid;
  }

  /** How its process has ended although nobody ended it. */
  get unexpectedExit(): number | string | undefined {
    return this.#process?.exits[0];
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT' | 'SIGUSR2' | 'SIGURG'): void {
    this.#process?.node.child?.kill(signal);
  }

  async kill(): Promise<void> {
    const running = this.#process;
    this.#process = undefined;
    await running?.end('SIGKILL');
  }

  async stop(waiter: Waiter): Promise<void> {
    const running = this.#process!;
    this.#process = undefined;
    running.node.child?.kill('SIGTERM');
    try {
      await waiter.until(`${this.name} has stopped`, async () => running.exits.length > 0);
    } finally {
      await running.end('SIGKILL');
    }
    const [exit] = running.exits;
    if (exit !== 0) throw new Error(`${this.name} ended with ${exit!} after SIGTERM`);
  }

  v1<N extends EndpointName>(
    name: N,
    input?: InputOf<N>,
    token = this.#adminToken,
  ): Promise<ResponseOf<N>> {
    return v1At(this.url)(name, input, { authorization: `Bearer ${token}` }).catch(
      (error: unknown) => {
        // The message is often that of the response, or only "fetch failed".
        const { message, cause } = error as Error;
        const detail = cause instanceof Error ? `: ${cause.message}` : '';
        throw Object.assign(error as Error, {
          message: `${name} at ${this.name}: ${message}${detail}`,
        });
      },
    );
  }

  /** From the log, because a restart resets the metric. */
  hasSeenDivergence(): boolean {
    const log = readFileSync(join(this.directory, 'node.log'));
    return DIVERGENCE_MESSAGES.some((message) => log.includes(message));
  }

  /** `withHeap` costs a full garbage collection. */
  async measure(waiter: Waiter, withHeap: boolean): Promise<NodeSample> {
    const heapMiB = withHeap ? await this.#heapMiB(waiter) : null;
    const { role } = await waiter.until(`${this.name} responds`, () => this.v1('GET /v1/node'));
    const sizes = await waiter.until(`the files of ${this.name} are listed`, async () =>
      fileSizesIn(join(this.directory, 'data')),
    );
    return {
      id: this.id,
      isLeader: role === 'leader',
      heapMiB,
      residentMiB: residentMiB(this.pid!),
      descriptors: readdirSync(`/proc/${this.pid!}/fd`).length,
      files: sizes.length,
      filesMiB: sizes.reduce((sum, bytes) => sum + bytes, 0) / MIB,
    };
  }

  /** The node stalls for seconds. */
  async saveHeapSnapshot(waiter: Waiter, file: string): Promise<void> {
    this.signal('SIGURG');
    await waiter.until(`${this.name} has written a heap snapshot`, async () => {
      renameSync(`${this.#heapFile}.snapshot`, file);
      return true;
    });
  }

  async #heapMiB(waiter: Waiter): Promise<number> {
    rmSync(this.#heapFile, { force: true });
    this.signal('SIGUSR2');
    const heapBytes = await waiter.until(`${this.name} reports its heap`, async () =>
      Number(readFileSync(this.#heapFile, 'utf8')),
    );
    return heapBytes / MIB;
  }

  get #adminToken(): string {
    return this.#site.read('admin-token').trim();
  }

  get #heapFile(): string {
    return join(this.directory, 'heap-bytes');
  }
}

/** It throws if a file is deleted meanwhile. */
function fileSizesIn(directory: string): readonly number[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map((name) => statSync(join(directory, name)))
    .filter((stat) => stat.isFile())
    .map(({ size }) => size);
}
