// The API for target services (the scheme, host and port of a participant), on any node. It serves
// their replicated records, with pauses and rate or concurrency limits, and the leader's live
// statistics. The leader also records which targets are down.

import type { Cancel, Clock } from '../../base/ports.ts';
import { recordReachability } from '../admin/index.ts';
import { CLUSTER_ACTOR } from '../commands/index.ts';
import {
  allRulesOf,
  type CallRules,
  limitedPrefixesOf,
  stepUsageOf,
  TARGETS,
  type TargetRecord,
  targetAsOf,
} from '../execution/index.ts';
import type { Admin, PeerRpc } from '../operations/index.ts';
import type { ReadableState } from '../state/index.ts';
import type { StepUsage } from '../transaction/index.ts';
import type { ParticipantCaller, TargetAddresses } from './caller-port.ts';
import { DEBOUNCE_MS } from './circuit.ts';
import {
  type CallWait,
  type LiveTarget,
  liveRoutesOf,
  liveTargetOf,
  type TransactionWait,
  waitsAt,
} from './live.ts';
import type { TargetThrottle } from './throttle.ts';

const CHANGES_PER_COMMAND_MAX = 16;
const TARGETS_QUERIED_MAX = 8;

interface TargetsDeps {
  readonly caller: Pick<ParticipantCaller, 'addresses'>;
  readonly clock: Clock;
  readonly nowMs: () => number;
  readonly admin: Pick<Admin, 'state' | 'propose' | 'watch'>;
  readonly rpc: Pick<PeerRpc, 'handleAsLeader' | 'callLeader'>;
  readonly throttle: () => TargetThrottle;
  /** The leader's state, including what it has executed and not applied yet. */
  readonly executedState?: () => ReadableState;
}

export interface OpenCircuit {
  readonly target: string;
  readonly inflight: number;
  readonly queued: number;
  readonly circuit: 'open' | 'halfOpen';
  /** When the next probe may start, in this node's monotonic time. */
  readonly retryAtMs: number | undefined;
}

export interface TargetStats {
  readonly pausedCount: number;
  readonly limitedCount: number;
  /** Transactions whose calls wait because their target is paused, down or at a limit. */
  readonly heldBackCount: number;
}

export class Targets {
  readonly #deps: TargetsDeps;
  /** A cache of the replicated records, or undefined if they must be read again. */
  #records: ReadonlyMap<string, TargetRecord> | undefined;
  /** The term is undefined while this node's scheduler is not running. */
  #term: number | undefined;
  #leadingSinceMs = 0;
  #cancelRecording: Cancel | undefined;

  constructor(deps: TargetsDeps) {
    this.#deps = deps;
    deps.admin.watch(TARGETS, () => {
      this.#records = undefined;
      if (this.#term !== undefined) deps.throttle().readRecords();
    });
    deps.rpc.handleAsLeader('targets', ({ target }) =>
      [...deps.throttle().queues]
        .filter(([name]) => target === undefined || name === target)
        .map(([name, queue]) => [
          name,
          {
            ...liveTargetOf(queue, deps.nowMs()),
            ...(name === target && { routes: liveRoutesOf(queue, deps.nowMs()) }),
          },
          (name === target ? deps.caller.addresses?.(name) : undefined) ?? null,
        ]),
    );
    deps.rpc.handleAsLeader('waits', ({ gid, targets }) =>
      (targets as readonly string[]).flatMap((one) => deps.throttle().waitsOf(String(gid), one)),
    );
  }

  /** Returns the records as they are stored, so a pause in them may have expired. */
  records(): ReadonlyMap<string, TargetRecord> {
    const { state } = this.#deps.admin;
    this.#records ??= new Map(TARGETS.all(state).map((one) => [one.target, one]));
    return this.#records;
  }

  /** Returns the target's record as of now, from this node's cache, or undefined if it has none. */
  recordOf(target: string): TargetRecord | undefined {
    const record = this.records().get(target);
    return record === undefined ? undefined : targetAsOf(record, this.#deps.nowMs());
  }

  /**
   * Fetches the leader's statistics, or undefined if it does not respond. A response also proves
   * that the leader already enforces all pauses and limits that were committed before.
   */
  async live(target?: string): Promise<ReadonlyMap<string, LiveTarget> | undefined> {
    const pairs = await this.#deps.rpc.callLeader({ kind: 'targets', target });
    return pairs === undefined ? undefined : new Map(pairs as [string, LiveTarget][]);
  }

  /**
   * Asks the leader for the target's addresses. Returns undefined if the leader does not respond,
   * or has not called the target.
   */
  async addresses(target: string): Promise<TargetAddresses | undefined> {
    const rows = await this.#deps.rpc.callLeader({ kind: 'targets', target });
    const [row] = (rows ?? []) as [string, LiveTarget, (TargetAddresses | null)?][];
    return row?.[2] ?? undefined;
  }

  /** Asks the leader where a transaction's calls are queued. Empty if it does not respond. */
  async waitsOf(gid: string, all: readonly string[]): Promise<readonly TransactionWait[]> {
    const targets = [...new Set(all)].slice(0, TARGETS_QUERIED_MAX);
    const waits = await this.#deps.rpc.callLeader({ kind: 'waits', gid, targets });
    return (waits ?? []) as readonly TransactionWait[];
  }

  /** Returns how many calls wait for which limit on this node. A follower has none. */
  waits(): readonly (CallWait & { readonly target: string })[] {
    const { throttle, nowMs } = this.#deps;
    return [...throttle().queues].flatMap(([target, queue]) =>
      waitsAt(queue, nowMs()).map((wait) => ({ target, ...wait })),
    );
  }

  /** The targets whose circuit breaker is not closed on this node. A follower has none. */
  openCircuits(): readonly OpenCircuit[] {
    const { throttle, nowMs, clock } = this.#deps;
    return [...throttle().queues].flatMap(([target, { circuit, inflight, waitingCount }]) => {
      const { state } = circuit;
      if (state === 'closed') return [];
      const retryAtMs =
        state === 'open' ? clock.monotonicMs() + circuit.waitMs(nowMs()) : undefined;
      return [{ target, inflight, queued: waitingCount, circuit: state, retryAtMs }];
    });
  }

  /** What workflow steps use of the target's limits. Undefined: nothing, or this is no leader. */
  stepsOf(target: string): StepUsage | undefined {
    const { executedState, nowMs } = this.#deps;
    const [term, record] = [this.#term, this.records().get(target)];
    if (term === undefined || record === undefined || executedState === undefined) return undefined;
    if (limitedPrefixesOf(record).length === 0) return undefined;
    return stepUsageOf(executedState(), target, { timeMs: nowMs(), term }, this.#leadingSinceMs);
  }

  stats(): TargetStats {
    const rules = [...this.records().values()].map((one) =>
      allRulesOf(targetAsOf(one, this.#deps.nowMs())),
    );
    const isLimited = ({ limits }: CallRules): boolean =>
      (limits.callsPerSecond ?? limits.concurrency) !== null;
    return {
      pausedCount: rules.filter((all) => all.some(({ pause }) => pause !== null)).length,
      limitedCount: rules.filter((all) => all.some(isLimited)).length,
      heldBackCount: this.#deps.throttle().heldBackCount,
    };
  }

  becomeLeader(term: number): void {
    this.#term = term;
    this.#leadingSinceMs = this.#deps.nowMs();
    this.#deps.throttle().readRecords();
  }

  stopLeading(): void {
    this.#term = undefined;
    this.#deps.throttle().clear();
    this.#cancelRecording?.();
    this.#cancelRecording = undefined;
  }

  /**
   * Schedules the replication of which targets are down. However many go down and come back, this
   * costs at most one Raft command a second.
   */
  reachabilityChanged(): void {
    const term = this.#term;
    if (term === undefined) return;
    this.#cancelRecording ??= this.#deps.clock.after(DEBOUNCE_MS, () => void this.#record(term));
  }

  async #record(term: number): Promise<void> {
    const { admin, throttle, nowMs } = this.#deps;
    const unrecorded = () =>
      [...throttle().queues.values()].filter((queue) => queue.isDown !== queue.isRecordedDown);
    const changes = unrecorded()
      .map((queue) => queue.reachability)
      .filter(({ sinceMs }) => nowMs() - sinceMs >= DEBOUNCE_MS / 2)
      .slice(0, CHANGES_PER_COMMAND_MAX);
    if (changes.length > 0) {
      const { kind } = await admin.propose(
        recordReachability,
        { term, reaches: changes },
        { actor: CLUSTER_ACTOR },
      );
      if (term !== this.#term) return;
      for (const { target, isDown } of kind === 'done' ? changes : []) {
        const queue = throttle().queues.get(target);
        if (queue !== undefined) queue.isRecordedDown = isDown;
      }
    }
    this.#cancelRecording = undefined;
    if (unrecorded().length > 0) this.reachabilityChanged();
  }
}
