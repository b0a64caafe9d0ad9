// The real engine as a cluster of one voter, on virtual time and with its storage in memory.
//
// Invariant: after a crash, the next start sees the storage as it was at that moment. Whatever the
// crashed replica still writes goes to its own copy.

import type { Clock } from '../base/ports.ts';
import type { AppliedEntry } from '../engine/commands/index.ts';
import { formatDirectory } from '../engine/log/index.ts';
import type { Coordinator } from '../engine/operations/index.ts';
import { LocalReplica } from '../engine/replica/index.ts';
import { isFinal, type Transaction } from '../engine/transaction/index.ts';
import { NO_PEERS, soleIdentity } from '../server/node/in-memory/alone.ts';
import { MemoryFiles, MemoryKv } from '../server/node/in-memory/storage.ts';
import { memoryCaller } from './caller.ts';
import { connectionReset } from './messages.ts';
import type { Network } from './network.ts';
import type { Records } from './records.ts';
import { SEGMENT_BYTES, type Settings, SILENT } from './settings.ts';
import type { VirtualTime } from './time.ts';
import type { Work } from './work.ts';

const IDENTITY = soleIdentity('test');
/** Without jitter, every run takes the same course, and retries come at round times. */
export const NO_JITTER = { next: (): number => 0.5 };

const AT_ONCE = (): Promise<void> => Promise.resolve();

/** From a start to a crash. */
class Life {
  readonly files: MemoryFiles;
  readonly stores: Map<string, MemoryKv>;
  /** Each breaks an open request. */
  readonly connections = new Set<() => void>();
  replica: LocalReplica | undefined;
  isOver = false;

  constructor(earlier?: Life) {
    this.files = new MemoryFiles(AT_ONCE, earlier?.files);
    this.stores = new Map([...(earlier?.stores ?? [])].map(([path, kv]) => [path, kv.snapshot()]));
  }
}

export class MemoryNode {
  /** The gids with that status. */
  readonly prepared = new Set<string>();
  /** Hears of every version of a transaction that is stored. */
  onStored: ((transaction: Transaction) => void) | undefined;
  readonly #time: VirtualTime;
  readonly #network: Network;
  readonly #settings: Settings;
  readonly #records: Records;
  #appliedIndex = 0;
  #life = new Life();
  #opened: Promise<LocalReplica>;

  constructor(time: VirtualTime, network: Network, settings: Settings, records: Records) {
    this.#records = records;
    this.#time = time;
    this.#network = network;
    this.#settings = settings;
    const { directory } = settings.replica;
    const log = { segmentBytes: SEGMENT_BYTES };
    const life = this.#life;
    this.#opened = this.#start(life, () => formatDirectory(life.files, directory, IDENTITY, log));
  }

  get isReady(): boolean {
    return this.#life.replica?.scheduler.nextLookMs !== undefined;
  }

  /** On the virtual clock. Now, while it is not known yet. */
  get nextDueMs(): number {
    const { replica } = this.#life;
    const lookMs = replica?.scheduler.nextLookMs;
    if (replica === undefined || lookMs === undefined) return this.#time.nowMs;
    return this.#time.nowMs + lookMs - replica.raft.logTimeNowMs();
  }

  /**
   * Rejects if the node crashes first. A route may rest in real time while it writes a long
   * response, so it is an activity, which waits only while it is in the engine.
   */
  serve<T>(handle: (coordinator: Coordinator) => Promise<T>): Promise<T> {
    const life = this.#life;
    const { work } = this.#time;
    const route = async (): Promise<T> => {
      const { coordinator } = await work.waitFor(this.#opened);
      return await handle(waitedFor(coordinator, work));
    };
    return new Promise((resolve, reject) => {
      const reset = (): void => reject(connectionReset());
      life.connections.add(reset);
      void work
        .run('a request to the cluster', route, { isDetached: true, isGone: () => life.isOver })
        .then(resolve, reject)
        .finally(() => life.connections.delete(reset));
    });
  }

  /** What was only in memory is lost, and the next leader takes over from the log. */
  crash(): void {
    const crashed = this.#life;
    this.stop();
    this.#life = new Life(crashed);
    this.#opened = this.#start(this.#life, AT_ONCE);
    this.#time.noteEvent();
    for (const reset of crashed.connections) reset();
  }

  stop(): void {
    this.#life.isOver = true;
  }

  #start(life: Life, prepare: () => Promise<unknown>): Promise<LocalReplica> {
    const opening = this.#time.work.outside(() => prepare().then(() => this.#open(life)));
    opening.catch((error: unknown) => this.#failed(life, error));
    return opening;
  }

  async #open(life: Life): Promise<LocalReplica> {
    const { config, replica } = this.#settings;
    const open = (path: string): Promise<MemoryKv> => {
      const kv = life.stores.get(path) ?? new MemoryKv();
      life.stores.set(path, kv);
      return Promise.resolve(kv);
    };
    life.replica = await LocalReplica.open(
      {
        files: life.files,
        kvOpener: { open },
        clock: this.#clockOf(life, false),
        random: NO_JITTER,
        fatal: (error) => this.#failed(life, error),
        logger: SILENT,
        connect: () => NO_PEERS,
        caller: memoryCaller(config, {
          clock: this.#clockOf(life, true),
          random: NO_JITTER,
          clusterId: IDENTITY.clusterId,
          send: (request) => this.#network.send(request),
          isOver: () => life.isOver,
        }),
        observers: [{ applied: (entry) => this.#applied(entry) }],
      },
      replica,
    );
    life.replica.start();
    return life.replica;
  }

  #applied({ index, changes }: AppliedEntry): void {
    // A restart applies old entries again.
    if (index <= this.#appliedIndex) return;
    this.#appliedIndex = index;
    for (const { gid, before, after } of changes) {
      this.#time.noteEvent();
      if (after !== undefined) this.onStored?.(after);
      if (after?.state.status === 'prepared') this.prepared.add(gid);
      else this.prepared.delete(gid);
      this.#records.changed(gid, {
        isNew: before === undefined && after !== undefined,
        hasEnded: after === undefined || isFinal(after.state.status),
      });
    }
  }

  #failed(life: Life, cause: unknown): void {
    if (life.isOver) return;
    this.stop();
    this.#time.stop(new Error(`the test cluster has failed: ${String(cause)}`, { cause }));
    for (const reset of life.connections) reset();
  }

  #clockOf(life: Life, isExact: boolean): Clock {
    const time = this.#time;
    const whileAlive = (run: () => void) => (): void => {
      if (!life.isOver) run();
    };
    return {
      monotonicMs: () => time.nowMs,
      wallMs: () => time.wallMs,
      after: (delayMs, run) => time.after(delayMs, whileAlive(run), isExact),
      defer: (run) => time.defer(whileAlive(run)),
    };
  }
}

function waitedFor(coordinator: Coordinator, work: Work): Coordinator {
  type Method = (...given: unknown[]) => Promise<unknown>;
  return new Proxy(coordinator, {
    get:
      (target, name) =>
      (...given: unknown[]) =>
        work.waitFor(
          work.outside(() => (Reflect.get(target, name) as Method).apply(target, given)),
        ),
  });
}
