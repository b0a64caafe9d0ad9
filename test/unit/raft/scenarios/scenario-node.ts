// One node of a scenario (harness.ts): a consensus core, its disk, and the effects that wait.

import {
  type ChangeOutcome,
  type ChangeResult,
  type Entry,
  type Instant,
  type MembersChange,
  type Message,
  type PersistEffect,
  type ProposeResult,
  RaftCore,
  type RaftEffect,
  type RaftEvent,
  type RaftStatus,
  type SnapshotMeta,
} from '../../../../src/raft/core/index.ts';
import { configurationAt, type RaftDisk } from '../../../simulation/raft-disk.ts';
import { applyEntry, EMPTY_MACHINE, type MachineState } from '../../../simulation/raft-machine.ts';
import { offerOf } from '../../../support/entry-offer.ts';
import type { ScenarioCluster } from './harness.ts';
import { ET } from './timeouts.ts';

export const EPOCH = 1_800_000_000_000;

export const text = new TextEncoder();

export class ScenarioNode {
  readonly id: number;
  readonly disk: RaftDisk;
  core!: RaftCore;
  /** Completes writes only at `persist()`. */
  manualDisk = false;
  /** Confirms applies only at `apply()`. */
  manualApply = false;
  /** Leaves `installSnapshot` to `install()`. */
  manualInstall = false;
  alive = true;
  writes: PersistEffect[] = [];
  commitIndex = 0;
  machine: MachineState = EMPTY_MACHINE;
  log: Entry[] = [];
  base: SnapshotMeta;
  readonly reads = new Map<number, number | 'failed'>();
  readonly roles: string[] = [];
  readonly snapshotsAsked: number[] = [];
  readonly #streamedTo = new Map<number, number>();
  readonly transfers: boolean[] = [];
  readonly changes: ChangeOutcome[] = [];
  /** How often the node has said that it is removed. */
  removals = 0;
  fetches: { fetchId: number; from: number; to: number; bytesMax: number }[] = [];
  manualFetch = false;
  /** First index of every range that was asked for from the disk. */
  readonly fetchedFrom: number[] = [];
  installs: SnapshotMeta[] = [];
  discarded: SnapshotMeta[] = [];
  received = new Map<SnapshotMeta, MachineState>();
  readonly #cluster: ScenarioCluster;
  readonly #random: () => number;
  #nextRead = 1;
  #busy = false;

  constructor(cluster: ScenarioCluster, id: number, disk: RaftDisk, random: () => number) {
    this.#cluster = cluster;
    this.id = id;
    this.disk = disk;
    this.#random = random;
    this.base = disk.base;
    this.start();
  }

  start(): void {
    this.alive = true;
    this.disk.bootId++;
    this.base = this.disk.base;
    this.log = [...this.disk.entries];
    this.machine = this.disk.flushed;
    this.commitIndex = this.machine.appliedIndex;
    this.writes = [];
    this.fetches = [];
    this.installs = [];
    this.reads.clear();
    this.core = new RaftCore(
      this.disk.recovered(this.id, this.log.length),
      this.#cluster.config,
      this.#random,
    );
    this.step({ kind: 'timeout' });
  }

  /** The process is gone; writes not completed are lost. */
  crash(): void {
    this.alive = false;
    this.writes = [];
    this.#cluster.drop({ from: this.id });
    this.#cluster.drop({ to: this.id });
  }

  restart(): void {
    if (this.alive) {
      this.crash();
    }
    this.start();
  }

  get now(): Instant {
    return { monotonicMs: this.#cluster.nowMs, wallMs: EPOCH + this.#cluster.nowMs };
  }

  get status(): RaftStatus {
    return this.core.status(this.now);
  }

  get role(): string {
    return this.status.role;
  }

  get term(): number {
    return this.status.term;
  }

  /** Terms of the log, oldest first; what a snapshot holds is left out. */
  get logTerms(): number[] {
    return this.log.map((e) => e.term);
  }

  /** Commands applied so far, oldest first. */
  get commands(): string[] {
    const result: string[] = [];
    for (let at = this.machine.commands; at !== undefined; at = at.rest) {
      result.unshift(at.id);
    }
    return result;
  }

  peer(id: number): RaftStatus['peers'][number] {
    const found = this.status.peers.find((peer) => peer.nodeId === id);
    if (found === undefined) {
      throw new Error(`n${this.id} tracks no peer n${id}`);
    }
    return found;
  }

  step(event: RaftEvent): void {
    if (!this.alive) {
      return;
    }
    this.core.step(event, this.now);
    this.#carryOut();
  }

  receive(message: Message): void {
    this.step({ kind: 'receive', message });
  }

  propose(command: string): ProposeResult {
    const result = this.core.propose(offerOf(text.encode(command)), this.now);
    this.#carryOut();
    return result;
  }

  proposeBytes(size: number): ProposeResult {
    const result = this.core.propose(offerOf(new Uint8Array(size)), this.now);
    this.#carryOut();
    return result;
  }

  change(change: Partial<MembersChange>): ChangeResult {
    const nothing = { add: [], promote: [], demote: [], remove: [] };
    const result = this.core.changeMembers(
      { ...nothing, catchUpMsMax: 5 * ET, acceptsNoTolerance: false, ...change },
      this.now,
    );
    this.#carryOut();
    return result;
  }

  read(): number {
    const readId = this.#nextRead++;
    this.step({ kind: 'readIndex', readId });
    return readId;
  }

  transferTo(to: number | undefined): void {
    this.step({ kind: 'transferLeadership', to });
  }

  /** Completes the first `count` writes under way. */
  persist(count = this.writes.length): void {
    for (let i = 0; i < count; i++) {
      const write = this.writes.shift();
      if (write === undefined) {
        return;
      }
      this.disk.write(write);
      this.#cluster.post(write.sendAfterPersist);
      this.step({ kind: 'persisted', writeId: write.writeId });
    }
  }

  apply(): void {
    while (this.machine.appliedIndex < this.commitIndex) {
      const next = this.log[this.machine.appliedIndex - this.base.index];
      if (next === undefined) {
        throw new Error(`n${this.id}: committed ${this.machine.appliedIndex + 1} is missing`);
      }
      this.machine = applyEntry(this.machine, next);
    }
    this.step({ kind: 'applied', index: this.machine.appliedIndex });
  }

  /** Gives up the log up to `index`, as after a flush of the state at or above it. */
  compact(index: number): void {
    this.disk.flushed = this.machine;
    this.disk.compact(index);
    this.log = this.log.slice(index - this.base.index);
    this.base = this.disk.base;
    this.step({ kind: 'compacted', index, term: this.base.term });
  }

  snapshotMeta(): SnapshotMeta {
    return {
      index: this.machine.appliedIndex,
      term: this.machine.appliedTerm,
      timeMs: this.machine.appliedTimeMs,
      configuration: configurationAt(this.base, this.log, this.machine.appliedIndex),
    };
  }

  /** A whole, verified stream has arrived. */
  receiveSnapshot(from: number, meta: SnapshotMeta, machine: MachineState): void {
    this.received.set(meta, machine);
    this.step({ kind: 'snapshotReceived', from, meta });
  }

  /** The newest stream to `to` has ended; without `meta` nothing is known to have arrived. */
  endStream(to: number, meta: SnapshotMeta | undefined, ok = meta !== undefined): void {
    const toBoot = this.#streamedTo.get(to);
    if (toBoot === undefined) {
      throw new Error(`n${this.id} was not asked for a snapshot to n${to}`);
    }
    this.step({ kind: 'snapshotSent', to, toBoot, meta, ok });
  }

  install(): void {
    const meta = this.installs.shift();
    const machine = meta === undefined ? undefined : this.received.get(meta);
    if (meta === undefined || machine === undefined) {
      throw new Error(`n${this.id} has nothing to install`);
    }
    this.persist();
    const keeps = this.#termAt(meta.index) === meta.term;
    this.log = keeps ? this.log.slice(meta.index - this.base.index) : [];
    this.base = meta;
    this.disk.install(meta);
    this.disk.flushed = machine;
    this.machine = machine;
    this.commitIndex = Math.max(this.commitIndex, meta.index);
    this.step({ kind: 'snapshotInstalled', meta });
  }

  answerFetch(): void {
    for (const fetch of this.fetches.splice(0)) {
      const entries = this.disk.entries.filter((e) => e.index >= fetch.from && e.index < fetch.to);
      this.step({ kind: 'fetched', fetchId: fetch.fetchId, entries });
    }
  }

  #termAt(index: number): number | undefined {
    return index === this.base.index ? this.base.term : this.log[index - this.base.index - 1]?.term;
  }

  /** Carries effects out in their order; what completes at once completes after all of them. */
  #carryOut(): void {
    if (this.#busy) {
      return;
    }
    this.#busy = true;
    try {
      do {
        this.core.invariants();
        for (const effect of this.core.drain()) {
          this.#one(effect);
        }
      } while (this.#completeOne());
    } finally {
      this.#busy = false;
    }
  }

  /** True: something completed at once, and there may be new effects. */
  #completeOne(): boolean {
    if (!this.manualApply && this.machine.appliedIndex < this.commitIndex) {
      this.apply();
    } else if (!this.manualDisk && this.writes.length > 0) {
      this.persist(1);
    } else if (!this.manualFetch && this.fetches.length > 0) {
      this.answerFetch();
    } else if (!this.manualInstall && this.installs.length > 0) {
      this.install();
    } else {
      return false;
    }
    return true;
  }

  #one(effect: RaftEffect): void {
    switch (effect.kind) {
      case 'persist':
        if (effect.truncateFrom !== undefined) {
          this.log.length = effect.truncateFrom - this.base.index - 1;
        }
        this.log.push(...effect.entries);
        this.writes.push(effect);
        return;
      case 'send':
        this.#cluster.post(effect.messages);
        return;
      case 'commit':
        this.commitIndex = effect.index;
        return;
      case 'fetch':
        this.fetches.push(effect);
        this.fetchedFrom.push(effect.from);
        return;
      case 'sendSnapshot':
        this.snapshotsAsked.push(effect.to);
        this.#streamedTo.set(effect.to, effect.toBoot);
        return;
      case 'installSnapshot':
        this.installs.push(effect.meta);
        return;
      case 'discardSnapshot':
        this.discarded.push(effect.meta);
        return;
      case 'changeEnded':
        this.changes.push(effect.outcome);
        return;
      case 'removed':
        this.removals++;
        return;
      case 'readReady':
        for (const id of effect.readIds) {
          this.reads.set(id, effect.index);
        }
        return;
      case 'readFailed':
        for (const id of effect.readIds) {
          this.reads.set(id, 'failed');
        }
        return;
      case 'role':
        this.roles.push(effect.role);
        return;
      case 'transferLeadership':
        // Only after a clock was set wrong, which no scenario does.
        return;
      case 'transferEnded':
        this.transfers.push(effect.ok);
        return;
      default:
        effect satisfies never;
    }
  }
}
