// A test cluster: composes the node, the network, the clock and the clients.

import { type Duration, durationMs } from '../client/core/duration.ts';
import {
  AssentClient,
  BranchError,
  FailureError,
  type TransactionRecord,
} from '../client/index.ts';
import { transactionDefaults } from '../server/dtm/input-defaults.ts';
import { MemoryApi } from './api.ts';
import { memoryFeatures } from './features.ts';
import { CLUSTER_URL, type ReceivedResponse } from './messages.ts';
import { Network } from './network.ts';
import { MemoryNode } from './node.ts';
import { checkOptions } from './options.ts';
import { isPoll, isQueueRequest, Polls } from './polls.ts';
import { MemoryProvider } from './provider/provider.ts';
import { Records } from './records.ts';
import { settingsOf } from './settings.ts';
import { type Goal, START_MS, VirtualTime } from './time.ts';
import type {
  ClientLibrary,
  ClusterOptions,
  Provider,
  ProviderOptions,
  RunOptions,
  Service,
  ServiceCall,
  TestClientOptions,
  TestCluster,
} from './types.ts';
import { watchValues } from './values.ts';
import { type ProcessDeps, VirtualProcess } from './virtual-process.ts';

export const DEFAULT_TIME_LIMIT = '90d';
/** The default of `patience`: how long, in real time, a handler may block time skipping. */
const STALL_TIMEOUT = '20s';

export const CLUSTER_OPTIONS = ['services', 'settings', 'library', 'patience', 'withoutReceipts'];

export class MemoryCluster implements TestCluster, ProcessDeps {
  readonly time: VirtualTime;
  readonly network: Network;
  readonly node: MemoryNode;
  readonly records: Records;
  readonly polls: Polls;
  interceptStep: ProcessDeps['interceptStep'];
  client: AssentClient;
  readonly library: ClientLibrary;
  readonly #clientDefaults: TestClientOptions;
  readonly #stopWatchingValues: () => void;
  #isClosed = false;

  constructor(options: ClusterOptions) {
    const settings = settingsOf(options.settings);
    const stallTimeoutMs = durationMs(options.patience ?? STALL_TIMEOUT, 'patience');
    const time = new VirtualTime({ nextDueMs: () => this.node.nextDueMs, stallTimeoutMs });
    const { features, routes } = memoryFeatures(settings, time.work, () => this.node.replica);
    const api = new MemoryApi(
      settings,
      { wallMs: () => time.wallMs },
      routes,
      () => this.node.replica?.queues,
    );
    this.time = time;
    this.polls = new Polls(time);
    this.network = new Network(time, (sent) => {
      const forward = (): Promise<ReceivedResponse> =>
        this.node.serve((coordinator) => api.serve(sent, coordinator), !isQueueRequest(sent));
      if (isPoll(sent)) return this.polls.serve(sent, forward);
      return this.#isClosed ? Promise.resolve(CLOSED) : forward();
    });
    for (const [url, service] of Object.entries(options.services ?? {})) this.serve(url, service);
    this.library = options.library ?? { AssentClient, FailureError, BranchError };
    const { withoutReceipts } = options;
    this.#clientDefaults = withoutReceipts === undefined ? {} : { withoutReceipts };
    this.client = this.newClient();
    const reader = this.newClient();
    const { retentionMs } = transactionDefaults(settings.config);
    this.records = new Records({ time, retentionMs, query: (gid) => reader.query(gid) });
    this.node = new MemoryNode(time, this.network, settings, this.records, features);
    this.#stopWatchingValues = watchValues();
  }

  get calls(): readonly ServiceCall[] {
    return this.network.calls;
  }

  /**
   * Resolves when the node is leader, and serves requests without virtual time having to advance.
   */
  async ready(): Promise<void> {
    await this.skip(START_MS);
    await this.time.drive({
      missing: () => 'the test cluster has no leader',
      isReached: () => this.node.isReady,
      untilMs: Number.POSITIVE_INFINITY,
      needs: 'cluster',
    });
  }

  newClient(options: TestClientOptions = {}, deps = new VirtualProcess(this)): AssentClient {
    const all = { ...this.#clientDefaults, ...options, endpoints: [CLUSTER_URL] };
    return new this.library.AssentClient(all, deps as never);
  }

  serve(url: string, service: Service): () => void {
    return this.network.serve(url, service);
  }

  provider(url: string, options: ProviderOptions): Provider {
    const provider = new MemoryProvider(url, options, this.time, this.network);
    this.network.serveProvider(url, provider);
    return provider;
  }

  now(): Date {
    return new Date(this.time.wallMs);
  }

  async skip(duration: Duration): Promise<void> {
    const untilMs = this.time.nowMs + durationMs(duration, 'the time to skip');
    const isReached = (): boolean => this.time.nowMs >= untilMs;
    await this.time.drive({
      missing: () => 'time has not passed',
      isReached,
      untilMs,
      needs: 'time',
    });
  }

  async run<T>(
    what: PromiseLike<T> | (() => PromiseLike<T>),
    options: RunOptions = {},
  ): Promise<T> {
    const untilMs = this.#limitOf(options);
    if (typeof what !== 'function') return await this.#driveUntilSettled(what, untilMs, 'unknown');
    return await this.runAs('the function given to run', what, untilMs);
  }

  runAs<T>(name: string, work: () => PromiseLike<T>, untilMs = this.#limitOf({})): Promise<T> {
    return this.#driveUntilSettled(this.time.work.run(name, work), untilMs, 'cluster');
  }

  async #driveUntilSettled<T>(
    thenable: PromiseLike<T>,
    untilMs: number,
    needs: Goal['needs'],
  ): Promise<T> {
    const promise = Promise.resolve(thenable);
    const missing = (): string => 'the promise has not settled';
    await this.time.drive({ missing, isReached: () => false, untilMs, needs }, promise);
    return await promise;
  }

  async ended(gid: string, options: RunOptions = {}): Promise<TransactionRecord> {
    const { records } = this;
    await this.time.drive({
      missing: () => `transaction ${gid} has not ${records.newest(gid) ? 'ended' : 'begun'}`,
      isReached: () => records.newest(gid)?.hasEnded === true,
      untilMs: this.#limitOf(options),
      needs: 'cluster',
    });
    const begun = records.newest(gid);
    const record = begun && (await this.run(records.recordOf(begun)));
    if (record === undefined)
      throw new Error(`transaction ${gid} has ended, and was deleted since`);
    return record;
  }

  async sleep(duration: Duration): Promise<void> {
    const delayMs = durationMs(duration, 'the time to sleep');
    const endWait = this.time.beginWait();
    await new Promise<void>((resolve) => this.time.after(delayMs, resolve, true));
    endWait();
  }

  waitFor<T>(promise: PromiseLike<T>): Promise<T> {
    return this.time.work.waitFor(promise);
  }

  async crashLeader(): Promise<void> {
    this.node.crash();
    await this.ready();
  }

  async outage(duration: Duration): Promise<void> {
    const outageMs = durationMs(duration, 'the length of the outage');
    this.node.stop();
    this.time.pause(outageMs);
    await this.crashLeader();
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.polls.close();
    this.#stopWatchingValues();
    this.node.stop();
    this.time.stop(new Error('the test cluster is closed'));
    return Promise.resolve();
  }

  #limitOf(options: RunOptions): number {
    checkOptions(options, ['within']);
    return this.time.nowMs + durationMs(options.within ?? DEFAULT_TIME_LIMIT, 'within');
  }
}

/** A status that no client retries. */
const CLOSED = { status: 400, headers: {}, body: Buffer.from('the test cluster is closed') };

export async function startMemoryCluster(options: ClusterOptions = {}): Promise<MemoryCluster> {
  checkOptions(options, CLUSTER_OPTIONS);
  const cluster = new MemoryCluster(options);
  await cluster.ready();
  return cluster;
}
