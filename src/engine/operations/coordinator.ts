// The server's interface to the engine: operations (replicated writes), waits for a transaction's
// result, and linearizable reads.

import { messageOf } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { CLUSTER_VERSION_MIN } from '../../raft/index.ts';
import type { AppliedEntry, OperationRequest } from '../commands/index.ts';
import { IncompleteTransactionError, type RememberedGid, type TopicPage } from '../state/index.ts';
import { isHistoryDamaged, isStateDamaged, StoreError } from '../store/index.ts';
import { NOT_FINALIZED, type Transaction } from '../transaction/index.ts';
import type { AdmissionStatus } from './admission-queue.ts';
import { AdmittedOperations } from './admitted-operations.ts';
import {
  type ComparisonHandler,
  type ForwardHandler,
  type ForwardTransport,
  type LateResultHandler,
  serveForwarding,
} from './forwarding.ts';
import { OpenOperations } from './open-operations.ts';
import type {
  Absence,
  Consensus,
  Coordinator,
  ListFilter,
  ListPage,
  OperationOutcome,
  OperationsConfig,
  QueryOutcome,
  Read,
  ReadOutcome,
  RejectedOutcome,
  RejectionCode,
  TopicFilter,
  WaitOutcome,
} from './types.ts';
import { Waits } from './waits.ts';

/** Reads this node's applied state. The reads are linearizable after a ReadIndex. */
export interface TransactionReads {
  load(gid: string): Promise<Transaction | undefined>;
  remembered(gid: string): Promise<RememberedGid | undefined>;
  absence(gid: string, nowMs: number): Promise<Absence>;
  /** Returns undefined if `position` is not a cursor of this scan. */
  list(filter: ListFilter): Promise<ListPage | undefined>;
  dueAfter(dueMs: number, limit: number): Promise<readonly string[]>;
  /** Returns undefined if `position` is not a cursor of this scan. */
  topics(filter: TopicFilter): Promise<TopicPage | undefined>;
}

export interface CoordinatorConfig extends OperationsConfig {
  /** A client waits at most `requestTimeoutMs` plus this (docs/internals/protocol.md §5.4). */
  readonly waitGraceMs: number;
  readonly requestTimeoutMs: number;
  readonly readTimeoutMs: number;
  /** Whether new transactions pass the admission queue, which needs turns that take real time. */
  readonly shedsLoad?: boolean;
}

export interface CoordinatorDeps {
  readonly consensus: Consensus;
  readonly forward: ForwardTransport;
  readonly reads: TransactionReads;
  readonly clock: Clock;
  /** Cluster time: the clock that stamps log entries. */
  readonly logTimeNowMs: () => number;
  /** Whether the cluster is in post-restore quarantine, in which it rejects clients' writes. */
  readonly isQuarantined: () => boolean;
  /** Whether sagas submitted here get `commitEachResult`. */
  readonly commitsEachResult?: () => boolean;
  readonly clusterVersion: () => number;
  /** Whether this node's applied state has the transaction. */
  readonly isStored?: (gid: string) => boolean;
  /** The placeholder of a transaction that a feature creates later (patterns/planned.ts). */
  readonly findPlanned?: (gid: string) => Transaction | undefined;
  readonly onLateResult: LateResultHandler;
  readonly onComparisonResponse: ComparisonHandler;
  readonly onRpc: ForwardHandler;
}

export class LocalCoordinator implements Coordinator {
  readonly #deps: CoordinatorDeps;
  readonly #config: CoordinatorConfig;
  readonly #operations: OpenOperations;
  readonly #waits: Waits;
  readonly #admission: AdmittedOperations | undefined;

  constructor(
    self: { readonly nodeId: number; readonly bootId: number },
    deps: CoordinatorDeps,
    config: CoordinatorConfig,
  ) {
    this.#deps = deps;
    this.#config = config;
    const leaderRejected = (request: OperationRequest, afterMs: number): void =>
      this.#admission?.leaderRejected(request, afterMs, config.waitLeaderMs);
    this.#operations = new OpenOperations(self, { ...deps, leaderRejected }, config);
    this.#waits = new Waits(
      deps.clock,
      (gid) => this.storedOrPlanned(gid),
      deps.logTimeNowMs,
      self.nodeId,
    );
    const { clock, consensus, isStored = () => false } = deps;
    this.#admission = config.shedsLoad
      ? new AdmittedOperations(
          { clock, consensus, isStored },
          config.openOperationsMax,
          config.waitLeaderMs,
        )
      : undefined;
    const propose = this.#admission?.forwarded(config.waitLeaderMs);
    serveForwarding(
      deps.forward,
      propose
        ? { propose, notifyOnCommit: (peer, index) => consensus.notifyOnCommit(peer, index) }
        : consensus,
      deps.onLateResult,
      deps.onComparisonResponse,
      deps.onRpc,
    );
  }

  start(): void {
    this.#operations.start();
  }

  stop(): void {
    this.#operations.stop();
    this.#waits.stop();
  }

  /**
   * The operations and waits that clients still wait for, and whether this node's deduplication
   * session is open, without which it cannot execute operations.
   */
  counts(): { readonly operations: number; readonly waits: number; readonly sessionOpen: boolean } {
    return {
      operations: this.#operations.openCount,
      waits: this.#waits.count,
      sessionOpen: this.#operations.sessionOpen,
    };
  }

  admission(): AdmissionStatus | undefined {
    return this.#admission?.status();
  }

  connectionAccepted(): void {
    this.#admission?.connectionAccepted();
  }

  shedEarly(client: string, gid: string): RejectedOutcome | undefined {
    return this.#admission?.shedEarly(client, gid);
  }

  clusterVersion(): number {
    return this.#deps.clusterVersion();
  }

  isStored(gid: string): boolean {
    return this.#deps.isStored?.(gid) === true;
  }

  leadershipChanged(): void {
    this.#operations.leadershipChanged();
    this.#waits.leadershipChanged(this.#deps.consensus.leadership().leaderId !== undefined);
  }

  snapshotInstalled(): void {
    this.#operations.snapshotInstalled();
    this.#waits.snapshotInstalled();
  }

  applied(entry: AppliedEntry): void {
    for (const session of entry.sessionsOpened) {
      this.#operations.sessionOpened(session.nodeId, session.bootId);
    }
    this.#operations.applied(entry);
    this.#waits.applied(entry);
  }

  execute(
    request: OperationRequest,
    timeoutMs: number,
    isGone?: () => boolean,
  ): Promise<OperationOutcome> {
    const run = (remainingMs: number): Promise<OperationOutcome> =>
      this.#execute(request, remainingMs);
    return this.#admission?.execute(request, timeoutMs, isGone, run) ?? run(timeoutMs);
  }

  #execute(request: OperationRequest, timeoutMs: number): Promise<OperationOutcome> {
    if (request.kind === 'forceStop') return this.repair(request, timeoutMs);
    const mayRunSaga = request.kind === 'submit' || request.kind === 'prepareStart';
    const sent =
      mayRunSaga && this.#deps.commitsEachResult?.() === true
        ? { ...request, defaults: { ...request.defaults, commitEachResult: true as const } }
        : request;
    return this.#send(sent, timeoutMs, this.#deps.isQuarantined);
  }

  /**
   * Sends nothing while the cluster is outdated. A leader of the previous release would still
   * execute the request, although its cluster version may lack a feature that the request uses.
   */
  #send(
    request: OperationRequest,
    timeoutMs: number,
    isQuarantined?: () => boolean,
  ): Promise<OperationOutcome> {
    if (!this.#isOutdated()) return this.#operations.execute(request, timeoutMs, isQuarantined);
    // This node may just lag, so it catches up before it rejects the request.
    return this.readNewest(() => Promise.resolve(this.#isOutdated())).then((read) => {
      if (read.kind === 'rejected') return read;
      return read.value
        ? { kind: 'applied', result: NOT_FINALIZED }
        : this.#operations.execute(request, timeoutMs, isQuarantined);
    });
  }

  #isOutdated(): boolean {
    return this.#deps.clusterVersion() < CLUSTER_VERSION_MIN;
  }

  /** Like `execute`, for an operator's request. The post-restore quarantine does not block it. */
  repair(request: OperationRequest, timeoutMs: number): Promise<OperationOutcome> {
    return this.#send(request, timeoutMs);
  }

  waitResult(gid: string, progressAfter?: number): Promise<WaitOutcome> {
    const { requestTimeoutMs, waitGraceMs } = this.#config;
    return this.#waits.wait(gid, requestTimeoutMs + waitGraceMs, progressAfter);
  }

  async query(gid: string): Promise<QueryOutcome> {
    const found = await this.readNewest(() => this.storedOrPlanned(gid));
    if (found.kind !== 'value' || found.value !== undefined) return found;
    const read = await this.readLocal(() => this.#deps.reads.remembered(gid));
    if (read.kind !== 'value') return read;
    if (read.value !== undefined) return { ...found, remembered: read.value };
    const absence = await this.readLocal(() =>
      this.#deps.reads.absence(gid, this.#deps.logTimeNowMs()),
    );
    if (absence.kind !== 'value') return absence;
    // A start between the two reads would be in neither.
    const again = await this.readBack(gid);
    return again.kind === 'value' && !again.value ? { ...again, absence: absence.value } : again;
  }

  /** A local read. The placeholder comes first, or a creation between the two would hide both. */
  async storedOrPlanned(
    gid: string,
    load = (): Promise<Transaction | undefined> => this.#deps.reads.load(gid),
  ): Promise<Transaction | undefined> {
    const planned = this.#deps.findPlanned?.(gid);
    return (await load()) ?? planned;
  }

  /** Read-your-writes after `execute`, which needs no ReadIndex. */
  readBack(gid: string): Promise<ReadOutcome<Transaction | undefined>> {
    return this.readLocal(() => this.storedOrPlanned(gid));
  }

  list(filter: ListFilter): Promise<ReadOutcome<ListPage>> {
    return this.#readPage(() => this.#deps.reads.list(filter));
  }

  topics(filter: TopicFilter): Promise<ReadOutcome<TopicPage>> {
    return this.#readPage(() => this.#deps.reads.topics(filter));
  }

  dueLaterThan(afterMs: number, limit: number): Promise<ReadOutcome<readonly string[]>> {
    return this.readNewest(() =>
      this.#deps.reads.dueAfter(this.#deps.logTimeNowMs() + afterMs, limit),
    );
  }

  async #readPage<T>(load: () => Promise<T | undefined>): Promise<ReadOutcome<T>> {
    const outcome = await this.readNewest(load);
    if (outcome.kind !== 'value') return outcome;
    const page = outcome.value;
    return page === undefined ? { kind: 'badPosition' } : { kind: 'value', value: page };
  }

  /** Runs `load` when this node has applied everything that was committed at the call. */
  async readNewest<T>(load: () => Promise<T>): Promise<Read<T>> {
    try {
      await this.#deps.consensus.readIndex(this.#config.readTimeoutMs);
    } catch (error) {
      return {
        kind: 'rejected',
        code: 'READ_TIMEOUT',
        message: `no majority confirmed the read in time: ${messageOf(error)}`,
        retryAfterMs: 1000,
      };
    }
    return this.readLocal(load);
  }

  /** Reads locally, so `load` may see stale data. */
  async readLocal<T>(load: () => Promise<T>): Promise<Read<T>> {
    try {
      return { kind: 'value', value: await load() };
    } catch (error) {
      return { kind: 'rejected', ...readRejection(error), retryAfterMs: 1000 };
    }
  }
}

// ------------------------------------------------------------------------------------------------
// The error for an unreadable state. The client may retry elsewhere; this node rebuilds or stops.

/** @throws `error` itself, if it is a defect and not an expected failure of the store. */
function readRejection(error: unknown): {
  readonly code: RejectionCode;
  readonly message: string;
} {
  if (isStateDamaged(error)) {
    return {
      code: 'RECOVERING',
      message: 'the state of this node is damaged and will be rebuilt; ask another node',
    };
  }
  if (isHistoryDamaged(error)) {
    return {
      code: 'RECOVERING',
      message: 'a history file of this node is damaged, and waits for its repair; ask another node',
    };
  }
  if (error instanceof StoreError && error.code === 'STATE_UNREADABLE')
    return { code: 'DRAINING', message: 'this node cannot read its state; ask another node' };
  if (error instanceof IncompleteTransactionError)
    return { code: 'INTERNAL', message: error.message };
  if (error instanceof StoreError && error.code === 'STATE_NO_RESOURCES') {
    return { code: 'OVERLOADED', message: `${error.message} at this node; ask another node` };
  }
  if (error instanceof StoreError && error.code === 'STORE_CLOSED') {
    return { code: 'DRAINING', message: 'this node is stopping; ask another node' };
  }
  throw error;
}
