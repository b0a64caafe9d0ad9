// The real engine as a cluster of one voter, on virtual time and with its storage in memory.
//
// Invariant: after a crash, the next start sees the storage as it was at that moment. Whatever the
// crashed replica still writes goes to its own copy.

import type { Clock } from '../base/ports.ts';
import { isPromise } from '../client/core/realms.ts';
import type { AppliedEntry } from '../engine/commands/index.ts';
import { formatDirectory } from '../engine/log/index.ts';
import type { Coordinator } from '../engine/operations/index.ts';
import { type EngineFeature, LocalReplica } from '../engine/replica/index.ts';
import { isFinal, type Transaction } from '../engine/transaction/index.ts';
import { NO_PEERS, singleNodeIdentity } from '../server/node/in-memory/single-node.ts';
import { MemoryFiles, MemoryKv } from '../server/node/in-memory/storage.ts';
import { memoryCaller } from './caller.ts';
import { connectionReset } from './messages.ts';
import type { Network } from './network.ts';
import { missingReceiptIn } from './receipts.ts';
import type { Records } from './records.ts';
import { SEGMENT_BYTES, type Settings, SILENT } from './settings.ts';
import type { VirtualTime } from './time.ts';
import type { ActivityTracker } from './work.ts';

const IDENTITY = singleNodeIdentity('test');
/** Without jitter, every test run takes the same course, and retries come at round times. */
export const NO_JITTER = { next: (): number => 0.5 };

const RESOLVE_IMMEDIATELY = (): Promise<void> => Promise.resolve();

/** The node's state from one start to its crash. */
class Incarnation {
  readonly files: MemoryFiles;
  readonly stores: Map<string, MemoryKv>;
  /** The functions that reset the open requests. */
  readonly connections = new Set<() => void>();
  replica: LocalReplica | undefined;
  isStopped = false;

  constructor(earlier?: Incarnation) {
    this.files = new MemoryFiles(RESOLVE_IMMEDIATELY, earlier?.files);
    this.stores = new Map([...(earlier?.stores ?? [])].map(([path, kv]) => [path, kv.snapshot()]));
  }
}

export class MemoryNode {
  /** By gid, the transactions that are `prepared`. */
  readonly prepared = new Map<string, Transaction>();
  /** Is called with every version of a transaction that is stored. */
  onStored: ((transaction: Transaction) => void) | undefined;
  /** A test of parking turns it off. */
  failsWithoutReceipt = true;
  readonly #time: VirtualTime;
  readonly #network: Network;
  readonly #settings: Settings;
  readonly #records: Records;
  readonly #features: readonly EngineFeature[];
  #appliedIndex = 0;
  #incarnation = new Incarnation();
  #opened: Promise<LocalReplica>;

  constructor(
    time: VirtualTime,
    network: Network,
    settings: Settings,
    records: Records,
    features: readonly EngineFeature[],
  ) {
    this.#features = features;
    this.#records = records;
    this.#time = time;
    this.#network = network;
    this.#settings = settings;
    const { directory } = settings.replica;
    const log = { segmentBytes: SEGMENT_BYTES };
    const incarnation = this.#incarnation;
    this.#opened = this.#start(incarnation, () =>
      formatDirectory(incarnation.files, directory, IDENTITY, log),
    );
  }

  /** Undefined while the node starts. */
  get replica(): LocalReplica | undefined {
    return this.#incarnation.replica;
  }

  get isReady(): boolean {
    return this.#incarnation.replica?.scheduler.nextWakeMs !== undefined;
  }

  /**
   * When the scheduler or a schedule next has work, on the virtual clock. It is the current time
   * while that is unknown.
   */
  get nextDueMs(): number {
    const { replica } = this.#incarnation;
    const wakeMs = replica?.scheduler.nextWakeMs;
    if (replica === undefined || wakeMs === undefined) return this.#time.nowMs;
    return (
      this.#time.nowMs + Math.min(wakeMs, replica.tasks.nextWakeMs) - replica.raft.logTimeNowMs()
    );
  }

  /**
   * Serves one request, and rejects if the node crashes first. A handler may yield in real time
   * while it writes a long response. So it runs as a tracked activity (work.ts), during which
   * virtual time stands still, except while it waits for the engine. A queue's requests only wait,
   * and are not tracked.
   */
  serve<T>(handle: (coordinator: Coordinator) => Promise<T>, isTracked = true): Promise<T> {
    const incarnation = this.#incarnation;
    const { work } = this.#time;
    const route = async (): Promise<T> => {
      const { coordinator } = await work.waitFor(this.#opened);
      return await handle(withTrackedWaits(coordinator, work));
    };
    return new Promise((resolve, reject) => {
      const reset = (): void => reject(connectionReset());
      incarnation.connections.add(reset);
      const options = { isDetached: true, hasCrashed: () => incarnation.isStopped };
      const served = isTracked
        ? work.run('a request to the cluster', route, options)
        : work.outside(route);
      void served.then(resolve, reject).finally(() => incarnation.connections.delete(reset));
    });
  }

  /** What was only in memory is lost, and the next leader takes over from the log. */
  crash(): void {
    const crashed = this.#incarnation;
    this.stop();
    this.#incarnation = new Incarnation(crashed);
    this.#opened = this.#start(this.#incarnation, RESOLVE_IMMEDIATELY);
    this.#time.noteEvent();
    for (const reset of crashed.connections) reset();
  }

  stop(): void {
    this.#incarnation.isStopped = true;
  }

  #start(incarnation: Incarnation, prepare: () => Promise<unknown>): Promise<LocalReplica> {
    const opening = this.#time.work.outside(() => prepare().then(() => this.#open(incarnation)));
    opening.catch((error: unknown) => this.#failed(incarnation, error));
    return opening;
  }

  async #open(incarnation: Incarnation): Promise<LocalReplica> {
    const { config, replica } = this.#settings;
    const open = (path: string): Promise<MemoryKv> => {
      const kv = incarnation.stores.get(path) ?? new MemoryKv();
      incarnation.stores.set(path, kv);
      return Promise.resolve(kv);
    };
    incarnation.replica = await LocalReplica.open(
      {
        files: incarnation.files,
        kvOpener: { open },
        clock: this.#clockOf(incarnation, false),
        random: NO_JITTER,
        fatal: (error) => this.#failed(incarnation, error),
        logger: SILENT,
        connect: () => NO_PEERS,
        caller: memoryCaller(config, {
          clock: this.#clockOf(incarnation, true),
          random: NO_JITTER,
          clusterId: IDENTITY.clusterId,
          send: (request) => this.#network.send(request),
          isStopped: () => incarnation.isStopped,
        }),
        features: this.#features,
        observers: [{ applied: (entry) => this.#applied(entry) }],
      },
      replica,
    );
    incarnation.replica.start();
    return incarnation.replica;
  }

  #applied({ index, changes }: AppliedEntry): void {
    // A restart applies old entries again.
    if (index <= this.#appliedIndex) return;
    this.#appliedIndex = index;
    for (const { gid, before, after } of changes) {
      this.#time.noteEvent();
      if (after !== undefined) this.onStored?.(after);
      if (after !== undefined && this.failsWithoutReceipt) this.#checkReceipts(after);
      if (after?.state.status === 'prepared') this.prepared.set(gid, after);
      else this.prepared.delete(gid);
      this.#records.changed(gid, {
        isNew: before === undefined && after !== undefined,
        hasEnded: after === undefined || isFinal(after.state.status),
      });
    }
  }

  #checkReceipts(transaction: Transaction): void {
    const problem = missingReceiptIn(transaction);
    if (problem !== undefined) this.#time.stop(new Error(problem));
  }

  #failed(incarnation: Incarnation, cause: unknown): void {
    if (incarnation.isStopped) return;
    this.stop();
    this.#time.stop(new Error(`the test cluster has failed: ${String(cause)}`, { cause }));
    for (const reset of incarnation.connections) reset();
  }

  /** `isExact`: virtual time treats the timers as events, and never jumps past one (time.ts). */
  #clockOf(incarnation: Incarnation, isExact: boolean): Clock {
    const time = this.#time;
    const whileAlive = (run: () => void) => (): void => {
      if (!incarnation.isStopped) run();
    };
    return {
      monotonicMs: () => time.nowMs,
      wallMs: () => time.wallMs,
      after: (delayMs, run) => time.after(delayMs, whileAlive(run), isExact),
      defer: (run) => time.defer(whileAlive(run)),
    };
  }
}

function withTrackedWaits(coordinator: Coordinator, work: ActivityTracker): Coordinator {
  type Method = (...args: unknown[]) => unknown;
  return new Proxy(coordinator, {
    get:
      (target, name) =>
      (...args: unknown[]) => {
        const result = work.outside(() =>
          (Reflect.get(target, name) as Method).apply(target, args),
        );
        return isPromise(result) ? work.waitFor(result) : result;
      },
  });
}
