// A Raft node: it connects the pure core with disk, network and clock.
//
// Invariants: events are given to the core in one place only, one after the other. Effects are
// carried out in order. Listeners are notified after the step, so they never see an older state.
// Every promise and callback ends exactly once, at the latest when the node stops.
//
// Sources: src/raft/DESIGN.md; Raft paper §5; thesis §6.4, §10.2.

import { asError } from '../../base/errors.ts';
import type { Clock, Fatal, Logger, Random } from '../../base/ports.ts';
import type { Priority } from '../../base/priority.ts';
import {
  type ClockSkew,
  type DropReason,
  type EntryPosition,
  type Instant,
  LEASE_FRACTION,
  type LogIndex,
  type LogTimeMs,
  type NodeId,
  RaftCore,
  type RaftEffect,
  type RaftEvent,
  type Role,
  type Term,
  type TransferReason,
} from '../core/index.ts';
import { Applier } from './applier.ts';
import type { RaftNodeConfig } from './config.ts';
import { DispatchLease } from './lease.ts';
import { logElectionMessage } from './logged-messages.ts';
import { RaftMembers } from './members.ts';
import { Persister } from './persister.ts';
import type { EntryBuilder, LogStorage, OpenedLog, StateMachine, Transport } from './ports.ts';
import { type AppendResult, Proposals, type ProposeDone } from './proposals.ts';
import { Reads } from './reads.ts';
import { SelfCheck, TRANSFER_MESSAGES } from './self-check.ts';
import { Snapshots } from './snapshots.ts';
import {
  type Leadership,
  NO_OBSERVER,
  type RaftNodeStatus,
  type RaftObserver,
  type RoleChange,
} from './status.ts';
import { DeadlineTimer } from './timers.ts';
import { AppliedWaiters, Transfers } from './waiters.ts';

export interface RaftNodeDeps<Command> {
  readonly opened: OpenedLog;
  /** Up to which index the state on disk has been applied. */
  readonly appliedIndex: LogIndex;
  readonly log: LogStorage;
  readonly machine: StateMachine;
  readonly builder: EntryBuilder<Command>;
  /** How long commands should gather between two entries, up to `commitDelayMsMax`. */
  readonly commitDelayMs?: () => number;
  /** Whether too many voters are short of disk space, so that the leader takes no new work. */
  readonly lacksDiskQuorum?: () => boolean;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly random: Random;
  readonly fatal: Fatal;
  readonly logger: Logger;
  readonly config: RaftNodeConfig;
  readonly observer?: RaftObserver;
}

export class RaftNode<Command = Uint8Array> {
  readonly members: RaftMembers;
  readonly #deps: RaftNodeDeps<Command>;
  readonly #observer: RaftObserver;
  readonly #core: RaftCore;
  readonly #persister: Persister;
  readonly #applier: Applier;
  readonly #proposals: Proposals<Command>;
  readonly #snapshots: Snapshots;
  readonly #reads: Reads;
  readonly #waiters: AppliedWaiters;
  readonly #transfers: Transfers;
  readonly #timer: DeadlineTimer;
  readonly #lease: DispatchLease;
  #reportedLeaseUntilMs = 0;
  readonly #selfCheck: SelfCheck;
  #events: RaftEvent[] = [];
  #running = false;
  #stopped = false;
  #flushWanted = false;
  #compacting: Promise<void> = Promise.resolve();
  #role: RoleChange;
  #recovering: boolean;
  /** This leader's uncommitted entries with their append times, oldest first. */
  #uncommitted: { readonly index: LogIndex; readonly atMs: number }[] = [];
  readonly #roleListeners: ((change: RoleChange) => void)[] = [];
  readonly #transferRequestListeners: ((to: NodeId, reason: TransferReason) => void)[] = [];
  readonly #commitListeners: ((index: LogIndex) => void)[] = [];
  readonly #installListeners: ((index: LogIndex) => void)[] = [];

  constructor(deps: RaftNodeDeps<Command>) {
    const { opened, clock, random, config } = deps;
    this.#deps = deps;
    this.#observer = deps.observer ?? NO_OBSERVER;
    this.#core = new RaftCore(
      { ...opened.recovered, appliedIndex: deps.appliedIndex },
      config,
      () => random.next(),
    );
    this.members = new RaftMembers({
      core: this.#core,
      now: () => this.#instant(),
      run: () => this.#dispatch({ kind: 'timeout' }),
    });
    this.#recovering = opened.recovered.recovering;
    this.#role = { role: 'follower', term: opened.recovered.hardState.term, leaderId: undefined };
    this.#waiters = new AppliedWaiters(clock, config.waitersMax);
    this.#persister = this.#makePersister();
    this.#applier = this.#makeApplier();
    this.#proposals = this.#makeProposals();
    this.#reads = this.#makeReads();
    this.#transfers = new Transfers(clock, 2 * config.electionTimeoutMs, (to) =>
      this.#dispatch({ kind: 'transferLeadership', to }),
    );
    this.#selfCheck = new SelfCheck(deps, (event) => this.#dispatch(event));
    this.#timer = new DeadlineTimer(clock, this.#observer, () => {
      this.#selfCheck.checkSpace();
      this.#dispatch({ kind: 'timeout' });
      this.#selfCheck.checkTime(this.#core.status(this.#instant()));
    });
    this.#lease = new DispatchLease(this.#clockReading(), {
      divergenceMsMax: config.clockDivergenceMsMax,
      leaseMsMax: LEASE_FRACTION * config.electionTimeoutMs,
    });
    this.#snapshots = new Snapshots({
      ...deps,
      persister: this.#persister,
      applier: this.#applier,
      dispatch: (event) => this.#dispatch(event),
      installed: (index) => this.#installed(index),
      limits: config,
    });
  }

  start(): void {
    this.#deps.transport.start({
      message: (message) => {
        if (message.kind === 'heartbeat') this.#selfCheck.checkSpace();
        if (this.#deps.logger.isDebugging?.()) logElectionMessage(this.#deps.logger, message);
        this.#dispatch({ kind: 'receive', message });
      },
      unreachable: (peer) => this.#dispatch({ kind: 'unreachable', peer }),
      refused: (peer) => this.#dispatch({ kind: 'refused', peer }),
      snapshot: (from, meta, chunks) => this.#snapshots.receive(from, meta, chunks),
    });
    // The core can set its first election timeout only when it knows the time. Without this event,
    // a node that starts would never begin an election by itself.
    this.#dispatch({ kind: 'timeout' });
  }

  /** Ends all waits, then waits a bounded time for the running write and apply. */
  stop(): Promise<void> {
    if (this.#stopped) return Promise.resolve();
    this.#stopped = true;
    this.#reportLease(0);
    this.#events = [];
    this.#timer.stop();
    this.#snapshots.stop();
    this.#proposals.stop();
    this.#reads.stop();
    this.#waiters.stop();
    this.#transfers.stop();
    return new Promise((resolve) => {
      const cancel = this.#deps.clock.after(this.#deps.config.stopMsMax, () => {
        this.#deps.logger.warn({}, 'stopped while data was still being written');
        resolve();
      });
      this.#persister.stop(() => {
        this.#applier.stop(() => {
          cancel();
          resolve();
        });
      });
    });
  }

  /** `done` runs once, asynchronously, with the appended position, or with a definite refusal. */
  propose(command: Command, bytes: number, priority: Priority, done: ProposeDone): void {
    this.#proposals.propose(command, bytes, priority, done);
  }

  /**
   * Resolves to an index at or above everything committed before the call, once it is applied here.
   * @throws {RaftNodeError} `timeout`, `overloaded`, `stopped`.
   */
  readIndex(timeoutMs: number): Promise<LogIndex> {
    return this.#reads.read(timeoutMs);
  }

  /** @throws {RaftNodeError} `timeout`, `overloaded`, `stopped`. */
  waitApplied(index: LogIndex, timeoutMs: number): Promise<void> {
    return this.#waiters.wait(index, this.#applier.appliedIndex, timeoutMs);
  }

  /** True once another node has been seen to lead; false when the transfer failed. */
  transferLeadership(to?: NodeId): Promise<boolean> {
    return this.#transfers.transfer(to);
  }

  /** A peer's clients wait for `index`, so the peer is notified as soon as that is committed. */
  notifyOnCommit(peer: NodeId, index: LogIndex): void {
    // All commands of an entry wait for the same index, so one queued event is enough.
    const isQueued = this.#events.some(
      (event) => event.kind === 'notifyOnCommit' && event.peer === peer && event.index === index,
    );
    if (!isQueued) this.#dispatch({ kind: 'notifyOnCommit', peer, index });
  }

  /** Whether the leader's lease is valid, so that it may call a service at this moment. */
  leaseValid(): boolean {
    return !this.#stopped && this.#lease.valid(this.#clockReading(), this.#core.leaseUntilMs());
  }

  /** Cluster time: the clock that timestamps log entries. */
  logTimeNowMs(): LogTimeMs {
    return this.#core.logTimeNowMs({ monotonicMs: this.#deps.clock.monotonicMs() });
  }

  /** How far cluster time is ahead of wall-clock time. 0 unless this node leads. */
  aheadOfWallMs(): number {
    return this.#core.aheadOfWallMs();
  }

  /** How cluster time has deviated from wall-clock time. Undefined unless this node leads. */
  clockSkew(): ClockSkew | undefined {
    const { clock } = this.#deps;
    return this.#core.clockSkew({ monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() });
  }

  /**
   * Compacts the log up to `index`, but keeps entries that are unapplied, or that a follower needs
   * after its snapshot. Callers choose `index` so that some remain for slow followers.
   */
  compact(index: LogIndex): Promise<void> {
    const run = this.#compacting.then(() => this.#compact(index));
    // The caller gets the rejection, which must not make later calls fail.
    this.#compacting = run.catch(() => undefined);
    return run;
  }

  leadership(): Leadership {
    const { role, term, leaderId } = this.#role;
    return { term, leaderId, isLeader: role === 'leader', recovering: this.#recovering };
  }

  /** Up to here this node's own log is on stable storage. */
  get durableIndex(): LogIndex {
    return this.#core.durableIndex();
  }

  get appliedIndex(): LogIndex {
    return this.#applier.appliedIndex;
  }

  onRole(listener: (change: RoleChange) => void): void {
    this.#roleListeners.push(listener);
  }

  /** This node should not lead. The listener transfers leadership to the named node. */
  onTransferRequested(listener: (to: NodeId, reason: TransferReason) => void): void {
    this.#transferRequestListeners.push(listener);
  }

  onCommit(listener: (index: LogIndex) => void): void {
    this.#commitListeners.push(listener);
  }

  /** A snapshot has replaced the state. The entries that it covers are not announced one by one. */
  onInstalled(listener: (index: LogIndex) => void): void {
    this.#installListeners.push(listener);
  }

  status(): RaftNodeStatus {
    return {
      ...this.#core.status(this.#instant()),
      appliedIndex: this.#applier.appliedIndex,
      queues: {
        admission: this.#proposals.depth('admission'),
        progress: this.#proposals.depth('progress'),
        persistBytes: this.#persister.queuedBytes,
        reads: this.#reads.count,
        waits: this.#waiters.count,
      },
      writePendingMs: this.#persister.pendingMs,
      snapshot: { sendingTo: this.#snapshots.sendingTo, receiving: this.#snapshots.receiving },
      damage: this.#recovering ? this.#deps.opened.recovering : undefined,
    };
  }

  /** Checks everything that must hold in the core; throws `InvariantViolation`. */
  invariants(): void {
    this.#core.invariants();
  }

  // ------------------------------------------------------------------------------ the event queue

  #dispatch(event: RaftEvent): void {
    if (this.#stopped) return;
    this.#events.push(event);
    this.#run();
  }

  #run(): void {
    if (this.#running || this.#stopped) return;
    this.#running = true;
    try {
      do {
        this.#drainEvents();
        // An empty write completes synchronously, and queues further events.
        this.#persister.startWriting();
      } while (this.#events.length > 0 || this.#flushDue());
      this.members.stepped();
      this.#timer.arm(this.#core.nextDeadlineMs());
    } catch (cause) {
      this.#stopped = true;
      this.#deps.fatal(asError(cause), { role: this.#role.role, term: this.#role.term });
    } finally {
      this.#running = false;
    }
  }

  #drainEvents(): void {
    for (;;) {
      const events = this.#events;
      this.#events = [];
      for (const event of events) {
        if (this.#stopped) return;
        this.#core.step(event, this.#instant());
        this.#executeAll();
        if (event.kind === 'snapshotReceived') this.#snapshots.discardUnlessAccepted(event.meta);
      }
      if (this.#events.length > 0) continue;
      if (!this.#flushDue()) return;
      this.#flushWanted = false;
      this.#proposals.flush();
      this.#executeAll();
    }
  }

  #flushDue(): boolean {
    return this.#flushWanted && !this.#persister.busy && !this.#stopped;
  }

  #reportLease(untilMs: number): void {
    if (untilMs === this.#reportedLeaseUntilMs) return;
    this.#reportedLeaseUntilMs = untilMs;
    this.#observer.leaseChanged?.(untilMs);
  }

  #executeAll(): void {
    this.#reportLease(this.#core.leaseUntilMs());
    for (const effect of this.#core.drain()) this.#execute(effect);
  }

  #execute(effect: RaftEffect): void {
    switch (effect.kind) {
      case 'persist':
        if (effect.recovered) this.#recovering = false;
        this.#persister.enqueue(effect);
        return;
      case 'send':
        if (effect.messages.some((message) => message.kind === 'heartbeat')) {
          this.#lease.roundSent(this.#clockReading());
        }
        this.#deps.transport.send(effect.messages);
        return;
      case 'commit':
        this.#committed(effect.index);
        return;
      case 'fetch':
        this.#fetch(effect);
        return;
      case 'sendSnapshot':
        this.#snapshots.send(effect.to, effect.toBoot);
        return;
      case 'installSnapshot':
        this.#snapshots.install(effect.meta);
        return;
      case 'discardSnapshot':
        this.#snapshots.discard(effect.meta);
        return;
      case 'changeEnded':
        this.#deps.logger.debug({ outcome: effect.outcome }, 'a change of the members has ended');
        return;
      case 'removed':
        this.members.removed();
        return;
      case 'readReady':
        this.#reads.ready(effect.readIds, effect.index);
        return;
      case 'readFailed':
        this.#reads.failed(effect.readIds);
        return;
      case 'role':
        this.#roleChanged(effect);
        return;
      case 'transferLeadership':
        this.#deps.logger.warn({ to: effect.to }, TRANSFER_MESSAGES[effect.reason]);
        for (const listener of this.#transferRequestListeners) listener(effect.to, effect.reason);
        return;
      case 'transferEnded':
        this.#transfers.ended(effect.ok);
    }
  }

  #committed(index: LogIndex): void {
    const now = this.#deps.clock.monotonicMs();
    let count = 0;
    for (const entry of this.#uncommitted) {
      if (entry.index > index) break;
      this.#observer.committed(now - entry.atMs);
      count += 1;
    }
    if (count > 0) this.#uncommitted.splice(0, count);
    // A follower usually learns of a commit together with the next entry. The leader is waiting for
    // that entry's write, so start the write before applying.
    if (this.#role.role !== 'leader' && this.#persister.queuedBytes > 0) {
      this.#deps.clock.defer(() => this.#applier.commit(index));
    } else {
      this.#applier.commit(index);
    }
    this.#proposals.committed();
    for (const listener of this.#commitListeners) listener(index);
  }

  #roleChanged(change: { role: Role; term: Term; leaderId: NodeId | undefined }): void {
    const { role, term, leaderId } = change;
    this.#role = { role, term, leaderId };
    if (role !== 'leader') this.#uncommitted = [];
    this.#deps.logger.info({ role, term, leaderId }, 'role changed');
    this.#proposals.schedule();
    for (const listener of this.#roleListeners) listener(this.#role);
  }

  #fetch(effect: Extract<RaftEffect, { kind: 'fetch' }>): void {
    const { fetchId, from, to, bytesMax } = effect;
    this.#deps.log.read(from, to, bytesMax).then(
      (entries) => {
        const isContiguous = entries.every((entry, position) => entry.index === from + position);
        if (isContiguous) this.#dispatch({ kind: 'fetched', fetchId, entries });
        else this.#fail(new Error(`the log gave other entries than those from ${from}`));
      },
      // An error must not look like "nothing to send": the follower would get an append with a gap.
      (cause: unknown) => this.#fail(asError(cause)),
    );
  }

  async #compact(index: LogIndex): Promise<void> {
    if (this.#stopped) return;
    const pinnedIndex = this.#snapshots.advancePins(this.status().peers);
    const upTo = Math.min(index, this.#applier.appliedIndex, pinnedIndex);
    if (upTo <= 0) return;
    const base = await this.#deps.log.compact(upTo);
    // A snapshot install may have moved the log's start further. The core learns of that when the
    // install ends.
    if (base.index > upTo) return;
    this.#dispatch({ kind: 'compacted', index: base.index, term: base.term });
  }

  #installed(index: LogIndex): void {
    this.#waiters.applied(index);
    for (const listener of this.#installListeners) listener(index);
  }

  #append(commands: readonly Command[], bytes: number): AppendResult {
    const now = this.#instant();
    let count = commands.length;
    const build = (at: EntryPosition): readonly Uint8Array[] => {
      const { content, includedCount } = this.#deps.builder.build(commands, at);
      count = includedCount;
      return content;
    };
    const result = this.#core.propose({ bytes, build }, now);
    if (result.accepted) {
      this.#uncommitted.push({ index: result.index, atMs: now.monotonicMs });
    }
    return { result, count };
  }

  #fail(error: Error): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#deps.fatal(error, { role: this.#role.role, term: this.#role.term });
  }

  #instant(): Instant {
    const { clock } = this.#deps;
    return { monotonicMs: clock.monotonicMs(), wallMs: Math.floor(clock.wallMs()) };
  }

  #clockReading(): { monotonicMs: number; wallMs: number } {
    const { clock } = this.#deps;
    return { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() };
  }

  // ------------------------------------------------------------------------------------ components

  #makePersister(): Persister {
    const { log, clock, fatal, transport, config } = this.#deps;
    return new Persister({
      log,
      clock,
      fatal,
      observer: this.#observer,
      bytesMax: config.persistBytesMax,
      sendAfterPersist: (messages) => {
        if (messages.length > 0) transport.send(messages);
      },
      persisted: (writeIds) => {
        for (const writeId of writeIds) this.#events.push({ kind: 'persisted', writeId });
        // What was proposed during this write goes into the next one, together with what still
        // arrives in this event loop iteration: a larger entry costs hardly more than a small one.
        this.#proposals.schedule();
        this.#run();
      },
    });
  }

  #makeApplier(): Applier {
    const { log, machine, clock, fatal, config, appliedIndex } = this.#deps;
    return new Applier(
      {
        log,
        machine,
        clock,
        fatal,
        observer: this.#observer,
        window: (from, to) => this.#core.entries(from, to),
        durableIndex: () => this.#core.durableIndex(),
        applied: (index) => {
          this.#dispatch({ kind: 'applied', index });
          this.#waiters.applied(index);
          // The entry builder may have been waiting for this entry to be applied.
          this.#proposals.schedule();
        },
        bytesMax: config.applyBytesMax,
        entriesMax: config.applyEntriesMax,
        sliceMsMax: config.applySliceMsMax,
      },
      appliedIndex,
    );
  }

  #makeProposals(): Proposals<Command> {
    const { log, clock, config, builder } = this.#deps;
    return new Proposals({
      clock,
      observer: this.#observer,
      busy: () => this.#persister.busy,
      wake: () => {
        this.#flushWanted = true;
        this.#run();
      },
      // A node that does not lead builds nothing, and refuses everything.
      isReady: () => this.#role.role !== 'leader' || builder.isReady(),
      append: (commands, bytes) => this.#append(commands, bytes),
      refusal: (reason: DropReason) => ({
        accepted: false,
        reason,
        leaderId: this.#role.leaderId,
        term: this.#role.term,
      }),
      leads: () => this.#role.role === 'leader',
      admissionOpen: () => log.admissionOpen() && this.#deps.lacksDiskQuorum?.() !== true,
      isPreallocating: () => this.#role.role === 'leader' && log.isPreallocating(),
      admissionCapacityBytes: () =>
        config.uncommittedBytesMax - config.progressReserveBytes - this.#core.uncommittedBytes(),
      isUncommitted: (index) => this.#uncommitted.some((entry) => entry.index === index),
      roundTripMs: () => this.#core.quorumRoundTripMs(),
      commitDelayMs: () => this.#deps.commitDelayMs?.() ?? 0,
      limits: config,
    });
  }

  #makeReads(): Reads {
    const { clock, config } = this.#deps;
    return new Reads({
      clock,
      requestReadIndex: (readId) => this.#dispatch({ kind: 'readIndex', readId }),
      waitApplied: (index, timeoutMs) => this.waitApplied(index, timeoutMs),
      retryMs: config.readRetryMs,
      roundMsMax: config.electionTimeoutMs,
      countMax: config.waitersMax,
    });
  }
}
