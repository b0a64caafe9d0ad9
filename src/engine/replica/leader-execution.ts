// The leader executes commands, appends their effects (the resulting state changes) to the Raft
// log, and remembers them until they are applied.
//
// Invariants
//   LE1. Nothing is executed before the first entry of the node's own term is applied. Only then
//        does the applied state contain everything that was committed before.
//   LE2. When the node stops leading, it forgets everything that it has executed and not applied:
//        another leader may have put other entries in its place.
//   LE3. Every outcome, even a rejection, is part of the entry, and is reported only when that is
//        committed. So a deposed leader gives no client a result.
//   LE4. An entry ends when its effects are large or took long to compute. Execution pauses while
//        too much is unapplied.

import type { Clock } from '../../base/ports.ts';
import {
  assertThat,
  type BuiltEntry,
  CLUSTER_VERSION_MAX,
  CLUSTER_VERSION_MIN,
  type EntryBuilder,
  type EntryPosition,
  type Term,
} from '../../raft/index.ts';
import type { AppliedEntry, Command, CommandEntry } from '../commands/index.ts';
import type { Machine } from '../machine/index.ts';
import {
  type CopiedState,
  type DecodedParts,
  IncompleteTransactionError,
  type Key,
  type MutableState,
  type ReadableState,
} from '../state/index.ts';
import type { TargetThrottle } from '../targets/index.ts';
import type { OwnCalls } from '../transaction/index.ts';
import { type Change, encodeEffects, sizeOf } from './effects.ts';

export interface LeaderExecutionLimits {
  readonly entryBytesMax: number;
  /** After executing for this long, an entry ends. */
  readonly sliceMsMax: number;
  /** Execution pauses while this many bytes of this leader's effects are unapplied. */
  readonly unappliedBytesMax: number;
  /**
   * How long the nodes' wall clocks must confirm the length of a full-cluster outage before it
   * counts towards retention (execution/time-jumps.ts).
   */
  readonly outageConfirmationMs?: number | undefined;
}

type Throttle = Pick<TargetThrottle, 'ownCalls' | 'stepsChanged'>;

const OUTAGE_CONFIRMATION_MS = 120_000;

/** An entry as this leader executed it. */
export interface ExecutedEntry {
  readonly applied: AppliedEntry;
  readonly changes: readonly Change[];
  readonly bytes: number;
}

/** Builds the leader's log entries: executes commands, and encodes the resulting state changes. */
export class LeaderExecution implements EntryBuilder<Command> {
  readonly #machine: Machine;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #limits: LeaderExecutionLimits;
  readonly #read: (key: Key) => Uint8Array | undefined;
  /** The target services that are at their limit of unfinished transactions. */
  readonly #fullTargets: (() => ReadonlySet<string> | undefined) | undefined;
  /** The leader's own calls, which share the limits of targets with workflow steps. */
  readonly #throttle: (() => Throttle) | undefined;
  /** A hook for tests. */
  readonly #executed: ((entry: CommandEntry, applied: AppliedEntry) => void) | undefined;
  readonly #isQuarantined: (() => boolean) | undefined;
  readonly #clusterVersion: () => number;
  #term: Term | undefined;
  /**
   * Set if the next entry must begin a quarantine, in which the cluster calls no service, because a
   * quorum runs on copied data directories (copies.ts).
   */
  #copied: CopiedState | undefined;
  /** Whether the nodes' wall clocks agreed with the timestamp of this leader's last log entry. */
  #isTimeConfirmed: boolean | undefined;
  #view: LeaderView;
  /** The entries that are executed and not applied yet, in log order. */
  #unapplied: ExecutedEntry[] = [];
  #unappliedBytes = 0;

  constructor(
    machine: Machine,
    deps: {
      readonly clock: Pick<Clock, 'monotonicMs'>;
      /** The applied state of this node. */
      readonly read: (key: Key) => Uint8Array | undefined;
      readonly fullTargets?: () => ReadonlySet<string> | undefined;
      readonly throttle?: () => Throttle;
      readonly isQuarantined?: () => boolean;
      readonly clusterVersion?: () => number;
      readonly executed?: ((entry: CommandEntry, applied: AppliedEntry) => void) | undefined;
    },
    limits: LeaderExecutionLimits,
  ) {
    this.#machine = machine;
    this.#clock = deps.clock;
    this.#read = deps.read;
    this.#fullTargets = deps.fullTargets;
    this.#throttle = deps.throttle;
    this.#isQuarantined = deps.isQuarantined;
    this.#clusterVersion = deps.clusterVersion ?? (() => CLUSTER_VERSION_MAX);
    this.#executed = deps.executed;
    this.#limits = limits;
    this.#view = new LeaderView(deps.read);
  }

  /** The state after all that this leader has executed, committed or not. */
  get state(): ReadableState {
    return this.#view;
  }

  decodedPartsOf(gid: string): DecodedParts | undefined {
    return this.#machine.decodedPartsOf(gid);
  }

  /** The first entry of this node's own term has been applied (LE1). */
  lead(term: Term, copied?: CopiedState): void {
    this.#term = term;
    this.#copied = copied;
  }

  stopLeading(): void {
    this.#term = undefined;
    this.#isTimeConfirmed = undefined;
    this.#machine.forget();
    this.#view = new LeaderView(this.#read);
    this.#unapplied = [];
    this.#unappliedBytes = 0;
  }

  isReady(): boolean {
    return this.#term !== undefined && this.#unappliedBytes < this.#limits.unappliedBytesMax;
  }

  build(commands: readonly Command[], at: EntryPosition): BuiltEntry {
    assertThat(at.term === this.#term, 'this term cannot execute yet (LE1)');
    assertThat(
      at.index > (this.#unapplied.at(-1)?.applied.index ?? 0),
      'entries are executed in log order',
    );
    const { entryBytesMax, sliceMsMax } = this.#limits;
    const startedMs = this.#clock.monotonicMs();
    const view = this.#view;
    view.begin(at.index);
    const { index, term, timeMs, aheadOfWallMs = 0, skew: clockSkew } = at;
    const fullTargets = this.#fullTargets?.();
    const timeJump = this.#timeJumpOf(at);
    const clockCheck = this.#takeClockCheck(at);
    const copied = this.#copied;
    this.#copied = undefined;
    const isQuarantined = this.#isQuarantined?.();
    // Each target is read once, so that the entry is a function of its position and commands.
    let ownCalls: Map<string, OwnCalls | undefined> | undefined;
    const ownCallsOf = (target: string): OwnCalls | undefined => {
      ownCalls ??= new Map();
      if (!ownCalls.has(target)) ownCalls.set(target, this.#throttle?.().ownCalls(target));
      return ownCalls.get(target);
    };
    const position = {
      index,
      term,
      timeMs,
      aheadOfWallMs,
      aheadOfWallUntilMs: clockSkew?.aheadOfWallUntilMs || undefined,
      behindMs: clockSkew?.behindMs ?? 0,
      fullTargets,
      ownCallsOf,
      timeJump,
      clockCheck,
      copied,
      isQuarantined,
      isOutdated: this.#clusterVersion() < CLUSTER_VERSION_MIN,
    };
    const execution = this.#machine.begin(position, view);
    let includedCount = 0;
    for (const command of commands) {
      execution.run(command);
      includedCount += 1;
      const isFull = view.bytes >= entryBytesMax;
      if (isFull || this.#clock.monotonicMs() - startedMs >= sliceMsMax) break;
    }
    const applied = execution.end();
    const changes = view.end();
    const content = encodeEffects(changes, applied);
    this.#unapplied.push({ applied, changes, bytes: content.length });
    this.#unappliedBytes += content.length;
    for (const target of ownCalls?.keys() ?? []) this.#throttle?.().stepsChanged(target);
    this.#executed?.({ ...position, commands: commands.slice(0, includedCount) }, applied);
    return { content: [content], includedCount };
  }

  #timeJumpOf({ jump, timeMs: toMs }: EntryPosition): CommandEntry['timeJump'] {
    if (jump === undefined) return undefined;
    const { byMs, outageSinceMs: sinceMs } = jump;
    if (sinceMs === undefined) return { toMs, byMs };
    return { toMs, byMs, outage: { sinceMs, countsFromMs: this.#confirmationEndMs(toMs) } };
  }

  #takeClockCheck(at: EntryPosition): CommandEntry['clockCheck'] {
    const { isUnconfirmed = false, wasAheadOfWall = false, timeMs } = at;
    const isConfirmed = !isUnconfirmed;
    if (this.#isTimeConfirmed === isConfirmed && !wasAheadOfWall) return undefined;
    this.#isTimeConfirmed = isConfirmed;
    return { isConfirmed, wasAheadOfWall, countsFromMs: this.#confirmationEndMs(timeMs) };
  }

  #confirmationEndMs(timeMs: number): number {
    return timeMs + (this.#limits.outageConfirmationMs ?? OUTAGE_CONFIRMATION_MS);
  }

  /** The entry, if this leader executed and still has it. Otherwise the caller decodes it. */
  find({ index, term }: Pick<EntryPosition, 'index' | 'term'>): ExecutedEntry | undefined {
    const [first] = this.#unapplied;
    assertThat(
      first === undefined || (first.applied.index === index && first.applied.term === term),
      'no executed entry was skipped or replaced (LE2)',
    );
    return first;
  }

  /** Drops the entry that `find` returned, once it has been applied. */
  forget({ applied, bytes }: ExecutedEntry): void {
    this.#unapplied.shift();
    this.#unappliedBytes -= bytes;
    this.#view.applied(applied.index);
  }
}

// ------------------------------------------------------------------------------------------------
// The state on which a leader executes: the applied state, overlaid with the changes of the
// leader's own unapplied entries.
//
// Clients, the scheduler and flushes see only what is committed and applied. The one other reader is
// the throttle, which must count a permit as soon as it is granted (targets/shared-budget.ts).
//
// Invariants
//   LV1. The changes of an entry stay in the view until this node has applied the entry. If they
//        left it at the commit, they would for a moment be neither in the view nor in the applied
//        state.
//   LV2. Nothing is left of changes that were rolled back (`savepoint`).
//
// The changes are kept in two maps, newer and older, and a whole map is dropped when it has been
// applied. That is cheaper than deleting each key, and lets the young-generation garbage collector
// free the maps (base/slot-map.ts).

type KeyChange = Extract<Change, { readonly key: Key }>;

const NO_CHANGES: ReadonlyMap<Key, KeyChange> = new Map();

class LeaderView implements MutableState {
  readonly #applied: (key: Key) => Uint8Array | undefined;
  #newer = new Map<Key, KeyChange>();
  #older = NO_CHANGES;
  /** The last entry that has changes in `#older`. */
  #olderIndex = 0;
  #index = 0;
  #changes: Change[] = [];
  /** For each of `#changes`, what it has replaced in `#newer`. */
  #replaced: (KeyChange | undefined)[] = [];
  #bytes = 0;
  #readFailure: { readonly error: unknown } | undefined;

  /** `applied` reads the applied state of this node. */
  constructor(applied: (key: Key) => Uint8Array | undefined) {
    this.#applied = applied;
  }

  /** The encoded size of the changes since `begin`. */
  get bytes(): number {
    return this.#bytes;
  }

  begin(index: number): void {
    this.#index = index;
    this.#changes = [];
    this.#replaced = [];
    this.#bytes = 0;
  }

  /**
   * The changes since `begin`, in order. Rethrows the first failed read of the applied state,
   * except an `IncompleteTransactionError`, which affects only its command.
   */
  end(): readonly Change[] {
    if (this.#readFailure !== undefined) throw this.#readFailure.error;
    this.#replaced = [];
    return this.#changes;
  }

  /** The changes of the entry at `index` are in the applied state (LV1). */
  applied(index: number): void {
    if (index < this.#olderIndex) return;
    this.#older = index < this.#index ? this.#newer : NO_CHANGES;
    this.#olderIndex = this.#index;
    this.#newer = new Map();
  }

  get(key: Key): Uint8Array | undefined {
    const change = this.#newer.get(key) ?? this.#older.get(key);
    if (change !== undefined) return change.kind === 'put' ? change.value : undefined;
    try {
      return this.#applied(key);
    } catch (error) {
      // Remembers the error for `end` to rethrow. The state machine would blame the current
      // command, but a failed read is a failure of the node.
      if (!(error instanceof IncompleteTransactionError)) this.#readFailure ??= { error };
      throw error;
    }
  }

  put(key: Key, value: Uint8Array, isNew = false): void {
    this.#set({ kind: 'put', key, value, isNew });
  }

  delete(key: Key): void {
    this.#set({ kind: 'delete', key });
  }

  reindex(name: string, before: readonly string[], after: readonly string[]): void {
    this.#add({ kind: 'reindex', name, before, after }, undefined);
  }

  savepoint(): () => void {
    const count = this.#changes.length;
    return () => {
      for (const change of this.#changes.splice(count).reverse()) {
        const replaced = this.#replaced.pop();
        this.#bytes -= sizeOf(change);
        if (replaced !== undefined) this.#newer.set(replaced.key, replaced);
        else if (change.kind !== 'reindex') this.#newer.delete(change.key);
      }
    };
  }

  #set(change: KeyChange): void {
    this.#add(change, this.#newer.get(change.key));
    this.#newer.set(change.key, change);
  }

  #add(change: Change, replaced: KeyChange | undefined): void {
    this.#changes.push(change);
    this.#replaced.push(replaced);
    this.#bytes += sizeOf(change);
  }
}
