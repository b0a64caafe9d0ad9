// Aggregate statistics of all transactions. They follow the applied entries, so they are the same
// on leader and followers.
//
// Invariants
//   MO1. Until a count is requested, applying an entry decodes and remembers no transaction for the
//       statistics. Only the throughput (transactions begun and ended per second) and the running
//       workflows are counted, from the index keys.

import type { AppliedEntry } from '../commands/index.ts';
import { allRulesOf, pauseOf, type TargetRecord } from '../execution/index.ts';
import { gidOfBytes, statusOfIndexes } from '../state/index.ts';
import { isFinal } from '../transaction/index.ts';
import { isOnlyDue } from './awake.ts';
import type { Hold, QueryContext } from './context.ts';
import { DayStatistics } from './day-statistics.ts';
import { OpenWorkflows } from './open-workflows.ts';
import { ThroughputCounter } from './throughput.ts';
import {
  type Count,
  type CountBounds,
  UnfinishedCounter,
  type UnfinishedCounterDeps,
} from './unfinished-counter.ts';

interface MonitorDeps {
  readonly store: UnfinishedCounterDeps['store'] & {
    readonly apply: { readonly appliedTimeMs: number };
  };
  readonly clock: UnfinishedCounterDeps['clock'];
  readonly nowMs: () => number;
  /** In post-restore quarantine, the cluster calls no service. */
  readonly isQuarantined: () => boolean;
  /** A target service's pauses, rate and concurrency limits, and whether it is down. */
  readonly recordOf: (target: string) => TargetRecord | undefined;
}

/**
 * The counter, which caches what `count` has read, is dropped after it has been unused this long.
 */
const IDLE_MS = 120_000;

/** This node's aggregate transaction statistics: throughput, and unfinished and stuck counts. */
export class Monitor {
  /** The statistics of the last 24 hours. Empty unless the node records them. */
  readonly dayStatistics = new DayStatistics();
  readonly #deps: MonitorDeps;
  #throughput: ThroughputCounter;
  #workflows: OpenWorkflows;
  #counter: UnfinishedCounter | undefined;
  #lastUsedMs = 0;
  /**
   * The transactions that the current entry finishes or deletes. Most transactions begin and end
   * between two counts, so the counter never needs to read them.
   */
  readonly #ended = new Set<string>();
  /** The workflows that the current entry leaves due, without a failed call. */
  readonly #onlyDue = new Set<string>();

  constructor(deps: MonitorDeps) {
    this.#deps = deps;
    this.#throughput = new ThroughputCounter(deps.store.apply.appliedTimeMs);
    this.#workflows = new OpenWorkflows(() => deps.store.reader);
  }

  get workflows(): OpenWorkflows {
    return this.#workflows;
  }

  queryContext(): QueryContext {
    const nowMs = this.#deps.nowMs();
    const isQuarantined = this.#deps.isQuarantined();
    const holdOf = (target: string, path: string): Hold | undefined =>
      isQuarantined ? { kind: 'quarantine' } : holdBy(this.#deps.recordOf(target), path);
    const isLimited = (target: string, path: string): boolean => {
      const targetRecord = this.#deps.recordOf(target);
      const rules = targetRecord === undefined ? [] : allRulesOf(targetRecord, path);
      return rules.some(({ limits }) => (limits.callsPerSecond ?? limits.concurrency) !== null);
    };
    const prefixesOf = (target: string): readonly string[] =>
      this.#deps.recordOf(target)?.paths?.map(({ path }) => path) ?? [];
    return {
      nowMs,
      isQuarantined,
      holdOf,
      isLimited,
      prefixesOf,
      isThrottled: (target, path) => holdOf(target, path) !== undefined,
    };
  }

  perSecond(untilMs: number): ReturnType<ThroughputCounter['perSecond']> {
    return this.#throughput.perSecond(untilMs);
  }

  /** What is not read within the bounds is left to the next count. */
  count(bounds?: CountBounds): Promise<Count> {
    const { store, clock } = this.#deps;
    this.#lastUsedMs = clock.monotonicMs();
    this.#counter ??= new UnfinishedCounter({
      store,
      clock,
      workflows: this.#workflows,
      queryContext: () => this.queryContext(),
    });
    return this.#counter.count(bounds);
  }

  /**
   * Called while an entry is applied, when a transaction's index keys change. `name` is its gid in
   * key encoding.
   */
  reindexed(
    name: string,
    before: readonly string[],
    after: readonly string[],
    timeMs: number,
  ): void {
    this.#workflows.reindexed(name, before, after);
    const status = statusOfIndexes(after);
    this.#throughput.count(statusOfIndexes(before), status, timeMs);
    if (this.#counter === undefined) return;
    const gid = gidOfBytes(name);
    if (status === undefined || isFinal(status)) this.#ended.add(gid);
    else this.#ended.delete(gid);
    if (isOnlyDue(after, timeMs)) this.#onlyDue.add(gid);
    else this.#onlyDue.delete(gid);
  }

  applied({ changes, changedGids }: AppliedEntry): void {
    const counter = this.#counter;
    if (counter === undefined) return;
    for (const { gid } of changes) counter.changed(gid, this.#onlyDue.has(gid));
    for (const gid of changedGids) counter.changed(gid, this.#onlyDue.has(gid));
    for (const gid of this.#ended) counter.ended(gid);
    this.#ended.clear();
    this.#onlyDue.clear();
    if (this.#deps.clock.monotonicMs() - this.#lastUsedMs > IDLE_MS) this.#dropCounter();
  }

  snapshotInstalled(): void {
    this.#throughput = new ThroughputCounter(this.#deps.store.apply.appliedTimeMs);
    this.#workflows = new OpenWorkflows(() => this.#deps.store.reader);
    this.#dropCounter();
  }

  #dropCounter(): void {
    this.#counter?.abandon();
    this.#counter = undefined;
  }
}

function holdBy(targetRecord: TargetRecord | undefined, path: string): Hold | undefined {
  if (targetRecord === undefined) return undefined;
  const pause = pauseOf(targetRecord, path);
  if (pause !== undefined)
    return { kind: 'paused', by: pause.by, untilMs: pause.untilMs ?? undefined, path: pause.path };
  return targetRecord.downSinceMs === null ? undefined : { kind: 'circuit_open' };
}
