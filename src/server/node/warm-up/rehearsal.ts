// Runs made-up transactions through throwaway nodes in this process, so that V8 compiles the code
// that only a leader runs.
//
// Invariant: they share nothing with the real node but code. They have default settings, their own
// metrics and features, no log output, no disk and no peers, and call only the rehearsal's services.

import { randomBytes, randomUUID } from 'node:crypto';
import type { TransactionType } from '../../../engine/transaction/index.ts';
import { loadConfig } from '../../config/index.ts';
import { MIB, type SettingValue } from '../../config/values.ts';
import { NodeLog } from '../../logging/logger.ts';
import { VERSION } from '../command-line.ts';
import { Node } from '../node.ts';
import { GrpcClient, startGrpcService } from './grpc-wire.ts';
import { HttpClient, startHttpService } from './http-wire.ts';
import { requestsOf } from './script.ts';
import { StandInReplica } from './stand-in-replica.ts';
import { type Client, LOOPBACK, type Service } from './wire.ts';

/** What a made-up transaction has in common with a real one. */
export interface Kind {
  readonly type: TransactionType;
  readonly protocol: 'http' | 'grpc';
  readonly waits: boolean;
}

/** With one, V8 would specialize the code for that node's callbacks, and discard it for the real ones. */
const NODES = 2;
export const AT_ONCE = 3;

const DEFAULTS = new Map<string, SettingValue>([
  ['node.dataDir', '/rehearsal'],
  ['node.ioThreads', '0'],
  ['listen.host', LOOPBACK],
  ['listen.httpPort', 0],
  ['listen.grpcPort', 0],
  ['api.console', false],
  ['api.connectionsMax', 16],
  ['api.bodyBytesMax', MIB / 4],
  ['api.transactionBytesMax', MIB / 4],
  ['api.inflightBytesMax', 8 * MIB],
  ['security.localAdmins', 'none'],
  ['raft.windowBytesMax', MIB],
  ['raft.trailingEntries', 0],
  ['log.segmentBytes', MIB],
  ['log.ballastBytes', 0],
  ['store.scrubBytesPerSecond', 0],
]);

type Clients = Readonly<Record<Kind['protocol'], Client>>;

export class Rehearsal {
  readonly #secret = `r${randomBytes(8).toString('hex')}`;
  readonly #nodes: Node[] = [];
  /** For each node, `AT_ONCE`. */
  readonly #clients: (readonly Clients[])[] = [];
  readonly #services = new Map<Kind['protocol'], Service>();
  #failure: Error | undefined;
  #turn = 0;

  /** Where its nodes and services listen. */
  get addresses(): {
    readonly nodes: readonly Node['ports'][];
    readonly services: ReadonlyMap<Kind['protocol'], Service>;
  } {
    return { nodes: this.#nodes.map(({ ports }) => ports), services: this.#services };
  }

  /** Call `close` afterwards, even if this rejects. */
  async open(): Promise<void> {
    this.#services.set('http', await startHttpService(this.#secret));
    this.#services.set('grpc', await startGrpcService(this.#secret));
    while (this.#nodes.length < NODES) {
      const node = this.#makeNode();
      this.#nodes.push(node);
      await node.start();
      const { http, grpc } = node.ports;
      const connect = (): Clients => ({ http: new HttpClient(http), grpc: new GrpcClient(grpc) });
      this.#clients.push(Array.from({ length: AT_ONCE }, connect));
    }
  }

  /** Runs one transaction of each kind, at most `AT_ONCE`. Rejects unless all succeed. */
  async run(kinds: readonly Kind[]): Promise<void> {
    this.#turn = (this.#turn + 1) % NODES;
    const clients = this.#clients[this.#turn] ?? [];
    await Promise.all(kinds.map((kind, at) => this.#runOne(kind, clients[at])));
    if (this.#failure !== undefined) throw this.#failure;
  }

  async close(): Promise<void> {
    for (const { http, grpc } of this.#clients.flat()) {
      http.close();
      grpc.close();
    }
    for (const service of this.#services.values()) service.close();
    await Promise.all(this.#nodes.map((node) => node.stop()));
  }

  async #runOne({ type, protocol, waits }: Kind, clients: Clients | undefined): Promise<void> {
    const service = this.#services.get(protocol);
    if (clients === undefined || service === undefined) throw new Error('no client is free');
    const gid = this.#secret + randomUUID().slice(this.#secret.length);
    for (const request of requestsOf({ gid, type, waits }, service.url)) {
      await clients[protocol].send(request);
    }
  }

  #makeNode(): Node {
    const allowed = [...this.#services.values()].map(({ address }) => address);
    const flags = new Map([['egress.allow', allowed.join()]]);
    const sources = { file: undefined, environment: {}, flags, defaults: DEFAULTS };
    return new Node({
      config: loadConfig(sources).config,
      logger: new NodeLog({ level: 'error', nodeId: () => 0 }, { write: () => undefined }),
      fatal: (error) => {
        this.#failure ??= error;
      },
      removed: () => undefined,
      replicas: { create: (ports) => new StandInReplica(ports, this.#secret) },
      version: VERSION,
      isStandIn: true,
    });
  }
}
