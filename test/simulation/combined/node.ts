// One process of a node: the real replica, caller and routes, on storage in memory.

import { Socket } from 'node:net';
import { Registry } from 'prom-client';
import type { Branch } from '../../../src/client/index.ts';
import { ENDPOINTS, type EndpointName } from '../../../src/contract/index.ts';
import { type DataDeps, Recovery } from '../../../src/engine/backup/index.ts';
import type { AppliedEntry } from '../../../src/engine/commands/index.ts';
import { LocalReplica, type ReplicaDeps } from '../../../src/engine/replica/index.ts';
import type { Handlers } from '../../../src/server/admin/call.ts';
import { concurrencyKeyHandlers } from '../../../src/server/admin/concurrency-keys.ts';
import { type V1Deps, v1Route } from '../../../src/server/admin/index.ts';
import { pauseHandlers } from '../../../src/server/admin/pauses.ts';
import { problemList } from '../../../src/server/admin/problems/index.ts';
import { recoveryHandlers } from '../../../src/server/admin/recovery.ts';
import { repairHandlers } from '../../../src/server/admin/repairs.ts';
import { targetHandlers } from '../../../src/server/admin/targets.ts';
import { LiveSettings } from '../../../src/server/config/index.ts';
import { Parameters } from '../../../src/server/http/request-body.ts';
import { MemoryFiles, MemoryKv } from '../../../src/server/node/in-memory/storage.ts';
import { MemoryApi } from '../../../src/testing/api.ts';
import { memoryCaller } from '../../../src/testing/caller.ts';
import {
  connectionRefused,
  connectionReset,
  type ReceivedResponse,
  type SentRequest,
  textResponse,
} from '../../../src/testing/messages.ts';
import { type Settings, SILENT } from '../../../src/testing/settings.ts';
import { FEATURES } from '../features.ts';
import { checkRecords } from '../record-invariants.ts';
import { SimProcess } from '../sim-clock.ts';
import { InvariantViolated } from '../violation.ts';
import type { World } from './world.ts';

/** `ofCode` is set by a step in code, which passes its own branch to the barrier. */
export type Request = SentRequest & { readonly ofCode?: Branch };
export type Send = (request: Request) => Promise<ReceivedResponse>;

const SYNC_MS = 4;

export class Disk {
  readonly files: MemoryFiles;
  readonly #stores: Map<string, MemoryKv>;
  readonly opener: DataDeps['opener'] = {
    open: async (path) => {
      // In memory, a directory exists only while it has a file.
      if (!this.#stores.has(path)) await this.files.open(`${path}/CURRENT`, 'create');
      const store = this.#stores.get(path) ?? new MemoryKv();
      this.#stores.set(path, store);
      return store;
    },
    openCopy: (path) => Promise.resolve(this.#stores.get(path)?.snapshot() ?? new MemoryKv()),
  };

  /** Every fsync waits for it. */
  hang: Promise<void> | undefined;

  /** Begins as a copy of `original`. */
  constructor(world: World, original?: Disk) {
    this.files = new MemoryFiles(() => this.hang ?? world.sleep(SYNC_MS), original?.files);
    const stores = original === undefined ? [] : [...original.#stores];
    this.#stores = new Map(stores.map(([path, store]) => [path, store.snapshot()]));
  }
}

export interface NodeDeps {
  readonly world: World;
  readonly settings: Settings;
  readonly send: Send;
}

export class Node {
  readonly process: SimProcess;
  replica: LocalReplica | undefined;
  readonly #deps: NodeDeps;
  readonly #disk: Disk;
  readonly #api: MemoryApi;
  readonly #features = FEATURES.flatMap(({ combined }) => combined?.() ?? []);
  readonly #handlers: Partial<Handlers> = {
    ...recoveryHandlers,
    ...repairHandlers(),
    ...targetHandlers,
    ...concurrencyKeyHandlers,
    ...pauseHandlers,
  };
  readonly #resets = new Set<(error: Error) => void>();

  constructor(deps: NodeDeps, nodeId: number, disk: Disk) {
    this.#deps = deps;
    this.#disk = disk;
    const settings = new LiveSettings(deps.settings.config);
    const replica = () => this.replica;
    this.#features.push(
      problemList(this.#features, { registry: new Registry(), replica, settings }),
    );
    for (const { routes } of this.#features) Object.assign(this.#handlers, routes);
    this.process = new SimProcess(nodeId, deps.world.time, deps.world.random.split('clock'), 0);
    this.process.start();
    this.#api = new MemoryApi(deps.settings, this.process.clock());
  }

  async start(connect: ReplicaDeps['connect']): Promise<void> {
    const { world, settings, send } = this.#deps;
    const clock = this.process.clock();
    const random = world.random.split(`node ${this.process.nodeId} ${world.nowMs}`);
    const isStopped = (): boolean => !this.process.alive;
    const fatal = (error: Error): void => {
      if (!isStopped()) world.fail(error);
    };
    const applied = (entry: AppliedEntry): void => {
      try {
        checkRecords(entry);
      } catch (error) {
        fatal(error as Error);
      }
    };
    this.replica = await LocalReplica.open(
      {
        files: this.#disk.files,
        kvOpener: this.#disk.opener,
        clock,
        random,
        fatal,
        logger: {
          ...SILENT,
          error: (fields, text) =>
            fatal(new InvariantViolated('ASSERT', `${text}: ${Object.values(fields).join(' ')}`)),
        },
        connect,
        features: this.#features,
        observers: [{ applied }],
        caller: memoryCaller(settings.config, { clock, random, clusterId: 'sim', send, isStopped }),
      },
      settings.replica,
    );
    this.replica.start();
  }

  /** A restart frees the space again. */
  setDiskFull(isFull: boolean): void {
    // Above what a flush needs, and below the floor.
    this.#disk.files.freeBytes = () => Promise.resolve(isFull ? 2 ** 28 : 2 ** 40);
  }

  /** Returns the function that lets its writes complete again. */
  hangDisk(): () => void {
    const disk = this.#disk;
    let resume = (): void => undefined;
    disk.hang = new Promise((resolve) => {
      resume = resolve;
    });
    return () => {
      disk.hang = undefined;
      resume();
    };
  }

  /** Returns its disk as it is now. What the dead process still writes goes to its own copy. */
  kill(): Disk {
    this.process.kill();
    this.replica = undefined;
    for (const reset of this.#resets) reset(connectionReset());
    return new Disk(this.#deps.world, this.#disk);
  }

  serve(request: SentRequest): Promise<ReceivedResponse> {
    const { replica } = this;
    if (replica === undefined) return Promise.reject(connectionRefused('the node is down'));
    return new Promise((resolve, reject) => {
      this.#resets.add(reject);
      this.#deps.world.spawn(async () => {
        const isAdmin = request.url.pathname.startsWith('/v1/');
        resolve(
          await (isAdmin
            ? this.#admin(request, replica)
            : this.#api.serve(request, replica.coordinator)),
        );
        this.#resets.delete(reject);
      });
    });
  }

  async #admin(
    { method, url, body }: SentRequest,
    replica: LocalReplica,
  ): Promise<ReceivedResponse> {
    const segment = url.pathname.split('/')[3] ?? '';
    const name = (Object.keys(this.#handlers) as EndpointName[]).find(
      (one) => one.replace(/\{\w+\}/, segment) === `${method} ${url.pathname}`,
    );
    if (name === undefined) return textResponse(404, '{}');
    const { config, egress } = this.#deps.settings;
    const deps: Partial<V1Deps> = {
      egress,
      logger: SILENT,
      settings: new LiveSettings(config),
      replica: () => replica,
      recovery: () => new Recovery(replica),
    };
    const response = await v1Route(
      deps as V1Deps,
      name,
      ENDPOINTS[name],
      this.#handlers[name]!,
    ).handle({
      coordinator: replica.coordinator,
      parameters: new Parameters({}),
      segment: decodeURIComponent(segment),
      text: () => body?.toString() ?? '',
      actor: { method: 'local', name: 'operator', roles: ['admin'], address: '' },
      head: { socket: new Socket(), headers: {} },
      shedEarly: () => undefined,
      isGone: () => false,
      reserveBytes: () => undefined,
    });
    return textResponse(response.status, response.body as string);
  }
}
